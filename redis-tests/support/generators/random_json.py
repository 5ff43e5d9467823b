"""Random JSON documents, paths and commands from a seed, with the replies of json_model.py."""

import random
import re

from support.generators import json_model as model
from support.generators.json_model import NUMBERS, Error, Model, Path, keys_in, text_of

KEYS = ("doc:a", "doc:b", "doc:c", "doc:d")
NAMES = ("a", "b", "c", "id", "tags", "x-y", "n:1", "0", "two words", "é", 'q"', "it's", "")
BARE_NAME = re.compile(r"[a-z][a-z0-9:-]*")
STRINGS = ("", "a", "ab", "b", "ñ€😀", 'quo"te\\', "line\n\t\x01\x7f", "x" * 70, "12")
INTEGERS = (0, 1, 2, 3, -1, 127, 128, -129, 65536, 2**31, -2**53 - 1, 2**63 - 1, -2**63)
DOUBLES = (0.5, 3.0, -2.25, 0.1, 1e-5, 1.5e-7, 1e15, 1e16, 1.5e300, 5e-324, 123456.789)
LITERALS = (0, 1, 2, 3, -1, 0.5, 3.0, "a", "ab", "", True, False, None)
PATTERNS = ("^a", "b$", "x+", "[0-9]")

# Each command with the type that it works on, and its share.
COMMANDS = {
    "SET": (None, 8), "MERGE": (dict, 3), "DEL": (None, 2), "CLEAR": (None, 1), "GET": (None, 6),
    "MGET": (None, 1), "TYPE": (None, 1), "RESP": (None, 1), "TOGGLE": (bool, 2),
    "NUMINCRBY": (int, 3), "NUMMULTBY": (float, 2), "STRLEN": (str, 1), "STRAPPEND": (str, 2),
    "OBJKEYS": (dict, 1), "OBJLEN": (dict, 1), "ARRAPPEND": (list, 3), "ARRINSERT": (list, 3),
    "ARRPOP": (list, 2), "ARRTRIM": (list, 1), "ARRLEN": (list, 1), "ARRINDEX": (list, 2),
}
# Their result depends on the order of the changes if one match lies inside another one.
ORDER_MATTERS = ("MERGE", "ARRINSERT", "ARRPOP", "ARRTRIM")


