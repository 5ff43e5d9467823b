"""What an operator learns about key groups: CLUSTER PLAN SPLIT, the refusal, and the notice."""

import contextlib
import itertools
import threading

from support.cluster import AUTO_SPLIT, JOIN_S, LEAVE_S, SHARDED, ClusterTest

# It declares one key, and so crosses slots only by the key that it computes.
ADD_JOB = "redis.call('HSET', ARGV[1] .. redis.call('INCR', KEYS[1]), 'state', 'new')"
NOTICE_S = 15.0


def add_job(number):
    queue = f"bull:q{number % 20}:"
    return [["EVAL", ADD_JOB, 1, queue + "id", queue]]


@contextlib.contextmanager
def traffic(node, commands_of):
    """Sends the pipelines `commands_of(0)`, `commands_of(1)` and so on meanwhile."""
    done = threading.Event()

    def send(client):
        for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
            client.pipeline(commands_of(number))

    with node.client() as client:
        thread = threading.Thread(target=send, args=[client])
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()


def percent(text):
    return float(text.removesuffix("%"))


def condition(node, name):
    """Returns the text of an active condition, or None."""
    fields = node.info("conditions")
    return next((fields[f"{field}_text"] for field, value in fields.items()
                 if value.startswith(f"name={name},")), None)


class Preview(ClusterTest):
    def test_it_finds_the_groups_of_the_traffic_at_another_node(self):
        cluster = self.cluster(3)
        _, busy, asked = cluster.primary_first()
        odd = b"user:\r\n\x00\xff" + b"x" * 300 + b":"
        asked.call("SET", odd + b"cart", "x" * 500_000)

        def five_requests(number):
            user = f"user:{number}:"
            return [*add_job(number), ["GET", "a"], ["MGET", "{t}a", "{t}b"],
                    ["MULTI"], ["INCR", user + "visits"], ["SET", user + "cart", 1], ["EXEC"],
                    ["MSET", f"page:{number}", 1, f"page:{number + 1}", 1]]

        def preview():
            plan = asked.ask("CLUSTER", "PLAN", "SPLIT", "SAMPLE", 1)
            return plan["sampled-requests"] >= 200 and plan

        with traffic(busy, five_requests):
            plan = cluster.wait(preview, "enough requests are sampled", LEAVE_S)
            self.assertEqual((plan["split"], plan["silent-nodes"]), ("due", []))
            self.assertCountEqual(plan["proposed-key-groups"].split(), ["bull:*:", "user:*:"])
            self.assertAlmostEqual(percent(plan["crossing-without-groups"]), 60, delta=10)
            self.assertEqual(plan["crossing-with-groups"], plan["crossing-without-groups"])
            self.assertAlmostEqual(percent(plan["crossing-with-proposal"]), 20, delta=10)
            self.assertCountEqual([line.split()[0] for line in plan["crossing-prefixes"]],
                                  ["bull:", "user:", "page:"])
            self.assertRegex(plan["largest-groups"][0], r'^"user:\\r\\n\\x00\\xffx{100}.*" 5?\d+')

            asked.call("CONFIG", "SET", "key-groups", plan["proposed-key-groups"])
            again = cluster.wait(preview, "enough requests are sampled", LEAVE_S)
        self.assertEqual(again["proposed-key-groups"], plan["proposed-key-groups"])
        self.assertEqual(again["crossing-with-groups"], again["crossing-with-proposal"])
        self.assertEqual(again["crossing-prefixes"], ["page: 100.0%"])

    def test_who_gets_a_sample_and_when(self):
        cluster = self.cluster(3)
        node, _, held = cluster.primary_first()
        for seconds in ([], [-1], [601], ["x"]):
            self.assertRegex(node.reply("CLUSTER", "PLAN", "SPLIT", "SAMPLE", *seconds), "^-ERR")
        self.assertNotIn("sampled-requests", node.ask("CLUSTER", "PLAN", "SPLIT", "SAMPLE", 0))
        for rules in (["~*", "+cluster|plan"], ["~own:*", "+@all"]):
            node.call("ACL", "SETUSER", "guest", "reset", "on", ">secret", *rules)
            with node.client(3) as client:
                client.call("AUTH", "guest", "secret")
                self.assertNotIn(b"largest-groups", client.call("CLUSTER", "PLAN", "SPLIT"))
                self.assertRegex(client.raw("CLUSTER", "PLAN", "SPLIT", "SAMPLE", 1), b"^-NOPERM")
        with node.client(3) as client:
            client.pipeline([["MULTI"], ["CLUSTER", "PLAN", "SPLIT"],
                             ["CLUSTER", "PLAN", "SPLIT", "SAMPLE", 1]])
            plain, sampled = client.call("EXEC")
            self.assertEqual(plain[b"split"], b"due")
            self.assertTrue(sampled.is_error)

        with contextlib.ExitStack() as stack:
            for _ in range(4):
                stack.enter_context(node.client()).send("CLUSTER", "PLAN", "SPLIT", "SAMPLE", 600)
            cluster.wait(lambda: node.info("clients")["blocked_clients"] == "4", "all wait", JOIN_S)
            self.assertRegex(node.reply("CLUSTER", "PLAN", "SPLIT"), "^-ERR too many")
        held.hold()
        plan = cluster.wait(lambda: node.ask("CLUSTER", "PLAN", "SPLIT", "SAMPLE", 1),
                            "clients that hang up leave their places", JOIN_S)
        self.assertEqual(plan["silent-nodes"], [held.name])


