//! `synod schema`: prints the JSON Schemas of result files, scenario files, server files and the step protocol.

use clap::{Args, ValueEnum};
use synod_core::known_names::names;
use synod_reports::schema::{EVENTS, RESULTS, SUMMARY};
use synod_scenario::schema;

use crate::exit;
use crate::terminal::{CommandError, print};

/// Arguments of `schema`.
#[derive(Args, Clone, Copy, Debug)]
#[command(after_help = "\
Examples:
  synod schema summary > summary-v1.json
  synod schema results                 the schema of one line of results.jsonl

Later releases may add fields to a format without changing its version.")]
pub struct SchemaArgs {
    /// The document to print the schema of
    #[arg(value_enum)]
    document: Document,
}

/// A document that has a JSON Schema.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
enum Document {
    /// summary.json, and the output of `sweep --format json`
    Summary,
    /// A line of results.jsonl
    Results,
    /// A line of `trace --as jsonl`
    Events,
    /// A scenario file (the same as `scenario schema`)
    Scenario,
    /// A line of the step protocol, which `--exec` uses
    Protocol,
    /// A server file, which `--server` takes
    Server,
}

/// Runs `synod schema` and returns the exit status.
pub fn run(arguments: &SchemaArgs) -> Result<u8, CommandError> {
    match arguments.document {
        Document::Summary => print(SUMMARY),
        Document::Results => print(RESULTS),
        Document::Events => print(EVENTS),
        Document::Protocol => print(synod_external::SCHEMA),
        Document::Server => print(crate::server_file::SCHEMA.map_err(CommandError::usage)?),
        Document::Scenario => print(&schema::text(&names())),
    }
    Ok(exit::PASSED)
}
