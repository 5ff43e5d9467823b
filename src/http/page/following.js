// The source that this node or cluster follows, and its own followers.

/** @param {Status} status */
function* standbyNote({ source }) {
  if (source) yield note(`This is a standby of ${visible(source.address)}.`);
}

/** @type {Record<string, string>} */
const LINK_STATES = { connected: "link up", sync: "full sync" };

/** @param {{source?: Status, followers?: Status[]}} status */
function showFollowing({ source, followers }) {
  /** @type {[string, string][]} */
  const pairs = (followers ?? []).map(({ address, state, lag_bytes }) => [
    `Follower ${visible(address)}`,
    state === "online" ? `${bytes(lag_bytes)} behind` : "full sync",
  ]);
  if (source) {
    const state = LINK_STATES[source.state] ?? "link down";
    const lag = Number.isFinite(source.lag_ms) ? `, ${time(source.lag_ms * 1000)} behind` : "";
    pairs.unshift([`Source ${visible(source.address)}`, state + lag]);
  }
  $("following").hidden = pairs.length === 0;
  fillPairs("following-rows", pairs);
}
