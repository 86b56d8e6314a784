//! What the runs that fail in one way have in common, against those of the same scenarios that pass:
//! which faults and milestones came in all of them, and which in none. An association, and no cause.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::counts::entry;
use crate::fault_entry::FaultEntry;
use crate::fingerprint::fingerprint;
use crate::record::{RunRecord, Verdict};
use crate::tally::said;

/// What all failing runs share says something when so many percent at most of the others have it.
const COMMON_MOST: u64 = 90;
/// What no failing run has says something when so many percent at least of the others have it.
const ABSENT_LEAST: u64 = 20;
/// Of fewer failing runs nothing is said about what they lack.
const RUNS_LEAST: u64 = 5;
/// With fewer runs that pass nothing is compared.
const PASSING_LEAST: u64 = 10;

/// A fault or a milestone, and how many of the runs that pass have it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Thing {
    /// Its name.
    pub name: String,
    /// So many have it.
    pub passing: u64,
    /// Of so many runs of the same scenarios that pass.
    pub of: u64,
}

impl Thing {
    const fn percent(&self) -> u64 {
        self.passing * 100 / self.of
    }
}

/// The runs that fail in one way.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Preceded {
    /// The failure.
    pub fingerprint: String,
    /// Runs.
    pub runs: u64,
    /// Distinct seeds: draws that are independent of each other.
    pub seeds: u64,
    /// Distinct scenarios.
    pub scenarios: u64,
    /// Runs in which no fault took effect.
    pub without_fault: u64,
    /// What came in all of them, what is rarest elsewhere first.
    pub in_all: Vec<Thing>,
    /// What came in none of them, what is most frequent elsewhere first.
    pub in_none: Vec<Thing>,
}

/// Runs that are compared.
#[derive(Default)]
struct Compared {
    runs: u64,
    /// In how many of them each fault took effect, and each milestone was reached.
    came: BTreeMap<String, u64>,
}

impl Compared {
    fn add(&mut self, record: &RunRecord) {
        self.runs += 1;
        let came = record.faults.iter().chain(&record.milestones);
        for (name, _) in came.filter(|(name, times)| **times > 0 && !FaultEntry::is_key(name)) {
            *entry(&mut self.came, name) += 1;
        }
    }
}

/// Runs that fail in one way.
#[derive(Default)]
struct Failing {
    all: Compared,
    seeds: BTreeSet<u64>,
    scenarios: BTreeSet<String>,
    without_fault: u64,
}

/// Runs so far, of which none is kept.
#[derive(Default)]
pub struct Precedes {
    /// Those that pass, by scenario.
    passing: BTreeMap<String, Compared>,
    /// The others by their failures, in the order of their first ones.
    failing: Vec<(String, Failing)>,
}

impl Precedes {
    /// Adds a run.
    pub fn add(&mut self, record: &RunRecord) {
        if record.verdict == Verdict::Pass {
            entry(&mut self.passing, &record.scenario).add(record);
        }
        if !record.verdict.is_failure() && record.verdict != Verdict::Nondeterministic {
            return;
        }
        let (check, message) = said(record);
        let name = fingerprint(check, message);
        let known = self.failing.iter().position(|(known, _)| *known == name);
        let place = known.unwrap_or_else(|| {
            self.failing.push((name, Failing::default()));
            self.failing.len() - 1
        });
        let (_, failing) = &mut self.failing[place];
        failing.all.add(record);
        failing.seeds.insert(record.seed);
        failing.scenarios.insert(record.scenario.clone());
        failing.without_fault += u64::from(record.faults.values().all(|times| *times == 0));
    }

    /// Each failure, in the order of their first runs.
    #[must_use]
    pub fn found(&self) -> Vec<Preceded> {
        let all = self.failing.iter();
        all.map(|(name, failing)| self.of(name, failing)).collect()
    }

