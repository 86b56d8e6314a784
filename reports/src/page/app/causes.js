// What led to a point, and what came of it: Lamport's happened-before over the messages that are here,
// and the single chain of messages of which each was the last to arrive before the next was sent.

const arrivals = points.filter((point) => point.sort === "arrive" && point.of.sent);
const bySending = [...arrivals].sort((one, two) => one.of.sent[0] - two.of.sent[0]);
const byLane = new Map();
for (const point of points) {
  if (!byLane.has(point.lane)) byLane.set(point.lane, []);
  byLane.get(point.lane).push(point);
}

// For each lane the last number that can have led to the point, and the first that can come of it.
function conesOf(point) {
  const past = new Map([[point.lane, point.number]]);
  const upTo = (lane) => (past.has(lane) ? past.get(lane) : -1);
  for (let place = arrivals.length - 1; place >= 0; place -= 1) {
    const { number, of } = arrivals[place];
    if (number <= upTo(of.to) && of.sent[0] > upTo(of.from)) past.set(of.from, of.sent[0]);
  }
  const future = new Map([[point.lane, point.number]]);
  const since = (lane) => (future.has(lane) ? future.get(lane) : Infinity);
  for (const { number, of } of bySending) {
    if (of.sent[0] >= since(of.from) && number < since(of.to)) future.set(of.to, number);
  }
  return { upTo, since };
}

// The send of a delivery, or else the last delivery to the same process before the point.
function causeOf(point) {
  if (point.sort === "arrive") return point.of.sent ? pointSending(point.of) : null;
  if (point.of.kind === "starts") return null;
  const lane = byLane.get(point.lane) || [];
  for (let place = firstWhere(lane, (one) => one.number >= point.number) - 1; place >= 0; place -= 1) {
    if (lane[place].sort === "arrive") return lane[place];
    if (lane[place].of.kind === "starts") break;
  }
  return null;
}

function pointSending(message) {
  const lane = byLane.get(message.from) || [];
  return lane[firstWhere(lane, (one) => one.number >= message.sent[0])] || null;
}

// The chain that led to a point: things whose lines are drawn bold.
function chainOf(point) {
  const chain = new Set([point.of]);
  let at = point;
  for (let hops = 0; at && hops < 12; hops += 1) {
    at = causeOf(at);
    if (at) chain.add(at.of);
  }
  return chain;
}
