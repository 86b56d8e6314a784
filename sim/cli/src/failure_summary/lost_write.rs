//! Shows the fsyncs and data losses around an acknowledged write, if all replicas crashed before the wrong result.

use synod_check::trace::event_record::EventKind::{Damage, DirectorySync, DiskError, FileSync};

use super::lines::{Entry, final_states, last, positions};
use super::operation::Operation;
use super::rows::shortened;
use super::section;
use super::suspects::Suspects;

const DISK_ROWS: usize = 4;

/// `observed` is the value in the wrong result.
pub(super) fn section_of(log: &[Entry], suspects: &Suspects, observed: Option<&String>) -> String {
    let earlier = suspects
        .operations
        .iter()
        .skip(1)
        .filter(|_| suspects.is_about_result);
    let rows = earlier
        .filter_map(|operation| Some((operation.reply(), rows_of(log, operation, observed)?)))
        .max();
    section(
        "The disk at the acknowledgement",
        rows.unwrap_or_default().1,
    )
}

fn rows_of(log: &[Entry], operation: &Operation, observed: Option<&String>) -> Option<Vec<String>> {
    let (request, reply) = operation.acknowledged_write(log)?;
    let replica = log[reply].actor()?;
    // The write is not lost if the wrong result has its value, or if a replica still has its memory.
    let value = log[operation.events().next()?].event.values.last();
    let has_crashed = |node: &&str| log[reply..].iter().any(|line| line.is_stop_of(node));
    if value.is_some_and(|value| Some(value) == observed)
        || !final_states(log).keys().all(has_crashed)
    {
        return None;
    }
    let crash = positions(log, reply, |line| line.is_stop_of(replica)).next()?;
    let on_disk = |line: &Entry| line.is_step_of(replica, &[FileSync, DirectorySync, DiskError]);
    let row = |position: usize| {
        format!(
            "  #{} {}",
            log[position].number,
            shortened(&log[position].text)
        )
    };
    let before = last(DISK_ROWS, positions(&log[..reply], request, on_disk));
    let mut rows = vec![format!(
        "{replica} received the write at #{} and acknowledged it at #{}{}",
        log[request].number,
        log[reply].number,
        if before.is_empty() {
            ". No fsync made any data durable in between."
        } else {
            ", after:"
        }
    )];
    rows.extend(before.into_iter().map(row));
    let losses = positions(log, crash, |line| line.is(Damage) && line.involves(replica));
    let losses = Vec::from_iter(
        losses
            .take_while(|loss| log[*loss].time == log[crash].time)
            .take(DISK_ROWS),
    );
    if losses.is_empty() {
        rows.push(format!(
            "Its crash (#{}) discarded no written data.",
            log[crash].number
        ));
    } else {
        rows.push(format!(
            "At its crash (#{}), this was still not durable:",
            log[crash].number
        ));
        rows.extend(losses.into_iter().map(row));
    }
    Some(rows)
}
