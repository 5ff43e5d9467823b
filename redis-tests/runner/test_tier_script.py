"""What each tier of scripts/test installs, builds and runs, with stand-ins for the slow steps."""

import pathlib
import shutil
import subprocess
import tempfile
import unittest

from support.harness import ROOT, clean_environment

# Appended to a copy of lib.sh. A call fails if it matches the pattern in FAILS.
STAND_INS = r"""
export CALLS="$root/calls"
call() { echo "$*" >>"$CALLS" && [[ $* != ${FAILS-} ]]; }
export -f call
ensure_packages() { call install "$@"; }
is_debian_12() { true; }
install_eslint() { call eslint; }
configure() { call configure "$@"; }
cmake() { call cmake "$1"; }
build_preset() { call build "$@"; }
ctest() {
  echo " 1/10 Test  #1: base:a quick one ........   Passed    9.50 sec"
  echo " 2/10 Test #10: sim:from 0.7.0 ...   Passed   10.25 sec"
  call ctest "$@" && echo "100% tests passed out of 10"
}
jobs=2
"""
SHELL_STAND_IN = '#!/usr/bin/env bash\ncall {} "$@" && echo "1 passed, 0 failed"\n'
PYTHON_STAND_IN = """import subprocess, sys
status = subprocess.call(["bash", "-c", 'call "$@"', "bash", "{}", *sys.argv[1:]])
print(f"{{1 - status}} passed, {{status}} failed{}")
sys.exit(status)
"""
DURATIONS = "--durations build/test-logs/durations-redis.txt"
PROGRAMS = {
    "scripts/peers": SHELL_STAND_IN.format("peers"),
    "scripts/older-release": SHELL_STAND_IN.format("older"),
    "tests/fuzz/run": SHELL_STAND_IN.format("fuzz"),
    "tests/tidy/run": PYTHON_STAND_IN.format("tidy", ""),
    "redis-tests/run": PYTHON_STAND_IN.format("redis", ", 2 skipped"),
    "tests/soak_tests.txt": "# comment\nsoak one\nsoak two\n",
}


class Tiers(unittest.TestCase):
    def run_script(self, script, *options, fails="", compilers=4):
        """Returns the exit status and the last line; keeps the output and the calls."""
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        files = {name: pathlib.Path(ROOT, name).read_text()
                 for name in (".ci/run", "scripts/test", "scripts/lib.sh")} | PROGRAMS
        files["scripts/lib.sh"] += STAND_INS
        files["build/asan/CMakeCache.txt"] = f"QUORIS_COMPILERS:INTERNAL={compilers}\n"
        files["build/test-logs/unit-simulated.log"] = "1000 passed, 0 failed\n"  # an earlier run
        for name, text in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
            (root / name).chmod(0o755)
        done = subprocess.run([root / script, *options], stdout=subprocess.PIPE, text=True,
                              env={**clean_environment(), "FAILS": fails}, check=False)
        self.output, self.logs = done.stdout, root / "build/test-logs"
        self.calls = (root / "calls").read_text().replace(f"{root}/", "").splitlines()
        return done.returncode, done.stdout.splitlines()[-1]

    def arguments_of(self, program):
        return [call.partition(" ")[2] for call in self.calls if call.split()[0] == program]

    def test_the_default_builds_only_the_release_and_says_what_it_left_out(self):
        self.assertEqual(self.run_script("scripts/test"), (0, "12 passed, 0 failed"))
        self.assertEqual(self.arguments_of("build"),
                         ["release quoris quoris-sim resp_tests store_tests persistence_tests"])
        self.assertEqual([self.arguments_of(name) for name in ("peers", "older", "tidy", "redis")],
                         [["python"], [], ["--text-only"], [f"{DURATIONS} --smoke"]])
        self.assertIn("-R ^(resp|store|persistence): -E soak one|soak two ",
                      self.arguments_of("ctest")[0])
        self.assertNotRegex(" ".join(self.arguments_of("install")), "git|npm|chromium|clang")
        self.assertRegex(self.output, "left out\n- 2 tests .*\n.*planted bugs")

    def test_without_catch2_the_other_smoke_tests_run(self):
        self.assertEqual(self.run_script("scripts/test", fails="install catch2"),
                         (0, "2 passed, 0 failed"))
        self.assertEqual(self.arguments_of("build"), ["release quoris quoris-sim"])
        self.assertIn("left out\n- all unit tests", self.output)

    def test_a_failure_of_any_step_fails_the_default(self):
        for step in ("install g++", "cmake", "peers", "build", "tidy", "ctest", "redis"):
            with self.subTest(step=step):
                status, last_line = self.run_script("scripts/test", fails=step + " *")
                self.assertEqual(status, 1)
                self.assertRegex(last_line, r"^\d+ passed, 1 failed$")

    def test_ci_runs_every_suite_without_the_slow_tests(self):
        self.assertEqual(self.run_script(".ci/run"), (0, "23 passed, 0 failed, 2 skipped"))
        self.assertEqual([self.arguments_of(name) for name in ("tidy", "redis", "fuzz")],
                         [["--build build/tidy"], [f"{DURATIONS} --quick"], ["replay"]])
        simulated, real_time = self.arguments_of("ctest")
        self.assertRegex(simulated, r"build/asan .* 3600 -LE real-time -E soak one\|soak two ")
        self.assertRegex(real_time, r"build/asan .* 900 -L real-time -E soak one\|soak two ")

    def test_a_failure_of_any_step_fails_ci(self):
        for step in ("install g++", "peers", "eslint", "build tidy", "tidy", "build release",
                     "older", "redis", "build asan hiredis", "build asan test", "ctest*-LE",
                     "ctest*-L ", "fuzz"):
            with self.subTest(step=step):
                status, last_line = self.run_script(".ci/run", fails=step + "*")
                self.assertEqual(status, 1)
                self.assertRegex(last_line, r"^\d\d? passed, 1 failed")

    def test_two_builds_overlap_only_if_they_fit_into_memory(self):
        for compilers, order in ((4, "sanitizers starts.*== build-release"),
                                 (3, "build-older.*== sanitizers starts.*== redis")):
            self.run_script(".ci/run", compilers=compilers)
            self.assertRegex(self.output, f"(?s)== {order}")
            self.assertEqual(self.calls.count("build asan test_programs"), 1)

    def test_it_reports_the_times_of_stages_and_tests(self):
        self.run_script(".ci/run")
        for stage in ("peers", "build-release", "build-asan", "unit-simulated", "redis"):
            self.assertRegex(self.output, rf"\n{stage}( +\d+){{3}}\n")
        self.assertEqual((self.logs / "durations-asan-simulated.txt").read_text(),
                         "10.25 sim:from 0.7.0\n9.50 base:a quick one\n")

    def test_full_leaves_nothing_out(self):
        self.assertEqual(self.run_script(".ci/run", "--full")[0], 0)
        self.assertEqual(self.arguments_of("redis"), [DURATIONS])
        self.assertNotRegex(" ".join(self.arguments_of("ctest")), " -[ER] ")

    def test_only_selects_a_suite_of_all(self):
        self.assertEqual(self.run_script("scripts/test", "--only", "unit"),
                         (0, "20 passed, 0 failed"))
        self.assertEqual(self.arguments_of("build"), ["asan test_programs"])


