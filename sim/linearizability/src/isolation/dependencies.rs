//! Builds the graph of the dependencies that hold in every version order.

use super::DependencyKind::{Process, ReadWrite, RealTime, WriteRead, WriteWrite};
use super::graph::Graph;
use super::versions::Versions;
use super::{Guarantee, Level, NONE, Ordering};
use crate::history::recorded::NEVER;

pub(super) fn graph(versions: &Versions<'_>, level: Level) -> Graph {
    let transactions = versions.history.operations.len() as u32;
    let mut graph = Graph::new(
        transactions,
        level.guarantee == Guarantee::SnapshotIsolation,
    );
    if level.ordering == Ordering::RealTime {
        add_real_time(&mut graph, versions);
    }
    // Real time implies the order of a process, unless one transaction starts at the time at which another ends.
    if level.ordering == Ordering::Session
        || level.ordering == Ordering::RealTime && versions.history.touching
    {
        for (to, from) in (0..).zip(predecessors(versions)).filter(|it| it.1 != NONE) {
            graph.depend(from, to, Process);
        }
    }
    for (read, info) in (0..).zip(&versions.steps) {
        if let Some(writer) = versions.writer(info.source) {
            graph.depend(writer, info.owner, WriteRead(read));
        }
    }
    for key in &versions.keys {
        let last = key.ordered.last().into_iter();
        let beyond = last.flat_map(|last| key.unordered.iter().map(|later| [*last, *later]));
        for [earlier, later] in key.ordered.array_windows().copied().chain(beyond) {
            graph.depend(
                versions.owner(earlier),
                versions.owner(later),
                WriteWrite(earlier),
            );
        }
    }
    if level.guarantee.orders_overwrites() {
        (0..versions.keys.len() as u32)
            .for_each(|key| add_missed_writes(&mut graph, versions, key));
    }
    graph
}

/// Returns for each committed transaction the previous one of its process, or `NONE`.
pub(super) fn predecessors(versions: &Versions<'_>) -> Vec<u32> {
    let mut latest = vec![NONE; versions.history.processes.len()];
    let operations = (0..).zip(&versions.history.operations);
    Vec::from_iter(
        operations.map(|(index, it)| match versions.is_committed[index as usize] {
            true => std::mem::replace(&mut latest[it.process as usize], index),
            false => NONE,
        }),
    )
}

/// Adds a chain of junctions in the order of time. Each commit leads into it, and it leads to each start.
fn add_real_time(graph: &mut Graph, versions: &Versions<'_>) {
    let operations = (0..).zip(&versions.history.operations);
    let committed = operations.filter(|(index, _)| versions.is_committed[*index as usize]);
    // Of equal times, the starts come first.
    let mut events = Vec::from_iter(
        committed.flat_map(|(index, it)| [(it.call, false, index), (it.ret, true, index)]),
    );
    events.sort_unstable();
    let (mut present, mut has_starts) = (None, true);
    for (_, is_end, transaction) in events.into_iter().filter(|it| it.0 != NEVER) {
        if is_end && has_starts {
            let next = graph.junction();
            present
                .replace(next)
                .inspect(|past| graph.add(*past, next, None, NONE));
        }
        has_starts = !is_end;
        match present {
            Some(present) if is_end => {
                graph.add(graph.commit(transaction), present, Some(RealTime), NONE)
            }
            Some(present) => graph.add(present, graph.start(transaction), None, NONE),
            None => {}
        }
    }
}

/// Adds an edge from each read of `key` to the writes that certainly follow its version.
fn add_missed_writes(graph: &mut Graph, versions: &Versions<'_>, key: u32) {
    let (ordered, unordered) = (
        &versions.keys[key as usize].ordered,
        &versions.keys[key as usize].unordered,
    );
    let mut miss = |version, writer| {
        for read in versions.reads_of(version) {
            graph.depend(versions.owner(*read), writer, ReadWrite(*read));
        }
    };
    let mut last = versions.initial(key);
    for next in ordered {
        miss(std::mem::replace(&mut last, *next), versions.owner(*next));
    }
    // A transaction that reads a version and writes the key writes a later one.
    for version in unordered.iter().copied().chain([last]) {
        if let Some(update) = versions.updates_of(version).next() {
            miss(version, versions.owner(update));
        }
    }
    if unordered.is_empty() || versions.reads_of(last).is_empty() {
        return;
    }
    let junction = graph.junction();
    for read in versions.reads_of(last) {
        graph.add(
            graph.start(versions.owner(*read)),
            junction,
            Some(ReadWrite(*read)),
            NONE,
        );
    }
    // No transaction may reach itself through the junction.
    let updaters = Vec::from_iter(versions.updates_of(last).map(|it| versions.owner(it)));
    for writer in unordered.iter().map(|it| versions.owner(*it)) {
        if updaters.binary_search(&writer).is_err() {
            graph.add(junction, graph.commit(writer), None, NONE);
        }
    }
}
