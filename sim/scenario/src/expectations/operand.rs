//! The values that the conditions of `expect` take.

use std::ops::Range;

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_linearizability::history::operation::Text;

use crate::client_step_form::SlotRange;
use crate::fault::ReplicaTarget;
use crate::form::form;
use crate::key_types::{Table, ValueKind, keys};
use crate::plan::faults::Targets;
use crate::plan::reproducer_steps::format_selector;
use crate::plan::reproducer_values::{join, quoted, span, text};
use crate::plan::rng::PlanStream;
use crate::select::{Replica, ReplicaSelection};
use crate::steps::StepConverter;
use crate::units::{Count, Time};
use crate::value::Ranged;

/// The value of a condition's key, as a file has it.
pub(super) trait Operand {
    /// The value in a plan.
    type Value;

    /// Reports what is wrong with this value of `key` in its scenario.
    fn check(&self, _key: &'static str, _steps: &mut StepConverter<'_>, _place: &Range<usize>) {}

    fn draw(&self, targets: &Targets<'_>, stream: &mut PlanStream<'_>) -> Self::Value;

    /// Formats `value` as TOML.
    fn show(value: &Self::Value) -> String;

    fn selector(_: &Self::Value) -> Option<&ReplicaTarget> {
        None
    }
}

impl Operand for ReplicaSelection {
    type Value = ReplicaTarget;

    fn check(&self, key: &'static str, steps: &mut StepConverter<'_>, place: &Range<usize>) {
        steps.check_specific(self, place, key);
    }

    fn draw(&self, targets: &Targets<'_>, _: &mut PlanStream<'_>) -> ReplicaTarget {
        targets.resolve_fixed(self)
    }

    fn show(value: &ReplicaTarget) -> String {
        format_selector(value)
    }

    fn selector(value: &ReplicaTarget) -> Option<&ReplicaTarget> {
        Some(value)
    }
}

impl Operand for Ranged<Count> {
    type Value = u64;

    fn draw(&self, _: &Targets<'_>, stream: &mut PlanStream<'_>) -> u64 {
        stream.unsigned(self)
    }

    fn show(value: &u64) -> String {
        value.to_string()
    }
}

impl Operand for Ranged<Time> {
    type Value = Span;

    fn draw(&self, _: &Targets<'_>, stream: &mut PlanStream<'_>) -> Span {
        stream.span(self)
    }

    fn show(value: &Span) -> String {
        span(*value)
    }
}

pub(super) static VALUE: Table = Table::new(
    "a key of `value`",
    keys! {
        /// The key to read.
        "key": ValueKind::Text, required();

        /// The expected value.
        ///
        /// Default: the key must be absent
        "is": ValueKind::Text;
    },
);

pub(super) static LAG: Table = Table::new(
    "a key of `lag`",
    keys! {
        /// The replica whose disk is inspected.
        "replica": ValueKind::Replica, required();

        /// The allowed number of missing slots: `"0..3"` for at most 3, or `"20..all"` for at least
        /// 20.
        "slots": ValueKind::Slots, required();
    },
);

form!(
    /// The table of `expect.value`.
    ValueForm {
        /// The key to read.
        key: String,
        /// The expected value. `None` expects the key to be absent.
        is: Option<String>,
    }
);

form!(
    /// The table of `expect.lag`.
    LagForm {
        /// The replica.
        replica: Replica,
        /// The number of committed slots that its disk lacks.
        slots: SlotRange,
    }
);

/// The value that a read must return.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExpectedValue {
    /// The key.
    pub key: Text,
    /// The value, or `None` if the key must be absent.
    pub is: Option<Text>,
}

impl Operand for ValueForm {
    type Value = ExpectedValue;

    fn draw(&self, _: &Targets<'_>, _: &mut PlanStream<'_>) -> ExpectedValue {
        let text = |text: &String| Text::from(text.as_bytes());
        let (key, is) = (text(&self.key), self.is.as_ref().map(text));
        ExpectedValue { key, is }
    }

    fn show(value: &ExpectedValue) -> String {
        let is = value.is.as_ref().map(|is| format!(", is = {}", text(is)));
        format!("{{ key = {}{} }}", text(&value.key), is.unwrap_or_default())
    }
}

impl ExpectedValue {
    pub(super) fn describe(&self) -> String {
        let [key, is] = [Some(&self.key), self.is.as_ref()].map(describe_value);
        format!("{key} to be {is}")
    }
}

