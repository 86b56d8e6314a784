// Raft as in the paper, with snapshots, joint consensus, read indexes and leadership transfer.

import { InjectedBug } from "./bugs.mjs";
import { Log } from "./log.mjs";
import { UNAVAILABLE, execute } from "./store.mjs";

/**
 * @import {BugName} from "./bugs.mjs"
 * @import {Host} from "./host.mjs"
 * @import {Entry, LogRecord, Snapshot} from "./log.mjs"
 * @import {Request} from "./store.mjs"
 *
 * @typedef {object} Init
 * @property {string} node_id
 * @property {string[]} node_ids
 * @property {string} entropy
 * @property {[number, number]} election_timeout
 * @property {number} heartbeat
 * @property {{batch: number, snapshot: number}} settings
 * @property {BugName | null} bug
 * @property {{vote?: [number, string | null][], snapshot?: Snapshot[], log?: LogRecord[]}} files
 *
 * @typedef {{type: "init" | "timer" | "campaign" | "snapshot"}
 *   | {type: "transfer", to: string}
 *   | {type: "reconfigure", voters: string[]}} Command
 *
 * @typedef {{type: "request_vote", lastIndex: number, lastTerm: number}} RequestVote
 * @typedef {{type: "append_entries", round: number, previous: number, previousTerm?: number,
 *   entries: Entry[], commit: number}} AppendEntries
 * @typedef {{type: "install_snapshot", round: number, snapshot: Snapshot}} InstallSnapshot
 * @typedef {{type: "append_reply", round: number, ok: boolean, index: number}} AppendReply
 * @typedef {RequestVote | AppendEntries | InstallSnapshot | AppendReply
 *   | {type: "vote", granted: boolean} | {type: "timeout_now"}} Message
 *
 * @typedef {{next: number, match: number, round: number}} Progress
 */

/** One boot of a replica. Times are in nanoseconds. */
export class Replica {
  /** @param {Host} host @param {Init} init @param {number} now */
  constructor(host, init, now) {
    this.host = host;
    this.init = init;
    this.bug = new InjectedBug(init.bug);
    this.id = init.node_id;
    this.peers = init.node_ids.filter((node) => node !== this.id);
    this.random = parseInt(init.entropy.slice(0, 8), 16);
    this.now = now;
    this.deadline = now + this.electionTimeout();

    this.log = new Log(host, init.files, init.node_ids);
    const [term, votedFor] = init.files.vote?.[0] ?? [0, null];
    const forgetsTerm = term !== this.log.lastTerm && this.bug.fires("term-not-persisted");
    this.term = forgetsTerm ? this.log.lastTerm : term;
    this.votedFor = forgetsTerm ? null : votedFor;
    this.reportVote();

    /** Committed entries are applied at once, so this is also the applied index. */
    this.commitIndex = this.log.snapshot.index;
    this.values = new Map(this.log.snapshot.values);

    /** @type {"follower" | "candidate" | "leader"} */
    this.role = "follower";
    /** @type {string | null} */
    this.leader = null;
    /** @type {string[]} */
    this.votes = [];
    /** @type {Record<string, Progress>} */
    this.progress = {};
    /** Rises with each read. A reply that echoes a round confirms the leadership for that read. */
    this.round = 0;
    /** @type {{round: number, client: string, request: Request}[]} */
    this.reads = [];
    /** @type {string | null} The replica that gets the leadership once it has caught up. */
    this.successor = null;
  }

  /** @param {string} src @param {unknown} body @param {number} now */
  step(src, body, now) {
    this.now = now;
    if (src === "synod") {
      this.onCommand(/** @type {Command} */ (body));
    } else if (this.peers.includes(src)) {
      this.onMessage(src, /** @type {Message & {term: number}} */ (body));
    } else {
      this.onRequest(src, /** @type {Request} */ (body));
    }
    this.host.endStep(this.deadline, this.bug.triggered);
    this.bug.triggered = false;
  }

  /** @param {Command} command */
  onCommand(command) {
    if (command.type === "snapshot") {
      this.takeSnapshot();
    } else if (this.role !== "leader") {
      if (command.type === "timer" || command.type === "campaign") this.campaign();
    } else if (command.type === "timer") {
      this.broadcast();
    } else if (command.type === "transfer" && command.to !== this.id) {
      this.successor = command.to;
      this.replicate(command.to);
    } else if (command.type === "reconfigure") {
      const { voters, outgoing } = this.log.configuration;
      if (outgoing.length > 0 || this.log.configurationIndex > this.commitIndex) return;
      this.propose({ configuration: { voters: command.voters, outgoing: voters } });
    }
  }

