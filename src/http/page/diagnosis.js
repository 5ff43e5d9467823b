// What is the matter with a cluster, in words. Pure: from what STATUS says, and has said before.

/**
 * @typedef {"bad" | "warn" | "note" | "good"} Grade
 * @typedef {{grade: Grade, text: string}} Finding
 * @typedef {Record<string, any>} Status an answer of STATUS; any value may be null
 * @typedef {object} Past
 * @property {Status} [earlier] what the same node said some seconds ago
 * @property {Map<number, number>} [primaries] how many partitions each node was primary of when it
 *   was last seen alive
 */

const MEMORY_WARNS = 0.9;
const CLOCK_WARNS_US = 100_000;
const LAG_WARNS_MS = 1000;
const RESUME = "CLUSTER REBALANCE RESUME";

/** @type {Grade[]} */
const ORDER = ["bad", "warn", "good", "note"];

/** @type {(grade: Grade) => (text: string) => Finding} */
const graded = (grade) => (text) => ({ grade, text });
const [bad, warn, good, note] = ["bad", "warn", "good", "note"].map(graded);

const named = (text) => visible(text, 40);
const names = (nodes, last) =>
  listed(
    nodes.map((node) => named(node.id)),
    last,
  );
const inState = (status, state) => status.nodes.filter((node) => node.state === state);

/** "node2 is", "node2 and node3 are". */
const subject = (nodes, one, many) => `${names(nodes)} ${nodes.length > 1 ? many : one}`;

/** How the node that was asked stands to the others. @param {Status} status */
function standing({ cluster, nodes, node }) {
  const isOutside = nodes.find((each) => each.is_self)?.state === "joining" && !cluster.in_touch;
  if (isOutside) {
    return [bad(`${named(node)} has not joined the cluster yet, and serves no data.`)];
  }
  if (cluster.in_touch === false) {
    const rest = "its clients can read and write at level ANY only.";
    return [bad(`${named(node)} cannot reach a majority of the nodes: ${rest}`)];
  }
  return cluster.leader ? [] : [warn("No leader is known. The nodes are electing one.")];
}

/** What one more failure does. @param {Status} status */
function risk(status) {
  const left = status.nodes.filter((node) => node.state !== "down");
  for (const [effect, what] of [
    ["the cluster stops", "the cluster"],
    ["some keys stop", "some keys"],
  ]) {
    const needed = left.filter((node) => node.if_it_fails === effect);
    if (needed.length === 0) continue;
    if (needed.length === left.length) return ` One more failure stops ${what}.`;
    return ` If ${names(needed, "or")} fails too, ${effect}.`;
  }
  // Null says that nothing stops; a program that doesn't know the field says nothing.
  return left.every((node) => node.if_it_fails === null) ? " Tolerates 1 more failure." : "";
}

/** @param {Status} status @param {Past} past */
function deaths(status, past) {
  const gone = inState(status, "down");
  if (gone.length === 0) return [];
  const start = `${subject(gone, "is", "are")} down`;
  const numbers = new Set(gone.map((node) => node.number));
  const places = status.partitions ?? [];
  const stuck = places.filter((place) => place.length === 0 || numbers.has(place[0])).length;
  if (places.length === 1) {
    if (stuck > 0) return [bad(`${start}: there is no primary, and commands fail.`)];
    const primary = status.nodes.filter((node) => node.number === places[0][0]);
    return [bad(`${start}. The primary is ${names(primary)}.${risk(status)}`)];
  }
  if (stuck > 0) {
    const share = `${count(stuck)} of ${count(places.length)} partitions`;
    return [bad(`${start}: ${share} have no primary, and commands on their keys fail.`)];
  }
  const had = gone.reduce((sum, node) => sum + (past.primaries?.get(node.number) ?? 0), 0);
  const theirs = (gone.length > 1 ? "their " : "its ") + (had > 0 ? `${count(had)} ` : "");
  return [bad(`${start}: ${theirs}partitions have other primaries.${risk(status)}`)];
}

/** @param {Status} status */
function otherStates(status) {
  const joining = inState(status, "joining").filter((node) => !node.is_self);
  /** @type {[any[], (text: string) => Finding, string, string][]} */
  const rows = [
    [inState(status, "suspect"), warn, "doesn't answer", "don't answer"],
    [
      inState(status, "stale"),
      warn,
      "is out of service: its clock is off, or its disk is failing",
      "are out of service: their clocks are off, or their disks are failing",
    ],
    [joining, note, "is joining", "are joining"],
    [inState(status, "leaving"), note, "is leaving", "are leaving"],
  ];
  return rows
    .filter(([nodes]) => nodes.length > 0)
    .map(([nodes, grade, one, many]) => grade(`${subject(nodes, one, many)}.`));
}

const SPLIT_PHASES = ["preparing", "holding", "sealed"];

/** What a split waits for, or why the cluster has spare nodes. @param {Status} status */
function splitting({ cluster: { split, split_detail: detail } }) {
  if (!detail) return [];
  const reason = visible(detail, 300);
  if (SPLIT_PHASES.includes(split)) return [note(`The cluster is splitting: ${reason}.`)];
  if (split === "due") return [warn(`A split is due: ${reason}.`)];
  return [note(`The cluster has not split: ${reason}.`)];
}

