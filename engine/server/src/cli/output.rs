//! Prints results as text or as JSON.

use std::error::Error;
use std::io::Write;
use std::process::ExitCode;

use serde_json::{Value, json};

/// The format of standard output.
#[derive(Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub(super) enum Output {
    /// Text for people
    #[default]
    Human,
    /// One line of JSON
    Json,
}

/// An error after a result has been printed, so that JSON output stays one document.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Reported(pub String);

impl Output {
    /// Prints one of the two forms. A closed pipe is not an error.
    pub(super) fn print(self, text: &str, json: &Value) {
        let _ = match self {
            Self::Human => writeln!(std::io::stdout(), "{text}"),
            Self::Json => writeln!(std::io::stdout(), "{json}"),
        };
    }

    pub(super) fn fail(self, error: &(dyn Error + 'static)) -> ExitCode {
        if self == Self::Json && !error.is::<Reported>() {
            self.print("", &json!({ "error": error.to_string() }));
        }
        let _ = writeln!(std::io::stderr(), "error: {error}");
        ExitCode::FAILURE
    }
}

/// Aligns rows in columns. The last cell of a row does not widen its column.
pub(super) fn table(rows: &[Vec<String>]) -> String {
    let width = |column: usize| {
        let inner = rows.iter().filter(|row| column + 1 < row.len());
        inner.map(|row| row[column].len()).max().unwrap_or(0)
    };
    let line = |row: &Vec<String>| {
        let cells = row
            .iter()
            .enumerate()
            .map(|(column, cell)| format!("{cell:0$}", width(column)));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}
