"""Expands the steps of a row into RESP requests."""

import functools
import random
import re

from support.resp import encode

REPEAT = re.compile(r"<<(.*?)>>")
VARIABLE = re.compile(r"@([a-z])")
WORD = re.compile(r"`[^`]*`|'[^']*'|\S+")
STRIDE = 104_729  # a prime above all sizes, so its multiples visit each index once


@functools.cache
def filler(size):
    """Hexadecimal digits, which compress about as well as typical data."""
    return random.Random(size).randbytes(size // 2 + 1).hex()[:size]


VARIABLES = {
    "n": lambda size, _: size,
    "h": lambda size, _: size // 2,
    "e": lambda size, _: size // 2 + 49,
    "v": lambda size, _: filler(size),
    "i": lambda _, index: index,
    "r": lambda size, index: (index + 1) * STRIDE % size,
    "x": lambda _, index: 8 + index * 389 % 997 / 1000,
    "y": lambda _, index: 47 + index * 631 % 991 / 1000,
    "j": lambda *_: "@j",  # replaced after encoding, by two digits
}


def substitute(text, size, index):
    return VARIABLE.sub(lambda name: str(VARIABLES[name[1]](size, index)), text)


def words_of(step, size, index=0):
    """A word in backquotes keeps them."""
    text = REPEAT.sub(
        lambda part: " ".join(substitute(part[1], size, each) for each in range(size)), step)
    text = substitute(text, size, index).replace(r"\n", "\n")
    return [word.strip("'") for word in WORD.findall(text)]


@functools.lru_cache(maxsize=2048)
def fixed_request(step, size, index):
    if step.startswith("each: "):
        step = step.removeprefix("each: ")
        return b"".join(encode(words_of(step, size, each)) for each in range(size))
    return encode(words_of(step, size, index))


def request(step, size, index, client):
    """The bytes of a step. `client` answers the commands in backquotes."""
    if "`" not in step:
        return fixed_request(step, size, index if varies(step) else 0)
    words = []
    for word in words_of(step, size, index):
        reply = client.call(*words_of(word[1:-1], size)) if word.startswith("`") else word
        words += reply if isinstance(reply, list) else [reply]
    return encode(words)


@functools.cache
def varies(step):
    """Whether the step differs between operations."""
    return not step.startswith("each: ") and bool(re.search("@[rixy]", REPEAT.sub("", step)))
