// The ring of partitions, as SVG. Text and numbers stand in the tables; the drawing
// adds what is seen at a glance.

const SVG = "http://www.w3.org/2000/svg";

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {string} [text]
 */
function shape(tag, attributes, text) {
  const made = document.createElementNS(SVG, tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, String(value));
  if (text !== undefined) made.textContent = text;
  return made;
}

/** Colours of nodes, in the order of their names, each with that of text on it. */
const NODE_COLORS = [
  ["#3b6fd4", "#fff"],
  ["#f2a33a", "#000"],
  ["#35bfae", "#000"],
  ["#a8489f", "#fff"],
  ["#c4cc4a", "#000"],
  ["#87603a", "#fff"],
  ["#f5a3c7", "#000"],
  ["#9ad4f7", "#000"],
  ["#1d7370", "#fff"],
  ["#a98cf0", "#000"],
  ["#6b7480", "#fff"],
  ["#e8d9b5", "#000"],
];

/**
 * Gives an element the colours of the node with this index, for page.css.
 * @param {HTMLElement | SVGElement} element
 * @param {number} index
 */
function paint(element, index) {
  const [ground, text] = NODE_COLORS[index % NODE_COLORS.length];
  element.style.setProperty("--node", ground);
  element.style.setProperty("--on-node", text);
}

/** A point of a path. Turns are from 0 to 1, clockwise from the top. */
function ringPoint(radius, turn) {
  const angle = (turn - 0.25) * 2 * Math.PI;
  return `${(radius * Math.cos(angle)).toFixed(2)} ${(radius * Math.sin(angle)).toFixed(2)}`;
}

/** Part of a band around the middle, between two turns. */
function sector(inner, outer, from, to) {
  const end = Math.min(to, from + 0.9999);
  const wide = end - from > 0.5 ? 1 : 0;
  return (
    `M${ringPoint(outer, from)}A${outer} ${outer} 0 ${wide} 1 ${ringPoint(outer, end)}` +
    `L${ringPoint(inner, end)}A${inner} ${inner} 0 ${wide} 0 ${ringPoint(inner, from)}Z`
  );
}

/** Neighbours with the same node, as [node, begin, end]. @param {(number | undefined)[]} nodes */
function runs(nodes) {
  const found = [];
  nodes.forEach((node, index) => {
    const last = found.at(-1);
    if (last && last[0] === node) last[2] = index + 1;
    else found.push([node, index, index + 1]);
  });
  return found;
}

const RADIUS = 100;
const PRIMARY_WIDTH = 26;
const COPY_WIDTH = 9;
const GAP = 2.5;
const BANDS_MAX = 5;
const LETTER_WIDTH = 6;

/** The node's name along its part of the outer band, or nothing if the name doesn't fit. */
function ringLabel(node, index, from, to) {
  const radius = RADIUS - PRIMARY_WIDTH / 2;
  const name = visible(node.id, 30);
  if ((name.length + 1) * LETTER_WIDTH > 2 * Math.PI * radius * (to - from)) return [];
  const middle = (from + to) / 2;
  // In the lower half the text runs counterclockwise, so that it is upright.
  const sweep = middle > 0.25 && middle < 0.75 ? 0 : 1;
  const reach = sweep ? 0.24 : -0.24;
  const [start, end] = [middle - reach, middle + reach].map((turn) => ringPoint(radius, turn));
  const id = `ring-label-${index}`;
  const d = `M${start}A${radius} ${radius} 0 0 ${sweep} ${end}`;
  const label = shape("text", { class: node.is_lost ? "name lost" : "name" });
  label.append(shape("textPath", { href: `#${id}`, startOffset: "50%" }, name));
  paint(label, index);
  return [shape("path", { id, d, fill: "none" }), label];
}

/**
 * Partitions around a circle, those of one primary side by side. Bands further in: their other
 * copies. What stands on lost nodes is hatched.
 * @param {SVGSVGElement} svg
 * @param {number[][]} partitions
 * @param {any[]} nodes in the order of their colours
 */
function drawRing(svg, partitions, nodes) {
  const order = new Map(nodes.map((node, index) => [node.number, index]));
  const size = nodes.length;
  const place = (number) => order.get(number) ?? size;
  const sorted = partitions.map(([primary, ...others]) => {
    const after = (number) => (place(number) - place(primary) + size) % size;
    return [primary, ...others.sort((one, other) => after(one) - after(other))];
  });
  sorted.sort((one, other) => {
    const at = one.findIndex((number, index) => number !== other[index]);
    return at < 0 ? 0 : place(one[at]) - place(other[at]);
  });
  const bands = Math.min(Math.max(...sorted.map((copies) => copies.length)), BANDS_MAX);
  const shapes = [];
  for (let band = 0, outer = RADIUS; band < bands; band += 1) {
    const inner = outer - (band === 0 ? PRIMARY_WIDTH : COPY_WIDTH);
    for (const [number, begin, end] of runs(sorted.map((copies) => copies[band]))) {
      if (number === undefined) continue;
      const node = nodes[place(number)];
      const from = begin / sorted.length;
      const to = end / sorted.length;
      const isLost = !node || node.is_lost;
      const part = shape("path", {
        d: sector(inner, outer, from, to),
        class: isLost ? "lost" : "part",
      });
      if (!isLost) paint(part, place(number));
      const what = band === 0 ? "is primary of" : "has replicas of";
      const share = `${end - begin} of these partitions`;
      part.append(shape("title", {}, `${visible(node?.id)} ${what} ${share}`));
      shapes.push(part);
      if (band === 0 && node) shapes.push(...ringLabel(node, place(number), from, to));
    }
    outer = inner - GAP;
  }
  svg.querySelector("g").replaceChildren(...shapes);
}