/** @param {Status} status */
function moves({ cluster, nodes }) {
  const { under_way: running = 0, waiting = 0, paused, seconds_left: left } =
    cluster.rebalancing ?? {};
  const open = running + waiting;
  const partitions = `${count(open)} partition${open === 1 ? "" : "s"}`;
  if (paused && open > 0) {
    const wait = open === 1 ? "waits" : "wait";
    return [warn(`Rebalancing is paused: ${partitions} ${wait} for ${RESUME}.`)];
  }
  if (open > 0) {
    const end = Number.isFinite(left) ? `, for about ${seconds(left)} more` : "";
    return [note(`Rebalancing: ${partitions} to go${end}.`)];
  }
  if (["due", ...SPLIT_PHASES].includes(cluster.split)) return [];
  const isWell = cluster.in_touch && nodes.every((node) => node.state === "alive");
  return isWell && cluster.settled === false ? [note("Some replicas are still catching up.")] : [];
}

/** Trouble that a node can have in a cluster or alone. @param {Status} status */
function* health(status) {
  const { log, lag } = status.stats ?? {};
  const disk = "check its disk.";
  if (log?.last_write_ok === false) yield bad(`${named(status.node)} can't write its log: ${disk}`);
  if (log?.last_snapshot_ok === false) {
    yield warn(`${named(status.node)} could not write its last snapshot: ${disk}`);
  }
  for (const node of status.nodes) {
    const used = node.maxmemory > 0 ? node.memory / node.maxmemory : 0;
    if (used >= MEMORY_WARNS) {
      yield warn(`${named(node.id)} has used ${Math.floor(used * 100)} % of its memory.`);
    }
    const off = Math.abs(node.clock_offset_us);
    if (off > CLOCK_WARNS_US) {
      const end = "the cluster's time needs a majority of the clocks within 500 ms.";
      yield warn(`The clock of ${named(node.id)} is ${time(off)} off; ${end}`);
    }
  }
  const alive = new Set(inState(status, "alive").map((node) => node.id));
  for (const { node, ms } of lag ?? []) {
    if (ms > LAG_WARNS_MS && alive.has(node)) {
      yield warn(`The replicas on ${named(node)} are ${time(ms * 1000)} behind.`);
    }
  }
  const versions = [...new Set(status.nodes.map((node) => node.version).filter(Boolean))];
  if (versions.length > 1) {
    yield note(`The nodes run different versions: ${listed(versions.map(named))}.`);
  }
}

/** What clients were told in the last seconds. @param {Status} status @param {Past} past */
function answers(status, { earlier }) {
  if (!earlier?.stats || !status.stats) return [];
  const passed = seconds(Math.round((status.time_ms - earlier.time_ms) / 1000));
  return [
    ["refused", "commands were refused, because too few replicas answered"],
    ["uncertain", "commands ended as -UNCERTAIN"],
    ["conflicts", "writes lost against newer ones (see CONFLICTS)"],
  ].flatMap(([field, what]) => {
    const more = status.stats[field] - earlier.stats[field];
    return more > 0 ? [warn(`${count(more)} ${what} in the last ${passed}.`)] : [];
  });
}

const DEGRADATIONS = {
  slow: "it answers slowly",
  unreachable: "other nodes can't reach it reliably",
  flapping: "it has failed repeatedly",
};

/** @param {Status} status */
const degradedNodes = (status) =>
  inState(status, "alive")
    .filter((node) => node.degraded)
    .map(({ id, degraded }) =>
      warn(`${named(id)} is degraded: ${DEGRADATIONS[degraded] ?? named(degraded)}.`),
    );

/** Whether one rack or host may fail, if there are several. @param {Status} status */
function* failureDomains({ cluster }) {
  if (!cluster.in_touch || !(cluster.failures_tolerated > 0)) return;
  for (const domain of ["rack", "host"]) {
    const total = cluster[`${domain}s`];
    if (!(total > 1)) continue;
    if (cluster[`${domain}_loss_unknown`]) {
      yield note(`It is unknown whether nodes share a ${domain}: upgrade them, or set host-id.`);
      continue;
    }
    yield cluster[`survives_${domain}_loss`]
      ? note(`Survives the loss of any one of its ${total} ${domain}s.`)
      : warn(`The loss of one ${domain} can make keys unavailable (see CLUSTER PLAN).`);
  }
}

/** That all is up, and what that is good for. @param {Status} status */
function summary({ cluster, nodes, node }) {
  if (!cluster) {
    return [good(`${named(node)} is up. It is standalone: its data has no replica.`)];
  }
  const isUp = (each) => !["down", "suspect", "stale"].includes(each.state);
  if (!cluster.in_touch || !nodes.every(isUp)) return [];
  const all =
    ["", "The only node is", "Both nodes are"][nodes.length] ?? `All ${nodes.length} nodes are`;
  const bears = cluster.failures_tolerated;
  if (bears === 0 && nodes.length > 1) return [good(`${all} up. If one fails, the cluster stops.`)];
  const tolerance = bears > 0 ? ` Tolerates ${bears} failure${bears > 1 ? "s" : ""}.` : "";
  return [good(`${all} up.${tolerance}`)];
}

/**
 * The worst first. There is at least one.
 * @param {Status} status
 * @param {Past} [past]
 * @returns {Finding[]}
 */
function diagnose(status, past = {}) {
  const shared = [standing, deaths, otherStates, degradedNodes, splitting, moves, failureDomains];
  const own = [health, answers, followingFindings, summary];
  const found = [...(status.cluster ? shared : []), ...own].flatMap((look) => [
    ...look(status, past),
  ]);
  if (found.length === 0) found.push(note("No status is available yet."));
  return found.sort((one, other) => ORDER.indexOf(one.grade) - ORDER.indexOf(other.grade));
}
