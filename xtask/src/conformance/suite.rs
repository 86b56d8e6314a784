//! A module of CPython's tests, a package of Go's or libaio's harness, and the two kernels on which it runs.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::process;

/// The interpreter for which Debian's `libpython3.11-testsuite` is installed.
const PYTHON: &str = "/usr/bin/python3";
const DRIVER: &str = include_str!("../../conformance/cpython.py");
const LIBAIO_DRIVER: &str = include_str!("../../conformance/libaio.sh");
/// The real seconds after which a batch of tests is killed.
const BATCH_SECONDS: &str = "600";

/// Runs its arguments as an ordinary user, in a network namespace that has only loopback.
const ISOLATE: &str = r#"
if [ "$(id -u)" = 0 ]; then
  user= drop="--reuid=65534 --regid=65534 --clear-groups"
else
  user="--map-current-user --keep-caps" drop="--inh-caps=-all --ambient-caps=-all"
fi
exec unshare --net $user sh -c 'ip link set lo up && exec setpriv "$@"' sh $drop "$@"
"#;

#[derive(Clone, Copy)]
pub enum Kernel<'a> {
    Linux,
    /// With the path of `synod`.
    Emulated(&'a Path),
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Passed,
    Failed,
    Skipped,
}

enum Language {
    /// A driver of this project, which takes the names of the tests.
    Script,
    Go,
}

pub struct Suite {
    language: Language,
    command: Vec<PathBuf>,
    folder: PathBuf,
}

impl Suite {
    /// Puts the program of the suite `name` into `scratch`, which every user can write.
    pub fn prepare(name: &str, scratch: &Path) -> Result<Self> {
        if name == "libaio/harness" {
            return Self::of_libaio(scratch);
        }
        let Some(package) = name.strip_prefix("go/") else {
            let driver = scratch.join("cpython.py");
            fs::write(&driver, DRIVER)?;
            let command = vec![
                PYTHON.into(),
                driver,
                name.trim_start_matches("python/").into(),
            ];
            return Ok(Self {
                language: Language::Script,
                command,
                folder: scratch.to_owned(),
            });
        };
        let program = scratch.join(package.replace('/', "-") + ".test");
        process::stdout(
            Command::new("go")
                .args(["test", "-c", "-tags=timetzdata", package, "-o"])
                .arg(&program),
        )?;
        let folder =
            process::stdout(Command::new("go").args(["list", "-f", "{{.Dir}}", package]))?.into();
        Ok(Self {
            language: Language::Go,
            command: vec![program],
            folder,
        })
    }

    /// Builds the harness of Debian's source package.
    fn of_libaio(scratch: &Path) -> Result<Self> {
        let build = "apt-get source libaio && mv libaio-*/ libaio && make -C libaio/src libaio.a && make -C libaio/harness";
        process::stdout(Command::new("sh").args(["-c", build]).current_dir(scratch)).context(
            "cannot build libaio's harness; it needs a deb-src entry for apt, and dpkg-dev",
        )?;
        let driver = scratch.join("libaio.sh");
        fs::write(&driver, LIBAIO_DRIVER)?;
        Ok(Self {
            language: Language::Script,
            command: vec!["sh".into(), driver, scratch.join("libaio/harness")],
            folder: scratch.to_owned(),
        })
    }

    fn command(&self, kernel: Kernel<'_>) -> Command {
        let mut command = Command::new("timeout");
        command.args(["--signal=KILL", BATCH_SECONDS]);
        match kernel {
            Kernel::Linux => command.args(["sh", "-c", ISOLATE, "sh"]),
            Kernel::Emulated(synod) => command.arg(synod).args(["run", "-v", "--"]),
        };
        command
            .args(&self.command)
            .current_dir(&self.folder)
            .stdin(Stdio::null());
        command.env_clear().envs([
            ("PATH", "/usr/bin:/bin:/usr/sbin:/sbin"),
            ("HOME", "/tmp"),
            ("LANG", "C.UTF-8"),
            ("PYTHONDONTWRITEBYTECODE", "1"),
        ]);
        command
    }

    pub fn list(&self) -> Result<Vec<String>> {
        let mut command = self.command(Kernel::Linux);
        if let Language::Go = self.language {
            command.arg("-test.list=^Test");
        }
        let names = process::stdout(&mut command)?;
        ensure!(
            !names.contains("_FailedTest"),
            "cannot import the tests; install libpython3.11-testsuite"
        );
        Ok(names.lines().map(str::to_owned).collect())
    }

    /// Runs `tests`, and writes their output to `log`. A test that ends its whole batch has failed.
    pub fn run(
        &self,
        kernel: Kernel<'_>,
        tests: &[String],
        log: &Path,
    ) -> Result<BTreeMap<String, Outcome>> {
        let (file, mut outcomes, mut parsed) = (File::create(log)?, BTreeMap::new(), 0);
        while let rest @ [first, ..] =
            &Vec::from_iter(tests.iter().filter(|test| !outcomes.contains_key(*test)))[..]
        {
            let mut command = self.command(kernel);
            match self.language {
                Language::Script => command.args(rest),
                Language::Go => command
                    .args(["-test.v", "-test.short", "-test.timeout=120s"])
                    .arg(format!("-test.run=^{first}$")),
            };
            command
                .stdout(file.try_clone()?)
                .stderr(file.try_clone()?)
                .status()
                .context("cannot start `timeout`")?;
            let output = fs::read(log)?;
            outcomes.insert((*first).clone(), Outcome::Failed);
            outcomes.extend(
                String::from_utf8_lossy(&output[parsed..])
                    .lines()
                    .filter_map(parse)
                    .filter(|(name, _)| rest.contains(&name)),
            );
            parsed = output.len();
        }
        Ok(outcomes)
    }
}

fn parse(line: &str) -> Option<(String, Outcome)> {
    let mut words = line.strip_prefix("--- ")?.split(' ');
    let outcome = match words.next()? {
        "PASS:" => Outcome::Passed,
        "SKIP:" => Outcome::Skipped,
        _ => Outcome::Failed,
    };
    Some((words.next()?.to_owned(), outcome))
}
