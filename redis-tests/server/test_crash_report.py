"""A server that dies of a signal leaves a report in its log, without users' data."""

import contextlib
import pathlib
import re
import resource
import signal
import subprocess
import unittest

from support.harness import QUORIS, STOP_DEADLINE_S, quoris_is_oracle, start_quoris, wait_until
from support.resp import Closed


def limit_memory(server, spare_mb):
    """The kernel refuses to map more than the server has now, plus `spare_mb`."""
    status = pathlib.Path(f"/proc/{server.pid}/status").read_text()
    limit = int(re.search(r"VmData:\s*(\d+)", status)[1]) * 1024 + spare_mb * 2**20
    resource.prlimit(server.pid, resource.RLIMIT_CORE, (0, 0))
    resource.prlimit(server.pid, resource.RLIMIT_DATA, (limit, limit))


@unittest.skipIf(quoris_is_oracle(), "Redis has another report")
class CrashReport(unittest.TestCase):
    def start(self, *arguments):
        server = start_quoris(*arguments)
        self.addCleanup(server.stop)
        resource.prlimit(server.pid, resource.RLIMIT_CORE, (0, 0))
        return server

    def crash(self, server, number):
        server.process.send_signal(number)
        self.assertEqual(server.process.wait(STOP_DEADLINE_S), -number)

    def test_it_names_the_signal_the_build_and_source_lines(self):
        version = subprocess.check_output([QUORIS, "--version"], text=True).split()[1]
        notes = subprocess.check_output(["readelf", "--notes", QUORIS], text=True)
        build_id = re.search(r"\b[0-9a-f]{40}\b", notes)[0]
        for number in (signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL):
            with self.subTest(number.name):
                server = self.start("--logfile", "log")
                path = pathlib.Path(server.folder, "log")
                path.rename(path.with_name("rotated"))
                self.crash(server, number)
                log = path.read_text()
                self.assertIn(f"{version} crashed with signal {number.value} ({number.name})", log)
                self.assertIn(f"build id: {build_id}\n", log)
                self.assertRegex(log, r"run(\(\))? at \S*src/program/server.cc:\d+")

    def test_it_names_the_command_but_no_data(self):
        server = self.start()
        with server.client() as client:
            client.call("SET", "private-key", "private-value")
            client.send("EVAL", "redis.call('GET', KEYS[1]); redis.log(redis.LOG_WARNING, 'loops');"
                        "while true do end -- private", 1, "private-key")
            wait_until(lambda: "loops" in server.output(), "the script runs")
            self.crash(server, signal.SIGSEGV)
        self.assertIn("crash: command: eval\n", server.output())
        self.assertIn("end of the report", server.output())
        self.assertNotIn("private", server.output())

    def test_a_script_cannot_catch_a_failed_allocation_in_a_command(self):
        """The limit rises until the command fits. It must never stay half done. The node does not
        refuse the command, because it cannot know a limit that is set after its start."""
        server = self.start("--appendonly", "yes", "--appendfsync", "always")
        with server.client() as client:
            client.pipeline([("RPUSH", "list", "x" * 2**20)] * 40)
        reports = ""
        for spare_mb in range(20, 400, 30):
            with server.client() as client:
                wait_until(lambda: client.ask("LLEN", "list").value == 40, "it has loaded")
                limit_memory(server, spare_mb)
                with contextlib.suppress(Closed):
                    script = "return redis.call('SORT', 'list', 'ALPHA', 'STORE', 'sorted')"
                    self.assertEqual(client.call("EVAL", script, 0), 40)
                    break
            self.assertEqual(server.process.wait(STOP_DEADLINE_S), -signal.SIGABRT, server.output())
            reports += server.output()
            server.start()
        self.assertIn("end of the report", reports)

    def test_disk_threads_use_freed_memory_when_the_kernel_refuses_more(self):
        server = self.start("--appendonly", "no", "--save", "3600 1")
        with server.client() as client:
            if b"mem_allocator:jemalloc" not in client.call("INFO", "memory"):
                self.skipTest("other allocators unmap what is freed")
            client.call("SET", "key", "value")
            client.call("EVAL", "string.rep('x', 2^25); collectgarbage()", 0)
            limit_memory(server, 0)
            client.call("BGSAVE")
            wait_until(lambda: b"rdb_changes_since_last_save:0" in client.call("INFO"),
                       "the snapshot is saved")
