"""A real cluster: processes that are started, killed, held still, cut off and started again.

`Node` is one process with a directory and ports of its own, `Cluster` several of them, on the
loopback interface or each in a network namespace (namespaces.py). What they think of each other is
read by their own commands: NODES FULL, INFO raft, INFO gossip. `Cluster.wait` polls for what is
promised within some time, and adds to it what the machine has taken away.
"""

import os
import shutil
import signal
import time
import unittest

from support import namespaces
from support.deadline import Deadline
from support.harness import BETWEEN_LOOKS_S, QUORIS, STOP_DEADLINE_S, Server, need_quoris
from support.ports import free_port as steady_port
from support.resp import Client, Closed, Refused

# What is promised, in seconds, with default settings.
START_S = 1.5  # three nodes started at once: one leader, all three voters
FAILOVER_S = 2.0  # a new leader
# Everybody says DOWN: suspicion (1.9 s at most), the old leader's lease and the next one's wait.
DOWN_S = 2.0 + FAILOVER_S
# A link is tried again after at most 1 s, 2 s after a refusal; a probe of the dead, once a second.
RETURN_S = 5.0
JOIN_S = 5.0
LEAVE_S = 10.0
SPLIT_PAUSE_S = 4.0  # from the split of a cluster with keys until its first moves
ROLL_CALL_S = 30.0  # a node that may have lost writes waits for a missing voter before it votes
TAKES_OWED_S = 5.0  # from a start until each node knows that all others know of writes at ANY
CUT_OFF_S = 3.0
KNOWN_S = 5.0  # from a start until each node knows what programs the others run

# Without these arguments a cluster has one partition, until CLUSTER SPLIT.
SHARDED = ("--partitions", "512")
# The cluster splits once it has more nodes than replicas, or a slots port.
AUTO_SPLIT = ("--auto-split", "yes")

VOTERS_MAX = 7
LOG_LINES = 25  # of each node, when something fails

TRANSACTION_GAUGES = ("transaction_queued", "transaction_locked_keys",
                      "transaction_prepare_records", "transaction_commit_records")

FOUNDER_WAIT_S = 2.5
FORM_S = FOUNDER_WAIT_S + START_S + JOIN_S


def voters_for(members, cluster_info):
    """How many vote in a cluster of so many that are well: an odd number, two of two."""
    if members <= 2:
        return members
    most = min(members, VOTERS_MAX)
    if cluster_info.get("cluster_partitions") == "1":
        most = min(most, max(3, int(cluster_info["cluster_replication_wanted"])))
    return most - (most % 2 == 0)


def text(value):
    """Bytes within plain Python values, as text."""
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    if isinstance(value, dict):
        return {text(key): text(each) for key, each in value.items()}
    return [text(each) for each in value] if isinstance(value, list) else value


