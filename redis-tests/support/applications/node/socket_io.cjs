// Socket.IO's Redis adapters take PUBSUB NUMSUB as the number of their servers, and wait for as
// many answers: node socket_io.cjs <port> <port> ... Throws at the first broken expectation.
"use strict";
const assert = require("node:assert/strict");
const { createAdapter, createShardedAdapter } = require("@socket.io/redis-adapter");
const Redis = require("ioredis");
const { createClient, createCluster } = require("redis");
const { Server } = require("socket.io");
const { until } = require("./job.cjs");

const host = "127.0.0.1";
const ports = process.argv.slice(2).map(Number);

async function ready(client) {
  await client.ping();
  return client;
}

// A plain client at each node stands for clients behind a load balancer.
const CLIENTS = {
  ioredis: (port) => ready(new Redis(port, host)),
  "node-redis": (port) => createClient({ socket: { host, port } }).connect(),
  "ioredis cluster": (port) => ready(new Redis.Cluster([{ host, port }])),
  "node-redis cluster": (port) =>
    createCluster({ rootNodes: [{ socket: { host, port } }] }).connect(),
};

async function check(kind, makeAdapter, options) {
  const servers = await Promise.all(ports.map(async (port) => {
    const connect = CLIENTS[kind];
    const adapter = makeAdapter(await connect(port), await connect(port), options);
    const server = new Server({ adapter });
    server.on("who", (answer) => answer(port));
    return server;
  }));
  for (const [index, server] of servers.entries()) {
    const count = () => server.of("/").adapter.serverCount();
    await until(`${kind} counts all servers`, async () => (await count()) >= ports.length);
    assert.equal(await count(), ports.length, kind);
    const others = ports.filter((_, other) => other !== index);
    assert.deepEqual((await server.serverSideEmitWithAck("who")).sort(), others.sort(), kind);
  }
}

async function main() {
  for (const kind of Object.keys(CLIENTS)) await check(kind, createAdapter, { key: kind });
  for (const kind of ["ioredis", "node-redis"]) {
    await check(kind, createShardedAdapter, { channelPrefix: `sharded ${kind}` });
  }
}

main().then(() => process.exit(0), (error) => {
  console.error(error);
  process.exit(1);
});
