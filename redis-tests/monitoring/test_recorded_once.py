"""Every command on data leaves the same records in a cluster as on a standalone node."""

import collections
import re
import unittest

from support.cluster import Cluster, ClusterTest, holders, text
from support.fixtures.connections import MONITOR_LINE
from support.generators.command_forms import words_of
from support.generators.command_samples import FILLERS, make_key, usual
from support.harness import quoris_is_oracle, start_quoris, wait_until

OBSERVING = ("config", "echo", "info", "latency", "slowlog")
# The first contacts another server. The others would empty the keys of later commands.
NOT_GENERATED = ("migrate", "flushall", "flushdb", "swapdb")
OWN_NAMES = ("index", "alias")


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such clusters")


def data_commands(client):
    """Name, group and arguments of all commands that read or write data, or run a script."""
    docs = text(client.call("COMMAND", "DOCS"))
    for doc in list(docs.values()):
        docs.update(doc.get("subcommands", {}))
    for name, doc in sorted(docs.items()):
        flags = set(client.call("COMMAND", "INFO", name)[0][2])
        if flags & {b"write", b"readonly", b"no_mandatory_keys"} and name not in NOT_GENERATED:
            group = name.split(".")[0] if "." in name else doc["group"]
            yield name, group if group in FILLERS else "string", doc.get("arguments", ())


def request_of(name, arguments):
    """The command with its required arguments. Its key and its index have its own name."""
    def value(argument):
        word = "k" if argument["name"] in OWN_NAMES else usual(name, argument)
        return {"k": name, "new": name + ":new"}.get(word, word)
    return (*name.upper().split("|"), *words_of(arguments, value))


def other_requests():
    """Groups of requests that take routes which no generated one takes."""
    keys = [f"key:{number}" for number in range(8)]
    query = ("FT.SEARCH", "ft.search", "*")
    return [
        [("MSET", *(word for key in keys for word in (key, 1)))],
        [("MGET", *keys)],
        [("MGET", *keys, *("long" * 100 + key for key in keys * 5))],
        [("EXISTS", *keys)],
        [("MSET", "a", 1, "b")],
        [("SCAN", 0, "COUNT", 10_000)],
        [("SCAN", 0, "NONSENSE")],
        [("KEYS", "key:*")],
        [("WATCH", *keys), ("MULTI",), ("INCR", keys[0]), ("INCR", keys[1]), ("EXEC",)],
        [("MULTI",), ("INCR", keys[0]), ("LPOP", keys[0]), ("PUBLISH", "news", 1), ("EXEC",)],
        [("MULTI",), query, query, ("EXEC",)],
        [("SET", keys[0], 1), ("PUBLISH", "news", 1)],
        [("BLPOP", "empty", 0.01)],
        [("XREAD", "BLOCK", 10, "STREAMS", "xread", "$")],
        [("DEL", *keys)],
        [("FLUSHDB", "NONSENSE")],
        [("FLUSHALL",)],
    ]


def fill(client, commands):
    for group in FILLERS.keys() - {"ft"}:
        make_key(client, group, 4, 4)
        client.pipeline([("COPY", "k", name) for name, own, _ in commands if own == group])
        client.call("DEL", "k")
    for name, group, _ in commands:
        if group == "ft":
            client.call("FT.CREATE", name, "PREFIX", 1, "h", "SCHEMA", 1, "TAG")


def records_of(clients):
    """The sums of the statistics, and the entries of the slow logs."""
    records = collections.Counter()
    for client in clients:
        for name, fields in re.findall(r"cmdstat_(\S+):(\S+)",
                                       text(client.call("INFO", "commandstats"))):
            for field, count in re.findall(r"(\w*calls)=(\d+)", fields):
                records[name, field] += int(count)
        for code, count in re.findall(r"errorstat_(\S+):count=(\d+)",
                                      text(client.call("INFO", "errorstats"))):
            records[code, "errors"] += int(count)
        hits = re.search(r"keyspace_hits:(\d+)", text(client.call("INFO", "stats")))
        records["keyspace", "hits"] += int(hits.group(1))
        histograms = text(client.call("LATENCY", "HISTOGRAM"))
        for name, histogram in histograms.items():
            records[name, "histogram"] += histogram["calls"]
        for entry in text(client.call("SLOWLOG", "GET", -1)):
            records[entry[3][0].lower(), "slow log", *entry[3][1:]] += 1
    return records


