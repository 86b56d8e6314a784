//! The time that the engine's limits add to a recovery.

use synod_adapter::internal::RunLimits;
use synod_adapter::process::Setup;
use synod_adapter::time::Span;

/// The time for which a boot retries an unreadable sector.
const READ_RETRY_TIME: Span = Span::from_millis(3750);

/// The knobs that bound the size of a snapshot's chunks.
pub(super) const CHUNK_KNOBS: [&str; 3] = [
    "message-bytes",
    "short-message-bytes",
    "snapshot-chunk-bytes",
];

/// The smallest chunk that needs no longer deadline: the shortest message of the scenario format.
const USUAL_CHUNK_BYTES_MIN: u64 = 512;
/// A low estimate of the chunks that a download has in flight if its link delays and loses messages. The limit is 256.
const DISTURBED_WINDOW_CHUNKS: u64 = 64;

/// The shortest backlog that needs no longer deadline.
const USUAL_BACKLOG_MIN: u64 = 16;
/// The largest value of the knob `window`.
const DRAWN_WINDOW_MAX: u64 = 64;

/// Returns the time by which `limits` extend a run's deadlines.
pub(super) fn allowance(setup: &Setup, limits: &RunLimits<'_>) -> Span {
    // A boot halts if a further file has become unreadable during its retries, and the next one starts over.
    let boot = if limits.has_unreadable_sectors {
        READ_RETRY_TIME
    } else {
        Span(0)
    };
    let waits = queueing_time(limits) + pipeline_time(setup, limits) + backlog_time(setup, limits);
    boot + download_time(setup, limits) + waits
}

/// Returns the time in which a leader's window passes a follower that drops most of it, because its backlog is
/// very short. Each further part waits for a retransmission.
fn backlog_time(setup: &Setup, limits: &RunLimits<'_>) -> Span {
    let backlog = (limits.least)("backlog").filter(|it| *it < USUAL_BACKLOG_MIN);
    let parts = backlog.map_or(0, |it| {
        u64::from(setup.knobs.window).max(DRAWN_WINDOW_MAX) / it
    });
    Span(parts * setup.knobs.election_timeout.1.0)
}

/// Returns the time in which the open requests, and as many that follow them, pass through a narrow pipeline.
fn pipeline_time(setup: &Setup, limits: &RunLimits<'_>) -> Span {
    let commands = u64::from(setup.knobs.window) * u64::from(setup.knobs.batch);
    let rounds = 2 * limits.data.open_requests / commands.max(1);
    // A healed quorum has no spare member, so each round waits for the slowest disk.
    Span(rounds * 2 * limits.commit_time.0)
}

/// Returns the time in which the open requests pass through a queue that knobs have shortened.
///
/// A client that the full queue refuses tries the other replicas, of which some may never answer.
fn queueing_time(limits: &RunLimits<'_>) -> Span {
    let RunLimits { data, least, .. } = *limits;
    let by_bytes = least("queued-bytes").map(|bytes| (bytes / data.value_bytes).max(1));
    let capacity = by_bytes.into_iter().chain(least("queue")).min();
    let turns = capacity.map_or(0, |it| data.open_requests / it);
    Span(turns * limits.attempt_timeout.0 / 4)
}

/// Returns the duration of a snapshot download that knobs restrict, or 0 if none does.
fn download_time(setup: &Setup, limits: &RunLimits<'_>) -> Span {
    let RunLimits {
        data,
        fetch_time,
        least,
        ..
    } = *limits;
    let chunk_limits = CHUNK_KNOBS.into_iter().filter_map(least);
    let chunk_bytes = chunk_limits.fold(setup.knobs.message.into(), u64::min);
    let window = least("download-window-bytes").map(|bytes| (bytes / chunk_bytes).max(1));
    let window = window
        .into_iter()
        .chain(least("download-window-chunks"))
        .chain((chunk_bytes < USUAL_CHUNK_BYTES_MIN).then_some(DISTURBED_WINDOW_CHUNKS))
        .min();
    // A source without room for a request drops it, so that about every second one times out.
    let drops = least("extents").or(least("extent-waiters")).is_some();
    let per_chunk = match window {
        Some(1) => fetch_time.0,
        _ if drops => fetch_time.0 + setup.knobs.retransmit.0 / 2,
        Some(window) => fetch_time.0 / window,
        None => 0,
    };
    Span(data.entry_bytes / chunk_bytes * per_chunk)
}
