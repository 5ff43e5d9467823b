"""A standalone node keeps its users, and a start applies only edits of the configured ones."""

import subprocess
import unittest
from pathlib import Path

from support.fixtures.config_file import use_config
from support.harness import QUORIS, Server, quoris_is_oracle
from support.resp import Client

ADMIN = "user admin on >admin ~* &* +@all\n"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis forgets its users")


def logins(port, *names):
    """Returns those of the logins, each as "user:password", that work."""
    def works(login):
        with Client(("127.0.0.1", port)) as client:
            return not client.ask("AUTH", *login.split(":")).is_error
    return [login for login in names if works(login)]


class StoredUsers(unittest.TestCase):
    def setUp(self):
        self.server = Server(QUORIS, "--appendonly", "yes", started=False)
        self.addCleanup(self.server.stop)
        self.file = Path(self.server.folder, "quoris.users")

    def start(self, text):
        self.config = use_config(self.server, ADMIN + text)
        self.server.start()

    def restart(self, text=None):
        self.server.kill()
        if text is not None:
            self.config.write_text(ADMIN + text)
        self.server.start()

    def call(self, *commands):
        with self.server.client() as client:
            client.call("AUTH", "admin", "admin")
            for command in commands:
                client.call(*command.split())

    def logins(self, *names):
        return logins(self.server.port, *names)

    def test_a_restart_applies_edits_and_undoes_no_command(self):
        self.start("user gone on >a\nuser shop on >a\nuser app on >a\nuser old on >a\n")
        self.assertFalse(self.file.exists())
        self.call("ACL DELUSER gone", "ACL SETUSER shop resetpass >b", "ACL SETUSER new on >a",
                  "ACL SETUSER default off")
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        names = ("gone:a", "shop:a", "shop:b", "app:a", "app:b", "old:a", "new:a", "default:a")
        self.restart()
        self.assertEqual(self.logins(*names), ["shop:b", "app:a", "old:a", "new:a"])
        self.restart("user gone on >a\nuser shop on >a\nuser app on >b\n")
        self.assertEqual(self.logins(*names), ["shop:b", "app:b", "new:a"])

    def test_another_channel_default_undoes_no_command(self):
        lines = "user gone on >a\nuser shop on >a\n"
        self.start(lines)
        self.call("ACL DELUSER gone", "ACL SETUSER shop resetpass >b")
        self.restart(lines + "acl-pubsub-default allchannels\n")
        self.assertEqual(self.logins("gone:a", "shop:a", "shop:b"), ["shop:b"])

    def test_only_an_edit_after_a_deletion_adds_the_user_again(self):
        acl = Path(self.server.folder, "users.acl")
        acl.write_text(ADMIN + "user default off\nuser gone on >a\n")
        use_config(self.server, f"aclfile {acl}\n")
        self.server.start()
        acl.write_text(acl.read_text().replace(">a\n", ">b\n"))
        self.call("ACL DELUSER gone")
        self.restart()
        self.assertEqual(self.logins("gone:a", "gone:b"), [])
        acl.write_text(acl.read_text().replace(">b\n", ">c\n"))
        self.restart()
        self.assertEqual(self.logins("gone:c"), ["gone:c"])

    def test_a_user_line_that_was_edited_before_a_deletion_adds_nobody(self):
        included = Path(self.server.folder, "more.lines")
        included.write_text("user other on >a\n")
        lines = f"include {self.server.folder}/*.lines\nuser gone on >a\n"
        self.start(lines)
        lines = lines.replace(">a", ">b")
        self.config.write_text(ADMIN + lines)
        included.write_text("user other on >b\n")
        self.call("ACL DELUSER gone other")
        for _ in range(2):
            self.restart()
            self.assertEqual(self.logins("gone:a", "gone:b", "other:a", "other:b"), [])
        self.restart(lines.replace(">b", ">c"))
        self.assertEqual(self.logins("gone:c", "other:b"), ["gone:c"])

    def test_a_restore_imports_deletions_and_undoes_none(self):
        lines = "user gone on >a\nuser later on >a\nuser link on >a\nmasteruser link\n"
        self.start(lines + "user restorer on >a ~* +@all\nuser absent on >a\n")
        self.call("ACL DELUSER gone link restorer absent")
        backup = Path(self.server.folder, "backup")
        subprocess.run([QUORIS, "backup", "--from", f"127.0.0.1:{self.server.port}", backup],
                       capture_output=True, check=True)
        self.server.kill()
        self.file.unlink()
        self.config.write_text(ADMIN + lines + "user restorer on >a ~* +@all\n")
        self.server.start()
        self.call("ACL DELUSER later")
        target = f"redis://restorer:a@127.0.0.1:{self.server.port}"
        said = subprocess.run([QUORIS, "restore", backup, "--users", "--to", target], check=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout
        self.assertIn('deleted since: "later"', said)
        self.restart()
        self.assertEqual(self.logins("gone:a", "later:a", "link:a", "restorer:a"),
                         ["link:a", "restorer:a"])
        with self.server.client() as client:
            self.assertEqual(client.call("REPLCONF", "deleted-users", 1),
                             [b"later", b"gone", b"absent"])

    def test_the_password_is_that_of_the_last_command_or_edit(self):
        names = ("default:a", "default:b", "default:c", "default:any")
        self.start("requirepass a\n")
        self.call("CONFIG SET requirepass b")
        self.restart()
        self.assertEqual(self.logins(*names), ["default:b"])
        self.call("CONFIG SET requirepass a")
        self.assertEqual(self.logins(*names), ["default:a"])
        self.restart("requirepass c\n")
        self.assertEqual(self.logins(*names), ["default:c"])

    def test_a_rewritten_file_counts_as_no_edit(self):
        self.start("")
        self.call("ACL SETUSER shop on >a", "CONFIG SET requirepass a", "CONFIG REWRITE",
                  "ACL DELUSER shop", "ACL SETUSER default resetpass >b")
        self.restart()
        self.assertEqual(self.logins("shop:a", "default:a", "default:b"), ["default:b"])

    def test_a_restored_password_closes_a_node_that_was_rewritten_open(self):
        self.start("requirepass a\n")
        original = self.config.read_text()
        with self.server.client() as client:
            client.call("AUTH", "a")
            client.call("CONFIG", "SET", "requirepass", "")
            client.call("CONFIG", "REWRITE")
        self.config.write_text(original)
        self.restart()
        self.assertEqual(self.logins("default:a", "default:any"), ["default:a"])

    def test_check_config_names_the_users_that_a_start_would_change(self):
        self.start("user old on >a\nuser app on >a\n")
        self.call("ACL SETUSER commanded")
        self.config.write_text(ADMIN + "user app on >b\nuser new on >a\n")
        said = subprocess.run([QUORIS, "check-config", self.config, "--dir", self.server.folder],
                              capture_output=True, check=True, env=self.server.environment).stderr
        self.assertIn(b"will add new and delete old and change app\n", said)

    def test_a_damaged_file_stops_the_start(self):
        self.start("")
        self.call("ACL SETUSER default off")
        self.server.kill()
        self.file.write_text(self.file.read_text().replace(" off ", " on "))
        self.server.launch()
        self.assertEqual(self.server.process.wait(30), 1)
        self.assertIn("cannot load the stored users", self.server.output())


if __name__ == "__main__":
    unittest.main()
