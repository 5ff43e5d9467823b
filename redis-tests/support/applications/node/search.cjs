// redis-om, LangChain's vector store, and LangGraph's saver and store, before, during and after a
// failover. No call is retried, and each query must show the writes before it.
// The ports are those of job.cjs.
"use strict";
const assert = require("node:assert/strict");
const { Annotation, END, START, StateGraph } = require("@langchain/langgraph");
const { RedisSaver } = require("@langchain/langgraph-checkpoint-redis");
const { RedisStore } = require("@langchain/langgraph-checkpoint-redis/store");
const { RedisVectorStore } = require("@langchain/redis");
const { createClient } = require("redis-4");
const { Repository, Schema } = require("redis-om");
const { repeatThroughFailover, run, steadyPlace } = require("./job.cjs");

const url = `redis://${steadyPlace.host}:${steadyPlace.port}`;

// Texts that end in different numbers point in different directions.
function embed(text) {
  const number = Number(text.split(" ").pop());
  return [1, 2.3, 5.7].flatMap((rate) => [Math.cos(rate * number), Math.sin(rate * number)]);
}
const embeddings = {
  embedDocuments: async (texts) => texts.map(embed),
  embedQuery: async (text) => embed(text),
};

// Each of these sets up a library, and returns the function for round 1, 2, 3 and so on.

async function objectMapper(client, dataStructure) {
  const fields = {
    owner: { type: "string" },
    note: { type: "text" },
    price: { type: "number", sortable: true },
    sold: { type: "boolean" },
    labels: { type: "string[]" },
    place: { type: "point" },
  };
  const schema = new Schema(`bike${dataStructure}`, fields, { dataStructure });
  const bikes = new Repository(schema, client);
  await bikes.createIndex();
  return async (round) => {
    const owner = `user-${round}@example.org`;
    const place = { longitude: 10.75, latitude: 59.91 };
    const bike = { owner, note: "for hills", price: round, sold: false, labels: ["a b"], place };
    await bikes.save(`kept${round}`, bike);
    await bikes.save("sold", { ...bike, sold: true });
    const where = (field) => bikes.search().where(field);
    assert.deepEqual(await where("owner").eq(owner).and("sold").is.true().allIds(), ["sold"]);
    await bikes.remove("sold");
    assert.equal(await where("note").matches("hill").and("labels").contains("a b").count(), round);
    const near = where("place").inRadius((circle) => circle.origin(10.7, 59.9).radius(5).km);
    assert.equal((await near.sortDesc("price").first()).owner, owner);
    assert.equal(await where("price").lt(round).count(), round - 1);
  };
}

// The library numbers its keys by the index's count, so a stale count would overwrite a document.
async function vectorStore(redisClient) {
  const store = new RedisVectorStore(embeddings, { redisClient, indexName: "passages" });
  return async (round) => {
    const pageContent = `passage ${round}`;
    // The library escapes quotes, so only the inner words of a value can be filtered.
    await store.addDocuments([{ pageContent, metadata: { place: `on shelf${round} today` } }]);
    assert.equal(await redisClient.hGet(`doc:passages:${round - 1}`, "content"), pageContent);
    assert.equal((await store.similaritySearch(pageContent, 1))[0].pageContent, pageContent);
    const filtered = await store.similaritySearch(pageContent, 3, ["shelf1"]);
    assert.deepEqual(filtered.map((found) => found.pageContent), ["passage 1"]);
  };
}

async function checkpoints() {
  const sum = Annotation({ reducer: (a, b) => a + b, default: () => 0 });
  const graph = new StateGraph(Annotation.Root({ sum }))
    .addNode("add", () => ({ sum: 1 }))
    .addEdge(START, "add")
    .addEdge("add", END)
    .compile({ checkpointer: await RedisSaver.fromUrl(url) });
  return async (round) => {
    const thread = { configurable: { thread_id: `thread-${round}` } };
    await graph.invoke({ sum: 10 }, thread);
    assert.deepEqual(await graph.invoke({ sum: 10 }, thread), { sum: 22 });
    const sums = [];
    for await (const state of graph.getStateHistory(thread)) sums.push(state.values.sum);
    assert.deepEqual(sums.sort((a, b) => a - b), [0, 10, 11, 11, 21, 22]);
  };
}

async function memories() {
  const index = { dims: 6, embed: embeddings, fields: ["text"] };
  const store = await RedisStore.fromConnString(url, { index });
  return async (round) => {
    const [namespace, key, text] = [["users", "ann"], `memory${round}`, `fact ${round}`];
    await store.put(namespace, key, { text: "draft 0" });
    await store.put(namespace, key, { text });
    assert.deepEqual((await store.get(namespace, key)).value, { text });
    assert.equal((await store.search(["users"], { query: text, limit: 1 }))[0].key, key);
    assert.equal((await store.search(["users"], { limit: round + 1 })).length, round);
  };
}

run(async () => {
  const client = await createClient({ url }).connect();
  const libraries = await Promise.all([
    objectMapper(client, "JSON"),
    objectMapper(client, "HASH"),
    vectorStore(client),
    checkpoints(),
    memories(),
  ]);
  await repeatThroughFailover((round) => Promise.all(libraries.map((library) => library(round))));
});
