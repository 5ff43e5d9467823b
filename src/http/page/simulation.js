// The bar over a simulation (`quoris sim --serve`): its time, what is done to its nodes by hand,
// and how to see the same again. Other servers tell nothing of a simulation, and have no bar.

const SOON_MS = 250; // between two looks while time goes by

/**
 * What the server last told of it.
 * @type {Record<string, any> | null}
 */
let simulation = null;
let told_ms = 0; // when that was, by this machine's clock

/** @param {number} us */
const moment = (us) => `${(us / 1e6).toFixed(3)} s`;

/** What was done to a node. */
const DONE = {
  kill: "killed",
  stop: "stopped",
  start: "started",
  cut: "cut off",
  mend: "reconnected",
};

function modeInWords({ mode, speed, result, quiet_us: quiet, time_us: now, end_us: end }) {
  if (result) {
    const verdict = result.passed ? "all checks passed" : "a check failed";
    return `is the end: ${verdict} (hash ${result.hash})`;
  }
  const rest = now < quiet ? `faults end at ${quiet / 1e6} s` : "faults have ended";
  const pace = speed === null ? "at full speed" : `at ${speed}×`;
  const does = { still: "paused", runs: `runs ${pace}` }[mode] ?? "advancing";
  return `of ${end / 1e6} s, ${does}; ${rest}`;
}

/** What can be done to a machine as it is. */
function actsOn({ state, kept_down: isKeptDown, cut: isCut }) {
  const isThere = state === "runs" || state === "paused";
  const life = isThere ? ["kill", "stop"] : isKeptDown ? ["start"] : [];
  return [...life, isCut ? "mend" : "cut"];
}

/** Unless the visitor is at it. @param {HTMLSelectElement} list @param {string | number} value */
function choose(list, value) {
  if (document.activeElement !== list) list.value = String(value);
}

/** @param {any} machine @param {HTMLElement} row */
function showMachine(machine, row) {
  const possible = simulation.result ? [] : actsOn(machine);
  for (const button of row.querySelectorAll("button")) {
    button.hidden = !possible.includes(button.value);
    button.dataset.node = machine.number;
    button.ariaLabel = `${button.textContent} ${visible(machine.name, 40)}`;
  }
  row.dataset.state = machine.state === "runs" && !machine.cut ? "alive" : "down";
  const state = { off: "has no power", paused: "is frozen" }[machine.state] ?? machine.state;
  return { name: visible(machine.name, 40), state: machine.cut ? `${state}, cut off` : state };
}

/** @param {Record<string, any>} told */
function showSimulation(told) {
  if (simulation?.run !== told.run) {
    Object.assign(known, { past: [], primaries: new Map() });
  }
  simulation = told;
  told_ms = Date.now();
  $("simulation").hidden = false;
  $("views").hidden = true; // a command would become part of the run
  showView();
  put($("sim-time"), moment(told.time_us));
  put($("sim-mode"), modeInWords(told));
  put($("sim-run"), told.mode === "still" || told.result ? "Run" : "Pause");
  for (const control of $("sim-time-controls").querySelectorAll("button, input")) {
    control.disabled = Boolean(told.result);
  }
  choose($("sim-speed"), told.speed ?? "max");
  fill($("sim-nodes"), "sim-node", told.machines, showMachine);
  const choices = [{ number: "any", name: "any node" }, ...told.machines];
  fill($("sim-look"), "choice", choices, ({ number, name }, row) => {
    row.value = String(number);
    put(row, visible(name, 40)); // a list that is open closes when it changes
    return {};
  });
  choose($("sim-look"), told.looked_at ?? "any");
  showStory(told);
  put($("sim-command"), told.command);
  const acts = told.by_hand.map(
    ({ act, node, time_us: at }) => `node ${node} ${DONE[act]} at ${moment(at)}`,
  );
  $("sim-acts").hidden = acts.length === 0;
  put($("sim-acts"), `Manual faults: ${acts.join(", ")}. The command repeats that, too.`);
}

/** Why nothing is heard of a node. */
function silenceOf({ looked_at: number, machines }) {
  if (Date.now() - told_ms > OLD_MS) {
    return "The simulator doesn't answer. It has exited, or is checking the results.";
  }
  const machine = machines.find((each) => each.number === number);
  return machine ? `${visible(machine.name, 40)} doesn't answer.` : "No node answers.";
}

/** The newest sentence stays in view unless somebody reads earlier ones. */
function showStory({ story, result }) {
  const list = $("sim-story");
  const isAtEnd = list.scrollTop + list.clientHeight >= list.scrollHeight - 4;
  const complaints = result?.complaints ?? [];
  fill(list, "finding", [...story, ...complaints], (text, row, index) => {
    if (index >= story.length) row.dataset.grade = "bad";
    else delete row.dataset.grade;
    return { text };
  });
  if (isAtEnd) list.scrollTop = list.scrollHeight;
}

let isLooking = false;

async function lookAgain() {
  if (isLooking) return;
  isLooking = true;
  await ask("admin/status").then(hear, () => {});
  isLooking = false;
}

/** @param {string[]} words */
async function direct(...words) {
  put($("sim-answer"), "");
  await run(["SIM", ...words]).catch((error) => put($("sim-answer"), error.message));
  await lookAgain();
}

$("sim-run").addEventListener("click", () => direct(simulation.mode === "still" ? "RUN" : "PAUSE"));
$("sim-steps").addEventListener("click", ({ target }) => {
  if (target.value) direct("STEP", target.value);
});
$("sim-speed").addEventListener("change", ({ target }) => direct("SPEED", target.value));
$("sim-look").addEventListener("change", ({ target }) => direct("LOOK", target.value));
$("sim-nodes").addEventListener("click", ({ target }) => {
  if (target.value) direct(target.value, target.dataset.node);
});
$("sim-goto").addEventListener("submit", (event) => {
  event.preventDefault();
  direct("GOTO", $("sim-moment").value);
});
$("sim-again").addEventListener("click", () => direct("AGAIN"));
$("sim-other").addEventListener("submit", (event) => {
  event.preventDefault();
  direct("SEED", $("sim-seed").value);
});
$("sim-copy").addEventListener("click", () => {
  navigator.clipboard.writeText(simulation.command).then(
    () => put($("sim-answer"), "Copied."),
    () => getSelection().selectAllChildren($("sim-command")),
  );
});

setInterval(() => {
  const goesBy = simulation && !simulation.result && simulation.mode !== "still";
  if (goesBy && !document.hidden) lookAgain();
}, SOON_MS);
