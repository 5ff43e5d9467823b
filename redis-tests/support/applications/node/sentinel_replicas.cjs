// ioredis writes at the master and reads at a replica, before and after the master is killed:
// node sentinel_replicas.cjs <sentinel port> ...
"use strict";
const assert = require("node:assert/strict");
const Redis = require("ioredis");
const { connection, ignoreErrors, middle, run, until } = require("./job.cjs");

run(async () => {
  const master = new Redis(connection);
  const readers = [];
  const check = async (value) => {
    await until("a write", () => master.set("key", value));
    assert.equal((await master.role())[0], "master");
    const replica = new Redis({ ...connection, role: "slave" });
    ignoreErrors(replica);
    readers.push(replica);
    for (const reader of readers) {
      assert.equal(await until("a read", () => reader.get("key")), value);
    }
    assert.equal((await replica.role())[0], "slave");
  };
  ignoreErrors(master);
  await check("before");
  await middle();
  await check("after");
});
