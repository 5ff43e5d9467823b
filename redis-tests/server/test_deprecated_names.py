"""Each deprecated name in docs/compatibility.md has the value of its standard name."""

import json
import os
import re
import unittest

from support.cluster import DOWN_S, Cluster, ClusterTest
from support.harness import ROOT, quoris_is_oracle
from support.metrics import read_metrics


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has none of these names")


def documented(where):
    """{deprecated name: standard name} from the rows of the table that begin with `where`."""
    with open(os.path.join(ROOT, "docs", "compatibility.md"), encoding="utf-8") as file:
        table = file.read().split("## Deprecated names")[1]
    cells = re.findall(rf"^\| {re.escape(where)}[^|]*\| (.+) \|$", table, re.M)
    pairs = dict(re.findall(r"`([^`]+)` \(`([^`]+)`\)", " ".join(cells)))
    assert pairs, where
    return pairs


class DeprecatedNames(ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.shared = Cluster()
        cls.addClassCleanup(cls.shared.remove)
        cls.shared.start(3)
        cls.node = cls.shared.nodes[0]

    def check(self, pairs, *objects):
        """Each pair is in one of the objects, with equal values."""
        for old, new in pairs.items():
            with self.subTest(old):
                fields = next(each for each in objects if old in each)
                self.assertEqual(fields[new], fields[old])

    def test_info(self):
        info, pairs = self.node.info("all"), documented("`INFO")
        del pairs["master_full_copies"]  # needs REPLICAOF: see test_replicaof.py
        del pairs["copies_atN"]
        lines = [name for name in info if re.fullmatch(r"copies_(at\d+|here)", name)]
        self.assertEqual(len(lines), 3)
        for line in lines:
            pairs[line] = line.replace("copies", "replicas")
            for old, new in documented("inside").items():
                self.assertIn(f"{old}=", info[line])
                info[line] = info[line].replace(f"{old}=", f"{new}=")
        self.check(pairs, info)

    def test_metrics(self):
        self.check(documented("`METRICS`"), read_metrics(self.node.ask("METRICS").encode()))

    def test_status(self):
        status = json.loads(self.node.ask("STATUS"))
        self.check(documented("`STATUS`"), status, status["stats"], status["cluster"],
                   status["nodes"][0])

    def test_replies_have_the_standard_names_last(self):
        explained = self.node.ask("EXPLAIN", "key")
        for where, objects in (("`NODES FULL`", self.node.ask("NODES", "FULL")),
                               ("`CLUSTER PLAN`", [self.node.ask("CLUSTER", "PLAN")]),
                               ("`EXPLAIN`", [explained, explained["replicas"][0]])):
            pairs = documented(where)
            self.check(pairs, *objects)
            for fields in objects:
                added = [pairs[name] for name in fields if name in pairs]
                self.assertEqual(list(fields)[-len(added):], added)

    def test_the_setting_reaches_other_nodes_under_both_names(self):
        names, other = ("moves-per-second", "rebalance-rate"), self.shared.nodes[1]
        for name, value in zip(names, ("7", "9")):
            self.assertEqual(self.node.ask("CONFIG", "SET", name, value), "OK")
            expected = dict.fromkeys(names, value)
            self.shared.wait(lambda want=expected: other.ask("CONFIG", "GET", *names) == want,
                             "the setting arrives", DOWN_S)

    def test_both_subcommands_control_rebalancing(self):
        for pause, resume in (("MOVES", "REBALANCE"), ("REBALANCE", "MOVES")):
            self.assertEqual(self.node.ask("CLUSTER", pause, "PAUSE"), "OK")
            self.assertEqual(self.node.info("cluster")["cluster_rebalancing"], "paused")
            self.assertEqual(self.node.ask("CLUSTER", resume, "RESUME"), "OK")
            self.assertEqual(self.node.info("cluster")["cluster_rebalancing"], "running")


if __name__ == "__main__":
    unittest.main()
