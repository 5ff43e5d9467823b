"""The definitions of indexes go wherever the data goes."""

import shutil
import unittest

from support.cluster import JOIN_S, SHARDED
from support.datasets.indexes import change_indexes, create_indexes, indexes_of, run_lines
from support.fixtures.restoring import moment
from support.fixtures.saving import LOG
from support.fixtures.tools import ToolTest, url
from support.following import PATIENCE_S, FollowingTest, call, follow, full_syncs
from support.harness import quoris_is_oracle, wait_until
from support.resp import encode


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("the oracle has no search")


class DefinitionTest(FollowingTest, ToolTest):
    def setUp(self):
        super().setUp()
        self.nodes = self.site(*LOG, "--script-memory-limit", "8mb")
        self.source = self.nodes[-1]
        create_indexes(self.source)
        self.created = indexes_of(self.source)
        self.assertEqual(len(self.created), 5)

    def change(self):
        change_indexes(self.source)
        changed = indexes_of(self.source)
        self.assertEqual(sorted(changed), [b"books", b"current", b"maps", b"notes"])
        return changed

    def assert_loads(self, wanted, *words):
        call(self.target, "FLUSHALL")
        self.quoris(*words, *self.to, says="created 3 search indexes")
        self.assertEqual(indexes_of(self.target), wanted)
        self.assertEqual(call(self.target, "KEYS", "*quoris*"), [])


class EachShape:
    def test_only_a_flush_of_database_0_drops_them(self):
        run_lines(self.source, "SELECT 1", "SET other 1", "FLUSHDB", "SWAPDB 0 1")
        self.assertEqual(indexes_of(self.source)[b"books"], (self.created[b"books"][0], []))
        call(self.source, "SWAPDB", 0, 1)
        self.assertEqual(indexes_of(self.source), self.created)
        for lines in (["FLUSHDB"], ["SELECT 1", "FLUSHALL"], ["MULTI", "FLUSHDB", "EXEC"]):
            run_lines(self.source, *lines)
            self.assertEqual([indexes_of(node) for node in self.nodes], [{}] * self.NODES)
            create_indexes(self.source)

    def test_their_key_stays_hidden_and_a_failed_script_leaves_it_unchanged(self):
        with self.source.client(3) as client:
            client.call("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", b"\xff", "PREFIX", "last")
            run_lines(self.source, "FT.ALIASUPDATE current books", "SET last 1")
            self.assertEqual(client.read_push().plain(), [b"invalidate", [b"last"]])
            self.assertEqual(client.call("DBSIZE"), 11)
            reply = client.ask("EVAL", "redis.call('FT.DROPINDEX', 'books', 'DD')"
                               " return string.rep('x', 2^25)", 0)
            self.assertIn(b"memory", reply.value)
        self.assertEqual(indexes_of(self.source), self.created)

    def test_backups_exports_and_directories_have_those_of_their_moment(self):
        dump = self.folder / "dump.rdb"
        self.quoris("backup", "--from", url(self.source), self.backup, says="3 search indexes")
        before = moment()
        changed = self.change()
        self.quoris("export", "--from", url(self.source), "--rdb", dump)
        run_lines(self.source, "FLUSHALL", "FT.CREATE later SCHEMA n TAG")
        for node in self.nodes:
            node.kill()
        self.assert_loads(self.created, "restore", self.backup)
        self.quoris("verify", self.backup, url(self.target))
        self.quoris("verify", dump, url(self.target), status=1, says='index "books": not as in')
        self.assert_loads(changed, "import", dump)
        directories = [node.data if self.NODES > 1 else node.folder for node in self.nodes]
        self.assert_loads(self.created, "restore", *directories, "--until", before)
        self.assert_loads(changed, "restore", *directories, "--before-flush")

    def test_a_standby_gets_them_and_a_redis_without_search_keeps_following(self):
        standby, redis = self.site()[-1], self.redis()
        run_lines(standby, "FT.CREATE replaced SCHEMA n TAG")
        for follower in (standby, redis):
            follow(follower, self.source)
        for step in (lambda: None, self.change, lambda: call(self.source, "SWAPDB", 0, 1),
                     lambda: call(self.source, "FLUSHALL")):
            step()
            self.assert_same(redis, self.source)
            self.assert_same(standby, self.source)
            wait_until(lambda: call(standby, "FT._LIST", "CATALOG")
                       == call(self.source, "FT._LIST", "CATALOG"), "equal catalogs", PATIENCE_S)
            self.assertEqual(indexes_of(standby), indexes_of(self.source))
        self.assertEqual(full_syncs(self.nodes), 2)

    def test_redis_is_sent_them_after_its_full_sync(self):
        follower = self.raw_follower(self.source)
        follower.ask("REPLCONF", "listening-port", self.target.port)
        follower.psync()
        follower.snapshot()
        follower.acknowledge()
        for _ in self.created:
            call(self.target, *follower.next_write())
        self.assertEqual(call(self.target, "FT._LIST", "CATALOG"),
                         call(self.source, "FT._LIST", "CATALOG"))

    def test_a_continuous_backup_replays_their_changes(self):
        tool = self.start_tool("backup", "--follow", "--from", url(self.source), self.backup)
        changed = self.change()
        run_lines(self.source, "FLUSHALL", "SET last-write 1")
        wait_until(lambda: any(b"last-write" in path.read_bytes()
                               for path in self.backup.glob("*.qjnl")), "it is stored", PATIENCE_S)
        tool.terminate()
        tool.wait()
        self.assert_loads(changed, "restore", self.backup, "--before-flush")
        self.quoris("verify", self.backup, url(self.target), status=1,
                    says='index "books": only in the target')


