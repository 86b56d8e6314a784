//! The event handlers.

mod commands;
mod connections;
mod crash_points;
mod faults;
mod features;
mod fencing_audit;
mod inbox;
mod lifecycle;
mod queries;
mod script;
mod step;
mod triggers;
