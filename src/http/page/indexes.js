// The search view: the indexes with their progress, and the results of a query in pages.

const HITS_PER_PAGE = 20;
const FIELD_BYTES = 300;
const BUILD_POLL_MS = 1000;

const hitPager = new Pager($("index-query"));
let indexNames = /** @type {Bytes[]} */ ([]);
let buildPoll = 0;

/**
 * @param {Reply} reply to FT.INFO
 * @returns {Record<string, string>}
 */
function indexFacts({ result: info, error }) {
  if (error) return { covers: "", fields: "", documents: UNKNOWN, state: errorText(error) };
  const { key_type: type, prefixes } = info.index_definition;
  const patterns = prefixes.map((/** @type {Bytes} */ prefix) => `${escaped(prefix, KEY_BYTES)}*`);
  const fields = info.attributes.map(
    (/** @type {any} */ field) => `${keyText(field.attribute)} ${visible(field.type)}`,
  );
  const percent = Math.floor(100 * Number(info.percent_indexed));
  const failures = Number(info.hash_indexing_failures);
  const state = Number(info.indexing) ? `building, ${percent}%` : "ready";
  return {
    covers: `${visible(type)} ${listed(patterns)}`,
    fields: fields.join(", "),
    documents: count(Number(info.num_docs)),
    state: failures > 0 ? `${state}; ${count(failures)} not indexed` : state,
  };
}

/** @param {Bytes[]} names */
function offerIndexes(names) {
  if (JSON.stringify(names) === JSON.stringify(indexNames)) return;
  const chosen = JSON.stringify(indexNames[$("query-index").selectedIndex]);
  const kept = names.findIndex((name) => JSON.stringify(name) === chosen);
  indexNames = names;
  $("query-index").replaceChildren(...names.map((name) => new Option(keyText(name))));
  $("index-query").hidden = names.length === 0;
  if (kept < 0) hitPager.clear("");
  else $("query-index").selectedIndex = kept;
}

/** Repeats while an index is being built and the view is open. */
async function listIndexes() {
  if ($("indexes").hidden) return;
  try {
    /** @type {Bytes[]} */
    const names = await query(["FT._LIST"], {});
    const replies = await runPipeline(names.map((name) => ["FT.INFO", name]), {});
    fill($("index-rows"), "index-row", names, (name, _, i) => ({
      name: keyText(name),
      ...indexFacts(replies[i]),
    }));
    offerIndexes(names);
    put($("index-note"), names.length > 0 ? "" : "No indexes. Create one with FT.CREATE.");
    clearTimeout(buildPoll);
    if (replies.some(({ result }) => result && Number(result.indexing))) {
      buildPoll = window.setTimeout(listIndexes, BUILD_POLL_MS);
    }
  } catch (error) {
    put($("index-note"), messageOf(error));
  }
}

/** @param {{id: Bytes, extra_attributes?: Record<string, any>}} hit */
function hitRow({ id, extra_attributes: fields }) {
  const lines = Object.entries(fields || {}).map(
    ([name, value]) => `${keyText(name)}: ${escaped(value, FIELD_BYTES)}`,
  );
  return tableRow("td", [keyText(id), lines.join("\n")]);
}

function runQuery() {
  const index = indexNames[$("query-index").selectedIndex];
  const search = ["FT.SEARCH", index, $("query-text").value || "*", "DIALECT", 2];
  let total = 0;
  hitPager.open({
    size: HITS_PER_PAGE,
    async load(cursor) {
      const reply = await query([...search, "LIMIT", cursor || 0, HITS_PER_PAGE], {});
      const next = cursor + HITS_PER_PAGE;
      total = reply.total_results;
      return { items: reply.results, cursor: next < total ? next : null };
    },
    prepare: async (hits, first) => () => {
      $("hit-rows").replaceChildren(...hits.map(hitRow));
      const range = rangeText("Results", first, hits.length);
      return hits.length > 0 ? `${range} of ${plain.format(total)}` : range;
    },
  });
}

$("query-form").addEventListener("submit", (/** @type {Event} */ event) => {
  event.preventDefault();
  listIndexes();
  runQuery();
});
