//! The standard names of checks, counters, message kinds, keys and scenarios whose stored spelling
//! is fixed by a release.
//!
//! The stored spelling is the identity. Programs, JSON, reproducers, fingerprints and the draw of
//! the default suite use it. Text for people passes a name through [`Aliases::shown`], and input
//! passes it through [`Aliases::stored`], so both spellings are accepted.
//!
//! ```
//! use synod_reports::aliases::CHECKS;
//!
//! assert_eq!(CHECKS.shown("ghost"), "reference-model");
//! assert_eq!(CHECKS.stored("reference-model"), "ghost");
//! assert_eq!((CHECKS.stored("ghost"), CHECKS.shown("prefix")), ("ghost", "prefix"));
//! ```

/// The names of one category that have two spellings: pairs of the stored and the standard one.
#[derive(Clone, Copy, Debug, Default)]
pub struct Aliases(&'static [(&'static str, &'static str)]);

impl Aliases {
    /// Returns the standard spelling of `name`.
    pub fn shown(self, name: &str) -> &str {
        let pair = self.0.iter().find(|(stored, _)| *stored == name);
        pair.map_or(name, |(_, shown)| shown)
    }

    /// Returns the standard spellings of `names`, separated by commas.
    pub fn list(self, names: &[impl AsRef<str>]) -> String {
        Vec::from_iter(names.iter().map(|name| self.shown(name.as_ref()))).join(", ")
    }

    /// Returns the stored spelling of `name`.
    pub fn stored(self, name: &str) -> &str {
        let pair = self.0.iter().find(|(_, shown)| *shown == name);
        pair.map_or(name, |(stored, _)| stored)
    }
}

/// Names a run for people, such as `safety/mixed-faults-3 seed 7`.
pub fn run_name(scenario: &str, seed: u64) -> String {
    format!("{} seed {seed}", SCENARIOS.shown(scenario))
}

/// CheckScope, and the other values of a failure's `check` field.
pub const CHECKS: Aliases = Aliases(&[
    ("answers", "reply-consistency"),
    ("closing-audit", "final-reads"),
    ("contract", "assertion"),
    ("ghost", "reference-model"),
    ("port", "adapter-misuse"),
]);

/// The counters of fault effects and of milestones.
pub const COUNTERS: Aliases = Aliases(&[
    ("damage-found", "corruption-found"),
    ("died-at-moment", "crash-at-trigger"),
    ("died-in-recovery", "crash-in-recovery"),
    ("died-in-step", "crash-in-step"),
    ("fell-back", "snapshot-fallback"),
    ("installed-before-votes", "snapshot-below-accepts"),
    ("lost-names", "lost-directory-entries"),
    ("lost-vote-repaired", "lost-accept-repaired"),
    ("stale-sample", "stale-clock-reading"),
]);

/// The kinds of messages between replicas.
pub const MESSAGES: Aliases =
    Aliases(&[("canvass", "pre-vote"), ("canvass-reply", "pre-vote-reply")]);

/// The keys of scenario files.
pub const KEYS: Aliases = Aliases(&[
    ("beyond-contract", "beyond-fault-model"),
    ("damage", "corruption-seed"),
    ("deaths", "recovery-crashes"),
    ("moment", "protocol-step"),
    ("patience", "request-timeout"),
    ("strikes", "crash-points"),
]);

/// The figures of `synod bench`.
#[rustfmt::skip]
pub(crate) const FIGURES: Aliases = Aliases(&[
    ("kernel alone, five hosts pinging", "event loop alone, five hosts pinging"),
    ("messages of the mix", "messages of the default suite"),
    ("seeds of the mix", "seeds of the default suite"),
    ("simulated time of the mix", "simulated time of the default suite"),
]);

/// The models of the exhaustive state-space search.
pub const MODELS: Aliases = Aliases(&[
    ("damage", "corruption"),
    ("deaths", "two-crashes"),
    ("pages", "chunks"),
]);

/// The built-in scenarios. Each file has the standard name.
#[rustfmt::skip]
pub const SCENARIOS: Aliases = Aliases(&[
    ("liveness/chosen-by-the-dead", "liveness/leader-crashes-after-commit"),
    ("liveness/deaf-candidate", "liveness/send-only-candidate"),
    ("liveness/deaf-source", "liveness/unresponsive-catch-up-source"),
    ("liveness/hub-of-old-ballots", "liveness/hub-with-stale-ballot"),
    ("liveness/hung-witness", "liveness/hung-disk-in-quorum"),
    ("liveness/narrow-elections", "liveness/low-bandwidth-election"),
    ("liveness/narrow-links", "liveness/low-bandwidth-catch-up"),
    ("liveness/slow-pages", "liveness/slow-catch-up-replies"),
    ("liveness/transfer-on-a-narrow-link", "liveness/low-bandwidth-snapshot"),
    ("membership/changes-then-calm", "membership/change-after-faults"),
    ("membership/phantom-change", "membership/snapshot-over-uncommitted-change"),
    ("regressions/file-that-comes-back", "regressions/removal-overtakes-creation"),
    ("regressions/header-gone-astray", "regressions/misdirected-segment-header"),
    ("regressions/hung-disk-counts-as-witness", "regressions/hung-follower-keeps-leader"),
    ("regressions/leader-hears-nobody", "regressions/heartbeats-behind-full-window"),
    ("regressions/leaders-resign-in-circles", "regressions/leaders-step-down-in-turn"),
    ("regressions/links-full-of-repetitions", "regressions/retransmissions-fill-links"),
    ("regressions/log-behind-a-repair", "regressions/old-log-reappears-after-repair"),
    ("regressions/offers-beside-the-question", "regressions/late-snapshot-offers"),
    ("regressions/overtaken-value-waits", "regressions/late-accept-retransmission"),
    ("regressions/promise-under-a-lost-name", "regressions/reused-promise-file-name"),
    ("regressions/provisional-ring-rots", "regressions/corrupt-provisional-ring"),
    ("regressions/questions-behind-their-answers", "regressions/catch-up-request-backlog"),
    ("regressions/read-errors-condemn-a-log", "regressions/read-errors-discard-log"),
    ("regressions/registrations-without-end", "regressions/session-eviction-livelock"),
    ("regressions/snapshot-begun-anew-for-ever", "regressions/snapshot-transfer-livelock"),
    ("regressions/unsynced-vote-of-an-old-boot", "regressions/accept-synced-after-restart"),
    ("regressions/unsynced-vote-that-was-given-up", "regressions/accept-dropped-by-repair"),
    ("regressions/window-longer-than-any-timer", "regressions/queued-values-resent"),
    ("safety/all-with-the-old-leader", "safety/all-clients-with-old-leader"),
    ("safety/crowded-sessions", "safety/session-eviction"),
    ("safety/cut-at-the-first-answer", "safety/fault-at-first-reply"),
    ("safety/cut-at-the-last-vote", "safety/fault-at-quorum-ack"),
    ("safety/first-again", "safety/leader-re-elected"),
    ("safety/half-with-the-old-leader", "safety/some-clients-with-old-leader"),
    ("safety/late-confirmations", "safety/late-heartbeat-replies"),
    ("safety/late-votes", "safety/late-accept-acks"),
    ("safety/small-pages", "safety/chunked-promises"),
    ("safety/votes-lost-by-kind", "safety/lost-accept-acks"),
    ("safety/weather-3", "safety/mixed-faults-3"),
    ("safety/weather-5", "safety/mixed-faults-5"),
    ("safety/words-of-before-a-restart", "safety/messages-from-before-restart"),
    ("storage/astray-in-a-short-log", "storage/misdirected-write-in-short-log"),
    ("storage/damage-in-weather", "storage/corruption-and-network-faults"),
    ("storage/damaged-candidate", "storage/corrupt-candidate"),
    ("storage/disk-away-in-recovery", "storage/read-outage-in-recovery"),
    ("storage/fetched-snapshot-rots", "storage/corrupt-fetched-snapshot"),
    ("storage/forgotten-log", "storage/compacted-log"),
    ("storage/fruitless-elections", "storage/elections-without-commits"),
    ("storage/names-in-flux", "storage/unsynced-directory"),
    ("storage/persistent-state-rots", "storage/corrupt-persistent-state"),
    ("storage/repair-disturbed", "storage/repair-interrupted"),
    ("storage/repair-in-peace", "storage/repair-under-stable-leader"),
    ("storage/rot-behind-overruled-votes", "storage/corruption-exposes-old-accepts"),
    ("storage/rot-in-service", "storage/corruption-while-running"),
    ("storage/rot-in-two-logs", "storage/two-corrupt-logs"),
    ("storage/rot-while-down", "storage/corruption-while-down"),
    ("storage/rotten-snapshots", "storage/corrupt-snapshots"),
    ("storage/short-lives", "storage/killed-during-startup"),
]);