/// The number of chosen slots that a replica must lack on its disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExpectedLag {
    /// The replica.
    pub node: Node,
    /// The minimum and the optional maximum number of slots, both inclusive.
    pub slots: (u64, Option<u64>),
}

impl Operand for LagForm {
    type Value = ExpectedLag;

    fn check(&self, _: &'static str, steps: &mut StepConverter<'_>, place: &Range<usize>) {
        steps.check_replicas_exist(&ReplicaSelection::Nodes(vec![self.replica.0]), place);
    }

    fn draw(&self, _: &Targets<'_>, _: &mut PlanStream<'_>) -> ExpectedLag {
        let (node, slots) = (self.replica.0, self.slots.0);
        ExpectedLag { node, slots }
    }

    fn show(ExpectedLag { node, slots }: &ExpectedLag) -> String {
        let slots = quoted(&SlotRange::format_range(*slots));
        format!("{{ replica = \"{node}\", slots = {slots} }}")
    }
}

impl ExpectedLag {
    pub(super) fn describe(&self) -> String {
        let slots = SlotRange::format_range(self.slots);
        format!("{} to lack {slots} chosen slots", self.node)
    }
}

/// The parts of a configuration that a script waits for. A part that is `None` may have any value.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ExpectedConfiguration {
    /// The voters.
    pub voters: Option<ReplicaTarget>,
    /// The learners.
    pub learners: Option<ReplicaTarget>,
    /// The cluster version.
    pub version: Option<u32>,
}

impl ExpectedConfiguration {
    pub(super) fn describe(&self) -> String {
        let list = |role, who: &Option<ReplicaTarget>| match describe_replicas(who.as_ref()?) {
            names if names.is_empty() => Some(format!("no {role}")),
            names => Some(format!("the {role} to be {names}")),
        };
        let version = self.version.map(|it| format!("cluster version {it}"));
        let parts = [
            list("voters", &self.voters),
            list("learners", &self.learners),
            version,
        ];
        Vec::from_iter(parts.into_iter().flatten()).join(" and ")
    }

    pub(super) fn to_toml(&self) -> String {
        let parts = [
            ("voters", self.voters.as_ref().map(format_selector)),
            ("learners", self.learners.as_ref().map(format_selector)),
            ("version", self.version.map(|it| it.to_string())),
        ];
        let parts = parts.into_iter();
        join(parts.filter_map(|(key, value)| Some(format!("{key} = {}", value?))))
    }
}

pub(super) fn describe_leader(among: &ReplicaTarget) -> String {
    match among {
        ReplicaTarget::Leader => "the leader to remain leader".to_owned(),
        _ if is_one_replica(among) => format!("{} to be leader", describe_replicas(among)),
        _ => format!("a leader among {}", describe_replicas(among)),
    }
}

pub(super) fn describe_no_leader(among: &ReplicaTarget) -> String {
    match among {
        ReplicaTarget::Leader => "the leader to step down".to_owned(),
        _ if is_one_replica(among) => format!("{} not to be leader", describe_replicas(among)),
        _ => format!("no leader among {}", describe_replicas(among)),
    }
}

const fn is_one_replica(role: &ReplicaTarget) -> bool {
    matches!(
        role,
        ReplicaTarget::Triggered | ReplicaTarget::Follower | ReplicaTarget::LastHolder
    )
}

/// Names the replicas or the role of `target`.
pub fn describe_replicas(target: &ReplicaTarget) -> String {
    let role = match target {
        ReplicaTarget::Nodes(nodes) => return join(nodes.iter().map(Node::to_string)),
        ReplicaTarget::Triggered => "the triggered replica",
        ReplicaTarget::All => "all",
        ReplicaTarget::Leader => "the leader",
        ReplicaTarget::Others => "the others",
        ReplicaTarget::Follower => "a follower",
        ReplicaTarget::Acknowledgers(_) => "the acknowledgers",
        ReplicaTarget::Laggards(_) => "the laggards",
        ReplicaTarget::LastHolder => "the last holder",
        ReplicaTarget::Voters => "the voters",
        ReplicaTarget::Learners => "the learners",
        ReplicaTarget::Spares => "the spares",
    };
    role.to_owned()
}

/// Quotes a value, or says that it is absent.
pub fn describe_value(value: Option<&Text>) -> String {
    value.map_or_else(
        || "absent".to_owned(),
        |value| format!("{:?}", String::from_utf8_lossy(value)),
    )
}
