// Sessions of a web server by express-session and connect-redis: each user's visits are counted.
// See job.cjs.
"use strict";
const assert = require("node:assert/strict");
const { once } = require("node:events");
const http = require("node:http");
const session = require("express-session");
// The package exports itself only to `import`, which ignores NODE_PATH.
const { RedisStore } = require(`${process.env.NODE_PATH}/connect-redis/dist/connect-redis.js`);
const { createClient, createSentinel } = require("redis");
const { ignoreErrors, middle, places, run, until, upTo } = require("./job.cjs");

const USERS = 20;

async function openStore() {
  const client = places.length === 1
    ? createClient({ socket: places[0] })
    : createSentinel({ name: "mymaster", sentinelRootNodes: places });
  ignoreErrors(client);
  await client.connect();
  return new RedisStore({ client });
}

async function openShop(store) {
  const withSession = session({ store, secret: "sesame", resave: false, saveUninitialized: false });
  const server = http.createServer((request, response) => {
    withSession(request, response, (error) => {
      if (response.headersSent) return;
      if (error) return response.writeHead(500).end(error.message);
      const visits = (request.session.visits ?? 0) + 1;
      request.session.visits = visits;
      // Answered when it is kept: so no user hears of a visit that is forgotten.
      request.session.save((error) => {
        if (error) response.writeHead(500);
        response.end(error ? error.message : String(visits));
      });
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${server.address().port}/`;
}

class User {
  visits = 0;

  // Visits until the shop answers; its count may be ahead by visits whose answer was lost.
  async visit(shop) {
    let tries = 0;
    const count = await until("the shop answers", async () => {
      ++tries;
      const answer = await fetch(shop, { headers: this.cookie ? { cookie: this.cookie } : {} });
      const text = await answer.text();
      if (!answer.ok) throw new Error(text);
      this.cookie ??= answer.headers.get("set-cookie").split(";")[0];
      return Number(text);
    });
    assert.ok(count > this.visits && count <= this.visits + tries, `${count} of ${this.visits}`);
    this.visits = count;
  }
}

run(async () => {
  const shop = await openShop(await openStore());
  const users = upTo(USERS).map(() => new User());
  const allVisit = () => Promise.all(users.map((user) => user.visit(shop)));
  await allVisit();
  await allVisit();
  let isStruck = false;
  const struck = middle().then(() => (isStruck = true));
  while (!isStruck) await allVisit();
  await struck;
  await allVisit();
  await allVisit();
  assert.equal(new Set(users.map((user) => user.cookie)).size, USERS);
});
