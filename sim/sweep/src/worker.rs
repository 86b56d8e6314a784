//! The main loop of a worker process, and its protocol.
//!
//! Standard input carries the [`Settings`] as one line of JSON, then one line per [`Job`]. When it
//! closes, the worker exits immediately.
//!
//! On standard output, each protocol line starts with `PROTOCOL_PREFIX`. Other lines come from the system
//! under test.
//!
//! | Line | Meaning |
//! |---|---|
//! | `start NUMBER SEED SCENARIO` | a run of the job is about to start, and its time limit with it |
//! | `news JSON` | the state, the costs and the host's files of a server's runs, every second and after each job |
//! | `log LENGTH` | followed by that many bytes: the next block of the job's event log |
//! | `done JSON` | the job's [`JobReport`](crate::job::JobReport) |
//! | `fail JSON` | a string that says why the job cannot be run |

use crate::pool::HarnessError;
use crate::scenario_source::SourceError;
use std::io::{BufRead, BufReader, BufWriter, Write};
use std::sync::mpsc;
use std::time::Duration;

use synod_core::watchdog;
use synod_scenario::plan::run_length;

use crate::invocation::Invocation;
use crate::job::execute;
use crate::lost_run::HUNG_STEP_PREFIX;
use crate::resource_usage::{own_cpu_time, own_peak_rss};
use crate::settings::{Job, Settings, Target};
use crate::source::PlanSource;
use crate::worker_news::News;
use crate::{memory_limit, scenario_source};

/// The prefix of a worker's protocol lines.
pub(crate) const PROTOCOL_PREFIX: &str = "synod-worker ";

/// A message from a worker to the coordinator.
#[derive(Clone, PartialEq, Debug)]
pub enum WorkerMessage {
    /// A run of a job is about to start.
    Start {
        /// The job's number.
        number: u64,
        /// The seed, or 0 for a reproducer that is given by its path.
        seed: u64,
        /// The scenario's name.
        scenario: String,
    },
    /// A job has finished.
    Done(Box<crate::job::JobReport>),
    /// The settings or the job are invalid, for this reason.
    Fail(String),
}

impl WorkerMessage {
    /// Parses a line of a worker's output. Returns `None` if it is not a protocol line.
    pub fn parse(line: &str) -> Option<Self> {
        let (word, rest) = line.strip_prefix(PROTOCOL_PREFIX)?.split_once(' ')?;
        match word {
            "start" => {
                let mut parts = rest.splitn(3, ' ');
                let number = parts.next()?.parse().ok()?;
                let seed = parts.next()?.parse().ok()?;
                Some(Self::Start {
                    number,
                    seed,
                    scenario: parts.next()?.to_owned(),
                })
            }
            "done" => serde_json::from_str(rest)
                .ok()
                .map(|report| Self::Done(Box::new(report))),
            "fail" => serde_json::from_str(rest).ok().map(Self::Fail),
            _ => None,
        }
    }
}

/// The message that ends a worker's run early. A line has it as a JSON string.
pub(crate) const CUT_SHORT: &str = "cut-short";

const LOG: &str = "log";

/// Returns the length of the block that follows this line of a worker's output, if it announces one.
pub(crate) fn parse_block_length(line: &str) -> Option<u64> {
    let length = line.strip_prefix(PROTOCOL_PREFIX)?.strip_prefix(LOG)?;
    length.trim_start().parse().ok()
}

const NEWS: &str = "news";

/// Parses the news in a line of a worker's output, if it has any.
pub(crate) fn parse_news(line: &str) -> Option<News> {
    serde_json::from_str(line.strip_prefix(PROTOCOL_PREFIX)?.strip_prefix(NEWS)?).ok()
}

fn send_news(invocation: &Invocation) {
    if let Some(runner) = invocation
        .runner()
        .filter(|_| invocation.platform().limits_own_steps)
    {
        // The lock keeps an older state from following a newer one.
        let _in_order = std::io::stdout().lock();
        let news = News {
            running: runner.running(),
            costs: runner.take_cpu_costs(),
            host_files: runner.take_host_files(),
        };
        send(NEWS, &json(&news));
    }
}

/// The environment variable that tells a worker that its first job killed the previous worker. The
/// worker then logs each replica step of that job, so that the fatal step can be reported.
pub(crate) const LOG_STEPS_ENV: &str = "SYNOD_WORKER_AFTER_A_DEATH";

/// Executes jobs until standard input closes. Returns the exit status.
///
/// With the coordinator's `weights` of the default suite, a short sweep loads only the scenarios that it runs.
pub fn work(weights: &[u32]) -> u8 {
    work_from(memory_limit::ADDRESS_SPACE_BYTES, |settings| {
        scenario_source::open_with_weights(settings, weights)
    })
}

