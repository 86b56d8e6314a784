//! The Synod command line for the `openraft` crate. Start with `cargo run --release -- sweep`.

// The adapter of openraft 0.10 includes these files too.
mod bugs;
mod events;
mod executor;
mod log;
mod network;
mod store;

// It has its own version of these.
mod rpc;
mod runtime;
mod storage;
mod version;

use synod_sim::prelude::LogSubject;

synod_sim::main!(&LogSubject::<log::Log>::SUBJECT);

#[cfg(test)]
mod tests {
    use synod_sim::testing::Settings;
    use synod_sim::testing::{Tested, passes};

    use crate::log::Log;
    use synod_sim::prelude::LogSubject;

    const OPENRAFT: LogSubject<Log> = LogSubject::SUBJECT;

    synod_sim::test!(
        healthy,
        "smoke/healthy-3",
        seeds = 0..3,
        subject = &OPENRAFT
    );
    synod_sim::test!(
        power_loss,
        "storage/power-loss-everywhere",
        seeds = 0..10,
        subject = &OPENRAFT
    );

    fn openraft(set: &[&str]) -> Settings {
        Settings {
            subject: Some(Tested::name(&OPENRAFT)),
            set: set.iter().map(ToString::to_string).collect(),
            ..Settings::default()
        }
    }

    /// See `reports/findings/openraft-restarted-leader-reads.md`.
    #[test]
    #[should_panic(expected = "a read saw the log only up to slot 23")]
    fn restarted_leader_serves_a_stale_read() {
        let folder = env!("CARGO_MANIFEST_DIR");
        passes(folder, "found/stale-read.toml", 85..86, openraft(&[]));
    }

    /// See `reports/findings/openraft-purge-before-snapshot.md`.
    #[test]
    #[should_panic(expected = "Failed to get log entries")]
    fn log_is_purged_before_its_snapshot_is_stored() {
        let folder = env!("CARGO_MANIFEST_DIR");
        passes(
            folder,
            "found/purge-before-snapshot.toml",
            0..1,
            openraft(&[]),
        );
    }

    /// See `reports/findings/openraft-removed-leader-never-campaigns.md`.
    #[test]
    #[should_panic(expected = "within 60s of the heal: 0 of 1 clients completed a write")]
    fn leader_with_an_uncommitted_removal_never_campaigns() {
        let (folder, file) = (
            env!("CARGO_MANIFEST_DIR"),
            "found/removed-leader-never-campaigns.toml",
        );
        passes(folder, file, 132..133, openraft(&[]));
    }

    /// See `reports/findings/openraft-leader-without-a-quorum.md`.
    #[test]
    #[should_panic(expected = "no read was answered")]
    fn leader_without_a_quorum_blocks_elections() {
        passes("", "liveness/quorum-loss", 0..1, openraft(&[]));
    }

    /// See `reports/findings/openraft-one-election-timeout.md`.
    #[test]
    #[should_panic(expected = "no read was answered")]
    fn only_electable_replica_never_campaigns() {
        passes("", "liveness/constrained", 1..2, openraft(&[]));
    }
}
