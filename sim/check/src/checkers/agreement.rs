//! The `agreement` check: all replicas commit the same value in a slot, also across restarts.
//! They also adopt the same members in an epoch.
//!
//! **Needs:** instrumentation events ([`Fact::Chosen`] or [`Fact::Applied`]).

use std::collections::BTreeMap;

use synod_adapter::event::Event as EngineEvent;
use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::membership::Configuration;

use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::reference_model::reported_epoch::has_same_members;
use crate::checkers::signal::{CheckResult, Signal, SignalMask};
use crate::cow_vec::CowVec;
use crate::trace::event::Event;

crate::reasons! {
    commit_out_of_reach(node: Replica, slot: Slot) =
        "{node} committed slot {slot}, which is beyond any slot that a run can reach";
    conflicting_commit(node: Replica, slot: Slot, by: Replica) =
        "{node} committed a different value in slot {slot} than {by} did earlier";
    conflicting_members(node: Replica, epoch: Number, by: Replica) =
        "{node} adopted different members in epoch {epoch} than {by} did earlier";
}

/// The first value that was committed in a slot, and the replica that reported it.
#[derive(Clone, Copy, Default, Debug)]
struct FirstCommit {
    value: u64,
    by: Option<Node>,
}

/// Checks that all replicas commit the same value in a slot.
#[derive(Clone, Debug)]
pub struct AgreementChecker {
    slots: CowVec<FirstCommit>,
    /// The first configuration that was adopted in each epoch, and the replica that reported it.
    epochs: BTreeMap<u64, (Configuration, Node)>,
    checked: u64,
}

impl Checker for AgreementChecker {
    const NAME: &'static str = "agreement";
    const NEEDS: SignalMask = SignalMask::CHOSEN.union(SignalMask::APPLIED);
    const SUBSCRIPTIONS: SignalMask = Self::NEEDS.union(SignalMask::PROTOCOL);

    fn new(_: u8) -> Self {
        Self {
            slots: CowVec::default(),
            epochs: BTreeMap::new(),
            checked: 0,
        }
    }

    fn check_signal(&mut self, _: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        let Signal::Fact(node, Fact::Chosen { slot, value } | Fact::Applied { slot, value, .. }) =
            *signal
        else {
            return Ok(());
        };
        let Some(first) = self.slots.entry(*slot) else {
            return Err(commit_out_of_reach(node, *slot));
        };
        match first.by {
            None => {
                *first = FirstCommit {
                    value: *value,
                    by: Some(node),
                }
            }
            Some(by) => {
                self.checked += 1;
                if first.value != *value {
                    return Err(conflicting_commit(node, *slot, by));
                }
            }
        }
        Ok(())
    }

    fn check_event(&mut self, _: &ReferenceModel, event: &Event<'_>) -> CheckResult {
        let Event::Engine {
            node,
            event: EngineEvent::ConfigurationAdopted { configuration, .. },
        } = *event
        else {
            return Ok(());
        };
        let epoch = configuration.epoch;
        let first = self.epochs.entry(epoch);
        let (first, by) = first.or_insert_with(|| (configuration.clone(), node));
        if has_same_members(first, configuration) {
            return Ok(());
        }
        Err(conflicting_members(node, epoch, *by))
    }

    fn checked(&self) -> u64 {
        self.checked
    }

    fn bytes(&self) -> u64 {
        self.slots.bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::applied;

    #[test]
    fn equal_values_pass_and_different_values_fail() {
        let model = ReferenceModel::new(3, false);
        let mut agreement = AgreementChecker::new(3);
        let mut feed =
            |node, fact| agreement.check_signal(&model, &Signal::Fact(Node(node), &fact));
        feed(0, Fact::Chosen { slot: 3, value: 7 }).unwrap();
        feed(1, applied(3, 7, 0)).unwrap();
        feed(1, Fact::Chosen { slot: 4, value: 8 }).unwrap();
        assert_eq!(
            feed(2, applied(4, 7, 0)).unwrap_err().to_string(),
            "r3 committed a different value in slot 4 than r2 did earlier"
        );
        feed(
            2,
            Fact::Chosen {
                slot: u64::MAX,
                value: 8,
            },
        )
        .unwrap_err();
        assert_eq!(agreement.checked(), 2);
    }
}