class Toolchain(unittest.TestCase):
    """The check before a build, on a PATH that has no micromamba."""

    def configure(self, gcc, cmake, **variables):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("scripts", "bin", "build/release"):
            (root / folder).mkdir(parents=True)
        for name in ("lib.sh", "toolchain"):
            shutil.copy(pathlib.Path(ROOT, "scripts", name), root / "scripts")
        for name in ("bash", "dirname", "grep", "sort", "touch"):
            (root / "bin" / name).symlink_to(shutil.which(name))
        for name, version in (("c++", gcc), ("cmake", cmake and f"cmake version {cmake}")):
            if version:
                (root / "bin" / name).write_text(f"#!/bin/sh\necho {version}\n")
                (root / "bin" / name).chmod(0o755)
        return subprocess.run(["bash", "-c", '. "$0"; configure release', root / "scripts/lib.sh"],
                              env={"PATH": f"{root}/bin", **variables}, capture_output=True,
                              text=True, check=False)

    def test_current_and_later_versions_are_used(self):
        for versions in (("16", "4.4.0"), ("16.2.0", "4.10.1"), ("17.1.0", "5.0.0")):
            with self.subTest(versions=versions):
                done = self.configure(*versions)
                self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_older_or_missing_versions_stop_the_build_with_one_message(self):
        for versions in (("15.2.0", "4.4.4"), ("9", "4.4.4"), ("16", "4.3.9"), ("16", "3.25.1"),
                         (None, "4.4.4"), ("16", None)):
            with self.subTest(versions=versions):
                done = self.configure(*versions)
                self.assertEqual((done.returncode, done.stdout), (1, ""))
                self.assertRegex(done.stderr, r"\Aerror: .*GCC 16 and CMake 4.4.*install.md.*\n\Z")

    def test_a_chosen_compiler_is_left_to_cmake(self):
        self.assertEqual(self.configure("12", "4.4.4", CXX="g++-16").returncode, 0)


@unittest.skipUnless(shutil.which("ninja"), "ninja is not installed")
class ReleaseBuild(unittest.TestCase):
    """Only configures; nothing is compiled."""

    def setUp(self):
        self.build = self.enterContext(tempfile.TemporaryDirectory())

    def output_of(self, *command):
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def commands_of(self, *targets):
        return self.output_of("ninja", "-C", self.build, "-t", "commands", *targets)

    def test_the_smoke_tests_have_targets_that_leave_the_server_unchanged(self):
        self.output_of("cmake", "--preset", "release", "-B", self.build)
        server = self.commands_of("all")
        self.output_of("cmake", "-DQUORIS_TEST_TARGETS=ON", self.build)
        self.assertEqual(self.commands_of("all"), server)
        modules = self.output_of("bash", "-c", '. scripts/lib.sh; echo "${smoke_modules[@]}"')
        for module in modules.split():
            self.assertIn(f"TEST_PREFIX={module}: ", self.commands_of(f"{module}_tests"))
        self.output_of("cmake", "-DCMAKE_DISABLE_FIND_PACKAGE_Catch2=ON", self.build)
        self.assertEqual(self.commands_of("all"), server, "the server builds without Catch2")
