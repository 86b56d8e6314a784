//! Parses timestamps and maps them to the `u64` times of a history.
//!
//! Decimal fractions are compared exactly, to 18 places. Rounding through `f64` would merge
//! nanosecond timestamps.

use toml_datetime::{Datetime, Offset};

use crate::history::input::edn::Edn;
use crate::history::input::json;
use crate::history::input::line_error::ParseError;
use crate::history::recorded::NEVER;

const PLACES: usize = 18;

/// The number of ticks in one unit of the history's clock, or in one second of a date.
const UNIT: i128 = 10i128.pow(PLACES as u32);

/// The time of an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Timestamp {
    /// The event has no time.
    Missing,
    /// A number of any unit, in ticks.
    Number(i128),
    /// A date and time, in ticks since 1970.
    Date(i128),
}

impl Timestamp {
    /// The time that `jepsen.history` writes for an event without one.
    pub const UNSET: Self = Self::Number(-UNIT);

    /// Parses a number, a number in a string, or an ISO 8601 date and time.
    pub fn parse(value: &Edn) -> Result<Self, ParseError> {
        let parsed = match value.untagged() {
            Edn::Integer(text) | Edn::Other(text) | Edn::Text(text) => number(text)
                .map(Self::Number)
                .or_else(|| date(text).map(Self::Date)),
            _ => None,
        };
        parsed.ok_or_else(|| ParseError::Time(value.clone()))
    }

    /// The ticks, if there is a time.
    pub fn ticks(self) -> Option<i128> {
        match self {
            Self::Missing => None,
            Self::Number(ticks) | Self::Date(ticks) => Some(ticks),
        }
    }

    /// Whether this is `i64::MAX` or later, the return time of a Porcupine operation that timed
    /// out.
    pub fn is_infinite(self) -> bool {
        matches!(self, Self::Number(ticks) if ticks >= i128::from(i64::MAX) * UNIT)
    }

    /// Names the kind of time, for messages.
    pub fn kind(self) -> &'static str {
        match self {
            Self::Missing => "no time",
            Self::Number(_) => "a time as a number",
            Self::Date(_) => "a time as a date",
        }
    }
}

fn number(text: &str) -> Option<i128> {
    let ticks = if let Ok(whole) = text.parse::<i128>() {
        whole.checked_mul(UNIT)?
    } else {
        let text = text.strip_suffix('M').unwrap_or(text);
        serde_json::from_str::<serde_json::Number>(text).ok()?;
        let decimal = json::number(text.trim()).ok()?;
        let (whole, fraction) = decimal.split_once('.').unwrap_or((&decimal, ""));
        format!("{whole}{fraction:0<PLACES$.PLACES$}")
            .parse()
            .ok()?
    };
    (ticks.unsigned_abs() < 100 * UNIT.unsigned_abs().pow(2)).then_some(ticks)
}

/// Parses RFC 3339 and its common variants. A time without an offset is read as UTC.
fn date(text: &str) -> Option<i128> {
    let text = text.trim().trim_end_matches(" UTC").replace(',', ".");
    let (day, time) = (text.get(..10)?, text.get(11..)?.replace(' ', ""));
    // ISO 8601 also allows the offsets `+01` and `+0100`.
    let time = match time.find(['+', '-']).map(|sign| time.len() - sign) {
        Some(3) => time + ":00",
        Some(5) => format!(
            "{}:{}",
            time.get(..time.len() - 2)?,
            time.get(time.len() - 2..)?
        ),
        _ => time,
    };
    let parsed: Datetime = format!("{day}T{time}").parse().ok()?;
    let (date, time) = (parsed.date?, parsed.time?);
    // Years start in March, which puts the leap day last.
    let year = i128::from(date.year) - i128::from(date.month <= 2);
    let day_of_year =
        (153 * ((i128::from(date.month) + 9) % 12) + 2) / 5 + i128::from(date.day) - 1;
    let days = year * 365 + year / 4 - year / 100 + year / 400 + day_of_year - 719_468;
    let offset = match parsed.offset {
        Some(Offset::Custom { minutes }) => i128::from(minutes),
        _ => 0,
    };
    let minutes = (days * 24 + i128::from(time.hour)) * 60 + i128::from(time.minute) - offset;
    let seconds = minutes * 60 + i128::from(time.second.unwrap_or(0));
    Some(seconds * UNIT + i128::from(time.nanosecond.unwrap_or(0)) * (UNIT / 1_000_000_000))
}

