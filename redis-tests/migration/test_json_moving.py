"""JSON documents and Bloom filters move in and out: DUMP and RESTORE, import, export, REPLICAOF and
backups. No packaged Redis has these types, so the tests build what it would send."""

import socket
import threading
import unittest

from support.datasets.contents import contents
from support.datasets.json_data import (cbor, change_values, create_values, dump_payload,
                                        json_value, typed_array)
from support.fixtures.fake_primary import CBOR, CBOR_PARTS, RDB_FILE, TEXT, serve_replica
from support.fixtures.replicaof import info_of
from support.fixtures.tools import ToolTest, call, url
from support.following import wait_for_link
from support.harness import quoris_is_oracle, wait_until
from support.resp import encode

CBOR_TEXT = f"[{','.join(text for _, text in CBOR_PARTS)}]".encode()


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("the oracle lacks these types")


class Moving(ToolTest):
    def filled(self, server):
        with server.client() as client:
            create_values(client)
            change_values(client)
            return contents(client, [0])

    def cluster_node(self):
        cluster = self.cluster(3, "--partitions", "16")
        cluster.wait_takes_transactions()
        return cluster.nodes[0]

    def test_dump_and_restore(self):
        source = self.server()
        wanted = self.filled(source)
        for (_, key), (_, _, expiry) in wanted.items():
            call(self.target, "RESTORE", key, max(expiry, 0), call(source, "DUMP", key), "ABSTTL")
        self.check_same(self.target, wanted, [0])

    def test_a_dump_is_version_3_which_every_redis_with_json_reads(self):
        call(self.target, "JSON.SET", "k", "$", TEXT)
        module_id = json_value(b"", 3)[:9]
        self.assertEqual(call(self.target, "DUMP", "k")[:-10],
                         b"\x07%s\x05%c%s\x00" % (module_id, len(TEXT), TEXT))

    def test_restore_takes_text_and_cbor(self):
        for data, version, text in ((TEXT, 3, TEXT), (CBOR, 4, CBOR_TEXT)):
            call(self.target, "RESTORE", "k", 0, dump_payload(json_value(data, version)), "REPLACE")
            self.assertEqual(call(self.target, "JSON.GET", "k"), text)

    def test_restore_refuses_damaged_documents(self):
        damaged = [(TEXT[:-1], 3), (b"[" * 200 + b"]" * 200, 3), (TEXT, 9), (b"\x81" * 9999, 4),
                   (cbor({1: 2}), 4), (b"\x61\xff", 4), (b"\x9b" + b"\x7f" * 8, 4),
                   (typed_array(86, "B", 1, 2, 3), 4), (typed_array(99, "B", 1), 4),
                   *((CBOR[:size], 4) for size in range(len(CBOR)))]
        with self.target.client() as client:
            for data, version in damaged:
                reply = client.ask("RESTORE", "k", 0, dump_payload(json_value(data, version)))
                self.assertTrue(reply.is_error, data[:100])
            self.assertEqual(client.call("DBSIZE"), 0)

    def test_import_of_a_file_from_redis(self):
        path = self.folder / "dump.rdb"
        path.write_bytes(RDB_FILE)
        self.quoris("import", path, *self.to)
        self.assertEqual(call(self.target, "JSON.MGET", "text", "cbor", "."), [TEXT, CBOR_TEXT])

    def test_export_and_backup_of_a_cluster(self):
        source, path = self.cluster_node(), self.folder / "dump.rdb"
        wanted = self.filled(source)
        self.quoris("export", "--rdb", path, "--from", url(source))
        self.quoris("import", path, *self.to)
        self.check_same(self.target, wanted, [0])

        self.quoris("backup", "--from", url(source), self.backup)
        call(source, "FLUSHALL")
        self.restore(self.backup, "--to", url(source))
        self.check_same(source, wanted, [0])

    def test_restore_from_a_data_directory(self):
        source = self.server()
        call(source, "CONFIG", "SET", "appendonly", "yes", "appendfsync", "always")
        wait_until(lambda: info_of(source, "persistence")["aof_rewrite_in_progress"] == "0",
                   "the log has started")
        wanted = self.filled(source)
        self.restore(*self.backups(source.folder), *self.to)
        self.check_same(self.target, wanted, [0])

    def test_replicaof_takes_the_values_and_the_commands(self):
        commands = [line.split() for line in (
            "SELECT 0", "JSON.ARRAPPEND text $.a 3", "JSON.MSET one $ [1] two $ [2]", "MULTI",
            "JSON.NUMINCRBY one $[0] 10", "JSON.DEL text $.b", "EXEC", "BF.ADD filter item")]
        for target in (self.target, self.cluster_node()):
            listener = socket.create_server(("127.0.0.1", 0))
            self.addCleanup(listener.close)
            threading.Thread(target=serve_replica, args=(listener, commands), daemon=True).start()
            call(target, "REPLICAOF", *listener.getsockname())
            wait_for_link(target)  # a cluster may apply the commands before it stops loading
            offset = str(sum(len(encode(words)) for words in commands))
            wait_until(lambda target=target, offset=offset: info_of(target).get(
                "slave_repl_offset") == offset, "all commands are applied", 30)
            self.assertEqual(info_of(target)["master_not_taken"], "0")
            self.assertEqual(call(target, "JSON.MGET", "text", "cbor", "one", "two", "."),
                             ['{"a":[1,2.0,"é",3]}'.encode(), CBOR_TEXT, b"[11]", b"[2]"])
            self.assertEqual(call(target, "BF.EXISTS", "filter", "item"), 1)
            call(target, "REPLICAOF", "NO", "ONE")


del ToolTest

if __name__ == "__main__":
    unittest.main()
