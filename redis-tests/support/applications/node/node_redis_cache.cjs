// The cache of node-redis, which keeps values until the server says that they have changed:
// node node_redis_cache.cjs <port>. Throws at the first broken expectation.
"use strict";
const assert = require("node:assert/strict");
const { createClient } = require("redis");

const TOLD_MS = 10000;

async function main() {
  const url = `redis://127.0.0.1:${process.argv[2]}`;
  const client = createClient({ url, RESP: 3, clientSideCache: { ttl: 0, maxEntries: 100 } });
  const other = createClient({ url });
  await Promise.all([client.connect(), other.connect()]);
  const stats = () => client.clientSideCache.stats();
  await other.set("cache:a", "1");
  for (let i = 0; i < 10; ++i) assert.equal(await client.get("cache:a"), "1");
  assert.equal(stats().hitCount, 9);
  await other.set("cache:a", "2");
  const end = Date.now() + TOLD_MS;
  while ((await client.get("cache:a")) !== "2") assert.ok(Date.now() < end, "an old value stays");
  await other.flushAll();
  while ((await client.get("cache:a")) !== null) assert.ok(Date.now() < end, "an old value stays");
  client.destroy();
  other.destroy();
}

main();
