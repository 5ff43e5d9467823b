"""A bank whose transfers are transactions across partitions, and the audit of its books."""

import random
import threading

from harness import wait_until
from resp import Closed
from test_restore import Restoring

ACCOUNTS = [f"account:{number}" for number in range(24)]
DEADLINE_S = 30


class Workers:
    """Runs work(number, argument) in a thread for each argument, until `stop` is set."""

    def __init__(self, work, arguments):
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=work, args=each) for each in enumerate(arguments)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join()


class Bank(Workers):
    """One teller per node moves money between accounts, and logs each transfer in its ledger."""

    def __init__(self, nodes):
        self.acknowledged = [0] * len(nodes)
        self.errors = []
        super().__init__(self.work, nodes)

    def work(self, teller, node):
        draw = random.Random(teller)
        with node.client() as client:
            while not self.stop.is_set():
                source, target = draw.sample(ACCOUNTS, 2)
                amount = draw.randint(1, 1000)
                client.call("MULTI")
                client.call("DECRBY", source, amount)
                client.call("INCRBY", target, amount)
                client.call("RPUSH", f"ledger:{teller}", f"{source} {target} {amount}")
                try:
                    client.call("EXEC")
                except (AssertionError, Closed) as error:
                    self.errors.append(error)
                    return
                self.acknowledged[teller] += 1

    def wait_for_transfers(self):
        wanted = sum(self.acknowledged) + 20
        wait_until(lambda: self.errors or sum(self.acknowledged) >= wanted, "transfers go on",
                   DEADLINE_S)

    def __exit__(self, *_):
        super().__exit__()
        assert not self.errors, self.errors


class BankTest(Restoring):
    def bank_cluster(self, size, factor):
        cluster = self.cluster(size, "--partitions", "16", "--replication-factor", str(factor))
        cluster.wait_settled()
        cluster.wait_takes_transactions()
        return cluster

    def check_books(self, server, acknowledged):
        """The server's balances match its ledgers. Empties the server."""
        balances = dict.fromkeys(ACCOUNTS, 0)
        with server.client() as client:
            for teller, count in enumerate(acknowledged):
                ledger = client.call("LRANGE", f"ledger:{teller}", 0, -1)
                self.assertGreaterEqual(len(ledger), count)
                for entry in ledger:
                    source, target, amount = entry.decode().split()
                    balances[source] -= int(amount)
                    balances[target] += int(amount)
            found = [int(value or 0) for value in client.call("MGET", *ACCOUNTS)]
            self.assertEqual(sum(found), 0)
            self.assertEqual(found, list(balances.values()))
            client.call("FLUSHALL")