    fn of(&self, name: &str, failing: &Failing) -> Preceded {
        let scenarios = failing.scenarios.iter();
        let passing: Vec<&Compared> = scenarios.filter_map(|one| self.passing.get(one)).collect();
        let (here, runs) = (&failing.all.came, failing.all.runs);
        let of = passing.iter().map(|one| one.runs).sum();
        let thing = |name: &String| Thing {
            name: name.clone(),
            passing: passing.iter().filter_map(|one| one.came.get(name)).sum(),
            of,
        };
        let compares = of >= PASSING_LEAST;
        let mut in_all: Vec<Thing> = here
            .iter()
            .filter(|(_, times)| compares && **times == runs)
            .map(|(name, _)| thing(name))
            .filter(|thing| thing.percent() <= COMMON_MOST)
            .collect();
        in_all.sort_by_key(|thing| thing.passing);
        let there: BTreeSet<&String> = passing.iter().flat_map(|one| one.came.keys()).collect();
        let mut in_none: Vec<Thing> = there
            .into_iter()
            .filter(|name| compares && runs >= RUNS_LEAST && !here.contains_key(*name))
            .map(thing)
            .filter(|thing| thing.percent() >= ABSENT_LEAST)
            .collect();
        in_none.sort_by_key(|thing| std::cmp::Reverse(thing.passing));
        Preceded {
            fingerprint: name.to_owned(),
            runs,
            seeds: failing.seeds.len() as u64,
            scenarios: failing.scenarios.len() as u64,
            without_fault: failing.without_fault,
            in_all,
            in_none,
        }
    }
}

impl Preceded {
    /// In words, a sentence a line.
    #[must_use]
    pub fn sentences(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.without_fault > 0 {
            lines.push(format!(
                "In {} of {} no fault took effect at all.",
                self.without_fault, self.runs
            ));
        }
        let named = |things: &[Thing]| {
            let one = |thing: &Thing| {
                let Thing { name, passing, of } = thing;
                let percent = thing.percent();
                format!("{name} ({passing} of {of} that pass, {percent} %)")
            };
            things.iter().map(one).collect::<Vec<_>>().join(", ")
        };
        if !self.in_all.is_empty() && self.runs > 1 {
            lines.push(format!("All of them had: {}.", named(&self.in_all)));
        }
        if !self.in_none.is_empty() {
            lines.push(format!("None of them had: {}.", named(&self.in_none)));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line::ResultLine;
    use crate::line::tests::line;

    fn preceded(lines: &[ResultLine]) -> Vec<Preceded> {
        let mut precedes = Precedes::default();
        for line in lines {
            precedes.add(&line.record);
        }
        precedes.found()
    }

    #[test]
    fn what_failing_runs_share_is_named_with_how_frequent_it_is_elsewhere() {
        let run = |seed: u64, fails: bool, faults: &[&str]| {
            let mut line = line("safety/x", seed);
            if fails {
                line.record.verdict = Verdict::Safety;
                line.record.check = Some("agreement".to_owned());
                line.record.message = Some(format!("slot {seed}"));
            }
            line.record.milestones = BTreeMap::new();
            let faults = faults.iter().map(|kind| ((*kind).to_owned(), 1));
            line.record.faults = faults.collect();
            line
        };
        let mut lines: Vec<ResultLine> = (0..5)
            .map(|seed| run(seed, true, &["kill", "lose"]))
            .collect();
        lines.extend((5..13).map(|seed| run(seed, false, &["lose", "pause"])));
        lines.push(run(13, false, &["kill", "lose"]));
        let [few] = &preceded(&lines)[..] else {
            panic!("one failure");
        };
        assert_eq!(few.sentences(), [""; 0], "nine runs that pass say nothing");
        lines.push(run(14, false, &["kill", "lose"]));
        lines.push({
            let mut other = run(15, false, &[]);
            other.record.scenario = "safety/y".to_owned();
            other
        });
        let [one] = &preceded(&lines)[..] else {
            panic!("one failure");
        };
        assert_eq!(
            (one.runs, one.seeds, one.scenarios, one.without_fault),
            (5, 5, 1, 0)
        );
        assert_eq!(
            one.sentences(),
            [
                "All of them had: kill (2 of 10 that pass, 20 %).",
                "None of them had: pause (8 of 10 that pass, 80 %)."
            ],
            "every run had lose"
        );
        lines.push(run(16, true, &[]));
        let [one] = &preceded(&lines)[..] else {
            panic!("one failure");
        };
        assert_eq!(one.sentences()[0], "In 1 of 6 no fault took effect at all.");
        assert!(one.in_all.is_empty());
    }
}
