"""Each rule finds a planted violation and leaves decent text alone."""

import json
import graphlib
import os
import tempfile
import unittest

import pinned
import modules
import rules
import tools
from scratch_tree import ScratchTreeTest


def found(check, path, text, *more):
    return [number for number, _ in check(path, text.split("\n"), *more)]


class ReadAhead(unittest.TestCase):
    TEXT = ("const auto& input = session.reader();\nresp::RequestReader copy;\n"
            "next = session_->progress.executed + 1;\nRemoteRequestReader request(content);\n"
            "router_.reader().wake_sessions();")

    def test_routing_may_not_read_ahead(self):
        self.assertEqual(found(rules.check_read_ahead, "src/routing/router.cc", self.TEXT),
                         [1, 2, 3])

    def test_the_window_and_other_modules_may(self):
        for path in ("src/routing/pipeline/window.h", "src/server/exec/command_batches.cc"):
            self.assertEqual(found(rules.check_read_ahead, path, self.TEXT), [])


class Modules(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.TemporaryDirectory()
        self.addCleanup(self.folder.cleanup)
        for path in ("src/base/ids.h", "src/node/node.h", "resp/reply_writer.h",
                     "src/store/keyspace.h", "src/sim/env/clock.h",
                     "cluster/topology/slot.h", "cluster/data/context.h", "cluster/bus/bus.h",
                     "cluster/member/contract/request.h", "cluster/member/member.h"):
            self.write(path, "")
        self.write("cluster/member/routes.h", '#pragma once\n#include "cluster/data/context.h"\n')
        self.write("cluster/member/leak.h", '#include "cluster/member/routes.h"\n')

    def write(self, path, text):
        full = os.path.join(self.folder.name, path)
        os.makedirs(os.path.dirname(full), exist_ok=True)
        with open(full, "w", encoding="utf-8") as file:
            file.write(text)

    def includes(self, path, text):
        return found(modules.check_includes, path, text, self.folder.name)

    def test_the_deepest_module_counts(self):
        self.assertEqual(modules.module_of("src/sim/env/clock.cc"), "sim_env")
        self.assertEqual(modules.module_of("src/sim/cluster.cc"), "sim")
        self.assertIsNone(modules.module_of("src/main.cc"))

    def test_downward_and_own_includes_pass(self):
        text = '#include <vector>\n#include "base/ids.h"\n#include "store/keyspace.h"'
        self.assertEqual(self.includes("src/store/keyspace.cc", text), [])

    def test_upward_include_is_found(self):
        text = '#include "base/ids.h"\n#include "node/node.h"'
        self.assertEqual(self.includes("src/store/keyspace.cc", text), [2])

    def test_sideways_include_is_found(self):
        self.assertEqual(self.includes("resp/reply_writer.cc", '#include "store/keyspace.h"'), [1])

    def test_the_server_sees_member_and_topology_of_the_cluster(self):
        text = ('#include "cluster/member/contract/request.h"\n#include "cluster/member/member.h"\n'
                '#include "cluster/topology/slot.h"')
        self.assertEqual(self.includes("src/routing/router.cc", text), [])
        text = '#include "cluster/data/context.h"\n#include "cluster/bus/bus.h"'
        self.assertEqual(self.includes("src/routing/router.cc", text), [1, 2])
        seen = [modules.MODULES[module][0] for module in modules.MODULES["routing"][1]]
        self.assertEqual([folder for folder in seen if folder.startswith("cluster/")],
                         ["cluster/topology", "cluster/member/contract", "cluster/member"])

    def test_a_hidden_module_that_comes_with_a_header_is_found(self):
        text = '#include "cluster/member/member.h"\n#include "cluster/member/leak.h"'
        for module in modules.SERVER:
            self.assertIn(2, self.includes(f"{modules.MODULES[module][0]}/any.cc", text), module)
        self.assertEqual(self.includes("src/sim/world.cc", text), [])

    def test_only_the_assembly_of_the_server_includes_the_node(self):
        text = '#include "node/node.h"'
        for module in modules.SERVER:
            expected = [] if module == "node" else [1]
            path = f"{modules.MODULES[module][0]}/any.cc"
            self.assertEqual(self.includes(path, text), expected, module)

    def test_no_module_may_use_one_that_may_use_it(self):
        graph = {module: used for module, (_, used) in modules.MODULES.items()}
        self.assertEqual(set(graphlib.TopologicalSorter(graph).static_order()), set(graph))

    def test_only_admin_and_the_assembly_see_the_whole_node(self):
        self.write("src/admin/modules.h", "")
        for module in modules.SERVER:
            expected = [] if module in ("admin", "node") else [1]
            path = f"{modules.MODULES[module][0]}/any.cc"
            self.assertEqual(self.includes(path, '#include "admin/modules.h"'), expected, module)

    def test_a_server_file_outside_the_modules_is_found(self):
        self.assertEqual(self.includes("src/server/stray.cc", '#include "base/ids.h"'), [1])

    def test_main_and_tests_may_include_every_module(self):
        text = '#include "node/node.h"\n#include "resp/reply_writer.h"'
        self.assertEqual(self.includes("src/main.cc", text), [])
        self.assertEqual(self.includes("tests/store/keyspace_test.cc", text), [])

    def test_include_without_folder_or_by_src_is_found(self):
        for name in ("ids.h", "../base/ids.h", "src/base/ids.h"):
            self.assertEqual(self.includes("src/base/env.cc", f'#include "{name}"'), [1], name)

    def test_include_of_nothing_is_found(self):
        self.assertEqual(self.includes("src/base/env.cc", '#include "base/nothing.h"'), [1])

    def test_cmake_that_agrees_passes(self):
        text = ("quoris_library(base DIR src/base DEPS)\n"
                "quoris_library(store DIR src/store DEPS base)\n"
                "quoris_library(rdb DIR src/rdb DEPS store base)\n")
        self.assertEqual(list(modules.check_cmake(text)), [])

    def test_cmake_with_another_edge_folder_or_module_is_found(self):
        base = "quoris_library(base DIR src/base DEPS)\n"
        for line in ("quoris_library(store DIR src/store DEPS)",
                     "quoris_library(store DIR src/shop DEPS base)",
                     "quoris_library(net DIR src/net DEPS base store)\n"
                     "quoris_library(store DIR src/store DEPS base)",
                     "quoris_library(attic DIR src/attic DEPS base)"):
            self.assertEqual([number for number, _ in modules.check_cmake(base + line)], [2], line)


class OutsideWorld(unittest.TestCase):
    def check(self, text, path="src/store/keyspace.cc"):
        return found(rules.check_outside_world, path, text)

    def test_each_way_out_is_found(self):
        for line in (
            "uv_timer_t timer;", "#include <uv.h>", "#include <spdlog/spdlog.h>",
            "spdlog::info(1);", "auto t = std::chrono::steady_clock::now();",
            "clock_gettime(CLOCK_REALTIME, &ts);", "gettimeofday(&tv, nullptr);",
            "time_t t = time(nullptr);", "auto t = std::time(0);", "int r = rand();",
            "std::random_device device;", "getrandom(buffer, 8, 0);", "std::mt19937_64 rng;",
            "#include <random>", 'FILE* file = fopen(path, "r");', "std::ifstream in(path);",
            "std::filesystem::exists(path);", "#include <fstream>", "int fd = ::open(path, 0);",
            "#include <fcntl.h>", "#include <sys/socket.h>", "std::thread worker;",
            "std::mutex mutex_;", "std::scoped_lock lock(mutex_);", "pthread_create(&a, b, c, d);",
            "std::this_thread::yield();", "#include <mutex>", 'getenv("HOME");',
        ):
            self.assertEqual(self.check("\n" + line), [2], line)

    def test_the_edge_and_tests_are_free(self):
        for path in ("src/net/reactor.cc", "src/main.cc", "src/program/server.cc",
                     "tests/net/reactor_test.cc"):
            self.assertEqual(self.check("uv_loop_t loop; std::thread worker;", path), [], path)

    def test_comments_strings_and_other_names_are_no_matter(self):
        for line in (
            "// std::thread and uv_run live in src/net", "/* rand()\n time(nullptr) */",
            'error("std::mutex");', 'auto text = R"(uv_run();)";', "env.clock.now_ms();",
            "operand(1);", "size_t runtime(0);", "auto part = file_.open(path);",
            "int big = 1'000'000; // 'x", "Result<File> Disk::open(Path path) {",
            "uint64_t random_key();",
        ):
            self.assertEqual(self.check(line), [], line)

    def test_a_literal_does_not_shift_or_hide_lines(self):
        text = "auto a = R\"x(\n\n)x\";\n/*\n*/ char c = '\"';\nstd::thread t;"
        self.assertEqual(self.check(text), [6])


class Text(unittest.TestCase):
    def test_sleep_in_a_test_is_found(self):
        for line in ("std::this_thread::sleep_for(1s);", "usleep(10);", "sleep(1);"):
            self.assertEqual(found(rules.check_sleeps, "tests/net/a_test.cc", line), [1], line)
        self.assertEqual(found(rules.check_sleeps, "tests/net/a_test.cc", "// never sleep()"), [])
        self.assertEqual(found(rules.check_sleeps, "src/command/debug.cc", "sleep(1);"), [])

    def test_names_that_ctest_misreads_are_found(self):
        for name in ("from [E, 2E)", "a; b", "a\\\\b"):
            line = f'TEST_CASE("{name}", "[x]") {{'
            self.assertEqual(found(rules.check_test_names, "tests/a_test.cc", line), [1], name)
        split = 'TEST_CASE("fine, this one",\n          "[x]") {'
        self.assertEqual(found(rules.check_test_names, "tests/a_test.cc", split), [])

    def test_long_line_is_found(self):
        text = "x" * 100 + "\n" + "x" * 101
        self.assertEqual(found(rules.check_line_length, "src/a.cc", text), [2])

    def test_bare_marker_is_found(self):
        for line in ("// FIXME", "# TODO: later", "// XXX odd", "// TODO(soon): x"):
            self.assertEqual(found(rules.check_markers, "src/a.cc", line), [1], line)
        line = "// TODO(libuv 1.44 cannot batch writes): use uv_try_write2 from 1.49"
        self.assertEqual(found(rules.check_markers, "src/a.cc", line), [])

    def test_list_of_users_is_found(self):
        self.assertEqual(found(rules.check_markers, "src/a.h", "// Pure. Used by: b.cc."), [1])
        self.assertEqual(found(rules.check_markers, "src/a.h", "// Used by one job."), [])

    def test_comment_without_a_subject_is_found(self):
        for line in ("  // ... of a partition.", "// Who is slow is closed.", f"// {'-' * 90}"):
            self.assertEqual(found(rules.check_comments, "src/a.h", line), [1], line)
        for line in ("// --- sessions -------", "// Whoever is slow is closed.", 'x("// ...");'):
            self.assertEqual(found(rules.check_comments, "src/a.h", line), [], line)

    def test_private_wording_in_a_message_is_found(self):
        for text in ('log("{} is not in line");', 'log("this node hears "\n    "no majority");',
                     'auto help = R"(Picks a key by chance.)";'):
            self.assertEqual(found(rules.check_wording, "src/a.cc", text), [1], text)
            self.assertEqual(found(rules.check_wording, "tests/a.cc", text), [], text)
        for text in ('log("{} is in sync");', '// it says "in line"', 'log("an error in line {}");',
                     'QUORIS_PLANTED("data: a copy out of line answers");', 'f("a in", " line");'):
            self.assertEqual(found(rules.check_wording, "src/a.cc", text), [], text)

    def test_long_file_is_found_and_the_list_shrinks(self):
        check = rules.check_file_length
        text = "\n".join(["x"] * 900)
        self.assertEqual(found(check, "src/a.cc", text), [801])
        self.assertEqual(found(check, "src/a.cc", text, {"src/a.cc": 900}), [])
        self.assertEqual(found(check, "src/a.cc", text, {"src/a.cc": 890}), [891])
        self.assertEqual(found(check, "src/a.cc", text, {"src/a.cc": 950}), [1])
        self.assertEqual(found(check, "src/a.cc", "\n".join(["x"] * 800)), [])


class Tools(ScratchTreeTest):
    def test_clang_format_finds_bad_spacing(self):
        pinned.require("clang-format")
        self.write(".clang-format", "BasedOnStyle: Google\n")
        self.write("src/a.cc", "int a;\n\nint  b ;\n")
        self.write("src/b.cc", "int a;\n")
        result = tools.run_clang_format(["src/a.cc", "src/b.cc"], self.root)
        self.assertEqual({(path, line) for path, line, _ in result}, {("src/a.cc", 3)})

    def tidy(self, folder="src", exempt=(), older=(), **sources):
        """What clang-tidy finds in sources of these names."""
        pinned.require("clang-tidy")
        self.write(".clang-tidy", "Checks: '-*,readability-identifier-naming,"
                   "bugprone-suspicious-include,clang-analyzer-core.*'\n"
                   "HeaderFilterRegex: 'src/.*'\nWarningsAsErrors: '*'\nCheckOptions:\n  - { key: "
                   "readability-identifier-naming.FunctionCase, value: lower_case }\n")
        paths = [f"{folder}/{name}.cc" for name in sources]
        for path, text in zip(paths, sources.values()):
            self.write(path, text)
        self.write("compile_commands.json", json.dumps(
            [{"directory": self.root, "file": path,
              "command": f"g++ -Wall -Werror -o {path}.o -c {path}"}
             for path in paths]))
        self.assertEqual(tools.compiled_sources(self.root, self.root), set(paths))
        return [(path, line) for path, line, _ in
                tools.run_clang_tidy(paths, self.root, self.root, exempt=exempt, older=older)]

    def test_clang_tidy_finds_a_bad_name(self):
        self.assertEqual(self.tidy(a="int good_name();\nint BadName();\n"), [("src/a.cc", 2)])

    def test_clang_tidy_reads_sources_together_as_well_as_alone(self):
        self.write("src/all.h", "#pragma once\nint BadName();\n")
        null = ('#include "all.h"\n'
                'int %s(int n) {\n  int* p = nullptr;\n  return n > 3 ? n : *p;\n}\n')
        self.assertEqual(self.tidy(a=null % "first", b=null % "second"),
                         [("src/a.cc", 4), ("src/all.h", 2), ("src/b.cc", 4)])

    def test_clang_tidy_reads_sources_alone_that_share_a_name(self):
        source = "static int same() { return 1; }\nint %s() { return same(); }\n"
        self.assertEqual(self.tidy(a=source % "good_name", b=source % "BadName"),
                         [("src/b.cc", 2)])

    def test_clang_tidy_reads_tests_and_reports_only_errors_in_exempt_files(self):
        self.write("tests/old.h", "int OldName();\n")
        self.write("tests/new.h", "int NewName();\n")
        source = '#include "old.h"\n#include "new.h"\nint BadName();\nstatic int unused;\n'
        self.assertEqual(self.tidy("tests", {"tests/old.h"}, a=source),
                         [("tests/a.cc", 3), ("tests/new.h", 1)])
        self.write("tests/old.h", "unknown_type value;\n")
        self.assertIn(("tests/old.h", 1), self.tidy("tests", {"tests/old.h"}, a=source))

    def test_an_older_file_is_spared_only_the_check_that_is_listed_for_it(self):
        source = "int %s() {\n  int* p = nullptr;\n  return *p;\n}\n"
        older = {("src/a.cc", "readability-identifier-naming")}
        self.assertEqual(self.tidy(older=older, a=source % "OldName", b=source % "NewName"),
                         [("src/a.cc", 3), ("src/b.cc", 1), ("src/b.cc", 3)])

    def test_clang_tidy_fails_when_its_time_is_over(self):
        self.assertEqual(self.tidy(a="int good_name();\n"), [])
        noted = []
        found = tools.run_clang_tidy(["src/a.cc"], self.root, self.root,
                                     lambda *result: noted.append(result), seconds=0)
        self.assertIn("1 sources unread", found[0][2])
        self.assertEqual(noted, [])

    def test_sources_are_grouped_by_their_flags(self):
        flags = {f"{i:02}": ("g++", "-DX") if i % 2 else ("g++",) for i in range(30)}
        groups = tools.group_sources(sorted(flags), flags)
        self.assertEqual([len(group) for group in groups], [8, 7, 8, 7])
        self.assertEqual(sorted(path for group in groups for path in group), sorted(flags))
        for group in groups:
            self.assertEqual(len({flags[path] for path in group}), 1)


if __name__ == "__main__":
    unittest.main()
