//! Finds the amounts in a reproducer file (times, rates, sizes and counts), and proposes other
//! values for them.

use std::ops::Range;

use synod_scenario::units::{Count, Offset, Rate, Size, Time, Unit, parse, show};

use crate::shrink::repro_file::ReproFile;

/// The unit of an amount.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AmountUnit {
    /// Nanoseconds.
    Time,
    /// Nanoseconds, possibly negative.
    Offset,
    /// Parts per million.
    Rate,
    /// Bytes.
    Size,
    /// A plain number.
    Count,
}

/// A number in a reproducer file, with its position.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Amount {
    /// The TOML key to which the amount belongs.
    pub key: String,
    /// Whether the amount is in [`ReproFile::lists`], as opposed to [`ReproFile::settings`].
    pub listed: bool,
    /// The index of its line in that list.
    pub line: usize,
    /// Its byte range in the line, including any quotes.
    place: Range<usize>,
    /// Its unit.
    pub kind: AmountUnit,
    /// Its value, in that unit.
    pub value: i64,
}

/// One millisecond in nanoseconds. A shorter time is no easier to read.
const MILLISECOND: i64 = 1_000_000;

/// Keys whose numbers must not change: identifiers, the cluster's shape, and required time limits.
const FIXED_KEYS: [&str; 16] = [
    "format",
    "seed",
    "number",
    "line",
    "nth",
    "slot",
    "replicas",
    "version",
    "raise-version",
    "damage",
    "within",
    "for",
    "writes-within",
    "reads-within",
    "progress-within",
    "first-answer-within",
];

impl Amount {
    /// Returns all amounts of a file, those of the settings first.
    pub fn all(brief: &ReproFile) -> Vec<Self> {
        let mut all = Vec::new();
        for (line, ((section, _), text)) in brief.settings.iter().enumerate() {
            // An engine's own options are choices from a list, even if they look like numbers.
            // A knob shrinks only to its default.
            if section != "subject" && section != "knobs" {
                all.extend(Self::of_line(text, false, line));
            }
        }
        for (line, text) in brief.lists.iter().enumerate() {
            all.extend(Self::of_line(text, true, line));
        }
        all
    }

    fn of_line(text: &str, listed: bool, line: usize) -> Vec<Self> {
        let mut all = Vec::new();
        // The keys and values of a client operation are user data, even if they look like numbers.
        if text.starts_with("invoke =") {
            return all;
        }
        let (mut at, mut key) = (0, String::new());
        let bytes = text.as_bytes();
        while at < bytes.len() {
            let rest = &text[at..];
            let length = match bytes[at] {
                b'"' => string_length(rest),
                byte if byte.is_ascii_alphanumeric() => rest
                    .find(|c: char| !(c.is_ascii_alphanumeric() || c == '-' || c == '_'))
                    .unwrap_or(rest.len()),
                _ => {
                    at += 1;
                    continue;
                }
            };
            let word = &rest[..length];
            if rest[length..].starts_with(" =") {
                word.clone_into(&mut key);
            } else if let Some((kind, value)) = amount(word)
                && !FIXED_KEYS.contains(&key.as_str())
            {
                all.push(Self {
                    key: key.clone(),
                    listed,
                    line,
                    place: at..at + length,
                    kind,
                    value,
                });
            }
            at += length;
        }
        all
    }

    /// Returns `brief` with this amount replaced by `value`.
    pub fn set(&self, brief: &ReproFile, value: i64) -> ReproFile {
        let mut other = brief.clone();
        let line = if self.listed {
            &mut other.lists[self.line]
        } else {
            &mut other.settings[self.line].1
        };
        line.replace_range(self.place.clone(), &self.written(value));
        other
    }

    /// Formats `value` as a TOML value of this amount's unit.
    fn written(&self, value: i64) -> String {
        match self.kind {
            AmountUnit::Count => value.to_string(),
            _ => format!("\"{}\"", self.format(value)),
        }
    }

    /// Formats `value` with this amount's unit, without quotes.
    pub fn format(&self, value: i64) -> String {
        match self.kind {
            AmountUnit::Time => show::<Time>(value),
            AmountUnit::Offset => show::<Offset>(value),
            AmountUnit::Rate => show::<Rate>(value),
            AmountUnit::Size => show::<Size>(value),
            AmountUnit::Count => show::<Count>(value),
        }
    }

