//! Moments of what processes do, which faults wait for: a process dies before it does such a thing, or the
//! network is cut just before that is done.

use synod_adapter::ids::Node;
use synod_adapter::process::{Answer, Output};
use synod_check::trace::observer::Observer;
use synod_port::files::{DiskOp, FileName};
use synod_scenario::fault::{DiskWork, Fault, Moment};
use synod_scenario::kinds::include;

use crate::world::nemesis::active::Active;
use crate::world::world::World;

impl<O: Observer> World<O> {
    /// Whether a fault of the network waits for a moment.
    pub(in crate::world) fn awaits_moment(&self) -> bool {
        let waits = |active: &Active| matches!(active.fault, Fault::Before(..));
        self.active.iter().any(waits)
    }

    /// A node is about to do this: the faults of the network that wait for it begin.
    pub(in crate::world) fn about_to(&mut self, node: Node, output: &Output) {
        let mut at = 0;
        while let Some(active) = self.active.get(at) {
            match &active.fault {
                Fault::Before(moment, fault) if self.is_moment(node, output, moment) => {
                    let (number, fault) = (active.number, fault.clone());
                    self.active.remove(at);
                    self.comes_by_itself(number, &fault, None);
                }
                _ => at += 1,
            }
        }
    }

    /// Whether this is the moment that is meant.
    pub(in crate::world) fn is_moment(&self, node: Node, output: &Output, moment: &Moment) -> bool {
        match (moment, output) {
            (Moment::Send(kinds), Output::Send { bytes, .. }) => {
                let reader = self.subject.reader();
                include(kinds, || reader.and_then(|reader| reader.kind_of(bytes)))
            }
            (
                Moment::Sync(name),
                Output::Disk {
                    what: DiskOp::Sync(file),
                    ..
                },
            ) => {
                let disk = &self.machines[usize::from(node.0)].disk;
                file.as_str().starts_with(&name[..]) && disk.is_unsynced(*file)
            }
            (Moment::Disk(work, name), Output::Disk { what, .. }) => is_work(what, *work, name),
            (Moment::CompletesQuorum, Output::Send { bytes, .. }) => {
                let votes = self.votes.as_ref();
                votes.is_some_and(|votes| votes.completes(node, bytes))
            }
            (Moment::FirstAck, Output::Reply { bytes, .. }) => self.is_first_ack(node, bytes),
            _ => false,
        }
    }

    /// Whether a reply is the first acknowledgement since this node leads in another's place.
    pub(in crate::world) fn is_first_ack(&self, node: Node, reply: &[u8]) -> bool {
        let answer = || self.subject.dialect().reply(reply);
        self.roles.is_unheard(node) && matches!(answer(), Some(Answer::Done { .. }))
    }
}

/// Whether an operation is this work, on a file whose name starts so.
fn is_work(what: &DiskOp, work: DiskWork, name: &str) -> bool {
    let is_meant = |file: &FileName| file.as_str().starts_with(name);
    match (work, what) {
        (DiskWork::Create, DiskOp::Create(file))
        | (DiskWork::Write, DiskOp::Write { file, .. })
        | (DiskWork::Sync, DiskOp::Sync(file))
        | (DiskWork::Remove, DiskOp::Remove(file))
        | (DiskWork::Truncate, DiskOp::Truncate { file, .. }) => is_meant(file),
        (DiskWork::Rename, DiskOp::Rename { from, to }) => is_meant(from) || is_meant(to),
        (DiskWork::SyncDir, DiskOp::SyncDir) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_scenario::value::Word;

    #[test]
    fn an_operation_is_one_kind_of_work_on_its_own_files() {
        let file = |name| FileName::new(name).expect("a name");
        let (log, tmp) = (file("log-1"), file("tmp-1"));
        let operations = [
            DiskOp::Create(log),
            DiskOp::Write {
                file: log,
                offset: 0,
                data: [7].into(),
            },
            DiskOp::Sync(log),
            DiskOp::Rename { from: tmp, to: log },
            DiskOp::Remove(log),
            DiskOp::Truncate {
                file: log,
                length: 0,
            },
            DiskOp::SyncDir,
        ];
        for (at, (word, work)) in DiskWork::WORDS.iter().enumerate() {
            let is = |name| {
                let places = operations.iter().enumerate();
                let is = places.filter(|(_, what)| is_work(what, *work, name));
                is.map(|(place, _)| place).collect::<Vec<_>>()
            };
            assert_eq!(is("log"), [at], "{word}");
            let by_another = matches!(work, DiskWork::Rename | DiskWork::SyncDir);
            assert_eq!(!is("tmp").is_empty(), by_another, "{word}");
        }
        assert!(!is_work(&DiskOp::List, DiskWork::Write, ""));
    }
}
