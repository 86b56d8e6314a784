//! Test support: a [`PlanSource`] whose runs return scripted results, and helpers that sweep over it.
//!
//! The module is public only because the tests of `synod-cli` use it.

use crate::folder_error::FolderError;
use crate::scenario_source::SourceError;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use synod_adapter::ids::FaultNumber;
use synod_adapter::process::ProbeLevel;
use synod_adapter::time::{Instant, Span};
use synod_check::trace::event_log::{Line, LogDepth};
use synod_check::trace::tags::LineTags;
use synod_core::run::{Recording, RunOutcome, RunSpec};
use synod_core::world::counters::Milestone;
use synod_reports::line::ResultLine;
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::summary::{ResourceUsage, Summary};
use synod_scenario::fault::{Fault, ReplicaTarget};
use synod_scenario::plan::{Plan, TimedFault, samples};
use xxhash_rust::xxh3::xxh3_64;

use crate::batch::BatchRunner;
use crate::coordinator::{ExecutionOptions, ProgressListener, SweepResult, sweep};
use crate::merge;
use crate::outputs::{OutputFile, OutputFolder, OutputGuard};
use crate::pool::Executor;
use crate::result_folder::{ResultFolder, RunInfo, read_info};
use crate::results::results;
use crate::run_index::RunIndex;
use crate::seeds::Seeds;
use crate::settings::{Settings, Target};
use crate::source::{LoadedPlan, PlanSource, ReproMetadata, Selection};

/// The scripted behaviour of every run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Behaviour {
    /// Passes.
    Pass,
    /// Fails if the seed is a multiple of this number.
    FailEvery(u64),
    /// Fails if the seed is a multiple of this number, a bug is injected, the plan has its pause
    /// fault, and `agreement` is enabled. In seed 0 the bug does not trigger.
    BugFailsEvery(u64),
    /// As `BugFailsEvery`, but `ghost` must be enabled too.
    BugFailsTogether(u64),
    /// Panics.
    Panic,
    /// Returns a digest that depends on recording.
    DigestFollowsRecording,
    /// Returns a different digest and event log on every execution.
    FollowsChance,
    /// Returns a digest that depends on the instrumentation level.
    DigestFollowsProbe,
    /// Fails only when recorded, with an unchanged digest.
    VerdictFollowsRecording,
    /// Counts an extra fault when recorded.
    FaultsFollowRecording,
    /// Counts an extra audit when recorded.
    AuditsFollowRecording,
    /// Reports more coverage when instrumentation events are enabled.
    FactsFollowProbe,
}

/// A source with a scripted behaviour and a count of its executions.
pub struct ScriptedSource(Behaviour, u64);

impl ScriptedSource {
    /// Creates a source whose runs follow `behaviour`.
    pub const fn new(behaviour: Behaviour) -> Self {
        Self(behaviour, 0)
    }
}

/// A progress listener that ignores everything.
pub struct NullListener;

impl ProgressListener for NullListener {
    fn line(&mut self, _: &ResultLine) {}
    fn progress(&mut self, _: u64, _: u64) {}
}

/// Describes a sweep of `scenarios`, or of the default suite if that is empty.
pub fn info(scenarios: &[&str], Range { start, end }: Range<u64>) -> RunInfo {
    let names: Vec<String> = scenarios.iter().map(|&name| name.to_owned()).collect();
    let settings = Settings {
        scenarios: names.clone(),
        ..Settings::default()
    };
    let selection = Selection {
        names,
        ..Selection::default()
    };
    RunInfo::new(settings, Seeds { start, end }, selection)
}

