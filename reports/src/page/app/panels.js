// What is said in words: the verdict, what is at the cursor, how each replica stands, the events round
// it, why no order explains the history, and how long clients waited.

const SHOWN_EVENTS = 31;
const tell = (text) => byId("status").replaceChildren(said(text));

const eventLink = (number) => element("a", { href: `#event=${number}` }, `#${number}`);

// A line of a verdict, in which each event number is a link.
const withEventLinks = (line) => element("bdi", {}, ...plain(line).split(/(?<![\w&])#(\d+)\b/).map((part, at) => (
  at % 2 === 1 ? eventLink(part) : part)));

function fillHead() {
  const verdict = byId("verdict");
  verdict.textContent = page.verdict;
  verdict.classList.toggle("failed", page.failed);
  byId("title").textContent = plain(page.title);
  const message = byId("message");
  message.hidden = !page.message;
  if (page.check) message.append(element("strong", {}, said(page.check)), ": ");
  // It may have lines.
  message.append(...(page.message || "").split("\n").flatMap((line) => [withEventLinks(line), "\n"]).slice(0, -1));
  byId("overview").hidden = !page.overview;
  byId("overview").href = page.overview || "";
  byId("copies").hidden = copies.length === 0;
  for (const copy of copies) {
    byId("copies").append(`From ${seconds(copy.from[1])} s `, eventLink(copy.from[0]),
      ` on, the page shows ${copy.name}. `);
  }
  byId("copies").append("Such a copy, or fork, tests what would happen. Its events are hatched, and are not part of the seed's own run.");
  byId("decisive").hidden = decisivePoints.length < 2;
  byId("decisive").append(...decisivePoints.flatMap((point) => [" ", eventLink(point.number)]));
  const reproduce = byId("reproduce");
  reproduce.hidden = !page.reproduce;
  reproduce.querySelector("code").textContent = plain(page.reproduce || "");
  byId("figures").append(...page.figures.filter((figure) => !isDiagnosis(figure)).map(([name, value]) => element("div", {},
    element("dt", {}, said(name)), element("dd", {}, said(value)))));
}

// Where progress stopped, and the illegal transition.
function fillDiagnosis() {
  if (diagnosis.stall) {
    byId("stall").hidden = false;
    byId("stall").append(element("strong", {}, `Progress stopped at ${whenOf(...page.violation)}`), ": ",
      said(diagnosis.stall), `. The check failed at ${seconds(page.end[1])} s.`);
    byId("violation").textContent = "Last progress";
    byId("violation").title = "Jump to where progress stopped (v)";
  }
  if (!diagnosis.state) return;
  byId("transition").hidden = false;
  for (const part of ["state", "observed", "allowed"]) {
    byId("transition-" + part).append(...diagnosis[part].split("\n").flatMap((line) => [said(line), "\n"]));
  }
}

function fillNotes() {
  const { from, to, before, behind } = page.window;
  byId("whole").hidden = !hasReplicas;
  byId("spacetime").hidden = !hasReplicas;
  byId("at-cursor").querySelector("label").hidden = !hasReplicas;
  const left = page.spans_left_out > 0 ? ` ${page.spans_left_out} intervals far from the violation are omitted.` : "";
  byId("whole-note").textContent = "Thick bars: leaders and their ballots. Thin: candidates. Grey: down or "
    + `paused. Shaded: faults. Frame: the events in this report.${left}`;
  byId("window-note").textContent = (decisive.size > 0 ? "Bold: the decisive exchange. " : "")
    + "Zoom in to label the arrows. " + (before + behind === 0 ? "The report covers the whole run."
    : `The report has the events from ${seconds(from[1])} s to ${seconds(to[1])} s. Omitted: `
      + `${before.toLocaleString("en")} earlier and ${behind.toLocaleString("en")} later events.`);
  const missing = page.operations_left_out;
  byId("clients-note").textContent = (missing > 0
    ? `${missing.toLocaleString("en")} more distant operations are omitted. ` : "")
    + "Grey: outcome unknown."
    + (explanation ? " Red: cannot be linearized. Solid line: the longest valid order. Dashed: the illegal step." : "");
  byId("clients").hidden = operations.length === 0;
}

