// The legend: kinds in groups, each with the colour and symbol that `legend.rs` assigns.

/* global byId, element, said, page */
/* exported hue, dashOf, drawEventMarker, legendGroups */

/** @typedef {{group: number, hue: number, symbol: number}} Mark */

/** @type {{groups: string[], marks: Mark[]}} */
const legend = JSON.parse(byId("data").dataset.legend ?? "");
const marks = new Map(legend.marks.map((mark, index) => [page.kinds[index], mark]));
// Operations are bars, and have no entry in `page.kinds`.
marks.set("operation", { group: legend.groups.indexOf("Routine"), hue: 7, symbol: -1 });

/** @type {(kind: string) => Mark} */
const markOf = (kind) => marks.get(kind) ?? { group: legend.groups.length - 1, hue: 7, symbol: 0 };

/** @type {(kind: string) => number} */
const hue = (kind) => markOf(kind).hue;

const DASHES = [
  [], [6, 3], [2, 2], [8, 2, 2, 2], [2, 5], [12, 4], [6, 2, 2, 2, 2, 2], [4, 6], [2, 2, 2, 7],
  [5, 2, 5, 7], [14, 2, 2, 2], [4, 1],
];

/** @type {(kind: string) => number[]} */
const dashOf = (kind) => DASHES[markOf(kind).symbol % DASHES.length];

// The outlines of event markers, as corners within a square from -1 to 1.
const SHAPES = [
  [[-1, 0], [0, -1.2], [1, 0], [0, 1.2]],
  [[-0.8, -0.8], [0.8, -0.8], [0.8, 0.8], [-0.8, 0.8]],
  [[-1.1, 0.9], [0, -1.1], [1.1, 0.9]],
  [[-1.1, -0.9], [0, 1.1], [1.1, -0.9]],
  [[-1, -1], [1, -1], [-1, 1], [1, 1]],
  [[-0.9, -1.1], [1.1, 0], [-0.9, 1.1]],
  [[0, -1.4], [0.35, -0.35], [1.4, 0], [0.35, 0.35], [0, 1.4], [-0.35, 0.35], [-1.4, 0],
    [-0.35, -0.35]],
  [[0.9, -1.1], [-1.1, 0], [0.9, 1.1]],
];
const STYLES = ["filled", "hollow", "circled", "boxed"];

/**
 * Draws the symbol of an event in the pen's fill colour.
 * @param {CanvasRenderingContext2D} pen
 * @param {string} kind
 * @param {number} x
 * @param {number} y
 * @param {number} size Half of the symbol's width, in pixels.
 */
function drawEventMarker(pen, kind, x, y, size) {
  const { symbol } = markOf(kind);
  const style = STYLES[Math.floor(symbol / SHAPES.length)];
  const scale = style === "circled" || style === "boxed" ? size * 0.65 : size;
  pen.strokeStyle = pen.fillStyle;
  pen.lineWidth = 1.2;
  pen.beginPath();
  for (const [dx, dy] of SHAPES[symbol % SHAPES.length]) pen.lineTo(x + dx * scale, y + dy * scale);
  pen.closePath();
  if (style === "hollow") pen.stroke();
  else pen.fill();
  if (style === "boxed") pen.strokeRect(x - size * 1.2, y - size * 1.2, size * 2.4, size * 2.4);
  if (style === "circled") {
    pen.beginPath();
    pen.arc(x, y, size * 1.25, 0, 7);
    pen.stroke();
  }
}

/**
 * Returns one element for each group that has any of `kinds`. Messages precede events.
 * @param {string[]} kinds
 * @param {Set<string>} messageKinds
 * @param {(kinds: string[]) => HTMLElement[]} buttons Creates the entries of a group.
 * @returns {HTMLElement[]}
 */
function legendGroups(kinds, messageKinds, buttons) {
  const sorted = [...kinds].sort((a, b) => (
    Number(messageKinds.has(b)) - Number(messageKinds.has(a))
    || markOf(a).symbol - markOf(b).symbol));
  return legend.groups.flatMap((title, group) => {
    const members = sorted.filter((kind) => markOf(kind).group === group);
    if (members.length === 0) return [];
    return element("span", { className: "kind-group", role: "group", ariaLabel: title },
      element("b", {}, said(title)), element("span", {}, ...buttons(members)));
  });
}
