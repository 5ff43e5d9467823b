"""Backups and restores to random moments match the recorded history of a cluster under faults.

UNDO_SEED chooses the workload, the faults and the moments. UNDO_SEEDS is the number of seeds that
the slow test runs.
"""

import math
import os
import random
import subprocess
import time
import unittest
from dataclasses import dataclass
from pathlib import Path

from support.fixtures.bank import DEADLINE_S, Workers
from support.fixtures.restoring import Restoring
from support.harness import QUORIS, quoris_is_oracle, wait_until
from support.resp import Closed

SEED = int(os.environ.get("UNDO_SEED", "1"))
SEEDS = int(os.environ.get("UNDO_SEEDS", "5"))
WRITERS = 3
KEYS = 12  # of each writer
PAUSE_S = 0.01
# The cluster time may differ from this machine's clock, and a restore has a tolerance.
SLACK_S = 0.1


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such commands")


@dataclass
class Write:
    """Deletes its keys, or appends its number to each of them, in one transaction."""

    number: int
    keys: list
    is_delete: bool
    began: float
    acknowledged: float = math.inf


class Workload(Workers):
    """Each writer has keys of its own, and one write in flight."""

    def __init__(self, cluster, seed):
        self.cluster, self.writes, self.count = cluster, [], 0
        super().__init__(self.work, [seed] * WRITERS)

    def work(self, writer, seed):
        draw = random.Random(f"{seed} {writer}")
        numbers = iter(range(writer, 10**9, WRITERS))
        while not self.stop.wait(PAUSE_S):
            try:
                with draw.choice(self.cluster.nodes).client() as client:
                    while not self.stop.wait(PAUSE_S):
                        keys = draw.sample(range(KEYS), draw.choice((1, 1, 2, 3)))
                        write = Write(next(numbers), [f"{writer}:{key}" for key in keys],
                                      draw.random() < 0.05, time.time())
                        if not self.send(client, write):
                            break
            except (OSError, Closed):
                pass

    def send(self, client, write):
        commands = [("DEL", key) if write.is_delete else ("RPUSH", key, write.number)
                    for key in write.keys]
        if len(commands) > 1:
            commands = [("MULTI",), *commands, ("EXEC",)]
        self.writes.append(write)
        if any(reply.is_error for reply in client.pipeline(commands)):
            return False
        write.acknowledged = time.time()
        self.count += 1
        return True

    def wait_for(self, count):
        wanted = self.count + count
        wait_until(lambda: self.count >= wanted, "writes go on", DEADLINE_S)


def explains(writes, found, since):
    """Returns whether one key's `writes` can leave `found`, if all up to `since` have run."""
    deletes = [index for index, write in enumerate(writes) if write.is_delete]
    last = max((index for index in deletes if writes[index].acknowledged < since), default=-1)
    for start in (index for index in (-1, *deletes) if index >= last):
        appends = [write for write in writes[start + 1:] if not write.is_delete]
        required = {write.number for write in appends if write.acknowledged < since}
        if required <= set(found) <= {write.number for write in appends}:
            return len(set(found)) == len(found)
    return False


