"""A standby and a continuous backup beside a benchmark's cluster."""

import subprocess
import tempfile
from pathlib import Path

from support.cluster import Cluster
from support.following import PATIENCE_S, catch_up, follow
from support.harness import QUORIS, wait_until


class Followers:
    """Both begin at the node `source`. The standby is one node with these arguments."""

    def __init__(self, stack, source, *arguments):
        site = Cluster("--appendfsync", "everysec", *arguments)
        stack.callback(site.remove)
        site.start(1)
        self.standby, = site.nodes
        follow(self.standby, source)
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="quoris-bench-")))
        self.log = folder / "log"
        backup = stack.enter_context(subprocess.Popen(
            [QUORIS, "backup", "--follow", "--from", source.address, folder / "backup"],
            stdout=stack.enter_context(self.log.open("wb")), stderr=subprocess.STDOUT))
        stack.callback(backup.kill)
        wait_until(lambda: "following" in self.log.read_text(), "the backup follows", PATIENCE_S)

    def further_copies(self, source):
        """Waits until both have caught up, and counts their full copies after the first."""
        catch_up(self.standby, source)
        end = int(source.info("replication")["master_repl_offset"])
        wait_until(lambda: sum(int(offset) >= end for *_, offset in source.ask("ROLE")[2]) >= 2,
                   "both followers catch up", PATIENCE_S)
        return (int(self.standby.info("replication")["master_full_syncs"]) - 1
                + self.log.read_text().count("has a gap"))
