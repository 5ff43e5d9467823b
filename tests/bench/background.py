"""Clients that run beside a benchmark, each in a thread."""

import collections
import contextlib
import threading


class Errors(collections.Counter):
    """Counts error replies by their text."""

    def pipeline(self, client, commands):
        replies = client.pipeline(commands)
        self.update(reply.raw.decode().strip() for reply in replies if reply.is_error)
        return replies


@contextlib.contextmanager
def repeating(action, pause_s):
    """Repeats `action` until the block ends, and then raises the exception that stopped it."""
    stop, raised = threading.Event(), []

    def run():
        try:
            while not stop.wait(pause_s):
                action()
        except Exception as error:
            raised.append(error)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    if raised:
        raise raised[0]