class OneNode(EachShape, DefinitionTest):
    def test_they_go_into_the_cluster_that_the_node_founds(self):
        self.source.kill()
        for shape in ((), SHARDED):
            cluster = self.cluster(0, *shape)
            node = cluster.add(seeds=[])
            shutil.copytree(self.source.folder, node.data)
            for wanted in (self.created, {}):
                node.begin()
                cluster.wait(lambda node=node: node.ask("DBSIZE") is not None, "it serves", JOIN_S)
                self.assertEqual(indexes_of(node), wanted)
                call(node, "FLUSHALL")
                node.terminate()

    def test_a_malformed_path_is_refused_only_in_a_new_field(self):
        broken = "odd ON JSON SCHEMA $.a[ AS a TAG"
        with self.source.client() as client:
            self.assertIn(b"-Invalid JSONPath", client.raw("FT.CREATE", *broken.split()))
            run_lines(self.source, "FT._CREATEIFNX " + broken, "FT.ALTER odd SCHEMA ADD $.b TAG")
            self.assertIn(b"'$.c['", client.raw(*"FT.ALTER odd SCHEMA ADD $.c[ TAG".split()))
        standby = self.site()[-1]
        follow(standby, self.source)
        self.quoris("backup", "--from", url(self.source), self.backup)
        self.quoris("restore", self.backup, *self.to)
        for copy in (standby, self.target):
            self.assertEqual(indexes_of(copy)[b"odd"], indexes_of(self.source)[b"odd"])

    def test_a_restore_replaces_another_index_only_if_told_to(self):
        self.quoris("backup", "--from", url(self.source), self.backup)
        self.quoris("restore", self.backup, *self.to, "--match", "book:*")
        self.assertEqual(indexes_of(self.target), {})
        run_lines(self.target, "FLUSHALL", "FT.CREATE books SCHEMA own TAG")
        self.quoris("restore", self.backup, *self.to, status=1, says='that name), 1 time: "books"')
        self.quoris("restore", self.backup, *self.to, "--replace")
        self.assertEqual(indexes_of(self.target), self.created)

    def test_an_import_replays_the_log_of_redis_and_names_what_it_refuses(self):
        log = self.folder / "appendonly.aof"
        log.write_bytes(b"".join(encode(line.split()) for line in (
            "FT._CREATEIFNX gone SCHEMA n TAG", "FT._CREATEIFNX shapes SCHEMA s GEOSHAPE",
            "FT._CREATEIFNX kept SCHEMA n TAG", "HSET key n 1", "FT._DROPIFX gone _FORCEKEEPDOCS")))
        self.quoris("import", log, *self.to, status=3, says='"shapes"')
        self.assertEqual({name: keys for name, (_, keys) in indexes_of(self.target).items()},
                         {b"kept": [b"key"]})

    def test_copy_follows_their_changes(self):
        tool = self.start_tool("copy", "--follow", url(self.source), url(self.target))
        wait_until(lambda: indexes_of(self.target) == self.created, "the first pass", PATIENCE_S)
        changed = self.change()
        tool.terminate()
        self.assertEqual(tool.wait(PATIENCE_S), 0)
        self.assertEqual(indexes_of(self.target), changed)
        self.quoris("verify", url(self.source), url(self.target))

    def test_copy_names_those_that_the_target_cannot_take(self):
        copy = ("copy", url(self.source), url(self.redis()))
        said = self.quoris(*copy, status=1, says="the target has no search")
        self.assertRegex(said, b"(?s)status will be 1.*copied.*NOT EQUAL: all keys")
        self.quoris(*copy, "--overwrite", "--no-indexes", says="verified")


class OnePartition(EachShape, DefinitionTest):
    NODES = 3


class Sharded(OnePartition):
    SHAPE = SHARDED
