// A key-value store on a small Raft, as a replica for `synod sweep --exec 'node node.mjs'`.
//
// Each line of standard input starts a step. The replica answers with any number of lines, and ends
// the step with `done`. It must not use `Date`, `Math.random`, timers, promises or files.
// Standard error goes to the event log.

import { createInterface } from "node:readline";

/**
 * @typedef {object} Init
 * @property {string} node_id
 * @property {string[]} node_ids
 * @property {string} entropy
 * @property {[number, number]} election_timeout
 * @property {number} heartbeat
 * @property {{batch: number}} settings
 * @property {string | null} bug
 * @property {{vote?: [number, string | null][], log?: [number, Entry][]}} files
 *
 * @typedef {{msg_id: number, key: string} & (
 *   | {type: "read"}
 *   | {type: "write", value: string}
 *   | {type: "cas", from: string | null, to: string})} Request
 * @typedef {{term: number, client?: string, request?: Request}} Entry
 *
 * @typedef {{type: "request_vote", campaigns: number, index: number, lastTerm: number}} RequestVote
 * @typedef {{type: "append_entries", leads: number, after: number, afterTerm: number,
 *   entries: Entry[], commit: number}} AppendEntries
 * @typedef {{type: "append_reply", ok: boolean, index: number}} AppendReply
 * @typedef {RequestVote | {type: "vote"} | AppendEntries | AppendReply} Message
 */

const HANDSHAKE = {
  type: "hello_ok",
  protocol: 1,
  name: "NAME",
  resets: true, // `init` creates a new `Replica`, so one process can serve many boots.
  leader: true,
  cas_creates: true,
  kinds: ["request_vote", "vote", "append_entries", "append_reply"],
  events: ["term", "vote", "leader", "append", "commit", "apply"],
  sometimes: ["a follower truncates"],
  bugs: { "late-sync": "A replica syncs its changes only after it has sent its messages." },
};

// Maelstrom's error codes.
const UNAVAILABLE = 11;
const NO_SUCH_KEY = 20;
const MISMATCH = 22;

// A leader refuses requests while this many batches are uncommitted, so retries cannot pile up.
const BACKLOG_BATCHES = 32;

/** The lines of the running step. */
let output = "";

/** @param {string} dest @param {object} body */
function write(dest, body) {
  output += JSON.stringify({ dest, body }) + "\n";
}

/**
 * Reports a log event, on which Synod checks the invariants of Raft.
 * @param {string} event @param {object} fields
 */
function report(event, fields) {
  write("synod", { type: "event", event, ...fields });
}

/**
 * Evaluates an assertion that must hold always, or sometimes in a sweep.
 * @param {"always" | "sometimes"} kind @param {string} name @param {boolean} condition
 */
function expect(kind, name, condition) {
  write("synod", { type: "assert", kind, name, condition });
}

/** One boot of a replica. Times are in nanoseconds. Log indices start at 1. */
class Replica {
  /** @param {Init} init @param {number} now */
  constructor(init, now) {
    this.init = init;
    this.id = init.node_id;
    this.peers = init.node_ids.filter((node) => node !== this.id);
    this.majority = Math.floor(init.node_ids.length / 2) + 1;
    this.random = parseInt(init.entropy.slice(0, 8), 16);
    this.now = now;
    this.deadline = now + this.electionTimeout();
    /** @type {[string, object][]} */
    this.outbox = [];

    const [term, votedFor] = init.files.vote?.[0] ?? [0, null];
    this.term = term;
    this.votedFor = votedFor;
    /** @type {Entry[]} */
    this.log = [{ term: 0 }];
    for (const [index, entry] of init.files.log ?? []) this.log.splice(index, Infinity, entry);
    this.reportVote();
    this.reportEntries(1);

    /** @type {string | null} */
    this.leader = null;
    /** @type {Set<string>} Empty unless the replica is a candidate. */
    this.votes = new Set();
    /** @type {Record<string, number>} */
    this.nextIndex = {};
    /** @type {Record<string, number>} */
    this.matchIndex = {};
    this.applied = 0;
    /** @type {Map<string, string>} */
    this.values = new Map();
  }

