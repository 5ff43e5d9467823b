"""clang-format and clang-tidy, with their complaints as (path, line number, message)."""

import concurrent.futures
import json
import os
import re
import shlex
import subprocess
import tempfile
import time

import pinned
from linters import TEST_FOLDERS

OLDER = "tests/tidy/older_than_check.txt"
GROUP_SIZE = 12  # sources that clang-tidy reads at once; each takes memory until the last is done
# The static analyzer's budget of path nodes for one function. Its default of 225,000 takes most
# of clang-tidy's time, so only a deep run uses that.
QUICK_ANALYSIS = ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=10000"]
# The analyzer and the check of optionals don't know that a failed REQUIRE ends a test, and the
# sanitizers watch every path that a test takes. Without the analyzer, -Werror would apply to
# clang's own warnings. Tests seed their random numbers with constants on purpose.
TEST_OPTIONS = ["--checks=-clang-analyzer-*,-bugprone-unchecked-optional-access,"
                "-bugprone-random-generator-seed",
                "--header-filter=.*", "--extra-arg=-Wno-error", "--extra-arg=-DQUORIS_PLANTED_BUGS"]
COMPILER_ERROR = "[clang-diagnostic-error"
COMPLAINT = re.compile(r"^(\S+?):(\d+):\d+: (?:error|warning): (.*)$")


def complaints(output, root):
    seen = set()
    for line in output.splitlines():
        match = COMPLAINT.match(line)
        if match:
            path = os.path.relpath(os.path.join(root, match.group(1)), root)
            finding = (path, int(match.group(2)), match.group(3))
            if finding not in seen:
                seen.add(finding)
                yield finding


def check_of(message):
    """The name of the check in a message of clang-tidy."""
    return re.split("[],]", message.rpartition("[")[2])[0]


def older_files(root):
    """The pairs of a file and a check that is newer than the file, and that the file fails."""
    with open(os.path.join(root, OLDER), encoding="utf-8") as file:
        return {tuple(line.split()) for line in file if not line.startswith("#")}


def run_clang_format(files, root):
    tool = pinned.PROGRAMS["clang-format"]
    if not files:
        return []
    done = subprocess.run([tool, "--dry-run", "-Werror", *files], cwd=root, text=True,
                          capture_output=True, check=False)
    found = [(path, line, "not as clang-format-22 would have it")
             for path, line, _ in complaints(done.stderr, root)]
    if done.returncode != 0 and not found:
        found = [("tests/tidy/run", 1, done.stderr.strip())]
    return found


def git(root, *arguments):
    try:
        done = subprocess.run(["git", "-C", root, *arguments], text=True, capture_output=True,
                              check=False)
    except FileNotFoundError:
        return None
    return done.stdout.splitlines() if done.returncode == 0 else None


def compiled_sources(build, root):
    """The sources in the build's compile_commands.json that belong to the repository."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        entries = json.load(file)
    paths = {os.path.relpath(os.path.join(entry["directory"], entry["file"]), root)
             for entry in entries}
    return {path for path in paths if not path.startswith(("..", "build/"))}


def compile_flags(build, root):
    """The compiler and its flags for each source of the build, without what is read and made."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        entries = json.load(file)
    flags = {}
    for entry in entries:
        words = shlex.split(entry["command"])
        if "-o" in words:
            at = words.index("-o")
            del words[at:at + 2]
        path = os.path.relpath(os.path.join(entry["directory"], entry["file"]), root)
        # A test program may compile a source of the product again; its module comes first.
        flags.setdefault(path, tuple(word for word in words if word not in ("-c", entry["file"])))
    return flags


def group_sources(files, flags):
    """Lists of at most GROUP_SIZE sources; those of one list are compiled with the same flags."""
    alike = {}
    for path in files:
        # All fuzz targets define the same function, so each is read by itself.
        kind = path if path.endswith("_fuzz.cc") else path.startswith(TEST_FOLDERS)
        alike.setdefault((flags[path], kind), []).append(path)
    groups = []
    for paths in alike.values():
        size = -(-len(paths) // -(-len(paths) // GROUP_SIZE))  # lists of nearly equal length
        groups += [paths[at:at + size] for at in range(0, len(paths), size)]
    return groups


def run_clang_tidy(files, build, root, note=None, seconds=None, is_deep=False, exempt=(),
                   older=()):
    """Findings in the sources `files` and in the headers that they include.

    Reading headers takes most of the time, so a group of sources is checked as one file that
    includes them all. "UnifiedSource" in its name makes clang's analyzer look into them.
    `note` gets each finished group and its findings. No group starts after `seconds`.
    In the files of `exempt`, only compiler errors count. `older` has pairs of a file and a check
    that does not apply to it.
    """
    tool = pinned.PROGRAMS["clang-tidy"]
    build = os.path.abspath(build)
    flags = compile_flags(build, root)
    analysis = [] if is_deep else QUICK_ANALYSIS

    def check(group):
        options = TEST_OPTIONS if group[0].startswith(TEST_FOLDERS) else []
        with tempfile.TemporaryDirectory(prefix="tidy-", dir=build) as folder:
            unified = os.path.join(folder, "UnifiedSource.cc")
            with open(unified, "w", encoding="utf-8") as file:
                file.writelines(f'#include "{os.path.join(root, path)}"\n' for path in group)
            with open(os.path.join(folder, "compile_commands.json"), "w", encoding="utf-8") as file:
                json.dump([{"directory": build, "file": unified,
                            "arguments": [*flags[group[0]], *analysis, "-c", unified]}], file)
            done = subprocess.run([tool, "-p", folder, "--quiet", *options,
                                   f"--config-file={root}/.clang-tidy", unified],
                                  cwd=root, text=True, capture_output=True, check=False)
        found = list(complaints(done.stdout, root))
        if len(group) > 1 and any(COMPILER_ERROR in text for _, _, text in found):
            # Two sources use one name, or one does not compile: each is checked by itself.
            return [finding for path in group for finding in check([path])]
        if done.returncode != 0 and not found:
            return [(path, 1, (done.stdout + done.stderr).strip()) for path in group]
        # What remains in the unified file are complaints that it includes sources.
        return [(path, line, text) for path, line, text in found
                if path != os.path.relpath(unified, root)
                and (path not in exempt or COMPILER_ERROR in text)
                and (path, check_of(text)) not in older]

    begin = time.monotonic()

    def check_in_time(group):
        return None if seconds is not None and time.monotonic() - begin >= seconds else check(group)

    findings, unread = set(), 0
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        groups = group_sources(files, flags)
        for group, found in zip(groups, pool.map(check_in_time, groups)):
            if found is None:
                unread += len(group)
                continue
            findings.update(found)
            if note:
                note(group, found)
    if unread:
        findings.add(("tests/tidy/run", 1, f"out of time with {unread} sources unread: "
                      "run it again to continue"))
    return sorted(findings)
