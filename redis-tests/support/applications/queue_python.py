"""The application of queue_load.py. Its first argument is `redis-py`, or `plain` for no
library."""

import collections
import functools
import itertools
import os
import select
import sys
import threading
import time

from support.resp import Client, Closed, Refused

PACE_S = 0.02
RETRY_S = 0.01


class PlainConnection:
    """Has the calls of redis-py that the application needs, but neither timeouts nor backoff."""

    def __init__(self, mode, addresses):
        self.mode, self.addresses, self.client = mode, itertools.cycle(addresses), None

    def connect(self):
        client = Client(next(self.addresses))
        if self.mode == "direct":
            return client
        with client:
            master = client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        if not master:
            raise Refused("no master")
        return Client((master[0].decode(), int(master[1])))

    def run(self, commands):
        try:
            self.client = self.client or self.connect()
            replies = self.client.pipeline(commands)
            if errors := [reply.value for reply in replies if reply.is_error]:
                raise Refused(errors[0].decode())
            return replies[-1].plain()
        except (OSError, Closed, Refused):
            if self.client:
                self.client.close()
            self.client = None
            raise


def plain_calls(mode, addresses):
    producer = PlainConnection(mode, addresses)
    consumers = collections.defaultdict(lambda: PlainConnection(mode, addresses))

    def push(keys, number, is_transaction=False):
        commands = [("RPUSH", key, number) for key in keys]
        producer.run([("MULTI",), *commands, ("EXEC",)] if is_transaction else commands)

    def pop(key, timeout_s):
        return consumers[key].run([("BLPOP", key, timeout_s)])
    return push, pop, (OSError, Closed, Refused)


def follow_recipe():
    names = {}
    exec(os.environ["RECIPE"], names)
    return names["redis"]


def make_slow_calls(name):
    client, slow_s = follow_recipe(), int(os.environ["SLOW_S"])
    client.execute_command("BLPOP", f"{name}:none", slow_s)
    client.pipeline(transaction=False).incr(f"{name}:count").wait(9, slow_s * 1000).execute()


def redis_py_calls(mode, addresses):
    import redis.sentinel
    if mode == "recipe":
        client = follow_recipe()
    elif mode == "direct":
        client = redis.Redis(*addresses[0])
    else:
        client = redis.sentinel.Sentinel(addresses).master_for("mymaster")

    def push(keys, number, is_transaction=False):
        if len(keys) == 1:
            return client.rpush(keys[0], number)
        pipeline = client.pipeline(transaction=is_transaction)
        for key in keys:
            pipeline.rpush(key, number)
        try:
            return pipeline.execute()
        except redis.ConnectionError as error:
            raise redis.RedisError(f"in a pipeline of redis-py {redis.VERSION[0]}: {error}")
    return push, client.blpop, redis.RedisError


def say(line):
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def until_done(errors, call, *arguments):
    while True:
        try:
            return call(*arguments)
        except errors as error:
            say(f"error {error}")
            time.sleep(RETRY_S)


def main(library, name, mode, *addresses):
    if mode == "slow":
        return make_slow_calls(name)
    places = [(host, int(port)) for host, port in (each.split(":") for each in addresses)]
    push, pop, errors = (plain_calls if library == "plain" else redis_py_calls)(mode, places)
    retry = functools.partial(until_done, errors)
    writes, jobs = f"{name}:writes", f"{name}:jobs"

    def produce():
        for number in itertools.count():
            if select.select([sys.stdin], [], [], PACE_S)[0]:
                return
            for keys in [[writes], [jobs]] if number % 3 == 0 else [[writes, jobs]]:
                retry(push, keys, number, number % 3 == 2)
            say(f"pushed {number}")

    def await_rare_job():
        # The client without a library gives up on a reply that takes 20 s.
        while not (job := retry(pop, f"{name}:rare", 5 if library == "plain" else 0)):
            pass
        say(f"woken {int(job[1])}")

    if mode == "recipe":
        threading.Thread(target=await_rare_job, daemon=True).start()
    producer = threading.Thread(target=produce, daemon=True)
    producer.start()
    while (job := retry(pop, jobs, 1)) or producer.is_alive():
        if job:
            say(f"popped {int(job[1])}")


if __name__ == "__main__":
    main(*sys.argv[1:])
