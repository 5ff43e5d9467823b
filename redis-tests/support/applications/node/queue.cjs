// The application of queue_load.py with ioredis or node-redis:
// node queue.cjs <package> <name> sentinel|direct|recipe|slow <host:port> ...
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

function followRecipe() {
  const AsyncFunction = (async () => {}).constructor;
  return new AsyncFunction("require", `${process.env.RECIPE} return redis;`)(require);
}

function defaultIoredis() {
  const options = mode === "direct" ? places[0] : { sentinels: places, name: "mymaster" };
  return new library(options).on("error", report);
}

async function connectIoredis() {
  const client = mode === "recipe" ? await followRecipe() : defaultIoredis();
  async function pushBoth(batch, number) {
    const replies = await batch.rpush(writes, number).rpush(jobs, number).exec();
    for (const [error] of replies) if (error) throw error;
  }
  return {
    push: (key, number) => client.rpush(key, number),
    pipeline: (number) => pushBoth(client.pipeline(), number),
    transaction: (number) => pushBoth(client.multi(), number),
    pop: async (key, timeoutS) => (await client.blpop(key, timeoutS))?.[1],
  };
}

async function defaultNodeRedis() {
  const client =
    mode === "direct"
      ? library.createClient({ socket: places[0] })
      : library.createSentinel({ name: "mymaster", sentinelRootNodes: places });
  client.on("error", report);
  await client.connect();
  return client;
}

let sharedClient;

async function connectNodeRedis() {
  if (mode === "recipe" && !sharedClient) sharedClient = followRecipe();
  const client = await (sharedClient ?? defaultNodeRedis());
  const blocking = (call) => (mode === "recipe" ? client.use(call) : call(client));
  const both = (number) => client.multi().rPush(writes, number).rPush(jobs, number);
  return {
    push: (key, number) => client.rPush(key, number),
    pipeline: (number) => both(number).execAsPipeline(),
    transaction: (number) => both(number).exec(),
    pop: async (key, timeoutS) => (await blocking((own) => own.blPop(key, timeoutS)))?.element,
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
  for (let job; (job = await untilDone(client.pop, jobs, 1)) || isProducing; ) {
    if (job) console.log(`popped ${job}`);
  }
}

async function awaitRareJob(client) {
  console.log(`woken ${await untilDone(client.pop, `${name}:rare`, 0)}`);
}

const isIoredis = packageName.startsWith("ioredis");

async function makeSlowCalls(client) {
  const slowS = Number(process.env.SLOW_S);
  const send = (...words) => (isIoredis ? client.call(...words) : client.sendCommand(false, words));
  await send("BLPOP", `${name}:none`, `${slowS}`);
  await Promise.all([send("INCR", `${name}:count`), send("WAIT", "9", `${slowS * 1000}`)]);
}

function runQueue() {
  process.stdin.on("end", () => (hasInput = false)).resume();
  const connect = isIoredis ? connectIoredis : connectNodeRedis;
  if (mode === "recipe") connect().then(awaitRareJob);
  return Promise.all([connect().then(produce), connect().then(consume)]);
}

(mode === "slow" ? followRecipe().then(makeSlowCalls) : runQueue()).then(() => process.exit(0));
