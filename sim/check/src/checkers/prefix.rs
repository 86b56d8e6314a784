//! The `prefix` check: replicas apply the log in order, and equal prefixes give equal states.
//!
//! In each boot a replica applies consecutive slots. It starts at slot 0, within the committed
//! prefix that it recovered, or right after a snapshot, and no snapshot may move it backwards. A
//! replica that reports its commit index ([`Fact::Decided`]) applies only slots below that index.
//!
//! **Needs:** instrumentation events ([`Fact::Applied`], and [`Fact::Installed`] for snapshots).
//!
//! **Exceptions:** A state digest of 0 means that none was computed, and is not compared.

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;

use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, Signal, SignalMask, replica_entry};
use crate::cow_vec::CowVec;
use crate::trace::pretty::Pretty;

crate::reasons! {
    state_rolled_back(node: Replica, below: Slot, applied: Slot) =
        "{node} rolled its state back: it installed a snapshot that ends before slot {below} \
         after it had applied slot {applied}";
    applied_before_commit(node: Replica, slot: Slot, below: Number) =
        "{node} applied slot {slot} before committing it: it had committed only the slots below \
         {below}";
    applied_out_of_order(node: Replica, slot: Slot, next: Number) =
        "{node} applied slot {slot} out of order: the next slot to apply was {next}";
    skipped_log_at_start(node: Replica, slot: Slot, below: Number) =
        "{node} skipped part of the log after starting: it applied slot {slot} first, but had \
         recovered only the slots below {below}";
    apply_out_of_reach(node: Replica, slot: Slot) =
        "{node} applied slot {slot}, which is beyond any slot that a run can reach";
    states_diverged(slot: Slot, node: Replica, here: Detail, by: Replica, there: Detail) =
        "the state machines diverged: after slot {slot}, {node} has state digest {here} but {by} \
         had {there}";
}

/// The progress of one replica in its current boot.
#[derive(Clone, Copy, Default, Debug)]
struct ApplyProgress {
    /// The next slot to apply, or `None` before the first applied slot or snapshot.
    next: Option<u64>,
    /// The end (exclusive) of the committed prefix that recovery found.
    recovered: u64,
    /// The highest commit index (exclusive) reported in this boot. `None` if no boot has reported
    /// one.
    decided: Option<u64>,
}

/// The first state digest that was reported after a slot, and the replica that reported it.
#[derive(Clone, Copy, Default, Debug)]
struct FirstState {
    digest: u64,
    by: Option<Node>,
}

/// Checks that replicas apply the log in order and reach equal states.
#[derive(Clone, Debug)]
pub struct PrefixChecker {
    nodes: Vec<ApplyProgress>,
    states: CowVec<FirstState>,
    checked: u64,
}

impl Checker for PrefixChecker {
    const NAME: &'static str = "prefix";
    const SUBSCRIPTIONS: SignalMask = SignalMask::BOOTS
        .union(SignalMask::BALLOTS)
        .union(SignalMask::APPLIED);

    fn new(replicas: u8) -> Self {
        Self {
            nodes: vec![ApplyProgress::default(); usize::from(replicas)],
            states: CowVec::default(),
            checked: 0,
        }
    }