/// Returns the options for a sweep with one worker that resumes after the results in `known`.
pub fn execution_options<'a>(
    info: &RunInfo,
    interrupted: &'a AtomicBool,
    known: Vec<ResultLine>,
) -> ExecutionOptions<'a> {
    let place = |line: &ResultLine| {
        RunIndex::of(info)
            .index_of(line)
            .expect("the run belongs to the sweep")
    };
    let known: BTreeMap<u64, ResultLine> =
        known.into_iter().map(|line| (place(&line), line)).collect();
    ExecutionOptions {
        jobs: 1,
        time: None,
        hang_after: Duration::from_secs(9),
        interrupted,
        known: known.keys().copied().collect(),
        results: Box::new(known.into_iter().map(Ok)),
        known_cost: ResourceUsage::default(),
    }
}

/// Returns an executor in this process, whose runs follow `behaviour`.
pub fn executor(behaviour: Behaviour) -> Executor<'static> {
    Executor::Here(Box::leak(Box::new(ScriptedSource::new(behaviour))))
}

/// Returns a runner with one worker, whose runs follow `behaviour`.
pub fn batch_runner(behaviour: Behaviour, halt: &AtomicBool) -> BatchRunner<'_> {
    BatchRunner {
        jobs: 1,
        hang_after: Duration::from_secs(9),
        halt,
        known: &[],
        place: Box::new(move |_| Ok(executor(behaviour))),
    }
}

/// Creates the result folder at `path`.
pub fn create_folder(path: &Path, info: &RunInfo) -> ResultFolder {
    ResultFolder::create(OutputFolder::new(path), info).expect("the write succeeds")
}

/// Returns `path` as an output of a command without inputs.
pub fn output_file(path: &Path) -> OutputFile {
    let mut guard = OutputGuard::without_engine([]);
    guard.file("--out", path).expect("the file is writable")
}

/// Merges the folders `shards` into `out`.
pub fn merge(shards: &[PathBuf], out: &Path) -> Result<(RunInfo, Summary), merge::Error> {
    let shards =
        merge::ShardSet::read(shards).map_err(|error| merge::Error::Input(error.to_string()))?;
    shards.merge_into(OutputFolder::new(out))
}

/// Runs a sweep in this process and writes its results to `path`.
pub fn sweep_into(
    path: &Path,
    info: &RunInfo,
    behaviour: Behaviour,
    known: Vec<ResultLine>,
) -> SweepResult {
    let mut folder = create_folder(path, info);
    let interrupted = AtomicBool::new(false);
    sweep(
        info,
        execution_options(info, &interrupted, known),
        &mut Executor::Here(&mut ScriptedSource::new(behaviour)),
        &mut folder,
        &mut NullListener,
    )
}

/// Reads all results of the folder at `path`.
pub fn read_results(path: &Path) -> Result<Vec<ResultLine>, FolderError> {
    let info = read_info(path)?;
    let lines = results(path, &info)?;
    lines.map(|line| line.map(|(_, line)| line)).collect()
}

/// Returns a plan without clients or faults.
pub fn plan(scenario: &str, seed: u64) -> Plan {
    let mut plan = samples::idle(scenario, seed, 3);
    (plan.clocks, plan.workload.keys) = (Vec::new(), 1);
    (plan.workload.attempt_timeout, plan.workload.patience) = (Span(1), Span(1));
    (plan.heal.progress_within, plan.heal.first_answer_within) = (Span(1), Span(1));
    (plan.heal.at, plan.end.time, plan.end.events) = (Instant(1), Instant(1), 1);
    plan
}

impl PlanSource for ScriptedSource {
    fn scenario(&mut self, target: &Target) -> Result<String, SourceError> {
        match target {
            Target::Mix(seed) => Ok(format!("smoke/mix-{}", seed % 3)),
            Target::Scenario(name, _) => Ok(name.clone()),
            Target::Repro(path) => Err(SourceError::NotAReproducer(path.clone())),
        }
    }

