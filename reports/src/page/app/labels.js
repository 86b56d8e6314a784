// Fits the labels of intervals into their bars.

/* exported fittedLabel */

/**
 * Returns `text`, or as many of its first words as fit into `room` pixels, or "". An ellipsis marks
 * the cut, unless only the first word has room.
 * @param {CanvasRenderingContext2D} pen
 * @param {string} text
 * @param {number} room
 * @returns {string}
 */
function fittedLabel(pen, text, room) {
  /** @type {(label: string) => boolean} */
  const fits = (label) => pen.measureText(label).width < room;
  if (fits(text)) return text;
  const words = text.split(" ");
  let best = fits(words[0]) ? words[0] : "";
  for (let count = 1; count < words.length; count += 1) {
    const label = words.slice(0, count).join(" ").replace(/[,;:]$/, "") + "…";
    if (!fits(label)) break;
    best = label;
  }
  return best;
}
