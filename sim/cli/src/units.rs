//! Parsers for durations, percentages and counts in flags. They accept the same syntax as
//! [scenario files](synod_scenario::units).

use std::num::NonZero;
use std::ops::{Bound, RangeBounds};
use std::time::Duration;

use clap::builder::TypedValueParser;
use synod_scenario::units::{Count, Rate, Time, parse, parse_unbounded};

/// Parses a positive duration such as `10m`, `1.5s`, `1h30m` or `500 ms`.
///
/// # Errors
/// Fails if `text` is not a duration, is not positive, or is 2^32 hours or more.
pub fn duration(text: &str) -> Result<Duration, String> {
    const NANOS_PER_SECOND: i128 = 1_000_000_000;
    let nanos = parse_unbounded::<Time>(text).map_err(|error| {
        format!(
            "{}; write a time with its unit: 500ms, 1.5s, 10m, 1h30m",
            error.label
        )
    })?;
    if nanos <= 0 {
        return Err("the time must be positive: write 1ms or more".to_owned());
    }
    // 2^32 hours is far from where adding a duration to an `Instant` overflows.
    let seconds = u64::try_from(nanos / NANOS_PER_SECOND).ok();
    let seconds = seconds.filter(|seconds| *seconds < 3_600 << 32);
    let seconds = seconds.ok_or_else(|| format!("`{text}` is too long"))?;
    let rest = u32::try_from(nanos % NANOS_PER_SECOND).expect("the remainder is below one second");
    Ok(Duration::new(seconds, rest))
}

/// Parses a whole number such as `20000` or `20_000`.
fn parse_integer<T: TryFrom<i128>>(text: &str) -> Option<T> {
    T::try_from(parse_unbounded::<Count>(text).ok()?).ok()
}

/// Returns the parser for a flag that takes a whole number in `range`.
pub(super) fn count<T>(
    range: impl RangeBounds<T> + Clone + Send + Sync + 'static,
) -> impl TypedValueParser<Value = T>
where
    T: TryFrom<i128> + PartialOrd + std::fmt::Display + Clone + Send + Sync + 'static,
{
    move |text: &str| {
        parse_integer(text)
            .filter(|number| range.contains(number))
            .ok_or_else(|| {
                let lower = match range.start_bound() {
                    Bound::Included(low) => format!("at least {low}"),
                    Bound::Excluded(low) => format!("above {low}"),
                    Bound::Unbounded => "at least 0".to_owned(),
                };
                let upper = match range.end_bound() {
                    Bound::Included(high) => format!(" and at most {high}"),
                    Bound::Excluded(high) => format!(" and below {high}"),
                    Bound::Unbounded => String::new(),
                };
                format!("expected a whole number that is {lower}{upper}")
            })
    }
}

/// Returns the parser for a number of millions, such as `20` or `0.05`. Its value counts ones, from `least` on.
pub(super) fn millions(least: u64) -> impl TypedValueParser<Value = u64> {
    move |text: &str| {
        let ones = text
            .replace('_', "")
            .parse::<f64>()
            .map(|it| (it * 1e6 - 1e-3).ceil());
        let ones = ones.ok().filter(|it| (least as f64..1e12).contains(it));
        let lower = if least == 0 { "at least 0" } else { "above 0" };
        ones.map(|it| it as u64)
            .ok_or_else(|| format!("expected a number of millions that is {lower} and below 1000000, such as 20 or 0.05"))
    }
}

/// The limit on workers per core. More would only compete for CPU time and memory.
const WORKERS_PER_CORE_MAX: usize = 8;

/// The number of workers that is allowed even on a machine with few cores.
const WORKERS_ALWAYS_ALLOWED: usize = 64;

/// Parses a number of workers.
///
/// # Errors
/// Fails unless `text` is a whole number from 1 to 64, or to 8 per core if that is more.
pub fn workers(text: &str) -> Result<NonZero<usize>, String> {
    let requested: NonZero<usize> =
        parse_integer(text).and_then(NonZero::new).ok_or_else(|| {
            "expected a number of workers, 1 or more; the default is one per core".to_owned()
        })?;
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let limit = cores
        .saturating_mul(WORKERS_PER_CORE_MAX)
        .max(WORKERS_ALWAYS_ALLOWED);
    if requested.get() > limit {
        let s = if cores == 1 { "" } else { "s" };
        return Err(format!(
            "that is more than {cores} core{s} can use: the limit is {limit}, and the default is \
             one per core"
        ));
    }
    Ok(requested)
}

