"""Random commands that a cluster answers as a single server does."""

from support.generators.random_commands import Words

# Settings and replicas belong to a node, SWAPDB is atomic only per partition, and SCAN ends only
# after it has visited each partition.
LEFT_OUT = {b"CONFIG", b"WAIT", b"SWAPDB", b"SCAN"}
INT64_MIN = b"-9223372036854775808"


class ClusterWords(Words):
    def command(self):
        while True:
            command = super().command()
            overflows_in_redis = command.name == b"BITFIELD" and INT64_MIN in command.words
            if command.name not in LEFT_OUT and not overflows_in_redis:
                return command

    def wait(self):
        """One waiter and one command: a cluster serves waiters after the reply, not before it."""
        wait = super().wait()
        wait.waiters = wait.waiters[:1]
        wait.actor = [one for one in wait.actor if one.name not in {b"MULTI", *LEFT_OUT}][:1]
        return wait
