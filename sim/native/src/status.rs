//! Keeps the latest signs of life of each run, so that another thread can say what a slow run is doing.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a status is for the user, and no run can read it"
)]

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Display, Formatter};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use synod_adapter::internal::{Activity, RunStatus};
use synod_adapter::{Node, Span};

use crate::cpu_costs;

/// The most lines of one kind, and the most characters of each.
const LINES_MAX: usize = 4;
const CHARACTERS_MAX: usize = 200;
/// A program is listed once a run has started it this often. A script that polls then stands out.
const FREQUENT_STARTS: u64 = 20;

type Shared = Arc<Mutex<Status>>;

static RUNS: Mutex<Vec<Weak<Mutex<Status>>>> = Mutex::new(Vec::new());

thread_local! {
    static CURRENT: RefCell<Option<Shared>> = const { RefCell::new(None) };
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The last distinct lines of some kind.
#[derive(Default)]
struct LastLines(VecDeque<String>);

impl LastLines {
    fn push(&mut self, line: impl Display) {
        let line = format!("{:.CHARACTERS_MAX$}", line.to_string());
        self.0.retain(|earlier| *earlier != line);
        self.0.push_back(line);
        self.0.drain(..self.0.len().saturating_sub(LINES_MAX));
    }

    fn show(&self, f: &mut Formatter<'_>, title: impl Display) -> fmt::Result {
        if !self.0.is_empty() {
            write!(f, "\n  {title}:")?;
        }
        self.0.iter().try_for_each(|line| write!(f, "\n    {line}"))
    }
}

struct Status {
    name: String,
    started: Instant,
    activity: Activity,
    now: Span,
    /// The replica that takes a step, or is set up.
    node: Node,
    logs: BTreeMap<Node, LastLines>,
    refusals: LastLines,
    gaps: LastLines,
    starts: BTreeMap<String, u64>,
    spinning: Duration,
}

impl Display for Status {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let phase = match self.activity {
            Activity::Setup => "its `init` or its `setup`",
            Activity::Startup => "the startup of its cluster",
            Activity::Faults => "its fault phase",
            Activity::Healed => "its healed phase",
            Activity::Audit => "an audit",
        };
        write!(f, "in {phase}, at {:#} of simulated time", self.now)?;
        for (node, lines) in &self.logs {
            lines.show(f, format_args!("the last lines of {node}"))?;
        }
        self.refusals
            .show(f, "the last refused requests of clients")?;
        self.gaps.show(f, "the last refused requests of programs")?;
        let mut starts = Vec::from_iter(self.starts.iter().filter(|it| *it.1 >= FREQUENT_STARTS));
        starts.sort_by_key(|(_, count)| Reverse(**count));
        let starts = starts.iter().take(LINES_MAX);
        let starts = Vec::from_iter(starts.map(|(name, count)| format!("{name} {count} times")));
        if !starts.is_empty() {
            write!(f, "\n  started most often: {}", starts.join(", "))?;
        }
        if !self.spinning.is_zero() {
            let seconds = self.spinning.as_secs();
            write!(
                f,
                "\n  spin loops have taken {seconds} s; a lower --step-timeout shortens that"
            )?;
        }
        Ok(())
    }
}

/// Lists a run of this thread until it is dropped.
pub(crate) struct Watch(());

impl Watch {
    pub fn begin(name: String) -> Self {
        let status = Arc::new(Mutex::new(Status {
            name,
            started: Instant::now(),
            activity: Activity::Setup,
            now: Span(0),
            node: Node(0),
            logs: BTreeMap::new(),
            refusals: LastLines::default(),
            gaps: LastLines::default(),
            starts: BTreeMap::new(),
            spinning: Duration::ZERO,
        }));
        let mut runs = lock(&RUNS);
        runs.retain(|run| run.strong_count() > 0);
        runs.push(Arc::downgrade(&status));
        CURRENT.set(Some(status));
        cpu_costs::begin_run();
        Self(())
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        cpu_costs::settle_own_time();
        CURRENT.take();
    }
}

fn with_current<T>(act: impl FnOnce(&mut Status) -> T) -> Option<T> {
    CURRENT.with_borrow(|current| Some(act(&mut lock(current.as_ref()?))))
}

/// Describes the runs of all threads.
pub fn running() -> Vec<RunStatus> {
    let describe = |shared: Shared| {
        let status = lock(&shared);
        RunStatus {
            name: status.name.clone(),
            elapsed: status.started.elapsed(),
            text: status.to_string(),
        }
    };
    lock(&RUNS)
        .iter()
        .filter_map(Weak::upgrade)
        .map(describe)
        .collect()
}

/// Describes the run of this thread, unless no replica has started.
pub(crate) fn of_this_thread() -> Option<String> {
    with_current(|it| (it.activity != Activity::Setup).then(|| it.to_string()))?
}

pub(crate) fn on_step(node: Node, activity: Activity, now: Span) {
    with_current(|it| (it.node, it.activity, it.now) = (node, activity, now));
}

pub(crate) fn on_log_line(line: &str) {
    with_current(|it| it.logs.entry(it.node).or_default().push(line));
}

pub(crate) fn on_refusal(reply: impl Display) {
    with_current(|it| it.refusals.push(format_args!("{}: {reply}", it.node)));
}

pub(crate) fn on_gap(gap: impl Display) {
    with_current(|it| it.gaps.push(gap));
}

pub(crate) fn on_program_start(name: &str) {
    with_current(|it| *it.starts.entry(name.to_owned()).or_default() += 1);
}

/// Notes that a spin loop was recognised only after `time`.
pub(crate) fn on_slow_spin(time: Duration) {
    cpu_costs::add_spinning(time);
    with_current(|it| it.spinning += time);
}
