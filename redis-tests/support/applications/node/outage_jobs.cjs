// BullMQ producers and workers that keep a queue busy, for outages.py.
//
//     node outage_jobs.cjs '{"producer": <ioredis options>, "workers": [<ioredis options>, ...]}'
//
// In place of ioredis options, {"endpoints": <path>} names a JSON file with a list of them, from
// which each connection attempt draws one. "pause_ms" makes each producer pause between jobs.
// Each line on stdin is answered with the counters as JSON. The line "stop" ends the producers.
"use strict";
const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { Queue, Worker } = require("bullmq");

const CONCURRENCY = 4;
const BACKLOG = 50;
const PAYLOAD = "x".repeat(2000); // more than one Ethernet frame

const connections = JSON.parse(process.argv[2]);
const counters = {
  added: 0,
  run: 0,
  repeated: 0,
  errors: 0,
  last_error: "",
  last_error_ms: 0,
  longest_pause_ms: 0,
};
const seen = new Set();
let lastRunMs = 0;
let isStopped = false;

function noteError(error) {
  if (error.syscall) return; // ioredis reconnects, and no command fails
  ++counters.errors;
  counters.last_error = error.message;
  counters.last_error_ms = Date.now();
}

function notePause() {
  if (lastRunMs === 0) return;
  counters.longest_pause_ms = Math.max(counters.longest_pause_ms, Date.now() - lastRunMs);
}

async function runJob({ id }) {
  ++counters[seen.has(id) ? "repeated" : "run"];
  seen.add(id);
  notePause();
  lastRunMs = Date.now();
}

// The job id makes it safe to repeat an attempt whose outcome is unknown.
async function addJob(queue, jobId) {
  for (; ; await sleep(50)) {
    try {
      return await queue.add("job", PAYLOAD, { jobId });
    } catch (error) {
      noteError(error);
    }
  }
}

async function produce(queue) {
  while (!isStopped) {
    if (counters.added - counters.run >= BACKLOG) await sleep(2);
    else await addJob(queue, `job-${++counters.added}`);
    if (connections.pause_ms) await sleep(connections.pause_ms);
  }
}

function resolve(connection) {
  if (!connection.endpoints) return connection;
  const draw = () => {
    const endpoints = JSON.parse(readFileSync(connection.endpoints));
    return endpoints[Math.floor(Math.random() * endpoints.length)];
  };
  return {
    ...draw(),
    // ioredis calls this as a method of the options that its next attempt uses.
    retryStrategy() {
      Object.assign(this, draw());
      return 50;
    },
  };
}

async function main() {
  const queue = new Queue("outage", { connection: resolve(connections.producer) });
  queue.on("error", noteError);
  for (const connection of connections.workers.map(resolve)) {
    const options = { connection, concurrency: CONCURRENCY, stalledInterval: 5000 };
    new Worker("outage", runJob, options).on("error", noteError);
  }
  for (let i = 0; i < CONCURRENCY; ++i) produce(queue);
  for await (const line of createInterface({ input: process.stdin })) {
    if (line === "stop") isStopped = true;
    notePause();
    console.log(JSON.stringify(counters));
  }
  process.exit(0);
}

main();
