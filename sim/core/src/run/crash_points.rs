//! Systematic crash injection: steps through a short run and, at each crash point, injects a crash
//! into a fork.
//!
//! A crash point lies after each send and each disk operation of a replica, and after each
//! completion of a disk operation. At each point, separate forks inject:
//!
//! - a kill, a power loss of the replica, or a power loss of all replicas, followed by a restart,
//!   with different subsets of the unsynced data surviving;
//! - a failure of the replica's next disk operation, with different subsets of it applied.
//!
//! Each fork runs to its end under the usual checks and audits.
//!
//! Some [windows](Window) of disk activity occur only after a crash or an I/O error, for example
//! during recovery. For those, the search repeats on a run that contains the earlier crash, and
//! injects crashes only in the new windows.
//!
//! The search does not crash two replicas at independent points. When all replicas lose power, the
//! subsets are not enumerated: each replica keeps either all or none of its unsynced data.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::catalog;
use synod_adapter::ids::Node;
use synod_adapter::process::Subject;
use synod_check::panics::caught;
use synod_check::verdict::Failure;
use synod_check::verdict::court::Court;
use synod_scenario::choices::loose::Loose;
use synod_scenario::choices::strike::{Blow, Strike};

use super::course::{Phase, Run};
use super::{RunOutcome, RunSpec, run_judged};
use crate::world::watch::{Asked, Class, Stepped, Window};

mod boundary;
mod survey;

pub use boundary::ALL_SUBSETS_UP_TO;
use boundary::{Before, subsets};
pub use survey::{Blows, Crossed, Found, Survey};

/// The limits of a crash-point search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// The maximum number of forks.
    pub forks: u64,
    /// The search stops after this many distinct failures.
    pub failures: u64,
}

/// Injects crashes at the crash points of a run, and calls `on_progress` after each event.
///
/// Returns `None` if the system under test is not in the catalog.
#[must_use]
pub fn crash_points(
    spec: &RunSpec,
    bounds: Bounds,
    on_progress: &mut dyn FnMut(&Survey),
) -> Option<Survey> {
    let mut walk = Walk {
        subject: catalog::find(&spec.subject)?,
        spec: spec.clone(),
        bounds,
        survey: Survey::default(),
        wanted: None,
        on_progress,
    };
    walk.all();
    Some(walk.survey)
}

struct Walk<'a> {
    subject: &'static dyn Subject,
    /// The base run of the current pass, including any crashes that lead to new windows.
    spec: RunSpec,
    bounds: Bounds,
    survey: Survey,
    /// If set, the current pass injects crashes only in these intervals.
    wanted: Option<Vec<Stretch>>,
    on_progress: &'a mut dyn FnMut(&Survey),
}

/// One occurrence of a window on a replica, from event `first` to event `last` inclusive.
#[derive(Clone, Copy, Debug)]
struct Stretch {
    window: Window,
    node: Node,
    first: u64,
    last: u64,
}

