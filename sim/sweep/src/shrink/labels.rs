//! Labels each line of the shrunk file by experiment.
//!
//! The run *depends* on a fault or setting if the file does not reproduce the failure without it. That is one trial,
//! so it may be chance; `explain` counts re-runs. An amount is *free* within the range of values that still fail.
//! An entry on which the run does not depend is removed before labelling.

use crate::shrink::amounts::{Amount, AmountUnit};
use crate::shrink::repro_file::ReproFile;
use crate::shrink::search::ShrinkSearch;

/// The label of a line without which the failure does not occur.
pub const NEEDED: &str = "  # this run depends on it";
/// The label of a line without which the same check fails for a different reason: an expectation
/// has lost its context, or the run fails even without its injected bug.
const KEPT: &str = "  # kept: without it, the same check fails for a different reason";

impl ShrinkSearch<'_> {
    /// Returns the file of the best plan, with a comment on each line that says whether the run depends on it.
    /// The lines that the budget does not reach get no comment.
    pub fn labelled(&mut self) -> ReproFile {
        self.center_amounts();
        self.settings();
        let mut brief = self.best_file();
        while let Some(smaller) = self.remove_one_entry(&brief) {
            brief = smaller;
        }
        let mut labelled = brief.clone();
        for block in brief.blocks() {
            let label = self.needs(&brief.without_block(&block));
            labelled.lists[block.start].push_str(label);
        }
        let amounts = Amount::all(&brief);
        for (line, (place, _)) in brief.settings.iter().enumerate() {
            if !amounts
                .iter()
                .any(|amount| !amount.listed && amount.line == line)
            {
                let label = self.needs(&brief.without(|other| other == place));
                labelled.settings[line].1.push_str(label);
            }
        }
        let mut last = None;
        for amount in &amounts {
            let at = (amount.listed, amount.line);
            let begins = if last == Some(at) { "; " } else { "  # " };
            last = Some(at);
            let Some(label) = self.range(&brief, amount) else {
                break;
            };
            let line = if amount.listed {
                &mut labelled.lists[amount.line]
            } else {
                &mut labelled.settings[amount.line].1
            };
            // If a line has several amounts, each label names its key.
            let several = amounts
                .iter()
                .filter(|other| (other.listed, other.line) == at)
                .count()
                > 1;
            let name = if several {
                format!("{} ", amount.key)
            } else {
                String::new()
            };
            line.push_str(&format!("{begins}{name}{label}"));
        }
        labelled
    }

    /// Removes one fault, step or override if the run still fails without it, and returns the file.
    fn remove_one_entry(&mut self, brief: &ReproFile) -> Option<ReproFile> {
        let blocks = brief.blocks().into_iter();
        self.take(blocks.map(|block| brief.without_block(&block)))?;
        Some(self.best_file())
    }

    fn needs(&mut self, without: &ReproFile) -> &'static str {
        if self.case.should_stop() {
            return "";
        }
        match self.case.uncached_trial(&without.clone().into()) {
            Some((plan, trial)) if self.case.is_reproduced_by(&plan, &trial) => {
                "  # free: the run also fails without it"
            }
            Some((_, trial)) if trial.meets(&self.case.goal) => KEPT,
            _ => NEEDED,
        }
    }

    /// Moves each amount towards the middle of its failing range, so that the reproducer survives
    /// small changes to the engine or to other amounts.
    fn center_amounts(&mut self) {
        let mut place = 0;
        let mut brief = self.best_file();
        while !self.case.should_stop() {
            let amounts = Amount::all(&brief);
            let Some(amount) = amounts.get(place) else {
                return;
            };
            place += 1;
            if amount.kind == AmountUnit::Count {
                continue;
            }
            let Some((ends, _)) = self.ends(&brief, amount) else {
                continue;
            };
            let Some(middle) = amount.middle(ends) else {
                continue;
            };
            let moved = amount.set(&brief, middle);
            if let Some((plan, trial)) = self.case.uncached_trial(&moved.into())
                && self.case.is_reproduced_by(&plan, &trial)
            {
                (self.best, self.record) = (plan, trial.record);
                (self.told)(&self.best, &self.case);
                brief = self.best_file();
            }
        }
    }

    /// Returns whether a file reproduces the failure, or `None` if the budget has run out. An invalid
    /// file does not reproduce it.
    fn reproduces(&mut self, brief: &ReproFile) -> Option<bool> {
        if self.case.should_stop() {
            return None;
        }
        let tried = self.case.uncached_trial(&brief.clone().into());
        Some(tried.is_some_and(|(plan, trial)| self.case.is_reproduced_by(&plan, &trial)))
    }

    /// Returns the label that gives the range of values over which an amount still fails, unless the budget runs out.
    fn range(&mut self, brief: &ReproFile, amount: &Amount) -> Option<String> {
        let (ends, beyond) = self.ends(brief, amount)?;
        let [low, high] = ends.map(|end| amount.format(end));
        Some(if ends == [amount.value; 2] && !beyond.is_empty() {
            format!(
                "this run depends on it: does not fail at {}",
                beyond.join(" or ")
            )
        } else {
            format!("free: fails from {low} to {high}")
        })
    }

    /// Returns the lowest and highest tested values that fail, and the next values that do not.
    /// Returns `None` if the budget runs out.
    fn ends(&mut self, brief: &ReproFile, amount: &Amount) -> Option<([i64; 2], Vec<String>)> {
        if self.case.should_stop() {
            return None;
        }
        let mut ends = [amount.value; 2];
        let mut beyond = Vec::new();
        for (end, values) in ends
            .iter_mut()
            .zip([amount.smaller_values(), amount.larger_values()])
        {
            for value in values {
                let moved = amount.set(brief, value);
                // The value is outside the range that the format allows.
                if self.case.repro_writer.read(&moved.text()).is_none() {
                    break;
                }
                if !self.reproduces(&moved)? {
                    beyond.push(amount.format(value));
                    break;
                }
                *end = value;
            }
        }
        Some((ends, beyond))
    }
}
