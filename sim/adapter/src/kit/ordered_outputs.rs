//! An output queue that lets an engine written in a synchronous style use the asynchronous disk.

use std::collections::VecDeque;

use synod_port::files::{DiskError, DiskOk, DiskOp, OpId};

use crate::process::Output;

/// Emits outputs in order, and waits for each disk operation to complete before the next output.
///
/// A message that is queued after an fsync is therefore sent only once that fsync has succeeded.
#[derive(Clone, Debug, Default)]
pub struct OrderedOutputs {
    queue: VecDeque<Output>,
    last_op_id: u64,
    busy: bool,
}

impl OrderedOutputs {
    /// Queues an output.
    pub fn push(&mut self, output: Output) {
        self.queue.push_back(output);
    }

    /// Queues a disk operation and assigns its id.
    pub fn disk(&mut self, what: DiskOp) {
        self.last_op_id += 1;
        let op = OpId(self.last_op_id);
        self.push(Output::Disk { op, what });
    }

    /// Handles the completion of the disk operation in flight, and returns its result on success.
    ///
    /// On an error, it replaces all queued outputs with a halt, after which the simulator restarts
    /// the process. Retrying is unsafe: after a failed fsync, the next may succeed although the
    /// data never reached the disk (PostgreSQL's "fsyncgate", 2018).
    pub fn on_disk(&mut self, result: Result<DiskOk, DiskError>) -> Option<DiskOk> {
        self.busy = false;
        match result {
            Ok(result) => Some(result),
            Err(error) => {
                self.queue.clear();
                let reason = format!("the disk failed: {error:?}");
                let damaged = false;
                self.push(Output::Halt { reason, damaged });
                None
            }
        }
    }

    /// Returns the number of queued outputs.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.queue.len()
    }

    /// Emits queued outputs up to and including the next disk operation. Call this at the end of
    /// every step.
    pub fn pump(&mut self, out: &mut Vec<Output>) {
        while !self.busy {
            let Some(output) = self.queue.pop_front() else {
                return;
            };
            self.busy = matches!(output, Output::Disk { .. });
            out.push(output);
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_port::files::FileName;

    use super::*;

    #[test]
    fn outputs_wait_for_an_earlier_fsync_and_are_dropped_if_it_fails() {
        let sync = || DiskOp::Sync(FileName::new("data").expect("the name is valid"));
        let (mut order, mut out) = (OrderedOutputs::default(), Vec::new());
        order.push(Output::Ready);
        order.disk(sync());
        order.push(Output::Ready);
        order.disk(sync());
        order.push(Output::Ready);
        order.pump(&mut out);
        assert_eq!((out.len(), order.waiting()), (2, 3));
        assert_eq!(order.on_disk(Ok(DiskOk::Done)), Some(DiskOk::Done));
        order.pump(&mut out);
        assert_eq!((out.len(), order.waiting()), (4, 1));
        assert_eq!(order.on_disk(Err(DiskError::Io)), None);
        order.pump(&mut out);
        assert!(matches!(out[4..], [Output::Halt { .. }]), "{out:?}");
    }
}
