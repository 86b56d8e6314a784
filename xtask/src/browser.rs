//! `browser`: tests the HTML report in headless Chromium, with the Playwright script in
//! `xtask/browser`.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::cargo::DevBuild;
use crate::process;

/// The Python environment, which `.ci/languages` shares.
const VENV: &str = "target/venv";

/// The arguments of `browser`.
#[derive(clap::Args)]
pub struct Arguments {
    /// Directory for the reports and screenshots
    #[arg(long, value_name = "DIR", default_value = "target/browser")]
    out: PathBuf,
}

/// Installs Playwright in [`VENV`] if it is missing, and runs the script.
pub fn run(arguments: &Arguments) -> Result<()> {
    let python = Path::new(VENV).join("bin/python");
    if !Path::new(VENV).join("bin/pip").exists() {
        process::stdout(Command::new("python3").args(["-m", "venv", VENV]))?;
    }
    let install = "-m pip install -q --disable-pip-version-check -r xtask/browser/requirements.txt";
    process::stdout(Command::new(&python).args(install.split(' ')))?;

    let mut script = Command::new(python);
    script.args(["-B", "xtask/browser/main.py"]);
    script.arg(DevBuild::new()?.synod).arg(&arguments.out);
    process::stdout(&mut script).map(|results| println!("{results}"))
}
