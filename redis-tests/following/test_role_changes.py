"""FAILOVER and fail-back between two sites, either of which may be Redis."""

import concurrent.futures
import pathlib
import signal

from support.cluster import SHARDED, Cluster
from support.fixtures.replicaof import info_of
from support.following import (PATIENCE_S, FollowingTest, call, catch_up, follow, full_syncs,
                               wait_for_link)
from support.harness import need_quoris, start_quoris, wait_until
from support.resp import encode

LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 7 end)"


def setUpModule():
    need_quoris()


def ask(server, *words):
    with server.client() as client:
        return client.raw(*words).decode().strip()


def await_field(server, name, text, section="replication"):
    wait_until(lambda: text in info_of(server, section).get(name, ""), f"{name} has {text}",
               PATIENCE_S)


def await_roles(source, standby):
    for node in standby:
        wait_for_link(node)
        await_field(node, "master_failover_state", "no-failover")
    for node in source:
        await_field(node, "role", "master")
        await_field(node, "slave0", "state=online")


def restart(*nodes):
    for node in nodes:
        node.kill()
        node.launch()
        wait_until(lambda node=node: "Ready to" in node.output(), "it restarts", PATIENCE_S)


def count_until_refused(server, key):
    """Returns the number of acknowledged increments, and the error that followed them."""
    count = 0
    with server.client() as client:
        while True:
            client.send("INCR", key)
            if (reply := client.read(PATIENCE_S)).is_error:
                return count, reply.raw
            count += 1


class TwoSites(FollowingTest):
    def node(self, *arguments):
        node = start_quoris(*arguments)
        self.addCleanup(node.stop)
        return node

    def link(self, source, standby, *options):
        follow(standby[-1], source[-1], *options)
        catch_up(standby[0], source[0])
        await_roles(source, standby)

    def freeze(self, server):
        server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(server.process.send_signal, signal.SIGCONT)

    def switch_over(self, old, new):
        key = f"at {old[0].port}"
        pool = concurrent.futures.ThreadPoolExecutor()
        self.addCleanup(pool.shutdown, wait=False)
        worker = self.enterContext(old[-1].client())
        worker.send("BLPOP", "jobs", 0)
        subscriber = self.enterContext(old[0].client())
        subscriber.call("SUBSCRIBE", "news")
        await_field(old[-1], "blocked_clients", "1", "clients")
        writers = [pool.submit(count_until_refused, node, key) for node in old]
        wait_until(lambda: call(new[0], "EXISTS", key), "writes arrive", PATIENCE_S)
        call(old[-1], "FAILOVER")
        counts, errors = zip(*(writer.result(PATIENCE_S) for writer in writers))
        await_roles(new, old)
        self.assertEqual({error.split()[0] for error in errors}, {b"-READONLY"})
        self.assertEqual(int(call(new[0], "GET", key)), sum(counts))
        self.assertRegex(worker.read().raw, b"^-UNBLOCKED")
        self.assertEqual(subscriber.read_to_end(), b"")
        self.assert_same(old[0], new[0])

    def there_and_back(self, first, second):
        self.link(first, second)
        call(first[0], "FUNCTION", "LOAD", LIBRARY)
        self.switch_over(first, second)
        self.assertEqual(call(second[0], "FCALL", "f", 0), 7)
        self.switch_over(second, first)
        self.assertEqual(call(first[0], "FCALL", "f", 0), 7)
        self.assertEqual(full_syncs(first + second), 1)


