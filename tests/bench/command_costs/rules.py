"""Judges measured costs. docs/performance.md states the rules."""

import collections
import statistics

from command_costs.table import GROWTH

LIMITS = {"node": 2, "cluster": 4}  # multiples of Redis's CPU time
GROWTH_LIMIT = 3  # a multiple of Redis's growth, or of the declared growth
REGRESSION_LIMIT = 1.5  # a multiple of the previous release's CPU time
MEASUREMENTS = 3

# A measurement maps names to Costs, in microseconds: "redis", and for each shape (a key of LIMITS)
# "<shape>", "previous <shape>" and "write <shape>". Any of them may be missing.
Costs = collections.namedtuple("Costs", "usual large")


def ratios(costs, reference):
    return Costs(costs.usual / reference.usual, costs.large / reference.large)


def sizes_above(costs, limit):
    return {size for size, cost in costs._asdict().items() if cost > limit}


def faults_beside_redis(costs, redis, limit):
    relative = ratios(costs, redis)
    faults = sizes_above(relative, limit)
    if relative.large > max(1, GROWTH_LIMIT * relative.usual):
        faults.add("growth")
    return faults


def faults_without_redis(costs, tags):
    declared = GROWTH if "linear" in tags else 1
    return {"growth"} if costs.large / costs.usual > GROWTH_LIMIT * declared else set()


def shape_faults(measurement, shape, tags, allow_write):
    costs, redis = measurement[shape], measurement.get("redis")
    if redis is None:
        faults = faults_without_redis(costs, tags)
    elif shape == "cluster" and "all-nodes" in tags:
        faults = set()
    else:
        faults = faults_beside_redis(costs, redis, LIMITS[shape])
        write = measurement.get(f"write {shape}")
        if write and allow_write:
            allowed = Costs(*(LIMITS[shape] * theirs + ours for theirs, ours in zip(redis, write)))
            faults &= faults_beside_redis(costs, allowed, 1)
    if previous := measurement.get(f"previous {shape}"):
        slower = sizes_above(ratios(costs, previous), REGRESSION_LIMIT)
        faults |= {f"{size} regression" for size in slower}
    return faults


def lasting_faults(measurements, tags, allow_write=True):
    """The limits that every measurement breaks, such as "node large" or "cluster growth"."""
    return set.intersection(*(
        {f"{shape} {fault}" for shape in LIMITS if shape in measurement
         for fault in shape_faults(measurement, shape, tags, allow_write)}
        for measurement in measurements))


def is_excused(measurements, tags):
    """Whether the row passes only because it has to write a large value."""
    return (not lasting_faults(measurements, tags)
            and bool(lasting_faults(measurements, tags, allow_write=False)))


def medians(measurements):
    return {name: Costs(*map(statistics.median, zip(*(each[name] for each in measurements))))
            for name in measurements[0]}
