// Keeps the selection, the filters and the view in the URL, for links, reloads and Back.

/* global clear, cursor, filter, filtered, look, lookAt, page, pointNumbered, select, setAxis */
/* global slotsOfKey, view, wanted, showDiagram, tell */
/* global URL, URLSearchParams, clearTimeout, history, setTimeout */
/* exported saveLocationSoon, loadLocation */

// Browsers limit how often a page may replace its URL.
const SAVE_DELAY_MS = 200;
let saveTimer = 0;

function saveLocation() {
  const values = new URLSearchParams();
  if (cursor) values.set("event", String(cursor.number));
  for (const name of /** @type {const} */ (["slot", "key", "node"])) {
    if (filter[name] !== null) values.set(name, String(filter[name]));
  }
  if (filter.text !== "") values.set("text", filter.text);
  for (const kind of filter.kinds) values.append("kind", kind);
  values.set(view.axis, `${view.from}~${view.to}`);
  history.replaceState(null, "", `#${values}`);
}

function saveLocationSoon() {
  clearTimeout(saveTimer);
  saveTimer = setTimeout(saveLocation, SAVE_DELAY_MS);
}

/**
 * Applies the fragment of `url`. A pending save may have replaced the page's own URL already.
 * @param {string} url
 * @returns {boolean} Whether it names an event.
 */
function loadLocation(url) {
  const values = new URLSearchParams(new URL(url).hash.slice(1));
  /** @type {(name: string) => number | null} */
  const numberOf = (name) =>
    /^\d+$/.test(values.get(name) ?? "") ? Number(values.get(name)) : null;
  const number = numberOf("event");
  const point = number === null ? undefined : pointNumbered(number);
  if (!point) return false;
  const axis = ["time", "order"].find((name) => values.has(name));
  if (axis) {
    const [key, node] = [values.get("key"), numberOf("node")];
    filter.slot = numberOf("slot");
    filter.key = key !== null && slotsOfKey.has(key) ? key : null;
    filter.node = node !== null && node < page.lanes.length ? node : null;
    filter.text = values.get("text") ?? "";
    filter.kinds = new Set(values.getAll("kind"));
    filtered();
  } else if (!wanted.includes(point)) {
    clear();
  }
  select(point);
  const [from, to] = (values.get(axis ?? "") ?? "").split("~").map(Number);
  if (axis) setAxis(axis);
  if (from < to) look(from, to);
  else lookAt(point, 70);
  if (!axis) showDiagram();
  if (point.number !== number) tell(`this report omits #${number}, and shows #${point.number}`);
  return true;
}