class Node(Server):
    """One process of a cluster. Ports and directory stay when it starts again."""

    def __init__(self, name, seeds=(), arguments=(), place=None):
        need_quoris()
        super().__init__(QUORIS, *arguments, started=False,
                         environment={"QUORIS_ENABLE_FAULT_COMMAND": "local"})
        self.name, self.seeds, self.place = name, list(seeds), place
        self.data = os.path.join(self.folder, "data")
        self.host = place.address if place else "127.0.0.1"
        self.port, self.cluster_port = (7000, 8000) if place else (steady_port(), steady_port())
        self.more, self.bare = [], False
        self.may_serve_alone = True  # as a founder; otherwise it waits for a second node
        self.is_held, self.is_wanted = False, False
        self.login = None  # name and password of its clients; None: they need none
        self._kept = None

    # --- its life -------------------------------------------------------------------------------

    def _command(self):
        """Every flag; bare: the directory alone."""
        words = [*(self.place.command if self.place else []), self.binary, "--data-dir", self.data]
        if self.place:
            words += ["--unixsocket", os.path.join(self.folder, "socket")]
        if not self.bare:
            words += ["--node-id", self.name, "--port", str(self.port), "--bind", self.host,
                      "--cluster-port", str(self.cluster_port)]
            for seed in self.seeds:
                words += ["--seed", seed]
            if self.place:
                words += ["--cluster-secret", "between the namespaces"]
            words += self.arguments
            is_said = {"--seed", "--bootstrap-expect"} & {*words, *self.more}
            if self.may_serve_alone and self.binary == QUORIS and not is_said:
                words += ["--bootstrap-expect", "1"]
        return [*words, *self.more]

    def begin(self, *more, bare=False):
        """Starts it and waits for nothing. `more` flags are for this time."""
        self.more, self.bare = list(more), bare
        self.launch()
        self.is_held, self.is_wanted = False, True

    def run_to_the_end(self, *more, bare=False, within_s=STOP_DEADLINE_S):
        """A start that is expected to end by itself: its exit status and what it said."""
        self.begin(*more, bare=bare)
        self.is_wanted = False
        return self.wait_for_the_end(within_s), self.output()

    def wait_for_the_end(self, within_s=STOP_DEADLINE_S):
        if not self.ends_within(within_s):
            raise AssertionError(f"{self.name} has not ended:\n{self.tail()}")
        self._forget()
        return self.process.returncode

    def _forget(self):
        super().kill()
        self.is_held, self.is_wanted = False, False
        self.hang_up()

    def kill(self):
        """SIGKILL, also of one that is held."""
        self._forget()

    def terminate(self):
        """SIGTERM; the exit status."""
        self.check_peak()
        self.process.send_signal(signal.SIGTERM)
        self.is_wanted = False
        return self.wait_for_the_end()

    def hold(self):
        self.process.send_signal(signal.SIGSTOP)
        self.is_held = True
        if self.running:
            # Sending the signal doesn't wait for its delivery. WNOWAIT leaves an exit to Popen.
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def release(self):
        self.process.send_signal(signal.SIGCONT)
        self.is_held = False

    def wipe(self):
        assert not self.running
        shutil.rmtree(self.data)

    def remove(self):
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    @property
    def cluster_address(self):
        return f"{self.host}:{self.cluster_port}"

    # --- what it says ---------------------------------------------------------------------------

    def client(self, protocol=2):
        address = (self.host, self.port)
        if self.place:
            address = os.path.join(self.folder, "socket")
        if self.login is None:
            return Client(address, protocol)
        client = Client(address)
        client.call("HELLO", protocol, "AUTH", *self.login)
        return client

    def call(self, *words):
        """A command over a connection that is kept, its reply as plain Python."""
        try:
            if self._kept is None:
                self._kept = self.client(3)
            return self._kept.call(*words)
        except (OSError, Closed):
            self.hang_up()
            raise

    def ask(self, *words):
        """Like call, with bytes as text; None while it can't be reached."""
        if not self.running or self.is_held:
            return None
        try:
            return text(self.call(*words))
        except (OSError, Closed):
            return None

    def reply(self, *words):
        """The reply as it came, also an error, by a connection of its own."""
        with self.client() as client:
            return client.ask(*words).raw.decode()

    def hang_up(self):
        if self._kept is not None:
            self._kept.close()
            self._kept = None

    def info(self, section):
        """A section's fields; empty while it can't be reached."""
        lines = (self.ask("INFO", section) or "").splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def raft(self):
        return self.info("raft")

    def gossip(self):
        return self.info("gossip")

    def members(self):
        """NODES FULL: the fields of each member by its number."""
        return {member["number"]: member for member in self.ask("NODES", "FULL") or []}

    def states(self):
        """(name, state) of all members."""
        return sorted((member["name"], member["state"]) for member in self.members().values())

    def state_of(self, name):
        """What this node says of another, or of itself; None: it is no member."""
        return next((state for other, state in self.states() if other == name), None)

    def led_term(self):
        """The term that it leads, also while an entry is under way; None: it doesn't lead."""
        raft = self.raft()
        return int(raft["raft_term"]) if raft.get("raft_role") == "leader" else None

    def settled_term(self):
        """The term that it leads, knowing all that was ever committed; None: it doesn't.

        A term begins with an entry of its own: when that is committed, so is all before.
        """
        raft = self.raft()
        if raft.get("raft_role") != "leader":
            return None
        ends = {raft[f"raft_{name}_index"] for name in ("commit", "applied", "last")}
        return int(raft["raft_term"]) if len(ends) == 1 else None

    def tail(self):
        lines = self.output().splitlines()[-LOG_LINES:]
        return "\n".join([f"--- {self.name} (port {self.port}), the end of its log:", *lines])


