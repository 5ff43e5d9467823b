// Bee-Queue: jobs that are queued, delayed and tried again. See job.cjs.
"use strict";
const assert = require("node:assert/strict");
const Queue = require("bee-queue");
const { addAllTheWhile, ignoreErrors, run, steadyPlace, until } = require("./job.cjs");

run(async () => {
  const results = new Map();
  const queue = new Queue("numbers", {
    redis: steadyPlace,
    activateDelayedJobs: true,
    delayedDebounce: 50,
    stallInterval: 1000,
  });
  ignoreErrors(queue);
  const tries = new Map();
  queue.process(4, async ({ id, data }) => {
    tries.set(id, (tries.get(id) ?? 0) + 1);
    if (data.fails) throw new Error("as it should");
    if (data.moody && tries.get(id) < 3) throw new Error("not yet");
    results.set(id, data.number ** 2);
  });
  queue.checkStalledJobs(1000).catch(() => {}); // later ones are emitted

  const add = (id, data, change = (job) => job) => change(queue.createJob(data).setId(id)).save();
  await add("later", { number: 100 }, (job) => job.delayUntil(Date.now() + 1500));
  await add("fails", { fails: true }, (job) => job.retries(1).backoff("fixed", 10));
  await add("moody", { number: 200, moody: true }, (job) => job.retries(2).backoff("fixed", 300));
  // An id of its own: to add a job twice is to add it once.
  const count = await addAllTheWhile((number) => add(`n${number}`, { number }));

  const finished = { waiting: 0, active: 0, succeeded: count + 2, failed: 1, delayed: 0 };
  await until("all jobs are finished", async () => {
    const { newestJob, ...counts } = await queue.checkHealth();
    assert.deepEqual(counts, finished);
    return true;
  });
  assert.equal(results.size, count + 2);
  assert.equal(results.get("later"), 10_000);
  assert.equal(results.get("moody"), 40_000);
  for (let number = 0; number < count; ++number) {
    assert.equal(results.get(`n${number}`), number ** 2);
  }
  assert.equal((await queue.getJob("fails")).status, "failed");
});
