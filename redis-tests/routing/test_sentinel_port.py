"""`sentinel-port`: its replies, its login, and the roles that nodes report while it is set."""

import os
import re
import socket
import unittest

import redis
from redis.sentinel import Sentinel

from support.cluster import SHARDED, text
from support.fixtures.sentinel_port import RealSentinel, SentinelCluster, start_with_sentinels
from support.fixtures.tools import ToolTest, url
from support.following import PATIENCE_S, call, catch_up, follow
from support.harness import ORACLE, quoris_is_oracle, start_oracle, wait_until
from support.peers import newest
from support.ports import free_port
from support.resp import Client, Closed
from support.tls_server import Certificates

# The fields of a reply that don't depend on addresses, ids or time.
STABLE = {b"flags", b"role-reported", b"master-link-status", b"slave-priority", b"ip", b"quorum",
          b"master-host", b"replica-announced", b"server", b"proto", b"mode", b"modules"}

EQUAL_REPLIES = """PING; PING a; PING a b; ROLE; ROLE a; GET a; SET a b; SELECT 1; MULTI; EVAL a 0;
    CONFIG GET *; MONITOR; PSYNC ? -1; CLUSTER NODES; PUBLISH a b; AUTH a; AUTH default a;
    AUTH a b; AUTH a b c; HELLO 4; HELLO a; HELLO 2 a; CLIENT; CLIENT a; CLIENT GETNAME;
    CLIENT SETNAME a; CLIENT GETNAME; client|id; INFO keyspace; SENTINEL; SENTINEL a;
    SENTINEL MASTER; SENTINEL MASTER a; SENTINEL REPLICAS a; SENTINEL SENTINELS a;
    SENTINEL CKQUORUM a; SENTINEL GET-MASTER-ADDR-BY-NAME a; UNSUBSCRIBE; SUBSCRIBE a;
    PSUBSCRIBE b*; PING; PING a; ROLE; UNSUBSCRIBE b; UNSUBSCRIBE; PUNSUBSCRIBE; PING; ACL; ACL a;
    ACL WHOAMI; ACL USERS; COMMAND a; COMMAND INFO get role client|id; COMMAND DOCS get;
    COMMAND GETKEYS get a; COMMAND LIST FILTERBY PATTERN r*; SENTINEL RESET a;
    SENTINEL PENDING-SCRIPTS; CLIENT TRACKING ON OPTIN; CLIENT TRACKINGINFO; CLIENT GETREDIR;
    CLIENT CACHING NO; CLIENT CACHING YES; CLIENT TRACKING OFF; CLIENT TRACKING a; CLIENT GETREDIR;
    CLIENT TRACKINGINFO; CLIENT CACHING YES; CLIENT NO-EVICT ON; CLIENT NO-EVICT OFF;
    CLIENT NO-EVICT a; CLIENT REPLY ON; CLIENT REPLY a"""

MUTED = b"""CLIENT REPLY SKIP\nPING 1\nPING 2\nCLIENT REPLY OFF\nPING 3\nCLIENT REPLY SKIP\nPING 4
    PING 5\nCLIENT REPLY ON\n"""


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no sentinel port")


def shape_of(reply):
    """The types, field names and stable values. The first entry stands for a whole list."""
    items = reply.value
    if not isinstance(items, list) or not items:
        return reply.kind
    if reply.kind == b"*" and isinstance(items[0].value, list):
        return [shape_of(items[0])]
    pairs = items if reply.kind == b"%" else zip(items[::2], items[1::2])
    return reply.kind, [(name.raw, value.raw if name.value in STABLE else value.kind)
                        for name, value in pairs]


def is_listening(address):
    with socket.socket() as probe:
        return probe.connect_ex(address) == 0