class Cluster:
    """Nodes n1, n2 ...; n1 founds, the others join."""

    def __init__(self, *arguments, network=None):
        self.arguments, self.network = arguments, network
        self.nodes = []

    def add(self, *arguments, name=None, seeds=None):
        """One more, not started. Its seed is the first node, unless it is the first itself."""
        if seeds is None:
            seeds = [node.cluster_address for node in self.nodes[:1]]
        node = Node(name or f"n{len(self.nodes) + 1}", seeds, [*self.arguments, *arguments],
                    self.network.plug_in() if self.network else None)
        self.nodes.append(node)
        return node

    def begin(self, count):
        """So many at once."""
        new = [self.add() for _ in range(count)]
        for node in new:
            node.may_serve_alone = count == 1
            node.begin()
        return new

    def remove(self):
        for node in self.nodes:
            node.remove()
        if self.network:
            self.network.remove()

    @property
    def up(self):
        return [node for node in self.nodes if node.running and not node.is_held]

    def others(self, *nodes):
        return [node for node in self.up if node not in nodes]

    # --- what they agree on ---------------------------------------------------------------------

    def leader(self, among=None):
        """The one that leads by the word of all of them; None: they don't agree."""
        nodes = self.up if among is None else among
        views = [node.raft() for node in nodes]
        if not nodes or not all(views):
            return None
        if len({(view["raft_leader"], view["raft_term"]) for view in views}) != 1:
            return None
        leaders = [node for node in nodes if node.settled_term() is not None]
        return leaders[0] if len(leaders) == 1 else None

    def wait_leader(self):
        """As leader(), which is also None for a moment whenever the map changes."""
        return self.wait(self.leader, "they agree on a leader", RETURN_S)

    def new_leader(self, among, after):
        """The first of these that leads, settled, in a later term: (node, term) or None."""
        for node in among:
            term = node.settled_term()
            if term is not None and term > after:
                return node, term
        return None

    def has_voters(self, count, among=None):
        """All of them know so many voters, the same."""
        views = [node.raft().get("raft_voters") for node in (self.up if among is None else among)]
        return len(set(views)) == 1 and views[0] and len(views[0].split(",")) == count

    def agreed(self, members, among=None):
        """The leader once all of these have the same map of so many members, all of them ALIVE."""
        nodes = self.up if among is None else among
        leader = self.leader(nodes)
        if leader is None:
            return None
        if not self.has_voters(voters_for(members, leader.info("cluster")), nodes):
            return None
        for node in nodes:
            states = node.states()
            if len(states) != members or any(state != "ALIVE" for _, state in states):
                return None
        maps = {(view.get("cluster_map_hash"), view.get("cluster_id"),
                 view.get("cluster_partitions_moving"))
                for view in (node.info("cluster") for node in nodes)}
        return leader if len(maps) == 1 and maps.pop()[2] == "0" else None

    def all_say(self, name, state, among=None):
        nodes = self.up if among is None else among
        return all(node.state_of(name) == state for node in nodes)

    # --- waiting --------------------------------------------------------------------------------

    def pids(self):
        return [node.pid for node in self.nodes if node.running]

    def wait(self, holds, what, promised_s, between_s=BETWEEN_LOOKS_S):
        """Polls until `holds()`; its value. An error reply means "not yet", as it does to a client
        that tries again. Fails when that takes longer than promised, not counting what the machine
        has taken away; also when a node ends that nobody has stopped."""
        deadline = Deadline(promised_s, self.pids)
        while True:
            refusal = ""
            try:
                value = holds()
            except Refused as error:
                value, refusal = None, f" ({error})"
            if value:
                return value
            dead = [node for node in self.nodes if node.is_wanted and not node.running]
            if dead:
                raise AssertionError(f"{dead[0].name} has ended (status "
                                     f"{dead[0].process.returncode})\n{self.describe()}")
            if deadline.has_passed():
                raise AssertionError(f"{what}{refusal}: {deadline}\n{self.describe()}")
            time.sleep(between_s)

    def wait_agreed(self, members, promised_s=RETURN_S, among=None):
        return self.wait(lambda: self.agreed(members, among),
                         f"{members} nodes agree, all of them ALIVE", promised_s)

    def start(self, count):
        """So many at once; the leader when all is as it should be."""
        self.begin(count)
        leader = self.wait_agreed(len(self.nodes), START_S + JOIN_S)
        self.wait_settled()
        self.wait_formed()
        return leader

    def wait_formed(self):
        """All serve data. With fewer than three nodes that takes the founder's wait."""
        self.wait(lambda: all(node.info("persistence").get("loading") == "0" for node in self.up),
                  "the cluster has formed", JOIN_S)

    def wait_settled(self, promised_s=JOIN_S):
        """Nothing moves, and no primary is about to change."""
        if len(self.nodes) > 3:  # a fourth node may cause a split, and as many moves as a leave
            promised_s += SPLIT_PAUSE_S + LEAVE_S
        self.wait(lambda: all((node.ask("CLUSTER", "PLAN") or {}).get("state") == "settled"
                              for node in self.up), "nothing moves", promised_s)

    def primary_of(self, key):
        name = self.up[0].ask("RING", "KEY", key)["primary"].split()[0]
        return next(node for node in self.nodes if node.name == name)

    def primary_first(self, key=""):
        """The running nodes, beginning with the key's primary."""
        primary = self.primary_of(key)
        return [primary, *self.others(primary)]

    def sequencer(self):
        """The node that runs transactions across slots: the primary of partition 0, which has the
        empty key. Before the split it is the only primary."""
        return self.primary_of("")

    def transaction_leftovers(self):
        """The requests, locks and records that nodes hold; empty when all work is done."""
        sections = {node.name: node.info("transactions") for node in self.up}
        return {(name, field): section.get(field) for name, section in sections.items()
                for field in TRANSACTION_GAUGES if section.get(field) != "0"}

    def wait_takes_streams(self):
        """Each node knows that the programs of all others have them."""
        self.wait(lambda: all(node.reply("XADD", "first", "*", "a", "b").startswith("$")
                              for node in self.up), "streams are taken", KNOWN_S)

    def wait_takes_transactions(self):
        """Each node knows that all members support transactions across partitions."""
        self.wait(lambda: all(node.ask("SINTERCARD", 2, "absent:1", "absent:2") == 0
                              for node in self.up), "transactions are accepted", KNOWN_S)

    def cut_off(self, node):
        """Nothing gets through between the node and the others, and it knows: it takes writes at
        ANY alone. There may be a key `asked` then."""
        self.wait(lambda: node.info("replication").get("may_store_hints") == "1",
                  "it knows that all know of such writes", TAKES_OWED_S)
        assert node.ask("FAULT", "PARTITION", *[each.name for each in self.others(node)]) == "OK"
        self.wait(lambda: "UNAVAILABLE" in node.reply("SET", "asked", "1"),
                  "it knows that it is cut off", CUT_OFF_S)

    def wait_later_than(self, writer):
        """Returns once a write at another node wins over all that `writer` has taken. Versions
        count in milliseconds, and its clock may be ahead."""
        def time_ms(node):
            seconds, microseconds = map(int, node.call("TIME"))
            return seconds * 1000 + microseconds // 1000

        written_ms = time_ms(writer)
        self.wait(lambda: all(time_ms(node) > written_ms + 100 for node in self.others(writer)),
                  "their time is later", RETURN_S)

    def describe(self):
        lines = []
        for node in self.nodes:
            what = "held" if node.is_held else "runs" if node.running else "ended"
            raft = {name: value for name, value in node.raft().items()
                    if name in ("raft_role", "raft_term", "raft_leader", "raft_voters",
                                "raft_learners", "raft_commit_index", "raft_last_index")}
            lines += [f"{node.name} {what} {raft}", f"    {node.states()}"]
        return "\n".join(lines + [node.tail() for node in self.nodes if node.process])


