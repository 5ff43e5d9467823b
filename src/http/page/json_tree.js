// A JSON document as a collapsible tree. Each level is fetched by path when it is opened, one page
// at a time; only an object's names come all at once. Numbers stay the server's text.

const JSON_TYPE = "ReJSON-RL";
const TREE_PAGE = 50; // children
const TREE_STRING_BYTES = 1024 * 1024; // a longer string is not fetched
const CHANGED = "The document has changed.";

/**
 * @typedef {{key: Bytes, connection: Connection}} TreeSource
 * @typedef {{path: string, label: string}} TreePosition
 * @typedef {TreePosition & {type: string, text: string, length: number}} TreeNode
 */

/**
 * Runs a command at each of some paths, and returns the result for the path's only match.
 * @param {TreeSource} source
 * @param {[string, string][]} requests command and path
 * @returns {Promise<any[]>}
 */
async function atPaths({ key, connection }, requests) {
  const commands = requests.map(([command, path]) => [command, key, path]);
  return (await runPipeline(commands, connection)).map(resultOf).map((result, i) => {
    // JSON.GET answers the text of an array, and JSON.TYPE an array in an array.
    const matches = requests[i][0] === "JSON.TYPE" ? result[0] : result;
    if (matches === null || matches.length === 0 || matches === "[]") throw new Error(CHANGED);
    return typeof matches === "string" ? matches.slice(1, -1) : matches[0];
  });
}

/**
 * The command that fetches what a node shows: a scalar's text, or else a length.
 * @param {string} type
 * @param {number} stringBytes
 */
function commandForNode(type, stringBytes) {
  if (type === "object") return "JSON.OBJLEN";
  if (type === "array") return "JSON.ARRLEN";
  return stringBytes > TREE_STRING_BYTES ? "JSON.STRLEN" : "JSON.GET";
}

/**
 * @param {string} type
 * @param {string | number} fetched the result of commandForNode()
 */
function nodeText(type, fetched) {
  if (typeof fetched === "string") {
    if (!fetched.startsWith('"')) return fetched;
    return escaped(JSON.parse(fetched), CELL_BYTES, { quoted: true });
  }
  if (type === "string") return `a string of ${bytes(fetched)}`;
  const length = (/** @type {string} */ noun) =>
    `${plain.format(fetched)} ${noun}${fetched === 1 ? "" : "s"}`;
  return type === "object" ? `{${length("member")}}` : `[${length("element")}]`;
}

/**
 * @param {TreeSource} source
 * @param {TreePosition[]} positions
 * @returns {Promise<TreeNode[]>}
 */
async function fetchNodes(source, positions) {
  /** @param {(index: number) => string} command */
  const atEach = (command) => atPaths(source, positions.map(({ path }, i) => [command(i), path]));
  const [types, sizes] = await Promise.all([
    atEach(() => "JSON.TYPE"),
    atEach(() => "JSON.STRLEN"),
  ]);
  const fetched = await atEach((i) => commandForNode(types[i], sizes[i]));
  if (fetched.includes(null)) throw new Error(CHANGED);
  return positions.map((position, i) => ({
    ...position,
    type: types[i],
    text: nodeText(types[i], fetched[i]),
    length: types[i] === "object" || types[i] === "array" ? fetched[i] : 0,
  }));
}

/**
 * @param {TreeSource} source
 * @param {TreeNode} node
 * @returns {Promise<string[] | null>} null for an array
 */
async function memberNames(source, { type, path }) {
  if (type === "array") return null;
  const [names] = await atPaths(source, [["JSON.OBJKEYS", path]]);
  if (names === null) throw new Error(CHANGED);
  return names;
}

/**
 * The next page of a container's children.
 * @param {TreeNode} parent
 * @param {string[] | null} names null for an array
 * @param {number} first
 * @returns {TreePosition[]}
 */
function childPositions({ path, length }, names, first) {
  if (names) {
    return names.slice(first, first + TREE_PAGE).map((name) => ({
      path: `${path}["${name.replace(/["\\]/g, "\\$&")}"]`,
      label: escaped(name, KEY_BYTES, { quoted: name === "" }),
    }));
  }
  return Array.from({ length: Math.min(length - first, TREE_PAGE) }, (_, i) => ({
    path: `${path}[${first + i}]`,
    label: String(first + i),
  }));
}

/**
 * Makes a container's element fetch its children when it is first opened, and more on request.
 * @param {TreeSource} source
 * @param {TreeNode} node
 * @param {any} item a copy of the template tree-branch
 */
function loadOnDemand(source, node, item) {
  const [list, button, message] = ["ul", "button", "p"].map((tag) => item.querySelector(tag));
  /** @type {Promise<string[] | null> | undefined} */
  let names;
  /** @param {string} text @param {number} length */
  const finish = (text, length) => {
    const left = length - list.children.length;
    put(message, text);
    put(button, `Show more (${plain.format(left)} left)`);
    button.hidden = left <= 0;
    button.setAttribute("aria-disabled", "false");
  };
  const loadMore = async () => {
    button.setAttribute("aria-disabled", "true");
    put(message, "Loading …");
    names = names || memberNames(source, node);
    try {
      const known = await names;
      const children = await fetchNodes(source, childPositions(node, known, list.children.length));
      list.append(...children.map((child) => treeItem(source, child)));
      finish("", (known || node).length);
    } catch (error) {
      finish(`${messageOf(error)} Open the key again.`, 0);
    }
  };
  item.querySelector("details").addEventListener("toggle", loadMore, { once: true });
  button.addEventListener("click", loadMore);
}

/**
 * @param {TreeSource} source
 * @param {TreeNode} node
 * @returns {any}
 */
function treeItem(source, node) {
  const template = $(node.length > 0 ? "tree-branch" : "tree-leaf");
  const item = template.content.firstElementChild.cloneNode(true);
  put(item.querySelector(".name"), node.label);
  put(item.querySelector("[data-type]"), node.text);
  item.querySelector("[data-type]").dataset.type = node.type;
  if (node.length > 0) loadOnDemand(source, node, item);
  return item;
}

/**
 * The element for a document's root, with its first level open.
 * @param {TreeSource} source
 */
async function documentTree(source) {
  const [root] = await fetchNodes(source, [{ path: "$", label: "$" }]);
  const item = treeItem(source, root);
  if (root.length > 0) item.querySelector("details").open = true;
  return item;
}