/// As [`work`], with the source that `open` returns. `address_space` is the memory limit in bytes
/// for runs of standard length.
pub(crate) fn work_from(
    address_space: u64,
    open: impl FnOnce(&Settings) -> Result<Box<dyn PlanSource>, SourceError>,
) -> u8 {
    let own = Invocation::of_catalog();
    if own.platform().limits_own_steps {
        std::thread::spawn(move || {
            loop {
                std::thread::sleep(Duration::from_secs(1));
                send_news(&own);
            }
        });
    } else {
        std::thread::spawn(watch_for_hung_step);
    }
    let (sender, lines) = mpsc::sync_channel(64);
    std::thread::spawn(move || {
        for line in BufReader::new(std::io::stdin())
            .lines()
            .map_while(Result::ok)
        {
            if line.trim_matches('"') == CUT_SHORT {
                watchdog::interrupt_runs();
            } else if sender.send(line).is_err() {
                return;
            }
        }
        // The coordinator has finished or died.
        own.runner().inspect(|runner| runner.stop_idle_processes());
        std::process::exit(0);
    });
    let Ok(first) = lines.recv() else { return 0 };
    let opened = serde_json::from_str(&first).map_err(|error| error.to_string());
    let opened = opened.and_then(|(settings, local)| {
        let settings = Settings { local, ..settings };
        memory_limit::limit(run_length::memory_limit(address_space, settings.length));
        Ok((
            open(&settings).map_err(|error| error.to_string())?,
            settings,
        ))
    });
    let (mut source, settings) = match opened {
        Ok(opened) => opened,
        Err(reason) => {
            send("fail", &json(&reason));
            return 70;
        }
    };
    let mut jobs = 0_u32;
    watchdog::set_step_logging(std::env::var_os(LOG_STEPS_ENV).is_some());
    while let Ok(line) = lines.recv() {
        let item: Job = match serde_json::from_str(&line) {
            Ok(item) => item,
            Err(error) => {
                send(
                    "fail",
                    &json(&format!(
                        "a worker received the invalid job `{line}`: {error}"
                    )),
                );
                return 70;
            }
        };
        let seed = match item.target {
            Target::Mix(seed) | Target::Scenario(_, seed) => seed,
            Target::Repro(_) => 0,
        };
        let done = execute(source.as_mut(), &settings, &item, &|scenario| {
            send("start", &format!("{} {seed} {scenario}", item.number))
        });
        watchdog::set_step_logging(false);
        send_news(&own);
        match done {
            Ok(mut report) => {
                if jobs.is_multiple_of(16) {
                    report.rss = own_peak_rss();
                }
                jobs = jobs.wrapping_add(1);
                for block in report.event_log.blocks() {
                    send_with(LOG, &|out| {
                        writeln!(out, "{}", block.len()).and_then(|()| out.write_all(block))
                    });
                }
                // The history of a long run is too large for another copy.
                send_with("done", &|out| Ok(serde_json::to_writer(out, &report)?));
            }
            Err(HarnessError(reason)) => send("fail", &json(&reason)),
        }
    }
    0
}

/// The CPU time after which one replica step counts as hung. A normal step takes microseconds.
const STEP_MAX: Duration = Duration::from_secs(10);

/// Exits the process, with a message on standard error, if a replica step exceeds [`STEP_MAX`].
fn watch_for_hung_step() {
    let mut watched: Option<(watchdog::Step, Duration)> = None;
    while let Some(used) = own_cpu_time() {
        watched = match (watchdog::current_step(), watched) {
            (Some(step), Some((before, since))) if step.number == before.number => {
                if used.saturating_sub(since) >= STEP_MAX {
                    let watchdog::Step { node, event, .. } = step;
                    eprintln!(
                        "\n{HUNG_STEP_PREFIX}a step of {node} did not return: it hung at event #{event}"
                    );
                    std::process::exit(70);
                }
                Some((before, since))
            }
            (step, _) => step.map(|step| (step, used)),
        };
        std::thread::sleep(Duration::from_millis(500));
    }
}

fn json<T: serde::Serialize>(value: &T) -> String {
    serde_json::to_string(value).expect("the value serializes to JSON")
}

/// Writes one protocol line. The leading newline ends any partial line that the system under test
/// printed. Exits if the coordinator has closed the pipe.
fn send(word: &str, rest: &str) {
    send_with(word, &|out| out.write_all(rest.as_bytes()));
}

fn send_with(word: &str, write_rest: &dyn Fn(&mut dyn Write) -> std::io::Result<()>) {
    let mut out = BufWriter::new(std::io::stdout().lock());
    if write!(out, "\n{PROTOCOL_PREFIX}{word} ")
        .and_then(|()| write_rest(&mut out))
        .and_then(|()| writeln!(out))
        .and_then(|()| out.flush())
        .is_err()
    {
        std::process::exit(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::JobReport;
    use crate::lost_run;

    #[test]
    fn protocol_lines_are_parsed_and_other_output_is_ignored() {
        let start = WorkerMessage::Start {
            number: 3,
            seed: 9,
            scenario: "safety/a b".to_owned(),
        };
        let marked = |line: &str| WorkerMessage::parse(&format!("{PROTOCOL_PREFIX}{line}"));
        assert_eq!(marked("start 3 9 safety/a b"), Some(start));
        assert_eq!(WorkerMessage::parse("start 3 9 safety/a b"), None);
        let report = JobReport::new(
            3,
            lost_run::line("a", 9, synod_check::verdict::CRASH, "gone".to_owned()),
        );
        assert_eq!(
            marked(&format!("done {}", json(&report))),
            Some(WorkerMessage::Done(Box::new(report)))
        );
        assert_eq!(
            marked(r#"fail "no \"x\"""#),
            Some(WorkerMessage::Fail("no \"x\"".to_owned()))
        );
        for noise in [
            "",
            "hello",
            "start",
            "start x y z",
            "done {",
            "starting 1 2 3",
        ] {
            assert_eq!(marked(noise), None, "{noise}");
        }
    }
}
