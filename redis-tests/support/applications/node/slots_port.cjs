// Cluster clients on the slots ports: node slots_port.cjs <port> <task> <kind> ...
// GLIDE's zone is "b". Each client names its keys after its kind. The tasks:
//
//   once    writes and reads KEYS keys, and fails at the first error
//   scan    prints the number of distinct keys that GLIDE's cluster scan finds, and its DBSIZE
//   load    writes and reads until it is killed, retries after errors, and counts in <kind>:done
"use strict";
const assert = require("node:assert/strict");
const { setTimeout: sleep } = require("node:timers/promises");
const { ignoreErrors, run, until, upTo } = require("./job.cjs");

const KEYS = 200;
const [port, task, ...names] = process.argv.slice(2);
const seed = { host: "127.0.0.1", port: Number(port) };

function glide(readFrom) {
  const { GlideClusterClient, Logger } = require("@valkey/valkey-glide");
  Logger.init("off");
  return GlideClusterClient.createClient({
    addresses: [seed],
    readFrom,
    clientAz: "b",
    requestTimeout: 10000,
    advancedConfiguration: { connectionTimeout: 10000 },
  });
}

function ioredis(scaleReads) {
  const client = new (require("ioredis").Cluster)([seed], { scaleReads });
  ignoreErrors(client);
  return client;
}

async function nodeRedis() {
  const { createCluster } = require("redis");
  const client = createCluster({ rootNodes: [{ socket: seed }], useReplicas: true });
  await client.connect();
  return client;
}

const kinds = {
  glide: () => glide("primary"),
  "glide-replicas": () => glide("preferReplica"),
  "glide-zone": () => glide("AZAffinityReplicasAndPrimary"),
  ioredis: () => ioredis("master"),
  "ioredis-replicas": () => ioredis("slave"),
  "node-redis-replicas": nodeRedis,
};

const tasks = {
  async once(name, client) {
    for (const number of upTo(KEYS)) {
      await client.set(`${name}:${number}`, name);
      assert.equal(await client.get(`${name}:${number}`), name);
    }
  },

  async scan(name, client) {
    const found = new Set();
    let cursor = new (require("@valkey/valkey-glide").ClusterScanCursor)();
    while (!cursor.isFinished()) {
      const [next, keys] = await client.scan(cursor, { count: 1000 });
      for (const key of keys) found.add(key);
      cursor = next;
    }
    console.log(found.size, await client.dbsize());
  },

  async load(name, client) {
    for (let number = 0; ; ++number, await sleep(10)) {
      const key = `${name}:${number}`;
      await until(`${key} is written`, () => client.set(key, name));
      const [value] = await until(`${key} is read`, async () => [await client.get(key)]);
      assert.equal(value, name, `a stale read of ${key}`);
      await until(`${key} is counted`, () => client.set(`${name}:done`, String(number + 1)));
    }
  },
};

run(() => Promise.all(names.map(async (name) => tasks[task](name, await kinds[name]()))));
