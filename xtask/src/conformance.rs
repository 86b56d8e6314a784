//! `conformance`: runs the test suites of CPython, Go and libaio on Linux and on the emulated kernel, test by test.

mod suite;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use synod_reports::table;

use self::suite::{Kernel, Outcome, Suite};
use crate::cargo::SynodOption;
use crate::workspace::read;

const MANIFEST: &str = "xtask/conformance/suites.toml";
const OUT: &str = "target/conformance";

/// The arguments of `conformance`.
#[derive(clap::Args)]
pub struct Arguments {
    /// The suites, such as python/test_os or go/net [default: all in xtask/conformance/suites.toml]
    suites: Vec<String>,
    #[command(flatten)]
    synod: SynodOption,
    /// Take the results on Linux from the last run, if it has any
    #[arg(long)]
    reuse_linux: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Manifest {
    suites: Vec<String>,
    difference: Vec<Difference>,
}

/// Tests that pass on Linux, but not on the emulated kernel.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Difference {
    reason: String,
    /// Text that the output of each test must have, because it names what is missing.
    named_by: String,
    /// Each is a suite, a space and a test.
    tests: Vec<String>,
}

/// Prints the results, and fails if the differences are not exactly those of the manifest.
pub fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let manifest: Manifest = toml::from_str(&read(&root.join(MANIFEST))?).context(MANIFEST)?;
    if let Some(unknown) = arguments
        .suites
        .iter()
        .find(|name| !manifest.suites.contains(name))
    {
        anyhow::bail!(
            "unknown suite `{unknown}`; the suites are {}",
            manifest.suites.join(", ")
        );
    }
    let synod = arguments.synod.or_release_build()?;
    let (mut rows, mut total, mut problems) = (Vec::new(), [0; 3], Vec::new());
    let row = |name: &str, counts: [usize; 3]| {
        [
            vec![name.to_owned()],
            counts.map(|count| count.to_string()).into(),
        ]
        .concat()
    };
    for name in if arguments.suites.is_empty() {
        &manifest.suites
    } else {
        &arguments.suites
    } {
        eprintln!("running {name}");
        let comparison = Comparison {
            name,
            out: root.join(OUT).join(name),
            synod: &synod,
            differences: &manifest.difference,
        };
        let counts = comparison
            .run(arguments.reuse_linux, &mut problems)
            .with_context(|| name.clone())?;
        total = std::array::from_fn(|column| total[column] + counts[column]);
        rows.push(row(name, counts));
    }
    rows.push(row("total", total));
    print!(
        "{}",
        table::plain(
            &["suite", "tests", "pass on Linux", "also under Synod"],
            &rows
        )
    );
    println!(
        "{:.1}% of the tests that pass on Linux pass under Synod",
        100.0 * total[2] as f64 / total[1] as f64
    );
    ensure!(
        problems.is_empty(),
        "the results differ from {MANIFEST}; the logs are in {OUT}:\n{}",
        problems.join("\n")
    );
    Ok(())
}

/// The runs of one suite.
struct Comparison<'a> {
    name: &'a str,
    out: PathBuf,
    synod: &'a Path,
    differences: &'a [Difference],
}

impl Comparison<'_> {
    /// Returns the numbers of tests, of those that pass on Linux, and of those that pass on both kernels.
    fn run(&self, reuses_linux: bool, problems: &mut Vec<String>) -> Result<[usize; 3]> {
        let scratch = tempfile::tempdir()?;
        fs::set_permissions(&scratch, fs::Permissions::from_mode(0o1777))?;
        fs::create_dir_all(&self.out)?;
        let (suite, saved) = (
            Suite::prepare(self.name, scratch.path())?,
            self.out.join("linux.json"),
        );
        if !reuses_linux || !saved.exists() {
            let outcomes = suite.run(Kernel::Linux, &suite.list()?, &self.out.join("linux.log"))?;
            fs::write(&saved, serde_json::to_string_pretty(&outcomes)?)?;
        }
        let on_linux: BTreeMap<String, Outcome> = serde_json::from_str(&read(&saved)?)?;
        let expected = Vec::from_iter(
            on_linux
                .iter()
                .filter(|(_, outcome)| **outcome == Outcome::Passed)
                .map(|(test, _)| test.clone()),
        );
        ensure!(
            !expected.is_empty(),
            "no test passes on Linux; see {}",
            self.out.display()
        );
        let emulated = suite.run(
            Kernel::Emulated(self.synod),
            &expected,
            &self.out.join("synod.log"),
        )?;
        for (test, outcome) in &emulated {
            problems.extend(self.check(&suite, test, *outcome)?);
        }
        Ok([
            on_linux.len(),
            expected.len(),
            emulated
                .values()
                .filter(|outcome| **outcome == Outcome::Passed)
                .count(),
        ])
    }

    /// Compares the outcome of `test` with the manifest.
    fn check(&self, suite: &Suite, test: &str, outcome: Outcome) -> Result<Option<String>> {
        let key = format!("{} {test}", self.name);
        let listed = self
            .differences
            .iter()
            .find(|difference| difference.tests.contains(&key));
        if outcome == Outcome::Passed {
            return Ok(listed
                .map(|difference| format!("{key}: passes, but is listed: {}", difference.reason)));
        }
        // In a run of its own, the gaps that Synod lists are those of this test.
        let log = self.out.join(format!("{test}.log"));
        suite.run(Kernel::Emulated(self.synod), &[test.to_owned()], &log)?;
        Ok(match listed {
            Some(Difference { named_by, .. })
                if String::from_utf8_lossy(&fs::read(log)?).contains(named_by) =>
            {
                None
            }
            Some(Difference { named_by, .. }) => {
                Some(format!("{key}: its output lacks `{named_by}`"))
            }
            None => Some(format!("{key}: does not pass, and is not listed")),
        })
    }
}
