"""Subscribers at a follower get the messages of its source."""

import unittest

from support.cluster import SHARDED
from support.following import FollowingTest, call, catch_up, follow
from support.resp import Closed

SCRIPT = "redis.call('SET', KEYS[1], 1) return redis.call('PUBLISH', 'news', 'script')"


class Standalone(FollowingTest):
    def subscriber(self, source, follower):
        follow(follower, source)
        catch_up(follower, source)
        client = self.enterContext(follower.client())
        client.call("SUBSCRIBE", "news")
        return client

    def test_each_message_arrives_once(self):
        source = self.site("--notify-keyspace-events", "E$")[-1]
        standby = self.site("--notify-keyspace-events", "E$")[-1]
        subscribers = [self.subscriber(source, each) for each in (standby, self.redis())]
        subscribers[0].call("SSUBSCRIBE", "shard")
        subscribers[1].call("SUBSCRIBE", "__keyevent@0__:set")  # it has no events of its own
        with source.client() as client:
            for text, commands in (
                    (b"plain", [("PUBLISH", "news", "plain")]),
                    (b"multi", [("MULTI",), ("SET", "a", 1), ("SET", "b", 1),
                                ("PUBLISH", "news", "multi"), ("EXEC",)]),
                    (b"script", [("EVAL", SCRIPT, 1, "a")]),
                    (b"last", [("PUBLISH", "news", "last")])):
                client.pipeline(commands)
                for subscriber in subscribers:
                    self.assertEqual(subscriber.read().plain(), [b"message", b"news", text])
            client.call("SPUBLISH", "shard", "text")
        self.assertEqual(subscribers[0].read().plain(), [b"smessage", b"shard", b"text"])

    def test_a_message_that_is_left_out_disconnects_the_subscribers(self):
        source = self.site()[-1]
        subscriber = self.subscriber(source, self.site()[-1])
        call(source, "PUBLISH", "news", bytes(9 << 20))
        self.assertRaises(Closed, subscriber.read)


class Sharded(Standalone):
    NODES = 3
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