/// An order-preserving map from ticks to the times of a history.
#[derive(Clone, Copy, Debug)]
pub struct Scale {
    origin: i128,
    step: u128,
}

impl Scale {
    /// Keeps non-negative integers as they are. Other times count from the earliest one, in the
    /// largest power of ten that represents all of them exactly, if that fits 64 bits.
    pub fn fitting(ticks: impl Iterator<Item = i128> + Clone) -> Self {
        let first = ticks.clone().min().unwrap_or(0);
        let last = ticks.clone().max().unwrap_or(0);
        let mut step = UNIT;
        for tick in ticks {
            while tick % step != 0 {
                step /= 10;
            }
        }
        let is_plain = step == UNIT && first >= 0 && last / UNIT < i128::from(NEVER);
        let origin = if is_plain { 0 } else { first };
        let mut step = step.unsigned_abs();
        // A coarser step can only make operations overlap, so it causes no false violation.
        while last.abs_diff(origin) / step >= u128::from(NEVER) {
            step *= 10;
        }
        Self { origin, step }
    }

    /// Converts one of the times that the scale was fitted to.
    pub fn apply(self, ticks: i128) -> u64 {
        u64::try_from(ticks.abs_diff(self.origin) / self.step).expect("the scale fits every time")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scaled(times: &[&str]) -> Vec<u64> {
        let ticks = |text: &&str| {
            Timestamp::parse(&Edn::Text((*text).into()))
                .unwrap()
                .ticks()
                .unwrap()
        };
        let scale = Scale::fitting(times.iter().map(ticks));
        times.iter().map(|text| scale.apply(ticks(text))).collect()
    }

    #[test]
    fn numbers_keep_their_order_exactly() {
        assert_eq!(scaled(&["5", "7.0", "1e3"]), [5, 7, 1000]);
        assert_eq!(scaled(&["-3", "2"]), [0, 5]);
        assert_eq!(scaled(&["-0.5", "0", "1.25"]), [0, 50, 175]);
        assert_eq!(
            scaled(&["1709287200.000000001", "1709287200", "1709287201"]),
            [1, 0, 1_000_000_000]
        );
        let wide = scaled(&["1.2345678901234567e-05", "100.5", "100.6"]);
        assert!(wide[0] < wide[1] && wide[1] < wide[2], "{wide:?}");
    }

    #[test]
    fn dates_are_compared_across_offsets_and_leap_days() {
        let same = [
            "2024-03-01T00:30:00Z",
            "2024-03-01 01:30:00+01:00",
            "2024-03-01T01:30:00,000+0100",
            "2024-02-29T19:30:00-05",
            "2024-03-01 00:30:00 +0000 UTC",
            "2024-03-01T00:30:00",
        ];
        assert_eq!(scaled(&same), [1_709_253_000; 6]);
        assert_eq!(
            scaled(&["2023-12-31T23:59:59.999Z", "2024-01-01T00:00:00Z"]),
            [0, 1]
        );
    }

    #[test]
    fn other_text_is_rejected() {
        for text in [
            "",
            "soon",
            "01/02/2024 10:00",
            "2024-03-01",
            "2024-13-01T00:00:00",
            "1e30",
            "1,5",
        ] {
            assert!(Timestamp::parse(&Edn::Text(text.into())).is_err(), "{text}");
        }
    }
}
