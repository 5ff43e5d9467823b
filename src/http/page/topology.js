// Where writes flow: from a standby's source to the primary, its replicas, and the followers.

/**
 * @typedef {Finding & {name: string, where?: string}} Card
 * @typedef {{node: string, changes: number | null, ms?: number, in_sync?: boolean}} Lag
 */

const LAG_POLL_MS = 2000;
const LAG_WARNING_MS = 1000;

/** Only the primary has the lag in STATUS. On other nodes, EXPLAIN asks the replicas. */
const explainedLag = new Poll(LAG_POLL_MS, async () => {
  /** @type {{replicas: Record<string, any>[]}} */
  const { replicas } = await query(["EXPLAIN", ""], {});
  return replicas
    .filter((replica) => replica.answered)
    .map((each) => ({ node: each.name, changes: each.lag, in_sync: each["in-sync"] === 1 }));
});

/**
 * @param {Status} status
 * @returns {Lag[]}
 */
function replicaLags({ cluster, nodes, stats }) {
  const isPrimary = nodes.some((/** @type {NodeStatus} */ node) => node.is_self && node.primaries);
  if (!cluster.in_touch) return [];
  return isPrimary ? stats.lag : explainedLag.read(true) || [];
}

/**
 * @param {Lag | undefined} lag
 * @returns {Finding}
 */
function lagFinding(lag) {
  if (lag && lag.in_sync === false) return warn("catching up");
  if (!lag || lag.changes === null) return note("lag unknown");
  const { changes, ms = 0 } = lag;
  if (changes === 0) return good("in sync");
  const age = ms > 0 ? ` (${time(ms * 1000)})` : "";
  const text = `${counted(changes, "change")} behind${age}`;
  return ms < LAG_WARNING_MS ? good(text) : warn(text);
}

/**
 * @param {NodeStatus} node
 * @param {Lag[]} lags
 * @param {Status} status
 * @returns {Finding}
 */
function memberFinding(node, lags, { cluster }) {
  if (node.state !== "alive") return (node.is_lost ? bad : warn)(visible(node.state).toUpperCase());
  switch (dataRole(node)) {
    case "primary":
      return cluster.in_touch ? good("in service") : warn("last known primary");
    case "replica":
      return lagFinding(lags.find((lag) => lag.node === node.id));
    case "future replica":
      return warn("full sync");
    default:
      return note("holds no data");
  }
}

/** @param {Status} status */
function showTopology(status) {
  /** @type {NodeStatus[]} */
  const members = hasOnePartition(status) ? status.nodes : [];
  const lags = members.length > 0 ? replicaLags(status) : [];
  /** @param {string[]} roles */
  const cardsOf = (...roles) =>
    members
      .filter((node) => roles.includes(dataRole(node)))
      .map((node) => ({
        name: visible(node.id, 40),
        where: visible(node.address),
        ...memberFinding(node, lags, status),
      }));
  /** @type {[string, Card[]][]} */
  const groups = [
    ["source", status.source ? [sourceCard(status.source)] : []],
    ["primary", cardsOf("primary")],
    ["replicas", cardsOf("replica", "future replica")],
    ["spares", cardsOf("spare")],
    ["followers", followerCards(status)],
  ];
  for (const [id, cards] of groups) {
    const group = $(`group-${id}`);
    group.hidden = cards.length === 0;
    group.style.setProperty("--cards", cards.length);
    fill(group.querySelector("ul"), "card", cards, ({ name, where = "", text, grade }, row) => {
      row.dataset.grade = grade;
      return { name, where, text };
    });
  }
  $("topology").hidden = groups.every(([, cards]) => cards.length === 0);
}
