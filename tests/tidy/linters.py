"""flake8, shellcheck, eslint, mypy and tsc, with their complaints as (path, line, message)."""

import json
import os
import re
import subprocess

import pinned

EXEMPT = "tests/tidy/unlinted.txt"
TEST_FOLDERS = ("tests/", "redis-tests/")
ENDINGS = {".py": "python", ".sh": "shell", ".bash": "shell",
           ".js": "javascript", ".cjs": "javascript", ".mjs": "javascript"}
INTERPRETERS = {"python3": "python", "sh": "shell", "bash": "shell", "node": "javascript"}
COMPLAINT = re.compile(r"^([^\s:(]+)[:(](\d+)[:,](?:\d+\)?:)? *(.*)$", re.MULTILINE)

OPTIONS = {
    "flake8": ["--isolated", "--max-line-length=100"],
    "shellcheck": ["--format=gcc", "--external-sources", "--source-path=SCRIPTDIR"],
    "eslint": [f"--config={pinned.HERE}/eslint.config.cjs", "--format=json", "--max-warnings=0"],
    "mypy": ["--strict", "--scripts-are-modules", "--follow-imports=silent",
             "--cache-dir=build/mypy"],
    "tsc": ["--noEmit", "--allowJs", "--checkJs", "--strict", "--target", "es2022",
            "--pretty", "false"],
}


def language_of(path, root):
    """By its ending, or by the interpreter in its first line; None for any other file."""
    ending = os.path.splitext(path)[1]
    if ending in ENDINGS:
        return ENDINGS[ending]
    with open(os.path.join(root, path), "rb") as file:
        found = re.match(rb"#!\S*/(?:env +)?(\w+)", file.readline(200))
    return INTERPRETERS.get(found[1].decode()) if found else None


def exempt_files(root):
    with open(os.path.join(root, EXEMPT), encoding="utf-8") as file:
        return {line.strip() for line in file if not line.startswith("#")}


def parse(output):
    """(path, line, message) of each complaint, from ESLint's JSON or the others' lines."""
    if not output.startswith("[{"):
        return COMPLAINT.findall(output)
    return [(file["filePath"], each.get("line", 1), f"{each['message']} [{each['ruleId']}]")
            for file in json.loads(output) for each in file["messages"]]


def run_linter(command, files, root, context=()):
    """Findings in `files`; None without files. `context` is read too, but not complained about."""
    if not files:
        return None
    # For ESLint's configuration, and for Debian's tsc under a node that is not Debian's.
    environment = {**os.environ,
                   "NODE_PATH": f"{pinned.NODE_MODULES}:/usr/share/nodejs:/usr/lib/nodejs"}
    try:
        done = subprocess.run([*command, *files, *context], cwd=root, env=environment, text=True,
                              capture_output=True, check=False)
    except FileNotFoundError:
        return [(files[0], 1, f"{command[0]} is not installed")]
    if done.returncode == 0:
        return []
    found = [(os.path.relpath(os.path.join(root, path), root), int(line), message)
             for path, line, message in parse(done.stdout)]
    if not found:
        return [(files[0], 1, (done.stdout + done.stderr).strip())]
    return [finding for finding in found if finding[0] not in context]


def run_linters(files, root):
    """Yields (rule, findings) for the files that are not exempt; None: there was no such file."""
    exempt = exempt_files(root)
    languages = {path: language_of(path, root) for path in files}

    def linted(language):
        return [path for path in files if languages[path] == language and path not in exempt]

    def product(language):
        return [path for path in linted(language) if not path.startswith(TEST_FOLDERS)]

    def lint(linter, paths, context=()):
        command = [pinned.PROGRAMS[linter], *OPTIONS[linter]]
        return linter, pinned.unavailable(linter) or run_linter(command, paths, root, context)

    yield lint("flake8", linted("python"))
    yield lint("shellcheck", linted("shell"))
    yield lint("eslint", linted("javascript"))
    yield lint("mypy", product("python"))
    # The scripts of a page share one global scope, so tsc needs the exempt ones beside them.
    folders = {os.path.dirname(path) for path in product("javascript")}
    beside = [path for path in files if languages[path] == "javascript" and path in exempt
              and os.path.dirname(path) in folders]
    yield lint("tsc", product("javascript"), beside)
    yield "unlinted.txt is current", [(EXEMPT, 1, f"no file {path}")
                                      for path in sorted(exempt - set(files))]


def check_test_sources(files, compiled, exempt):
    """Finds the C++ sources of tests that clang-tidy should read, but has no flags for."""
    return [(path, 1, "clang-tidy cannot read this source: add it to a target of the preset tidy")
            for path in sorted(set(files) - compiled - exempt)
            if path.startswith(TEST_FOLDERS) and path.endswith(".cc")]
