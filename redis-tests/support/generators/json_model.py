"""A naive model of the JSON commands: documents are Python values, and paths are lists of steps.

A step is a function of (value, root) that yields the relative locations that it selects. A location
is a tuple of names and indexes. random_json.py builds the steps beside a path's text, so the model
has no parser.
"""

import copy
import decimal
import json
import math
import re
from typing import NamedTuple

INT64 = range(-2**63, 2**63)
TYPE_NAMES = {type(None): "null", bool: "boolean", int: "integer", float: "number", str: "string",
              list: "array", dict: "object"}
NUMBERS = (int, float)
NO_KEY = "ERR could not perform this operation on a key that doesn't exist"
NO_PATH = "ERR Path '.*' does not exist"


class Error(Exception):
    """An error reply; the argument is a regular expression for its text."""


class Double(NamedTuple):
    """A reply that is a double in RESP3, and its text in RESP2."""
    value: float


class Path(NamedTuple):
    text: str
    steps: tuple = ()
    last: object = None  # if each step is one name or index: the last of them

    @property
    def is_legacy(self):
        return self.text != "$" and self.text[:2] not in ("$.", "$[")


def double_text(number):
    if number == 0 or 1e-5 <= abs(number) < 1e16:
        text = format(decimal.Decimal(repr(number)), "f")
        return text if "." in text else text + ".0"
    digits, exponent = repr(number).split("e")
    return f"{digits}e{int(exponent)}"


