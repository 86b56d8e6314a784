//! Reads recorded histories: JSON, EDN, Jepsen's log lines and Porcupine's operations.
//!
//! Any input gives a history or an error that names its line. The stages are:
//!
//! 1. `text` decodes bytes into lines, and `format` detects their syntax.
//! 2. `log_line`, `operation_map`, `porcupine` and `etcd` parse them into the events of `event`.
//! 3. `builder` gives the events their meaning, with `tuples`, `pairing`, `outcome`, `timeline`,
//!    `drain` and `strings`. This stage does not know the format.

mod builder;
mod convention;
mod drain;
mod edn;
mod error;
mod etcd;
mod event;
mod format;
mod function;
mod json;
mod json_stream;
mod limits;
mod line_error;
mod loaded;
mod log_line;

mod operation_map;
mod options;
mod outcome;
mod pairing;
mod porcupine;
mod reader;
mod stats;
mod steps;
mod strings;
#[cfg(test)]
mod tests;
mod text;
mod time;
mod timeline;
mod transaction;
mod tuples;

use std::io::BufRead;

use crate::history::recorded::RecordedHistory;

pub use crate::history::data_type::BuiltinModel;
pub use convention::{ConventionOverrides, Conventions, FailedCas, Nil};
pub use error::InputError;
pub use format::Format;
pub use limits::{FILE_MAX_BYTES, has_memory};
pub use loaded::LoadedHistory;
pub use options::{ReadOptions, TimeField};
pub use reader::HistoryReader;
pub use stats::{FunctionStats, HistoryStats};

/// Reads a history to its end, under the default conventions. Use [`HistoryReader`] for other
/// conventions, and to get the warnings too.
///
/// # Errors
/// Returns the malformed lines, or the first line that is inconsistent with earlier ones.
pub fn read(
    input: impl BufRead,
    format: Format,
    model: BuiltinModel,
) -> Result<RecordedHistory, InputError> {
    let mut reader = HistoryReader::new(ReadOptions {
        format,
        ..ReadOptions::new(model)
    });
    reader.read(input)?;
    Ok(reader.finish()?.history)
}
