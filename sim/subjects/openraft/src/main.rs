//! The crate `openraft` under Synod: the simulator's whole command. `cargo run --release -- sweep`.

mod log;
mod network;
mod runtime;
mod store;

use synod_sim::prelude::Served;

synod_sim::main!(&Served::<log::Log>::SUBJECT);

#[cfg(test)]
mod tests {
    use synod_sim::testing::Settings;
    use synod_sim::testing::{Tested, passes};

    use crate::log::Log;
    use synod_sim::prelude::Served;

    const OPENRAFT: Served<Log> = Served::SUBJECT;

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

    /// `reports/findings/openraft-restarted-leader-reads.md`.
    #[test]
    #[should_panic(expected = "a read saw the log up to slot 23")]
    fn a_restarted_leader_answers_from_the_past() {
        let folder = env!("CARGO_MANIFEST_DIR");
        passes(folder, "found/stale-read.toml", 85..86, openraft(&[]));
    }

    /// `reports/findings/openraft-purge-before-snapshot.md`.
    #[test]
    #[should_panic(expected = "Failed to get log entries")]
    fn a_log_is_purged_before_its_snapshot_is_stored() {
        let folder = env!("CARGO_MANIFEST_DIR");
        passes(
            folder,
            "found/purge-before-snapshot.toml",
            0..1,
            openraft(&[]),
        );
    }

    /// `reports/findings/openraft-removed-leader-never-campaigns.md`.
    #[test]
    #[should_panic(expected = "0 of 1 clients had a write answered within 60s")]
    fn a_leader_that_was_giving_up_its_vote_never_campaigns() {
        let (folder, file) = (
            env!("CARGO_MANIFEST_DIR"),
            "found/removed-leader-never-campaigns.toml",
        );
        passes(folder, file, 132..133, openraft(&[]));
    }

    /// `reports/findings/openraft-leader-without-a-quorum.md`.
    #[test]
    #[should_panic(expected = "no read was answered")]
    fn a_leader_without_a_quorum_keeps_its_place() {
        passes("", "liveness/quorum-loss", 0..1, openraft(&[]));
    }

    /// `reports/findings/openraft-one-election-timeout.md`.
    #[test]
    #[should_panic(expected = "no read was answered")]
    fn a_replica_that_could_win_never_campaigns() {
        passes("", "liveness/constrained", 1..2, openraft(&[]));
    }
}
