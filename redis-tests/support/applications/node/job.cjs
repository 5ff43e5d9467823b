// What the jobs share: where their server is, and what goes on while it is taken away.
//
//     node <job>.cjs <port>               a node alone
//     node <job>.cjs <port> <port> ...    nodes of a cluster, found by way of Sentinel
//
// A job says "middle" when it is well under way. Then the test kills the first node, if there are
// more, and sends a line.
"use strict";
const { once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");

const PATIENCE_MS = 30_000;
const MORE = 30; // jobs, after the test has sent its line

const places = process.argv.slice(2).map((port) => ({ host: "127.0.0.1", port: Number(port) }));

// For ioredis, which sends again what a lost connection has left open.
const connection = places.length === 1 ? places[0] : { sentinels: places, name: "mymaster" };

// For libraries that know no Sentinel: a node that stays.
const steadyPlace = places.at(-1);

// Tries until something true comes back, as an application does: what was not done is done again.
async function until(what, work) {
  for (const begin = Date.now(); ; await sleep(10)) {
    let problem = "";
    try {
      const value = await work();
      if (value) return value;
    } catch (error) {
      problem = `: ${error.message}`;
    }
    if (Date.now() - begin > PATIENCE_MS) {
      throw new Error(`not within ${PATIENCE_MS} ms: ${what}${problem}`);
    }
  }
}

// Until the test has done what it does there.
async function middle() {
  console.log("middle");
  await once(process.stdin, "data");
}

// Calls add(0), add(1) ... while the test strikes and for some time after. Returns how many.
async function addAllTheWhile(add) {
  let count = 0;
  let left = Infinity;
  const struck = middle().then(() => (left = MORE));
  for (; left > 0; --left, ++count) {
    const number = count;
    await until(`job ${number} is queued`, async () => (await add(number)) ?? true);
  }
  await struck;
  return count;
}

// Calls work(1), work(2) ... before the test strikes, meanwhile, and a few times after.
async function repeatThroughFailover(work) {
  await work(1);
  let left = Infinity;
  middle().then(() => (left = 5));
  for (let round = 2; left > 0; --left, ++round) await work(round);
}

const upTo = (count) => [...Array(count).keys()];

// A connection that is lost is made again: the libraries only tell.
const ignoreErrors = (...emitters) => {
  for (const emitter of emitters) emitter.on("error", () => {});
};

function run(main) {
  main().then(
    () => process.exit(0),
    (error) => {
      console.error(error);
      process.exit(1);
    },
  );
}

module.exports = {
  addAllTheWhile, connection, ignoreErrors, middle, places, repeatThroughFailover, run, steadyPlace,
  until, upTo,
};