class Standalone(TwoSites):
    def test_there_and_back_with_quoris(self):
        first = self.node()
        self.there_and_back([first], self.site())
        self.assertNotIn("replaces all existing data", first.output())

    def test_there_and_back_with_redis(self):
        self.there_and_back(self.site(), [self.redis()])

    def test_a_redis_that_dropped_writes_takes_over_only_after_a_full_sync(self):
        site, redis = self.site(), self.redis("--propagation-error-behavior", "ignore")
        self.link(site, [redis])
        call(site[0], "JSON.SET", "document", "$", "1")
        call(site[0], "DEL", "document")
        catch_up(redis, site[0])
        self.assertIn("lacks the command JSON.SET", ask(site[0], "FAILOVER"))
        self.assertIn("lacks the command JSON.SET", info_of(site[0])["master_failover_problem"])
        call(redis, "REPLICAOF", "NO", "ONE")
        self.link(site, [redis])
        wait_until(lambda: ask(site[-1], "FAILOVER") == "+OK", "the sync is known", PATIENCE_S)
        await_roles([redis], site)

    def test_a_frozen_target_takes_over_only_by_force(self):
        site, target = self.site(), self.node()
        self.link(site, [target])
        self.freeze(target)
        call(site[0], "FAILOVER", "TIMEOUT", 50)
        self.assertEqual(call(site[0], "INCR", "n"), 1)
        self.assertIn("timeout", info_of(site[0])["master_failover_problem"])
        await_field(site[-1], "master_failover_problem", "the timeout")

        await_field(site[0], "master_failover_state", "no-failover")
        call(site[0], "FAILOVER")
        await_field(site[-1], "master_failover_state", "waiting-for-sync")
        self.assertIn("already in progress", ask(site[0], "FAILOVER"))
        self.assertIn("while failing over", ask(site[0], "REPLICAOF", "NO", "ONE"))
        with site[0].client() as writer:
            writer.send("INCR", "n")
            await_field(site[0], "blocked_clients", "1", "clients")
            self.assertEqual(call(site[-1], "GET", "n"), b"1")
            call(site[-1], "FAILOVER", "ABORT")
            self.assertEqual(writer.read().value, 2)
        for node in site:
            await_field(node, "master_failover_problem", "FAILOVER ABORT was sent")
        await_field(site[0], "master_failover_state", "no-failover")

        call(site[0], "FAILOVER", "TO", "127.0.0.1", target.port, "FORCE", "TIMEOUT", 50)
        await_field(site[0], "master_failover_state", "failover-in-progress")
        self.assertIn("may have taken over", ask(site[-1], "FAILOVER", "ABORT"))
        self.assertRegex(ask(site[0], "INCR", "n"), "^-READONLY")
        target.process.send_signal(signal.SIGCONT)
        await_roles([target], site)
        for node in site:
            self.assertNotIn("master_failover_problem", info_of(node))
        self.assert_same(site[0], target)

    def test_a_fail_back_saves_exactly_the_diverged_writes(self):
        site, standby = self.site(), self.node()
        self.link(site, [standby])
        old, new = self.enterContext(site[0].client()), self.enterContext(standby.client())
        old.pipeline([("SELECT", 3), ("SET", "decoy", encode(["SELECT", 7]) * 30_000),
                      ("RPUSH", "list", "shared")])
        new.call("SELECT", 3)
        wait_until(lambda: new.call("EXISTS", "list"), "the write arrives", PATIENCE_S)
        new.call("REPLICAOF", "NO", "ONE")
        large = b"x" * (3 << 19)
        old.pipeline([("RPUSH", "list", "old"), ("RPUSH", "list", large)])
        new.call("RPUSH", "list", "new")
        self.link([standby], site)
        self.assertEqual(old.call("LRANGE", "list", 0, -1), [b"shared", b"new"])

        [saved] = pathlib.Path(site[-1].folder).rglob("diverged-*.aof")
        self.assertNotIn("inexact", saved.name)
        wait_until(lambda: saved.name.encode() in old.call("INFO", "conditions"),
                   "a notice names the file", PATIENCE_S)
        with standby.client() as replay:
            replay.send_raw(saved.read_bytes() + b"QUIT\r\n")
            replay.read_to_end()
        self.assertEqual(new.call("LRANGE", "list", 0, -1), [b"shared", b"new", b"old", large])
        self.switch_over([standby], site)

    def test_a_fail_back_beyond_the_backlog_needs_force(self):
        site = self.site("--repl-backlog-size", "64kb", "--repl-backlog-disk-size", "0")
        standby = self.node()
        self.link(site, [standby])
        call(standby, "REPLICAOF", "NO", "ONE")
        for number in range(40):
            call(site[0], "SET", f"own {number}", "x" * 50_000)
        wait_until(lambda: int(info_of(site[0])["repl_backlog_histlen"]) < 1_000_000,
                   "the backlog is trimmed", PATIENCE_S)
        call(site[-1], "REPLICAOF", "127.0.0.1", standby.port)
        await_field(site[-1], "master_link_needs_operator", "1")
        self.assertEqual(call(site[0], "DBSIZE"), 41)
        self.link([standby], site, "FORCE")
        self.assert_same(site[0], standby)

    def test_keys_of_another_history_need_force(self):
        site, first, second = self.site(), self.node(), self.redis()
        call(site[0], "SET", "own", 1)
        self.assertIn("Add FORCE", ask(site[0], "REPLICAOF", "127.0.0.1", first.port))
        self.link([first], site, "FORCE")
        call(second, "SET", "other", 1)
        call(site[0], "REPLICAOF", "127.0.0.1", second.port)
        await_field(site[0], "master_link_needs_operator", "1")
        self.assertEqual(call(site[0], "KEYS", "*"), [b"token"])


