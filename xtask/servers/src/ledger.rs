//! The outcomes of numbered writes, and the check that the store agrees with them.
//!
//! Each write appends its number to a key, so the final values show how often it took effect.

use std::ops::Range;

use crate::Result;

const WRITES_PER_KEY: usize = 256;
const ENTRY_BYTES: usize = 8;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The write must have taken effect once.
    Acknowledged,
    /// It must not have taken effect.
    Failed,
    /// It may have taken effect once.
    Unknown,
}

/// The outcome of each write, by its number.
#[derive(Default)]
pub struct Ledger(Vec<Outcome>);

/// Returns the key of a write, and the entry that it appends.
pub fn write_of(number: usize) -> (String, String) {
    let key = format!("ledger:{}", number / WRITES_PER_KEY);
    (key, format!("{number:0ENTRY_BYTES$x}"))
}

impl Ledger {
    /// Returns the numbers of `count` new writes, whose outcomes are unknown so far.
    pub fn start(&mut self, count: usize) -> Range<usize> {
        let first = self.0.len();
        self.0.resize(first + count, Outcome::Unknown);
        first..self.0.len()
    }

    pub fn record(&mut self, number: usize, outcome: Outcome) {
        self.0[number] = outcome;
    }

    pub const fn len(&self) -> usize {
        self.0.len()
    }

    /// Counts the writes from number `first` on that have this outcome.
    pub fn count(&self, first: usize, outcome: Outcome) -> usize {
        self.0[first..].iter().filter(|it| **it == outcome).count()
    }

    /// Checks all writes against the final values, which `get` returns by key.
    pub fn check(&self, mut get: impl FnMut(&str) -> Result<Vec<u8>>) -> Result {
        for (index, outcomes) in self.0.chunks(WRITES_PER_KEY).enumerate() {
            let first = index * WRITES_PER_KEY;
            let (key, mut effects) = (write_of(first).0, vec![0; outcomes.len()]);
            for entry in get(&key)?.chunks(ENTRY_BYTES).map(String::from_utf8_lossy) {
                let number = usize::from_str_radix(&entry, 16).ok();
                let effect = number.and_then(|it| effects.get_mut(it.checked_sub(first)?));
                *effect.ok_or_else(|| format!("no write appended {entry:?} to {key}"))? += 1;
            }
            for (number, (outcome, times)) in (first..).zip(outcomes.iter().zip(effects)) {
                let is_allowed = match outcome {
                    Outcome::Acknowledged => times == 1,
                    Outcome::Failed => times == 0,
                    Outcome::Unknown => times <= 1,
                };
                if !is_allowed {
                    return Err(
                        format!("write {number} ({outcome:?}) is in {key} {times} times").into(),
                    );
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Outcome::{Acknowledged, Failed, Unknown};
    use super::*;

    #[test]
    fn lost_repeated_refused_and_invented_writes_fail_the_check() {
        let passes = |numbers: &[usize]| {
            let value: String = numbers.iter().map(|it| write_of(*it).1).collect();
            let ledger = Ledger(vec![Acknowledged, Failed, Unknown]);
            ledger.check(|_| Ok(value.clone().into())).is_ok()
        };
        assert!(passes(&[0]));
        assert!(passes(&[2, 0]));
        for numbers in [&[][..], &[0, 0], &[0, 1], &[0, 2, 2], &[0, 3]] {
            assert!(!passes(numbers), "{numbers:?}");
        }
    }
}
