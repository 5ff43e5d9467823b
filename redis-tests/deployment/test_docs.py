"""The README and the pages under docs/: their commands work as typed, their links lead somewhere.

A page's blocks marked `sh` or `console` run in order, in one shell and a directory of their own.
Its ports (7001, 8001, 6380 ...) are replaced by free ones. In a `console` block, commands follow a
prompt of the shell or of redis-cli; they must succeed, but their output is not compared. `text`
marks what isn't run: builds, examples of failures. The tutorial runs as it is pasted, with no added
waits, beside the real scripts/cluster.
"""

import glob
import os
import re
import subprocess
import unittest

from support import harness
from support.fixtures.built_clone import built_clone, free_base_port
from support.links import broken_links, broken_references, read

README = os.path.join(harness.ROOT, "README.md")
TUTORIAL = os.path.join(harness.ROOT, "docs/tutorial.md")
PAGES = [README, *sorted(glob.glob(os.path.join(harness.ROOT, "docs/**/*.md"), recursive=True))]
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
formed() { until redis-cli -p "$1" INFO persistence | grep -q '^loading:0'; do sleep 0.02; done; }
pid_of() { redis-cli -p "$1" INFO server | grep ^process_id: | tr -dc 0-9; }
settle() { until redis-cli -p "$1" CLUSTER PLAN | grep -qx settled; do sleep 0.02; done; }
"""

# What `scripts/cluster 3` starts; it allows FAULT.
CLUSTER = "".join(
    f"quoris --node-id node{n} --port 700{n} --cluster-port 800{n} --data-dir data/node{n} "
    f"--sentinel-port 1000{n} --cluster-client-mode single "
    f"{'--bootstrap-expect 3' if n == 1 else '--seed 127.0.0.1:8001'} &\n" for n in (1, 2, 3))

# The quick start's first shell. scripts/cluster stops its nodes at SIGTERM.
FIRST_SHELL = """
set -eu
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
scripts/cluster 3 </dev/null >first.log 2>&1 &
until grep -qs ^ready first.log; do sleep 0.1; done
"""


def commands_of(transcript):
    """Yields a `console` block's commands. Those at redis-cli's prompt share a connection."""
    yield from re.findall(r"^\$ ((?:.*\\\n)*.*\n)", transcript, re.MULTILINE)
    if typed := re.findall(r"^127\.0\.0\.1:(\d+)> (.*\n)", transcript, re.MULTILINE):
        lines = "".join(line for _, line in typed)
        yield f"redis-cli -p {typed[0][0]} --pipe <<'END'\n{lines}END\n"


def blocks_of(page, kinds):
    return re.findall(rf"^```({kinds})\n(.*?)^```", read(page), re.MULTILINE | re.DOTALL)


def commands_in(page):
    return "".join(block if kind == "sh" else "".join(commands_of(block))
                   for kind, block in blocks_of(page, "sh|console"))


def script_of(page):
    """The shell script that a page's blocks are; empty if it has none."""
    commands = commands_in(page)
    if re.search(r"^redis-cli (?!.*-p )", commands, re.MULTILINE):
        commands = "quoris &\n" + commands  # as scripts/run has started it
    if "-p 7001" in commands and "--port 7001" not in commands:
        commands = CLUSTER + "settle 7001\nformed 7001\nformed 7002\nformed 7003\n" + commands
    ports = {}
    commands = re.sub(r"\b(?:(?:7|8|10)00\d|6380)\b",
                      lambda port: ports.setdefault(port[0], str(harness.free_port())), commands)
    commands = re.sub(r"^(redis-cli --cluster info [\d.]+:(\d+))$", r"settle \2\n\1", commands,
                      flags=re.MULTILINE)
    commands = re.sub(r"^redis-cli -p (\d+) SHUTDOWN(?=\nquoris )",
                      r'pid=$(pid_of \1)\n\g<0>\nwait "$pid"', commands, flags=re.MULTILINE)
    started = r"^(quoris (?:.*--port (\d+))?.*&)$"
    return re.sub(started, lambda line: f"{line[1]}\nawait {line[2] or '$QUORIS_PORT'}", commands,
                  flags=re.MULTILINE)


def tracked(*patterns):
    names = subprocess.run(["git", "ls-files", *patterns], cwd=harness.ROOT, text=True,
                           capture_output=True).stdout.split()
    return [os.path.join(harness.ROOT, name) for name in names]


