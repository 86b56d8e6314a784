//! The events of a run, and the observers that record them.
//!
//! | observer | output |
//! |---|---|
//! | [`EventLogRecorder`](tale::EventLogRecorder) | the human-readable event log |
//! | [`HistoryRecorder`](recorder::HistoryRecorder) | the client history, as JSON lines |
//! | [`SpacetimeRecorder`](spacetime::SpacetimeRecorder) | the data for the HTML report's diagram |

pub mod about;
pub mod event;
pub mod line_kind;
pub mod logged;
pub mod names;
pub mod observer;
pub mod portrait;
pub mod recorder;
pub mod shown;
pub mod spacetime;
pub mod tale;
