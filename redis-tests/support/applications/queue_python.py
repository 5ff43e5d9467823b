"""The application of queue_load.py. Its first argument is `redis-py`, `manual` for that library
with the options of the example in docs/clients.md, or `plain` for no library."""

import functools
import itertools
import os
import pathlib
import re
import select
import sys
import threading
import time

from support.harness import ROOT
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
    producer, consumer = (PlainConnection(mode, addresses) for _ in range(2))

    def push(keys, number, is_transaction=False):
        commands = [("RPUSH", key, number) for key in keys]
        producer.run([("MULTI",), *commands, ("EXEC",)] if is_transaction else commands)
    return push, lambda key: consumer.run([("BLPOP", key, 1)]), (OSError, Closed, Refused)


def manuals_client(addresses):
    page = pathlib.Path(ROOT, "docs/clients.md").read_text(encoding="utf-8")
    example, names = re.search(r"```python\n(.*?)```", page, re.DOTALL)[1], {}
    exec(re.sub(r"\[\(.*\)\]", repr(addresses), example), names)
    return names["redis"]


def redis_py_calls(library, mode, addresses):
    import redis.sentinel
    if library == "manual":
        client = manuals_client(addresses)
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
        return pipeline.execute()
    return push, lambda key: client.blpop(key, 1), redis.RedisError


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
    places = [(host, int(port)) for host, port in (each.split(":") for each in addresses)]
    push, pop, errors = (plain_calls(mode, places) if library == "plain"
                         else redis_py_calls(library, mode, places))
    retry = functools.partial(until_done, errors)
    writes, jobs = f"{name}:writes", f"{name}:jobs"

    def produce():
        for number in itertools.count():
            if select.select([sys.stdin], [], [], PACE_S)[0]:
                return
            for keys in [[writes], [jobs]] if number % 3 == 0 else [[writes, jobs]]:
                retry(push, keys, number, number % 3 == 2)
            say(f"pushed {number}")

    producer = threading.Thread(target=produce, daemon=True)
    producer.start()
    while (job := retry(pop, jobs)) or producer.is_alive():
        if job:
            say(f"popped {int(job[1])}")


if __name__ == "__main__":
    main(*sys.argv[1:])
