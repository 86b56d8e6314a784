//! Expected findings: failures that a sweep must report.
//!
//! `check-isolation`, `published-bugs`, `real-bugs` and `subjects --found` differ in where their
//! rows come from. Each row has a [`Signature`], and [`sweep`] runs `synod` until it has seen it.

mod process_tree;
mod sweep;

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use serde::Deserialize;
use synod_reports::aliases::CHECKS;

pub(crate) use self::sweep::{Failure, SweepResult, sweep};
use crate::workspace::{self, path_context};

/// Identifies the failures that one bug causes. Without a check, it matches no failure.
#[derive(Clone, Debug)]
pub(crate) struct Signature {
    /// The checks that count, in their shown or their stored spelling.
    pub checks: Vec<String>,
    /// A part of the message, which may be empty.
    pub message: String,
}

impl Signature {
    pub fn matches(&self, failure: &Failure) -> bool {
        let mut checks = self.checks.iter();
        checks.any(|check| CHECKS.stored(check) == failure.check)
            && failure.message.contains(&self.message)
    }
}

/// A failure that is expected of one scenario.
#[derive(Clone, Debug)]
pub(crate) struct Finding {
    /// A scenario or a reproducer. `None` is the default suite.
    pub scenario: Option<String>,
    pub bug: Option<String>,
    pub signature: Signature,
}

impl Finding {
    pub fn new(scenario: &str, bug: Option<&str>, checks: &[&str]) -> Self {
        Self {
            scenario: Some(scenario.to_owned()),
            bug: bug.map(str::to_owned),
            signature: Signature {
                checks: checks.iter().map(ToString::to_string).collect(),
                message: String::new(),
            },
        }
    }

    /// Returns the failure that the `[repro]` table of `file` records.
    pub fn of_reproducer(file: &Path) -> Result<Self> {
        #[derive(Deserialize)]
        struct Reproducer {
            repro: Recorded,
        }
        #[derive(Deserialize)]
        struct Recorded {
            bug: Option<String>,
            check: String,
        }
        let text = workspace::read(file)?;
        let Reproducer { repro } = toml::from_str(&text).with_context(path_context(file))?;
        let (scenario, bug) = (file.to_string_lossy(), repro.bug.as_deref());
        Ok(Self::new(&scenario, bug, &[&repro.check]))
    }

    /// Sweeps the scenario with the bug and with `options`, until a run has the failure.
    pub fn sweep(&self, mut synod: Command, options: &[&str]) -> Result<SweepResult> {
        synod.arg("sweep").args(&self.scenario).args(options);
        if let Some(bug) = self.bug.as_ref().filter(|_| !options.contains(&"--bug")) {
            synod.args(["--bug", bug]);
        }
        let expected = std::slice::from_ref(&self.signature);
        sweep(synod, tempfile::tempdir()?.path(), expected, None)
    }

    /// Returns the first run of that sweep with the failure.
    pub fn find(&self, synod: &Path, options: &[&str]) -> Result<Option<Failure>> {
        let result = self.sweep(Command::new(synod), options)?;
        Ok(result.first(&self.signature).cloned())
    }
}