def fails_the_handshake(node):
    """Libraries that ask only one sentinel try the next one after such an error."""
    with Client(node.sentinel) as client:
        replies = client.raw("HELLO", 3), client.raw("PING")
        return (all(reply.startswith(b"-LOADING ") for reply in replies)
                and client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster") is None)


class BeforeJoining(unittest.TestCase):
    def test_a_node_fails_the_handshake_until_it_has_joined(self):
        cluster = SentinelCluster()
        self.addCleanup(cluster.remove)
        seed, newcomer = cluster.add(), cluster.add()
        newcomer.begin()
        wait_until(lambda: is_listening(newcomer.sentinel), "the port is open", PATIENCE_S)
        self.assertTrue(fails_the_handshake(newcomer))
        seed.begin()
        cluster.wait(lambda: cluster.named_port(newcomer), "it names a master", PATIENCE_S)


class WithoutLogin(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = start_with_sentinels(cls.addClassCleanup)
        cls.node = cls.cluster.nodes[1]

    def connect(self, protocol=2):
        return self.enterContext(Client(self.node.sentinel, protocol))

    def keep(self, server):
        self.addCleanup(server.stop)
        return server

    def test_replies_are_those_of_a_real_sentinel(self):
        master = self.keep(start_oracle("--repl-diskless-sync-delay", "0"))
        follow(self.keep(start_oracle()), master)
        real = self.keep(RealSentinel(ORACLE))
        valkey = self.keep(RealSentinel(newest("valkey").path))
        for sentinel in (real, valkey):
            call(sentinel, "SENTINEL", "MONITOR", "mymaster", "127.0.0.1", master.port, 2)
        with real.client(3) as client:
            wait_until(lambda: [each[b"flags"] for kind in ("REPLICAS", "SENTINELS")
                                for each in client.call("SENTINEL", kind, "mymaster")]
                       == [b"slave", b"sentinel"], "Sentinel has found the others", PATIENCE_S)
        self.cluster.master()
        for protocol in (2, 3):
            pair = self.connect(protocol), self.enterContext(real.client(protocol))
            for command in EQUAL_REPLIES.split(";"):
                for client in pair:
                    client.send(*command.split())
                self.assertEqual(*(client.read(pushes=True).raw for client in pair), command)
            for client in pair:
                client.send_raw(MUTED)
                self.assertEqual([client.read().value for _ in range(2)], [b"2", b"OK"])
                self.assertIn(b" name=a ", client.call("CLIENT", "INFO"))
            self.assertEqual(*(shape_of(client.ask("HELLO")) for client in pair))
            self.assertEqual(*([line.split(b":")[0] for line in client.call("INFO", "sentinel")
                                .split()] for client in pair))
            self.assert_same_shapes(pair, ("MASTERS", "MYID"), (
                "MASTER", "REPLICAS", "SLAVES", "SENTINELS", "CKQUORUM", "GET-MASTER-ADDR-BY-NAME"))
            self.assert_same_shapes((pair[0], self.enterContext(valkey.client(protocol))),
                                    ("PRIMARIES",), ("PRIMARY", "GET-PRIMARY-ADDR-BY-NAME"))

    def assert_same_shapes(self, pair, plain, named):
        for words in [(word,) for word in plain] + [(word, "mymaster") for word in named]:
            self.assertEqual(*(shape_of(client.ask("SENTINEL", *words)) for client in pair), words)

    def test_nodes_report_true_roles_and_all_accept_writes(self):
        master = self.cluster.master()
        replicas = self.cluster.others(master)
        ports = [str(node.port) for node in replicas]
        self.assertCountEqual([each[1] for each in master.ask("ROLE")[2]], ports)
        self.assertCountEqual([each["port"] for each in self.cluster.query(master, "REPLICAS")],
                              ports)
        self.assertCountEqual([each["port"] for each in self.cluster.query(master, "SENTINELS")],
                              [str(node.sentinel[1]) for node in replicas])
        for node in replicas:
            self.assertEqual(node.ask("ROLE")[:4], ["slave", master.host, master.port, "connected"])
            self.assertEqual(node.ask("HELLO")["role"], "replica")
            self.assertEqual(node.info("replication")["site_role"], "source")
            self.assertEqual(node.ask("SET", "key", node.name), "OK")

    def test_no_data_message_or_failover_is_within_reach(self):
        client, watcher = self.connect(), self.connect()
        known = set("acl auth client command hello info ping psubscribe publish punsubscribe quit "
                    "role sentinel subscribe unsubscribe".split())
        self.assertEqual({each[0] for each in text(client.call("COMMAND"))}, known)
        self.assertEqual(set(text(client.call("COMMAND", "DOCS"))[::2]), known)
        self.assertEqual(client.call("COMMAND", "COUNT"), len(known))
        names = set(self.node.ask("COMMAND", "LIST")) - known
        for reply in client.pipeline([(name, "key") for name in names]):
            self.assertRegex(reply.raw, b"^-ERR unknown command")
        client.call("AUTH", "default", "any")
        self.assertRegex(client.raw("SENTINEL", "FAILOVER", "mymaster"), b"^-NOPERM")
        watcher.call("PSUBSCRIBE", "ch*")
        self.assertEqual(self.node.ask("PUBLISH", "chat", "private"), 0)
        self.assertEqual(watcher.call("PING"), [b"pong", b""])

    def test_configuration_is_refused_with_a_reason(self):
        client = self.connect()
        for command, reason in (("SENTINEL MONITOR a 127.0.0.1 1 2", b"only its own cluster"),
                                ("sentinel set mymaster quorum 1", b"only its own cluster"),
                                ("ACL SETUSER a", b"sentinel-password"),
                                ("CLIENT PAUSE 1", b"data port"),
                                ("COMMAND DOCS" + " sentinel" * 17, b"too many")):
            self.assertRegex(client.raw(*command.split()), b"^-ERR .*" + reason)
        self.assertEqual(client.call("SENTINEL", "RESET", "my*"), 1)

    def test_requests_and_subscriptions_are_limited(self):
        for request, error in ((b"*1\r\n$40000\r\n", b"invalid bulk"), (b"*x\r\n", b"multibulk")):
            client = self.connect()
            client.send_raw(b"PING\r\n" + request)
            self.assertRegex(client.read_to_end(), b"PONG\r\n-ERR Protocol error.*" + error)
        with self.assertRaises((Closed, ConnectionError)):
            self.connect().ask("PING", *range(10_000))
        for names in (range(129), ["x" * 129]):
            self.assertIn(b"too many or too long", self.connect().raw("SUBSCRIBE", *names))

    def test_a_half_closed_connection_gets_all_replies(self):
        client = self.connect()
        client.send_raw(b"PING\r\n" * 2000)
        client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(client.read_to_end(), b"+PONG\r\n" * 2000)


class Offsets(unittest.TestCase):
    def test_a_frozen_member_falls_behind_and_catches_up(self):
        cluster = start_with_sentinels(self.addCleanup)
        self.check_offsets(cluster)
        follower = start_oracle()
        self.addCleanup(follower.stop)
        follow(follower, cluster.master())
        self.check_offsets(cluster)
        cluster.wait(lambda: call(follower, "ROLE")[4] == cluster.master().ask("ROLE")[1],
                     "the follower has the master's offset", PATIENCE_S)

    def check_offsets(self, cluster):
        master = cluster.master()
        member = cluster.others(master, cluster.wait_leader())[0]
        bystander = next(node for node in cluster.others(master) if node is not member)

        def offsets():
            """The master's offset, and the member's in INFO, ROLE and SENTINEL REPLICAS."""
            info, port = master.info("replication"), str(member.port)
            shown = re.findall(rf"port={port},state=online,offset=(\d+)", str(info))
            shown += [each[2] for each in master.ask("ROLE")[2] if each[1] == port]
            for asked in (master, bystander):
                shown += [each["slave-repl-offset"] for each in cluster.query(asked, "REPLICAS")
                          if each["port"] == port]
            return int(info["master_repl_offset"]), list(map(int, shown))

        def is_in_sync():
            own = int(member.info("replication")["slave_repl_offset"])
            return offsets() == (own, [own] * 4) and member.ask("ROLE")[4] == own

        def while_frozen():
            cluster.wait(is_in_sync, "all offsets are equal", PATIENCE_S)
            member.hold()
            try:
                master.ask("INCR", "counter")
                end, shown = offsets()
            finally:
                member.release()
            return len(shown) == 4 and (end, shown)

        master.ask("INCR", "counter")
        end, shown = cluster.wait(while_frozen, "it is listed before it is suspected", PATIENCE_S)
        self.assertLess(max(shown), end)
        cluster.wait(is_in_sync, "it has caught up", PATIENCE_S)


class WithLogin(unittest.TestCase):
    SHAPE = ()

    def test_only_its_own_password_allows_queries_and_a_drill(self):
        cluster = start_with_sentinels(self.addCleanup, *self.SHAPE, name="shop", password="own")
        old = cluster.master()
        old.ask("ACL", "SETUSER", "admin", "on", ">data", "+@all")
        with Client(old.sentinel) as client:
            for login in ("AUTH data", "AUTH admin data", "HELLO 3 AUTH admin own"):
                self.assertRegex(client.raw(*login.split()), b"^-WRONGPASS")
            for command in ("PING", "HELLO 3", "INFO", "SENTINEL MASTERS", "SUBSCRIBE a"):
                self.assertRegex(client.raw(*command.split()), b"^-NOAUTH")
            client.call("AUTH", "own")
            self.assertIsNone(client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"))
        watcher, subscriber, writer = map(
            self.enterContext, (cluster.connect(old), old.client(), old.client()))
        watcher.call("PSUBSCRIBE", "+sw*")
        subscriber.call("PSUBSCRIBE", "*")
        cluster.wait(lambda: cluster.query(old, "FAILOVER"), "the drill", PATIENCE_S)
        new = cluster.master()
        self.assertEqual(text(watcher.read().plain())[2:],
                         ["+switch-master", f"shop {old.host} {old.port} {new.host} {new.port}"])
        self.assertEqual(subscriber.call("PING"), [b"pong", b""])
        with self.assertRaises((Closed, ConnectionError)):
            wait_until(lambda: not writer.ask("GET", "key"), "the old master disconnects it")


class ShardedWithLogin(WithLogin):
    SHAPE = SHARDED


class WithTls(unittest.TestCase):
    def test_clients_are_sent_to_the_tls_port(self):
        certificates = Certificates()
        self.addCleanup(certificates.remove)
        certificates.make("server", by="ca")
        cluster = SentinelCluster("--tls-sentinel", "yes", "--bootstrap-expect", "1",
                                  "--tls-port", str(free_port()), *certificates.settings("server"))
        self.addCleanup(cluster.remove)
        node = cluster.start(1)
        anonymous = {"ssl": True, "ssl_ca_certs": certificates.path("ca.crt")}
        tls = {**anonymous, "ssl_certfile": certificates.path("server.crt"),
               "ssl_keyfile": certificates.path("server.key")}
        sentinel = Sentinel([node.sentinel], sentinel_kwargs=tls, **tls)
        wait_until(lambda: sentinel.discover_master("mymaster")[1] != node.port, "the TLS port")
        self.assertTrue(sentinel.master_for("mymaster").set("key", "value"))
        pipeline = sentinel.sentinels[0].pipeline(transaction=False)
        for _ in range(5000):
            pipeline.ping()
        self.assertEqual(pipeline.execute(), [True] * 5000)
        with self.assertRaises(redis.ConnectionError):
            redis.Redis(*node.sentinel, **anonymous).ping()
        with Client(node.sentinel) as plain:
            self.assertIn(b"this port speaks TLS", plain.raw("PING"))
        self.assertEqual(node.terminate(), 0)


class Sites(ToolTest):
    def test_a_member_is_neither_a_standby_nor_a_follower(self):
        cluster = start_with_sentinels(self.addCleanup)
        master = cluster.master()
        member = cluster.others(master)[0]
        master.ask("SET", "key", "value")
        for node in (master, member):
            self.assertNotRegex(self.await_status(node, "healthy"), b"standby|follower 127")
        self.quoris("status", f"127.0.0.1:{member.sentinel[1]}", status=3, says="sentinel port")
        self.quoris("backup", os.fspath(self.backup), "--from", url(member))
        master.ask("DEL", "key")
        self.quoris("restore", os.fspath(self.backup), "--to", url(member))
        self.assertEqual(master.ask("GET", "key"), "value")
        self.quoris("copy", url(member), url(self.target))
        master.ask("DEL", "key")
        self.quoris("copy", url(self.target), url(member))
        self.assertEqual(master.ask("GET", "key"), "value")
        follow(self.target, member, "FORCE")
        cluster.wait(lambda: "is not a replica" in master.reply(
            "FAILOVER", "TO", member.host, member.port), "a member is no target", PATIENCE_S)

    def test_a_standby_names_a_live_node_of_its_source_or_nobody(self):
        first, second = (start_with_sentinels(self.addCleanup) for _ in range(2))
        old = first.master()
        follow(second.nodes[1], first.others(old)[0])
        catch_up(second.nodes[0], old)
        self.await_named(second, first)
        watcher = self.enterContext(first.connect(old))
        watcher.call("SUBSCRIBE", "+switch-master")
        first.wait(lambda: old.ask("FAILOVER"), "the switchover begins", PATIENCE_S)
        named = int(watcher.read().plain()[2].split()[-1])
        self.await_named(first, second)
        second.master()
        for site, role in ((first, "standby"), (second, "source")):
            self.assertEqual({node.info("replication")["site_role"] for node in site.up}, {role})
        self.await_status(old, "standby of")
        next(node for node in second.up if node.port == named).kill()
        self.await_named(first, second)
        second.remove()
        first.wait(lambda: all(map(fails_the_handshake, first.up)), "nobody is named", PATIENCE_S)

    def await_named(self, standby, source):
        ports = {node.port for node in source.up}
        standby.wait(lambda: set(map(standby.named_port, standby.up)) <= ports,
                     "the standby names its source", PATIENCE_S, 0.05)


class Losses(unittest.TestCase):
    def test_connected_slaves_is_what_wait_reaches(self):
        cluster = start_with_sentinels(self.addCleanup, "--auto-split", "no")
        member = cluster.others(cluster.master())[0]
        cluster.start(1)
        master, follower = cluster.master(), start_oracle()
        self.addCleanup(follower.stop)
        follow(follower, master)

        def assert_connected(count):
            cluster.wait(lambda: master.info("replication")["connected_slaves"] == str(count),
                         f"{count} replicas count", PATIENCE_S)
            self.assertEqual(master.ask("WAIT", count, 0), count)

        assert_connected(2)
        self.assertIn("slave3", master.info("replication"))
        self.assertEqual(len(master.ask("ROLE")[2]), 4)
        member.kill()
        assert_connected(1)

    def test_a_crash_disconnects_subscribers_except_at_any(self):
        cluster = start_with_sentinels(self.addCleanup)
        master = cluster.master()
        member = cluster.others(master)[0]
        usual, relaxed = (self.enterContext(member.client()) for _ in range(2))
        relaxed.call("CONSISTENCY", "ANY")
        for client in (usual, relaxed):
            client.call("SUBSCRIBE", "results")
        master.kill()
        self.assertEqual(usual.read_to_end(), b"")
        self.assertEqual(relaxed.call("PING"), [b"pong", b""])


class Isolated(unittest.TestCase):
    def test_a_replica_names_its_last_known_master(self):
        cluster = start_with_sentinels(self.addCleanup)
        master = cluster.master()
        member = cluster.others(master)[0]
        cluster.cut_off(member)
        cluster.wait(lambda: "s_down" in cluster.query(member, "MASTER")["flags"],
                     "it knows that it is cut off", PATIENCE_S)
        self.assertEqual(cluster.named_port(member), master.port)

    def test_the_master_steps_back_but_is_no_standby(self):
        cluster = start_with_sentinels(self.addCleanup)
        old = cluster.master()
        inside, outside = (self.enterContext(cluster.connect(node))
                           for node in (old, cluster.others(old)[0]))
        inside.call("SUBSCRIBE", "+switch-master")
        outside.call("PSUBSCRIBE", "?sdown")
        cluster.cut_off(old)
        self.assertEqual(inside.read_to_end(), b"")
        info = old.info("replication")
        self.assertEqual([info[name] for name in ("role", "master_link_status", "site_role")],
                         ["slave", "down", "source"])
        self.assertIn(cluster.named_port(old), [node.port for node in cluster.others(old)])
        self.assertRegex(outside.read().raw.decode(), rf"(?s)\+sdown.* {old.port}")
        old.ask("FAULT", "CLEAR")
        self.assertRegex(outside.read().raw.decode(), rf"(?s)-sdown.* {old.port}")
        cluster.master()