  /** @param {string} client @param {Request} request */
  onRequest(client, request) {
    if (this.role !== "leader") {
      this.refuse(client, request);
    } else if (request.type === "read" || request.type === "query") {
      this.reads.push({ round: ++this.round, client, request });
      this.broadcast();
      this.serveReads();
    } else {
      this.propose({ client, request });
    }
  }

  /** @param {string} src @param {Message & {term: number}} message */
  onMessage(src, message) {
    if (message.term > this.term) {
      this.storeVote(message.term, null);
      this.becomeFollower(null);
    }
    const isCurrent = message.term === this.term;
    switch (message.type) {
      case "request_vote":
        this.send(src, { type: "vote", granted: isCurrent && this.grantVote(src, message) });
        break;
      case "vote":
        if (this.role !== "candidate" || !message.granted) break;
        if (isCurrent || this.bug.fires("old-vote-replies")) this.countVote(src);
        break;
      case "append_entries":
        if (isCurrent || (this.role === "follower" && this.bug.fires("stale-appends-accepted"))) {
          this.onAppendEntries(src, message);
        } else {
          this.send(src, { type: "append_reply", round: 0, ok: false, index: message.previous });
        }
        break;
      case "install_snapshot":
        if (isCurrent) this.onInstallSnapshot(src, message);
        break;
      case "append_reply":
        if (this.role !== "leader") break;
        if (isCurrent || this.bug.fires("old-append-replies")) this.onAppendReply(src, message);
        break;
      case "timeout_now":
        if (isCurrent && this.role === "follower") this.campaign();
        break;
    }
  }

  /** @param {string} dest @param {Message} message */
  send(dest, message) {
    const leads = this.role === "leader" ? this.term : undefined;
    const campaigns = message.type === "request_vote" ? this.term : undefined;
    const body = { ...message, term: this.term, leads, campaigns };
    const acknowledgesUnsynced = message.type === "append_reply" && this.host.needsSync;
    if (acknowledgesUnsynced && this.bug.fires("ack-before-sync")) {
      this.host.write(dest, body);
    } else {
      this.host.send(dest, body);
    }
  }

  /** @param {string} client @param {Request} request */
  refuse(client, request) {
    const refusal = { type: "error", code: UNAVAILABLE, leader: this.leader };
    this.host.send(client, { ...refusal, in_reply_to: request.msg_id });
  }

  /** Returns whether `nodes`, which may include learners, are a quorum. @param {string[]} nodes */
  isQuorum(nodes) {
    /** @param {string[]} set */
    const isMajorityOf = (set) => {
      const doubled = 2 * nodes.filter((node) => set.includes(node)).length;
      return doubled > set.length || (doubled === set.length && this.bug.fires("half-is-a-quorum"));
    };
    const { voters, outgoing } = this.log.configuration;
    if (!isMajorityOf(voters)) return false;
    if (outgoing.length === 0) return true;
    return isMajorityOf(outgoing) || this.bug.fires("joint-quorum-ignored");
  }

  isVoter() {
    const { voters, outgoing } = this.log.configuration;
    return voters.includes(this.id) || outgoing.includes(this.id);
  }

  // Elections

  electionTimeout() {
    this.random = (Math.imul(this.random, 1664525) + 1013904223) >>> 0;
    const [shortest, longest] = this.init.election_timeout;
    return shortest + Math.floor((this.random / 2 ** 32) * (longest - shortest));
  }

  /** @param {number} term @param {string | null} votedFor */
  storeVote(term, votedFor) {
    this.term = term;
    this.votedFor = votedFor;
    const stored = votedFor !== null && this.bug.fires("vote-not-persisted") ? null : votedFor;
    this.host.store("replace", "vote", [[term, stored]]);
    this.reportVote();
  }

  reportVote() {
    this.host.report("term", { term: this.term });
    if (this.votedFor) this.host.report("vote", { term: this.term, candidate: this.votedFor });
  }

