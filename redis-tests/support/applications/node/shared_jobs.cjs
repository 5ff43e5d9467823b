// One BullMQ worker per port, and jobs that come one at a time. Prints each worker's count of jobs,
// and each worker's count of wake-ups.
//
//     node shared_jobs.cjs <jobs> <port>...
"use strict";
const { setTimeout: sleep } = require("node:timers/promises");
const { Queue, Worker } = require("bullmq");

const [jobs, ...ports] = process.argv.slice(2).map(Number);
const at = (port) => ({ connection: { host: "127.0.0.1", port } });

async function main() {
  const counts = ports.map(() => 0);
  const wakeups = ports.map(() => 0);
  const workers = ports.map((port, i) => {
    class CountingWorker extends Worker {
      waitForJob(...args) {
        return super.waitForJob(...args).finally(() => ++wakeups[i]);
      }
    }
    return new CountingWorker("shared", async () => ++counts[i], at(port));
  });
  await Promise.all(workers.map((worker) => worker.waitUntilReady()));
  const queue = new Queue("shared", at(ports[0]));
  for (let added = 1; added <= jobs; ++added) {
    await queue.add("job", {});
    do await sleep(20);
    while ((await queue.getCompletedCount()) < added);
  }
  console.log(JSON.stringify([counts, wakeups]));
  process.exit(0);
}

main();