  /** @param {string} src @param {{type: string}} body @param {number} now */
  step(src, body, now) {
    this.now = now;
    if (body.type === "timer") {
      this.onTimer();
    } else if (this.peers.includes(src)) {
      this.onMessage(src, /** @type {Message & {term: number}} */ (body));
    } else if (src !== "synod") {
      this.onRequest(src, /** @type {Request} */ (body));
    }

    // Synod holds back every output that follows `sync` until the changes are durable.
    const syncsLate = this.init.bug === "late-sync";
    if (!syncsLate) write("synod", { type: "sync" });
    for (const [dest, message] of this.outbox.splice(0)) write(dest, message);
    if (syncsLate) write("synod", { type: "sync" });
    write("synod", { type: "done", deadline: this.deadline, bug_triggered: syncsLate });
  }

  /** @param {string} dest @param {Message} message */
  send(dest, message) {
    this.outbox.push([dest, { ...message, term: this.term }]);
  }

  /** @param {number} term @param {string | null} votedFor */
  storeVote(term, votedFor) {
    this.term = term;
    this.votedFor = votedFor;
    write("synod", { type: "replace", file: "vote", records: [[term, votedFor]] });
    this.reportVote();
  }

  /** Replaces the log from `index` on. @param {number} index @param {Entry} entry */
  storeEntry(index, entry) {
    this.log.splice(index, Infinity, entry);
    write("synod", { type: "append", file: "log", records: [[index, entry]] });
    this.reportEntries(index);
  }

  reportVote() {
    report("term", { term: this.term });
    if (this.votedFor !== null) report("vote", { term: this.term, candidate: this.votedFor });
  }

  /** @param {number} index */
  reportEntries(index) {
    const entries = this.log.slice(index).map((entry) => ({ term: entry.term, hash: entry }));
    report("append", { index, entries });
  }

  electionTimeout() {
    // A linear congruential generator, because `Math.random` takes no seed.
    this.random = (Math.imul(this.random, 1664525) + 1013904223) >>> 0;
    const [shortest, longest] = this.init.election_timeout;
    return shortest + Math.floor((this.random / 2 ** 32) * (longest - shortest));
  }

  lastEntry() {
    const index = this.log.length - 1;
    return { index, lastTerm: this.log[index].term };
  }

  onTimer() {
    if (this.leader === this.id) {
      this.replicate();
      return;
    }
    this.storeVote(this.term + 1, this.id);
    this.follow(null);
    this.deadline = this.now + this.electionTimeout();
    for (const peer of this.peers) {
      this.send(peer, { type: "request_vote", campaigns: this.term, ...this.lastEntry() });
    }
    this.countVote(this.id);
  }

  /** Ends any candidacy, and records who leads. @param {string | null} leader */
  follow(leader) {
    this.leader = leader;
    this.votes.clear();
  }

  /** @param {string} client @param {Request} request */
  onRequest(client, request) {
    const isFull = this.log.length - this.applied > BACKLOG_BATCHES * this.init.settings.batch;
    if (this.leader !== this.id || isFull) {
      const hint = this.leader === this.id ? null : this.leader;
      const refusal = { type: "error", code: UNAVAILABLE, leader: hint };
      this.outbox.push([client, { ...refusal, in_reply_to: request.msg_id }]);
      return;
    }
    this.storeEntry(this.log.length, { term: this.term, client, request });
    this.replicate();
  }

  /** @param {string} src @param {Message & {term: number}} message */
  onMessage(src, message) {
    if (message.term > this.term) {
      this.storeVote(message.term, null);
      if (this.leader === this.id) this.deadline = this.now + this.electionTimeout();
      this.follow(null);
    }
    if (message.term < this.term) {
      if (message.type === "append_entries") {
        // Tell the sender that it is deposed.
        this.send(src, { type: "append_reply", ok: false, index: 0 });
      }
    } else if (message.type === "request_vote") {
      this.onRequestVote(src, message);
    } else if (message.type === "vote") {
      if (this.votes.size > 0) this.countVote(src);
    } else if (message.type === "append_entries") {
      this.onAppendEntries(src, message);
    } else if (this.leader === this.id) {
      this.onAppendReply(src, message);
    }
  }

