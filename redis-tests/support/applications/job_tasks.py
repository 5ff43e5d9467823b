"""What the workers of the job tests run: they import it by its name."""

import os
import time


def add(*numbers):
    return sum(numbers)


def fail(reason):
    raise ValueError(reason)


def hold(path):
    """Goes on until the test has made the file; before that it says that it has begun."""
    note(path + ".begun")
    while not os.path.exists(path):
        time.sleep(0.01)
    return "held"


def fail_at_first(path):
    """Succeeds when the file is there, and makes it."""
    if not os.path.exists(path):
        note(path)
        raise ValueError("not yet")
    return "at last"


def record_run(number):
    with open(os.environ["RUNS"], "a", encoding="ascii") as runs:
        runs.write(f"{number}\n")


def note(path):
    with open(path, "w", encoding="ascii"):
        pass