/// The crashes injected into windows that have not ended yet. The key is the replica, the file
/// class, the operation that opened the window, and whether that operation has completed.
type Pending = BTreeMap<(Node, Class, Option<&'static str>, bool), Blows>;

impl Walk<'_> {
    /// Makes one pass over the base run, then one pass for each crash that leads to a new window.
    fn all(&mut self) {
        let base = self.straight();
        if base.record.verdict.is_failure() {
            return self.fails(Vec::new(), base);
        }
        self.walk();
        let mut walked = BTreeSet::new();
        // If a pass uses exactly the last fork, the next pass counts the crashes that remain.
        while self.survey.left_out == 0 && !self.has_found_enough() {
            let prefixes = self.survey.windows.values().map(|window| &window.after);
            let next = prefixes.filter(|after| !after.is_empty() && !walked.contains(*after));
            let shortest = |after: &&Vec<Strike>| (after.len(), after[0].event);
            let Some(next) = next.min_by_key(shortest).cloned() else {
                return;
            };
            walked.insert(next.clone());
            self.spec.plan.strikes = next;
            self.wanted = Some(self.stretches());
            self.walk();
        }
    }

    fn has_found_enough(&self) -> bool {
        self.survey.found.len() as u64 >= self.bounds.failures
    }

    fn begin(&self) -> Run<Court> {
        let mut run = Run::begin(&self.spec, self.subject, self.court());
        run.world.watch_disks();
        run
    }

    fn court(&self) -> Court {
        let RunSpec {
            plan, checks, jury, ..
        } = &self.spec;
        Court::new(
            plan.cluster.replicas,
            self.subject.reader(),
            *checks,
            jury.clone(),
        )
    }

    /// Runs the current plan from the start without forks, as a reproducer would.
    fn straight(&self) -> RunOutcome {
        run_judged(&self.spec, self.subject, self.court())
    }

    /// Copies `run`. If the engine cannot be copied, replays the run up to the same event.
    fn copy(&self, run: &Run<Court>) -> Run<Court> {
        run.fork().unwrap_or_else(|| {
            let mut again = self.begin();
            while again.world.events() < run.world.events() && again.step().is_ok() {}
            again
        })
    }

    /// Makes one pass over the fault phase, injecting crashes after the plan's last crash.
    fn walk(&mut self) {
        self.survey.walked += 1;
        let first = self
            .spec
            .plan
            .strikes
            .last()
            .map_or(0, |strike| strike.event + 1);
        let mut run = self.begin();
        let (mut before, mut pending) = (Before::default(), Pending::new());
        while run.phase == Phase::Chaos && !self.has_found_enough() {
            let copy = self.copy(&run);
            let changes = run.world.watch().map_or(0, |watch| watch.changes);
            if !caught(|| run.step()).is_ok_and(|step| step.is_ok()) {
                return;
            }
            let watch = run.world.watch().expect("`begin` enables window tracking");
            let ended = std::mem::take(&mut watch.ended);
            let event = copy.world.events();
            if let Some(stepped) = watch.stepped.take()
                && run.phase == Phase::Chaos
                && event >= first
                && self.is_wanted(stepped.node, event)
            {
                self.step(&copy, &stepped, (&mut before, changes), &mut pending);
            }
            for (node, window) in ended {
                let key = (node, window.class, window.from, window.to.is_some());
                let blows = pending.remove(&key).unwrap_or_default();
                if self
                    .wanted
                    .as_ref()
                    .is_none_or(|wanted| wanted.iter().any(|stretch| stretch.window == window))
                {
                    self.survey.fell(window, &blows);
                }
            }
            (self.on_progress)(&self.survey);
        }
    }

    /// Returns the first occurrence in the current run of each window that no pass has covered.
    fn stretches(&self) -> Vec<Stretch> {
        let mut stretches: Vec<Stretch> = Vec::new();
        let mut began: BTreeMap<(Node, Class), u64> = BTreeMap::new();
        let mut run = self.begin();
        while run.phase == Phase::Chaos {
            let event = run.world.events();
            if !caught(|| run.step()).is_ok_and(|step| step.is_ok()) {
                break;
            }
            let watch = run.world.watch().expect("`begin` enables window tracking");
            for (node, window) in std::mem::take(&mut watch.ended) {
                let first = began.insert((node, window.class), event);
                let is_uncovered = self
                    .survey
                    .windows
                    .get(&window)
                    .is_none_or(|known| known.seen == 0);
                if is_uncovered && !stretches.iter().any(|known| known.window == window) {
                    stretches.push(Stretch {
                        window,
                        node,
                        first: first.unwrap_or(0),
                        last: event,
                    });
                }
            }
        }
        stretches
    }

    fn is_wanted(&self, node: Node, event: u64) -> bool {
        self.wanted.as_ref().is_none_or(|wanted| {
            let is_in = |stretch: &Stretch| {
                stretch.node == node && (stretch.first..=stretch.last).contains(&event)
            };
            wanted.iter().any(is_in)
        })
    }

    /// Injects crashes at every crash point of one step. `copy` is the run before that step.
    fn step(
        &mut self,
        copy: &Run<Court>,
        stepped: &Stepped,
        (before, changes): (&mut Before, u64),
        pending: &mut Pending,
    ) {
        let at = |after, by| Strike {
            event: copy.world.events(),
            replica: stepped.node.0 + 1,
            after,
            by,
            keep: Vec::new(),
        };
        let Some(mut probe) = self.cut(copy, &at(0, Blow::Kill)) else {
            return;
        };
        let now = probe.world.watch().map_or(0, |watch| watch.changes);
        let (boundaries, same) = before.boundaries(stepped, now > changes, now);
        self.survey.same += same;
        for after in boundaries {
            let Some(cut) = self.cut(copy, &at(after, Blow::Kill)) else {
                continue;
            };
            self.survey.points += 1;
            for strike in self.deaths(&cut, stepped.node, &at(after, Blow::Kill)) {
                self.strike(copy, &cut, strike, pending);
            }
        }
        for (asked, after) in stepped.asked.iter().zip(0..) {
            if matches!(asked, Asked::Change | Asked::Read) {
                let at = at(after, Blow::Failure);
                let Some(cut) = self.cut(copy, &at) else {
                    continue;
                };
                let unsynced = cut.world.open_to(stepped.node, Blow::Failure);
                for keep in self.subsets(&unsynced) {
                    let strike = Strike { keep, ..at.clone() };
                    self.strike(copy, &cut, strike, pending);
                }
            }
        }
    }

    /// Returns a copy of the run after its next step, truncated at `strike`. Returns `None` if the
    /// step fails or does not reach that point.
    fn cut(&self, copy: &Run<Court>, strike: &Strike) -> Option<Run<Court>> {
        let mut cut = self.copy(copy);
        cut.world.cut_short(strike);
        let stepped = caught(|| cut.step());
        (stepped.is_ok_and(|step| step.is_ok()) && cut.world.take_cut()).then_some(cut)
    }

    /// Returns the variants of a crash of `node` at the point `at`.
    fn deaths(&mut self, cut: &Run<Court>, node: Node, at: &Strike) -> Vec<Strike> {
        let mut deaths = Vec::new();
        let strike = |by, keep| Strike {
            by,
            keep,
            ..at.clone()
        };
        let [in_flight, unsynced] =
            [Blow::Kill, Blow::PowerLoss].map(|by| cut.world.open_to(node, by));
        for (by, items) in [(Blow::Kill, &in_flight), (Blow::PowerLoss, &unsynced)] {
            // Without unsynced data, a power loss is equivalent to a kill.
            if by == Blow::PowerLoss && items.is_empty() {
                continue;
            }
            let sets = self.subsets(items);
            deaths.extend(sets.into_iter().map(|keep| strike(by, keep)));
        }
        let extremes: BTreeSet<Vec<Loose>> = [Vec::new(), unsynced].into();
        let others = (0..self.spec.plan.cluster.replicas)
            .map(Node)
            .filter(|other| *other != node);
        let mut elsewhere = others.map(|other| cut.world.open_to(other, Blow::Outage));
        let differs = elsewhere.any(|items| !items.is_empty());
        for keep in extremes {
            deaths.push(strike(Blow::Outage, keep.clone()));
            deaths.extend(differs.then(|| strike(Blow::OutageKeptElsewhere, keep)));
        }
        deaths
    }

    /// Returns the subsets of `items` to try as survivors, and updates the statistics.
    fn subsets(&mut self, items: &[Loose]) -> Vec<Vec<Loose>> {
        let (sets, sampled) = subsets(items);
        self.survey.sampled += u64::from(sampled);
        self.survey.loose += u64::from(!items.is_empty());
        self.survey.loosest = self.survey.loosest.max(items.len());
        sets
    }

    /// Injects `strike` into a fork of `cut`, runs the fork to its end, and records the result.
    fn strike(
        &mut self,
        copy: &Run<Court>,
        cut: &Run<Court>,
        strike: Strike,
        pending: &mut Pending,
    ) {
        if self.survey.forks >= self.bounds.forks || self.has_found_enough() {
            self.survey.left_out += 1;
            return;
        }
        // If the engine cannot be copied, replay the run up to the crash point.
        let fork = cut.fork().or_else(|| self.cut(copy, &strike));
        let Some(mut fork) = fork else { return };
        self.survey.forks += 1;
        let kind = strike.by as usize;
        self.survey.blows[kind] += 1;
        let node = Node(strike.replica - 1);
        let watch = fork.world.watch().expect("`begin` enables window tracking");
        for window in watch.open(node) {
            let key = (node, window.class, window.from, window.to.is_some());
            pending.entry(key).or_default()[kind] += 1;
        }
        let failure = match caught(|| fork.goes_on(&strike)) {
            Ok(()) => fork.failure.take(),
            Err(panic) => Some(Failure::of_panic(&panic)),
        };
        let compared = fork.checked().into_iter().filter(|(_, times)| *times > 0);
        self.survey.compared.extend(compared.map(|(name, _)| name));
        if let Some(watch) = fork.world.watch() {
            let seen = std::mem::take(&mut watch.seen);
            for window in seen.into_keys() {
                let strikes = &self.spec.plan.strikes;
                let unseen = || Crossed {
                    after: strikes.iter().chain([&strike]).cloned().collect(),
                    ..Crossed::default()
                };
                self.survey.windows.entry(window).or_insert_with(unseen);
            }
        }
        match failure {
            Some(failure) if failure.class.is_failure() => self.failed(strike, &failure),
            Some(failure) if failure.class == synod_reports::record::Verdict::Inconclusive => {
                self.survey.undecided += 1;
            }
            _ => {}
        }
    }

    /// Replays a failed fork from the start, and records either the failure or nondeterminism.
    fn failed(&mut self, strike: Strike, failure: &Failure) {
        let mut strikes = self.spec.plan.strikes.clone();
        strikes.push(strike.clone());
        let before = std::mem::replace(&mut self.spec.plan.strikes, strikes.clone());
        let outcome = self.straight();
        self.spec.plan.strikes = before;
        if outcome.record.message.as_ref() == Some(&failure.message) {
            self.fails(strikes, outcome);
        } else {
            self.survey.nondeterministic.push(strike);
        }
    }

    fn fails(&mut self, strikes: Vec<Strike>, outcome: RunOutcome) {
        let forks = self.survey.forks;
        self.survey.found(Found {
            strikes,
            forks,
            record: outcome.record,
            count: 1,
        });
    }
}

#[cfg(test)]
mod tests;
