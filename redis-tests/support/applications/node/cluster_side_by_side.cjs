// Clients of both kinds on one cluster, with default settings:
// node cluster_side_by_side.cjs <port> <another node's port>.
// Throws at the first broken expectation.
"use strict";
const assert = require("node:assert/strict");
const Redis = require("ioredis");
const { createClient, createCluster } = require("redis");

const KEYS = [...Array(300).keys()].map((number) => `key:${number}`);

async function allKeys(iterator) {
  const found = new Set();
  for await (const keys of iterator) for (const key of [keys].flat()) found.add(key);
  return found.size;
}

async function ioredis(port, otherPort) {
  const plain = new Redis(port, "127.0.0.1");
  const cluster = new Redis.Cluster([{ host: "127.0.0.1", port: otherPort }]);
  const replicas = new Redis.Cluster([{ host: "127.0.0.1", port }], { scaleReads: "slave" });

  await plain.flushall();
  await Promise.all(KEYS.map((key) => cluster.set(key, key)));
  assert.equal(await plain.dbsize(), KEYS.length);
  assert.equal(await allKeys(plain.scanStream({ match: "key:*" })), KEYS.length);
  const sizes = await Promise.all(cluster.nodes("master").map((node) => node.dbsize()));
  assert.equal(sizes.reduce((one, other) => one + other, 0), KEYS.length);
  assert.deepEqual(await plain.mget(KEYS), KEYS);
  assert.deepEqual(await Promise.all(KEYS.map((key) => replicas.get(key))), KEYS);

  const results = await plain.multi().set("{io}a", 5).incrby("{io}b", 5).exec();
  assert.deepEqual(results, [[null, "OK"], [null, 5]]);
  const pipeline = plain.pipeline();
  for (const key of KEYS) pipeline.strlen(key);
  assert.deepEqual(await pipeline.exec(), KEYS.map((key) => [null, key.length]));

  const subscriber = new Redis(otherPort, "127.0.0.1");
  const message = new Promise((resolve) => subscriber.on("message", (_, text) => resolve(text)));
  await subscriber.subscribe("io:news");
  await cluster.publish("io:news", "hello");
  assert.equal(await message, "hello");

  const popped = new Redis(port, "127.0.0.1").blpop("io:list", 10);
  await cluster.rpush("io:list", "item");
  assert.deepEqual(await popped, ["io:list", "item"]);
}

async function nodeRedis(port, otherPort) {
  const fail = (error) => { throw error; };
  const socket = { host: "127.0.0.1", port };
  const plain = await createClient({ socket }).on("error", fail).connect();
  const roots = [{ socket: { host: "127.0.0.1", port: otherPort } }];
  const cluster = await createCluster({ rootNodes: roots }).on("error", fail).connect();
  const replicas =
    await createCluster({ rootNodes: roots, useReplicas: true }).on("error", fail).connect();

  await plain.flushAll();
  await Promise.all(KEYS.map((key) => cluster.set(key, key)));
  assert.equal(await plain.dbSize(), KEYS.length);
  assert.equal(await allKeys(plain.scanIterator({ MATCH: "key:*" })), KEYS.length);
  assert.deepEqual(await plain.mGet(KEYS), KEYS);
  assert.deepEqual(await Promise.all(KEYS.map((key) => replicas.get(key))), KEYS);

  assert.deepEqual(await plain.multi().set("{nr}a", 5).incrBy("{nr}b", 5).exec(), ["OK", 5]);
  assert.deepEqual(await cluster.multi().set("{nr}a", 6).incrBy("{nr}b", 5).exec(), ["OK", 10]);

  const subscriber = await createClient({ socket: roots[0].socket }).on("error", fail).connect();
  const message = new Promise((resolve) => subscriber.subscribe("nr:news", resolve).then(
    () => cluster.publish("nr:news", "hello")));
  assert.equal(await message, "hello");

  const waiting = await createClient({ socket }).on("error", fail).connect();
  const popped = waiting.blPop("nr:list", 10);
  await cluster.rPush("nr:list", "item");
  assert.deepEqual({ ...(await popped) }, { key: "nr:list", element: "item" });
}

async function main(port, otherPort) {
  await ioredis(port, otherPort);
  await nodeRedis(port, otherPort);
  process.exit(0);
}

main(Number(process.argv[2]), Number(process.argv[3])).catch((error) => {
  console.error(error);
  process.exit(1);
});