class RecordedOnce:
    """Subclasses have `shared`, a cluster, and list a node of each kind in `entrances()`."""

    IGNORED = OBSERVING

    @classmethod
    def start(cls, count, *arguments):
        cls.shared = Cluster("--request-timeout", "20000", *arguments)
        cls.addClassCleanup(cls.shared.remove)
        cls.shared.start(count)
        cls.shared.wait_settled()
        cls.alone = start_quoris()
        cls.addClassCleanup(cls.alone.stop)
        with cls.alone.client(3) as client:
            cls.commands = list(data_commands(client))

    def connect(self, node, protocol=2):
        client = node.client(protocol)
        self.addCleanup(client.close)
        return client

    def observe(self, nodes, entrance, is_pipelined):
        """Sends all requests to the entrance, and returns what all nodes have recorded."""
        commands = self.commands
        client = self.connect(entrance)
        fill(client, commands)
        observers = [self.connect(node, 3) for node in nodes]
        monitors = [self.connect(node) for node in nodes]
        for observer, monitor in zip(observers, monitors):
            monitor.call("MONITOR")
            observer.call("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 10_000)
            observer.call("CONFIG", "RESETSTAT")
            observer.call("SLOWLOG", "RESET")

        self.serve_a_blocked_client(entrance, observers[nodes.index(entrance)])
        generated = [[request_of(name, arguments)] for name, _, arguments in commands]
        for requests in generated + other_requests():
            if is_pipelined:
                client.pipeline(requests * 2)
            else:
                for request in requests:
                    client.pipeline([request])

        records = records_of(observers)
        for observer, monitor in zip(observers, monitors):
            observer.call("ECHO", "the end")
            while "the end" not in (line := text(monitor.read().plain())):
                shown = MONITOR_LINE.fullmatch(line).group(3)
                records[shown.split('"')[1].lower(), "monitor", shown] += 1
            monitor.close()
        return {what: count for what, count in records.items()
                if count > 0 and not what[0].startswith(self.IGNORED)}

    def serve_a_blocked_client(self, entrance, observer):
        worker = self.connect(entrance)
        worker.send("BRPOP", "jobs", 0)
        wait_until(lambda: "blocked_clients:1" in text(observer.call("INFO", "clients")),
                   "the client blocks")
        observer.call("RPUSH", "jobs", 1)
        worker.read()

    def compare(self, is_pipelined):
        self.assertGreater(len(self.commands), 200)
        expected = self.observe([self.alone], self.alone, is_pipelined)
        for kind, entrance in self.entrances().items():
            with self.subTest(kind):
                found = self.observe(self.shared.nodes, entrance, is_pipelined)
                differences = [f"{what}: {found.get(what, 0)} instead of {expected.get(what, 0)}"
                               for what in sorted(expected.keys() | found.keys())
                               if expected.get(what) != found.get(what)]
                if differences:
                    self.fail("\n".join(differences))

    def test_single_commands(self):
        self.compare(is_pipelined=False)

    def test_pipelines(self):
        self.compare(is_pipelined=True)


class OnePartition(RecordedOnce, ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.start(4, "--partitions", "1")

    def entrances(self):
        primary = self.shared.primary_of("k")
        others = self.shared.others(primary)
        replicas = holders(primary, "k")
        return {"primary": primary,
                "replica": next(node for node in others if node.name in replicas),
                "spare": next(node for node in others if node.name not in replicas)}


class Sharded(RecordedOnce, ClusterTest):
    IGNORED = (*OBSERVING, "keyspace")  # a split read that is repeated looks its keys up again

    @classmethod
    def setUpClass(cls):
        cls.start(4, "--partitions", "16")
        cls.shared.wait_takes_transactions()

    def entrances(self):
        sequencer = self.shared.sequencer()
        return {"sequencer": sequencer, "another node": self.shared.others(sequencer)[0]}


if __name__ == "__main__":
    unittest.main()
