"""Judges what concurrent clients were told about one key: does any order explain all answers?

Each operation must have taken effect at one moment between its call and its answer, and each answer
must be what a single Redis would have said at that moment (Herlihy and Wing 1990). The search goes
through the calls and answers by time, and keeps each value that the key may have had, together with
the operations that have taken effect and are still to be answered (after Lowe 2017, "Testing for
linearizability"). It puts an operation into the order only when an answer asks for it, so its cost
grows with the operations under way at once, not with the history.

Commands: GET, SET, DEL on texts; RPUSH, LRANGE 0 -1 on lists. Values are written once.
"""

import collections
import dataclasses
import math

NEVER = math.inf


@dataclasses.dataclass(eq=False)
class Operation:
    """What one client did. `end` is NEVER if the answer is not known: then it may take effect at
    any time from `begin` on, or not at all. What was surely refused is no operation."""

    who: str
    words: tuple
    begin: float
    end: float = NEVER
    reply: object = None

    @property
    def is_optional(self):
        return self.end == NEVER

    @property
    def is_read(self):
        """It changed nothing: nor did a DEL that found nothing."""
        return self.words[0] in ("GET", "LRANGE") or self.words[0] == "DEL" and self.reply == 0

    def __str__(self):
        answer = "no answer" if self.is_optional else f"{self.end:.4f} {self.reply!r}"
        return f"{self.begin:.4f} {self.who}: {' '.join(map(str, self.words))} -> {answer}"


def run(value, words):
    """The answer of a single Redis whose key has that value, and the value afterwards."""
    command = words[0]
    if command == "GET":
        return value, value
    if command == "SET":
        return "OK", words[2]
    if command == "DEL":
        return int(value is not None), None
    if command == "RPUSH":
        value = (value or ()) + (words[2],)
        return len(value), value
    if command == "LRANGE":
        return list(value or ()), value
    raise ValueError(f"no model of {command}")


class Moments:
    """Sets of possible moments: the key's value, and which open operations have taken effect.

    One that has used up more optional operations than another, and is the same otherwise, explains
    nothing that the other one doesn't: it is left out.
    """

    def __init__(self):
        self.least = collections.defaultdict(list)

    def add(self, value, done):
        """False if it is known, or no better than one that is."""
        optional = frozenset(operation for operation in done if operation.is_optional)
        known = self.least[value, done - optional]
        if any(other <= optional for other in known):
            return False
        known[:] = [other for other in known if not optional <= other] + [optional]
        return True

    def __iter__(self):
        for (value, required), known in self.least.items():
            for optional in known:
                yield value, required | optional


def moments_after(answered, before, under_way):
    """The moments in which that operation has taken effect, reached from those before."""
    after, seen = Moments(), Moments()
    steps = collections.deque(before)
    while steps:
        value, done = steps.popleft()
        # A read that fits takes effect at once: it changes nothing.
        done |= {operation for operation in under_way
                 if operation.is_read and run(value, operation.words)[0] == operation.reply}
        if answered in done:
            after.add(value, done - {answered})
        elif seen.add(value, done):
            for operation in next_writes(under_way, done):
                reply, changed = run(value, operation.words)
                if operation.reply in (reply, None):
                    steps.append((changed, done | {operation}))
    return list(after)


def next_writes(under_way, done):
    """Of those that are alike only the one that is answered first: any other can wait longer."""
    first = {}
    for operation in under_way:
        if operation not in done and not operation.is_read:
            alike = first.setdefault((operation.words, operation.reply), operation)
            if operation.end < alike.end:
                first[operation.words, operation.reply] = operation
    return first.values()


def simplified(operations):
    """Pairs of an operation and what the search needs to know of it; none if it needs nothing.

    REQUIRES: of a list, a read that began after the last push was answered.
    """
    shown = {operation.reply for operation in operations if operation.words[0] == "GET"}
    places = {element: place for operation in operations if operation.words[0] == "LRANGE"
              for place, element in enumerate(operation.reply or (), 1)}
    for operation in operations:
        command, *rest = operation.words
        simple = operation
        if command == "SET" and rest[1] not in shown:
            # Values that nobody has read are all alike.
            simple = dataclasses.replace(operation, words=("SET", rest[0], "unread"))
        elif operation.is_optional and command == "RPUSH":
            # The place of its element is as good as an answer.
            simple = dataclasses.replace(operation, reply=places.get(rest[1]))
        if operation.is_optional and (operation.is_read or
                                      command == "RPUSH" and simple.reply is None):
            continue  # it changed nothing, or nothing that anybody saw
        yield operation, simple


def unexplained(operations):
    """The first operation on the key whose answer no order explains; None: all is well."""
    pairs = list(simplified(operations))
    # What happens at the same time may have overlapped: calls go first.
    events = sorted([(operation.begin, 0, number) for number, (operation, _) in enumerate(pairs)] +
                    [(operation.end, 1, number) for number, (operation, _) in enumerate(pairs)
                     if not operation.is_optional])
    moments, under_way = [(None, frozenset())], []
    for _, is_answer, number in events:
        operation, simple = pairs[number]
        if not is_answer:
            under_way.append(simple)
            continue
        moments = moments_after(simple, moments, under_way)
        if not moments:
            return operation
        under_way.remove(simple)
    return None
