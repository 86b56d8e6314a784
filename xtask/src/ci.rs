//! `ci`: the checks that a change must pass. It installs no system package; `.ci/run` does that.
//!
//! The default steps reuse the build of `cargo test --workspace`. `--full` adds the long sweeps and
//! the steps that need a build of their own.

mod long_tests;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::thread;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};

use crate::cargo::{self, DevBuild};
use crate::cross_toolchain::CrossToolchain;
use crate::subjects;
use crate::workspace::{files_below, path_context};

/// The folder for each step's log and sweep results.
const OUT: &str = "target/ci";

/// The recorded cost of a client operation, one line per commit.
const COMMITTED_COSTS: &str = "sim/tests/costs.jsonl";

/// The copy of [`COMMITTED_COSTS`] to which the cost sweep appends, so that the tree stays clean.
const COSTS: &str = "target/costs.jsonl";

/// Injected bugs of several components that a short hunt must detect.
const HUNTED_BUGS: &str =
    "accept-below-promise promise-before-fsync accepted-before-fsync torn-tail-not-truncated";

/// The cargo arguments that lint every target of a workspace.
const CLIPPY: &str = "clippy --quiet --locked --workspace --all-targets -- --deny warnings";

/// The cargo arguments that run the tests whose names follow. With `--test NAME` in place of
/// `--tests`, cargo would compile the optimised crates again.
const NAMED_TESTS: &str = "test --workspace --tests --no-fail-fast --";

/// The modules of the tests that take a sample of their cases unless `ALL_CASES` is set.
const SAMPLED_TESTS: &str = "world::tests log::tests checker::tests";

/// The number of steps that run at once. Sweeps and builds use every core, so a second step is only
/// needed to fill the time in which the first is single-threaded.
const CONCURRENT_STEPS: usize = 2;

/// The arguments of `ci`.
#[derive(clap::Args)]
pub struct Arguments {
    /// Add the long tests and sweeps, the crash points, a release build and the API and installation checks
    #[arg(long)]
    full: bool,
    /// Skip `cargo test --workspace`, for a caller that runs it itself
    #[arg(long)]
    without_tests: bool,
    /// Skip this step; can be repeated
    #[arg(long, value_name = "STEP")]
    skip: Vec<String>,
}

/// A named sequence of commands that must all succeed.
struct Step {
    name: String,
    commands: Vec<Command>,
}

impl Step {
    /// Creates a step that runs `program` with the space-separated `arguments`.
    fn new(name: &str, program: Command, arguments: &str) -> Self {
        Self {
            name: name.to_owned(),
            commands: vec![with_arguments(program, arguments)],
        }
    }

    /// Runs the step and prints its result, with its log if it failed. Returns whether it passed.
    ///
    /// The warnings of a passing step are printed too, because they name the checks that did not run.
    fn run(&mut self) -> bool {
        let log = Path::new(OUT).join(format!("{}.log", self.name));
        let started = Instant::now();
        let result = self.run_commands(&log);
        let (name, seconds) = (&self.name, started.elapsed().as_secs_f64());
        let output = fs::read(&log).unwrap_or_default();
        let output = String::from_utf8_lossy(&output);
        match &result {
            Ok(()) => {
                let lines = output.split_inclusive('\n');
                let warnings: String = lines.filter(|line| line.starts_with("warning:")).collect();
                println!("{warnings}== {name}: ok in {seconds:.1} s");
            }
            Err(error) => println!("{output}{error:#}\n== {name}: FAILED in {seconds:.1} s"),
        }
        result.is_ok()
    }

    fn run_commands(&mut self, log: &Path) -> Result<()> {
        let file = File::create(log).with_context(path_context(log))?;
        let output = || file.try_clone().with_context(path_context(log));
        for command in &mut self.commands {
            command.stdin(Stdio::null());
            let status = command.stdout(output()?).stderr(output()?).status();
            let status = status.with_context(|| format!("cannot start {command:?}"))?;
            ensure!(status.success(), "{command:?} failed with {status}");
        }
        Ok(())
    }
}

fn with_arguments(mut command: Command, arguments: &str) -> Command {
    command.args(arguments.split(' '));
    command
}

