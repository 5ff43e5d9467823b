// Load for `scripts/bench pipelines`: many callers share one ioredis connection, as the requests of
// a web application do.
//
//     node multiplexed.cjs <port> <callers> <seconds>
//
// Prints the commands per second after the warm-up, and the number of all commands.
"use strict";
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");

const KEYS = 10000;
const WARM_UP_MS = 500;
const RATE_LIMIT =
  "local n = redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 60) return n";

const [port, callers, seconds] = process.argv.slice(2).map(Number);

function fail(error) {
  console.error(error);
  process.exit(1);
}

const random = (count) => Math.floor(Math.random() * count);
const key = (prefix) => `${prefix}:${random(KEYS)}`;
const redis = new Redis(port, "127.0.0.1").on("error", fail);
redis.defineCommand("rateLimit", { numberOfKeys: 1, lua: RATE_LIMIT });

// Each command with its share in percent.
const MIX = [
  [40, () => redis.get(key("cache"))],
  [15, () => redis.set(key("cache"), "value", "EX", 600)],
  [10, () => redis.hgetall(key("session"))],
  [10, () => redis.hset(key("session"), "seen", "now")],
  [5, () => redis.incr(key("counter"))],
  [5, () => redis.del(key("cache"))],
  [4, () => redis.lpush(`queue:${random(4)}`, "job")],
  [4, () => redis.rpop(`queue:${random(4)}`)],
  [3, () => redis.zadd(`scores:${random(100)}`, random(1000), `player:${random(50)}`)],
  [2, () => redis.rateLimit(key("limit"))],
  [1, () => redis.mget(key("cache"), key("cache"), key("cache"))],
  [1, () => redis.publish("news", "message")],
].flatMap(([share, command]) => Array(share).fill(command));

async function main() {
  let done = 0;
  const call = async () => {
    for (; ; ++done) await MIX[random(MIX.length)]();
  };
  await redis.ping();
  for (let i = 0; i < callers; ++i) call().catch(fail);

  await sleep(WARM_UP_MS);
  const [before, begin] = [done, Date.now()];
  await sleep(seconds * 1000);
  console.log(((done - before) * 1000) / (Date.now() - begin), done);
  process.exit(0);
}

main().catch(fail);
