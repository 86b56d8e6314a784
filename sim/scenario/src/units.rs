//! Quantities with units, such as `"150ms"`, `"5%"` and `"64MiB"`. Scenario files and command-line
//! flags share this grammar.
//!
//! A quantity is stored as an integer in its smallest unit. A decimal such as `"1.5ms"` must be a
//! whole number of that unit; no floating-point arithmetic is used.

use std::fmt;

/// The three texts of an error or warning.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Diagnostic {
    /// The error's first line.
    pub title: String,
    /// The text under the underlined span.
    pub label: String,
    /// The suggested fix.
    pub help: String,
}

impl Diagnostic {
    /// Creates a message.
    pub fn new(
        title: impl Into<String>,
        label: impl Into<String>,
        help: impl Into<String>,
    ) -> Self {
        Self {
            title: title.into(),
            label: label.into(),
            help: help.into(),
        }
    }
}

/// Writes one text per line. A serde error carries a single string, which `problem` splits again.
impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n{}\n{}", self.title, self.label, self.help)
    }
}

/// A kind of quantity.
pub trait Unit {
    /// A noun phrase for error messages, such as `a time`.
    const WHAT: &'static str;
    /// Example values for error messages, such as `"150ms", "2s"`.
    const EXAMPLE: &'static str;
    /// Each suffix with its size in the smallest unit. [`show`] uses the first that divides the
    /// value evenly.
    const SUFFIXES: &'static [(&'static str, i64)];
    /// The smallest value.
    const MIN: i64;
    /// The largest value.
    const MAX: i64;
    /// Whether a TOML integer without a suffix is valid.
    const BARE: bool;
    /// The suffix of a number that is written without one.
    const IMPLIED_SUFFIX: &'static str = "";
    /// Whether several terms add up, as in `1m30s`.
    const COMPOUND: bool = false;
}

macro_rules! unit {
    (
        $(#[$doc:meta])* $name:ident,
        $what:literal,
        $example:literal,
        $min:expr,
        $max:expr,
        $bare:literal,
        $suffixes:expr
        $(, $constant:ident: $type:ty = $value:expr)*
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum $name {}

        impl Unit for $name {
            const WHAT: &'static str = $what;
            const EXAMPLE: &'static str = $example;
            const SUFFIXES: &'static [(&'static str, i64)] = $suffixes;
            const MIN: i64 = $min;
            const MAX: i64 = $max;
            const BARE: bool = $bare;
            $(const $constant: $type = $value;)*
        }
    };
}

const TIMES: &[(&str, i64)] = &[
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("us", 1_000),
    ("ns", 1),
    ("min", 60_000_000_000),
    ("m", 60_000_000_000),
    ("h", 3_600_000_000_000),
];
const YEAR: i64 = 365 * 24 * 3_600 * 1_000_000_000;

unit!(
    /// A duration, or a time since the start of the run, in nanoseconds.
    Time, "a time", "\"150ms\", \"2s\" or \"1ms..5ms\"", 0, YEAR, false, TIMES,
    COMPOUND: bool = true
);
unit!(
    /// A signed duration, in nanoseconds.
    Offset, "a signed time", "\"-200ms..200ms\"", -YEAR, YEAR, false, TIMES,
    COMPOUND: bool = true
);
unit!(
    /// A probability, in parts per million.
    Rate, "a probability", "\"5%\", \"200ppm\" or \"0%..5%\"", 0, 1_000_000, false, &[
        ("%", 10_000),
        ("ppm", 1),
    ],
    IMPLIED_SUFFIX: &'static str = "%"
);
unit!(
    /// A clock's rate error, in parts per million.
    Drift,
    "a clock drift",
    "\"-200ppm..200ppm\"",
    -500_000,
    500_000,
    false,
    &[("ppm", 1), ("%", 10_000),]
);
unit!(
    /// A size in bytes.
    Size,
    "a size",
    "\"4KiB\" or \"64MiB\"",
    0,
    1 << 40,
    false,
    &[
        ("GiB", 1 << 30),
        ("MiB", 1 << 20),
        ("KiB", 1 << 10),
        ("B", 1),
    ]
);
unit!(
    /// A count, which has no unit.
    Count,
    "a number",
    "3 or \"1..8\"",
    0,
    1_000_000_000,
    true,
    &[("", 1)]
);
unit!(
    /// A number of requests per second.
    Pace,
    "a request rate",
    "\"50/s\"",
    1,
    1_000_000,
    false,
    &[("/s", 1)]
);

/// Parses a quantity into its smallest unit.
///
/// # Errors
/// Fails if the number or suffix is invalid, or if the value is fractional or out of range.
pub fn parse<U: Unit>(text: &str) -> Result<i64, Diagnostic> {
    Grammar::of::<U>().parse(text)
}

/// As [`parse`], without the bounds that scenarios put on the unit.
pub fn parse_unbounded<U: Unit>(text: &str) -> Result<i128, Diagnostic> {
    Grammar::of::<U>().parse_unbounded(text)
}

