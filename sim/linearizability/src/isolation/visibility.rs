//! The edges of read atomic and causal consistency: a read returns the latest of the writes that are visible to it.

use std::collections::BTreeMap;

use super::DependencyKind::{ReadWrite, Visible};
use super::dependencies::predecessors;
use super::graph::Graph;
use super::versions::Versions;
use super::{Guarantee, Meter, NONE};
use crate::checker::budget::Exhausted;

/// For each key and process, the committed transactions that write the key, in order.
type Writers = Vec<BTreeMap<u32, Vec<u32>>>;

/// `order` is a topological order of `graph`, which has one node for each transaction.
pub(super) fn add_edges(
    graph: &mut Graph,
    versions: &Versions<'_>,
    guarantee: Guarantee,
    order: &[u32],
    (meter, bytes): (&mut Meter, usize),
) -> Result<(), Exhausted> {
    let process = |transaction: u32| versions.history.operations[transaction as usize].process;
    let mut writers: Writers = vec![BTreeMap::new(); versions.keys.len()];
    for (step, info) in (0..).zip(&versions.steps) {
        if versions.is_final_write(step) && versions.is_committed[info.owner as usize] {
            let of_key = &mut writers[info.key as usize];
            of_key
                .entry(process(info.owner))
                .or_default()
                .push(info.owner);
        }
    }
    let clocks = match guarantee {
        Guarantee::Causal => Some(vector_clocks(versions, order, meter, bytes)?),
        _ => None,
    };
    let processes = versions.history.processes.len();
    for (read, info) in (0..).zip(&versions.steps).filter(|it| it.1.source != NONE) {
        let (reader, writers) = (info.owner, &writers[info.key as usize]);
        let latest_below =
            |all: &[u32], end: u32| all[..all.partition_point(|it| *it < end)].last().copied();
        let visible: Vec<u32> = if let Some(clocks) = &clocks {
            meter.spend(writers.len())?;
            let clock = &clocks[reader as usize * processes..];
            let latest =
                |(process, all): (&u32, &Vec<u32>)| latest_below(all, clock[*process as usize]);
            writers.iter().filter_map(latest).collect()
        } else {
            meter.spend(versions.transactions.steps_of(reader).len())?;
            let of = |transaction| {
                writers
                    .get(&process(transaction))
                    .map_or(&[][..], Vec::as_slice)
            };
            let seen = sources(versions, reader).filter(|it| of(*it).binary_search(it).is_ok());
            seen.chain(latest_below(of(reader), reader)).collect()
        };
        for writer in visible {
            match versions.writer(info.source) {
                Some(source) => graph.depend(writer, source, Visible(read)),
                None => graph.depend(reader, writer, ReadWrite(read)),
            }
        }
    }
    Ok(())
}

/// Returns the transactions from which `reader` reads.
fn sources(versions: &Versions<'_>, reader: u32) -> impl Iterator<Item = u32> {
    (versions.transactions.steps_of(reader))
        .filter_map(|step| versions.writer(versions.steps[step as usize].source))
}

/// Returns for each transaction and each process one more than the latest transaction of that process in its past.
fn vector_clocks(
    versions: &Versions<'_>,
    order: &[u32],
    meter: &mut Meter,
    bytes: usize,
) -> Result<Vec<u32>, Exhausted> {
    let (operations, width) = (
        &versions.history.operations,
        versions.history.processes.len(),
    );
    if operations.len().saturating_mul(width) > bytes / size_of::<u32>() {
        return Err(Exhausted::Bytes);
    }
    let (mut clocks, previous) = (vec![0; operations.len() * width], predecessors(versions));
    for &transaction in order {
        let own = transaction as usize * width;
        let before = Some(previous[transaction as usize]).filter(|it| *it != NONE);
        for earlier in sources(versions, transaction).chain(before) {
            meter.spend(width.div_ceil(8))?;
            let other = earlier as usize * width;
            let [own, other] = clocks
                .get_disjoint_mut([own..own + width, other..other + width])
                .expect("no transaction precedes itself");
            own.iter_mut()
                .zip(other)
                .for_each(|(own, other)| *own = (*own).max(*other));
            let of_earlier = &mut own[operations[earlier as usize].process as usize];
            *of_earlier = (*of_earlier).max(earlier + 1);
        }
    }
    Ok(clocks)
}
