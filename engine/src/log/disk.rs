//! How the log asks for disk operations: one by one, or as a script of which each waits for the one
//! before. Files that nothing rests on are removed here, until they are gone.

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName, OpId};

use crate::io::{Output, Sink};
use crate::log::backoff::Backoff;
use crate::time::Mono;

/// A node's operations: numbers them, and knows the files that are to go. Nothing rests on those and nobody
/// waits for that, so it is asked for until it has succeeded.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ops {
    last: u64,
    /// Files that go once this operation has ended, which could make them anew.
    given_up: Vec<(OpId, FileName)>,
    removing: Vec<(OpId, FileName)>,
    /// Their removal failed.
    left: Vec<FileName>,
    backoff: Backoff,
}

impl Ops {
    /// When to ask again for what failed.
    pub(crate) const fn deadline(&self) -> Option<Mono> {
        self.backoff.until()
    }
}

/// Puts operations into a step's outputs.
pub(crate) struct Disk<'a> {
    ops: &'a mut Ops,
    out: &'a mut dyn Sink,
}

impl<'a> Disk<'a> {
    pub(crate) const fn new(ops: &'a mut Ops, out: &'a mut dyn Sink) -> Self {
        Self { ops, out }
    }

    /// Asks for an operation.
    pub(crate) fn submit(&mut self, what: DiskOp) -> OpId {
        self.ops.last += 1;
        let op = OpId(self.ops.last);
        self.out.push(Output::Disk { op, what });
        op
    }

    /// Removes a file that nothing rests on.
    pub(crate) fn remove(&mut self, file: FileName) {
        let op = self.submit(DiskOp::Remove(file));
        self.ops.removing.push((op, file));
    }

    /// Gives up a script that may make these files.
    pub(crate) fn give_up(&mut self, script: &Script, files: impl IntoIterator<Item = FileName>) {
        for file in files {
            self.remove_after(script.op, file);
        }
    }

    /// Removes a file once the operation that is running on it, if any, has ended.
    pub(crate) fn remove_after(&mut self, running: Option<OpId>, file: FileName) {
        match running {
            Some(running) => self.ops.given_up.push((running, file)),
            None => self.remove(file),
        }
    }

    /// An operation has ended.
    pub(crate) fn on_disk(&mut self, now: Mono, op: OpId, ended: &Ended) {
        let removing = &mut self.ops.removing;
        if let Some(at) = removing.iter().position(|(running, _)| *running == op) {
            let (_, file) = removing.swap_remove(at);
            if !is_gone(ended) {
                self.ops.left.push(file);
                if self.ops.backoff.until().is_none() {
                    self.ops.backoff.wait(now);
                }
            } else if self.ops.left.is_empty() {
                self.ops.backoff.reset();
            }
        }
        let over = |given_up: &(OpId, FileName)| given_up.0 == op;
        while let Some(at) = self.ops.given_up.iter().position(over) {
            let (_, file) = self.ops.given_up.remove(at);
            self.remove(file);
        }
    }

    /// Asks again for what failed, when it is time for it.
    pub(crate) fn on_deadline(&mut self, now: Mono) {
        if self.ops.backoff.over(now) {
            let left = std::mem::take(&mut self.ops.left);
            left.into_iter().for_each(|file| self.remove(file));
        }
    }
}

/// Whether a file is gone after a removal that ended so.
const fn is_gone(ended: &Ended) -> bool {
    matches!(ended, Ok(_) | Err(DiskError::NotFound))
}

/// How a disk operation ended.
pub(crate) type Ended = Result<DiskOk, DiskError>;

/// Operations that are done one after the other.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    ops: Vec<DiskOp>,
    at: usize,
    /// The one that is under way; none once it is over.
    op: Option<OpId>,
}

/// What a completion did to a script.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Progress {
    /// The step of this index is done, and the next one is under way.
    Step(usize),
    /// All steps are done.
    Done,
    /// The step of this index failed, and nothing more is done.
    Failed(usize),
}

impl Script {
    /// Starts with the first operation; there is at least one.
    pub(crate) fn start(ops: Vec<DiskOp>, disk: &mut Disk<'_>) -> Self {
        let first = ops.first().expect("a script has at least one operation");
        let op = Some(disk.submit(first.clone()));
        Self { ops, at: 0, op }
    }

    /// The operation of this step.
    pub(crate) fn operation(&self, step: usize) -> &DiskOp {
        &self.ops[step]
    }

    /// Takes a completion; none when it is not this script's. Removing what is not there counts as
    /// done.
    pub(crate) fn on_disk(
        &mut self,
        op: OpId,
        ended: &Ended,
        disk: &mut Disk<'_>,
    ) -> Option<Progress> {
        self.op.take_if(|running| *running == op)?;
        let at = self.at;
        let removed = matches!(self.ops[at], DiskOp::Remove(_)) && is_gone(ended);
        if ended.is_err() && !removed {
            return Some(Progress::Failed(at));
        }
        self.at += 1;
        let Some(next) = self.ops.get(self.at) else {
            return Some(Progress::Done);
        };
        self.op = Some(disk.submit(next.clone()));
        Some(Progress::Step(at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::Outputs;
    use crate::log::segment::log_name;

    /// The files that are to go.
    fn doomed(ops: &Ops) -> Vec<FileName> {
        let removing = ops.removing.iter().map(|(_, file)| *file);
        let given_up = ops.given_up.iter().map(|(_, file)| *file);
        let all = removing.chain(given_up).chain(ops.left.iter().copied());
        all.collect()
    }

    /// What was asked to go, in order.
    fn removed(out: &Outputs) -> Vec<FileName> {
        let removed = out.iter().filter_map(|output| match output {
            Output::Disk {
                what: DiskOp::Remove(file),
                ..
            } => Some(*file),
            _ => None,
        });
        removed.collect()
    }

    #[test]
    fn a_removal_that_fails_is_asked_for_again() {
        let (mut ops, mut out) = (Ops::default(), Outputs::new());
        let mut disk = Disk::new(&mut ops, &mut out);
        disk.remove(log_name(1));
        disk.on_disk(Mono(5), OpId(1), &Err(DiskError::Io));
        assert_eq!(doomed(&ops), [log_name(1)]);
        let later = ops.deadline().expect("it waits for another attempt");
        let mut disk = Disk::new(&mut ops, &mut out);
        disk.on_deadline(later);
        disk.on_disk(later, OpId(2), &Err(DiskError::NotFound));
        assert_eq!((doomed(&ops), ops.deadline()), (vec![], None));
        assert_eq!(removed(&out), [log_name(1); 2]);
    }

    #[test]
    fn what_is_under_way_ends_before_its_file_goes() {
        let (mut ops, mut out) = (Ops::default(), Outputs::new());
        let mut disk = Disk::new(&mut ops, &mut out);
        let script = Script::start(vec![DiskOp::Create(log_name(1))], &mut disk);
        let files = [log_name(1), log_name(2)];
        disk.give_up(&script, files);
        assert_eq!(removed(&out), []);
        assert_eq!(doomed(&ops), files);
        Disk::new(&mut ops, &mut out).on_disk(Mono(0), OpId(1), &Ok(DiskOk::Done));
        assert_eq!(removed(&out), files);
    }
}