class Refusal(ClusterTest):
    def test_no_split_begins_while_a_group_would_overfill_a_node(self):
        cluster = self.cluster(3, *AUTO_SPLIT)
        first = cluster.nodes[0]
        first.call("CONFIG", "SET", "key-groups", "bull:")
        for number in range(120):
            first.call("SET", f"bull:q{number}:payload", "x" * 100_000)
        # Size reports lag by up to two seconds. After a restart, none predates the writes.
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.begin()
        cluster.wait_agreed(3)
        small = cluster.add("--maxmemory", "10mb")
        small.begin()
        blocked = cluster.wait(lambda: condition(first, "rebalance-blocked"),
                               "the automatic split is blocked", LEAVE_S)
        reason = r"a key group of 1\d{7} bytes would overfill n4"
        self.assertRegex(blocked, reason)
        self.assertRegex(first.reply("CLUSTER", "SPLIT"), "^-ERR .*" + reason)
        plan = first.ask("CLUSTER", "PLAN", "SPLIT", "SAMPLE", 1)
        self.assertRegex(plan["largest-groups"][0], r'^"bull:" 1\d\.\d+M, too large for n4$')

        first.call("CONFIG", "SET", "key-groups", "bull:*:")
        cluster.wait(lambda: first.info("cluster")["cluster_split_state"] == "split",
                     "smaller groups let the split begin", LEAVE_S)


class Notice(ClusterTest):
    SHAPE = SHARDED

    def test_it_names_the_prefixes_that_keep_the_sequencer_busy(self):
        cluster = self.cluster(3, "--key-groups", "user:*:")
        cluster.wait_takes_transactions()
        _, busy, asked = cluster.primary_first()

        def requests(number):
            jobs = [["MSET", f"job:{number}:{each}:state", 1, f"job:{number}:{each}:owner", 1]
                    for each in range(200)]
            return [*jobs, *[["MSET", f"user:{number}:name", 1, f"user:{number}:mail", 1]] * 20]

        with traffic(busy, requests):
            text = cluster.wait(lambda: condition(asked, "sequencer-busy"), "a notice", NOTICE_S)
            self.assertRegex(text, r"on keys that begin with job: \(100%\)$")
            plan = asked.ask("CLUSTER", "PLAN", "SPLIT", "SAMPLE", 1)
            self.assertEqual(plan["proposed-key-groups"], "job:*:*: user:*:")
        cluster.wait(lambda: not condition(asked, "sequencer-busy"), "the notice ends", NOTICE_S)
