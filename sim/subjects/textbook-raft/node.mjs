// A replica for `synod sweep --exec 'node node.mjs'`. With `--leader-only`, it reports no log
// events and no assertions, and only marks the messages of leaders and candidates. With `--queue`,
// it replicates a job queue.

import { createInterface } from "node:readline";
import { parseArgs } from "node:util";

import { BUGS } from "./bugs.mjs";
import { Host } from "./host.mjs";
import { WORKLOAD, answer } from "./queue.mjs";
import { Replica } from "./raft.mjs";

const { values: flags } = parseArgs({
  options: { "leader-only": { type: "boolean" }, queue: { type: "boolean" } },
});
const host = new Host(!flags["leader-only"]);

const HANDSHAKE = {
  type: "hello_ok",
  protocol: 1,
  name: "textbook-raft",
  resets: true,
  leader: true,
  ...(flags.queue
    ? { workload: WORKLOAD }
    : { cas_creates: true, operations: ["read", "write", "cas", "append", "delete"] }),
  kinds: "request_vote vote append_entries append_reply install_snapshot timeout_now".split(" "),
  commands: ["campaign", "snapshot", "transfer", "reconfigure"],
  bugs: BUGS,
};

const REPORTS = {
  events: "term vote leader append truncate commit apply snapshot configuration match".split(" "),
  sometimes: [
    "a follower truncates",
    "a follower installs a snapshot",
    "a removed leader steps down",
  ],
};

/** @type {Replica} */
let replica;

createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, now, body } = JSON.parse(line);
  if (body.type === "hello") {
    host.write("synod", { ...HANDSHAKE, ...(host.reportsEvents ? REPORTS : {}) });
  } else if (body.type === "draw" || body.type === "model") {
    host.write("synod", answer(body));
  } else {
    if (body.type === "init") replica = new Replica(host, body, now);
    replica.step(src, body, now);
  }
  process.stdout.write(host.takeLines());
});
