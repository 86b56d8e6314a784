//! `check-isolation`: runs each check with all others off, so that a broken check cannot hide
//! behind the rest. Each check must detect a known injected bug in a stored reproducer, which no
//! change of the suite affects. To find a bug for a new check, run `synod hunt --only CHECK`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::cargo::SynodOption;
use crate::findings::Finding;
use crate::{process, workspace};

/// The seeds that `--renew` tries for a check. No other sweep of this project uses this range.
const SEEDS: &str = "6000000..6003000";

/// The folder with the reproducer `CHECK.toml` of each check.
const FOLDER: &str = "xtask/sim/isolation";

/// The checks whose seeds come from one scenario, in which their bug is frequent. The others use the
/// default suite.
const SCENARIOS: [(&str, &str); 2] = [
    ("fencing-audit", "reads/follower-reads"),
    ("session-order", "reads/lease-campaigns"),
];

/// The arguments of `check-isolation`.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Replace each reproducer that no longer fails its check
    #[arg(long)]
    renew: bool,
    #[command(flatten)]
    synod: SynodOption,
}

/// Returns an error that names each check that missed its bug.
pub(crate) fn run(arguments: &Arguments) -> Result<()> {
    let synod = arguments.synod.or_dev_build()?;
    let mut misses = String::new();
    for file in workspace::files_below(Path::new(FOLDER), "toml")? {
        let (finding, name) = (Finding::of_reproducer(&file)?, file.display());
        let check = &finding.signature.checks[0];
        let bug = finding.bug.as_ref().context(format!("{name} has no bug"))?;
        let expected = format!("{check}.toml");
        ensure!(file.ends_with(&expected), "{name} must be named {expected}");
        let replay = || finding.find(&synod, &["--only", check]);
        if arguments.renew && !matches!(replay(), Ok(Some(_))) {
            renew(&synod, finding.clone(), bug, &file)?;
        }
        match replay()? {
            Some(_) => println!("`{check}` detects {bug}"),
            None => misses += &format!("`{check}` did not detect {bug} in {name}\n"),
        }
    }
    ensure!(
        misses.is_empty(),
        "{misses}If the engine's timing has changed, run `cargo xtask check-isolation --renew`."
    );
    Ok(())
}

/// Searches for another run with the failure, and shrinks it into `file`.
fn renew(synod: &Path, mut finding: Finding, bug: &str, file: &Path) -> Result<()> {
    let check = &finding.signature.checks[0];
    let scenario = SCENARIOS.iter().find(|row| row.0 == check);
    finding.scenario = scenario.map(|row| row.1.to_owned());
    let run = finding.find(synod, &["--only", check, "--seeds", SEEDS])?;
    let run = run.with_context(|| format!("`{check}` did not detect {bug} in seeds {SEEDS}"))?;
    let mut shrink = Command::new(synod);
    shrink.args(["shrink", &run.scenario, "--seed", &run.seed.to_string()]);
    shrink.args(["--bug", bug, "--only", check, "--budget", "1", "--out"]);
    // `shrink` refuses to overwrite the reproducer of another run.
    let folder = tempfile::tempdir()?;
    let shrunk = folder.path().join("shrunk.toml");
    process::stdout(shrink.arg(&shrunk))?;
    let without_label = |line: &str| line.split("  # ").next().unwrap_or(line).to_owned() + "\n";
    let text = workspace::read(&shrunk)?;
    workspace::write(file, String::from_iter(text.lines().map(without_label)))
}