    /// Returns rounder values to try, the roundest first. For the duration or intensity of a fault,
    /// smaller values come before them.
    pub fn rounder_values(&self) -> Vec<i64> {
        let value = self.value;
        let mut all = Vec::new();
        if ["hold", "by", "later", "sectors", "deaths"].contains(&self.key.as_str()) {
            let least = if self.kind == AmountUnit::Time {
                MILLISECOND
            } else {
                1
            };
            let less = [value / 16, value / 4, value / 2].map(|less| rounded(less, 1).0);
            all.extend(less.into_iter().filter(|less| *less >= least));
        }
        for digits in 1..=4 {
            let (down, up) = rounded(value, digits);
            all.extend([down, up]);
        }
        let mut seen = Vec::new();
        all.retain(|other| {
            let is_new = *other != value && *other != 0 && !seen.contains(other);
            seen.push(*other);
            is_new
        });
        all
    }
}

impl Amount {
    /// Returns smaller values, in descending order.
    pub fn smaller_values(&self) -> Vec<i64> {
        let value = self.value;
        self.distinct_rounded([
            value - tenth(value),
            value / 2,
            value / 4,
            value / 10,
            value / 100,
        ])
    }

    /// Returns larger values, in ascending order.
    pub fn larger_values(&self) -> Vec<i64> {
        // Grow a zero time from a millisecond instead of a nanosecond.
        let value = match (self.kind, self.value) {
            (AmountUnit::Time, 0) => MILLISECOND,
            (_, value) => value,
        };
        let times = |factor| value.saturating_mul(factor);
        self.distinct_rounded([
            value + tenth(value),
            value + value / 2,
            times(3),
            times(10),
            times(100),
        ])
    }

    /// Returns a round value in the middle of `low..=min(high, 4 * low)`. Returns `None` if the
    /// current value already has a margin of 2x on both sides, or there is no such value.
    pub fn middle(&self, [low, high]: [i64; 2]) -> Option<i64> {
        let has_room = self.value / 2 >= low && high / 2 >= self.value;
        if low <= 0 || low == high || has_room {
            return None;
        }
        let high = high.min(low.saturating_mul(4));
        let middle = low.midpoint(high);
        let round = (1..=3).flat_map(|digits| <[i64; 2]>::from(rounded(middle, digits)));
        let is_inside =
            |value: &i64| (low + (high - low) / 4..=high - (high - low) / 4).contains(value);
        round
            .into_iter()
            .find(is_inside)
            .filter(|value| *value != self.value)
    }

    /// Rounds `values` down to two significant digits, and drops duplicates and the current value.
    fn distinct_rounded(&self, values: [i64; 5]) -> Vec<i64> {
        let mut values: Vec<i64> = values.map(|value| rounded(value, 2).0).into();
        let signed = self.kind == AmountUnit::Offset;
        values.retain(|value| *value != self.value && (signed || *value >= 0));
        values.dedup();
        values
    }
}

/// Returns a tenth of the magnitude of `value`, and at least 1.
const fn tenth(value: i64) -> i64 {
    let tenth = value.abs() / 10;
    if tenth == 0 { 1 } else { tenth }
}

/// Rounds `value` to `digits` significant digits, towards zero and away from zero.
fn rounded(value: i64, digits: u32) -> (i64, i64) {
    let magnitude = value.unsigned_abs();
    let length = magnitude.checked_ilog10().unwrap_or(0) + 1;
    let step = 10_u64.pow(length.saturating_sub(digits));
    let low = magnitude / step * step;
    let high = if low == magnitude { low } else { low + step };
    let signed = |amount: u64| {
        let amount = i64::try_from(amount).unwrap_or(i64::MAX);
        if value < 0 { -amount } else { amount }
    };
    (signed(low), signed(high))
}

/// Returns the length of the TOML basic string that `text` starts with, including its quotes.
fn string_length(text: &str) -> usize {
    let mut is_escaped = false;
    let end = text.bytes().skip(1).position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    end.map_or(text.len(), |end| end + 2)
}