  /** @param {string | null} leader */
  becomeFollower(leader) {
    if (leader !== null || this.role === "leader") {
      this.deadline = this.now + this.electionTimeout();
    }
    if (leader !== null && this.votedFor !== null && this.bug.fires("vote-reset-in-term")) {
      this.storeVote(this.term, null);
    }
    this.role = "follower";
    this.leader = leader;
    this.successor = null;
    for (const { client, request } of this.reads.splice(0)) this.refuse(client, request);
  }

  campaign() {
    this.deadline = this.now + this.electionTimeout();
    // Until its removal is committed, a replica may be the only one that can win.
    if (!this.isVoter() && this.log.configurationIndex <= this.commitIndex) return;
    this.storeVote(this.term + 1, this.id);
    this.role = "candidate";
    this.leader = null;
    this.votes = [];
    const { lastIndex, lastTerm } = this.log;
    for (const peer of this.peers) this.send(peer, { type: "request_vote", lastIndex, lastTerm });
    this.countVote(this.id);
  }

  /** @param {string} candidate @param {RequestVote} request */
  grantVote(candidate, request) {
    if (this.votedFor !== null && this.votedFor !== candidate) return false;
    const isAsLong = request.lastIndex >= this.log.lastIndex;
    const isUpToDate =
      request.lastTerm === this.log.lastTerm ? isAsLong : request.lastTerm > this.log.lastTerm;
    const byLength = isAsLong !== isUpToDate && this.bug.fires("up-to-date-by-length");
    if (!(byLength ? isAsLong : isUpToDate) && !this.bug.fires("no-up-to-date-check")) return false;
    this.storeVote(this.term, candidate);
    this.deadline = this.now + this.electionTimeout();
    return true;
  }

  /** @param {string} voter */
  countVote(voter) {
    if (this.votes.includes(voter) && !this.bug.fires("duplicate-votes")) return;
    this.votes.push(voter);
    if (!this.isQuorum(this.votes)) return;
    this.role = "leader";
    this.leader = this.id;
    this.host.report("leader", { term: this.term });
    for (const peer of this.peers) {
      const earlier = this.progress[peer]?.match ?? 0;
      const match = earlier > 0 && this.bug.fires("match-index-kept") ? earlier : 0;
      this.progress[peer] = { next: this.log.lastIndex + 1, match, round: 0 };
      this.host.report("match", { follower: peer, index: match });
    }
    this.propose({});
  }

  // The leader

  /** @param {Omit<Entry, "term">} content */
  propose(content) {
    this.log.write(this.log.lastIndex + 1, [{ term: this.term, ...content }]);
    this.broadcast();
    this.advanceCommit();
  }

  broadcast() {
    this.deadline = this.now + this.init.heartbeat;
    for (const peer of this.peers) this.replicate(peer);
  }

  /** @param {string} peer */
  replicate(peer) {
    const { round, log } = this;
    const previous = Math.min(this.progress[peer].next - 1, log.lastIndex);
    if (previous < log.snapshot.index) {
      this.send(peer, { type: "install_snapshot", round, snapshot: log.snapshot });
      return;
    }
    this.send(peer, {
      type: "append_entries",
      round,
      previous,
      previousTerm: log.termAt(previous),
      entries: log.slice(previous + 1, this.init.settings.batch),
      commit: this.commitIndex,
    });
  }

  /** @param {string} peer @param {AppendReply} reply */
  onAppendReply(peer, { round, ok, index }) {
    const progress = this.progress[peer];
    const { next } = progress;
    progress.round = Math.max(progress.round, round);
    if (ok) {
      progress.match = Math.max(progress.match, index);
      progress.next = Math.max(next, index + 1);
    } else if (index + 1 < next) {
      progress.next = Math.max(progress.match, index) + 1;
    }
    this.host.report("match", { follower: peer, index: progress.match, next: progress.next });
    if (progress.next !== next && progress.next <= this.log.lastIndex) this.replicate(peer);
    if (peer === this.successor && progress.match === this.log.lastIndex) {
      this.successor = null;
      this.send(peer, { type: "timeout_now" });
    }
    this.advanceCommit();
    this.serveReads();
  }

  /**
   * Returns whether the leader and the peers that satisfy `test` are a quorum.
   * @param {(progress: Progress) => boolean} test
   */
  hasQuorum(test) {
    return this.isQuorum([this.id, ...this.peers.filter((peer) => test(this.progress[peer]))]);
  }