/// Runs every step, even after a failure, and returns an error that names the failed steps.
pub fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let build = DevBuild::new()?;
    let mut concurrent = default_steps(root, &build)?;
    if arguments.full {
        concurrent.extend(full_steps(&build));
    }
    concurrent.splice(..0, platforms_step(&build, arguments.full));
    // The first step may replace `synod`, and the others have wall-clock timeouts.
    let mut exclusive = vec![
        xtask_step(&build, "check-shared-build"),
        Step::new("tests", cargo::command(), "test --workspace"),
        xtask_step(&build, "browser"),
    ];
    if arguments.full {
        let names = long_tests::names(root)?.join(" ");
        let arguments = format!("{NAMED_TESTS} --ignored {names}");
        exclusive.push(Step::new("long-tests", cargo::command(), &arguments));
    }

    let all = concurrent.iter().chain(&exclusive);
    let names: Vec<&str> = all.map(|step| step.name.as_str()).collect();
    let mut skipped: Vec<&str> = arguments.skip.iter().map(String::as_str).collect();
    if let Some(unknown) = skipped.iter().find(|name| !names.contains(name)) {
        let names = names.join(", ");
        bail!("unknown step `{unknown}`; the steps are {names}");
    }
    skipped.extend(arguments.without_tests.then_some("tests"));
    for steps in [&mut concurrent, &mut exclusive] {
        steps.retain(|step| !skipped.contains(&step.name.as_str()));
    }

    fs::create_dir_all(OUT).context(OUT)?;
    fs::copy(COMMITTED_COSTS, COSTS).context(COMMITTED_COSTS)?;
    let mut failed = run_steps(concurrent, CONCURRENT_STEPS);
    failed.extend(run_steps(exclusive, 1));
    if failed.is_empty() {
        Ok(())
    } else {
        bail!("failed: {}; logs are in {OUT}", failed.join(", "))
    }
}

/// Starts `steps` in order on `threads` threads, and returns the names of those that failed.
fn run_steps(steps: Vec<Step>, threads: usize) -> Vec<String> {
    let queue = Mutex::new(steps.into_iter());
    let next = || {
        queue
            .lock()
            .expect("no thread panics under the lock")
            .next()
    };
    let work = || -> Vec<String> {
        let steps = std::iter::from_fn(next);
        steps
            .filter_map(|mut step| (!step.run()).then_some(step.name))
            .collect()
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .flat_map(|worker| {
                worker
                    .join()
                    .expect("steps report errors without panicking")
            })
            .collect()
    })
}

fn default_steps(root: &Path, build: &DevBuild) -> Result<Vec<Step>> {
    // Without `--synod`, these tasks would wait for the lock that clippy holds on the build folder.
    let findings = |name| {
        let mut step = xtask_step(build, name);
        step.commands[0].arg("--synod").arg(&build.synod);
        step
    };
    let hunt = format!("hunt --no-progress --until-found --runs 2000 {HUNTED_BUGS}");
    Ok(vec![
        rustfmt_step(root)?,
        xtask_step(build, "tidy"),
        Step::new(
            "clippy",
            cargo::command(),
            &CLIPPY.replace("--all-targets", "--all-targets --all-features"),
        ),
        standalone_clippy_step(root)?,
        // No test or example uses these seeds.
        synod_step(
            build,
            "smoke-sweep",
            "sweep --seeds 301000..301200 --verify-determinism 5%",
        ),
        // This includes the scenarios that the default suite leaves out.
        synod_step(
            build,
            "library",
            "sweep --set weight=1 --seeds 302000..302250",
        ),
        findings("check-isolation"),
        findings("published-bugs"),
        Step::new("hunt", Command::new(&build.synod), &hunt),
        synod_step(build, "negative", "sweep scenarios/negative --seeds 0..200"),
        synod_step(build, "regressions", "sweep scenarios/regressions"),
        synod_step(build, "client", "sweep scenarios/client --seeds 0..200"),
    ])
}

