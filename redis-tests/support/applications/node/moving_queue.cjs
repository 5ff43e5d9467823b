// A BullMQ application that keeps running while its data moves between servers.
//
//     node moving_queue.cjs <port>
//     node moving_queue.cjs <port> <port> ...    sentinels, which it uses instead of the forwarder
//
// It connects through a forwarder, which stands for a DNS name: a port on stdin applies to new
// connections only. It prints a line whenever more jobs have run there, and checks them all at the
// end of its input.
"use strict";
const assert = require("node:assert/strict");
const { once } = require("node:events");
const net = require("node:net");
const readline = require("node:readline");
const { pipeline } = require("node:stream");
const { setTimeout: sleep } = require("node:timers/promises");
const { Queue, Worker } = require("bullmq");
const { ignoreErrors, places, run, until, upTo } = require("./job.cjs");

const JOBS_PER_STAGE = 40;

run(async () => {
  let port = places[0].port;
  const forwarder = net.createServer({ noDelay: true }, (client) => {
    pipeline(client, net.connect({ host: "127.0.0.1", port, noDelay: true }), client, () => {});
  });
  await once(forwarder.listen(0, "127.0.0.1"), "listening");
  const connection = {
    ...(places.length > 1 ? { sentinels: places, name: "shop" }
      : { host: "127.0.0.1", port: forwarder.address().port }),
    maxRetriesPerRequest: null,
    reconnectOnError: (error) => /READONLY|UNBLOCKED/.test(error.message) && 2,
  };

  const runs = [];
  const queue = new Queue("moving", { connection });
  const worker = new Worker("moving", async (job) => {
    runs.push(job.data.number);
    await sleep(30);
  }, { connection, concurrency: 8 });
  ignoreErrors(queue, worker);

  // The jobs have no ids of their own, so a repeated add would run twice.
  let added = 0;
  let isAdding = true;
  const producer = (async () => {
    for (; isAdding; ++added, await sleep(10)) {
      await queue.add("job", { number: added }, { delay: added % 5 === 0 ? 300 : 0 });
    }
  })();
  const reportProgress = async () => {
    const wanted = added + JOBS_PER_STAGE;
    await until("more jobs run", () => runs.length >= wanted);
    console.log("running");
  };

  await reportProgress();
  for await (const line of readline.createInterface({ input: process.stdin })) {
    port = Number(line);
    await reportProgress();
  }
  isAdding = false;
  await producer;
  await until("all jobs are completed", async () => (await queue.getCompletedCount()) >= added);
  assert.deepEqual(runs.sort((one, other) => one - other), upTo(added));
  console.log(`${added} jobs, each once`);
});
