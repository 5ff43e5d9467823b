// Pager: shows what a cursor yields one page at a time, with Previous and Next.

/**
 * @typedef {object} Listing
 * @property {(cursor: any) => Promise<{items: any[], cursor: any}>} load the cursor is null at the
 *   start and at the end
 * @property {(items: any[], first: number) => Promise<() => string>} prepare fetches what else a
 *   page needs. The function that it returns shows the page, and returns its caption
 * @property {number} size items per page
 * @property {(one: any, other: any) => number} [order] sorts a listing that is loaded at once
 */

/** A scan for a rare pattern pauses after this long, so that it doesn't run on unattended. */
const SCAN_MS = 3000;

class Pager {
  /** @param {HTMLElement} root has a .page, a .caption, an .age, and Previous and Next buttons */
  constructor(root) {
    this.root = root;
    this.age = /** @type {Element} */ (root.querySelector(".age"));
    const buttons = root.querySelectorAll(".pager button");
    this.previous = buttons[0];
    this.next = buttons[1];
    this.walk = Pager.newWalk(null);
    this.previous.addEventListener("click", () => this.turnTo(this.walk.starts.slice(0, -1)));
    this.next.addEventListener("click", () => {
      const { starts, end } = this.walk;
      this.turnTo(end > starts[starts.length - 1] ? [...starts, end] : starts);
    });
  }

  /**
   * `starts` has the first item of each page up to the present one. `loads` has the first item,
   * the cursor and the time of each load.
   * @param {any} listing
   */
  static newWalk(listing) {
    return {
      listing: /** @type {Listing} */ (listing),
      items: /** @type {any[]} */ ([]),
      loads: /** @type {{first: number, cursor: any, ms: number}[]} */ ([]),
      cursor: /** @type {any} */ (null),
      isComplete: false,
      starts: [0],
      end: 0,
    };
  }

  /**
   * Shows a message instead of a page, and drops what is being loaded.
   * @param {string} text
   */
  clear(text) {
    this.walk = Pager.newWalk(null);
    this.showState(text, { hasPage: false });
    stamp(this.age, 0);
  }

  /** @param {Listing} listing */
  open(listing) {
    this.clear("");
    this.walk = Pager.newWalk(listing);
    return this.turnTo([0]);
  }

  /**
   * @param {string} caption
   * @param {{hasPage?: boolean, hasPrevious?: boolean, hasNext?: boolean}} state
   */
  showState(caption, { hasPage, hasPrevious = false, hasNext = false }) {
    put(/** @type {Element} */ (this.root.querySelector(".caption")), caption);
    if (hasPage !== undefined) this.root.dataset.page = hasPage ? "yes" : "no";
    // Unlike `disabled`, this leaves the keyboard's focus on the button.
    this.previous.setAttribute("aria-disabled", String(!hasPrevious));
    this.next.setAttribute("aria-disabled", String(!hasNext));
  }

  /**
   * Loads until more than `wanted` items are there.
   * @param {number} wanted
   */
  async loadBeyond(wanted) {
    const walk = this.walk;
    const deadline = Date.now() + SCAN_MS;
    const isFirst = walk.items.length === 0;
    while (walk === this.walk && !walk.isComplete && walk.items.length <= wanted) {
      const { items, cursor } = await walk.listing.load(walk.cursor);
      if (items.length > 0 || walk.loads.length === 0) {
        walk.loads.push({ first: walk.items.length, cursor: walk.cursor, ms: Date.now() });
      }
      Object.assign(walk, { items: walk.items.concat(items), cursor, isComplete: cursor === null });
      if (Date.now() > deadline) break;
    }
    const { order } = walk.listing;
    // A sorted part of a scan would look as if the items between its own did not exist.
    if (!order || !isFirst || !walk.isComplete) return;
    walk.items.sort(order);
    walk.loads.splice(1);
  }

  /**
   * Drops the items from `first` on if a load began there, so that they are read again.
   * @param {number} first
   */
  rewindTo(first) {
    const walk = this.walk;
    const index = walk.loads.findIndex((load) => load.first === first);
    if (index < 0) return;
    const [{ cursor }] = walk.loads.splice(index);
    Object.assign(walk, { items: walk.items.slice(0, first), cursor, isComplete: false });
  }

  /** @param {number[]} starts */
  async turnTo(starts) {
    const walk = this.walk;
    const first = starts[starts.length - 1];
    this.showState("Loading …", {});
    if (starts.length !== walk.starts.length) this.rewindTo(first);
    try {
      await this.loadBeyond(first + walk.listing.size);
      const items = walk.items.slice(first, first + walk.listing.size);
      const show = await walk.listing.prepare(items, first);
      if (walk !== this.walk) return;
      Object.assign(walk, { starts, end: first + items.length });
      const isPaused = !walk.isComplete && items.length < walk.listing.size;
      this.showState(show() + (isPaused ? " so far. Next continues the scan." : ""), {
        hasPage: items.length > 0,
        hasPrevious: starts.length > 1,
        hasNext: !walk.isComplete || walk.end < walk.items.length,
      });
      const [oldest] = walk.loads.filter((load) => load.first <= first).slice(-1);
      stamp(this.age, oldest.ms);
      /** @type {Element} */ (this.root.querySelector(".page")).scrollTo(0, 0);
    } catch (error) {
      if (walk === this.walk) this.clear(messageOf(error));
    }
  }
}

// A button that is marked as disabled gets no clicks.
document.addEventListener(
  "click",
  (event) => {
    const target = /** @type {Element} */ (event.target);
    if (target.closest('[aria-disabled="true"]')) event.stopPropagation();
  },
  { capture: true },
);