class History(Restoring):
    def check_state(self, writes, since, until, *words):
        """The restore has all writes acknowledged by `since`, and none begun after `until`."""
        with self.target.client() as client:
            client.call("FLUSHALL")
            self.restore(*words, "--to", f"127.0.0.1:{self.target.port}")
            found = {key.decode(): [int(item) for item in client.call("LRANGE", key, 0, -1)]
                     for key in client.call("KEYS", "*")}
        by_key = {key: [] for key in found}
        for write in writes:
            for key in write.keys if write.began <= until else ():
                by_key.setdefault(key, []).append(write)
        for key, of_key in by_key.items():
            items = found.get(key, [])
            self.assertTrue(explains(of_key, items, since),
                            f"{words}, {since} to {until}: {key} is {items}: {of_key[-9:]}")
            for write in (write for write in of_key if write.number in items):
                for other in write.keys:
                    is_deleted = any(one.is_delete and one.number > write.number
                                     for one in by_key[other])
                    self.assertTrue(write.number in found.get(other, []) or is_deleted,
                                    f"{words}: {write} is torn")

    # --- faults ---------------------------------------------------------------------------------

    def restart(self, node, end):
        end()
        self.load.wait_for(40)
        node.begin()
        self.nodes.wait_agreed(len(self.members), DEADLINE_S, self.members)

    def crash(self, node):
        self.restart(node, node.kill)

    def stop(self, node):
        self.restart(node, node.terminate)

    def snapshot(self, _):
        for node in self.members:
            node.reply("SAVE")

    def join(self, node):
        self.members.append(self.nodes.add(seeds=[node.cluster_address]))
        self.members[-1].begin()
        self.settle()

    def leave(self, node):
        self.remove(node, "LEAVE", node.name)
        self.departed.append(node)

    def lose(self, node):
        node.kill()
        self.remove(node, "REMOVE", node.name, "FORCE")

    def remove(self, node, *words):
        self.members.remove(node)
        node.is_wanted = False
        self.nodes.wait(lambda: self.members[0].call("CLUSTER", *words), "the removal", DEADLINE_S)
        self.settle()
        if node.running:
            node.kill()

    def settle(self):
        self.nodes.wait_agreed(len(self.members), DEADLINE_S, self.members)
        self.nodes.wait(lambda: self.members[0].ask("CLUSTER", "PLAN")["state"] == "settled",
                        "nothing moves", DEADLINE_S)

    # --- the run --------------------------------------------------------------------------------

    def back_up(self, draw):
        """Returns the times and the directory. No prefix of the backup passes for one."""
        node = draw.choice(self.members)
        folder, began = Path(self.target.folder, f"backup-{time.time_ns()}"), time.time()
        subprocess.run([QUORIS, "backup", "--from", node.address, folder], check=True,
                       capture_output=True)
        ended, whole = time.time(), (folder / "quoris-backup.zst").read_bytes()
        for size in (draw.randrange(len(whole)), len(whole) - draw.randint(1, 64)):
            (folder / "cut").write_bytes(whole[:size])
            self.assertEqual(self.run_restore(folder / "cut", "--dry-run").returncode, 1, size)
        return began, ended, folder

    def run_seed(self, seed, rounds):
        draw = random.Random(seed)
        self.target = self.server()
        self.nodes = self.cluster(3, "--partitions", "16")
        self.nodes.wait_takes_transactions()
        self.members, self.departed, backups = list(self.nodes.nodes), [], []
        with Workload(self.nodes, seed) as self.load:
            self.load.wait_for(40)
            began = time.time()
            for _ in range(rounds):
                faults = [self.join, draw.choice((self.leave, self.lose))]
                for fault in (self.snapshot, self.snapshot, draw.choice((self.crash, self.stop))):
                    faults.insert(draw.randint(0, len(faults)), fault)
                for fault in faults:
                    fault(draw.choice(self.members))
                    self.load.wait_for(20)
                    if draw.random() < 0.3 or not backups:
                        backups.append(self.back_up(draw))
            flushing = time.time()
            draw.choice(self.members).call("FLUSHALL")
            flushed = time.time()
            self.load.wait_for(20)
            copies = self.backups(*[node.data for node in self.members + self.departed])
        writes = self.load.writes
        for backup in backups:
            self.check_state(writes, *backup)
        self.check_state(writes, flushing, flushed, *copies, "--before-flush")
        for _ in range(8 * rounds):
            until = draw.uniform(began, flushing - SLACK_S)
            self.check_state(writes, until - SLACK_S, until + SLACK_S, *copies, "--until",
                             f"{until:.3f}")

    def test_one_seed(self):
        self.run_seed(SEED, rounds=1)

    def test_more_seeds(self):
        for seed in range(SEED + 1, SEED + 1 + SEEDS):
            with self.subTest(seed=seed):
                self.run_seed(seed, rounds=2)
            self.doCleanups()


if __name__ == "__main__":
    unittest.main()
