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

/** Colours of nodes, in the order of their numbers. None is one that tells a state. */
const HUES = [255, 185, 310, 220, 160, 335];

/**
 * Gives an element the colour of the node that is so many-th; page.css makes one of it.
 * @param {HTMLElement | SVGElement} element
 * @param {number} index
 */
function paint(element, index) {
  element.style.setProperty("--hue", String(HUES[index % HUES.length]));
  element.style.setProperty("--shift", String(Math.floor(index / HUES.length) % 3));
}

/** Part of a band around the middle; turns from 0 to 1, clockwise from the top. */
function sector(inner, outer, from, to) {
  const end = Math.min(to, from + 0.9999);
  const at = (radius, turn) => {
    const angle = (turn - 0.25) * 2 * Math.PI;
    return `${(radius * Math.cos(angle)).toFixed(2)} ${(radius * Math.sin(angle)).toFixed(2)}`;
  };
  const wide = end - from > 0.5 ? 1 : 0;
  return (
    `M${at(outer, from)}A${outer} ${outer} 0 ${wide} 1 ${at(outer, end)}` +
    `L${at(inner, end)}A${inner} ${inner} 0 ${wide} 0 ${at(inner, from)}Z`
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
      if (band === 0 && to - from > 0.025) {
        const angle = (from + to) * Math.PI;
        const middle = (inner + outer) / 2;
        shapes.push(
          shape(
            "text",
            {
              x: (middle * Math.sin(angle)).toFixed(2),
              y: (-middle * Math.cos(angle)).toFixed(2),
              class: isLost ? "number lost" : "number",
            },
            String(number),
          ),
        );
      }
    }
    outer = inner - GAP;
  }
  svg.querySelector("g").replaceChildren(...shapes);
}
