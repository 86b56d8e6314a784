//! The events of a run, and the observers that record them.
//!
//! | observer | output |
//! |---|---|
//! | [`EventLogRecorder`](event_log::EventLogRecorder) | the event log, as text and as typed records |
//! | [`HistoryRecorder`](history_recorder::HistoryRecorder) | the client history, as JSON lines |
//! | [`SpacetimeRecorder`](spacetime::SpacetimeRecorder) | the data for the HTML report's diagram |

pub mod bands;
mod engine_line;
pub mod event;
pub mod event_log;
pub mod event_record;
pub mod excerpt;
pub mod fault;
pub mod history_recorder;
pub mod log_capture;
pub(crate) mod names;
pub mod observer;
pub mod packed_log;
pub mod pretty;
pub mod replica_summary;
pub mod schedule;
pub(crate) mod shown_ballot;
pub mod spacetime;
pub mod tags;
pub mod weak_read;
