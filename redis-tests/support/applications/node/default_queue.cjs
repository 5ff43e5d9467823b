// BullMQ, Bull and Bee-Queue with their default settings, for job_applications.py.
//
//     node default_queue.cjs bullmq|bull|bee-queue produce|work <port>
"use strict";
const { appendFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");

const [library, role, port] = process.argv.slice(2);
const server = { host: "127.0.0.1", port: Number(port) };

function fail(error) {
  console.error(error);
  process.exit(1);
}

const strict = (emitter) => emitter.on("error", fail).on("stalled", (id) => fail(`${id} stalled`));
const run = async (job) => appendFileSync(process.env.RUNS, `${job.data.number}\n`);

const libraries = {
  bullmq({ Queue, Worker }) {
    // The tests count error replies, and Redis 8.8 refuses this probe of ioredis too.
    const connection = { ...server, maintNotifications: "disabled" };
    const queue = strict(new Queue("numbers", { connection }));
    return {
      add: (data) => queue.add("number", data),
      work: () => strict(new Worker("numbers", run, { connection })),
      completed: () => queue.getCompletedCount(),
    };
  },
  bull(Queue) {
    const queue = strict(new Queue("other numbers", { redis: server }));
    return {
      add: (data) => queue.add(data),
      work: () => queue.process(run),
      completed: () => queue.getCompletedCount(),
    };
  },
  "bee-queue"(Queue) {
    const queue = strict(new Queue("numbers", { redis: server }));
    return {
      add: (data) => queue.createJob(data).save(),
      work: () => queue.process(run),
      completed: async () => (await queue.checkHealth()).succeeded,
    };
  },
};

async function produce(queue) {
  let count = 0;
  for await (const line of createInterface({ input: process.stdin })) {
    await queue.add({ number: Number(line) });
    ++count;
    console.log(line);
  }
  while ((await queue.completed()) !== count) await sleep(20);
  process.exit(0);
}

const queue = libraries[library](require(library));
if (role === "work") queue.work();
else produce(queue).catch(fail);
