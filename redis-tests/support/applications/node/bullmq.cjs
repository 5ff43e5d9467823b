// BullMQ: jobs that are queued, delayed, repeated, tried again, and that wait for others. See
// job.cjs.
"use strict";
const assert = require("node:assert/strict");
const { FlowProducer, Queue, Worker } = require("bullmq");
const { addAllTheWhile, connection, ignoreErrors, run, until, upTo } = require("./job.cjs");

const TICKS = 5;
const PARTS = 3;

async function work(job) {
  if (job.name === "fails") throw new Error("as it should");
  if (job.name === "moody" && job.attemptsMade < 2) throw new Error("not yet");
  if (job.name === "sum") {
    return Object.values(await job.getChildrenValues()).reduce((one, other) => one + other, 0);
  }
  return job.data.number ** 2;
}

run(async () => {
  const queue = new Queue("numbers", { connection });
  const flows = new FlowProducer({ connection });
  const worker = new Worker("numbers", work, {
    connection,
    concurrency: 4,
    // So soon a job is given to another worker if its own has lost its server.
    lockDuration: 3000,
    stalledInterval: 1000,
    maxStalledCount: 10,
  });
  ignoreErrors(queue, flows, worker);

  await queue.add("later", { number: 100 }, { jobId: "later", delay: 1500 });
  await queue.add("fails", {}, { jobId: "fails", attempts: 2, backoff: 10 });
  await queue.add("moody", { number: 200 }, { jobId: "moody", attempts: 3, backoff: 300 });
  await queue.upsertJobScheduler("ticks", { every: 300, limit: TICKS },
                                 { name: "tick", data: { number: 1 } });
  await flows.add({
    name: "sum",
    queueName: "numbers",
    opts: { jobId: "sum" },
    children: upTo(PARTS).map((number) => (
      { name: "part", queueName: "numbers", data: { number }, opts: { delay: 500 * number } })),
  });
  // An id of its own: to add a job twice is to add it once.
  const count = await addAllTheWhile(
    (number) => queue.add("square", { number }, { jobId: `square-${number}` }));

  const completed = count + 3 + PARTS + TICKS;
  const finished = { wait: 0, active: 0, delayed: 0, "waiting-children": 0, completed };
  await until("all jobs are finished", async () => {
    const failed = await queue.getFailed();
    assert.deepEqual(failed.map((job) => job.failedReason), ["as it should"]);
    assert.deepEqual(await queue.getJobCounts(...Object.keys(finished)), finished);
    return true;
  });
  const results = { later: 10_000, moody: 40_000, sum: 5 };
  for (const job of await queue.getCompleted(0, -1)) {
    const wanted = results[job.name] ?? job.data.number ** 2;
    assert.equal(job.returnvalue, wanted, `${job.name} ${job.id}`);
  }
  assert.equal((await queue.getJob("moody")).attemptsMade, 3);
});
