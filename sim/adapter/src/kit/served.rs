//! The subject whose replicas are services: an adapter of an engine that only orders commands is a
//! [`ReplicatedLog`], and in `main` one line, `synod_sim::main!(&Served::<MyLog>::SUBJECT)`.

use std::marker::PhantomData;
use std::ops::RangeInclusive;

use synod_port::files::FileName;

use crate::ids::Node;
use crate::scenario::own::OwnSetting;
use crate::subject::contract::{Clocks, Links};
use crate::subject::kit::bugs::BUGS;
use crate::subject::kit::cell;
use crate::subject::kit::dialect::Plain;
use crate::subject::kit::frame::unsealed;
use crate::subject::kit::host::label_of;
use crate::subject::kit::service::{ReplicatedLog, Service};
use crate::subject::kit::voters;
use crate::subject::process::{
    Card, Claim, Description, Dialect, Facts, Process, Reader, Setup, Subject,
};

/// The subject of this log.
pub struct Served<L>(PhantomData<fn() -> L>);

impl<L> Served<L> {
    /// To be registered, or tested.
    pub const SUBJECT: Self = Self(PhantomData);
}

impl<L: ReplicatedLog> Served<L> {
    /// The sender's own ballot, if the message is of one, and its kind is `prepare` or is not.
    fn own(from: Node, bytes: &[u8], prepares: bool) -> Option<(u64, u8)> {
        let ((kind, ballot), _) = label_of(bytes)?;
        ballot.filter(|(_, node)| {
            *node == from.0 && (L::KINDS.get(kind) == Some(&"prepare")) == prepares
        })
    }
}

impl<L: ReplicatedLog> Subject for Served<L> {
    fn name(&self) -> &'static str {
        L::NAME
    }

    fn format(&self, setup: &Setup, _: Node) -> Vec<(FileName, Vec<u8>)> {
        vec![Service::<L>::format(setup)]
    }

    fn files(&self) -> &'static [&'static str] {
        &cell::FILES
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        L::make(setup, node)
    }

    fn bugs(&self) -> Vec<Card> {
        [&BUGS, L::BUGS].concat()
    }

    fn settings(&self) -> &'static [OwnSetting] {
        L::SETTINGS
    }

    fn dialect(&self) -> &'static dyn Dialect {
        &Plain::WITHOUT_SESSIONS
    }

    fn links(&self) -> Links {
        L::LINKS
    }

    fn clocks(&self) -> Clocks {
        L::CLOCKS
    }

    fn replicas(&self) -> RangeInclusive<u8> {
        L::REPLICAS
    }

    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        if voters::change(setup) {
            return vec![(0..setup.replicas).map(Node).collect()];
        }
        L::quorums(setup)
    }

    fn patience(&self) -> u32 {
        L::PATIENCE
    }

    fn has_leader(&self) -> bool {
        L::HAS_LEADER
    }

    fn catches_up_from_peers(&self) -> bool {
        L::CATCHES_UP_FROM_PEERS
    }

    fn campaigns_when_asked(&self) -> bool {
        L::CAMPAIGNS_WHEN_ASKED
    }

    fn tells_facts(&self) -> Facts {
        Facts::Applied
    }

    fn reads_wall_clock(&self) -> bool {
        false
    }

    fn reader(&self) -> Option<&'static dyn Reader> {
        Some(&Self::SUBJECT)
    }

    fn leads(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        Self::own(from, bytes, false)
    }

    fn campaigns(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        Self::own(from, bytes, true)
    }
}

impl<L: ReplicatedLog> Reader for Served<L> {
    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        let ((kind, ballot), _) = label_of(unsealed(bytes)?)?;
        Some(Description {
            kind: L::KINDS.get(kind)?,
            ballot,
            slot: None,
            claim: Claim::Nothing,
        })
    }

    fn kinds(&self) -> &'static [&'static str] {
        L::KINDS
    }

    fn kind(&self, bytes: &[u8]) -> Option<usize> {
        let ((kind, _), _) = label_of(bytes)?;
        (kind < L::KINDS.len()).then_some(kind)
    }
}

#[cfg(test)]
mod tests {
    use synod_reports::record::{RunRecord, Verdict};

