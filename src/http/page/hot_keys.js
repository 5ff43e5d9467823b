// The hottest keys. STATUS has those of this node; in a cluster, HOTKEYS asks all nodes.

/** @typedef {{key: string, per_s: number}} HotKey */

const HOT_KEYS_MS = 5000; // between two requests
const HOT_PER_S_MIN = 0.05; // a lower rate would be shown as 0

/** A key that is truncated or not text, and so can't be looked up by the name that is shown. */
const IN_PART = /\ufffd|\.\.\. \(\d+ more bytes\)$/;

const clusterHotKeys = {
  keys: /** @type {HotKey[] | null} */ (null),
  scope: "",
  due_ms: 0,
};

async function fetchClusterHotKeys() {
  clusterHotKeys.due_ms = Infinity;
  try {
    const found = await run(["HOTKEYS", "FULL"]);
    clusterHotKeys.scope = found["silent-nodes"].length > 0 ? "the reachable nodes" : "the cluster";
    clusterHotKeys.keys = found.keys.map((/** @type {Record<string, any>} */ use) => ({
      key: isBinary(use.key) ? atob(use.key.base64).replace(/[\x80-\xff]/g, "\ufffd") : use.key,
      per_s: (use["reads-per-minute"] + use["writes-per-minute"]) / 60,
    }));
  } catch (error) {
    clusterHotKeys.keys = null; // this node's keys are shown instead
  }
  clusterHotKeys.due_ms = Date.now() + HOT_KEYS_MS;
}

/** @param {Status} status */
function showHotKeys({ cluster, hot, node }) {
  $("hot").hidden = !hot;
  if (!hot) return;
  // In a simulation, the request would become part of the run.
  const mayAsk = cluster && cluster.in_touch && !simulation;
  if (!mayAsk) clusterHotKeys.keys = null;
  else if (!document.hidden && Date.now() >= clusterHotKeys.due_ms) fetchClusterHotKeys();
  put($("hot-scope"), clusterHotKeys.keys ? clusterHotKeys.scope : visible(node, 40));
  /** @type {HotKey[]} */
  const all = clusterHotKeys.keys || hot;
  const shown = all.filter(({ per_s }) => per_s >= HOT_PER_S_MIN);
  $("hot").querySelector(".none").hidden = shown.length > 0;
  fill($("hot-rows"), "hot-row", shown, (entry, row) => {
    const button = row.querySelector("button");
    button.value = entry.key;
    button.disabled = IN_PART.test(entry.key) || Boolean(simulation);
    return { key: visible(entry.key), pace: `${count(entry.per_s)} / s` };
  });
}