class OnePartition(Standalone):
    NODES = 3

    def test_an_abort_that_races_the_seal_is_shown_as_the_reason(self):
        site, target = self.site(), self.node()
        self.link(site, [target])
        self.freeze(target)
        for attempt in range(60):
            call(site[0], "FAILOVER")
            with site[-1].client() as client:
                for _ in range(5 * attempt):  # moves the abort across the first milliseconds
                    client.call("PING")
                wait_until(lambda: not client.ask("FAILOVER", "ABORT").is_error, "it is aborted")
            await_field(site[0], "master_failover_state", "no-failover")
            self.assertEqual(info_of(site[0])["master_failover_problem"], "FAILOVER ABORT was sent")

    def test_it_is_refused_while_a_node_is_down(self):
        site, target = self.site(), self.node()
        self.link(site[:1], [target])
        site[-1].kill()
        wait_until(lambda: site[0].state_of(site[-1].name) == "DOWN", "it is down", PATIENCE_S)
        self.assertIn("may hold hinted writes", ask(site[0], "FAILOVER"))
        catch_up(target, site[0])
        call(site[0], "FAILOVER", "TO", "127.0.0.1", target.port, "FORCE", "TIMEOUT", 30000)
        await_roles([target], site[:-1])
        self.assertEqual(full_syncs([target]), 0)


class Sharded(OnePartition):
    SHAPE = SHARDED


