"""scripts/backup: a copy made under load starts, and has all that was answered."""

import os
import shutil
import subprocess
import tempfile
import threading
import unittest

from support.cluster import ClusterTest
from support.fixtures.saving import saves_nothing
from support.harness import QUORIS, ROOT, ServerTest, quoris_is_oracle, start_quoris, wait_until

BACKUP = os.path.join(ROOT, "scripts/backup")


class Backup(ServerTest):
    ARGUMENTS = ("--appendonly", "yes")

    def copy(self):
        target = os.path.join(self.server.folder, "copy")
        self.addCleanup(shutil.rmtree, target, ignore_errors=True)
        done = subprocess.run([BACKUP, self.server.folder, target], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return target

    def test_a_copy_under_load_has_what_was_answered(self):
        answered = [0]
        stop = threading.Event()

        def write():
            with self.server.client() as client:
                while not stop.is_set():
                    client.ask("SET", "key:%d" % answered[0], "x" * 100)
                    answered[0] += 1

        writer = threading.Thread(target=write)
        writer.start()
        try:
            with self.server.client() as client:
                while answered[0] < 500:
                    client.ask("PING")
                client.ask("BGSAVE")
                before = answered[0]
                target = self.copy()
        finally:
            stop.set()
            writer.join()
        wait_until(lambda: saves_nothing(self.client), "the next test may save", 30)
        restored = start_quoris("--dir", target, "--appendonly", "yes")
        try:
            with restored.client() as client:
                wait_until(lambda: not client.ask("DBSIZE").is_error, "the copy is loaded", 30)
                self.assertGreaterEqual(client.call("DBSIZE"), before)
                keys = ["key:%d" % number for number in range(before)]
                self.assertEqual(client.call("EXISTS", *keys), before)
        finally:
            restored.stop()

    def test_what_is_no_data_directory_is_refused(self):
        done = subprocess.run([BACKUP, "/", os.path.join(self.server.folder, "new")],
                              capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn("not a data directory", done.stderr)
        self.assertFalse(os.path.exists(os.path.join(self.server.folder, "new")))

    def test_a_write_error_is_reported_and_leaves_no_partial_copy(self):
        self.client.call("SET", "large", os.urandom(100_000))
        target = os.path.join(self.server.folder, "limited")
        limited = 'trap "" XFSZ; ulimit -f 4; LC_ALL=C exec "$@"'
        done = subprocess.run(["bash", "-c", limited, "bash", BACKUP, self.server.folder, target],
                              capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn("File too large", done.stderr)
        self.assertFalse(os.path.exists(target))

    def test_an_interrupted_copy_never_passes_as_a_backup(self):
        self.client.call("SET", "key", "value")
        for signal, leftovers in (("TERM", 0), ("KILL", 1)):
            with self.subTest(signal=signal), tempfile.TemporaryDirectory() as folder:
                stop_at_the_log = (f'cp() {{ [[ $2 == *.qlog ]] && kill -{signal} $$ '
                                   '|| command cp "$@"; }; export -f cp; exec "$@"')
                done = subprocess.run(["bash", "-c", stop_at_the_log, "bash", BACKUP,
                                       self.server.folder, folder + "/copy"], capture_output=True)
                self.assertNotEqual(done.returncode, 0)
                self.assertNotIn("copy", os.listdir(folder))
                self.assertEqual(len(os.listdir(folder)), leftovers)
                for name in os.listdir(folder):
                    checked = subprocess.run([QUORIS, "check", os.path.join(folder, name)],
                                             capture_output=True)
                    self.assertEqual(checked.returncode, 1)

    def test_a_copy_that_the_writer_overtakes_has_no_hole(self):
        server = start_quoris("--appendonly", "yes", "--appendfsync", "always")
        self.addCleanup(server.stop)
        client = self.enterContext(server.client())
        for number in range(20):
            client.call("SET", f"key:{number}", f"value {number}")
        # cp has read zeros where later writes went, and then the writes behind those.
        leave_a_hole = ('cp() { command cp "$@"; [[ $2 == *.qlog ]] || return 0; '
                        'dd if=/dev/zero of="$3/${2##*/}" bs=1 seek=500 count=100 conv=notrunc; }; '
                        'export -f cp; exec "$@"')
        copy = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "copy")
        for words in (["bash", "-c", leave_a_hole, "bash", BACKUP, server.folder, copy],
                      [QUORIS, "check", copy]):
            done = subprocess.run(words, capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_without_a_log_it_needs_a_snapshot_and_warns(self):
        server = start_quoris("--appendonly", "no", "--save", "3600 1")
        self.addCleanup(server.stop)
        words = [BACKUP, server.folder, os.path.join(server.folder, "copy")]
        with server.client() as client:
            client.call("SET", "key", "value")
            for status, text in ((1, "not on disk"), (0, "after its last snapshot")):
                done = subprocess.run(words, capture_output=True, text=True)
                self.assertEqual(done.returncode, status)
                self.assertIn(text, done.stderr)
                client.call("SAVE")

    def test_the_dump_shows_a_log_that_a_snapshot_has_replaced(self):
        for words in (("SET", "flushed", 1), ("FLUSHALL",), ("SAVE",)):
            self.client.call(*words)
        dump = subprocess.run([QUORIS, "check", self.copy(), "--dump"], check=True,
                              capture_output=True, text=True).stdout
        self.assertEqual(dump.count('"flushed"'), 1)

    def test_acl_files_are_copied(self):
        files = {"empty.acl": "", "people": "user ann on nopass\n", "notes": "no users\n"}
        for name, text in files.items():
            with open(os.path.join(self.server.folder, name), "w") as file:
                file.write(text)
        self.assertEqual(set(os.listdir(self.copy())) & set(files), {"empty.acl", "people"})

    def test_nothing_is_overwritten(self):
        done = subprocess.run([BACKUP, self.server.folder, self.server.folder],
                              capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis is not built by flags")
class OfAMember(ClusterTest):
    def test_a_copy_is_sound_and_can_be_recovered_as_a_cluster_of_one(self):
        cluster = self.cluster(3)
        member = cluster.nodes[1]
        self.assertEqual(member.call("SET", "key", "value"), b"OK")
        target = os.path.join(member.folder, "copy")
        done = subprocess.run([BACKUP, member.data, target], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        checked = subprocess.run([QUORIS, "check", target], capture_output=True, text=True)
        self.assertEqual(checked.returncode, 0, checked.stdout + checked.stderr)
        recovered = subprocess.run([QUORIS, "recover", "--new-cluster", target],
                                   capture_output=True, text=True)
        self.assertEqual(recovered.returncode, 0, recovered.stdout + recovered.stderr)
        self.assertNotIn("quoris.backup", os.listdir(target))

    def replace_by_backup(self, member):
        self.assertEqual(member.call("SET", "key", "value"), b"OK")
        target = os.path.join(member.folder, "copy")
        subprocess.run([BACKUP, member.data, target], check=True, capture_output=True)
        member.kill()
        member.wipe()
        os.rename(target, member.data)

    def test_a_member_does_not_start_on_its_backup(self):
        member = self.cluster(3).nodes[1]
        self.replace_by_backup(member)
        status, output = member.run_to_the_end(bare=True)
        self.assertNotEqual(status, 0)
        self.assertIn("is a backup of a cluster member", output)

    def test_the_only_member_starts_on_its_backup(self):
        cluster = self.cluster(1)
        member = cluster.nodes[0]
        self.replace_by_backup(member)
        member.begin(bare=True)
        cluster.wait_agreed(1)
        cluster.wait(lambda: "value" in member.reply("GET", "key"), "it serves the key", 20)
        self.assertNotIn("quoris.backup", os.listdir(member.data))


if __name__ == "__main__":
    unittest.main()
