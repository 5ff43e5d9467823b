// The application of queue_load.py with ioredis or node-redis:
// node queue.cjs <package> <name> sentinel|direct <host:port> ...
"use strict";
const { setTimeout: sleep } = require("node:timers/promises");

const PACE_MS = 20;
const RETRY_MS = 10;

const [packageName, name, mode, ...addresses] = process.argv.slice(2);
const library = require(packageName);
const places = addresses
  .map((address) => address.split(":"))
  .map(([host, port]) => ({ host, port: Number(port) }));
const [writes, jobs] = [`${name}:writes`, `${name}:jobs`];

const report = (error) => console.log(`error ${error.message ?? error}`);

async function connectIoredis() {
  const options = mode === "direct" ? places[0] : { sentinels: places, name: "mymaster" };
  const client = new library(options);
  client.on("error", report);
  async function pushBoth(batch, number) {
    const replies = await batch.rpush(writes, number).rpush(jobs, number).exec();
    for (const [error] of replies) if (error) throw error;
  }
  return {
    push: (key, number) => client.rpush(key, number),
    pipeline: (number) => pushBoth(client.pipeline(), number),
    transaction: (number) => pushBoth(client.multi(), number),
    pop: async () => (await client.blpop(jobs, 1))?.[1],
  };
}

async function connectNodeRedis() {
  const client =
    mode === "direct"
      ? library.createClient({ socket: places[0] })
      : library.createSentinel({ name: "mymaster", sentinelRootNodes: places });
  client.on("error", report);
  await client.connect();
  const both = (number) => client.multi().rPush(writes, number).rPush(jobs, number);
  return {
    push: (key, number) => client.rPush(key, number),
    pipeline: (number) => both(number).execAsPipeline(),
    transaction: (number) => both(number).exec(),
    pop: async () => (await client.blPop(jobs, 1))?.element,
  };
}

async function untilDone(call, ...values) {
  for (; ; await sleep(RETRY_MS)) {
    try {
      return await call(...values);
    } catch (error) {
      report(error);
    }
  }
}

let hasInput = true;
let isProducing = true;

async function produce(client) {
  for (let number = 0; hasInput; number++) {
    if (number % 3 === 0) {
      for (const key of [writes, jobs]) await untilDone(client.push, key, `${number}`);
    } else {
      await untilDone(number % 3 === 1 ? client.pipeline : client.transaction, `${number}`);
    }
    console.log(`pushed ${number}`);
    await sleep(PACE_MS);
  }
  isProducing = false;
}

async function consume(client) {
  for (let job; (job = await untilDone(client.pop)) || isProducing; ) {
    if (job) console.log(`popped ${job}`);
  }
}

process.stdin.on("end", () => (hasInput = false)).resume();
const connect = packageName.startsWith("ioredis") ? connectIoredis : connectNodeRedis;
Promise.all([connect().then(produce), connect().then(consume)]).then(() => process.exit(0));
