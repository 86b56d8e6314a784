//! The HTML report of one run or one recorded history.
//!
//! [`model`] holds the report's data, [`size_limit`] limits its size, [`html`] renders it as one
//! self-contained file, and [`perfetto`] renders the same data for a trace viewer.

mod bands;
mod diagnosis;
mod focus;
pub mod html;
mod legend;
pub mod model;
pub mod perfetto;
pub mod size_limit;