function fillWhy() {
  if (!explanation) return;
  byId("why").hidden = false;
  byId("why-text").append(...explanation.text.split("\n").flatMap((line) => [plain(line), "\n"]));
  const known = explanation.order.length;
  byId("order-summary").textContent = `Longest valid order without that operation: ${known + explanation.order_left_out} `
    + `operations${explanation.order_left_out > 0 ? `, of which the last ${known} are listed` : ""}`;
  byId("order").append(...explanation.order.map((id, at) => {
    const one = operationById.get(id);
    const text = one ? `${laneName(one.lane)}${onKeyText(one)}: ${one.text}` : `operation ${id}, omitted from this report`;
    const item = element("li", {}, `${explanation.order_left_out + at + 1}. `, said(text));
    if (one) item.addEventListener("click", () => go(pointOfOperation(one)));
    return item;
  }));
}

const pointOfOperation = (one) => points.find((point) => point.of === one);

function fillWaits() {
  byId("waiting").hidden = page.waits.length === 0;
  const millis = (micros) => (micros / 1000).toFixed(1) + " ms";
  const head = ["", "count", "p50", "p99", "p99.9", "max"];
  byId("waits").append(
    element("tr", {}, ...head.map((text) => element("th", {}, text))),
    ...page.waits.map(([name, it]) => element("tr", {},
      element("th", {}, said(name)), element("td", {}, it.count.toLocaleString("en")),
      ...[it.p50, it.p99, it.p999, it.max].map((micros) => element("td", {}, millis(micros))))));
}

// How probable the failure was by then, where somebody looked into that.
function drawBakeIn() {
  const curve = page.bake_in;
  byId("baked").hidden = curve.length === 0;
  if (curve.length === 0) return;
  const { pen, width, height } = prepared(byId("bake-in"), 120);
  const last = Math.max(page.end[0], curve[curve.length - 1][0], 1);
  const x = (number) => LEFT + (number / last) * (width - LEFT - RIGHT);
  const y = (share) => height - 16 - share * (height - 32);
  pen.fillStyle = colours.faint;
  for (const share of [0, 0.5, 1]) {
    pen.fillText(`${share * 100} %`, 30, y(share));
    pen.fillRect(LEFT, y(share), width - LEFT - RIGHT, 0.5);
  }
  pen.strokeStyle = colours.bad;
  pen.lineWidth = 2;
  pen.beginPath();
  curve.forEach(([number, share], at) => (
    at === 0 ? pen.moveTo(x(number), y(share)) : pen.lineTo(x(number), y(share))));
  pen.stroke();
}

// What every replica is up to a number, by folding what changed.
function statesAt(number) {
  const states = page.states.map((state) => new Map(state));
  for (const { at, lane, changes } of happenings) {
    if (at[0] > number) break;
    if (lane === null || !states[lane]) continue;
    for (const [aspect, value] of changes) states[lane].set(aspect, value);
  }
  return states;
}

let statesBefore = null;

// What changed on the way from where the cursor was; all of it when it was nowhere.
function fillReplicas() {
  const now = cursor ? statesAt(cursor.number) : statesAt(-1);
  const all = byId("unchanged").checked || !statesBefore;
  const lines = now.map((state, lane) => {
    const cells = [];
    for (const [aspect, value] of state) {
      const was = statesBefore ? statesBefore[lane].get(aspect) : value;
      const changed = was !== value;
      if (!changed && !all) continue;
      if (!changed && value === "") continue;
      const cell = element("span", {}, `${page.aspects[aspect]}: `);
      if (changed && was) cell.append(element("span", { className: "was" }, said(was)), " ");
      cell.append(element("span", { className: changed ? "is" : "" }, said(value || "none")));
      if (cells.length > 0) cells.push(" · ");
      cells.push(cell);
    }
    if (cells.length === 0) return null;
    return element("tr", {}, element("th", {}, laneName(lane)), element("td", {}, ...cells));
  }).filter((line) => line !== null);
  const table = element("table", { className: "mono" }, ...lines);
  byId("replicas").replaceChildren(
    lines.length > 0 ? table : hasReplicas ? "No replica state differs from the previous selection." : "");
}

