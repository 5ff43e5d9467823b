// The source that this node or cluster follows, and its own followers.

const FOLLOWING_LATE_S = 10;
const REMOTE_LATE_S = 120; // as for the condition backup-remote-lagging

/** @param {Status} status */
function showStandby({ source }) {
  document.body.dataset.standby = source ? "yes" : "no";
  $("standby").hidden = !source;
  if (source) put($("standby-source"), visible(source.address));
}

/** @type {Record<string, Finding>} */
const LINK_STATES = { connected: good("link up"), sync: warn("full sync") };

/**
 * @param {Status} source
 * @returns {Card}
 */
function sourceCard({ address, state, lag_ms }) {
  const { grade, text } = LINK_STATES[state] ?? bad("link down");
  const lag = Number.isFinite(lag_ms) ? `, ${time(lag_ms * 1000)} behind` : "";
  const isLate = grade === "good" && lag_ms > FOLLOWING_LATE_S * 1000;
  return { name: visible(address), grade: isLate ? "warn" : grade, text: text + lag };
}

/** @param {number} age_s */
function restorableTo(age_s) {
  return `restorable to ${seconds(age_s)} ago`;
}

/**
 * @param {Status} backup one that is not connected
 * @returns {Card}
 */
function absentBackupCard({ name, stopped, restorable_s }) {
  const parts = [stopped ? "stopped" : "not connected"];
  if (Number.isFinite(restorable_s)) parts.push(restorableTo(restorable_s));
  return { name: `Backup ${visible(name)}`, ...(stopped ? bad : warn)(parts.join(", ")) };
}

/**
 * A follower without a port is a tool, which is usually a continuous backup.
 * @param {Status} follower
 * @param {Status} [backup] its entry in the list of backups
 * @returns {Card}
 */
function followerCard(follower, backup) {
  const { name, address, state, lag_bytes, silent_s, remote_lag_s, awaits_upload } = follower;
  const isTool = address.endsWith(":0");
  const card = {
    name: (isTool ? "Backup" : "Standby") + (name ? ` ${visible(name)}` : ""),
    where: visible(isTool ? address.slice(0, -2) : address),
  };
  if (state === "wait_bgsave") return { ...card, ...warn("waiting to sync") };
  if (state !== "online") return { ...card, ...warn("full sync") };
  const parts = [lag_bytes > 0 ? `${bytes(lag_bytes)} behind` : "in sync"];
  const isSilent = silent_s > FOLLOWING_LATE_S;
  if (isSilent) parts.push(`silent for ${seconds(silent_s)}`);
  // The backup's last report is as old as its silence.
  const remote_s = Number.isFinite(remote_lag_s) ? remote_lag_s + silent_s : NaN;
  const age_s = backup?.restorable_s ?? remote_s;
  if (awaits_upload) parts.push("not restorable");
  else if (age_s >= 0) parts.push(restorableTo(age_s));
  const isLate = isSilent || awaits_upload || remote_s > REMOTE_LATE_S;
  return { ...card, ...(isLate ? warn : good)(parts.join(", ")) };
}

/**
 * Sorted, because the order in STATUS changes when a follower reconnects.
 * @param {Status} status
 */
function followerCards({ followers, backups }) {
  /** @type {Map<string, Status>} */
  const absent = new Map();
  for (const backup of backups || []) absent.set(backup.name, backup);
  /** @type {Card[]} */
  const cards = [];
  for (const follower of followers || []) {
    cards.push(followerCard(follower, absent.get(follower.backup)));
    absent.delete(follower.backup);
  }
  for (const backup of absent.values()) cards.push(absentBackupCard(backup));
  return cards.sort((a, b) => byName.compare(`${a.name} ${a.where}`, `${b.name} ${b.where}`));
}