/// Returns `value` if it is within the unit's bounds.
///
/// # Errors
/// Fails with a message that gives the bounds.
pub(crate) fn check_unit_bounds<U: Unit>(value: i64) -> Result<i64, Diagnostic> {
    Grammar::of::<U>().check_bounds(value)
}

/// Formats a quantity as an integer with one suffix. [`parse`] reads it back exactly.
pub fn show<U: Unit>(value: i64) -> String {
    Grammar::of::<U>().format_integer(value)
}

/// Formats a quantity as a decimal in the largest unit that does not exceed it, such as `265.7ms`.
/// [`parse`] reads it back exactly.
pub(crate) fn show_decimal<U: Unit>(value: i64) -> String {
    Grammar::of::<U>().format_decimal(value)
}

/// The constants of a [`Unit`] as a value, so that parsing and formatting are compiled only once.
struct Grammar {
    noun: &'static str,
    example: &'static str,
    suffixes: &'static [(&'static str, i64)],
    min: i64,
    max: i64,
    implied_suffix: &'static str,
    is_compound: bool,
}

impl Grammar {
    const fn of<U: Unit>() -> Self {
        Self {
            noun: U::WHAT,
            example: U::EXAMPLE,
            suffixes: U::SUFFIXES,
            min: U::MIN,
            max: U::MAX,
            implied_suffix: U::IMPLIED_SUFFIX,
            is_compound: U::COMPOUND,
        }
    }

    fn parse(&self, text: &str) -> Result<i64, Diagnostic> {
        let value = i64::try_from(self.parse_unbounded(text)?).map_err(|_| self.inexact(text))?;
        self.check_bounds(value)
    }

    fn parse_unbounded(&self, text: &str) -> Result<i128, Diagnostic> {
        let is_numeric = |c: char| c.is_ascii_digit() || c == '_' || c == '.';
        let trimmed = text.trim();
        let (sign, mut rest) = match trimmed.as_bytes().first() {
            Some(b'-') => (-1, &trimmed[1..]),
            Some(b'+') => (1, &trimmed[1..]),
            _ => (1, trimmed),
        };
        let mut total: i128 = 0;
        loop {
            let (number, tail) = rest.split_at(rest.find(|c| !is_numeric(c)).unwrap_or(rest.len()));
            let number = number.replace('_', "");
            if number.is_empty() {
                return Err(Diagnostic::new(
                    format!("`{text}` is not {}", self.noun),
                    "no number here",
                    format!("write {}", self.example),
                ));
            }
            let next_term = tail.find(|c: char| c.is_ascii_digit());
            let (suffix, tail) =
                tail.split_at(next_term.filter(|_| self.is_compound).unwrap_or(tail.len()));
            let suffix = match suffix.trim() {
                "" => self.implied_suffix,
                written => written,
            };
            let Some((_, scale)) = self.suffixes.iter().find(|(name, _)| *name == suffix) else {
                return Err(self.wrong_unit(trimmed, suffix));
            };
            let sum = scaled(&number, *scale).and_then(|term| total.checked_add(term));
            total = sum.ok_or_else(|| self.inexact(text))?;
            if tail.is_empty() {
                return Ok(sign * total);
            }
            rest = tail;
        }
    }

    fn check_bounds(&self, value: i64) -> Result<i64, Diagnostic> {
        if (self.min..=self.max).contains(&value) {
            return Ok(value);
        }
        let bounds = format!(
            "{} must be between {} and {}",
            self.noun,
            self.format_integer(self.min),
            self.format_integer(self.max)
        );
        Err(Diagnostic::new(
            format!("{} is out of bounds", self.format_integer(value)),
            "out of bounds",
            bounds,
        ))
    }

    fn format_integer(&self, value: i64) -> String {
        let (suffix, scale) = self
            .suffixes
            .iter()
            .find(|(_, scale)| value % scale == 0)
            .unwrap_or(&("", 1));
        format!("{}{suffix}", value / scale)
    }

    fn format_decimal(&self, value: i64) -> String {
        let fits = |(_, scale): &&(&str, i64)| value.abs() >= *scale;
        let Some((suffix, scale)) = self.suffixes.iter().find(fits) else {
            return self.format_integer(value);
        };
        let digits = scale.ilog10() as usize;
        if value % scale == 0 || 10i64.pow(scale.ilog10()) != *scale {
            return self.format_integer(value);
        }
        let sign = if value < 0 { "-" } else { "" };
        let (whole, part) = (value.abs() / scale, value.abs() % scale);
        let part = format!("{part:0digits$}");
        format!("{sign}{whole}.{}{suffix}", part.trim_end_matches('0'))
    }

    fn inexact(&self, text: &str) -> Diagnostic {
        Diagnostic::new(
            format!("`{text}` cannot be represented exactly"),
            "not a whole number of the smallest unit, or too large",
            format!("write {}", self.example),
        )
    }

