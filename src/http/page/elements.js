// How text gets into the page. Rows are kept and changed in place, so that a selection or the
// keyboard's focus outlives the next second.

/** @param {string} id @returns {any} */
const $ = (id) => document.getElementById(id);

/** @param {Element} element @param {string} text */
function put(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * Gives `parent` a copy of the template for each item.
 * @template Item
 * @param {HTMLElement} parent
 * @param {string} template its id
 * @param {Item[]} items
 * @param {(item: Item, row: any, index: number) => Record<string, string>} texts by data-is
 */
function fill(parent, template, items, texts) {
  while (parent.children.length > items.length) parent.lastElementChild.remove();
  while (parent.children.length < items.length) {
    parent.append($(template).content.firstElementChild.cloneNode(true));
  }
  items.forEach((item, index) => {
    const row = parent.children[index];
    for (const [name, text] of Object.entries(texts(item, row, index))) {
      put(row.querySelector(`[data-is="${name}"]`), text);
    }
  });
}

/** @param {string} id @param {[string, string][]} pairs */
const fillPairs = (id, pairs) => fill($(id), "pair", pairs, ([what, value]) => ({ what, value }));

/** From then on, a result that is not refreshed states its age. */
const AGED_S = 5;

function showAges() {
  for (const element of document.querySelectorAll(".age")) {
    const ms = Number(element.getAttribute("data-read-ms"));
    const age_s = Math.floor((Date.now() - ms) / 1000);
    const age = age_s < AGED_S ? "" : `, ${seconds(age_s)} ago`;
    put(element, ms > 0 ? `As of ${clockTime(ms)}${age}` : "");
  }
}

/**
 * Says when a result was read.
 * @param {Element} element of the class `age`
 * @param {number} ms 0 if there is no result
 */
function stamp(element, ms) {
  element.setAttribute("data-read-ms", String(ms));
  showAges();
}
