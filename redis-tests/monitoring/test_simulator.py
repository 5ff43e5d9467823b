"""`quoris sim --serve`: a simulated cluster behind a page, with its time under control; by HTTP and
in a real browser."""

import http.client
import json
import os
import re
import shlex
import signal
import subprocess
import tempfile
import unittest
from typing import Any

from support.browser import Browser, find_browser
from support.harness import QUORIS, ROOT, clean_environment, free_port, quoris_is_oracle, wait_until
from support.http_client import JSON, Http

# A cluster that replicates its data, where nothing goes wrong by itself.
CALM = ("--shared", "--faults", "none", "--time", "1h")
SOON_S = 60.0  # for some simulated seconds, on a busy machine


def setUpModule() -> None:
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no simulator")


def simulate(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([QUORIS, "sim", *arguments], capture_output=True, text=True, timeout=600,
                          env=clean_environment(), check=False)


class Show:
    """A simulator that serves its page, until it is stopped."""

    def __init__(self, *arguments: str) -> None:
        self.port = free_port()
        self.process = subprocess.Popen(
            [QUORIS, "sim", *arguments, "--serve", str(self.port)], stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=clean_environment())
        assert self.process.stdout
        self.lines = [self.process.stdout.readline() for _ in range(2)]
        self.web = Http(self.port)

    def status(self) -> dict[str, Any]:
        code, body = self.web.ask("GET", "/admin/status")
        assert code == 200, body
        return json.loads(body)

    @property
    def simulation(self) -> dict[str, Any]:
        return self.status()["simulation"]

    def order(self, *words: object) -> None:
        code, answer = self.web.command("SIM", *words)
        assert code == 200, answer

    def wait_still(self) -> dict[str, Any]:
        """The simulation, when it has done what it was asked for."""
        return wait_until(lambda: (told := self.simulation)["mode"] == "still" and told,
                          "the time stands still", SOON_S)

    def stop(self, number: int = signal.SIGINT) -> int:
        """Its exit status; what it had still to say goes to `lines`."""
        if self.process.poll() is None:
            self.process.send_signal(number)
        rest, _ = self.process.communicate(timeout=SOON_S)
        self.lines += rest.splitlines(keepends=True)
        self.web.connection.close()
        return self.process.returncode


class FixedSeeds(unittest.TestCase):
    def test_the_first_seeds_of_the_search_keep_every_guarantee(self) -> None:
        for seed in range(1, 9):
            with self.subTest(seed=seed):
                done = simulate("--search", "--seed", str(seed), "--time", "10s")
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class Scenarios(unittest.TestCase):
    """One run of each scenario whose unit test is in tests/soak_tests.txt."""

    def check(self, scenarios: list[str], options: str = "") -> None:
        for scenario in scenarios:
            with self.subTest(scenario=scenario):
                done = simulate("--search", "--seed", "1", "--split", "no", "--follower", "no",
                                "--scenario", scenario, *options.split())
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_availability(self) -> None:
        self.check(["degraded-nodes", "large-transfers", "pin-expiry", "rolling-restart",
                    "standby", "worker-hang-ups"])

    def test_liveness(self) -> None:
        kinds = ("disk", "flap", "links", "mtu", "pairs", "rack", "slow")
        self.check([f"liveness-{kind}" for kind in kinds],
                   "--nodes 3 --partitions 4 --replication-factor 3")

    def test_overload(self) -> None:
        self.check(["full-node", "large-renames", "overload"],
                   "--nodes 3 --replication-factor 2 --time 12s")

    def test_one_partition(self) -> None:
        self.check(["platform-reconfigure", "platform-replace", "renames"],
                   "--nodes 3 --partitions 1 --time 10s")


class Search(unittest.TestCase):
    def test_it_sums_every_excuse_and_lists_the_marks_that_it_missed(self) -> None:
        options = ("--nodes", "1", "--time", "10s", "--faults", "kill", "--scenario", "none",
                   "--coalesce-ticks", "no")
        with tempfile.TemporaryDirectory() as failures:
            output = subprocess.check_output(
                [os.path.join(ROOT, "scripts/search"), "--binary", QUORIS, "--minutes", "0.01",
                 "--jobs", "2", "--failures", failures, "--", *options],
                text=True, env=clean_environment())
        seeds = re.findall(r"(\d+) seeds from 1 on", output)[0]
        expected = simulate("--search", "--seeds", f"1..{seeds}", *options).stdout
        self.assertCountEqual(re.findall(r"seeds excused +(\d+) times by (.*)", output),
                              re.findall(r"\nexcuse +(\d+) (.*)", expected))
        self.assertRegex(output, r" 0 seeds excused +0 times by progress: a network fault")
        self.assertRegex(output, r"[1-9]\d* seeds excused +[1-9]\d* times by service: the cluster")
        missed = set(re.findall(r"never reached: (.*)", output))
        # A single node has no replica: a fault point by its name and by a constant, and a branch.
        self.assertLessEqual({"data: a replica drops out of sync", "data: a move is slow",
                              "data: a change waits for the installation of a resync"}, missed)
        reached = set(re.findall(r"seeds reached (.*)", output))
        self.assertTrue(reached)
        self.assertFalse(reached & missed)


class ShowTest(unittest.TestCase):
    def show(self, *arguments: str) -> Show:
        show = Show(*arguments)
        self.addCleanup(lambda: show.process.poll() is None and show.stop(signal.SIGKILL))
        return show


class ByHttp(ShowTest):
    def test_time_stands_still_or_makes_steps(self) -> None:
        show = self.show(*CALM)
        self.assertIn(f"http://127.0.0.1:{show.port}/", show.lines[1])
        self.assertEqual(show.simulation["time_us"], 0)  # nobody has looked before
        wait_until(lambda: show.simulation["time_us"] > 0, "the run has begun", SOON_S)
        show.order("PAUSE")
        before = show.status()
        self.assertEqual(show.status(), before)
        show.order("STEP", 100)
        after = show.wait_still()["time_us"]
        self.assertEqual(after - before["simulation"]["time_us"], 100_000)

    def test_a_step_leads_to_the_next_event(self) -> None:
        show = self.show(*CALM)
        show.order("GOTO", 3)
        show.wait_still()
        show.order("KILL", show.status()["cluster"]["leader"].removeprefix("n"))
        show.order("STEP", 1)
        self.assertIn("3.000 s  The leader is gone.", show.wait_still()["story"][-1])
        show.order("STEP", "NEXT")
        told = show.wait_still()
        self.assertRegex(told["story"][-1], r"is the leader|is DOWN")
        self.assertIn(f"{told['time_us'] // 1000 / 1000:.3f} s", told["story"][-1])
        self.assertGreater(told["time_us"], 3_001_000)
        self.assertEqual(show.stop(), 0)

    def test_a_killed_leader_is_down_and_another_leads(self) -> None:
        show = self.show(*CALM, "--seed", "7")
        show.order("GOTO", 5)
        show.wait_still()
        leader = show.status()["cluster"]["leader"]
        self.assertIsNotNone(leader)
        show.order("KILL", leader.removeprefix("n"))
        show.order("STEP", 15_000)
        show.wait_still()
        status = show.status()
        states = {node["id"]: node["state"] for node in status["nodes"]}
        self.assertEqual(states.pop(leader), "down")
        self.assertEqual(set(states.values()), {"alive"})
        self.assertIn(status["cluster"]["leader"], states)
        command = status["simulation"]["command"]
        self.assertIn(f"--by-hand kill:{leader.removeprefix('n')}@5.000000", command)
        show.order("START", leader.removeprefix("n"))
        show.order("STEP", 10_000)
        show.wait_still()
        self.assertEqual({node["state"] for node in show.status()["nodes"]}, {"alive"})

    def test_a_run_that_is_watched_ends_as_one_that_is_not(self) -> None:
        arguments = ("--time", "10s", "--seed", "4")
        show = self.show(*arguments)
        show.order("GOTO", 3)
        show.wait_still()
        show.order("CUT", 2)
        show.order("SPEED", "MAX")
        show.order("RUN")
        result = wait_until(lambda: show.simulation["result"], "the run is over", 10 * SOON_S)
        command = shlex.split(show.simulation["command"])
        self.assertEqual(show.stop(signal.SIGTERM), 0)
        self.assertIn(f"seed 4 passed, hash {result['hash']}\n", show.lines)
        again = simulate(*command[2:command.index("--serve")])
        self.assertIn(f"hash        {result['hash']}\n", again.stdout)

    def test_bad_requests_and_other_sites_are_refused(self) -> None:
        show = self.show("--nodes", "1", "--faults", "none")
        web = show.web
        self.assertEqual(web.ask("GET", "/")[0], 200)
        self.assertIn("script-src 'sha256-", web.response.headers["Content-Security-Policy"])
        for words, said in ((["SIM", "FLY"], "SIM takes one of: RUN, PAUSE, "),
                            (["SIM", "KILL", "2"], "nodes have numbers from 1 to 1"),
                            (["GET", "key"], "this is a simulation")):
            code, answer = web.command(*words)
            self.assertEqual(code, 400)
            self.assertIn(said, answer["error"]["message"])
        self.assertEqual(web.ask("GET", "/keys/a")[0], 400)
        self.assertEqual(web.ask("GET", "/nothing")[0], 404)
        order = json.dumps(["SIM", "PAUSE"])
        for headers in ({"Origin": "http://example.org"}, {"Host": "example.org"}):
            self.assertEqual(web.ask("POST", "/commands", order, {**JSON, **headers})[0], 403)
        self.assertEqual(web.ask("POST", "/commands", order, {"Content-Type": "text/plain"})[0],
                         415)
        long = {**JSON, "Content-Length": "100000"}  # which is refused before it comes
        self.assertEqual(web.ask("POST", "/commands", None, long)[0], 413)
        web.connection.close()
        self.assertEqual(web.ask("GET", "/admin/status")[0], 200)

    def test_watchers_are_bounded(self) -> None:
        show = self.show("--nodes", "1", "--faults", "none")
        streams = []  # each holds its connection
        while len(streams) < 100 and all(stream.status == 200 for stream in streams):
            listener = http.client.HTTPConnection("127.0.0.1", show.port, timeout=SOON_S)
            listener.request("GET", "/admin/events")
            streams.append(listener.getresponse())
            self.addCleanup(streams[-1].close)
        self.assertEqual([stream.status for stream in streams], [200] * 64 + [503])
        self.assertIn(b"the maximum number of clients is reached", streams[-1].read())
        for stream in streams:
            stream.close()
        wait_until(lambda: show.web.ask("GET", "/admin/status")[0] == 200, "there is room again")

    def test_events_come_by_themselves(self) -> None:
        show = self.show("--nodes", "1", "--faults", "none")
        listener = http.client.HTTPConnection("127.0.0.1", show.port, timeout=SOON_S)
        self.addCleanup(listener.close)
        listener.request("GET", "/admin/events")
        stream = listener.getresponse()
        self.assertEqual(stream.headers["Content-Type"], "text/event-stream")
        told = [json.loads(line.removeprefix(b"data: "))
                for line in (stream.readline() for _ in range(8)) if line.startswith(b"data: ")]
        times = [each["simulation"]["time_us"] for each in told]
        self.assertEqual(times, sorted(set(times)))
        self.assertGreater(len(times), 1)

    def test_a_port_that_is_taken(self) -> None:
        show = self.show("--nodes", "1")
        second = simulate("--serve", str(show.port))
        self.assertEqual(second.returncode, 1)
        self.assertIn(f"127.0.0.1:{show.port}", second.stderr)


class InTheBrowser(ShowTest):
    @classmethod
    def setUpClass(cls) -> None:
        if not find_browser():
            raise unittest.SkipTest("no chromium on the PATH (Debian's package chromium)")
        cls.browser = Browser(find_browser())
        cls.addClassCleanup(cls.browser.close)

    def test_the_bar_holds_the_time(self) -> None:
        show = self.show(*CALM)
        page = self.browser.open(f"http://127.0.0.1:{show.port}/", width=390)
        self.addCleanup(page.close)

        def wait_for(selector: str, words: str) -> None:
            wait_until(lambda: re.search(words, page.text(selector)),
                       f"{selector} shows {words}", SOON_S)

        def click(selector: str) -> None:
            page.run(f"document.querySelector({json.dumps(selector)}).click()")

        wait_for("#sim-mode", "runs at 1×")
        click("#sim-run")
        wait_for("#sim-mode", "paused")
        page.run("document.querySelector('#sim-moment').value = '6'")
        click("#sim-goto button")
        wait_for("#sim-time", r"^6\.000 s$")
        wait_for("#headline", "All 3 nodes are up. Tolerates 1 failure.")
        wait_for("#event-rows", "n1 started")
        wait_for("#chart-memory figcaption", r"\d [kM]B")
        self.assertEqual(page.text("#views"), "")
        click("#sim-nodes button[value=kill]")
        wait_for("#sim-nodes", r"n1\s+down\s+Start")
        click("#sim-steps button[value='1000']")
        wait_for("#sim-time", r"^7\.000 s$")
        wait_for("#sim-story", "node 1 is killed")
        wait_for("#sim-command", r"--by-hand kill:1@6\.000000 .*--serve")
        wider = "document.documentElement.scrollWidth - innerWidth"
        self.assertLessEqual(page.run(wider), 0, "it has to be scrolled sideways")
        self.assertEqual(page.complaints(), [])


if __name__ == "__main__":
    unittest.main()
