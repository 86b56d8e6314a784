//! The result types of Synod and their renderers. This crate does not depend on the simulator, so
//! other tools can use it to read `results.jsonl` and `summary.json`.
//!
//! Each run produces a [`record::RunRecord`]. A [`tally::Tally`] aggregates the runs of a sweep
//! into a [`summary::Summary`], in which failures with the same [`fingerprint`](mod@fingerprint)
//! form one group:
//!
//! ```
//! use std::collections::BTreeMap;
//!
//! use synod_reports::line::ResultLine;
//! use synod_reports::record::{RunRecord, Verdict};
//! use synod_reports::summary::ResourceUsage;
//! use synod_reports::verdict::{Status, SweepVerdict};
//! use synod_reports::tally::Tally;
//!
//! let mut tally = Tally::new();
//! for (seed, slot) in [(1, 4), (2, 17)] {
//!     let mut record = RunRecord::blank("safety/example", seed, Verdict::Safety);
//!     record.fail(Verdict::Safety, "agreement", &format!("slot {slot} has two values"));
//!     tally.add(&ResultLine::new(record));
//! }
//! let summary = tally.finish(&BTreeMap::new(), ResourceUsage::default(), false);
//! assert_eq!(summary.ending(), Status::Failed);
//! assert_eq!((summary.failures.len(), summary.failures[0].count), (1, 2));
//!
//! let verdict = SweepVerdict::of(&summary);
//! let markdown = synod_reports::markdown::render(&summary, &verdict, "the example");
//! assert!(markdown.starts_with("# Synod: failed"));
//! ```
//!
//! | purpose | modules |
//! |---|---|
//! | one run | [`record`], [`line`](mod@line), and [`page`] for the HTML report |
//! | aggregation | [`tally`], [`summary`], [`verdict`], [`coverage`], [`latency`], [`typical_latency`] |
//! | rendering a summary | [`overview`], [`text`], [`markdown`], [`junit`], [`github`] |
//! | handling failures | [`fingerprint`](mod@fingerprint), [`known`], [`baseline`], [`triage`], [`correlation`] |
//! | detection of injected bugs | [`hunt`], [`ablation`], [`ablation_tables`] |
//! | comparison and benchmarks | [`comparison`], [`track`], [`measurement`] |
//! | JSON Schemas of the files | [`schema`] |
//! | statistics and formatting | [`aliases`], [`interval`], [`table`], [`escape`] |

pub mod ablation;
pub mod ablation_tables;
pub mod aliases;
pub mod baseline;
pub mod command;
pub mod comparison;
pub mod correlation;
mod counts;
pub mod coverage;
pub mod escape;
mod failure;
mod family;
mod fault_entry;
pub mod fingerprint;
pub mod github;
pub mod hunt;
pub mod interval;
pub mod junit;
pub mod known;
pub mod latency;
pub mod ledger;
pub mod line;
pub mod markdown;
mod markdown_escape;
pub mod markers;
pub mod measurement;
pub mod message_reader;
pub mod overview;
pub mod page;
pub mod reach;
pub mod record;
pub mod schema;
pub mod summary;
pub mod table;
pub mod tally;
pub mod text;
pub mod track;
pub mod triage;
pub mod typical_latency;
pub mod verdict;
#[doc(hidden)]
pub mod warnings;

pub use failure::{FailureDetails, MissingWrite, WriteFate};
pub use family::Family;
pub use warnings::COMPACTED_UNREAD;

pub use fault_entry::FaultEntry;

/// The path of this file in panic locations. The simulator uses it to recognise its own panics.
#[doc(hidden)]
pub const ROOT_FILE: &str = file!();
