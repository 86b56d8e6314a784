//! The Synod command line for TiKV's `raft` crate. Start with `cargo run --release -- sweep`.

mod bugs;
mod events;
mod log;
mod store;

use synod_sim::prelude::LogSubject;

synod_sim::main!(&LogSubject::<log::Raft>::SUBJECT);

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use synod_sim::testing::Settings;
    use synod_sim::testing::{Tested, passes};

    use crate::bugs::*;
    use crate::log::Raft;
    use synod_sim::prelude::LogSubject;

    const RAFT: LogSubject<Raft> = LogSubject::SUBJECT;
    const SOLE_VOTER: &str = "regressions/sole-voter.toml";
    const DEMOTED_LEADER: &str = "regressions/demoted-leader.toml";

    synod_sim::test!(healthy, "smoke/healthy-5", seeds = 0..5, subject = &RAFT);
    synod_sim::test!(
        mixed_faults,
        "safety/weather-3",
        seeds = 0..20,
        subject = &RAFT
    );
    synod_sim::test!(
        power_loss,
        "storage/power-loss-everywhere",
        seeds = 0..10,
        subject = &RAFT
    );

    // The script tells r1 to campaign before r1 knows the first leader.
    synod_sim::test!(
        campaign_before_a_leader_is_known,
        "storage/fetched-snapshot-rots",
        seeds = 0..5,
        subject = &RAFT
    );

    /// Runs the seeds with `bug` injected, and panics if a run fails.
    fn run_with_bug(bug: &str, scenario: &str, seeds: Range<u64>) {
        let settings = Settings {
            subject: Some(Tested::name(&RAFT)),
            bug: Some(bug.to_owned()),
            ..Settings::default()
        };
        passes(env!("CARGO_MANIFEST_DIR"), scenario, seeds, settings);
    }

    // raft's own assertion notices the lost entries.
    #[test]
    #[should_panic(expected = "is out of range [last_index")]
    fn messages_before_sync_is_found() {
        run_with_bug("messages-before-sync", "safety/weather-3", 0..5);
    }

    #[test]
    #[should_panic(expected = ": safety `")]
    fn applies_twice_is_found() {
        run_with_bug("applies-twice", "safety/lossy-clients", 0..10);
    }

    #[test]
    #[should_panic(expected = ": safety `")]
    fn reads_ask_nobody_is_found() {
        run_with_bug("reads-ask-nobody", "safety/weather-3", 0..5);
    }

    #[test]
    #[should_panic(expected = ": safety `log-order`")]
    fn lease_reads_is_found() {
        run_with_bug(LEASE_READS.name, "safety/stale-read", 0..10);
    }

    #[test]
    #[should_panic(expected = "Store(Compacted)")]
    fn ticks_while_saving_is_found() {
        let scenario = "regressions/campaign-during-snapshot.toml";
        run_with_bug(TICKS_WHILE_SAVING.name, scenario, 0..20);
    }

    #[test]
    #[should_panic(expected = "can't leave a non-joint config")]
    fn first_voters_again_is_found() {
        run_with_bug(FIRST_VOTERS_AGAIN.name, SOLE_VOTER, 0..5);
    }

    #[test]
    #[should_panic(expected = ": safety `")]
    fn sole_voter_sends_at_once_is_found() {
        run_with_bug(SOLE_VOTER_SENDS_AT_ONCE.name, SOLE_VOTER, 0..40);
    }

    #[test]
    #[should_panic(expected = ": safety `log-order`")]
    fn demoted_leader_reads_is_found() {
        run_with_bug(DEMOTED_LEADER_READS.name, DEMOTED_LEADER, 0..5);
    }

    synod_sim::test!(sole_voter, SOLE_VOTER, seeds = 0..40, subject = &RAFT);
    synod_sim::test!(
        demoted_leader,
        DEMOTED_LEADER,
        seeds = 0..5,
        subject = &RAFT
    );
    synod_sim::test!(
        no_ticks_while_saving,
        "regressions/campaign-during-snapshot.toml",
        seeds = 0..20,
        subject = &RAFT
    );
}
