"""Other clients are answered during a busy script, also if they sent in the script's own turn."""

import signal
import unittest

from support.harness import quoris_is_oracle, start_quoris, wait_until
from support.resp import Client

ENDLESS = ("EVAL", "while true do end", 0)


class SameTurn(unittest.TestCase):
    def setUp(self):
        if quoris_is_oracle():
            self.skipTest("the order within a turn is Quoris's own")
        self.server = start_quoris("--busy-reply-threshold", "20", "--appendonly", "yes")
        self.addCleanup(self.server.stop)
        self.addCleanup(self.server.kill)
        self.caller, self.other = self.connect(), self.connect()

    def connect(self) -> Client:
        client = self.server.client()
        self.addCleanup(client.close)
        client.call("EVAL", "return 1", 0)
        return client

    def is_stopped(self):
        with open(f"/proc/{self.server.pid}/stat") as file:
            return file.read().rpartition(")")[2].split()[0] == "T"

    def send_in_one_turn(self, *requests):
        # The clients of the last turn would be reported first, whatever the order of sending.
        self.connect()
        self.server.process.send_signal(signal.SIGSTOP)
        wait_until(self.is_stopped, "the server is stopped")
        for client, words in requests:
            client.send(*words)
        self.server.process.send_signal(signal.SIGCONT)

    def await_busy(self, operator):
        for _ in range(2):  # the second refusal comes after all clients have been looked at
            wait_until(lambda: operator.raw("PING").startswith(b"-BUSY"), "the script is busy")

    def kill_script(self, client):
        self.assertEqual(client.call("SCRIPT", "KILL"), b"OK")
        self.assertRegex(self.caller.read().raw, b"^-ERR Script killed")

    def test_a_reply_from_before_the_script_is_sent(self):
        self.send_in_one_turn((self.other, ["PING"]), (self.caller, ENDLESS))
        self.assertEqual(self.other.read().raw, b"+PONG\r\n")
        self.assertRegex(self.other.raw("PING"), b"^-BUSY")
        self.kill_script(self.other)
        self.assertEqual(self.other.call("ECHO", "next"), b"next")

    def test_a_client_whose_last_command_was_a_script_is_refused(self):
        self.send_in_one_turn((self.caller, ENDLESS), (self.other, ["INCR", "n"]))
        self.assertRegex(self.other.read().raw, b"^-BUSY")
        self.kill_script(self.other)
        self.assertEqual(self.other.call("INCR", "n"), 1)

    def test_a_write_from_before_the_script_is_answered_only_once_it_is_logged(self):
        operator = self.connect()
        self.send_in_one_turn((self.other, ["INCR", "n"]), (self.caller, ENDLESS))
        self.await_busy(operator)
        self.assertTrue(self.other.silent())
        self.kill_script(operator)
        self.assertEqual(self.other.read().raw, b":1\r\n")

    def test_a_reply_that_shows_an_unlogged_delete_waits_for_the_log(self):
        for words in (["DEL", "k"], ["SET", "k", "v", "PXAT", 1], ["MEMORY", "USAGE", "k"]):
            with self.subTest(words):
                first, operator = self.connect(), self.connect()
                first.call("SET", "k", "v")
                self.send_in_one_turn((first, ["DEL", "k"]), (self.other, words),
                                      (self.caller, ENDLESS))
                self.await_busy(operator)
                is_silent = self.other.silent()
                self.kill_script(operator)
                self.assertFalse(self.other.read().is_error)
                self.assertTrue(is_silent)

    def test_reply_skip_mutes_only_one_refusal(self):
        operator = self.connect()
        self.send_in_one_turn((self.other, ["CLIENT", "REPLY", "SKIP"]), (self.caller, ENDLESS))
        self.await_busy(operator)
        self.other.send("SET", "k", "v")
        self.assertRegex(self.other.raw("PING"), b"^-BUSY")
        self.kill_script(self.other)