function fillDetail(point) {
  const box = byId("detail");
  if (!point) {
    box.replaceChildren("Point at an event, or step through events with the arrow keys.");
    return;
  }
  const lines = [element("div", {}, element("strong", {}, said(textOf(point))))];
  const { of } = point;
  let more = whenOf(point.number, point.time);
  if (of.sent && point.sort === "arrive") {
    more += `, ${((point.time - of.sent[1]) / 1e6).toFixed(3)} ms after it was sent at #${of.sent[0]}`;
  } else if (point.sort === "send") {
    more += of.delivered.length === 0 ? `, ${fateOf(of)}`
      : `, arrives at ${of.delivered.map(([number]) => "#" + number).join(", ")}`;
  } else if (of.call) {
    more += `, process ${of.process}, from ${whenOf(...of.call)} to ${of.ret ? whenOf(...of.ret) : "never"}`;
    if (of.slot !== undefined) more += `, slot ${of.slot}`;
    if (of === stuck) more += ": cannot be linearized";
  }
  if (copyAt(point.number)) more += `, only in ${copyAt(point.number).name}`;
  lines.push(element("div", { className: "note" }, said(more)));
  if (point.sort === "arrive" && of.line) lines.push(element("div", { className: "note" }, said(of.line)));
  const chain = hasReplicas ? [...chainOf(point)].slice(1, 6) : [];
  if (chain.length > 0) {
    const words = chain.map((it) => (it.from === undefined ? it.text
      : `${laneName(it.from)}→${laneName(it.to)} ${it.kind}${slotsText(it.slots)}`));
    lines.push(element("div", { className: "note" }, "last received before it: ", said(words.join(" ← "))));
  }
  box.replaceChildren(...lines);
}

// The points in the list. It stays in place after a click, so that a double click meets the same line.
let listed = [];

function fillEvents(staysInPlace) {
  if (!staysInPlace) {
    const place = cursor ? firstWhere(wanted, (point) => point.number >= cursor.number) : 0;
    const from = Math.max(0, Math.min(place - (SHOWN_EVENTS >> 1), wanted.length - SHOWN_EVENTS));
    listed = wanted.slice(from, from + SHOWN_EVENTS);
    byId("events").replaceChildren(...listed.map(itemOf));
  }
  listed.forEach((point, at) => byId("events").children[at].classList.toggle("cursor", point === cursor));
}

function itemOf(point) {
  const when = element("a", { className: "when", href: `#event=${point.number}` }, whenOf(point.number, point.time));
  // The selected event shows its whole text, such as all byte ranges of `lost-sectors`.
  const text = point.of.kind === "logs" ? textOf(point) : short(textOf(point), 240);
  const item = element("li", {}, when, " ", said(text));
  item.classList.toggle("violation", point === violationPoint);
  item.classList.toggle("cited", cited.has(point.number));
  item.classList.toggle("copy", Boolean(copyAt(point.number)));
  item.addEventListener("click", (event) => {
    if (event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    // At the end of the page, no scroll can keep the line under the second click.
    if (event.detail > 1) return;
    const top = item.getBoundingClientRect().top;
    select(point, true);
    reveal(point);
    scrollBy(0, item.getBoundingClientRect().top - top);
  });
  return item;
}

const violationPoint = page.violation ? pointNumbered(page.violation[0]) : undefined;

const HELP = [
  ["v", "jump to the violation"], ["0", "show all included events"], ["+ -", "zoom in, zoom out (or Ctrl and the wheel)"],
  ["← →", "previous event, next event (with Shift: ten events)"], ["a d", "pan left, pan right"],
  ["Home End", "first event, last event"], ["/", "search the events and the logs"],
  ["Escape", "close this list, or clear all filters"],
  ["o", "switch the axis between time and event order"], ["t", "switch the theme"], ["?", "show this list"],
];

function fillHelp() {
  byId("keys").append(element("dl", {}, ...HELP.flatMap(([key, what]) => [
    element("dt", {}, element("kbd", {}, key)), element("dd", {}, what)])));
}
