// The bands of epochs, voters and leases (`bands.rs`): one row per subject, under the run overview
// and above the message diagram.

/* global byId, colours, plain, prepared, page, position, seconds, stripX, tell, xOf, LEFT, RIGHT */
/* global fittedLabel */
/* exported drawBands */

/** @typedef {{subject: string, value: string, from: Position, to: Position}} Band */
/** @typedef {(at: Position, width: number) => number} Axis */

const BAND_PREFIX = "band: ";
const BAND_ROW = 15;

/** @type {(span: Span) => boolean} */
const isBand = (span) => span.name.startsWith(BAND_PREFIX);

/** @type {Band[]} */
const bands = page.spans.filter(isBand).map(({ name, from, to }) => {
  const [subject, ...value] = name.slice(BAND_PREFIX.length).split(": ");
  return { subject, value: value.join(": "), from, to };
});
// The other scripts would draw a band as a fault.
page.spans = page.spans.filter((span) => !isBand(span));

/** @type {(subject: string) => boolean} */
const isLease = (subject) => subject.endsWith(" lease");
const bandRows = [...new Set(bands.map((band) => band.subject))].sort()
  .sort((a, b) => Number(isLease(a)) - Number(isLease(b)))
  .map((subject) => ({ subject, members: bands.filter((band) => band.subject === subject) }));

/** @type {(id: string) => HTMLCanvasElement} */
const canvasById = (id) => /** @type {HTMLCanvasElement} */ (byId(id));

/** @type {[HTMLCanvasElement, Axis][]} */
const bandCanvases = [
  [canvasById("run-bands"), (at, width) => stripX(at[1], width)],
  [canvasById("view-bands"), (at, width) => xOf(position(...at), width)],
];

/**
 * Draws all rows, and returns the labels that had room.
 * @param {HTMLCanvasElement} canvas
 * @param {Axis} axis
 * @returns {string[]}
 */
function drawBandRows(canvas, axis) {
  const { pen, width, height } = prepared(canvas, bandRows.length * BAND_ROW);
  /** @type {string[]} */
  const labels = [];
  bandRows.forEach(({ subject, members }, row) => {
    const y = row * BAND_ROW;
    pen.fillStyle = colours.ink;
    pen.fillText(plain(subject), 4, y + 7);
    members.forEach((band, index) => {
      const from = Math.max(LEFT, axis(band.from, width));
      const to = Math.min(width - RIGHT, axis(band.to, width));
      if (to < from) return;
      pen.fillStyle = colours.hues[isLease(subject) ? 1 : 6];
      pen.globalAlpha = isLease(subject) || index % 2 === 1 ? 0.4 : 0.2;
      pen.fillRect(from, y, Math.max(1, to - from), BAND_ROW - 2);
      pen.globalAlpha = 1;
      pen.fillRect(from, y, 1, BAND_ROW - 2);
      const label = fittedLabel(pen, plain(band.value), to - from - 4);
      if (label === "") return;
      pen.fillStyle = colours.ink;
      pen.fillText(label, from + 3, y + 7);
      labels.push(`${subject}: ${label}`);
    });
  });
  const violation = page.violation ? axis(page.violation, width) : -1;
  pen.fillStyle = colours.bad;
  if (violation >= LEFT) pen.fillRect(violation - 1, 0, 2, height);
  return labels;
}

function drawBands() {
  if (bands.length === 0) return;
  for (const [canvas, axis] of bandCanvases) {
    canvas.dataset.labels = JSON.stringify(drawBandRows(canvas, axis));
  }
}

for (const [canvas, axis] of bandCanvases) {
  canvas.hidden = bands.length === 0;
  canvas.addEventListener("mousemove", ({ offsetX, offsetY }) => {
    const width = canvas.clientWidth;
    const band = bandRows[Math.floor(offsetY / BAND_ROW)]?.members.find(({ from, to }) => (
      axis(from, width) - 1 <= offsetX && offsetX <= axis(to, width) + 1));
    if (!band) return;
    const [from, to] = [band.from, band.to].map(([, time]) => seconds(time));
    tell(`${band.subject}: ${band.value}, from ${from} s to ${to} s`);
  });
}
