// Adds, takes and completes one job, so that `scripts/bench sharding` can record BullMQ's calls.
//
//     node bullmq_job.cjs <port> <queue> <job id>
"use strict";
const { Queue, Worker } = require("bullmq");

const [port, name, jobId] = process.argv.slice(2);

async function main() {
  const connection = { host: "127.0.0.1", port: Number(port) };
  const queue = new Queue(name, { connection });
  // The replayed jobs must keep their locks however long the benchmark takes.
  const worker = new Worker(name, null, { connection, lockDuration: 3600000 });
  await queue.add("mail", { text: "x".repeat(100) }, { jobId, removeOnComplete: true });
  const job = await worker.getNextJob("token", { block: false });
  await job.moveToCompleted("sent", "token", false);
}

main().then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