class ClusterTest(unittest.TestCase):
    """Makes clusters that end with the test. SHAPE is the default, or SHARDED."""

    SHAPE = ()
    CLUSTER = Cluster

    def cluster(self, count=0, *arguments):
        cluster = self.CLUSTER(*self.SHAPE, *arguments)
        self.addCleanup(cluster.remove)
        if count:
            cluster.start(count)
        return cluster

    def networked_cluster(self, count=0, why_not=namespaces.why_not):
        """Each node in a network namespace; skips the test where there are none, or whatever else
        `why_not` asks for is missing."""
        reason = why_not()
        if reason:
            self.skipTest(reason)
        cluster = Cluster(*self.SHAPE, network=namespaces.Network())
        self.addCleanup(cluster.remove)
        if count:
            cluster.start(count)
        return cluster


def holders(node, key):
    """The names of the nodes with a copy of it, the primary's first."""
    place = node.ask("RING", "KEY", key)
    return [each.split()[0] for each in (place["primary"], *place["replicas"])]


def key_at(cluster, node, prefix="key"):
    """A key whose primary is the node."""
    return next(key for key in (f"{prefix}{number}" for number in range(1000))
                if cluster.primary_of(key) is node)


def values_of(nodes, name):
    return [node.ask("CONFIG", "GET", name)[name] for node in nodes]
