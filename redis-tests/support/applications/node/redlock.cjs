// Redlock: clients that count a stock down, one at a time; nothing but the lock keeps them apart.
// See job.cjs.
"use strict";
const assert = require("node:assert/strict");
const Redis = require("ioredis");
const Redlock = require("redlock");
const { connection, ignoreErrors, middle, run, until, upTo } = require("./job.cjs");

const CLIENTS = 6;
const SALES = 10; // of each
const STOCK = 1000;
const TTL_MS = 60_000; // no lock ends by itself here

function open() {
  const redis = new Redis({ ...connection, maxRetriesPerRequest: null });
  ignoreErrors(redis);
  return { redis, locks: new Redlock([redis], { retryCount: 10_000, retryDelay: 5 }) };
}

async function sell({ redis, locks }) {
  const lock = await locks.lock("lock:stock", TTL_MS);
  const left = await redis.get("stock");
  await redis.set("stock", left - 1);
  await lock.unlock();
}

run(async () => {
  const first = open();
  await first.redis.set("stock", STOCK);
  const clients = upTo(CLIENTS).map(open);
  await Promise.all(clients.map(sell));

  // The node is killed while one holds the lock and all others want it.
  let lock = await first.locks.lock("lock:stock", TTL_MS);
  const held = await first.redis.get("stock");
  const sales = clients.map(async (client) => {
    for (let i = 1; i < SALES; ++i) await sell(client);
  });
  await middle();
  await until("the server is there again", () => first.redis.get("stock"));
  assert.equal(await first.redis.get("stock"), held, "somebody sold without the lock");
  lock = await lock.extend(TTL_MS);
  await lock.unlock();

  await Promise.all(sales);
  assert.equal(await first.redis.get("stock"), String(STOCK - CLIENTS * SALES));
  assert.equal(await first.redis.exists("lock:stock"), 0);
});
