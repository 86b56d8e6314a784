//! Builds the data of an HTML report from a recorded run or from a history file.

pub(crate) mod counterexample;
pub mod history;
mod log_text;
mod omitted_reads;
mod own_operations;
pub(crate) mod report;
pub(crate) mod rows;
pub mod run;
pub(crate) mod spans;
mod stall;
#[cfg(test)]
mod tests;
mod transition;
pub(crate) mod witnesses;
