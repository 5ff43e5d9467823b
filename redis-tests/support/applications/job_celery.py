"""Celery's tasks for its worker in test_jobs.py; CELERY_BROKER_URL says where the broker is."""

import celery

from support.applications import job_tasks

# What a worker has taken and not confirmed in this time is given out again.
VISIBILITY_S = 5


def make_app(url=None):
    app = celery.Celery("jobs", broker=url, backend=url)
    options = {"master_name": "mymaster", "visibility_timeout": VISIBILITY_S}
    app.conf.update(broker_transport_options=options, result_backend_transport_options=options)
    return app


app = make_app()
for task in (job_tasks.add, job_tasks.fail, job_tasks.hold):
    app.task(task, name=task.__name__)


@app.task(bind=True, name="moody", max_retries=2)
def moody(self):
    if self.request.retries < 2:
        raise self.retry(countdown=0.1)
    return "at last"
