//! A `ReplicatedLog` is checked without instrumentation of its own.

use synod_builtin::paxos::Synod;
use synod_reports::record::{RunRecord, Verdict};

use synod_adapter::ids::Node;
use synod_adapter::kit::frame::{Packed, pack, unpack};
use synod_adapter::kit::host::{Host, MessageLabel, SendPolicy};
use synod_adapter::kit::log_replica::{BootInfo, ReplicatedLog};
use synod_adapter::kit::log_subject::LogSubject;
use synod_adapter::process::{Refusal, Setup, Subject};
use synod_check::checkers::filter::CheckFilter;
use synod_check::checkers::suite::Suite;
use synod_check::verdict::run_checker::RunChecker;
use synod_core::run::{CheckScope, RunSpec, run_with_checker};
use synod_scenario::plan::samples;

/// A toy log in which r1 commits alone and sends its whole log to the others. Unless `CORRECT`, r3
/// applies empty entries from index 20 on.
#[derive(Clone)]
struct CopiedLog<const CORRECT: bool> {
    node: Node,
    others: Vec<Node>,
    log: Vec<Vec<u8>>,
}

impl<const CORRECT: bool> ReplicatedLog for CopiedLog<CORRECT> {
    const NAME: &'static str = "copied";
    const KINDS: &'static [&'static str] = &["accept"];
    const PATIENCE: u32 = 3;
    const HAS_LEADER: bool = false;

    fn quorums(_: &Setup) -> Vec<Vec<Node>> {
        vec![vec![Node(0)]]
    }

    fn start(start: &BootInfo, _: &[u8], _: &mut Host) -> Self {
        let others = (1..start.setup.replicas).map(Node);
        Self {
            node: start.node,
            others: others.filter(|_| start.node == Node(0)).collect(),
            log: Vec::new(),
        }
    }

    fn on_message(&mut self, _: Node, mut bytes: &[u8]) {
        let mut log = Vec::new();
        while let Some(Packed { texts, rest, .. }) = unpack::<0, 1>(bytes) {
            log.push(texts[0].to_vec());
            bytes = rest;
        }
        if log.len() > self.log.len() {
            self.log = log;
        }
    }

    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        if self.node != Node(0) {
            return Err(Refusal::Retry(Some(Node(0))));
        }
        self.log.push(command);
        Ok(())
    }

    fn settle(&mut self, host: &mut Host) {
        let applied = usize::try_from(host.applied()).expect("a log index fits in a usize");
        if applied == self.log.len() {
            return;
        }
        let (mut whole, kind, ballot) = (Vec::new(), "accept", None);
        for entry in &self.log {
            pack(&[], &[entry], &mut whole);
        }
        for other in &self.others {
            host.send(
                *other,
                MessageLabel { kind, ballot },
                &whole,
                SendPolicy::AtOnce,
            );
        }
        host.decided(self.log.len() as u64);
        for (entry, index) in self.log[applied..].iter().zip(applied..) {
            let is_lost = !CORRECT && self.node == Node(2) && index >= 20;
            host.apply(if is_lost { &[] } else { &entry[..] }, SendPolicy::AtOnce);
        }
    }

    fn store(&mut self, _: bool) -> Option<Vec<u8>> {
        None
    }

    fn fork(&self) -> Option<Self> {
        Some(self.clone())
    }
}

const EVENT_CHECKS: [&str; 3] = ["agreement", "convergence", "prefix"];

fn record(subject: &'static dyn Subject, only: &[&str]) -> RunRecord {
    let spec = RunSpec {
        subject,
        check_filter: CheckFilter::only(only.iter().copied()),
        ..RunSpec::new(&Synod, samples::plan(3))
    };
    let checker = RunChecker::new(
        3,
        subject.reader(),
        CheckScope::All,
        spec.check_filter.clone(),
    );
    run_with_checker(&spec.with_subject(subject), checker).record
}

#[test]
fn applied_entries_are_checked_without_instrumentation() {
    let right = record(&LogSubject::<CopiedLog<true>>::SUBJECT, &EVENT_CHECKS);
    assert_eq!(right.verdict, Verdict::Pass, "{right:?}");
    for check in EVENT_CHECKS {
        assert!(right.checks[check] > 0, "{check}: {:?}", right.checks);
    }
    for check in EVENT_CHECKS {
        let wrong = record(&LogSubject::<CopiedLog<false>>::SUBJECT, &[check]);
        assert_eq!(wrong.check.as_deref(), Some(check), "{:?}", wrong.message);
    }
}

#[test]
fn subject_forwards_the_declarations_of_the_log() {
    let subject = LogSubject::<CopiedLog<true>>::SUBJECT;
    let setup = Setup {
        cluster: 1,
        replicas: 3,
        knobs: synod_adapter::settings::EngineSettings::default(),
        bug: None,
        probe: synod_adapter::process::ProbeLevel::Full,
    };
    assert_eq!(subject.quorums(&setup), [[Node(0)]]);
    assert_eq!((subject.patience(), subject.has_leader()), (3, false));
}

#[test]
fn checks_without_their_inputs_are_listed_as_skipped() {
    let unavailable_checks: Vec<_> =
        Suite::unsupported_checks(&LogSubject::<CopiedLog<true>>::SUBJECT).collect();
    for check in EVENT_CHECKS {
        assert!(
            unavailable_checks.iter().all(|(name, _)| *name != check),
            "{check}"
        );
    }
    assert!(unavailable_checks.contains(&("stability", "facts of ballots")));
    assert!(unavailable_checks.contains(&("ghost", "media")));
}
