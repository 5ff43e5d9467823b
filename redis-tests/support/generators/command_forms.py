"""Builds requests from the argument trees of COMMAND DOCS, with one argument made extreme."""

LARGE_NUMBERS = (20_000_000, 400_000_000, 4_000_000_000, 2**63 - 1)
REPEATS = 200
COUNTS = ("numkeys", "numfields", "numids")


def flags_of(argument):
    return argument.get("flags", ())


def all_in(arguments):
    for argument in arguments:
        yield argument
        yield from all_in(argument.get("arguments", ()))


def holds(argument, target):
    return any(each is target for each in all_in([argument]))


def words_of(arguments, usual, target=None, number=None, repeats=REPEATS):
    """The required arguments and the target, which is `number`, or without one is repeated.
    `usual(argument)` gives the other values."""
    words = []
    for argument in arguments:
        if "optional" in flags_of(argument) and not holds(argument, target):
            continue
        inner = argument.get("arguments", ())
        if argument["type"] == "oneof":
            inner = [next((each for each in inner if holds(each, target)), inner[0])]
        if inner or argument["type"] == "pure-token":
            values = words_of(inner, usual, target, number, repeats)
        elif argument is target and number is not None:
            values = [number]
        elif argument["name"] in COUNTS:
            following = arguments[arguments.index(argument) + 1]
            values = [repeats if following is target and number is None else 1]
        else:
            values = [usual(argument)]
        token = [argument["token"]] if "token" in argument else []
        times = repeats if argument is target and number is None else 1
        repeats_token = "multiple_token" in flags_of(argument)
        words += (token + values) * times if repeats_token else token + values * times
    return words


def extreme_forms(arguments, usual):
    """The plain form, each option, each number at large values, and each list at length."""
    yield words_of(arguments, usual)
    for target in all_in(arguments):
        if target["type"] in ("integer", "double", "unix-time"):
            for number in (*LARGE_NUMBERS, *(-number for number in LARGE_NUMBERS)):
                yield words_of(arguments, usual, target, number)
        elif "token" in target or "optional" in flags_of(target):
            yield words_of(arguments, usual, target, usual(target))
        if "multiple" in flags_of(target):
            yield words_of(arguments, usual, target)
