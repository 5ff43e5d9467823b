"""The fields that Redis 7.2 and 7.4 added to INFO and ACL LOG, beside those of Redis 8.8."""

from support.compare import Pair, PairTest
from support.harness import wait_until
from support.oracles import FALLBACK, has_newer_oracle, start_newest_oracle


def info(client):
    lines = client.call("INFO").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def denials(client):
    return [dict(zip(entry[::2], entry[1::2])) for entry in client.call("ACL", "LOG")]


class NewerFields(PairTest):
    start_oracle = staticmethod(start_newest_oracle)

    def setUp(self):
        if not has_newer_oracle():
            self.skipTest(FALLBACK)
        super().setUp()
        self.clients = self.pairs[2].ours, self.pairs[2].theirs

    def await_fields(self, **wanted):
        for client in self.clients:
            wait_until(lambda client=client: wanted == {
                name: int(value) for name, value in info(client).items() if name in wanted},
                f"INFO shows {wanted}")

    def test_clients_and_their_keys(self):
        self.same("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
        for line in ("SUBSCRIBE a b", "PSUBSCRIBE a*", "WATCH a b", "WATCH b c", "BLPOP x y 0",
                     "BZPOPMIN y 0", "XREAD BLOCK 0 STREAMS t $",
                     "XREADGROUP GROUP g c BLOCK 0 STREAMS s >"):
            pair = Pair(self.quoris, self.oracle, 2)
            self.addCleanup(pair.close)
            pair.send(*line.split())
        self.await_fields(blocked_clients=4, pubsub_clients=2, watching_clients=2,
                          total_watched_keys=3, total_blocking_keys=4,
                          total_blocking_keys_on_nokey=1)

    def test_evicted_scripts(self):
        for client in self.clients:
            client.pipeline([("EVAL", f"return {number}", 0) for number in range(503)])
        self.await_fields(evicted_scripts=3)
        self.same("CONFIG", "RESETSTAT")
        self.await_fields(evicted_scripts=0)

    def test_the_event_loop_is_measured(self):
        for client in self.clients:
            for name in ("eventloop_cycles", "eventloop_duration_sum", "eventloop_duration_cmd_sum",
                         "instantaneous_eventloop_cycles_per_sec",
                         "instantaneous_eventloop_duration_usec"):
                wait_until(lambda client=client, name=name: int(info(client)[name]) > 0, name)

    def test_listeners_and_muzzy_pages(self):
        for client in self.clients:
            fields = info(client)
            self.assertRegex(fields["listener0"], rf"^name=tcp,bind=.+,port={fields['tcp_port']}$")
        self.await_fields(allocator_muzzy=0)

    def test_a_repeated_denial_keeps_its_id_and_creation_time(self):
        for client in self.clients:
            client.ask("AUTH", "ann", "wrong")
            created = denials(client)[0][b"timestamp-created"]
            client.ask("AUTH", "bob", "wrong")

            def is_updated(client=client, created=created):
                client.ask("AUTH", "ann", "wrong")
                return denials(client)[0][b"timestamp-last-updated"] > created
            wait_until(is_updated, "the entry is updated")
            self.assertEqual([entry[b"entry-id"] for entry in denials(client)], [0, 1])
            self.assertEqual(denials(client)[0][b"timestamp-created"], created)
        self.same("ACL", "LOG", how="shape")
