// The durable log and its snapshot.

/**
 * @import {Host} from "./host.mjs"
 * @import {Request} from "./store.mjs"
 * @typedef {{voters: string[], outgoing: string[]}} Configuration Joint unless `outgoing` is empty.
 * @typedef {{term: number, client?: string, request?: Request,
 *   configuration?: Configuration}} Entry
 * @typedef {object} Snapshot
 * @property {number} index
 * @property {number} term
 * @property {Configuration} configuration
 * @property {[string, string][]} values
 * @typedef {[number, Entry[]]} LogRecord The entries that replace the log from an index on.
 */

/** A snapshot and the entries after it. Stores and reports every change. Indexes start at 1. */
export class Log {
  /**
   * @param {Host} host
   * @param {{snapshot?: Snapshot[], log?: LogRecord[]}} files
   * @param {string[]} founders
   */
  constructor(host, files, founders) {
    this.host = host;
    const configuration = { voters: founders, outgoing: [] };
    /** @type {Snapshot} */
    this.snapshot = files.snapshot?.[0] ?? { index: 0, term: 0, configuration, values: [] };
    /** @type {Entry[]} */
    this.entries = [];
    for (const [from, entries] of files.log ?? []) {
      this.entries.splice(this.position(from), Infinity, ...entries);
    }
    /** The newest configuration, which applies even while it is uncommitted. */
    this.configuration = this.snapshot.configuration;
    this.configurationIndex = 0;
    if (this.snapshot.index > 0) this.reportSnapshot();
    this.reportEntries(this.snapshot.index + 1, this.entries);
    this.updateConfiguration();
  }

  get lastIndex() {
    return this.snapshot.index + this.entries.length;
  }

  get lastTerm() {
    return (this.entries.at(-1) ?? this.snapshot).term;
  }

  /** @param {number} index */
  position(index) {
    return index - this.snapshot.index - 1;
  }

  /** @param {number} index @returns {number | undefined} */
  termAt(index) {
    if (index === this.snapshot.index) return this.snapshot.term;
    return this.entries[this.position(index)]?.term;
  }

  /** @param {number} from @param {number} count */
  slice(from, count) {
    return this.entries.slice(this.position(from), this.position(from) + count);
  }

  /** Returns the index and value of the configuration in force at `index`. @param {number} index */
  configurationAt(index) {
    for (; index > this.snapshot.index; index--) {
      const { configuration } = this.entries[this.position(index)];
      if (configuration) return { index, configuration };
    }
    return this.snapshot;
  }

  /** Replaces the log from index `from` on. @param {number} from @param {Entry[]} entries */
  write(from, entries) {
    if (from <= this.lastIndex) {
      this.host.report("truncate", { from });
      this.host.reached("a follower truncates");
    }
    this.entries.splice(this.position(from), Infinity, ...entries);
    this.host.store("append", "log", [[from, entries]]);
    this.reportEntries(from, entries);
    if (from <= this.configurationIndex || entries.some((entry) => entry.configuration)) {
      this.updateConfiguration();
    }
  }

  /** Keeps later entries only if the log has the snapshot's last one. @param {Snapshot} snapshot */
  install(snapshot) {
    const isPrefix = this.termAt(snapshot.index) === snapshot.term;
    this.entries = isPrefix ? this.slice(snapshot.index + 1, Infinity) : [];
    this.snapshot = snapshot;
    this.host.store("replace", "snapshot", [snapshot]);
    this.host.store("replace", "log", [[snapshot.index + 1, this.entries]]);
    this.reportSnapshot();
    this.updateConfiguration();
  }

  updateConfiguration() {
    const { index, configuration } = this.configurationAt(this.lastIndex);
    this.configuration = configuration;
    this.configurationIndex = index;
    this.host.report("configuration", configuration);
  }

  reportSnapshot() {
    this.host.report("snapshot", { index: this.snapshot.index, term: this.snapshot.term });
  }

  /** @param {number} index @param {Entry[]} entries */
  reportEntries(index, entries) {
    if (entries.length === 0) return;
    const hashed = entries.map((entry) => ({ term: entry.term, hash: entry }));
    this.host.report("append", { index, entries: hashed });
  }
}
