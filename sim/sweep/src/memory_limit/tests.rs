//! Tests that a run that allocates without bound is reported as lost, in the same way for any
//! number of workers, and that other runs are unaffected.

use crate::scenario_source::SourceError;
use std::ops::ControlFlow;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use synod_adapter::ids::Node;
use synod_adapter::internal::test_methods;
use synod_adapter::process::{Input, Now, Output, Process, Setup, Subject};
use synod_builtin::primary_copy::PrimaryCopy;
use synod_core::run::{RunOutcome, RunSpec, run_with_checker};
use synod_reports::fingerprint::normalise;
use synod_scenario::plan::{Plan, samples};

use crate::pool::{Executor, WorkerPool};
use crate::settings::{Job, Settings, Target};
use crate::source::{LoadedPlan, PlanSource, ReproMetadata};
use crate::worker::work_from;

/// The way in which a replica leaks memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Leak {
    /// No leak.
    None,
    /// Allocates without bound on the first client request.
    AtOnce,
    /// Leaks in every step, and reports the bytes in `accounted_bytes`.
    Accounted,
    /// Leaks in every step without reporting it.
    Unaccounted,
}

/// [`PrimaryCopy`] with a memory leak.
struct LeakySubject(Leak);

static LEAKY_SUBJECTS: [(&str, LeakySubject); 4] = [
    ("no-leak", LeakySubject(Leak::None)),
    ("at-once", LeakySubject(Leak::AtOnce)),
    ("accounted", LeakySubject(Leak::Accounted)),
    ("unaccounted", LeakySubject(Leak::Unaccounted)),
];

impl Subject for LeakySubject {
    test_methods!(PrimaryCopy => format, dialect);
    test_methods! { name = "leaky" }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Replica {
            inner: PrimaryCopy.make(setup, node),
            leak: self.0,
            leaked: Vec::new(),
        })
    }
}

struct Replica {
    inner: Box<dyn Process>,
    leak: Leak,
    leaked: Vec<Vec<u8>>,
}

impl Replica {
    fn allocate(&mut self, bytes: usize) {
        self.leaked.push(Vec::with_capacity(bytes));
    }
}

impl Process for Replica {
    test_methods!(self.inner => deadline);
    test_methods! { fork = None }

    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        match self.leak {
            Leak::None => {}
            Leak::AtOnce if matches!(input, Input::Request { .. }) => loop {
                self.allocate(16 << 20);
            },
            Leak::AtOnce => {}
            Leak::Accounted => self.allocate(256 << 10),
            Leak::Unaccounted => self.allocate(8 << 20),
        }
        self.inner.step(now, input, out);
    }

    fn accounted_bytes(&self) -> u64 {
        let held = self.leaked.iter().map(|leaked| leaked.capacity() as u64);
        if self.leak == Leak::Accounted {
            held.sum()
        } else {
            0
        }
    }
}

/// A source whose scenario names select the kind of leak.
struct LeakySource;

impl PlanSource for LeakySource {
    fn scenario(&mut self, target: &Target) -> Result<String, SourceError> {
        match target {
            Target::Scenario(name, _) => Ok(name.clone()),
            other => Err(SourceError::NotSelected(format!("{other:?}"))),
        }
    }

    fn load_plan(&mut self, target: &Target) -> Result<LoadedPlan, SourceError> {
        Ok(LoadedPlan {
            plan: Plan {
                scenario: self.scenario(target)?,
                ..samples::plan(3)
            },
            subject: None,
            origin: None,
        })
    }

    fn write_reproducer(&self, plan: &Plan, _: &ReproMetadata) -> String {
        plan.scenario.clone()
    }

    fn run_plan(&mut self, spec: &RunSpec) -> RunOutcome {
        let (_, subject) = LEAKY_SUBJECTS
            .iter()
            .find(|(name, _)| *name == spec.plan.scenario)
            .expect("the scenario names a leak");
        run_with_checker(&spec.with_subject(subject), ())
    }
}

/// The argument that makes the test binary act as a worker.
const AS_A_WORKER: &str = "as-a-worker";

#[test]
#[ignore = "the worker process of the test below"]
fn worker() {
    if std::env::args().any(|word| word == AS_A_WORKER) {
        let status = work_from(1 << 30, |_| Ok(Box::new(LeakySource)));
        std::process::exit(status.into());
    }
}

/// Returns the number of each run, with its scenario, verdict, check and message.
fn work(jobs: usize, runs: &[&str]) -> Vec<(u64, String)> {
    let program = std::env::current_exe().expect("the test binary has a path");
    let arguments = [
        "--ignored",
        "--exact",
        "--nocapture",
        "memory_limit::tests::worker",
        AS_A_WORKER,
    ];
    let mut place = Executor::Children(program, arguments.map(str::to_owned).to_vec());
    let (settings, halt) = (Settings::default(), AtomicBool::new(false));
    let pool = WorkerPool {
        settings: &settings,
        jobs,
        hang_after: Duration::from_secs(60),
        until: None,
        halt: &halt,
    };
    let mut items = (0..)
        .zip(runs)
        .map(|(number, &name)| Job::line(number, Target::Scenario(name.to_owned(), 1)));
    let mut reports = Vec::new();
    pool.work(&mut place, &mut || items.next(), &mut |report| {
        let record = report.line.record;
        reports.push((
            report.number,
            format!(
                "{} {} {}: {}",
                record.scenario,
                record.verdict.name(),
                record.check.unwrap_or_default(),
                record.message.unwrap_or_default()
            ),
        ));
        ControlFlow::Continue(())
    })
    .expect("the harness does not fail");
    reports.sort();
    reports
}

#[test]
fn unbounded_allocation_loses_only_its_own_run() {
    let runs = ["no-leak", "at-once", "accounted", "unaccounted", "no-leak"];
    // Normalize the numbers: the failing step depends on the worker's other allocations.
    let ends = |workers| -> Vec<String> {
        let reports = work(workers, &runs);
        reports.iter().map(|(_, end)| normalise(end)).collect()
    };
    let refused = "the worker exceeded its address space limit in a step of r#, at ##";
    let alone = ends(1);
    assert_eq!(
        alone,
        [
            "no-leak pass :",
            &format!("at-once lost out-of-memory: {refused}"),
            "accounted lost out-of-memory: the run exceeded its memory limit of # MiB before \
             event ##; r# uses the most, # MiB",
            &format!("unaccounted lost out-of-memory: {refused}"),
            "no-leak pass :",
        ]
    );
    assert_eq!(ends(2), alone);
}
