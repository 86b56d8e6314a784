//! Synod's scenario format: from a TOML file to a scenario, and from a scenario and a seed to the
//! plan of one run.
//!
//! ```
//! use synod_scenario::{load, plan::draw::draw};
//!
//! let text = r#"
//!     format = 1
//!     title = "The leader crashes"
//!     why = "A new leader must recover every acknowledged write."
//!
//!     [cluster]
//!     replicas = { pick = [3, 5] }
//!
//!     [workload]
//!
//!     [[step]]
//!     at = "1s..2s"
//!     kill = "leader"
//! "#;
//! // The names of the checks, milestones and engines that a scenario may refer to.
//! let names = synod_core::known_names::names();
//! let scenario = load::parse("leader-crash", text, &[], &names)?;
//!
//! let plan = draw(&scenario, 7);
//! assert!([3, 5].contains(&plan.cluster.replicas));
//! assert_eq!(plan, draw(&scenario, 7));
//! # Ok::<(), synod_scenario::problem::LoadError>(())
//! ```
//!
//! `keys` declares the format, and `kinds` the faults. [`load`] runs these stages on a file:
//!
//! 1. [`extends`] merges the files that it extends, and `[matrix]` and `--set` are applied.
//! 2. `validate_keys` validates each key and value against the key table.
//! 3. Each fault is read by its keys, and serde reads the other raw tables of [`form`].
//! 4. Lints warn about settings that have no effect.
//! 5. `check` validates the constraints between keys and builds the [`model::Scenario`].
//!
//! [`library`] finds scenarios by name, and [`default_suite`] assigns one to each seed. [`plan`] draws the
//! values of a run, and [`choices`] supplies the random decisions during the run.

pub mod adaptive;
mod aliases;
mod assignment;
mod check;
pub mod choices;
pub mod client_step_form;
mod client_steps;
pub mod conditions;
mod confusables;
mod constants;
mod content_hash;
pub mod default_suite;
mod deserializer;
pub mod embedded;
pub mod expectations;
pub mod extends;
pub mod fault;
mod fault_class;
mod fault_host;
mod fault_spec;
mod fault_template;
pub mod form;
mod key_types;
mod keys;
pub mod kinds;
mod knobs;
mod layers;
pub mod library;
mod lint;
pub mod load;
mod matrix;
mod membership;
pub mod message_kinds;
pub mod model;
pub mod names;
mod open_options;
mod overrides;
mod partition_form;
pub mod plan;
mod planned_fault;
pub mod problem;
mod prune;
mod repeats;
pub mod schema;
mod select;
mod settings;
mod step_form;
mod steps;
mod subject_form;
pub mod text_file;
mod trigger;
pub mod units;
mod validate_keys;
pub mod value;
mod workload;

pub use default_suite::{SERVER_CRASH_POINTS, conflict_warning};
pub use fault::is_file_pattern;
pub use fault_class::{FaultClass, class_of, is_within, lifted_assumptions, tolerated_classes};
pub use fault_host::{ConsumerSettings, ConsumerStart, Traffic};
pub use kinds::consumed_feeds;
pub use knobs::{foreign_knob, knob_values, offer_knobs, planned_knobs};
pub use open_options::reproducer_flags;

/// The path of this file as panic locations spell it. The simulator uses it to recognise its own
/// panics.
#[doc(hidden)]
pub const ROOT_FILE: &str = file!();

#[cfg(test)]
mod generated;
pub mod log_medium;
pub mod reads;
#[cfg(test)]
mod reference;
#[cfg(test)]
mod test_names;
#[cfg(test)]
embed_workspace_scenarios!();