    fn load_plan(&mut self, target: &Target) -> Result<LoadedPlan, SourceError> {
        let scenario = self.scenario(target)?;
        let (Target::Mix(seed) | Target::Scenario(_, seed)) = target else {
            return Err(SourceError::NotSelected(scenario));
        };
        let mut plan = plan(&scenario, *seed);
        if matches!(
            self.0,
            Behaviour::BugFailsEvery(_) | Behaviour::BugFailsTogether(_)
        ) {
            let fault = Fault::on("pause", ReplicaTarget::All);
            plan.nemesis.push(TimedFault {
                number: FaultNumber(1),
                at: Instant(0),
                hold: Span(1),
                fault,
            });
        }
        Ok(LoadedPlan {
            plan,
            subject: None,
            origin: None,
        })
    }

    fn write_reproducer(&self, plan: &Plan, origin: &ReproMetadata) -> String {
        format!("# {} {} {}\n", plan.scenario, plan.seed, origin.digest)
    }

    fn run_plan(&mut self, spec: &RunSpec) -> RunOutcome {
        let seed = spec.plan.seed;
        self.1 += 1;
        let noise = match self.0 {
            Behaviour::FollowsChance => self.1,
            Behaviour::Panic => panic!("seed {seed} is unlucky"),
            Behaviour::DigestFollowsRecording => u64::from(spec.record != Recording::Nothing),
            Behaviour::DigestFollowsProbe => u64::from(spec.probe == ProbeLevel::Full),
            _ => 0,
        };
        let recorded = spec.record != Recording::Nothing;
        let follows = |behaviour| recorded && self.0 == behaviour;
        let fails = match self.0 {
            Behaviour::FailEvery(every) => seed.is_multiple_of(every),
            Behaviour::BugFailsEvery(every) | Behaviour::BugFailsTogether(every) => {
                let paused = spec.plan.faults().next().is_some();
                let alone = self.0 == Behaviour::BugFailsEvery(every);
                spec.bug.is_some()
                    && paused
                    && spec.check_filter.is_enabled("agreement")
                    && (alone || spec.check_filter.is_enabled("ghost"))
                    && seed.is_multiple_of(every)
            }
            _ => follows(Behaviour::VerdictFollowsRecording),
        };
        let facts = u64::from(self.0 == Behaviour::FactsFollowProbe && spec.probe.emits_facts());
        let once = |name: &str, times: u64| {
            (0..times.min(1))
                .map(|_| (name.to_owned(), times))
                .collect()
        };
        let mut record = RunRecord {
            digest: format!(
                "{:016x}",
                xxh3_64(&[seed, noise].map(u64::to_le_bytes).concat())
            ),
            events: seed,
            messages_delivered: seed,
            virtual_seconds: 0.25,
            client_operations: 1,
            audits: u64::from(follows(Behaviour::AuditsFollowRecording)),
            accounted_bytes: 1 + facts,
            faults: once("kill", follows(Behaviour::FaultsFollowRecording).into()),
            milestones: once(Milestone::TornTailCut.name(), facts),
            checks: once("agreement", 1 + facts),
            cells: BTreeMap::from([(
                "chaos".to_owned(),
                BTreeMap::from([(
                    "accept".to_owned(),
                    ["", "l"][usize::from(seed > 5)].to_owned(),
                )]),
            )]),
            states: vec![
                7,
                u32::try_from(seed % 5 + 9 * facts).expect("the number is small"),
            ],
            bug: spec.bug.is_some().then_some((1, u64::from(seed > 0))),
            ..RunRecord::blank(&spec.plan.scenario, seed, Verdict::Pass)
        };
        if fails {
            record.fail(
                Verdict::Safety,
                "agreement",
                &format!("slot {seed}: two values"),
            );
        }
        let history = recorded.then(|| "{}\n".to_owned());
        RunOutcome {
            history,
            event_log: if recorded {
                [Line {
                    depth: LogDepth::Story,
                    time: Instant(0),
                    number: 0,
                    about: LineTags::default(),
                    state: None,
                    text: match self.0 {
                        Behaviour::FollowsChance => format!("run {} begins", self.1),
                        _ => "start".to_owned(),
                    },
                }]
                .into_iter()
                .collect()
            } else {
                Default::default()
            },
            ..RunOutcome::of(record)
        }
    }
}
