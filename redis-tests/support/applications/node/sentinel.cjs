// ioredis finds its server by Sentinel, the server is killed, and it goes on:
// node sentinel.cjs <port> <port> ...
// Says the port of its server, waits for a line, and says how many ms the next write took.
"use strict";
const assert = require("node:assert/strict");
const { once } = require("node:events");
const Redis = require("ioredis");
const { connection, run, until } = require("./job.cjs");

run(async () => {
  const redis = new Redis(connection);
  redis.on("error", () => {});  // without a listener ioredis prints the reset of the connection
  assert.equal(await redis.set("io:sentinel", "kept"), "OK");
  console.log(redis.stream.remotePort);
  await once(process.stdin, "data");
  const begin = Date.now();
  await until("the next write", () => redis.set("io:after", "1"));
  assert.equal(await redis.get("io:sentinel"), "kept");
  console.log(Date.now() - begin);
});