def text_of(value):
    """Minified JSON."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{text_of(k)}:{text_of(v)}" for k, v in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(text_of, value)) + "]"
    if isinstance(value, str):
        return json.encoder.encode_basestring(value)
    if isinstance(value, float):
        return double_text(value)
    return str(value) if type(value) is int else json.dumps(value)


def is_same(one, other):
    """Unlike ==, this tells 1 from 1.0 and from true."""
    if type(one) is not type(other):
        return False
    if isinstance(one, dict):
        return one.keys() == other.keys() and all(is_same(one[k], other[k]) for k in one)
    if isinstance(one, list):
        return len(one) == len(other) and all(map(is_same, one, other))
    return one == other


# --- paths ---------------------------------------------------------------------------------------

def keys_in(value):
    return value if isinstance(value, dict) else range(len(value) if type(value) is list else 0)


def at(value, location):
    for key in location:
        value = value[key]
    return value


def select(steps, value, root):
    found = [()]
    for step in steps:
        found = [place + more for place in found for more in step(at(value, place), root)]
    return found


def children(value, _root):
    return [(key,) for key in keys_in(value)]


def descendants(value, root):
    """The value itself, then everything below it in document order."""
    yield ()
    for key in keys_in(value):
        yield from ((key, *rest) for rest in descendants(value[key], root))


def members(*names):
    return lambda value, _: [(name,) for name in names if type(value) is dict and name in value]


def from_end(index, length):
    return index if index >= 0 else max(index + length, 0)


def elements(*indexes):
    def step(value, _root):
        length = len(value) if isinstance(value, list) else 0
        return [(i,) for i in (from_end(index, length) for index in indexes) if i < length]
    return step


def sliced(*bounds):
    return lambda value, _: [(i,) for i in keys_in(value)[slice(*bounds)]] \
        if isinstance(value, list) else []


def filtered(holds):
    """A filter tests the children of a container."""
    def step(value, root):
        return [place for place in children(value, root) if holds(at(value, place), root)]
    return step


def matched_values(steps, value, root):
    return [at(value, place) for place in select(steps, value, root)]


def compare_any(values, operator, right):
    if operator == "!=":
        return not compare_any(values, "==", right)
    return any(compare(left, operator, right) for left in values)


def compare(left, operator, right):
    """Values of different types are unequal, and have no order."""
    if operator == "=~":
        return isinstance(left, str) and re.search(right, left) is not None
    if {type(left), type(right)} == set(NUMBERS):
        left, right = float(left), float(right)
    if type(left) is not type(right):
        return False
    if operator == "==":
        return left == right
    is_less = left < right if operator[0] == "<" else right < left
    return is_less or (operator[-1] == "=" and left == right)


def outermost(locations):
    """Without repeats, and without locations inside of another one."""
    known = dict.fromkeys(locations)
    return [place for place in known if not any(place[:n] in known for n in range(len(place)))]


# --- commands ------------------------------------------------------------------------------------

def merged(target, patch):
    """RFC 7396."""
    if not isinstance(patch, dict):
        return copy.deepcopy(patch)
    result = dict(target) if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merged(result.get(name), value)
    return result


def resp_of(value):
    if isinstance(value, dict):
        return [b"{", *(item for k, v in value.items() for item in (k.encode(), resp_of(v)))]
    if isinstance(value, list):
        return [b"[", *map(resp_of, value)]
    if isinstance(value, bool):
        return text_of(value).encode()
    if isinstance(value, str):
        return value.encode()
    return Double(value) if isinstance(value, float) else value


def calculated(number, operand, is_product):
    if float in (type(number), type(operand)):
        number, operand = float(number), float(operand)
    result = number * operand if is_product else number + operand
    if isinstance(result, int) and result not in INT64:
        raise Error("ERR numeric overflow")
    if not math.isfinite(result):
        raise Error(".*result is not a number")
    return result


def clamped(index, length):
    return max(min(from_end(index, length), length - 1), 0)


class Model:
    """A method per command, in lower case and without `JSON.`. It returns the reply as plain
    Python, or raises Error and changes nothing."""

    def __init__(self, protocol):
        self.protocol = protocol
        self.documents = {}

    def find(self, key, path):
        return select(path.steps, self.documents[key], self.documents[key])

    def values(self, key, path):
        return [at(self.documents[key], place) for place in self.find(key, path)]

    def put(self, key, place, value):
        *parent, last = (key, *place)
        at(self.documents, parent)[last] = value

    def require(self, key):
        if key not in self.documents:
            raise Error(NO_KEY)

    def selection(self, key, path, is_legacy):
        values = self.values(key, path)
        if is_legacy and not values:
            raise Error(NO_PATH)
        return values[0] if is_legacy else values

    def get(self, key, *paths):
        if key not in self.documents:
            return None
        is_legacy = all(path.is_legacy for path in paths)
        found = {path.text: self.selection(key, path, is_legacy) for path in paths}
        return text_of(found if len(paths) > 1 else found[paths[0].text]).encode()

    def mget(self, *keys_and_path):
        *keys, path = keys_and_path
        return [None if key not in self.documents or (path.is_legacy and not self.find(key, path))
                else self.get(key, path) for key in keys]

    def add(self, key, path, value):
        """For a path without a match."""
        if path.last is None:
            raise Error("Err.? wrong static path")
        if isinstance(path.last, int):
            raise Error("ERR array index out of range")
        parents = self.values(key, Path("$", path.steps[:-1]))
        if not parents or not isinstance(parents[0], dict):
            return None
        parents[0][path.last] = copy.deepcopy(value)
        return b"OK"

    def write(self, key, path, value, condition, combine):
        if key not in self.documents:
            if condition == "XX":
                return None
            if path.steps:
                raise Error("ERR new objects must be created at the root")
            self.documents[key] = copy.deepcopy(value)
            return b"OK"
        places = self.find(key, path)
        if condition == ("NX" if places else "XX"):
            return None
        if not places:
            return self.add(key, path, value)
        for place in outermost(places):
            self.put(key, place, combine(at(self.documents[key], place), value))
        return b"OK"

    def set(self, key, path, value, condition=None):
        return self.write(key, path, value, condition, lambda _, new: copy.deepcopy(new))

    def merge(self, key, path, patch):
        return self.write(key, path, patch, None, merged)

    def forget(self, key, path):
        places = outermost(self.find(key, path)) if key in self.documents else []
        # Siblings are all names or all indexes, so the locations have an order.
        for *parent, last in sorted(((key, *place) for place in places), reverse=True):
            del at(self.documents, parent)[last]
        return len(places)

    def clear(self, key, path):
        self.require(key)
        document = self.documents[key]
        places = outermost(place for place in self.find(key, path) if at(document, place)
                           and type(at(document, place)) in (dict, list, *NUMBERS))
        for place in places:
            value = at(document, place)
            self.put(key, place, 0 if isinstance(value, NUMBERS) else type(value)())
        return len(places)

    def type(self, key, path):
        names = None
        if key in self.documents:
            names = [TYPE_NAMES[type(value)].encode() for value in self.values(key, path)]
            names = next(iter(names), None) if path.is_legacy else names
        return [names] if self.protocol == 3 else names

    def resp(self, key, path):
        if key not in self.documents:
            return None
        found = self.selection(key, path, path.is_legacy)
        return resp_of(found) if path.is_legacy else list(map(resp_of, found))

    def read(self, key, path, kind, function, wrong_type, is_optional=False):
        """`is_optional`: a legacy path without a match is null, and no error."""
        if path.is_legacy and key not in self.documents:
            return None
        self.require(key)
        values = self.values(key, path)
        if not path.is_legacy:
            return [function(value) if type(value) is kind else None for value in values]
        if not values and is_optional:
            return None
        if not values or type(values[0]) is not kind:
            raise Error(wrong_type if values else NO_PATH)
        return function(values[0])

    def strlen(self, key, path):
        return self.read(key, path, str, lambda text: len(text.encode()), "WRONGTYPE .* string .*")

    def arrlen(self, key, path):
        return self.read(key, path, list, len, NO_PATH + " or not an array")

    def objlen(self, key, path):
        if key not in self.documents and not path.is_legacy:
            raise Error(NO_PATH + " or not an object")
        return self.read(key, path, dict, len, "WRONGTYPE .* object .*", is_optional=True)

    def objkeys(self, key, path):
        return self.read(key, path, dict, lambda names: [name.encode() for name in names],
                         NO_PATH + " or not an object", is_optional=True)

    def arrindex(self, key, path, wanted, start=0, stop=0):
        def index_in(items):
            end = from_end(stop, len(items)) if stop else len(items)
            return next((i for i in range(clamped(start, len(items)), min(end, len(items)))
                         if is_same(items[i], wanted)), -1)

        if key not in self.documents:
            raise Error(NO_PATH)
        return self.read(key, path, list, index_in, "WRONGTYPE .* array .*")

    def update(self, key, path, kinds, function, otherwise):
        """`function` returns the new value and the reply. Legacy paths get the last reply."""
        self.require(key)
        document = self.documents[key]
        places = self.find(key, path)
        results = {place: function(at(document, place)) for place in places
                   if type(at(document, place)) in kinds}
        if path.is_legacy and not results:
            raise Error(f"{NO_PATH} or {otherwise}")
        for place, (value, _) in results.items():
            if isinstance(value, list):
                at(document, place)[:] = value  # keeps the arrays inside, which may match too
            else:
                self.put(key, place, value)
        if path.is_legacy:
            return list(results.values())[-1][1]
        return [results[place][1] if place in results else None for place in places]

    def arithmetic(self, key, path, operand, is_product):
        if self.protocol == 3:
            path = Path("$", path.steps)
        results = self.update(key, path, NUMBERS,
                              lambda number: 2 * (calculated(number, operand, is_product),),
                              "does not contains a number")
        return list(map(resp_of, results)) if self.protocol == 3 else text_of(results).encode()

    def numincrby(self, key, path, operand):
        return self.arithmetic(key, path, operand, is_product=False)

    def nummultby(self, key, path, operand):
        return self.arithmetic(key, path, operand, is_product=True)

    def toggle(self, key, path):
        return self.update(key, path, (bool,), lambda flag: (
            not flag, resp_of(not flag) if path.is_legacy else int(not flag)), "not a bool")

    def strappend(self, key, path, suffix):
        return self.update(key, path, (str,), lambda text: (
            text + suffix, len((text + suffix).encode())), "not a string")

    def update_arrays(self, key, path, function):
        def with_length(items):
            result = function(items)
            return result, len(result)
        return self.update(key, path, (list,), with_length, "not an array")

    def arrappend(self, key, path, *values):
        return self.update_arrays(key, path, lambda items: items + copy.deepcopy(list(values)))

    def arrinsert(self, key, path, index, *values):
        def inserted(items):
            if abs(index) > len(items):
                raise Error("ERR index out of bounds")
            return items[:index] + copy.deepcopy(list(values)) + items[index:]
        return self.update_arrays(key, path, inserted)

    def arrtrim(self, key, path, start, stop):
        return self.update_arrays(key, path, lambda items: items[
            from_end(start, len(items)):clamped(stop, len(items)) + 1])

    def arrpop(self, key, path, index=-1):
        def popped(items):
            i = clamped(index, len(items))
            return items[:i] + items[i + 1:], text_of(items[i]).encode() if items else None
        return self.update(key, path, (list,), popped, "not an array")


def is_reply(expected, reply):
    """True if a Reply of resp.py is what the model has returned or raised."""
    if isinstance(expected, Error):
        return reply.is_error and re.fullmatch(expected.args[0], reply.value.decode(), re.DOTALL)
    if isinstance(expected, Double):
        return reply.kind in (b",", b"$") and float(reply.value) == expected.value
    if isinstance(expected, list):
        return (isinstance(reply.value, list) and len(reply.value) == len(expected)
                and all(map(is_reply, expected, reply.value)))
    return not reply.is_error and is_same(expected, reply.plain())