    fn check_signal(&mut self, _: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        match *signal {
            Signal::Boot(node) => {
                let applier = replica_entry(&mut self.nodes, node)?;
                *applier = ApplyProgress {
                    decided: applier.decided.and(Some(0)),
                    ..ApplyProgress::default()
                };
            }
            Signal::Fact(node, Fact::Recovered { chosen_below, .. }) => {
                replica_entry(&mut self.nodes, node)?.recovered = *chosen_below
            }
            Signal::Fact(node, Fact::Decided { below }) => {
                let applier = replica_entry(&mut self.nodes, node)?;
                applier.decided = applier.decided.max(Some(*below));
            }
            Signal::Fact(node, Fact::Applied { slot, state, .. }) => {
                return self.check_applied(node, *slot, *state);
            }
            Signal::Fact(node, Fact::Installed { below, state }) => {
                let applier = replica_entry(&mut self.nodes, node)?;
                if let Some(next) = applier.next.filter(|next| next > below) {
                    return Err(state_rolled_back(node, *below, next - 1));
                }
                applier.next = Some(*below);
                if let Some(last) = below.checked_sub(1) {
                    return self.check_state(node, last, *state);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn checked(&self) -> u64 {
        self.checked
    }

    fn bytes(&self) -> u64 {
        self.states.bytes()
    }
}

impl PrefixChecker {
    fn check_applied(&mut self, node: Node, slot: u64, digest: u64) -> CheckResult {
        let applier = replica_entry(&mut self.nodes, node)?;
        self.checked += 1;
        if let Some(below) = applier.decided.filter(|below| *below <= slot) {
            return Err(applied_before_commit(node, slot, below));
        }
        match applier.next {
            Some(next) if slot != next => {
                return Err(applied_out_of_order(node, slot, next));
            }
            None if slot > applier.recovered => {
                return Err(skipped_log_at_start(node, slot, applier.recovered));
            }
            _ => applier.next = Some(slot.saturating_add(1)),
        }
        self.check_state(node, slot, digest)
    }

    /// Checks the state of `node` after `slot` against the first state reported for that slot.
    fn check_state(&mut self, node: Node, slot: u64, digest: u64) -> CheckResult {
        if digest == 0 {
            return Ok(());
        }
        let Some(state) = self.states.entry(slot) else {
            return Err(apply_out_of_reach(node, slot));
        };
        match state.by {
            None => {
                *state = FirstState {
                    digest,
                    by: Some(node),
                }
            }
            Some(by) if state.digest != digest => {
                let [here, there] = [digest, state.digest].map(|it| Pretty(it).to_string());
                return Err(states_diverged(slot, node, here, by, there));
            }
            Some(_) => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{applied, fact, recovered};

    fn run(steps: &[(u8, Option<(u64, u64)>)]) -> CheckResult {
        let (model, mut prefix) = (ReferenceModel::new(3, false), PrefixChecker::new(3));
        for (node, step) in steps {
            match *step {
                None => prefix.check_signal(&model, &Signal::Boot(Node(*node)))?,
                Some((slot, state)) => {
                    prefix.check_signal(&model, &fact(Node(*node), applied(slot, 1, state)))?
                }
            }
        }
        assert!(prefix.checked() > 0);
        Ok(())
    }

    #[test]
    fn each_boot_applies_in_order_without_a_gap() {
        run(&[
            (0, Some((0, 5))),
            (0, Some((1, 6))),
            (0, None),
            (0, Some((0, 5))),
            (1, Some((0, 5))),
        ])
        .unwrap();
        assert_eq!(
            run(&[(0, Some((0, 5))), (0, Some((2, 6)))])
                .unwrap_err()
                .to_string(),
            "r1 applied slot 2 out of order: the next slot to apply was 1"
        );
        run(&[(0, Some((0, 5))), (0, Some((0, 5)))]).unwrap_err();
        run(&[(0, Some((1, 5)))]).unwrap_err();
    }

    #[test]
    fn boot_may_start_at_the_end_of_the_recovered_prefix() {
        let (model, mut prefix) = (ReferenceModel::new(3, false), PrefixChecker::new(3));
        let recovery = fact(Node(0), recovered((0, 0), 4));
        prefix.check_signal(&model, &recovery).unwrap();
        let apply = |slot| fact(Node(0), applied(slot, 1, 1));
        prefix.clone().check_signal(&model, &apply(4)).unwrap();
        prefix.check_signal(&model, &apply(5)).unwrap_err();
    }

    #[test]
    fn applying_beyond_the_commit_index_fails() {
        let (model, mut prefix) = (ReferenceModel::new(3, false), PrefixChecker::new(3));
        let mut feed = |node, fact| prefix.check_signal(&model, &Signal::Fact(Node(node), &fact));
        feed(0, Fact::Decided { below: 1 }).unwrap();
        feed(0, Fact::Decided { below: 0 }).unwrap();
        for (node, slot) in [(0, 0), (1, 0), (1, 1)] {
            feed(node, applied(slot, 1, 1)).unwrap();
        }
        assert_eq!(
            feed(0, applied(1, 1, 1)).unwrap_err().to_string(),
            "r1 applied slot 1 before committing it: it had committed only the slots below 1"
        );
        // Models an engine that replays its whole log at startup, including the uncommitted tail.
        prefix.check_signal(&model, &Signal::Boot(Node(0))).unwrap();
        let replayed = prefix.check_signal(&model, &Signal::Fact(Node(0), &applied(0, 1, 1)));
        assert!(replayed.is_err_and(|message| message.to_string().contains("below 0")));
    }

    #[test]
    fn equal_slots_give_equal_states() {
        run(&[(0, Some((0, 5))), (1, Some((0, 0)))]).unwrap();
        assert_eq!(
            run(&[(0, Some((0, 5 << 32))), (1, Some((0, 6 << 32)))])
                .unwrap_err()
                .to_string(),
            "the state machines diverged: after slot 0, r2 has state digest 00000006 but r1 had \
             00000005"
        );
    }
}
