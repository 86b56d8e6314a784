//! Builds the data of an HTML report from a recorded run or from a history file.

pub mod counterexample;
pub mod history;
pub mod rows;
pub mod run;
pub mod spans;
mod stall;
#[cfg(test)]
mod tests;
mod transition;