/// Parses `10%`, `0.5%`, `200ppm` or `10` (percent) into parts per million.
///
/// # Errors
/// Fails if `text` is not a rate between 0% and 100%.
pub fn percent(text: &str) -> Result<u32, String> {
    let ppm = parse::<Rate>(text).ok().and_then(|ppm| ppm.try_into().ok());
    ppm.ok_or_else(|| "expected a percentage between 0% and 100%, such as 10% or 0.5%".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_durations() {
        assert_eq!(duration("10m"), Ok(Duration::from_secs(600)));
        assert_eq!(duration("1h30m"), Ok(Duration::from_secs(5_400)));
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        for wrong in [
            "",
            "10",
            "m",
            "0s",
            "10x",
            "-1s",
            "1..5s",
            "1 30s",
            "99999999999h",
            "10m5",
        ] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn out_of_range_errors_state_the_limit() {
        assert!(duration("0s").is_err_and(|help| help.contains("1ms or more")));
        assert!(duration("0").is_err_and(|help| help.contains("with its unit")));
        assert_eq!(workers("3").map(NonZero::get), Ok(3));
        for wrong in ["0", "-1", "many", ""] {
            assert!(workers(wrong).is_err_and(|help| help.contains("1 or more")));
        }
        assert!(workers("64").is_ok());
        assert!(workers("1000000").is_err_and(|help| help.contains("more than")));
    }

    /// Loads a scenario with `key` set to `text`, and draws its plan.
    fn plan_with(key: &str, text: &str) -> synod_scenario::plan::Plan {
        let file = format!("format = 1\ntitle = 't'\nwhy = 'w'\n{key} = '{text}'\n[workload]\n");
        let scenario =
            synod_scenario::load::parse("x", &file, &[], &synod_core::known_names::names());
        synod_scenario::plan::draw::draw(&scenario.unwrap_or_else(|error| panic!("{error}")), 0)
    }

    #[test]
    fn flags_and_files_read_the_same_quantities() {
        for (text, millis) in [
            ("1.5s", 1_500),
            ("1m30s", 90_000),
            ("1m 30s", 90_000),
            ("30s1min", 90_000),
            ("2m", 120_000),
            ("500 ms", 500),
            ("+1_000ms", 1_000),
            ("2000us", 2),
            ("0.5h", 1_800_000),
        ] {
            assert_eq!(duration(text), Ok(Duration::from_millis(millis)), "{text}");
            assert_eq!(
                plan_with("heal.at", text).heal.at.0,
                millis * 1_000_000,
                "{text}"
            );
        }
        for (text, ppm) in [
            ("10", 100_000),
            ("0.5", 5_000),
            ("10 %", 100_000),
            ("200ppm", 200),
        ] {
            assert_eq!(percent(text), Ok(ppm), "{text}");
            assert_eq!(plan_with("network.loss", text).network.loss, ppm, "{text}");
        }
        assert_eq!(parse_integer("1_000"), Some(1_000));
        assert_eq!(
            plan_with("engine.window", "1_000").cluster.knobs.window,
            1_000
        );
        assert_eq!(parse_integer("18446744073709551615"), Some(u64::MAX));
        assert!(
            duration("4294967295h").is_ok(),
            "the limit of one year applies only to scenarios"
        );
    }

    #[test]
    fn parses_percentages() {
        assert_eq!(
            ["0%", "1%", "0.5%", "100", "10.25%", "0.0001%"].map(percent),
            [
                Ok(0),
                Ok(10_000),
                Ok(5_000),
                Ok(1_000_000),
                Ok(102_500),
                Ok(1)
            ]
        );
        for wrong in ["", "%", "101%", "-1%", "x", "1.", ".5", "1.00001%", "1e1"] {
            assert!(percent(wrong).is_err(), "{wrong}");
        }
    }
}