/// Parses a TOML token as an amount.
fn amount(word: &str) -> Option<(AmountUnit, i64)> {
    let Some(inner) = word.strip_prefix('"') else {
        return word.parse().ok().map(|value| (AmountUnit::Count, value));
    };
    // Amounts are written with a unit, so a string that ends in a digit is text.
    let inner =
        (inner.strip_suffix('"')).filter(|it| !it.ends_with(|c: char| c.is_ascii_digit()))?;
    fn as_of<U: Unit>(kind: AmountUnit, text: &str) -> Option<(AmountUnit, i64)> {
        parse::<U>(text).ok().map(|value| (kind, value))
    }
    as_of::<Time>(AmountUnit::Time, inner)
        .or_else(|| as_of::<Offset>(AmountUnit::Offset, inner))
        .or_else(|| as_of::<Rate>(AmountUnit::Rate, inner))
        .or_else(|| as_of::<Size>(AmountUnit::Size, inner))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn brief(lists: &[&str]) -> ReproFile {
        ReproFile {
            head: vec!["seed = 7".to_owned()],
            settings: Vec::new(),
            lists: lists.iter().map(|line| (*line).to_owned()).collect(),
        }
    }

    #[test]
    fn identifiers_and_time_limits_are_not_amounts() {
        let brief = brief(&[
            "progress-within = \"3200ms\"",
            "first-answer-within = \"1100ms\"",
            "[[step]]",
            "number = 1012",
            "at = \"1380ms\"",
            "lose = { from = \"r1\", to = [\"r2\"], kind = \"accept\", nth = 2, rate = \"7.5%\" }",
            "bit-rot = { replicas = [\"r1\"], sectors = 3, files = \"log-00000001\", tail = true }",
        ]);
        let all = Amount::all(&brief);
        let found: Vec<_> = all
            .iter()
            .map(|one| (one.key.as_str(), one.kind, one.value))
            .collect();
        assert_eq!(
            found,
            [
                ("at", AmountUnit::Time, 1_380_000_000),
                ("rate", AmountUnit::Rate, 75_000),
                ("sectors", AmountUnit::Count, 3)
            ]
        );
        let lists = |place: usize, value| all[place].set(&brief, value).lists.concat();
        assert!(lists(0, 2_000_000_000).contains("at = \"2s\"lose"));
        assert!(lists(1, 10_000).contains("nth = 2, rate = \"1%\" }"));
        assert!(lists(2, 1).contains("sectors = 1, files"));
    }

    #[test]
    fn user_text_has_no_amounts() {
        let mut brief = brief(&[
            r#"bit-rot = { files = "12" }"#,
            r#"invoke = { client = "c1", key = "12", op = "put", value = "5s" }"#,
            r#"bit-rot = { files = "a\" 12 \\" }"#,
        ]);
        let option = ("subject".to_owned(), "delay".to_owned());
        brief.settings.push((option, r#"delay = "5ms""#.to_owned()));
        assert_eq!(Amount::all(&brief), []);
    }

    #[test]
    fn rounder_values_are_distinct_and_roundest_first() {
        let of = |line: &str| Amount::all(&brief(&[line]))[0].rounder_values();
        let ms = |all: Vec<i64>| all.into_iter().map(|ns| ns / 1_000_000).collect::<Vec<_>>();
        assert_eq!(
            ms(of("at = \"1384ms\"")),
            [1000, 2000, 1300, 1400, 1380, 1390]
        );
        assert_eq!(ms(of("hold = \"400ms\"")), [20, 100, 200]);
        assert!(of("hold = \"1ms\"").is_empty(), "1 ms is the minimum");
        assert_eq!(of("by = \"-2500ms\"").last(), Some(&-3_000_000_000));
        assert!(of("operations = 9").is_empty());
    }

    #[test]
    fn middle_is_round_and_near_the_lower_end() {
        let brief = brief(&["hold = \"180ms\""]);
        let hold = &Amount::all(&brief)[0];
        let ms = |low: i64, high: i64| {
            let middle = hold.middle([low * 1_000_000, high * 1_000_000]);
            middle.map(|ns| ns / 1_000_000)
        };
        assert_eq!(ms(160, 18_000), Some(400));
        assert_eq!(ms(170, 250), Some(200));
        assert_eq!((ms(180, 180), ms(0, 500), ms(170, 190)), (None, None, None));
        assert_eq!(ms(90, 360), None, "there is room on both sides");
    }

    #[test]
    fn nearby_values_are_tried_first() {
        let brief = brief(&["hold = \"200ms\""]);
        let all = Amount::all(&brief);
        let ms = |all: Vec<i64>| all.into_iter().map(|ns| ns / 1_000_000).collect::<Vec<_>>();
        assert_eq!(ms(all[0].smaller_values()), [180, 100, 50, 20, 2]);
        assert_eq!(ms(all[0].larger_values()), [220, 300, 600, 2000, 20_000]);
        let at_once = Amount::all(&self::brief(&["at = \"0s\""]));
        assert_eq!(at_once[0].larger_values().first(), Some(&1_100_000));
    }
}
