// What a visitor asks of the node: where the copies of a key are, and faults.

const ANSWER_MS = 10_000;
const SILENCE = "The node doesn't answer.";

/**
 * What a request brings; throws an Error with words that can be shown.
 * @param {string} path
 * @param {RequestInit} [request]
 * @param {number} [timeout_ms]
 */
async function ask(path, request = {}, timeout_ms = ANSWER_MS) {
  const signal = AbortSignal.timeout(timeout_ms);
  // Browsers refuse an address that has a login, as that of the page itself may have.
  const address = new URL(path, location.origin + location.pathname);
  const answer = await fetch(address, { ...request, signal }).catch(() => null);
  if (!answer) throw new Error(SILENCE);
  const told = await answer.json().catch(() => null);
  if (told?.error) {
    throw new Error(`${visible(told.error.code, 30)} ${visible(told.error.message, 200)}`);
  }
  if (!answer.ok || !told) throw new Error(`The node answers with HTTP status ${answer.status}.`);
  return told;
}

/** @param {unknown[]} body a command, or a pipeline @param {number} [timeout_ms] */
function post(body, timeout_ms) {
  const headers = { "Content-Type": "application/json" };
  return ask("commands", { method: "POST", headers, body: JSON.stringify(body) }, timeout_ms);
}

/** @param {string[]} words of a command */
const run = async (words) => (await post(words)).result;

// --- the copies of a key ------------------------------------------------------------------------

/** A minority of the replicas may lack the newest write. @param {any} told what EXPLAIN says */
function hasMajority(told) {
  const copies = told.replicas.filter((copy) => copy.role !== "coming");
  return 2 * copies.filter((copy) => copy.answered).length > copies.length;
}

/** In words. @param {any} told what EXPLAIN says */
function verdictOn(told) {
  const copies = told.replicas.filter((copy) => copy.role !== "coming");
  const heard = copies.filter((copy) => copy.answered);
  const versions = new Set(heard.map((copy) => copy.version));
  const all = heard.length === 1 ? "One replica" : `All ${heard.length} replicas`;
  const isWhole = heard.length === copies.length;
  const are = heard.length === 1 ? "has it" : "are equal";
  let text = `${all}${isWhole ? "" : " that answered"} ${are}.`;
  if (versions.has(null)) text = "There is no such key.";
  if (versions.size > 1) text = "The replicas differ.";
  if (!hasMajority(told)) text = "Too few replicas answered to tell its current value.";
  if (heard.length === 0) text = "No replica answered.";
  else if (!isWhole) text += ` ${copies.length - heard.length} of ${copies.length} didn't answer.`;
  if (!told.serving) text += " Its primary doesn't serve it at the moment.";
  if (told["hint-pending"]) text += " This node holds a newer write as a hint.";
  return text;
}

/** @param {any} copy @param {bigint | null} newest null if it is unknown */
function valueOf(copy, newest) {
  if (!copy.answered) return "no answer";
  if (newest === null) return "may be outdated";
  if (copy.version === null) return "none";
  return BigInt(copy.version) === newest ? "newest" : "older";
}

/** @param {any} told what EXPLAIN says */
function showCopies(told) {
  // They don't fit into a number, and come as text.
  const versions = told.replicas.map((copy) => BigInt(copy.version ?? 0));
  const highest = versions.reduce((most, version) => (version > most ? version : most), 0n);
  const newest = hasMajority(told) ? highest : null;
  fill($("copy-rows"), "copy-row", told.replicas, (copy, row) => {
    row.dataset.value = valueOf(copy, newest);
    return {
      name: visible(copy.name, 40),
      part: visible(copy.role),
      value: valueOf(copy, newest),
      written: copy["age-ms"] === null ? UNKNOWN : `${time(copy["age-ms"] * 1000)} ago`,
    };
  });
  const isShared = known.status?.cluster;
  const partition = told.partitions === 1 ? "The only partition" : `Partition ${told.partition}`;
  const group = told.group ? `, key group ${visible(told.group, 40)}` : "";
  put($("found-place"), isShared ? `${partition}, slot ${told.slot}${group}.` : "");
}

let searches = 0;

/** @param {string} key */
async function find(key) {
  const search = (searches += 1);
  put($("found"), "Asking …");
  $("found-copies").hidden = true;
  put($("found-place"), "");
  let text = "";
  let told = null;
  try {
    told = (await ask(`keys?explain=${encodeURIComponent(key)}`)).result;
    text = `${visible(key)}: ${verdictOn(told)}`;
  } catch (error) {
    text = error.message;
  }
  if (search !== searches) return; // another key is looked for by now
  put($("found"), text);
  $("found-copies").hidden = !told;
  if (told) showCopies(told);
}

$("search").addEventListener("submit", (event) => {
  event.preventDefault();
  find($("key").value);
});

$("hot-rows").addEventListener("click", (event) => {
  const button = event.target.closest("button");
  if (!button) return;
  $("key").value = button.value;
  $("find").scrollIntoView({ block: "nearest" });
  find(button.value); // a field of a form has no line feeds, a key may
});

// --- faults -------------------------------------------------------------------------------------

const FAULTS = [
  ["Cut the link", "PARTITION"],
  ["Delay by 200 ms", "DELAY", "200", "50"],
  ["Lose 20 %", "DROP", "20"],
  ["Double 20 %", "DUPLICATE", "20"],
];

/** @param {string[]} words */
async function disturb(words) {
  put($("fault-answer"), "");
  await run(["FAULT", ...words]).catch((error) => put($("fault-answer"), error.message));
}

for (const [label, ...words] of FAULTS) {
  const button = document.createElement("button");
  button.type = "button";
  button.textContent = label;
  button.addEventListener("click", () => disturb([...words, "WITH", $("with").value]));
  $("fault-buttons").append(button);
}
$("clear").addEventListener("click", () => disturb(["CLEAR"]));
