// Increments a counter for ever with each kind of client, all with default settings:
// node failover_writers.cjs <port> <port> ...
// A client's counter and its connections are named after its kind.
"use strict";
const { setTimeout: sleep } = require("node:timers/promises");
const { connection, ignoreErrors, places, run } = require("./job.cjs");

function kindsOf(version) {
  const Redis = require(`ioredis${version}`);
  const { createCluster, createSentinel } = require(`redis${version}`);
  return Object.entries({
    [`ioredis${version}-cluster`]: (name) =>
      new Redis.Cluster(places, { redisOptions: { connectionName: name } }),
    [`ioredis${version}-sentinel`]: (name) => new Redis({ ...connection, connectionName: name }),
    [`node-redis${version}-cluster`]: (name) =>
      createCluster({ rootNodes: places.map((socket) => ({ socket })), defaults: { name } }),
    [`node-redis${version}-sentinel`]: (name) =>
      createSentinel({ name: "mymaster", sentinelRootNodes: places, nodeClientOptions: { name } }),
  });
}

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

run(() => Promise.all(["", "-5"].flatMap(kindsOf).map(write)));
