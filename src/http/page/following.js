// The source that this node or cluster follows, and its own followers.

const FOLLOWING_WARNS_S = 10;

/** @param {Status} status */
function* followingFindings({ source, followers }) {
  if (source) {
    const address = visible(source.address);
    const why = source.problem ? `: ${visible(source.problem, 300)}` : "";
    if (source.needs_operator) yield bad(`The link to the source ${address} has stopped${why}.`);
    else if (source.state === "sync") yield warn(`A full sync from ${address} is running.`);
    else if (source.state !== "connected") yield warn(`The link to ${address} is down${why}.`);
    else if (source.lag_ms > FOLLOWING_WARNS_S * 1000) {
      yield warn(`This standby is ${time(source.lag_ms * 1000)} behind ${address}.`);
    } else yield note(`This is a standby of ${address}.`);
  }
  for (const { address, state, silent_s } of followers ?? []) {
    if (state === "online" && silent_s > FOLLOWING_WARNS_S) {
      yield warn(`The follower ${visible(address)} has been silent for ${seconds(silent_s)}.`);
    }
  }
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