  /** @param {string} candidate @param {RequestVote} message */
  onRequestVote(candidate, { index, lastTerm }) {
    const own = this.lastEntry();
    const isUpToDate = lastTerm === own.lastTerm ? index >= own.index : lastTerm > own.lastTerm;
    if (isUpToDate && (this.votedFor ?? candidate) === candidate) {
      this.storeVote(this.term, candidate);
      this.deadline = this.now + this.electionTimeout();
      this.send(candidate, { type: "vote" });
    }
  }

  /** @param {string} voter */
  countVote(voter) {
    this.votes.add(voter);
    if (this.votes.size < this.majority) return;
    report("leader", { term: this.term });
    this.follow(this.id);
    for (const peer of this.peers) {
      this.nextIndex[peer] = this.log.length;
      this.matchIndex[peer] = 0;
    }
    this.storeEntry(this.log.length, { term: this.term });
    this.replicate();
  }

  replicate() {
    this.deadline = this.now + this.init.heartbeat;
    for (const peer of this.peers) this.sendEntries(peer);
    this.commit();
  }

  /** @param {string} peer */
  sendEntries(peer) {
    const first = this.nextIndex[peer];
    this.send(peer, {
      type: "append_entries",
      leads: this.term,
      after: first - 1,
      afterTerm: this.log[first - 1].term,
      entries: this.log.slice(first, first + this.init.settings.batch),
      commit: this.applied,
    });
  }

  /** @param {string} leader @param {AppendEntries} message */
  onAppendEntries(leader, { after, afterTerm, entries, commit }) {
    this.follow(leader);
    this.deadline = this.now + this.electionTimeout();
    if (this.log[after]?.term !== afterTerm) {
      const index = Math.min(after, this.log.length) - 1;
      this.send(leader, { type: "append_reply", ok: false, index });
      return;
    }
    let index = after;
    for (const entry of entries) {
      index++;
      if (this.log[index]?.term === entry.term) continue;
      expect("always", "committed entries stay", index > this.applied);
      expect("sometimes", "a follower truncates", index < this.log.length);
      this.storeEntry(index, entry);
    }
    this.applyUpTo(Math.min(commit, index));
    this.send(leader, { type: "append_reply", ok: true, index });
  }

  /** @param {string} peer @param {AppendReply} message */
  onAppendReply(peer, { ok, index }) {
    if (ok) this.matchIndex[peer] = Math.max(this.matchIndex[peer], index);
    const nextIndex = Math.max(this.matchIndex[peer], index) + 1;
    if (nextIndex !== this.nextIndex[peer]) {
      this.nextIndex[peer] = nextIndex;
      if (nextIndex < this.log.length) this.sendEntries(peer);
    }
    this.commit();
  }

  commit() {
    const indices = [this.log.length - 1, ...Object.values(this.matchIndex)];
    const stored = indices.sort((a, b) => b - a)[this.majority - 1];
    if (this.log[stored].term === this.term) this.applyUpTo(stored);
  }

  /** @param {number} index */
  applyUpTo(index) {
    while (this.applied < index) {
      const entry = this.log[++this.applied];
      report("commit", { index: this.applied });
      report("apply", { index: this.applied, hash: entry });
      if (!entry.request || !entry.client) continue;
      const reply = { ...this.execute(entry.request), in_reply_to: entry.request.msg_id };
      if (this.leader === this.id && entry.term === this.term) {
        this.outbox.push([entry.client, reply]);
      }
    }
  }

  /** @param {Request} request @returns {object} */
  execute(request) {
    const value = this.values.get(request.key) ?? null;
    if (request.type === "read") return { type: "read_ok", value };
    if (request.type === "cas" && value !== request.from) {
      return { type: "error", code: value === null ? NO_SUCH_KEY : MISMATCH, value };
    }
    this.values.set(request.key, request.type === "cas" ? request.to : request.value);
    return { type: `${request.type}_ok` };
  }
}

/** @type {Replica} */
let replica;

createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, now, body } = JSON.parse(line);
  if (body.type === "hello") {
    write("synod", HANDSHAKE);
  } else {
    if (body.type === "init") replica = new Replica(body, now);
    replica.step(src, body, now);
  }
  process.stdout.write(output);
  output = "";
});
