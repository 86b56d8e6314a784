//! Items that only Synod's own crates use. They can change in any release.
//!
//! The released types of a plan cannot gain variants, so a newer value is stored as one that no
//! older file can produce.

pub mod adaptive;
pub mod client_step_form;
pub mod conditions;
pub mod default_suite;
pub mod fault;
pub mod form;
pub mod kinds;
pub mod library;
pub mod load;
pub mod model;
pub mod plan;

use synod_adapter::fault_model::FaultModel;
use synod_adapter::process::Subject;
use synod_reports::aliases::SCENARIOS;

pub use crate::fault_class::{FaultClass, class_of, is_within};
pub use crate::fault_host::{ConsumerSettings, ConsumerStart, Traffic};
use crate::internal::default_suite::DefaultSuite;
use crate::internal::fault::{Partition, ReplicaTarget, Side};
pub use crate::internal::kinds::consumed_feeds;
pub use crate::knobs::{foreign_knob, is_knob_option, knob_values, offer_knobs, planned_knobs};
pub use crate::observed_trigger::ObservedTrigger;
use crate::problem::{Problem, Source, Warning};
use crate::select::ReplicaSelection;

/// The default scenario of `crash-points` for a server. It is not in the default suite.
pub const SERVER_CRASH_POINTS: &str = "servers/crash-points";

/// The role `"triggered"` in a scenario.
pub(crate) const TRIGGERED_SELECTION: ReplicaSelection = ReplicaSelection::Pick(Vec::new());

/// The role `"triggered"` in a plan.
pub const TRIGGERED: ReplicaTarget = ReplicaTarget::Laggards(Vec::new());

/// Returns whether `target` is [`TRIGGERED`].
#[must_use]
pub const fn is_triggered(target: &ReplicaTarget) -> bool {
    matches!(target, ReplicaTarget::Laggards(among) if among.is_empty())
}

/// Returns the last side of a one-way partition, which marks it as such.
fn one_way_mark() -> Side {
    Side {
        replicas: vec![ReplicaTarget::Nodes(Vec::new())],
        clients: Vec::new(),
    }
}

/// Splits the `stored` sides of a partition into its real sides, and whether it is one-way.
#[must_use]
pub fn split_direction(stored: &[Side]) -> (&[Side], bool) {
    match stored {
        [_, _, mark] if *mark == one_way_mark() => (&stored[..2], true),
        _ => (stored, false),
    }
}

/// Reverses [`split_direction`].
pub(crate) fn with_direction(mut sides: Vec<Side>, is_one_way: bool) -> Partition {
    sides.extend(is_one_way.then(one_way_mark));
    Partition::Groups(sides)
}

/// Returns whether the value of a `file` or `files` key is a pattern, and not a prefix.
#[must_use]
pub fn is_file_pattern(selector: &str) -> bool {
    selector.contains(['*', '?'])
}

/// Names the assumptions of `subject` that `network.beyond-fault-model` turns off, if it has any.
#[must_use]
pub fn lifted_assumptions(subject: &dyn Subject) -> Option<String> {
    let (own, weakest) = (FaultModel::of(subject), FaultModel::default());
    let assumptions = [
        (own.disks.journaled, "`journaled` file names"),
        (
            own.disks.atomic != weakest.disks.atomic,
            "atomic writes beyond one sector",
        ),
        (
            own.links != weakest.links,
            "the order of messages on a link",
        ),
        (own.clocks != weakest.clocks, "the bounds on clock errors"),
    ];
    let names = Vec::from_iter(assumptions.iter().filter(|it| it.0).map(|it| it.1));
    (!names.is_empty()).then(|| names.join(" and "))
}

/// Returns `problem` as a warning about a file that is no scenario.
#[must_use]
pub fn warning(source: Source, problem: Problem) -> Warning {
    Warning::new(source.into(), problem)
}

/// Returns the warning that `--set` keeps scenarios out of `suite`, if it does.
#[must_use]
pub fn conflict_warning(suite: &DefaultSuite) -> Option<String> {
    let (first, error) = suite.conflicts.first()?;
    let others = match suite.conflicts.len() - 1 {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    Some(format!(
        "the suite runs without {}{others}, which `--set` makes invalid: {}",
        SCENARIOS.shown(first),
        error.problems().first()?.wrong.title
    ))
}

/// Returns whether `warning` points at a value of `--set`, and not at a line of the file.
#[must_use]
pub fn is_about_set_argument(warning: &Warning) -> bool {
    warning.is_about_set_argument()
}
