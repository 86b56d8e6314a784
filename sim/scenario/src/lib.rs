//! From TOML to a scenario.
//!
//! `load` reads a file in stages: `layers` fetches what it extends, `matrix` makes several of it, a
//! `setting` more or less is laid on it, `spelling` holds its keys against the list of `words`, serde
//! reads the forms (`form`, `verbs`, `fault_form`, `asking`, `own`, made of `value`s, `select`ions and
//! `units`), and `check` makes a [`Scenario`](model::Scenario) of them or a `problem` for each
//! thing that does not fit. `lint` warns about what loads but can have no effect. `library` and `mix` say which scenarios there are and which one a seed
//! runs.

pub mod aim_form;
mod asked;
pub mod asking;
pub mod check;
pub mod choices;
mod constants;
mod deaths;
mod deserializer;
pub mod embedded;
pub mod fault;
pub mod fault_form;
pub mod form;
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
pub mod words;
mod workload;

/// The path of this file as panic locations spell it. The simulator uses it to recognise its own panics.
#[doc(hidden)]
pub const ROOT_FILE: &str = file!();

#[cfg(test)]
mod test_names;
#[cfg(test)]
embed_workspace_scenarios!();
