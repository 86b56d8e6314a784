//! Checks the outputs of a transition against the state that it reaches.
//!
//! Durable accepts and promises are never withdrawn, so a claim that was true stays true. It is
//! therefore enough to check each state once, against the outputs of its last transition: any
//! earlier violation was found in an earlier state.
//!
//! A read reply is checked on every transition, since the state does not record what the read
//! missed. A reply that is delivered instantly is not checked as an output of its sender. Its
//! effect on the recipient is checked instead.

use synod_engine::ids::{Ballot, NodeId};
use synod_engine::message::Message;

use super::bounds::CheckDepth;
use super::tables::{CellEntry, StepOutputs, Tables};
use crate::reference_model::{ReferenceModel, digest};
use crate::violation::Violation;

/// Checks the outputs, with id `outputs`, of `node`'s last step. `cells` holds each node's cell id.
///
/// # Errors
/// The description of the violation.
pub(super) fn check_step(
    tables: &Tables,
    cells: &[u32],
    node: usize,
    outputs: u32,
) -> Result<(), Violation> {
    let plan = &tables.plan;
    if outputs == 0 || plan.checks == CheckDepth::Unchecked {
        return Ok(());
    }
    let outputs = &tables.outputs[outputs as usize];
    let entry = |at: usize| &tables.cells[cells[at] as usize];
    let me = entry(node).cell.node();
    for (slot, value) in &outputs.committed {
        let other = (0..cells.len()).find(|at| {
            let differs = |(at, other): &(u64, u64)| at == slot && other != value;
            entry(*at).cell.committed.iter().any(differs)
        });
        if other.is_some() {
            return Err(Violation::ConflictingCommit(me, *slot));
        }
    }
    if let Some((below, floor)) = outputs.reads.iter().find(|(below, floor)| below < floor) {
        return Err(Violation::StaleRead(me, *below, *floor));
    }
    if plan.checks < CheckDepth::ReferenceModel {
        return Ok(());
    }
    check_against_model(tables, cells, me, outputs)
}

fn check_against_model(
    tables: &Tables,
    cells: &[u32],
    me: NodeId,
    outputs: &StepOutputs,
) -> Result<(), Violation> {
    let entry = |at: usize| -> &CellEntry { &tables.cells[cells[at] as usize] };
    let mut durable = ReferenceModel::new(tables.plan.bounds.founders());
    for at in 0..cells.len() {
        entry(at)
            .cell
            .durable_accepts()
            .for_each(|cast| durable.record_accept(cast));
    }
    for (slot, value) in &outputs.committed {
        durable.record_commit(me, *slot, *value)?;
    }
    for msg in &outputs.sent {
        let message = &*tables.messages[*msg as usize].message;
        durable.check_message(me, message)?;
        if let Message::Accept {
            ballot,
            slot,
            value,
            ..
        } = message
        {
            // An unsynced accept may still become durable and help to choose its value.
            let mut all = durable.clone();
            for at in 0..cells.len() {
                let cell = &entry(at).cell;
                cell.unsynced_accepts()
                    .for_each(|cast| all.record_accept(cast));
            }
            let promised = |node: NodeId| entry(usize::from(node.0)).cell.durable_promise();
            check_single_proposal(tables, entry(usize::from(me.0)), *ballot, slot.0, &value.0)?;
            all.propose(*ballot, slot.0, digest(&value.0), promised)?;
        }
    }
    Ok(())
}

/// Checks that a replica has proposed no other value for the same ballot and slot.
fn check_single_proposal(
    tables: &Tables,
    entry: &CellEntry,
    target_ballot: Ballot,
    target_slot: u64,
    proposed: &[u8],
) -> Result<(), Violation> {
    let differs = |msg: &&u32| match &*tables.messages[**msg as usize].message {
        Message::Accept {
            ballot,
            slot,
            value,
            ..
        } => (*ballot, slot.0) == (target_ballot, target_slot) && *value.0 != *proposed,
        _ => false,
    };
    match entry.cell.sent.iter().find(differs) {
        Some(_) => Err(Violation::ConflictingProposal(target_ballot, target_slot)),
        None => Ok(()),
    }
}