class RandomJson:
    """`width` is the length of the long arrays, objects and strings in a document; 0: none."""

    def __init__(self, seed, protocol, width=0):
        self.rng = random.Random(seed)
        self.model = Model(protocol)
        self.width = width

    def chance(self, probability):
        return self.rng.random() < probability

    def scalar(self):
        return self.rng.choice(self.rng.choice((STRINGS, INTEGERS, DOUBLES, LITERALS)))

    def value(self, depth=2):
        count = self.rng.randrange(5)
        if depth == 0 or self.chance(0.35):
            return self.scalar()
        if self.chance(0.5):
            return [self.value(depth - 1) for _ in range(count)]
        return {self.rng.choice(NAMES): self.value(depth - 1) for _ in range(count)}

    def long_value(self):
        numbers = range(self.rng.randrange(self.width // 2, self.width))
        return self.rng.choice((
            lambda: [n * n - 500 for n in numbers],
            lambda: [n / 8 for n in numbers],
            lambda: [self.value(1) for _ in numbers],
            lambda: [{"id": n, "a": self.scalar()} for n in numbers[::2]],
            lambda: {f"m{n}": self.value(1) for n in numbers},
            lambda: {"a": ["long é " * 2 * len(numbers), {"b": list(numbers)}]},
        ))()

    def document(self):
        if not self.width and self.chance(0.1):
            return self.value()
        document = {name: self.value(3) for name in self.rng.sample(NAMES, 5)}
        if self.width:
            document.update({name: self.long_value() for name in self.rng.sample(NAMES, 3)})
        return document

    # --- paths -----------------------------------------------------------------------------------

    def quoted(self, name):
        quote = self.rng.choice("'\"")
        return quote + name.replace(quote, "\\" + quote) + quote

    def member_text(self, name):
        is_bare = BARE_NAME.fullmatch(name) and self.chance(0.8)
        return f".{name}" if is_bare else f"[{self.quoted(name)}]"

    def name_in(self, value):
        is_known = isinstance(value, dict) and value and self.chance(0.85)
        return self.rng.choice(list(value) if is_known else NAMES)

    def index_in(self, value):
        length = len(value) if isinstance(value, list) else 2
        return self.rng.randint(-length - 1, length + 1)

    def term(self, sample):
        """The text and the function of `@`, `@.*`, `@.name` or `$.name`."""
        if self.chance(0.15):
            return "@.*", lambda *at: model.matched_values([model.children], *at)
        if not isinstance(sample, dict) and self.chance(0.8):
            return "@", lambda value, _root: [value]
        name = self.name_in(sample)
        text, steps = self.member_text(name), [model.members(name)]
        if self.chance(0.1):
            return "$" + text, lambda _value, root: model.matched_values(steps, root, root)
        return "@" + text, lambda value, root: model.matched_values(steps, value, root)

    def condition(self, sample, depth=2):
        if depth and self.chance(0.25):
            (one, first), (other, second) = (self.condition(sample, depth - 1) for _ in range(2))
            word, combine = self.rng.choice((("&&", all), ("||", any)))
            return f"({one} {word} {other})", lambda *at: combine((first(*at), second(*at)))
        text, term = self.term(sample)
        if text != "@" and self.chance(0.15):
            return text, lambda *at: bool(term(*at))
        operator = self.rng.choice(("==", "!=", "<", "<=", ">", ">=", "=~"))
        literals = LITERALS if operator in ("==", "!=") else LITERALS[:-3]
        literal = self.rng.choice(PATTERNS if operator == "=~" else literals)
        space = self.rng.choice(("", " "))
        return (space.join((text, operator, text_of(literal))),
                lambda *at: model.compare_any(term(*at), operator, literal))

    def single_step(self, value):
        """Text, steps, and the name or index."""
        if isinstance(value, list) == self.chance(0.95):
            index = self.index_in(value)
            return f"[{index}]", [model.elements(index)], index
        name = self.name_in(value)
        return self.member_text(name), [model.members(name)], name

    def multiple_step(self, value):
        """Text and steps."""
        kind = self.rng.choice(("all", "descent", "filter", "filter", "union", "slice"))
        if kind == "all":
            return self.rng.choice((".*", "[*]")), [model.children]
        if kind == "descent":
            name = self.rng.choice(NAMES[:5])
            return self.rng.choice(((f"..{name}", [model.descendants, model.members(name)]),
                                    ("..[0]", [model.descendants, model.elements(0)]),
                                    ("..*", [model.descendants, model.children])))
        if kind == "filter":
            text, holds = self.condition(next((value[key] for key in keys_in(value)), value))
            return f"[?({text})]", [model.filtered(holds)]
        if not isinstance(value, list):
            names = self.name_in(value), self.name_in(value)
            return f"[{','.join(map(self.quoted, names))}]", [model.members(*names)]
        indexes = [self.index_in(value), self.index_in(value)]
        if kind == "union":
            return f"[{indexes[0]},{indexes[1]}]", [model.elements(*indexes)]
        bounds = [None if self.chance(0.3) else index for index in indexes]
        bounds += [self.rng.randint(1, 3)] if self.chance(0.3) else []
        text = ":".join("" if bound is None else str(bound) for bound in bounds)
        return f"[{text}]", [model.sliced(*bounds)]

    def path(self, key):
        """Mostly one that matches something."""
        root = value = self.model.documents.get(key)
        text, steps, last, is_single = "", [], None, True
        for _ in range(self.rng.choice((0, 1, 1, 1, 1, 2, 2, 2, 2, 2, 3, 3, 3, 4))):
            if self.chance(0.7):
                more_text, more, last = self.single_step(value)
            else:
                (more_text, more), is_single = self.multiple_step(value), False
            text, steps = text + more_text, steps + more
            found = model.select(more, value, root)
            value = model.at(value, self.rng.choice(found)) if found else None
            if not isinstance(value, (list, dict)) and self.chance(0.9):
                break
        if self.chance(0.7):
            text = "$" + text
        elif re.match(r"\.[a-z]", text) and self.chance(0.5):
            text = text[1:]
        return Path(text or ".", tuple(steps), last if is_single else None)

    def path_for(self, name, key):
        kind = COMMANDS[name][0]
        kinds = NUMBERS if kind in NUMBERS else (kind,)
        while True:
            path = self.path(key)
            if key not in self.model.documents:
                return path
            places = self.model.find(key, path)
            if name not in ("GET", "MGET", "TYPE", "DEL") and len(set(places)) < len(places):
                continue
            if name in ORDER_MATTERS and len(model.outermost(places)) < len(places):
                continue
            if name in ("SET", "DEL", "CLEAR", "MERGE") and not path.steps and self.chance(0.8):
                continue
            found = (type(value) for value in self.model.values(key, path))
            if kind is None or any(each in kinds for each in found) or self.chance(0.05):
                return path

    # --- commands --------------------------------------------------------------------------------

    def arguments(self, name, key, path):
        """What follows the path."""
        matches = self.model.values(key, path) if key in self.model.documents else []
        first = matches[0] if matches else None
        values = [self.value() for _ in range(self.rng.randint(1, 3))]
        if self.width and len(matches) == 1 and self.chance(0.1):
            values[0] = self.long_value()
        indexes = [self.index_in(first), self.index_in(first)]
        if name == "GET":
            other = self.path(key)
            return [other] if other.text != path.text and self.chance(0.2) else []
        if name == "SET":
            conditions = ("XX",) if path.last is None and path.steps else ("NX", "XX")
            return [values[0], *([self.rng.choice(conditions)] if self.chance(0.2) else [])]
        if name == "ARRINDEX":
            wanted = self.rng.choice(first) if isinstance(first, list) and first else values[0]
            return [wanted, *indexes[:self.rng.randrange(3)]]
        operand = self.rng.choice((1, 2, -3, 1000, 0.5, 2.0, -1.5e100))
        patch = {self.name_in(first): None, self.name_in(first): values[0]}
        return {"MERGE": [patch if self.chance(0.8) else values[0]], "NUMINCRBY": [operand],
                "NUMMULTBY": [operand], "STRAPPEND": [self.rng.choice(STRINGS)],
                "ARRAPPEND": values, "ARRINSERT": [indexes[0], *values], "ARRTRIM": indexes,
                "ARRPOP": indexes[:self.rng.randrange(2)]}.get(name, [])

    def step(self):
        """Runs one command in the model. Returns its words and the expected reply."""
        key = self.rng.choice(KEYS)
        name, = self.rng.choices(list(COMMANDS), [share for _, share in COMMANDS.values()])
        if self.chance(0.02 if len(keys_in(self.model.documents.get(key))) > 2 else 0.4):
            name, path, rest = "SET", Path("$"), [self.document()]
        else:
            path = self.path_for(name, key)
            rest = self.arguments(name, key, path)
        keys = self.rng.sample(KEYS, 3) if name == "MGET" else [key]
        words = [each.text if isinstance(each, Path) else each if each in ("NX", "XX")
                 else text_of(each) for each in (path, *rest)]
        try:
            method = getattr(self.model, "forget" if name == "DEL" else name.lower())
            expected = method(*keys, path, *rest)
        except Error as error:
            expected = error
        return (f"JSON.{name}", *keys, *words), expected

    def expected_documents(self):
        return self.model.mget(*KEYS, Path("."))
