// BullMQ with several busy queues. Each job that was added must be completed. See job.cjs.
"use strict";
const assert = require("node:assert/strict");
const { Queue, Worker } = require("bullmq");
const { addAllTheWhile, connection, ignoreErrors, run, until, upTo } = require("./job.cjs");

const QUEUES = 6;

run(async () => {
  const queues = upTo(QUEUES).map((number) => new Queue(`numbers-${number}`, { connection }));
  const workers = queues.map(({ name }) => new Worker(name, async (job) => job.data.number ** 2, {
    connection,
    // A job whose worker has lost its server runs again this soon.
    lockDuration: 3000,
    stalledInterval: 1000,
    maxStalledCount: 10,
  }));
  ignoreErrors(...queues, ...workers);

  // With an id of its own, a job that is added twice exists once.
  const count = await addAllTheWhile((number) => (
    queues[number % QUEUES].add("square", { number }, { jobId: `square-${number}` })));

  for (const [index, queue] of queues.entries()) {
    const numbers = upTo(count).filter((number) => number % QUEUES === index);
    const finished = { wait: 0, active: 0, delayed: 0, failed: 0, completed: numbers.length };
    await until(`the jobs of ${queue.name} are finished`, async () => {
      assert.deepEqual(await queue.getJobCounts(...Object.keys(finished)), finished);
      return true;
    });
    const results = (await queue.getCompleted(0, -1)).map((job) => job.returnvalue);
    assert.deepEqual(results.sort((a, b) => a - b), numbers.map((number) => number ** 2));
  }
});
