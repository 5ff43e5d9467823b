"""CPU time of every data command, beside Redis and the previous release.

Run by `scripts/bench costs`; not a test. Each row runs at a usual size and at ten times that, and
each pair of columns shows these two. A row fails if it breaks the same limit in every measurement:
twice Redis's CPU time on a node, four times in a cluster, three times Redis's growth, or 1.5 times
the previous release's CPU time. In tests/bench/command_costs/ceilings.txt, accepted rows have their
own values for the first three. The README.md beside it has the method and the exceptions.

With --slow-disk it counts instead the fsyncs and the round trips that each row waits for.
"""

import argparse
import collections
import contextlib
import dataclasses
import itertools
import os
import re
import resource
import subprocess
import sys

from bench_peers import start_peer
from command_costs import rules, table, waits
from command_costs.measurement import Side, warm_free_pages
from command_costs.report import Report
from cost import choices_of, positive, start_cluster
from support.harness import QUORIS, ROOT, Server, need_quoris
from support.resp import Refused

NO_COMPACTION = ("--save", "", "--auto-aof-rewrite-percentage", "0")
LOGGED = ("--appendonly", "yes", "--appendfsync", "everysec", *NO_COMPACTION)
SIDES = ("redis", "node", "cluster", "previous")
FIRST_SAMPLES, LATER_SAMPLES = 2, 4


def build_previous_release():
    script = os.path.join(ROOT, "scripts/older-release")
    subprocess.run([script, "--optimized", table.PREVIOUS_RELEASE], stdout=sys.stderr, check=True)
    program = os.path.join(ROOT, f"build/older/quoris-{table.PREVIOUS_RELEASE}-optimized")
    if not os.path.exists(program):
        sys.exit("Name a binary with --previous, or leave that side out with --sides.")
    return program


def start_sides(stack, options):
    def alone(server):
        stack.callback(server.stop)
        return Side([server])

    sides = {"redis": alone(start_peer(*LOGGED))} if "redis" in options.sides else {}
    binaries = {"": QUORIS}
    if "previous" in options.sides:
        binaries["previous "] = options.previous
    for prefix, binary in binaries.items():
        if "node" in options.sides:
            sides[prefix + "node"] = alone(Server(binary, *LOGGED))
        if "cluster" in options.sides:
            cluster = start_cluster(stack, binary, 3, *NO_COMPACTION)
            sides[prefix + "cluster"] = Side(cluster.primary_first())
    # Two processors of a virtual machine can differ twofold for seconds, so all sides use one.
    processor = {min(os.sched_getaffinity(0))}
    for side in sides.values():
        stack.callback(side.close)
        os.sched_setaffinity(side.servers[0].pid, processor)
    return sides


def next_sample(series):
    warm_free_pages()
    return next(series)


def cheapest(series, samples):
    """The lowest cost in each series. They take turns, so that all see the same noise."""
    rounds = [{name: next_sample(each) for name, each in series.items()} for _ in range(samples)]
    return {name: min(costs[name] for costs in rounds) for name in series}


def measure_row(row, sides, samples):
    """The costs at the size that the sides have loaded."""
    try:
        costs = cheapest({name: side.samples_us(row) for name, side in sides.items()}, samples)
        if "creates" in row.tags:
            costs |= cheapest({f"write {name}": side.write_samples_us()
                               for name, side in sides.items() if name in rules.LIMITS}, samples)
        return costs
    except Refused as error:
        sys.exit(f"{row}: {error}")


def measure(rows, sides, samples):
    """Yields each row with one measurement on fresh data."""
    for dataset, group in itertools.groupby(rows, lambda row: row.dataset):
        costs = {row: collections.defaultdict(list) for row in group}
        able = {row: {name: side for name, side in sides.items()
                      if name in rules.LIMITS or table.commands_of(row) <= side.commands}
                for row in costs}
        for size in (dataset.size, dataset.size * table.GROWTH):
            for name in {name for names in able.values() for name in names}:
                sides[name].load(dataset, size)
            for row, of_row in costs.items():
                for name, cost in measure_row(row, able[row], samples).items():
                    of_row[name].append(cost)
        for row, of_row in costs.items():
            yield row, {name: rules.Costs(*pair) for name, pair in of_row.items()}


def run(options):
    """Measures all rows, then the suspects again. Returns the rows that failed each time."""
    rows, results = options.rows, collections.defaultdict(list)
    for number in range(1, options.measurements + 1):
        samples = FIRST_SAMPLES if number == 1 else LATER_SAMPLES
        # New servers each time: a process's heap and hash seed would bias all measurements alike.
        with contextlib.ExitStack() as stack:
            sides = start_sides(stack, options)
            report = Report(sides)
            report.heading(f"Measurement {number}")
            for row, measurement in measure(rows, sides, samples):
                results[row].append(measurement)
                report.line(row, results[row])
        rows = [row for row in rows if rules.lasting_faults(row, results[row])]
        if not rows:
            break
    report.summary(results, rows)
    return rows


def parse_options():
    parser = argparse.ArgumentParser(prog="scripts/bench costs", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", metavar="REGEX", type=re.compile, default="",
                        help="only rows whose printed name matches, such as 'hash.*HSCAN'")
    parser.add_argument("--sides", type=choices_of({side: side for side in SIDES}),
                        default=",".join(SIDES), help="comma-separated (%(default)s)")
    parser.add_argument("--previous", metavar="PROGRAM", type=os.path.abspath,
                        help=f"the Quoris binary to compare with (builds {table.PREVIOUS_RELEASE})")
    parser.add_argument("--measurements", type=positive(int), default=rules.MEASUREMENTS,
                        help="how often a row must break a limit to fail (%(default)s)")
    parser.add_argument("--slow-disk", metavar="MS", type=positive(int), nargs="?", const=10,
                        help="count waits, with this even time for an fsync or a round trip "
                             "(%(const)s); a busy machine needs more")
    parser.add_argument("--all", action="store_true",
                        help="with --slow-disk, also print the rows that wait no longer than a SET")
    parser.add_argument("--list", action="store_true", help="print the rows and run nothing")
    options = parser.parse_args()
    options.rows = [row for row in table.all_rows() if options.rows.search(str(row))]
    if not options.rows:
        parser.error("no row matches")
    if options.slow_disk and options.slow_disk % 2:
        parser.error("--slow-disk must be even, because FAULT delays by whole milliseconds")
    if not set(options.sides) & set(rules.LIMITS):
        parser.error("--sides needs node or cluster")
    if "redis" not in options.sides:
        options.rows = [dataclasses.replace(row, tags=row.tags | {rules.REGRESSIONS_ONLY})
                        for row in options.rows]
    return options


def main(options):
    if options.list:
        print(*options.rows, sep="\n")
        return 0
    need_quoris()
    if options.slow_disk:
        waits.run(options.rows, options.slow_disk, options.all)
        return 0
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    if "previous" in options.sides and not options.previous:
        options.previous = build_previous_release()
    return 1 if run(options) else 0


if __name__ == "__main__":
    sys.exit(main(parse_options()))