@unittest.skipIf(harness.quoris_is_oracle(), "the pages are about Quoris")
@unittest.skipUnless(os.path.exists(harness.ORACLE), "no redis-cli: run scripts/peers")
class CommandsTest(unittest.TestCase):
    def test_commands_work_as_typed(self):
        for page in PAGES:
            if page != TUTORIAL and (script := script_of(page)):
                with self.subTest(page=os.path.basename(page)):
                    self.run_script(built_clone(self.addCleanup), PRELUDE + script,
                                    QUORIS_BIND="127.0.0.1", QUORIS_ENABLE_FAULT_COMMAND="local",
                                    QUORIS_PORT=str(harness.free_port()))

    def test_the_tutorial_works_when_pasted_after_the_readme(self):
        (_, example), = blocks_of(README, "python")
        script = (f"{FIRST_SHELL}{commands_in(README)}python3 - <<'END'\n{example}END\n"
                  + commands_in(TUTORIAL))
        base = free_base_port()
        script = re.sub(r"\b(7|8|10)00\d\b", lambda port: str(int(port[0]) - 7001 + base), script)
        script = script.replace("scripts/cluster 3", f"scripts/cluster 3 --base-port {base}")
        output = self.run_script(built_clone(self.addCleanup), script)
        replies = "".join(re.findall(r"^[^+].*\n", output, re.MULTILINE))  # without the trace
        self.assertRegex(replies, r"(?ms)^([1-9]\d*) orders acknowledged, \1 stored$.*"
                                  r"^restored 4 keys\n\1$.*^hello from 1$.*^node4 ")
        self.assertNotRegex(replies, r"(?m)^(ERR|UNAVAILABLE|UNCERTAIN|NOPRIMARY) ")

    def test_the_config_file_for_three_machines_forms_a_cluster(self):
        _, config = blocks_of(os.path.join(harness.ROOT, "docs/cluster.md"), "text")[0]
        ports = {port: str(harness.free_port()) for port in ("16379", "26379", "8008")}
        config = re.sub("|".join(ports), lambda port: ports[port[0]], config)
        folder, port = built_clone(self.addCleanup), harness.free_port()
        script = PRELUDE
        for n in (1, 2, 3):
            own = re.sub(r"(?m)^(bind|announce-host) .*", rf"\1 10.0.0.{n}", config)
            with open(os.path.join(folder, f"{n}.conf"), "w", encoding="utf-8") as file:
                file.write(own.replace("node1", f"node{n}").replace("10.0.0.", "127.77.1."))
            script += f"quoris {n}.conf --port {port} --data-dir node{n} &\n"
        script += f"until quoris status 127.77.1.1:{port}; do sleep 0.2; done\n"
        password = re.search(r"requirepass (.*)", config)[1]
        self.assertIn("failures tolerated: 1",
                      self.run_script(folder, script, REDISCLI_AUTH=password))

    def run_script(self, folder, script, **variables):
        """Returns the script's output and trace."""
        environment = {**harness.clean_environment(), **variables,
                       "PATH": f"{folder}/build/release:{harness.PEERS}:{os.environ['PATH']}"}
        with open(os.path.join(folder, "output"), "w+", errors="replace") as output:
            # `timeout` ends the shell, whose trap ends the nodes.
            status = subprocess.run(
                ["timeout", str(DEADLINE_S), "bash", "-xc", script], cwd=folder,
                env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode
            output.seek(0)
            text = output.read()
        self.assertEqual(status, 0, text[-3000:])
        return text


class LinksTest(unittest.TestCase):
    def test_links_lead_somewhere(self):
        for page in sorted({*PAGES, *tracked("*.md")}):
            with self.subTest(page=os.path.relpath(page, harness.ROOT)):
                self.assertEqual(list(broken_links(page)), [])

    def test_messages_alerts_and_comments_name_pages_that_exist(self):
        sources = tracked("src", "cluster", "persistence", "resp", "scripts", "docs",
                          ":!*.md", ":!*.webp")
        self.assertEqual([(source, name) for source in sources
                          for name in broken_references(read(source), harness.ROOT)], [])

    def test_a_missing_page_or_heading_is_found(self):
        source = r"""log("see docs/gone.md, \"Start\" in docs/cluster.md and \"No "
                         "such\" in docs/cluster.md");
                     log("see \"{}\" in docs/cluster.md", is_new ? "Bootstrap" : "Neither");"""
        self.assertEqual(list(broken_references(source, harness.ROOT)),
                         ["docs/gone.md", "docs/cluster.md: No such", "docs/cluster.md: Neither"])


if __name__ == "__main__":
    unittest.main()
