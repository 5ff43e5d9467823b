"""A bank whose accounts lie in different partitions: its clients, and the checks of its books.

A transfer changes two balances, appends its number to both accounts' ledgers, and increments the
counter of its kind, all in one transaction. No account is overdrawn. An audit reads all balances
and counters: the sum must be constant, and the counters must include each transfer that was
acknowledged before the audit began.
"""

import collections
import dataclasses
import itertools
import time

from support.history.clients import PATIENCE_S, SURELY_NOT_DONE, ClientThreads
from support.resp import encode

ACCOUNTS = 12
OPENING = 100  # each account's first balance
AMOUNT_MAX = 60

TRANSFERS = ("WATCH", "script", "script with undeclared keys")
AUDITS = ("MGET", "read-only MULTI", "read-only script")
KINDS = TRANSFERS + AUDITS

BALANCES = [f"balance:{account}" for account in range(ACCOUNTS)]
LEDGERS = [f"ledger:{account}" for account in range(ACCOUNTS)]
COUNTERS = {kind: f"transfers:{kind}" for kind in TRANSFERS}
AUDITED = [*BALANCES, *COUNTERS.values()]

# It uses only ARGV, so that the caller can declare all keys or just one. It writes before it
# touches a second key, so a run at the wrong node has to be undone.
TRANSFER_SCRIPT = """
local payer, payee, payer_ledger, payee_ledger, counter, amount, number = unpack(ARGV)
if tonumber(redis.call('GET', payer)) < tonumber(amount) then return false end
redis.call('DECRBY', payer, amount)
redis.call('INCRBY', payee, amount)
redis.call('RPUSH', payer_ledger, number)
redis.call('RPUSH', payee_ledger, number)
return redis.call('INCR', counter)
"""
AUDIT_SCRIPT = """
local values = {}
for i, key in ipairs(ARGV) do values[i] = redis.call('GET', key) end
return values
"""

# How often a transfer with each outcome may be in the ledgers.
TIMES = {"done": (1,), "refused": (0,), "unknown": (0, 1)}


@dataclasses.dataclass
class Transfer:
    number: int
    who: str
    payer: int
    payee: int
    amount: int
    outcome: str = "refused"  # a key of TIMES
    begin: float = dataclasses.field(default_factory=time.monotonic)


def audit_problem(balances, counted, acknowledged):
    if sum(balances) != ACCOUNTS * OPENING:
        return f"the sum is {sum(balances)}: {balances}"
    if min(balances) < 0:
        return f"an account is overdrawn: {balances}"
    if counted < acknowledged:
        return f"stale: it shows {counted} transfers, but {acknowledged} were acknowledged"
    return None


def read_books(node):
    """Each account's balance, and the transfer numbers in its ledger."""
    return ([int(node.call("GET", key)) for key in BALANCES],
            [list(map(int, node.call("LRANGE", key, 0, -1))) for key in LEDGERS])


def violations(transfers, balances, ledgers):
    """Where the final books contradict each other, or what clients were told."""
    found = []
    entries = [collections.Counter(ledger) for ledger in ledgers]
    expected = [OPENING] * len(balances)
    for transfer in transfers:
        paid = entries[transfer.payer].pop(transfer.number, 0)
        received = entries[transfer.payee].pop(transfer.number, 0)
        if paid != received or paid not in TIMES[transfer.outcome]:
            found.append(f"paid {paid} times and received {received} times: {transfer}")
        expected[transfer.payer] -= paid * transfer.amount
        expected[transfer.payee] += received * transfer.amount
    if any(entries):
        found.append(f"entries of no transfer: {entries}")
    if balances != expected:
        found.append(f"the balances are {balances}, but the ledgers give {expected}")
    return found


def exchange(client, *commands):
    client.send_raw(b"".join(map(encode, commands)))
    return [client.read(PATIENCE_S) for _ in commands]


class Customers(ClientThreads):
    """Opens the accounts, and starts two clients of each kind."""

    def __init__(self, nodes, seed):
        self.transfers, self.wrong_audits = [], []
        self._acknowledged = 0
        self._numbers = itertools.count()
        for key in AUDITED:
            nodes[0].call("SET", key, OPENING if key in BALANCES else 0)
        super().__init__(nodes, seed, KINDS * 2)

    def _step(self, client, who, kind, draw):
        if kind in AUDITS:
            return self._audit(client, f"{who}, {kind}", kind)
        transfer = Transfer(next(self._numbers), f"{who}, {kind}", *draw.sample(range(ACCOUNTS), 2),
                            draw.randint(1, AMOUNT_MAX))
        self.transfers.append(transfer)
        keys = [BALANCES[transfer.payer], BALANCES[transfer.payee], LEDGERS[transfer.payer],
                LEDGERS[transfer.payee], COUNTERS[kind]]
        if kind == "WATCH":
            return self._transfer_by_watch(client, transfer, keys)
        declared = keys if kind == "script" else keys[:1]
        return self._commit(client, transfer, ("EVAL", TRANSFER_SCRIPT, len(declared), *declared,
                                               *keys, transfer.amount, transfer.number))

    def _transfer_by_watch(self, client, transfer, keys):
        """It sets the new balances, so a change that WATCH misses alters the sum."""
        payer, payee, payer_ledger, payee_ledger, counter = keys
        replies = exchange(client, ("WATCH", payer, payee), ("GET", payer), ("GET", payee))
        if self._has_failed(transfer.who, replies):
            return False
        payer_balance, payee_balance = (int(reply.value) for reply in replies[1:])
        if payer_balance < transfer.amount:
            exchange(client, ("UNWATCH",))
            return True
        return self._commit(
            client, transfer, ("MULTI",), ("SET", payer, payer_balance - transfer.amount),
            ("SET", payee, payee_balance + transfer.amount),
            ("RPUSH", payer_ledger, transfer.number), ("RPUSH", payee_ledger, transfer.number),
            ("INCR", counter), ("EXEC",))

    def _commit(self, client, transfer, *commands):
        """The last reply is null if the transfer has not taken place."""
        transfer.outcome = "unknown"  # also if the connection fails
        replies = exchange(client, *commands)
        if self._has_failed(transfer.who, replies):
            if any(each.is_error and each.value.startswith(SURELY_NOT_DONE) for each in replies):
                transfer.outcome = "refused"
            return False
        transfer.outcome = "refused" if replies[-1].value is None else "done"
        with self._lock:
            self._acknowledged += transfer.outcome == "done"
        return True

    def _audit(self, client, who, kind):
        acknowledged, begin = self._acknowledged, time.monotonic()
        replies = exchange(client, *{
            "MGET": [("MGET", *AUDITED)],
            "read-only MULTI": [("MULTI",), *(("GET", key) for key in AUDITED), ("EXEC",)],
            "read-only script": [("EVAL_RO", AUDIT_SCRIPT, 0, *AUDITED)],
        }[kind])
        if self._has_failed(who, replies):
            return False
        try:
            values = list(map(int, replies[-1].plain()))
            problem = audit_problem(values[:ACCOUNTS], sum(values[ACCOUNTS:]), acknowledged)
        except TypeError:
            problem = f"a value is missing: {replies[-1]}"
        if problem:
            self.wrong_audits.append(f"{begin:.4f} {who}: {problem}")
        return True

    def _has_failed(self, who, replies):
        """Records the first error if no fault explains it; later ones may follow from it."""
        errors = [reply for reply in replies if reply.is_error]
        if errors and not errors[0].value.startswith((*SURELY_NOT_DONE, b"UNCERTAIN")):
            self.strange.append((who, errors[0]))
        return bool(errors)
