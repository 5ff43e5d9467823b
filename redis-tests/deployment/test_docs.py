"""The README and the pages under docs/: their commands work as typed, their links lead somewhere.

A page's blocks marked `sh` or `console` run in order, in one shell and a directory of their own.
Its ports (7001, 8001, 6380 ...) are replaced by free ones. In a `console` block, commands follow a
prompt of the shell or of redis-cli; they must succeed, but their output is not compared. `text`
marks what isn't run: builds, examples of failures.
"""

import glob
import os
import re
import shutil
import subprocess
import tempfile
import unittest

from support import harness
from support.links import broken_links, read

PAGES = [os.path.join(harness.ROOT, "README.md"),
         *sorted(glob.glob(os.path.join(harness.ROOT, "docs/**/*.md"), recursive=True))]
DEADLINE_S = 180  # the simulator's page takes over a minute on a busy machine

# A node that was started is waited for until it serves data, and a cluster until its partitions are
# spread: people type more slowly. redis-cli fails where a reply is an error, and speaks to the
# page's own default port.
PRELUDE = """
set -eu
trap 'kill -KILL $(jobs -p) 2>/dev/null || true; wait' EXIT
redis-cli() { command redis-cli -e -p "$QUORIS_PORT" "$@"; }
await() {
  until redis-cli -p "$1" EXISTS key 2>&1 | grep -Eq '^[01]$|is forming'; do sleep 0.02; done
}
may_owe() {
  until redis-cli -p "$1" INFO replication | grep -q may_store_hints:1; do sleep 0.02; done
}
formed() { until redis-cli -p "$1" INFO persistence | grep -q '^loading:0'; do sleep 0.02; done; }
pid_of() { redis-cli -p "$1" INFO server | grep ^process_id: | tr -dc 0-9; }
settle() { until redis-cli -p "$1" CLUSTER PLAN | grep -qx settled; do sleep 0.02; done; }
"""

# What `scripts/cluster 3` starts; it allows FAULT.
CLUSTER = """quoris --node-id node1 --port 7001 --cluster-port 8001 --data-dir data/node1 &
quoris --node-id node2 --port 7002 --cluster-port 8002 --data-dir data/node2 --seed 127.0.0.1:8001 &
quoris --node-id node3 --port 7003 --cluster-port 8003 --data-dir data/node3 --seed 127.0.0.1:8001 &
"""


def commands_of(transcript):
    """Yields a `console` block's commands. Those at redis-cli's prompt share a connection."""
    yield from re.findall(r"^\$ ((?:.*\\\n)*.*\n)", transcript, re.MULTILINE)
    if typed := re.findall(r"^127\.0\.0\.1:(\d+)> (.*\n)", transcript, re.MULTILINE):
        lines = "".join(line for _, line in typed)
        yield f"redis-cli -p {typed[0][0]} --pipe <<'END'\n{lines}END\n"


def script_of(page):
    """The shell script that a page's blocks are; empty if it has none."""
    blocks = re.findall(r"^```(sh|console)\n(.*?)^```", read(page), re.MULTILINE | re.DOTALL)
    commands = "".join(block if kind == "sh" else "".join(commands_of(block))
                       for kind, block in blocks)
    if re.search(r"^redis-cli (?!.*-p )", commands, re.MULTILINE):
        commands = "quoris &\n" + commands  # as scripts/run has started it
    if "-p 7001" in commands and "--port 7001" not in commands:
        commands = CLUSTER + "settle 7001\n" + commands
    ports = {}
    commands = re.sub(r"\b(?:[78]00\d|6380)\b",
                      lambda port: ports.setdefault(port[0], str(harness.free_port())), commands)
    commands = re.sub(r"^(redis-cli --cluster info [\d.]+:(\d+))$", r"settle \2\n\1", commands,
                      flags=re.MULTILINE)
    if "--bootstrap-expect" in commands:
        commands = re.sub(r"^redis-cli -p (\d+) ", r"formed \1\n\g<0>", commands, count=1,
                          flags=re.MULTILINE)
    # Nodes that have just met need a second until they take writes at ANY without a primary.
    waits = "".join(f"may_owe {port}\n" for port in
                    sorted(set(re.findall(r"-p (\d+) CONSISTENCY ANY", commands))))
    commands = re.sub(r"^(redis-cli .* FAULT PARTITION .*)$", waits + r"\1", commands,
                      flags=re.MULTILINE)
    commands = re.sub(r"^redis-cli -p (\d+) SHUTDOWN(?=\nquoris )",
                      r'pid=$(pid_of \1)\n\g<0>\nwait "$pid"', commands, flags=re.MULTILINE)
    # Nodes with the same seeds wait for each other.
    started = r"^(quoris (?!\$cluster )(?:.*--port (\d+))?.*&)$"
    return re.sub(started, lambda line: f"{line[1]}\nawait {line[2] or '$QUORIS_PORT'}", commands,
                  flags=re.MULTILINE)


class DocsTest(unittest.TestCase):
    @unittest.skipIf(harness.quoris_is_oracle(), "the pages are about Quoris")
    @unittest.skipUnless(os.path.exists(harness.ORACLE), "no redis-cli: run scripts/peers")
    def test_commands_work_as_typed(self):
        for page in PAGES:
            script = script_of(page)
            if script:
                with self.subTest(page=os.path.basename(page)):
                    self.run_script(script)

    def run_script(self, script):
        folder = tempfile.mkdtemp(prefix="quoris-docs-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        os.mkdir(os.path.join(folder, "bin"))
        os.symlink(harness.QUORIS, os.path.join(folder, "bin/quoris"))
        os.symlink(os.path.join(harness.ROOT, "scripts"), os.path.join(folder, "scripts"))
        environment = {**harness.clean_environment(), "QUORIS_BIND": "127.0.0.1",
                       "QUORIS_ENABLE_FAULT_COMMAND": "local",
                       "QUORIS_PORT": str(harness.free_port()),
                       "PATH": f"{folder}/bin:{harness.PEERS}:{os.environ['PATH']}"}
        with open(os.path.join(folder, "output"), "w+", errors="replace") as output:
            # `timeout` ends the shell, whose trap ends the nodes.
            status = subprocess.run(
                ["timeout", str(DEADLINE_S), "bash", "-xc", PRELUDE + script], cwd=folder,
                env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode
            output.seek(0)
            self.assertEqual(status, 0, output.read()[-3000:])

    def test_links_lead_somewhere(self):
        readmes = subprocess.run(["git", "ls-files", "*.md"], cwd=harness.ROOT, text=True,
                                 capture_output=True).stdout.split()
        for page in sorted({*PAGES, *(os.path.join(harness.ROOT, name) for name in readmes)}):
            with self.subTest(page=os.path.relpath(page, harness.ROOT)):
                self.assertEqual(list(broken_links(page)), [])


if __name__ == "__main__":
    unittest.main()
