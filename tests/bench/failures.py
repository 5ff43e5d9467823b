"""BullMQ on six nodes in three zones, through partial failures.

Run by `scripts/bench failures`; not a test. Needs root, for network namespaces. Each fault gets a
new cluster. The rate is measured from 10 s after the fault began (15 s for flapping), and again
after the faulty nodes have been killed. A restart or burst is compared with the rate before it.
"""

import argparse
import sys
import time

from load import row
from cost import choices_of
from support.applications import outages

WINDOW_S = 5.0  # a whole period of the flapping node
REFERENCE_S = 2.5
KINDS = {kind.__name__: kind for kind in outages.OUTAGES}


def reference_rate(outage, application):
    """Jobs per second with the faulty nodes dead."""
    cluster = outage.cluster
    for node in outage.sick:
        node.kill()
    cluster.wait(lambda: all(cluster.all_say(node.name, "DOWN") for node in outage.sick),
                 "they are down", outages.RECOVERY_S)
    resumed = application.counters()["run"] + outages.WARM_UP_JOBS
    cluster.wait(lambda: application.counters()["run"] >= resumed, "jobs run", outages.RECOVERY_S)
    return application.jobs_per_s(lambda: time.sleep(REFERENCE_S))


def measure(outage, application):
    """Returns the cells of the outage's row."""
    before = None if outage.sick else reference_rate(outage, application)
    begin = time.time()
    with outage.injected() as injection:
        if outage.sick:
            time.sleep(outages.RECOVERY_S)
            rate = application.jobs_per_s(lambda: time.sleep(WINDOW_S))
        else:
            rate = application.jobs_per_s(injection.result)
        counters = application.counters()
    reference = reference_rate(outage, application) if outage.sick else before
    last_error_s = counters["last_error_ms"] / 1000 - begin
    return (counters["errors"], f"{last_error_s:.1f} s" if counters["errors"] else "-",
            f"{counters['longest_pause_ms'] / 1000:.1f} s", f"{rate:.0f}",
            f"{100 * rate / reference:.0f} %" if reference else "-")


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench failures", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--faults", type=choices_of(KINDS), default=",".join(KINDS),
                        help="comma-separated (%(default)s)")
    options = parser.parse_args()
    if reason := outages.why_not():
        return f"nothing was measured: {reason}"
    columns = ("Fault", "Errors", "Last error after", "Longest pause", "Jobs/s",
               "Of the rate with the faulty nodes dead")
    row(*columns)
    row(*["---"] * len(columns))
    status = 0
    for kind in options.faults:
        try:
            with outages.staged(kind) as (outage, application):
                row(kind.title, *measure(outage, application))
        except AssertionError as error:
            print(f"{kind.__name__} was not measured: {error}", file=sys.stderr)
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
