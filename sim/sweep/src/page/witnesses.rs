//! Finds the operations that a violation of linearizability depends on.

use synod_linearizability::checker::explanation::Explanation;
use synod_linearizability::history::recorded::{Invocation, Outcome, RecordedHistory};
use synod_linearizability::history::values::ABSENT;

/// Returns the conflicting operations. If the checker names none, these are the failing operation, the last
/// write of its key that had succeeded when it began, and the last read between them with its source.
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
    let read = latest(true).filter(|read| Some(*read) > write);
    let [write, read] = [write, read].map(|found| Some(found?.1));
    let source = read
        .and_then(|read| source_of(history, read))
        .filter(|source| Some(*source) != write);
    [write, source, read, Some(why.operation)]
        .into_iter()
        .flatten()
        .collect()
}

/// Returns the last write that may have given `read` its result, whether or not it was acknowledged.
fn source_of(history: &RecordedHistory, read: u32) -> Option<u32> {
    let read = &history.operations[read as usize];
    let sources = (0_u32..).zip(&history.operations).filter(|(_, write)| {
        let written = match write.asked {
            Invocation::Write(new) | Invocation::Cas { new, .. } => new,
            Invocation::Delete => ABSENT,
            _ => return false,
        };
        write.key == read.key
            && write.call < read.ret
            && matches!(write.outcome, Outcome::Ok(_) | Outcome::Unknown)
            && read.outcome == Outcome::Ok(written)
    });
    sources.map(|(index, _)| index).last()
}
