//! The integration tests, in one binary because each binary links the whole simulator.

mod audits;
mod clock_bounds;
mod commands;
mod compatibility;
mod diff;
mod disk_model;
mod disk_vs_folder;
mod explain;
mod external;
mod fuzz_histories;
mod fuzz_scenarios;
mod golden;
mod histories;
mod mutation;
mod own_assertions;
mod replicated_log;
mod reproducers;
mod result_folders;
mod resume_and_merge;
mod run_binary;
mod scenario_warnings;
mod schemas;
mod stdout_errors;
mod test_macro;
mod user_errors;
