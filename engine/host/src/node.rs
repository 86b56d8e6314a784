//! A running node: its event loop, and the tasks of its connections.
//!
//! The tasks only move bytes. They pass whole frames to the event loop through bounded channels, and
//! write the outboxes that it fills.

mod address_book;
mod clients;
mod event_loop;
mod inbound;
mod operator;
mod peers;
mod readiness;
mod session_guard;
pub(crate) mod twin;
mod watchdog;

pub(crate) use event_loop::{Command, EventLoop, Inboxes, NotificationHook};
pub(crate) use inbound::{Inbound, LocalTransport};
pub(crate) use operator::StateStream;
pub(crate) use watchdog::WatchdogTimes;
pub use watchdog::report_progress;