fn full_steps(build: &DevBuild) -> Vec<Step> {
    let xtask = |name| xtask_step(build, name);
    // Costs are compared only between sweeps of the same seeds.
    let costs = format!("sweep --seeds 300000..301000 --verify-determinism 5% --track {COSTS}");
    let mut rustdoc = cargo::command();
    rustdoc.env("RUSTDOCFLAGS", "--deny warnings");
    let mut all_cases = with_arguments(cargo::command(), NAMED_TESTS);
    all_cases.env("ALL_CASES", "1");
    vec![
        Step::new("all-cases", all_cases, SAMPLED_TESTS),
        synod_step(build, "cost-sweep", &costs),
        synod_step(build, "crash-points", "crash-points"),
        synod_step(
            build,
            "crash-points-snapshots",
            "crash-points storage/crash-points-snapshots",
        ),
        synod_step(build, "crash-points-pmem", "crash-points pmem/crash-points"),
        xtask("compare-profiles"),
        xtask("harness-template"),
        xtask("instructions"),
        xtask("check-install"),
        Step::new(
            "wasi",
            cargo::command(),
            "test --quiet --manifest-path sim/wasi/Cargo.toml",
        ),
        Step::new("rustdoc", rustdoc, "doc --quiet --workspace --no-deps"),
    ]
}

/// Returns the step that compiles for other platforms, or none if this machine cannot run it.
fn platforms_step(build: &DevBuild, is_full: bool) -> Option<Step> {
    if !CrossToolchain::is_available() {
        println!("== platforms: skipped, because it needs Linux on x86-64");
        return None;
    }
    // These tasks install the same toolchain, so they must not run at once.
    let mut step = Step::new("platforms", Command::new(&build.xtask), "check-platforms");
    if is_full {
        step.commands
            .extend(xtask_step(build, "compare-arm").commands);
    }
    Some(step)
}

/// Returns a step that runs the task `name` of `xtask`.
fn xtask_step(build: &DevBuild, name: &str) -> Step {
    Step::new(name, Command::new(&build.xtask), name)
}

/// Returns a step that runs `synod` with an output folder of its own.
fn synod_step(build: &DevBuild, name: &str, arguments: &str) -> Step {
    let arguments = format!("{arguments} --no-progress --out {OUT}/{name}");
    Step::new(name, Command::new(&build.synod), &arguments)
}

/// Returns a step that checks the workspace, the standalone packages and the harness template.
fn rustfmt_step(root: &Path) -> Result<Step> {
    let mut step = Step::new("rustfmt", cargo::command(), "fmt --all --check");
    for package in standalone_packages(root)? {
        let mut cargo = with_arguments(cargo::command(), "fmt --check");
        cargo.current_dir(package);
        step.commands.push(cargo);
    }
    let mut rustfmt = with_arguments(Command::new("rustfmt"), "--check --edition 2024");
    // `cargo fmt` does not find modules that a macro declares, as it does the fault kinds.
    for folder in ["sim/cli/template", "sim/scenario/src/kinds"] {
        rustfmt.args(files_below(&root.join(folder), "rs")?);
    }
    step.commands.push(rustfmt);
    Ok(step)
}

/// Returns a step that lints the packages that the workspace excludes.
fn standalone_clippy_step(root: &Path) -> Result<Step> {
    let clippy = |package| {
        let mut cargo = with_arguments(cargo::command(), CLIPPY);
        cargo
            .current_dir(package)
            .env("CARGO_TARGET_DIR", root.join("target/subjects"))
            // Clippy links nothing, so libFuzzer's C++ sources need not be compiled.
            .env("CUSTOM_LIBFUZZER_PATH", "unused/libfuzzer.a");
        cargo
    };
    Ok(Step {
        name: "clippy-standalone".to_owned(),
        commands: standalone_packages(root)?.into_iter().map(clippy).collect(),
    })
}

/// Returns the folders of the packages that the workspace excludes.
fn standalone_packages(root: &Path) -> Result<Vec<PathBuf>> {
    let adapters = subjects::select(root, "Cargo.toml", &[])?.into_iter();
    let adapters = adapters.map(|name| root.join(subjects::FOLDER).join(name));
    Ok(adapters
        .chain([root.join("sim/fuzz"), root.join("sim/wasi")])
        .collect())
}
