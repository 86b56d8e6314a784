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
//! let names = synod_core::glossary::names();
//! let scenario = load::parse("leader-crash", text, &[], &names)?;
//!
//! let plan = draw(&scenario, 7);
//! assert!([3, 5].contains(&plan.cluster.replicas));
//! assert_eq!(plan, draw(&scenario, 7));
//! # Ok::<(), synod_scenario::problem::LoadError>(())
//! ```
//!
//! [`keys`] declares the format. [`load`] runs these stages on a file:
//!
//! 1. [`layers`] merges the files that it extends, and `[matrix]` and `--set` are applied.
//! 2. [`spelling`] validates each key and value against the key table.
//! 3. Serde reads the raw tables of [`form`].
//! 4. Lints warn about settings that have no effect.
//! 5. [`check`] validates the constraints between keys and builds the [`model::Scenario`].
//!
//! [`library`] finds scenarios by name, and [`mix`] assigns one to each seed. [`plan`] draws the
//! values of a run, and [`choices`] supplies the random decisions during the run.

pub mod aim_form;
mod asked;
pub mod asking;
pub mod check;
pub mod choices;
mod constants;
mod content_hash;
mod deaths;
mod deserializer;
pub mod embedded;
pub mod fault;
pub mod fault_form;
pub mod form;
pub mod keys;
pub mod kinds;
pub mod layers;
pub mod library;
mod lint;
pub mod load;
mod matrix;
pub mod mix;
pub mod model;
pub mod names;
pub mod overrides;
pub mod own;
pub mod plan;
pub mod problem;
mod prune;
#[doc(hidden)]
pub mod released;
pub mod schema;
pub mod select;
mod setting;
pub mod spelling;
pub mod steps;
pub mod units;
pub mod value;
pub mod verbs;
pub mod vocabulary;
mod workload;

/// The path of this file as panic locations spell it. The simulator uses it to recognise its own
/// panics.
#[doc(hidden)]
pub const ROOT_FILE: &str = file!();

#[cfg(test)]
mod generated;
#[cfg(test)]
mod reference;
#[cfg(test)]
mod test_names;
#[cfg(test)]
embed_workspace_scenarios!();
