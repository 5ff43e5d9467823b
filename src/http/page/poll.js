// Poll: a request that the overview repeats, for what STATUS doesn't have.

/** How long the next answer may take before the last one no longer counts as current. */
const POLL_GRACE_MS = 5000;

/** @template Value */
class Poll {
  /**
   * @param {number} period_ms from an answer to the next request
   * @param {() => Promise<Value>} request
   */
  constructor(period_ms, request) {
    this.period_ms = period_ms;
    this.request = request;
    this.value = /** @type {Value | null} */ (null);
    this.due_ms = 0;
    this.expires_ms = 0;
  }

  /**
   * Returns the last answer, or null if it failed or is outdated. Asks again if that is due.
   * @param {boolean} mayAsk false if no answer would be valid now
   */
  read(mayAsk) {
    // In a simulation, the request would become part of the run.
    if (!mayAsk || simulation) return null;
    const isSeen = !document.hidden && !$("overview").hidden;
    if (isSeen && Date.now() >= this.due_ms) this.refresh();
    return Date.now() < this.expires_ms ? this.value : null;
  }

  async refresh() {
    this.due_ms = Infinity;
    try {
      this.value = await this.request();
    } catch (error) {
      this.value = null;
      if (messageOf(error).startsWith("NOPERM ")) return; // retries would fill the ACL log
    }
    this.due_ms = Date.now() + this.period_ms;
    this.expires_ms = this.due_ms + POLL_GRACE_MS;
  }
}
