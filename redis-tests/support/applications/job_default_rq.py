"""rq's producer with default settings, for job_applications.py."""

import os
import sys
import time

import redis
import rq

from support.applications import job_tasks

if __name__ == "__main__":
    queue = rq.Queue(connection=redis.from_url(os.environ["REDIS_URL"]))
    count = 0
    for count, line in enumerate(sys.stdin, 1):
        queue.enqueue(job_tasks.record_run, int(line))
        print(line, end="", flush=True)
    while len(queue.finished_job_registry) != count:
        time.sleep(0.02)
