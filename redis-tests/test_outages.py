"""BullMQ runs every job exactly once through each outage of outages.py."""

import time

import pytest

import outages
from cluster import HARD_LIMIT_S
from harness import quoris_is_oracle

MORE_JOBS = 300


@pytest.mark.parametrize("kind", outages.OUTAGES)
def test_every_job_runs_once(kind):
    if reason := "Redis has no such cluster" if quoris_is_oracle() else outages.why_not():
        pytest.skip(reason)
    with outages.staged(kind) as (outage, application):
        def wait(holds, what):
            outage.cluster.wait(holds, what, HARD_LIMIT_S, between_s=0.1)

        with outage.injected() as injection:
            if outage.sick:
                time.sleep(outage.recovery_s)  # the duration of the fault before it is judged
            else:
                injection.result()
            recovered = application.counters()
            wait(lambda: application.counters()["run"] >= recovered["run"] + MORE_JOBS, "jobs run")
            added = application.counters("stop")["added"]
            queue = outage.entry_nodes()[0]
            wait(lambda: queue.ask("ZCARD", "bull:outage:completed") == added, "all are completed")
        counters = application.counters()
        assert (counters["run"], counters["repeated"]) == (added, 0), counters
        assert counters["errors"] == (recovered["errors"] if outage.sick else 0), counters
