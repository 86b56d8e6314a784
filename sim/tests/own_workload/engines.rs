//! A workload on a `ReplicatedLog`, and on engines that have bugs.

use synod_check::checkers::filter::CheckFilter;
use synod_cli::testing::{Tested, passes};
use synod_sim::adapter::kit::frame::{pack, unpack};
use synod_sim::builtin::abd::Abd;
use synod_sim::prelude::*;
use synod_sim::workload::{OperationSource, Simulated, Workload};
use synod_sweep::settings::{CheckScope, Settings};

use super::bank::{Bank, Bug, Customers};
use super::{panic_message, settings_for};

/// The correct bank under a name of its own, because a name stands for one engine.
struct OnEngine<const ENGINE: usize>;

impl<const ENGINE: usize> Workload for OnEngine<ENGINE> {
    type Machine = Bank<{ Bug::NONE }>;
    const NAME: &str = ["bank-on-solo", "bank-on-abd"][ENGINE];

    fn machine(&self) -> Self::Machine {
        Bank::default()
    }

    fn next_write(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
        Customers::<{ Bug::NONE }>.next_write(source)
    }

    fn soak_writes(&self) -> u32 {
        500
    }

    fn audit_reads(&self) -> Vec<Vec<u8>> {
        Customers::<{ Bug::NONE }>.audit_reads()
    }
}

/// A single replica that applies an entry at once, and stores only snapshots. A crash undoes the entries
/// that it has not acknowledged.
#[derive(Default)]
struct Solo {
    proposed: Vec<Vec<u8>>,
    snapshot: Option<Vec<u8>>,
    is_dirty: bool,
}

impl ReplicatedLog for Solo {
    const NAME: &str = "solo";
    const KINDS: &[&str] = &[];
    const REPLICAS: std::ops::RangeInclusive<u8> = 1..=1;
    const HAS_LEADER: bool = false;

    fn start(_: &BootInfo, mut stored: &[u8], host: &mut Host) -> Self {
        while let Some(snapshot) = unpack::<1, 1>(stored) {
            stored = snapshot.rest;
            if stored.is_empty() {
                host.restore(
                    snapshot.words[0],
                    ReplicatedState::read(snapshot.texts[0]).unwrap(),
                );
            }
        }
        Self::default()
    }

    fn on_message(&mut self, _: Node, _: &[u8]) {}

    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        self.proposed.push(command);
        Ok(())
    }

    fn settle(&mut self, host: &mut Host) {
        self.is_dirty |= !self.proposed.is_empty();
        if self.snapshot.is_none() || !self.proposed.is_empty() {
            for command in self.proposed.drain(..) {
                host.apply(&command, SendPolicy::WhenStored);
            }
            pack(
                &[host.applied()],
                &[&host.machine().bytes()],
                self.snapshot.insert(Vec::new()),
            );
        }
    }

    fn store(&mut self, whole: bool) -> Option<Vec<u8>> {
        self.snapshot
            .clone()
            .filter(|_| std::mem::take(&mut self.is_dirty) || whole)
    }
}

fn crashes_of_solo(bug: Option<&str>) {
    let subject = Simulated::on(&LogSubject::<Solo>::SUBJECT, OnEngine::<0>);
    let settings = Settings {
        subject: Some(Tested::name(&*Box::leak(Box::new(subject)))),
        bug: bug.map(str::to_owned),
        only: CheckFilter::only(bug.map(|_| "log-replay")),
        set: vec!["cluster.replicas=1".to_owned()],
        ..Settings::default()
    };
    passes(".", "short/crashes", 0..60, settings);
}

#[test]
fn a_replicated_log_may_undo_writes_that_no_client_has_seen() {
    crashes_of_solo(None);
}

#[test]
fn a_write_that_is_lost_after_its_reply_is_blamed_on_the_engine() {
    let output = panic_message(|| crashes_of_solo(Some("messages-before-sync")));
    assert!(!output.contains("the state machine"), "{output}");
    assert!(output.contains("log-replay"), "{output}");
}

#[test]
fn bugs_of_the_built_in_engine_fail_the_replay_of_the_log() {
    for (bug, words) in [
        ("dedup-in-leader-memory", "a second time"),
        ("read-ignores-apply-lag", "stale or wrong read: `accounts`"),
    ] {
        let settings = Settings {
            bug: Some(bug.to_owned()),
            checks: Some(CheckScope::Client),
            only: CheckFilter::only(["log-replay"]),
            ..settings_for(Customers::<{ Bug::NONE }>)
        };
        let output = panic_message(|| passes(".", "swarm/elections", 0..300, settings));
        assert!(output.contains(words), "{bug}: {output}");
    }
}

#[test]
#[should_panic(expected = "the engine cannot run a workload")]
fn an_engine_without_a_log_is_refused() {
    let subject = Simulated::on(&Abd, OnEngine::<1>);
    let settings = Settings {
        subject: Some(Tested::name(&*Box::leak(Box::new(subject)))),
        ..Settings::default()
    };
    passes(".", "short/crashes", 0..1, settings);
}
