// The charts and the list of events, from what the node has recorded (GET /admin/history).
//
// dygraphs draws the lines and axes. It writes labels as HTML, so it is given only numbers and the
// page's own texts.

/**
 * @typedef {object} ChartSpec
 * @property {string} title
 * @property {Record<string, string>} series their labels, by field of the samples
 * @property {(value: number | null) => string} format
 * @property {number} leastTop keeps an idle node's noise from filling the chart
 */

/** @type {Record<string, ChartSpec>} */
const CHARTS = {
  requests: {
    title: "Requests / s",
    series: { ops_per_s: "executed here", client_ops_per_s: "from its clients" },
    format: count,
    leastTop: 10,
  },
  latency: {
    title: "Latency",
    series: { p50_us: "p50", p99_us: "p99" },
    format: time,
    leastTop: 10,
  },
  fsync: { title: "Fsync latency", series: { fsync_us: "mean" }, format: time, leastTop: 100 },
  errors: { title: "Errors / s", series: { errors_per_s: "" }, format: count, leastTop: 1 },
  memory: { title: "Memory", series: { memory: "" }, format: bytes, leastTop: 1024 },
  lag: {
    title: "Replication lag",
    series: { lag_ms: "" },
    format: (ms) => time(ms === null ? null : ms * 1000),
    leastTop: 10,
  },
};

const Graph = /** @type {any} */ (window).Dygraph;
// Its legend needs inline styles, which the page's Content-Security-Policy forbids.
Graph.PLUGINS.splice(Graph.PLUGINS.indexOf(Graph.Plugins.Legend), 1);

const SPAN_MIN_MS = 30 * 1000;

/** @type {Record<string, string>} */
const GRADE_OF_SEVERITY = { info: "note", warning: "warn", error: "bad" };

const recorded = {
  history: /** @type {any} */ (null),
  revision: "", // of the status for which it was fetched
  isFetching: false,
  graphs: /** @type {Map<string, any>} */ (new Map()),
};

/**
 * With the date, unless it is that of `nowMs`.
 * @param {number} ms
 * @param {number} nowMs
 */
function eventTime(ms, nowMs) {
  const date = new Date(ms);
  if (date.toDateString() === new Date(nowMs).toDateString()) return clockTime(ms);
  return `${date.toLocaleDateString("en-GB", { day: "numeric", month: "short" })} ${clockTime(ms)}`;
}

/** @param {string} name of a custom property */
const themeColor = (name) => getComputedStyle(document.body).getPropertyValue(name).trim();

/**
 * @param {ChartSpec} spec
 * @param {any[][]} rows
 */
function graphOptions(spec, rows) {
  const end = recorded.history.time_ms;
  const top = Math.max(spec.leastTop, ...rows.flatMap((row) => row.slice(1)));
  const line = themeColor("--line");
  return {
    file: rows,
    dateWindow: [Math.min(rows[0][0].getTime(), end - SPAN_MIN_MS), end],
    valueRange: [0, top * 1.15],
    colors: [themeColor("--series-1"), themeColor("--series-2")],
    gridLineColor: line,
    axisLineColor: line,
    gridLineWidth: 1,
    strokeWidth: 1.5,
    axisLabelFontSize: 11,
    labelsKMG2: spec.format === bytes,
    axes: {
      x: { drawGrid: false, pixelsPerLabel: 80 },
      y: { axisLabelWidth: 52, pixelsPerLabel: 22, axisLabelFormatter: spec.format },
    },
    interactionModel: {}, // no zoom, so that a finger on a chart scrolls the page
  };
}

/**
 * @param {string} name
 * @param {any} figure
 */
function drawChart(name, figure) {
  const spec = CHARTS[name];
  const { samples, time_ms: nowMs } = recorded.history;
  const isAlone = document.body.dataset.alone === "yes";
  const fields = Object.keys(spec.series).filter((field) => !(isAlone && /^client/.test(field)));
  const sinceMs = nowMs - Number($("history-span").value) * 1000;
  /** @type {any[][]} */
  const rows = samples.time_ms
    .map((/** @type {number} */ ms, /** @type {number} */ i) => [
      new Date(ms),
      ...fields.map((field) => samples[field][i]),
    ])
    .filter((/** @type {any[]} */ row) => row[0] >= sinceMs);
  if (rows.length === 0) rows.push([new Date(nowMs), ...fields.map(() => null)]);

  /** @param {number} [index] of the row under the pointer; else the latest is shown */
  const showLegend = (index) => {
    const [date, ...values] = rows[index === undefined ? rows.length - 1 : index];
    put(figure.querySelector("small"), index === undefined ? "" : clockTime(date));
    fill(figure.querySelector("ul"), "legend-row", fields, (field, row, i) => ({
      label: isAlone && name === "requests" ? "" : spec.series[field],
      value: spec.format(values[i]),
    }));
  };
  const options = {
    ...graphOptions(spec, rows),
    labels: ["time", ...fields],
    highlightCallback: (/** @type {any[]} */ ...event) => showLegend(event[3]),
    unhighlightCallback: () => showLegend(),
  };
  showLegend();
  const graph = recorded.graphs.get(name);
  if (graph) {
    graph.resize();
    graph.updateOptions(options);
  } else {
    recorded.graphs.set(name, new Graph(figure.querySelector(".plot"), rows, options));
  }
}

function drawCharts() {
  if (!recorded.history) return;
  for (const name of Object.keys(CHARTS)) {
    const figure = $(`chart-${name}`);
    if (figure.clientWidth > 0) drawChart(name, figure); // a hidden chart can't be laid out
  }
}

function showEvents() {
  const { events, time_ms: nowMs } = recorded.history;
  const newestFirst = [...events].reverse().sort((one, other) => other.time_ms - one.time_ms);
  fill($("event-rows"), "event-row", newestFirst, (event, row) => {
    row.dataset.grade = GRADE_OF_SEVERITY[event.severity];
    row.querySelector("time").dateTime = new Date(event.time_ms).toISOString();
    // A node that was cut off knows only when it learned of the event.
    const when = (event.late ? "before " : "") + eventTime(event.time_ms, nowMs);
    return { time: when, text: visible(event.text, 200) };
  });
}

/**
 * Fetches the history if the status says that it has changed.
 * @param {Status} status
 */
async function followHistory(status) {
  const run = status.simulation && status.simulation.run;
  const revision = JSON.stringify([run, status.node, status.history_revision]);
  const isSeen = !document.hidden && !$("overview").hidden;
  if (revision === recorded.revision || recorded.isFetching || !isSeen) return;
  Object.assign(recorded, { isFetching: true });
  try {
    const history = await ask("admin/history");
    if (!history.samples) return; // the simulated node has just gone down
    Object.assign(recorded, { history, revision });
    put($("history-error"), "");
    showEvents();
    drawCharts();
  } catch (error) {
    put($("history-error"), `The history is out of date: ${messageOf(error)}`);
  } finally {
    Object.assign(recorded, { isFetching: false });
  }
}

fill($("charts"), "chart", Object.entries(CHARTS), ([name, { title }], figure) => {
  figure.id = `chart-${name}`;
  figure.classList.toggle("cluster-only", name === "lag");
  return { title };
});
$("history-span").addEventListener("change", drawCharts);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", drawCharts);
new ResizeObserver(() => requestAnimationFrame(drawCharts)).observe($("charts"));
