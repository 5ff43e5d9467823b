"""Every command of the table by every way in, without the right to it: nothing runs."""

import os
import unittest

from support.fixtures.rights import EachWay
from support.harness import ServerTest, quoris_is_oracle, start_quoris


@unittest.skipIf(quoris_is_oracle(), "its own tests do this")
class Rights(EachWay, ServerTest):
    def address(self):
        return "127.0.0.1", self.server.port

    def test_a_flood_locks_no_administrator_out(self):
        self.admin.call("ACL", "SETUSER", "boss", "on", ">secret", "+@all", "~*", "&*")
        self.admin.call("CONFIG", "SET", "rate-limit-node", 1, "rate-limit-user", 1)
        self.addCleanup(self.admin.call, "CONFIG", "SET", "rate-limit-node", 0,
                        "rate-limit-user", 0)
        boss = self.server.client()
        self.addCleanup(boss.close)
        flood = self.server.client()
        self.addCleanup(flood.close)
        replies = [flood.ask("PING").value for _ in range(100)]
        self.assertTrue(any(b"RATELIMITED" in reply for reply in replies), replies)
        self.assertEqual(boss.ask("AUTH", "boss", "secret").kind, b"+")
        self.assertEqual(boss.ask("PING").kind, b"+")

    def test_an_acl_file_keeps_rates_and_levels(self):
        server = start_quoris("--aclfile", "users.acl", started=False)
        self.addCleanup(server.stop)
        line = "user ann on nopass rate=7 consistency=strong ~a resetchannels -@all +get"
        path = os.path.join(server.folder, "users.acl")
        with open(path, "w") as file:
            file.write(line + "\nuser default on nopass ~* &* +@all\n")
        server.start()
        with server.client() as client:
            self.assertEqual(client.call("ACL", "LIST")[0].decode(), line)
            client.call("ACL", "SETUSER", "ann", "rate=8", "consistency=read:one,write:all")
            self.assertEqual(client.call("ACL", "SAVE"), b"OK")
            client.call("ACL", "SETUSER", "ann", "reset")
            self.assertEqual(client.call("ACL", "LOAD"), b"OK")
            self.assertIn(b"user ann on nopass rate=8 consistency=read:one,write:all ~a ",
                          client.call("ACL", "LIST")[0])


del ServerTest

if __name__ == "__main__":
    unittest.main()
