// Increments a counter for ever with each kind of client, all with default settings:
// node failover_writers.cjs <port> <port> ...
// A client's counter and its connections are named after its kind.
"use strict";
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");
const { createCluster, createSentinel } = require("redis");
const { connection, ignoreErrors, places, run } = require("./job.cjs");

const kinds = {
  "ioredis-cluster": (name) =>
    new Redis.Cluster(places, { redisOptions: { connectionName: name } }),
  "ioredis-sentinel": (name) => new Redis({ ...connection, connectionName: name }),
  "node-redis-cluster": (name) =>
    createCluster({ rootNodes: places.map((socket) => ({ socket })), defaults: { name } }),
  "node-redis-sentinel": (name) =>
    createSentinel({ name: "mymaster", sentinelRootNodes: places, nodeClientOptions: { name } }),
};

async function write([name, create]) {
  const client = create(name);
  ignoreErrors(client);
  if (name.startsWith("node-redis")) await client.connect();
  for (;;) {
    // Like the requests of a web server, a write does not wait for the previous one.
    client.incr(name).catch((error) => console.error(`${name}: ${error.message}`));
    await sleep(200);
  }
}

run(() => Promise.all(Object.entries(kinds).map(write)));
