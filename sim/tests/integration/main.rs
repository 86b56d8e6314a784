//! The integration tests, in one binary because each binary links the whole simulator.

mod as_a_test;
mod audits;
mod clock_bounds;
mod command;
mod commands;
mod compatibility;
mod damage;
mod diff;
mod disk_model;
mod disk_vs_folder;
mod explain;
mod folders;
mod fuzz_histories;
mod fuzz_scenarios;
mod golden;
mod histories;
mod interrupted;
mod mistakes;
mod replicated_log;
mod reproducers;
mod scenario_warnings;
mod schemas;
mod unprinted;