  advanceCommit() {
    let index = this.log.lastIndex;
    while (index > this.commitIndex && !this.hasQuorum(({ match }) => match >= index)) index--;
    if (index <= this.commitIndex) return;
    if (this.log.termAt(index) !== this.term && !this.bug.fires("commit-earlier-term")) return;
    this.commitUpTo(index);

    if (this.log.configurationIndex > this.commitIndex) return;
    const { voters, outgoing } = this.log.configuration;
    if (outgoing.length > 0) {
      this.propose({ configuration: { voters, outgoing: [] } });
    } else if (!this.isVoter()) {
      this.host.reached("a removed leader steps down");
      this.broadcast();
      this.becomeFollower(null);
    }
  }

  serveReads() {
    while (this.reads.length > 0) {
      const [{ round, client, request }] = this.reads;
      const isConfirmed = this.hasQuorum((progress) => progress.round >= round);
      if (!isConfirmed && !this.bug.fires("read-without-quorum")) return;
      const knowsCommit = this.log.termAt(this.commitIndex) === this.term;
      if (!knowsCommit && !this.bug.fires("read-before-own-commit")) return;
      this.reads.shift();
      this.host.send(client, execute(this.values, request));
    }
  }

  // The follower

  /** @param {string} leader @param {AppendEntries} message */
  onAppendEntries(leader, { round, previous, previousTerm, entries, commit }) {
    this.becomeFollower(leader);
    const { log } = this;
    /** @param {number} index @param {number | undefined} term */
    const holds = (index, term) => index < log.snapshot.index || log.termAt(index) === term;
    const follows =
      holds(previous, previousTerm) ||
      (previous <= log.lastIndex && this.bug.fires("no-previous-term-check"));
    if (!follows) {
      // Lets the leader skip all entries of the conflicting term.
      const conflicting = log.termAt(previous);
      let index = Math.min(previous - 1, log.lastIndex);
      while (index > this.commitIndex && log.termAt(index) === conflicting) index--;
      this.send(leader, { type: "append_reply", round, ok: false, index });
      return;
    }

    const lastNew = previous + entries.length;
    const firstNew = entries.findIndex(({ term }, offset) => !holds(previous + 1 + offset, term));
    if (firstNew >= 0) {
      log.write(previous + 1 + firstNew, entries.slice(firstNew));
    } else if (lastNew >= log.snapshot.index && lastNew < log.lastIndex) {
      if (this.bug.fires("truncate-on-stale-append")) log.write(lastNew + 1, []);
    }
    const known = Math.min(commit, log.lastIndex);
    this.commitUpTo(known <= lastNew || this.bug.fires("commit-not-capped") ? known : lastNew);
    this.send(leader, { type: "append_reply", round, ok: true, index: lastNew });
  }

  /** @param {string} leader @param {InstallSnapshot} message */
  onInstallSnapshot(leader, { round, snapshot }) {
    this.becomeFollower(leader);
    if (snapshot.index > this.commitIndex) {
      this.host.reached("a follower installs a snapshot");
      this.log.install(snapshot);
      if (this.log.lastIndex > snapshot.index && this.bug.fires("snapshot-discards-log")) {
        this.log.write(snapshot.index + 1, []);
      }
      this.values = new Map(snapshot.values);
      this.commitIndex = snapshot.index;
      this.host.report("commit", { index: snapshot.index });
    }
    this.send(leader, { type: "append_reply", round, ok: true, index: snapshot.index });
  }

  // The state machine

  /** @param {number} index */
  commitUpTo(index) {
    if (index <= this.commitIndex) return;
    this.host.report("commit", { index });
    for (const entry of this.log.slice(this.commitIndex + 1, index - this.commitIndex)) {
      this.commitIndex++;
      this.host.report("apply", { index: this.commitIndex, hash: entry });
      if (!entry.request || !entry.client) continue;
      const reply = execute(this.values, entry.request);
      if (entry.request.type === "apply") {
        this.host.write("synod", { type: "applied", id: entry.request.id, result: reply.result });
      }
      if (this.role === "leader" && entry.term === this.term) this.host.send(entry.client, reply);
    }
    const interval = this.init.settings.snapshot;
    if (interval > 0 && index - this.log.snapshot.index >= interval) this.takeSnapshot();
  }

  takeSnapshot() {
    const index = this.commitIndex;
    const term = this.log.termAt(index);
    if (index === this.log.snapshot.index || term === undefined) return;
    const { configuration } = this.log.configurationAt(index);
    this.log.install({ index, term, configuration, values: [...this.values] });
  }
}