class Safeguards(TwoSites):
    def test_errors_are_those_of_redis(self):
        ours, theirs = [self.node(), self.node()], [self.redis(), self.redis()]
        self.assertEqual(ask(ours[0], "FAILOVER"), ask(theirs[0], "FAILOVER"))
        for source, standby in ours, theirs:
            self.link([source], [standby])
        for line in ("FAILOVER ABORT", "FAILOVER ABORT FORCE", "FAILOVER FORCE", "FAILOVER TO x",
                     "FAILOVER TIMEOUT 0", "FAILOVER TIMEOUT x", "FAILOVER TIMEOUT 1 TIMEOUT 1",
                     "FAILOVER TO 127.0.0.1 x", "FAILOVER TO 127.0.0.1 0", "PSYNC x 1 FAILOVER"):
            for quoris, redis in zip(ours, theirs):
                self.assertEqual(ask(quoris, *line.split()), ask(redis, *line.split()), line)

    def test_a_target_that_would_refuse_is_found_before_the_demotion(self):
        source, target = self.node("--masteruser", "site", "--masterauth", "secret"), self.node()
        self.link([source], [target])
        call(source, "CONFIG", "SET", "replica-read-only", "no")
        self.assertIn("both sites would take writes", ask(source, "FAILOVER"))
        self.assertIn("both sites would take writes", info_of(source)["master_failover_problem"])
        call(source, "CONFIG", "SET", "replica-read-only", "yes")
        for problem, remedy in (("WRONGPASS", "on >secret +psync +replconf +ping"),
                                ("NOPERM", "+failover")):
            call(source, "FAILOVER")
            call(source, "INCR", "n")
            self.assertIn(problem, info_of(source)["master_failover_problem"])
            call(target, "ACL", "SETUSER", "site", *remedy.split())
        self.switch_over([source], [target])

    def test_the_target_is_asked_again_before_the_demotion(self):
        source, redis = self.node(), self.redis("--propagation-error-behavior", "ignore")
        self.link([source], [redis])
        with source.client() as client:
            client.pipeline([("MULTI",), ("BF.ADD", "seen", 1), ("FAILOVER",), ("EXEC",)])
        await_field(source, "master_failover_problem", "lacks the command BF.")
        call(redis, "ACL", "SETUSER", "default", "-command")
        self.assertIn("did not answer COMMAND INFO", ask(source, "FAILOVER"))
        call(source, "FAILOVER", "TO", "127.0.0.1", redis.port, "FORCE", "TIMEOUT", 30000)
        await_roles([redis], [source])

    def test_a_url_is_refused_and_its_password_is_not_kept(self):
        node = self.node("--slowlog-log-slower-than", "0")
        reply = ask(node, "REPLICAOF", "redis://:hunter2@127.0.0.1", node.port)
        self.assertIn("not a URL", reply)
        self.assertNotIn("hunter2", reply + ask(node, "SLOWLOG", "GET") + node.output())

    def test_roles_survive_restarts_with_the_old_configuration(self):
        first = self.node("--appendonly", "yes")
        second = self.node("--appendonly", "yes", "--replicaof", "127.0.0.1", str(first.port))
        await_roles([first], [second])
        self.switch_over([first], [second])
        restart(first, second)
        await_roles([second], [first])
        self.assert_same(first, second)
        self.assertEqual(full_syncs([first, second]), 0)

        call(first, "REPLICAOF", "NO", "ONE")
        first.arguments += ["--replicaof", "127.0.0.1", str(second.port)]
        restart(first)
        self.assertEqual(info_of(first)["role"], "slave", "a new configuration wins")

    def test_a_standby_becomes_a_cluster_only_after_its_promotion(self):
        source, cluster = self.node(), Cluster()
        self.addCleanup(cluster.remove)
        member = cluster.add()
        arguments = ("--data-dir", member.data, "--appendonly", "yes")
        standby = self.node(*arguments)
        self.link([source], [standby])
        wait_until(pathlib.Path(member.data, "quoris.role").exists, "a stored role", PATIENCE_S)
        standby.stop()
        status, output = member.run_to_the_end()
        self.assertNotEqual(status, 0)
        self.assertIn("belongs to a standby", output)

        standby = self.node(*arguments)
        call(standby, "REPLICAOF", "NO", "ONE")
        standby.stop()
        member.begin()
        cluster.wait_agreed(1)
        token = ask(source, "GET", "token")
        wait_until(lambda: ask(member, "GET", "token") == token, "it has the keys", PATIENCE_S)
        self.link([member], [source], "FORCE")
        self.assert_same(source, member)

    def test_a_follower_of_redis_goes_by_its_configuration(self):
        redis = self.redis()
        node = self.node("--appendonly", "yes", "--replicaof", "127.0.0.1", str(redis.port))
        wait_for_link(node)
        catch_up(node, redis)  # a streamed write is stored with its offset
        restart(node)
        wait_for_link(node)
        self.assertEqual(full_syncs([redis]), 1)
        del node.arguments[-3:]
        restart(node)
        self.assertEqual(info_of(node)["role"], "master")
