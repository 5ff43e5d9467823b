"""A cluster in the place of a single server, for tests that compare it with Redis."""

import itertools

from support.resp import as_bytes

# These change only the node that gets them.
SETTINGS = ([b"CONFIG", b"SET"], [b"DEBUG", b"SET-ACTIVE-EXPIRE"],
            [b"DEBUG", b"SET-DISABLE-DENY-SCRIPTS"])

# A transaction on all partitions. It ends after the requests that its node has sent before.
BARRIER = (("MULTI",), ("DBSIZE",), ("EXEC",))


def is_setting(words):
    return [as_bytes(word).upper() for word in words[:2]] in SETTINGS


class Entrance:
    """Clients connect to `node`. The settings that they make reach the other nodes too."""

    def __init__(self, cluster, node):
        self.cluster, self.node = cluster, node
        self.others = [other.client() for other in cluster.others(node)]

    def __getattr__(self, name):
        return getattr(self.node, name)

    def close(self):
        for other in self.others:
            other.close()

    def client(self, protocol=2):
        client = self.node.client(protocol)
        send = client.send

        def send_to_all(*words):
            if is_setting(words):
                for other in self.others:
                    other.ask(*words)
            send(*words)

        client.send = send_to_all
        return client


class Balancer:
    """Like Entrance, but each client connects to the next of `nodes`."""

    def __init__(self, cluster, nodes):
        self.entrances = [Entrance(cluster, node) for node in nodes]
        self.rotation = itertools.cycle(self.entrances)

    def close(self):
        for entrance in self.entrances:
            entrance.close()

    def client(self, protocol=2):
        return next(self.rotation).client(protocol)

    def settle(self):
        """Returns after the requests that any node has sent before."""
        for entrance in self.entrances:
            for client in entrance.others:
                client.pipeline(BARRIER)

    def share_subscriptions(self):
        """PUBLISH counts the subscribers that its node knows of. PUBSUB asks the other nodes."""
        for entrance in self.entrances:
            for client in entrance.others:
                client.ask("PUBSUB", "NUMPAT")
