"""A user learns and changes nothing through an index that covers keys beyond the user's rights."""

import unittest

from support.cluster import Cluster
from support.harness import need_quoris, start_quoris

READS = ("FT.SEARCH pay *", "FT.SEARCH public *", "FT.AGGREGATE pay * LOAD *", "FT.INFO public",
         "FT.TAGVALS pay grade")
WRITES = ("FT.CREATE everything SCHEMA grade TAG", "FT.ALTER pay SCHEMA ADD n NUMERIC",
          "FT.ALIASADD other pay", "FT.ALIASUPDATE public own", "FT.ALIASDEL public",
          "FT.DROPINDEX pay", "FT.DROPINDEX public DD", "FT.DROP pay")


def setUpModule():
    need_quoris()


class SingleNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = start_quoris()
        cls.addClassCleanup(cls.server.stop)

    def setUp(self):
        self.admin = self.enterContext(self.server.client())
        for line in ("FLUSHALL", "ACL SETUSER guest reset on nopass +@all ~own:* ~pay ~public",
                     "FT.CREATE pay PREFIX 1 pay: SCHEMA grade TAG", "FT.ALIASADD public pay",
                     "FT.CREATE own PREFIX 1 own: SCHEMA grade TAG",
                     "HSET pay:1 grade a", "HSET pay:2 grade b", "HSET pay:3 grade c"):
            self.admin.call(*line.split())
        self.guest = self.enterContext(self.server.client())
        self.guest.call("AUTH", "guest", "any")

    def replies(self, line):
        """Sends the command alone, in MULTI, and from a script."""
        yield self.guest.raw(*line.split())
        self.guest.call("MULTI")
        self.guest.call(*line.split())
        yield self.guest.raw("EXEC")
        yield self.guest.raw("EVAL", "return redis.call(unpack(ARGV))", 0, *line.split())

    def assert_refused(self, lines):
        for line in lines:
            for reply in self.replies(line):
                self.assertIn(b"-NOPERM", reply, line)
        self.assertEqual(self.admin.call("FT.SEARCH", "public", "*", "LIMIT", 0, 0), [3])

    def test_without_rights_to_the_keys(self):
        self.assert_refused(READS + WRITES)
        for reply in self.replies("FT._LIST"):
            self.assertIn(b"own", reply)
            self.assertNotIn(b"pay", reply)

    def test_a_reader_changes_nothing(self):
        self.admin.call("ACL", "SETUSER", "guest", "%R~pay:*")
        self.assert_refused(WRITES)
        for line in READS:
            self.guest.call(*line.split())

    def test_a_cursor_needs_its_user_and_the_rights(self):
        query = "FT.AGGREGATE pay * LOAD * WITHCURSOR COUNT 1".split()
        self.admin.call("ACL", "SETUSER", "guest", "%R~pay:*")
        foreign, own = self.admin.call(*query)[1], self.guest.call(*query)[1]
        self.assertIn(b"not found", self.guest.raw("FT.CURSOR", "READ", "pay", foreign))
        self.assertIn(b"grade", self.guest.raw("FT.CURSOR", "READ", "pay", own))
        self.admin.call("ACL", "SETUSER", "guest", "resetkeys", "~own:*")
        self.assertIn(b"-NOPERM", self.guest.raw("FT.CURSOR", "READ", "pay", own))
        self.assertIn(b"not found", self.guest.raw("FT.CURSOR", "READ", "own", own))
        self.admin.call("FT.DROPINDEX", "pay")
        self.guest.call(*"FT.CREATE pay PREFIX 1 own: SCHEMA grade TAG".split())
        self.assertIn(b"not found", self.guest.raw("FT.CURSOR", "READ", "pay", own))


class OnePartition(SingleNode):
    SHAPE = ()

    @classmethod
    def setUpClass(cls):
        nodes = Cluster(*cls.SHAPE)
        cls.addClassCleanup(nodes.remove)
        nodes.start(3)
        nodes.wait_takes_transactions()
        cls.server = nodes.nodes[-1]


class Sharded(OnePartition):
    SHAPE = ("--partitions", "8")
