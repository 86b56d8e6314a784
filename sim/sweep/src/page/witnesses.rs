//! Finds the operations that a violation of linearizability depends on.

use synod_linearizability::checker::explanation::Explanation;
use synod_linearizability::history::recorded::{Invocation, Outcome, RecordedHistory};

/// Returns the conflicting operations. If the checker names none, these are the failing operation, the last
/// write of its key that had succeeded when it began, and the last read between them.
#[must_use]
pub fn witnesses(history: &RecordedHistory, why: &Explanation) -> Vec<u32> {
    let conflicting = why
        .contradiction
        .as_ref()
        .map(|found| found.operations())
        .unwrap_or_default();
    if conflicting.len() > 1 {
        return conflicting;
    }
    let began = history.operations[why.operation as usize].call;
    let latest = |is_read: bool| {
        let earlier = (0_u32..).zip(&history.operations).filter(|(_, operation)| {
            operation.key == why.key
                && operation.ret < began
                && matches!(operation.outcome, Outcome::Ok(_))
                && (operation.asked == Invocation::Read) == is_read
        });
        earlier
            .map(|(index, operation)| (operation.call, index))
            .max()
    };
    let write = latest(false);
    let earlier = write
        .into_iter()
        .chain(latest(true).filter(|read| Some(*read) > write));
    earlier
        .map(|(_, index)| index)
        .chain([why.operation])
        .collect()
}