    fn wrong_unit(&self, text: &str, suffix: &str) -> Diagnostic {
        let units: Vec<&str> = self
            .suffixes
            .iter()
            .map(|(name, _)| *name)
            .filter(|name| !name.is_empty())
            .collect();
        let label = match (units.is_empty(), suffix.is_empty()) {
            (true, _) => format!("unexpected `{suffix}`: {} has no unit", self.noun),
            (false, true) => format!("{} needs a unit", self.noun),
            (false, false) => format!("`{suffix}` is not a unit of {}", self.noun),
        };
        let units = if units.is_empty() {
            String::new()
        } else {
            format!("units: {}; ", units.join(", "))
        };
        let problem = if suffix.is_empty() {
            "missing"
        } else {
            "wrong"
        };
        Diagnostic::new(
            format!("{problem} unit in `{text}`"),
            label,
            format!("{units}write {}", self.example),
        )
    }
}

/// Multiplies a decimal number by `scale`. Returns `None` unless the product is an integer.
fn scaled(number: &str, scale: i64) -> Option<i128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if whole.is_empty()
        || (number.contains('.') && fraction.is_empty())
        || fraction.contains('.')
        || fraction.len() > 12
    {
        return None;
    }
    let whole = whole.parse::<i128>().ok()?.checked_mul(scale.into())?;
    if fraction.is_empty() {
        return Some(whole);
    }
    let tens = 10i128.pow(u32::try_from(fraction.len()).ok()?);
    let part = fraction
        .parse::<i128>()
        .ok()?
        .checked_mul(i128::from(scale))?;
    if part % tens == 0 {
        whole.checked_add(part / tens)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn quantities_are_whole_numbers_of_the_smallest_unit() {
        assert_eq!(parse::<Time>("1.5ms"), Ok(1_500_000));
        assert_eq!(parse::<Time>("2min"), Ok(120_000_000_000));
        assert_eq!(parse::<Time>("1.5h"), Ok(5_400_000_000_000));
        assert_eq!(parse::<Rate>("0.05%"), Ok(500));
        assert_eq!(parse::<Offset>("-200ms"), Ok(-200_000_000));
        assert_eq!(parse::<Size>("64MiB"), Ok(64 << 20));
        assert_eq!(parse::<Count>("1_000"), Ok(1_000));
    }

    #[test]
    fn decimal_format_uses_the_largest_unit() {
        assert_eq!(show_decimal::<Time>(265_700_000), "265.7ms");
        assert_eq!(show_decimal::<Time>(90_000_000_000), "90s");
        assert_eq!(show_decimal::<Offset>(-1_002_000), "-1.002ms");
        assert_eq!(show_decimal::<Rate>(355_300), "35.53%");
        assert_eq!(show_decimal::<Rate>(0), "0%");
    }

    #[test]
    fn errors_name_the_wrong_unit() {
        assert_eq!(
            parse::<Time>("5%").unwrap_err().label,
            "`%` is not a unit of a time"
        );
        assert_eq!(
            parse::<Time>("1m30").unwrap_err().label,
            "a time needs a unit"
        );
        assert_eq!(
            parse::<Count>("5ms").unwrap_err().label,
            "unexpected `ms`: a number has no unit"
        );
        assert_eq!(
            parse::<Time>("soon").unwrap_err().title,
            "`soon` is not a time"
        );
        assert_eq!(
            parse::<Rate>("101%").unwrap_err().title,
            "101% is out of bounds"
        );
        assert_eq!(
            parse::<Time>("0.1ns").unwrap_err().title,
            "`0.1ns` cannot be represented exactly"
        );
    }

    proptest! {
        #[test]
        fn formatting_round_trips(
            value in -YEAR..=YEAR,
            rate in 0..=1_000_000i64,
            size in 0..=1i64 << 40,
        ) {
            prop_assert_eq!(parse::<Offset>(&show::<Offset>(value)), Ok(value));
            prop_assert_eq!(parse::<Offset>(&show_decimal::<Offset>(value)), Ok(value));
            prop_assert_eq!(parse::<Rate>(&show_decimal::<Rate>(rate)), Ok(rate));
            prop_assert_eq!(parse::<Size>(&show_decimal::<Size>(size)), Ok(size));
            prop_assert_eq!(parse::<Rate>(&show::<Rate>(rate)), Ok(rate));
            prop_assert_eq!(parse::<Size>(&show::<Size>(size)), Ok(size));
        }

        #[test]
        fn arbitrary_text_never_panics(text in "\\PC{0,24}") {
            let _ = parse::<Time>(&text);
            let _ = parse::<Size>(&text);
        }

        #[test]
        fn arbitrary_numbers_never_panic(text in "[-+]?[0-9_.]{0,40}(s|ms|min|GiB|)") {
            let _ = parse::<Time>(&text);
            let _ = parse::<Size>(&text);
        }
    }
}
