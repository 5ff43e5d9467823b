"""Celery's application and producer with default settings, for job_applications.py."""

import os
import sys
import time

import celery

from support.applications import job_tasks

app = celery.Celery("numbers", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
record_run = app.task(job_tasks.record_run)

if __name__ == "__main__":
    results = []
    for line in sys.stdin:
        results.append(record_run.delay(int(line)))
        print(line, end="", flush=True)
    # get() would take a second for each result that has already arrived.
    for result in results:
        while not result.successful():
            time.sleep(0.02)
