// Bull: jobs that are queued, delayed, repeated and tried again. See job.cjs.
"use strict";
const assert = require("node:assert/strict");
const Queue = require("bull");
const { addAllTheWhile, connection, ignoreErrors, run, until } = require("./job.cjs");

const TICKS = 5;

async function work(job) {
  if (job.data.fails) throw new Error("as it should");
  if (job.data.moody && job.attemptsMade < 2) throw new Error("not yet");
  return job.data.number ** 2;
}

run(async () => {
  const queue = new Queue("numbers", {
    redis: connection,
    // So soon a job is given to another worker if its own has lost its server.
    settings: {
      lockDuration: 3000, stalledInterval: 1000, maxStalledCount: 10,
      guardInterval: 500, retryProcessDelay: 100, drainDelay: 1,
    },
  });
  ignoreErrors(queue);
  queue.process(4, work);

  await queue.add({ number: 100 }, { jobId: "later", delay: 1500 });
  await queue.add({ fails: true }, { jobId: "fails", attempts: 2, backoff: 10 });
  await queue.add({ number: 200, moody: true }, { jobId: "moody", attempts: 3, backoff: 300 });
  await queue.add({ number: 1 }, { repeat: { every: 300, limit: TICKS } });
  // An id of its own: to add a job twice is to add it once.
  const count = await addAllTheWhile((number) => queue.add({ number }, { jobId: `n${number}` }));

  const finished = { waiting: 0, active: 0, completed: count + 2 + TICKS, failed: 1, delayed: 0 };
  await until("all jobs are finished", async () => {
    const { paused, ...counts } = await queue.getJobCounts();
    assert.deepEqual(counts, finished);
    return true;
  });
  for (const job of await queue.getCompleted()) {
    assert.equal(job.returnvalue, job.data.number ** 2, job.id);
  }
  const [failed] = await queue.getFailed();
  assert.equal(failed.failedReason, "as it should");
});
