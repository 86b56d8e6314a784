//! The first run of each failure is made again, keeping everything: its reproducer, history and
//! tale. That is done as soon as the failure is known, in turn with the sweep's own runs, so that a
//! sudden end of the sweep loses none of those that were found before.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, PoisonError};

use synod_reports::record::Verdict;
use synod_reports::summary::Failure;
use synod_reports::tally::{EXPECTED_FAILURE, Tally};

use crate::folder::{Folder, repro_path};
use crate::job::Report;
use crate::roster::Roster;
use crate::settings::{Item, Keep};

/// Repeats that are to be made, shared with those who make them.
pub type Waiting = Mutex<VecDeque<Item>>;

/// The number of the first failure's repeat. No sweep has so many runs of its own.
const FIRST: u64 = 1 << 63;

/// The next repeat, if there is one.
pub fn next(waiting: &Waiting) -> Option<Item> {
    let mut waiting = waiting.lock().unwrap_or_else(PoisonError::into_inner);
    waiting.pop_front()
}

/// Which repeats were asked for, and what came of them.
pub struct Repeats<'a> {
    roster: Roster<'a>,
    waiting: &'a Waiting,
    /// The runs that were asked for, by the numbers of their repeats.
    asked: Vec<Failure>,
    /// By their place among the tally's failures, the number of the latest repeat of each: a run that counts takes the
    /// place of a known one.
    latest: Vec<usize>,
    /// The repeats that came.
    taken: BTreeSet<usize>,
    /// Those that came to no end while everything was kept: they are repeated as plans alone.
    endless: BTreeSet<usize>,
    /// The reproducers' paths, by fingerprint.
    pub repros: BTreeMap<String, String>,
    /// The failures whose run came out otherwise in anything.
    pub otherwise: Vec<Failure>,
}

impl<'a> Repeats<'a> {
    /// None yet.
    #[must_use]
    pub const fn new(roster: Roster<'a>, waiting: &'a Waiting) -> Self {
        Self {
            roster,
            waiting,
            asked: Vec::new(),
            latest: Vec::new(),
            taken: BTreeSet::new(),
            endless: BTreeSet::new(),
            repros: BTreeMap::new(),
            otherwise: Vec::new(),
        }
    }

    /// Asks for the failures that are new, or that another run stands for.
    pub fn ask(&mut self, tally: &Tally) {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        for (place, failure) in tally.failures().iter().enumerate() {
            let before = self.latest.get(place).map(|number| &self.asked[*number]);
            if before.is_some_and(|it| it.seed == failure.seed && it.scenario == failure.scenario) {
                continue;
            }
            let number = self.asked.len();
            self.asked.push(failure.clone());
            self.latest.resize(self.latest.len().max(place + 1), 0);
            self.latest[place] = number;
            self.repros.remove(&failure.fingerprint);
            waiting.extend(self.item(number));
        }
    }

    /// Asks for those that did not come. Whether there are any.
    pub fn ask_again(&mut self, tally: &Tally) -> bool {
        self.ask(tally);
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let missing = self.latest.iter().filter(|it| !self.taken.contains(it));
        *waiting = missing.filter_map(|number| self.item(*number)).collect();
        !waiting.is_empty()
    }

    /// The repeat of this number.
    fn item(&self, number: usize) -> Option<Item> {
        let failure = &self.asked[number];
        (failure.check != EXPECTED_FAILURE).then(|| Item {
            number: FIRST + number as u64,
            target: self.roster.repeat(&failure.scenario, failure.seed),
            // What killed a worker would kill the next one, and what does not end would not end
            // again.
            keep: if failure.class == Verdict::Lost.name() || self.endless.contains(&number) {
                Keep::Plan(failure.check.clone())
            } else {
                Keep::Everything
            },
        })
    }

    /// Whether a report is a repeat's.
    #[must_use]
    pub const fn is_one(report: &Report) -> bool {
        report.number >= FIRST
    }

    /// Takes a repeat, and writes down what is kept of it. What is recorded takes more time and memory:
    /// one that came to no end leaves no reproducer, and is asked for again.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn take(&mut self, tally: &Tally, folder: &Folder, report: &Report) -> std::io::Result<()> {
        let number = usize::try_from(report.number - FIRST).expect("it is one of ours");
        let Some(place) = self.latest.iter().position(|latest| *latest == number) else {
            return Ok(());
        };
        let failure = &tally.failures()[place];
        if report.repro.is_none() && self.endless.insert(number) {
            return Ok(());
        }
        self.taken.insert(number);
        let first = tally.first_runs().get(&failure.fingerprint);
        // Of a plan alone nothing is known.
        let comparable = report.line.record.verdict != Verdict::Lost
            && ![Verdict::Nondeterministic, Verdict::Lost]
                .map(Verdict::name)
                .contains(&&*failure.class);
        if comparable && first.is_some_and(|first| first.record != report.line.record) {
            self.otherwise.push(failure.clone());
        }
        folder.keep_failure(&failure.fingerprint, report)?;
        if report.repro.is_some() {
            let path = repro_path(&failure.fingerprint);
            self.repros.insert(failure.fingerprint.clone(), path);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use synod_reports::line::ResultLine;
    use synod_reports::record::RunRecord;

    use super::*;
    use crate::fake::info;
    use crate::lost;
    use crate::seeds::Seeds;

    #[test]
    fn of_a_run_that_dies_of_being_recorded_the_plan_is_kept() {
        let place = tempfile::tempdir().expect("a folder");
        let info = info(&["a"], Seeds { start: 0, end: 1 }, None, None);
        let folder = Folder::create(place.path(), &info).expect("writes");
        let mut tally = Tally::new();
        tally.add(&ResultLine::new(RunRecord {
            check: Some("agreement".to_owned()),
            ..RunRecord::blank("a", 0, Verdict::Safety)
        }));
        let waiting = Waiting::default();
        let mut repeats = Repeats::new(Roster::of(&info), &waiting);
        let asked = || next(&waiting).expect("it is asked for").keep;
        repeats.ask(&tally);
        assert_eq!(asked(), Keep::Everything);
        let died = lost::line("a", 0, synod_check::verdict::OUT_OF_MEMORY, String::new());
        let mut report = Report::new(FIRST, died);
        repeats.take(&tally, &folder, &report).expect("writes");
        assert!(repeats.repros.is_empty() && repeats.ask_again(&tally));
        assert_eq!(asked(), Keep::Plan("agreement".to_owned()));
        report.repro = Some("format = 1\n".to_owned());
        repeats.take(&tally, &folder, &report).expect("writes");
        let repro = repeats.repros.values().next().expect("it has one");
        assert!(place.path().join(repro).is_file());
        assert!(!repeats.ask_again(&tally));
    }
}