    use super::*;
    use crate::check::jury::Jury;
    use crate::check::suite::Suite;
    use crate::run::{Checks, RunSpec, run_judged};
    use crate::subject::kit::frame::{Packed, pack, unpack};
    use crate::subject::kit::host::{Host, Label, Leaves};
    use crate::subject::kit::service::Start;
    use crate::subject::process::Refusal;
    use crate::verdict::court::Court;
    use crate::world::testing;

    /// The first replica decides alone, and sends the others its whole log; the third one may lose what comes late.
    #[derive(Clone)]
    struct Copied<const RIGHT: bool> {
        node: Node,
        others: Vec<Node>,
        log: Vec<Vec<u8>>,
    }

    impl<const RIGHT: bool> ReplicatedLog for Copied<RIGHT> {
        const NAME: &'static str = "copied";
        const KINDS: &'static [&'static str] = &["accept"];
        const PATIENCE: u32 = 3;
        const HAS_LEADER: bool = false;

        fn quorums(_: &Setup) -> Vec<Vec<Node>> {
            vec![vec![Node(0)]]
        }

        fn start(start: &Start, _: &[u8], _: &mut Host) -> Self {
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
            let applied = usize::try_from(host.applied()).expect("it is an index of the log");
            if applied == self.log.len() {
                return;
            }
            let (mut whole, kind, ballot) = (Vec::new(), "accept", None);
            for entry in &self.log {
                pack(&[], &[entry], &mut whole);
            }
            for other in &self.others {
                host.send(*other, Label { kind, ballot }, &whole, Leaves::AtOnce);
            }
            host.decided(self.log.len() as u64);
            for (entry, index) in self.log[applied..].iter().zip(applied..) {
                let is_lost = !RIGHT && self.node == Node(2) && index >= 20;
                host.apply(if is_lost { &[] } else { &entry[..] }, Leaves::AtOnce);
            }
        }

        fn store(&mut self, _: bool) -> Option<Vec<u8>> {
            None
        }

        fn fork(&self) -> Option<Self> {
            Some(self.clone())
        }
    }

    const OF_FACTS: [&str; 3] = ["agreement", "convergence", "prefix"];

    fn record(subject: &'static dyn Subject, only: &[&str]) -> RunRecord {
        let spec = RunSpec {
            subject: subject.name().to_owned(),
            jury: Jury::only(only.iter().copied()),
            ..RunSpec::new(testing::plan(3))
        };
        let court = Court::new(3, subject.reader(), Checks::All, spec.jury.clone());
        run_judged(&spec, subject, court).record
    }

    #[test]
    fn what_a_replicated_log_applies_is_judged_without_a_line_of_its_own() {
        let right = record(&Served::<Copied<true>>::SUBJECT, &OF_FACTS);
        assert_eq!(right.verdict, Verdict::Pass, "{right:?}");
        for check in OF_FACTS {
            assert!(right.checks[check] > 0, "{check}: {:?}", right.checks);
        }
        for check in OF_FACTS {
            let wrong = record(&Served::<Copied<false>>::SUBJECT, &[check]);
            assert_eq!(wrong.check.as_deref(), Some(check), "{:?}", wrong.message);
        }
    }

    #[test]
    fn what_it_declares_is_the_subjects() {
        let subject = Served::<Copied<true>>::SUBJECT;
        let setup = Setup {
            cluster: 1,
            replicas: 3,
            knobs: crate::plan::Knobs::default(),
            bug: None,
            probe: crate::subject::process::ProbeLevel::Full,
        };
        assert_eq!(subject.quorums(&setup), [[Node(0)]]);
        assert_eq!((subject.patience(), subject.has_leader()), (3, false));
    }

    #[test]
    fn what_it_does_not_tell_is_not_judged() {
        let unjudged: Vec<_> = Suite::unjudged(&Served::<Copied<true>>::SUBJECT).collect();
        for check in OF_FACTS {
            assert!(unjudged.iter().all(|(name, _)| *name != check), "{check}");
        }
        assert!(unjudged.contains(&("stability", "facts of ballots")));
        assert!(unjudged.contains(&("ghost", "media")));
    }
}
