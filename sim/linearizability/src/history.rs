//! Recorded histories, their file formats, and the sequential specifications of the built-in
//! models.

pub(crate) mod data_type;
#[cfg(feature = "readers")]
pub mod input;
pub mod jsonl;
pub(crate) mod multi_register;
pub mod operation;
pub(crate) mod queue;
pub mod recorded;
pub(crate) mod set;
pub(crate) mod spec;
pub(crate) mod table;
pub mod values;
