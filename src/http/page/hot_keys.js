// The hottest keys. HOTKEYS asks all nodes. STATUS has this node's, with names as lossy text.

/** @typedef {{key: Bytes, per_s: number}} HotKey */

const HOT_KEYS_MS = 5000; // between two requests
const HOT_PER_S_MIN = 0.05; // a lower rate would be shown as 0

/** A key that is truncated or not text, and so can't be looked up by the name that is shown. */
const IN_PART = /\ufffd|\.\.\. \(\d+ more bytes\)$/;

const hotKeys = new Poll(HOT_KEYS_MS, async () => {
  const found = await run(["HOTKEYS", "FULL"]);
  return {
    scope: found["silent-nodes"].length > 0 ? "the reachable nodes" : "the cluster",
    keys: found.keys.map((/** @type {Record<string, any>} */ use) => ({
      key: use.key,
      per_s: (use["reads-per-minute"] + use["writes-per-minute"]) / 60,
    })),
  };
});

/** @param {Status} status */
function showHotKeys({ cluster, hot, node }) {
  $("hot").hidden = !hot;
  if (!hot) return;
  const found = hotKeys.read(!cluster || cluster.in_touch);
  put($("hot-scope"), found && cluster ? found.scope : visible(node, 40));
  /** @type {HotKey[]} */
  const all = found ? found.keys : hot;
  const shown = all.filter(({ per_s }) => per_s >= HOT_PER_S_MIN);
  $("hot").querySelector(".none").hidden = shown.length > 0;
  fill($("hot-rows"), "hot-row", shown, (entry, row) => {
    const key = keyText(entry.key);
    row.querySelector("button").disabled = IN_PART.test(key) || Boolean(simulation);
    return { key, pace: `${count(entry.per_s)} / s` };
  });
}
