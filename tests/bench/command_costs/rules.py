"""Judges measured costs. README.md states the rules."""

import collections
import statistics

from command_costs.table import GROWTH

LIMITS = {"node": 2, "cluster": 4}  # multiples of Redis's CPU time
GROWTH_LIMIT = 3  # a multiple of Redis's growth, or of the declared growth
REGRESSION_LIMIT = 1.5  # a multiple of the previous release's CPU time
MEASUREMENTS = 5
# The tag of all rows in a run without Redis, because most of them declare no growth.
REGRESSIONS_ONLY = "regressions-only"

# A measurement maps names to Costs, in microseconds: "redis", and for each shape (a key of LIMITS)
# "<shape>", "previous <shape>" and "write <shape>". Any of them may be missing.
Costs = collections.namedtuple("Costs", "usual large")


def ratios(costs, reference):
    return Costs(costs.usual / reference.usual, costs.large / reference.large)


def multiples(costs, reference):
    """Growth counts only if it ends above the reference."""
    usual, large = ratios(costs, reference)
    return {"usual": usual, "large": large} | ({"growth": large / usual} if large > 1 else {})


def figures(row, measurement, shape):
    """The figures that a ceiling or a general limit applies to."""
    costs, redis = measurement[shape], measurement.get("redis")
    if REGRESSIONS_ONLY in row.tags:
        return {}
    if redis is None:
        return {"growth": costs.large / costs.usual / (GROWTH if "linear" in row.tags else 1)}
    return {} if shape == "cluster" and "all-nodes" in row.tags else multiples(costs, redis)


def general_limits(multiple):
    return {"usual": multiple, "large": multiple, "growth": GROWTH_LIMIT}


def above(found, limits):
    return {name for name, figure in found.items() if figure > limits[name]}


def shape_faults(row, measurement, shape, allow_write):
    limits = {name: row.ceilings.get((shape, name), limit)
              for name, limit in general_limits(LIMITS[shape]).items()}
    faults = above(figures(row, measurement, shape), limits)
    costs = measurement[shape]
    redis, write = measurement.get("redis"), measurement.get(f"write {shape}")
    if redis and write and allow_write:
        allowed = Costs(*(LIMITS[shape] * theirs + ours for theirs, ours in zip(redis, write)))
        faults &= above(multiples(costs, allowed), general_limits(1))
    if previous := measurement.get(f"previous {shape}"):
        faults |= {f"{size} regression" for size, ratio in ratios(costs, previous)._asdict().items()
                   if ratio > REGRESSION_LIMIT
                   and not (row.may_be_slower and (shape, size) in row.ceilings)}
    return faults


def lasting_faults(row, measurements, allow_write=True):
    """The limits that every measurement breaks, such as "node large" or "cluster growth"."""
    return set.intersection(*(
        {f"{shape} {fault}" for shape in LIMITS if shape in measurement
         for fault in shape_faults(row, measurement, shape, allow_write)}
        for measurement in measurements))


def is_excused(row, measurements):
    """Whether the row passes only because it has to write a large value."""
    return (not lasting_faults(row, measurements)
            and bool(lasting_faults(row, measurements, allow_write=False)))


def medians(measurements):
    return {name: Costs(*map(statistics.median, zip(*(each[name] for each in measurements))))
            for name in measurements[0]}
