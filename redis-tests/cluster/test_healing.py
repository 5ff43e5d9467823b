"""Dead members are replaced without a command, and a new node is ready only after that."""

import contextlib
import http.client

from support.cluster import (AUTO_SPLIT, DOWN_S, JOIN_S, LEAVE_S, RETURN_S, ClusterTest, holders,
                             steady_port)
from support.http_client import Http


def readiness(port):
    with contextlib.suppress(OSError, http.client.HTTPException):
        web = Http(port)
        with contextlib.closing(web.connection):
            return web.ask("GET", "/health/ready")[:2]
    return 0, b""


class Healing(ClusterTest):
    def test_a_newcomer_is_ready_only_with_the_replica_of_a_dead_member(self):
        cluster = self.cluster(3, *AUTO_SPLIT, "--heal-after", "1")
        first, second, dead = cluster.nodes
        first.call("SET", "key", "kept")
        first.call("CLUSTER", "REBALANCE", "PAUSE")
        dead.kill()
        cluster.wait(lambda: cluster.all_say(dead.name, "DOWN"), "it is down", DOWN_S)
        port = steady_port()
        new = cluster.add("--http-port", str(port))
        new.begin()
        cluster.wait(lambda: b"n3 is down" in readiness(port)[1], "it waits", JOIN_S)
        new.kill()
        new.begin()
        cluster.wait(lambda: new.ask("GET", "key") == "kept", "it serves", RETURN_S)
        cluster.wait(lambda: "heal-blocked" in new.ask("INFO", "conditions"), "it tells", JOIN_S)
        self.assertEqual(readiness(port)[0], 503)

        first.call("CLUSTER", "REBALANCE", "RESUME")
        cluster.wait(lambda: readiness(port)[0] == 200, "it is ready", LEAVE_S)
        self.assertCountEqual(holders(new, "key"), [first.name, second.name, new.name])
        self.assertIn("member-vacated", new.ask("INFO", "conditions"))
        self.assertRegex("\n".join(new.ask("NODES")), "n3 .* vacated")
        self.assertIn("nothing to cancel", new.reply("CLUSTER", "CANCEL"))

        dead.begin()
        cluster.wait_agreed(4)
        self.assertEqual(first.info("cluster")["cluster_split_state"], "unsplit")

        first.call("CONFIG", "SET", "forget-after", 1)
        second.kill()
        cluster.wait_agreed(3, DOWN_S + LEAVE_S)
        self.assertCountEqual(holders(new, "key"), [first.name, dead.name, new.name])
        self.assertEqual(dead.ask("GET", "key"), "kept")

        second.begin()
        cluster.wait_agreed(4, RETURN_S + JOIN_S)
        self.assertEqual(first.info("cluster")["cluster_split_state"], "unsplit")
