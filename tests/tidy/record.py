"""Which C++ files clang-tidy has passed, by content hash, and which sources it has to read next.

Hashes do not depend on the history, so a rebase, a squash or a shallow clone changes nothing.
"""

import hashlib
import os
import re

COMMITTED = ".ci/clang_tidy_cache.txt"
CONFIG = ".clang-tidy"
HEAD = ("# The files that passed clang-tidy, with a hash of their content, its version and its\n"
        "# configuration. Only clang-tidy's runs write here. A stale entry only costs time.\n")
INCLUDE = re.compile(r'^#include "([^"]+)"', re.MULTILINE)


def read_bytes(root, path):
    with open(os.path.join(root, path), "rb") as file:
        return file.read()


def fingerprint(content, config):
    """Leaves out includes of our own headers: moving a header doesn't change its includers."""
    code = re.sub(rb'(?m)^#include "[^"]+"\n', b"", content)
    return hashlib.sha256(config + code).hexdigest()[:12]


def read_entries(path):
    """The set of (file, hash). Other lines are ignored, such as the markers of a merge conflict."""
    if not os.path.exists(path):
        return set()
    with open(path, encoding="utf-8") as file:
        return set(re.findall(r"^([^#\s]\S*) ([0-9a-f]{12})$", file.read(), re.MULTILINE))


def format_entries(entries):
    return "".join(f"{path} {digest}\n" for path, digest in sorted(entries))


class Record:
    """The committed record, plus the one in the build directory, which every run extends.

    An exempt file is never recorded. It is read only for the sake of a header that is not exempt.
    """

    def __init__(self, root, build, sources, version, exempt=frozenset()):
        self.root, self.sources, self.exempt = root, sorted(sources), exempt
        self.local = os.path.join(build, os.path.basename(COMMITTED))
        self.passed = read_entries(os.path.join(root, COMMITTED)) | read_entries(self.local)
        self.hashes, self.includes = {}, {}
        config = version.encode() + read_bytes(root, CONFIG)
        waiting = list(sources)
        while waiting:
            path = waiting.pop()
            if path not in self.hashes:
                content = read_bytes(root, path)
                self.hashes[path] = fingerprint(content, config)
                self.includes[path] = self._find_includes(path, content.decode())
                waiting += self.includes[path]

    def _find_includes(self, path, text):
        candidates = (os.path.normpath(os.path.join(folder, name))
                      for name in INCLUDE.findall(text)
                      for folder in ("", "src", os.path.dirname(path)))
        return [each for each in candidates if os.path.isfile(os.path.join(self.root, each))]

    def files_of(self, source):
        """The source and every header of the repository that it includes, directly or not."""
        found, waiting = set(), [source]
        while waiting:
            path = waiting.pop()
            if path not in found:
                found.add(path)
                waiting += self.includes[path]
        return found

    def _own_files(self, source):
        """Without the headers that belong to another source: that one has to be read for them."""
        others = {path.removesuffix(".cc") + ".h" for path in self.sources if path != source}
        return self.files_of(source) - others - self.exempt

    def changed(self):
        return {path for path, digest in self.hashes.items() if (path, digest) not in self.passed}

    def sources_to_check(self, is_all_changed=False):
        """Each changed source, the source of each changed header, and for a changed header
        without a source one that includes it."""
        changed = (set(self.hashes) if is_all_changed else self.changed()) - self.exempt
        chosen = [source for source in self.sources
                  if {source, source.removesuffix(".cc") + ".h"} & changed]
        unread = changed.difference(*map(self._own_files, chosen))
        for source in self.sources:
            if unread and (files := unread & self._own_files(source)):
                chosen.append(source)
                unread -= files
        return sorted(chosen)

    def note(self, sources, findings):
        """Takes the result of sources that were read together. A finding elsewhere than in one of
        them, or a compiler error, may concern them all."""
        blamed = {path for path, _, _ in findings}
        if not blamed <= set(sources) or any("[clang-diagnostic" in text for *_, text in findings):
            return
        entries = {(path, self.hashes[path]) for source in set(sources) - blamed
                   for path in self._own_files(source)} - self.passed
        self.passed |= entries
        with open(self.local, "a", encoding="utf-8") as file:
            file.write(format_entries(entries))

    def commit(self):
        """Rewrites the committed record: the files that have passed as they are now."""
        with open(os.path.join(self.root, COMMITTED), "w", encoding="utf-8") as file:
            current = {entry for entry in self.hashes.items() if entry[0] not in self.exempt}
            file.write(HEAD + format_entries(self.passed & current))
