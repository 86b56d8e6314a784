//! Runs a scenario's plan against real `synod-kv` processes on loopback, and in the simulator.
//!
//! | module | job |
//! |---|---|
//! | [`run`] | the phases of a real run |
//! | [`script`], [`faults`] | the plan's steps and faults, and [`support`] names those that cannot be done |
//! | [`machines`], [`disks`], [`proxy`] | processes, their file systems and their links |
//! | [`monitor`], [`operator`] | the nodes' status, and membership changes |
//! | [`clients`] | the workload and its history |
//! | [`report`] | the verdict, and the comparison with the simulated run |

mod clients;
mod disks;
mod faults;
mod machines;
mod monitor;
mod operator;
mod proxy;
mod report;
mod run;
mod script;
mod support;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Parser;
use machines::Server;
use report::Report;
use synod_builtin as _;
use synod_engine::bugs::Bug;
use synod_scenario::library;
use synod_scenario::plan::Plan;
use synod_scenario::plan::draw::draw;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Run scenarios against real synod-kv processes on loopback, and compare with the simulator
#[derive(Parser)]
#[command(
    name = "synod-real",
    version,
    after_help = "Exit status: 0 if every real run passed, 1 if one failed, 2 for an \
    error, and 3 if a run was undecided or, with --strict, incomplete."
)]
struct Arguments {
    /// Scenario files or folders, or names below ./scenarios
    #[arg(required = true, value_name = "SCENARIO")]
    scenarios: Vec<String>,
    /// The seed that draws each plan. The timing of a real run still varies
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Override a key of the scenarios (repeatable)
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// The server [default: synod-kv in this program's folder]
    #[arg(long, value_name = "PATH")]
    server: Option<PathBuf>,
    /// Run a server with this injected bug; `synod bugs` lists them
    #[arg(long, conflicts_with = "server", value_name = "NAME")]
    bug: Option<String>,
    /// The folder below which each run gets a new folder for its logs, data and history
    #[arg(long, default_value = "target/synod-real", value_name = "DIR")]
    out: PathBuf,
    /// Do not pass if a fault or a step was left out
    #[arg(long)]
    strict: bool,
    /// The output format
    #[arg(long, default_value = "human", value_parser = ["human", "json"])]
    format: String,
}

fn main() -> ExitCode {
    match Arguments::parse().run() {
        Ok(status) => ExitCode::from(status),
        Err(error) => {
            eprintln!("error: {}", error.to_string().trim_start_matches("error: "));
            ExitCode::from(2)
        }
    }
}

impl Arguments {
    fn run(&self) -> Result<u8> {
        let (server, plans) = (self.server()?, self.plans()?);
        let fills_disks = |plan: &Plan| plan.faults().any(|fault| fault.kind() == "disk-full");
        if plans.iter().any(fills_disks) {
            disks::enter_mount_namespace();
        }
        let mut statuses = Vec::new();
        for plan in &plans {
            let folder = new_folder(&self.out, plan)?;
            let real = run::run(plan, &server, &folder, fills_disks(plan))?;
            let report = Report::new(plan, self.bug.as_deref(), real, &folder)?;
            match self.format.as_str() {
                "json" => println!("{}", serde_json::to_string(&report)?),
                _ => println!("{report}"),
            }
            statuses.push(report.exit_status(self.strict));
        }
        Ok(statuses
            .into_iter()
            .filter(|status| *status > 0)
            .min()
            .unwrap_or(0))
    }

    fn plans(&self) -> Result<Vec<Plan>> {
        let (names, mut plans) = (synod_core::known_names::names(), Vec::new());
        for argument in &self.scenarios {
            for loaded in library::resolve(argument, &self.set, &names)? {
                let scenario = loaded.scenario;
                if let Some(subject) = scenario
                    .subject
                    .as_deref()
                    .filter(|it| !["synod", "forwarding"].contains(it))
                {
                    return Err(
                        format!("{} is written for the engine `{subject}`", scenario.name).into(),
                    );
                }
                plans.push(draw(&scenario, self.seed));
            }
        }
        Ok(plans)
    }

    fn server(&self) -> Result<Server> {
        if let Some(name) = self
            .bug
            .as_deref()
            .filter(|name| Bug::named(name).is_none())
        {
            return Err(format!("there is no bug named `{name}`; `synod bugs` lists them").into());
        }
        let sibling = if self.bug.is_some() {
            "synod-kv-injected"
        } else {
            "synod-kv"
        };
        let program = self
            .server
            .clone()
            .unwrap_or(std::env::current_exe()?.with_file_name(sibling));
        if !program.is_file() {
            let hint = "build it with `cargo build -p synod-kv -p synod-real`, or pass --server";
            return Err(format!("the server {} does not exist; {hint}", program.display()).into());
        }
        Ok(Server {
            program: program.canonicalize()?,
            bug: self.bug.clone(),
        })
    }
}

fn new_folder(out: &Path, plan: &Plan) -> Result<PathBuf> {
    let prefix = format!(
        "{}-{}-",
        plan.scenario
            .replace(|it: char| !it.is_ascii_alphanumeric(), "-"),
        plan.seed
    );
    let created = std::fs::create_dir_all(out)
        .and_then(|()| tempfile::Builder::new().prefix(&prefix).tempdir_in(out));
    Ok(created
        .map_err(|error| format!("cannot create a folder in {}: {error}", out.display()))?
        .keep())
}
