// Load for `scripts/bench transactions`: BullMQ with its default settings and no hash tag.
//
//     node bullmq.cjs <port> <concurrency> <seconds>
//
// As many producers as the worker's concurrency add jobs one by one. Each waits while BACKLOG jobs
// are unfinished. Prints the jobs per second that were completed after the warm-up.
"use strict";
const { setTimeout: sleep } = require("node:timers/promises");
const { Queue, Worker } = require("bullmq");

const BACKLOG = 200;
const WARM_UP_MS = 500;

const [port, concurrency, seconds] = process.argv.slice(2).map(Number);

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function main() {
  const connection = { host: "127.0.0.1", port };
  const name = `bench-${process.pid}`;
  const queue = new Queue(name, { connection }).on("error", fail);
  const worker = new Worker(name, async () => {}, { connection, concurrency }).on("error", fail);
  const waiting = []; // producers
  let added = 0;
  let completed = 0;
  worker.on("completed", () => {
    ++completed;
    if (waiting.length > 0) waiting.shift()();
  });
  const produce = async () => {
    for (;;) {
      if (added - completed >= BACKLOG) await new Promise((resume) => waiting.push(resume));
      await queue.add("job", { number: ++added });
    }
  };
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  for (let i = 0; i < concurrency; ++i) produce().catch(fail);

  await sleep(WARM_UP_MS);
  const [before, begin] = [completed, Date.now()];
  await sleep(seconds * 1000);
  console.log(((completed - before) * 1000) / (Date.now() - begin));
  process.exit(0);
}

main().catch(fail);
