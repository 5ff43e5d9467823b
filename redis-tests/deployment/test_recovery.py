"""`quoris recover` and the chart's start script refuse a survivor that lacks the data."""

import os
import shutil
import subprocess
from pathlib import Path

from support.cluster import AUTO_SPLIT
from support.fixtures.tools import ToolTest
from support.harness import QUORIS
from support.kubernetes_example import CHART

# Stands in for `quoris`: it starts no server, and asks the test's node for the status.
WRAPPER = """#!/bin/sh
case $1 in
  recover) exec "$BINARY" "$@" ;;
  status) exec "$BINARY" status "$SURVIVOR" ;;
esac
"""


def files_of(node):
    return {path.name: path.read_bytes() for path in Path(node.data).iterdir()
            if path.is_file() and path.name != "LOCK"}


class Recovery(ToolTest):
    def start_nodes(self, *arguments):
        self.nodes = self.cluster(3, *AUTO_SPLIT, "--replication-factor", "1", *arguments)
        self.nodes.wait_settled()
        self.lost = self.nodes.nodes[0].info("cluster")["cluster_id"]
        shutil.copy(Path(CHART, "files/start"), self.folder)
        (self.folder / "quoris").write_text(WRAPPER)
        (self.folder / "quoris").chmod(0o755)
        return self.nodes.primary_first()

    def start_pod(self, node, survivor, consent=""):
        (self.folder / "recovery").write_text(f"{survivor.name} {self.lost} {consent}\n")
        return subprocess.run(
            ["bash", self.folder / "start"], capture_output=True, text=True, timeout=60,
            env={"PATH": f"{self.folder}:{os.environ['PATH']}", "BINARY": QUORIS,
                 "SURVIVOR": survivor.address, "QUORIS_DATA_DIR": node.data,
                 "QUORIS_NODE_ID": node.name})

    def assert_refused(self, node, survivor, says, consent=""):
        before = files_of(node)
        done = self.start_pod(node, survivor, consent)
        self.assertEqual(done.returncode, 1)
        self.assertIn(says, done.stdout + done.stderr)
        self.assertEqual(files_of(node), before)

    def test_a_spare_is_refused_and_keeps_its_files_until_the_id_changes(self):
        holder, spare, _ = self.start_nodes("--partitions", "1")
        copy = self.folder / "copy"
        spare.kill()
        shutil.copytree(spare.data, copy)
        self.quoris("recover", "--new-cluster", copy, status=1, says="--empty")
        self.quoris("recover", "--new-cluster", "--empty", copy, says="starts EMPTY")
        self.assert_refused(spare, spare, "no replica", "allow-missing")
        self.await_status(holder, f"cluster id: {self.lost}", status=1)
        self.assert_refused(spare, holder, "Waiting for")
        holder.kill()
        self.assertEqual(self.start_pod(holder, holder).returncode, 0)
        holder.begin()
        self.nodes.wait(lambda: "Moving its files" in self.start_pod(spare, holder).stdout,
                        "the survivor serves", 60)

    def test_a_node_that_stored_nothing_is_refused(self):
        holder, *_ = self.start_nodes("--partitions", "1", "--appendonly", "no", "--save", "")
        holder.kill()
        self.assert_refused(holder, holder, "Its files have no complete replica")

    def test_partitions_without_writes_are_complete(self):
        nodes = self.cluster(3, "--partitions", "16")
        nodes.wait_settled()
        nodes.nodes[0].kill()
        self.quoris("recover", "--new-cluster", nodes.nodes[0].data, says="16 are complete")

    def test_emptied_seeds_create_no_cluster_beside_the_survivor(self):
        survivor, *seeds = self.start_nodes("--partitions", "1")
        for node in self.nodes.nodes:
            node.kill()
        self.quoris("recover", "--new-cluster", survivor.data)
        flags = ("--bootstrap-expect", "2",
                 *(word for seed in seeds for word in ("--seed", seed.cluster_address)))
        for node in self.nodes.nodes:
            node.seeds = ()
        survivor.begin(*flags)
        self.nodes.wait(lambda: len(survivor.members()) == 1, "the others are removed", 60)
        for seed in seeds:
            seed.wipe()
            seed.begin(*flags)
        self.nodes.wait(lambda: any("belongs to an existing cluster" in seed.tail()
                                    for seed in seeds), "the seeds wait", 60)

    def test_missing_partitions_need_consent(self):
        node, *_ = self.start_nodes("--partitions", "16")
        node.kill()
        self.assert_refused(node, node, "lacks data")
        self.assertIn("has a new id", self.start_pod(node, node, "allow-missing").stdout)
