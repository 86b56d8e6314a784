//! Exact binomial confidence bounds (Clopper and Pearson, 1934), and medians of the effort needed
//! to detect a bug.
//!
//! There are two medians. `synod hunt` continues after a detection, so it measures a rate, from
//! which `median_runs` derives the median number of seeds. A trial of `cargo xtask explore` ends
//! at its first detection or its time limit, and its detection rate need not be constant, so
//! [`median_time`] uses the Kaplan-Meier estimator.
//!
//! The bounds come from the regularised incomplete beta function, inverted by bisection. Accurate
//! to about ten digits for up to 10^8 runs. The function of `statrs` stops after 140 terms, which are too
//! few for millions of hits.

/// Returns the two-sided 95 % confidence interval of a rate observed as `hits` in `runs`. It is
/// `(0, 1)` if there are no runs.
pub(crate) fn ci95(hits: u64, runs: u64) -> (f64, f64) {
    (lower(hits, runs, 0.025), upper(hits, runs, 0.025))
}

/// Returns the one-sided upper 95 % bound of the rate. Without hits it is `1 - 0.05^(1/runs)`.
pub(crate) fn upper95(hits: u64, runs: u64) -> f64 {
    upper(hits, runs, 0.05)
}

/// The largest result of [`fisher`] that counts as evidence of a difference.
pub const SIGNIFICANCE: f64 = 0.05;

/// Returns the probability that the first sample has at least its hits, if both have one rate: Fisher's one-sided
/// exact test. A sample is a number of hits and a number of runs.
pub fn fisher((hits, runs): (u64, u64), (other_hits, other_runs): (u64, u64)) -> f64 {
    let ln_factorial = |n: u64| ln_gamma(float(n + 1));
    let ln_choose = |n: u64, k: u64| ln_factorial(n) - ln_factorial(k) - ln_factorial(n - k);
    let all = hits + other_hits;
    let share = |own| {
        ln_choose(runs, own) + ln_choose(other_runs, all - own) - ln_choose(runs + other_runs, all)
    };
    let sum: f64 = (hits..=all.min(runs)).map(|own| share(own).exp()).sum();
    // Small samples give exactly one in twenty, which must not depend on rounding errors.
    (sum * 1e9).round() / 1e9
}

/// Returns the number of runs that contain a hit with probability 1/2: `ln 2 / -ln(1 - rate)`, and
/// at least 1. Returns `None` if there are no hits.
pub(crate) fn median_runs(hits: u64, runs: u64) -> Option<f64> {
    match hits {
        0 => None,
        all if all >= runs => Some(1.0),
        some => Some((std::f64::consts::LN_2 / -(-(float(some) / float(runs))).ln_1p()).max(1.0)),
    }
}

/// Returns the median time to detection (Kaplan and Meier, 1958). Each trial is its duration and
/// whether it ended in a detection. Returns `None` if the median lies beyond all observed times.
pub fn median_time(tries: &[(f64, bool)]) -> Option<f64> {
    let mut tries = tries.to_vec();
    // On a tie, a detection sorts first: the abandoned trial was still searching at that time.
    tries.sort_by(|one, other| one.0.total_cmp(&other.0).then(other.1.cmp(&one.1)));
    let mut searching = 1.0;
    for (ended, (time, found)) in tries.iter().enumerate() {
        if *found {
            searching *= 1.0 - 1.0 / float((tries.len() - ended) as u64);
        }
        if searching < 0.5 + 1e-9 {
            return Some(*time);
        }
    }
    None
}

fn lower(hits: u64, runs: u64, tail: f64) -> f64 {
    if hits == 0 || runs == 0 {
        0.0
    } else {
        beta_quantile(float(hits), float(runs.saturating_sub(hits)) + 1.0, tail)
    }
}

fn upper(hits: u64, runs: u64, tail: f64) -> f64 {
    match hits {
        all if all >= runs => 1.0,
        0 => -(tail.ln() / float(runs)).exp_m1(),
        some => beta_quantile(float(some) + 1.0, float(runs - some), 1.0 - tail),
    }
}

const fn float(count: u64) -> f64 {
    count as f64
}

/// Returns the `x` at which the regularised incomplete beta function equals `p`.
fn beta_quantile(a: f64, b: f64, p: f64) -> f64 {
    let (mut low, mut high) = (0.0, 1.0);
    for _ in 0..100 {
        let middle = f64::midpoint(low, high);
        if beta(a, b, middle) < p {
            low = middle;
        } else {
            high = middle;
        }
    }
    f64::midpoint(low, high)
}

/// Evaluates the regularised incomplete beta function by its continued fraction, using symmetry to
/// stay where the fraction converges quickly.
fn beta(a: f64, b: f64, x: f64) -> f64 {
    if x <= 0.0 || x >= 1.0 {
        return x.clamp(0.0, 1.0);
    }
    let front = (ln_gamma(a + b) - ln_gamma(a) - ln_gamma(b) + a * x.ln() + b * (-x).ln_1p()).exp();
    if x < (a + 1.0) / (a + b + 2.0) {
        front * continued_fraction(a, b, x) / a
    } else {
        1.0 - front * continued_fraction(b, a, 1.0 - x) / b
    }
}

/// Lentz's evaluation of the continued fraction of the incomplete beta function.
fn continued_fraction(a: f64, b: f64, x: f64) -> f64 {
    let apart = |value: f64| if value.abs() < 1e-300 { 1e-300 } else { value };
    let (mut c, mut d) = (1.0, 1.0 / apart(1.0 - (a + b) * x / (a + 1.0)));
    let mut fraction = d;
    let mut m = 0.0;
    for _ in 0..10_000 {
        m += 1.0;
        let even = m * (b - m) * x / ((a + 2.0 * m - 1.0) * (a + 2.0 * m));
        d = 1.0 / apart(1.0 + even * d);
        c = apart(1.0 + even / c);
        fraction *= d * c;
        let odd = -(a + m) * (a + b + m) * x / ((a + 2.0 * m) * (a + 2.0 * m + 1.0));
        d = 1.0 / apart(1.0 + odd * d);
        c = apart(1.0 + odd / c);
        fraction *= d * c;
        if (d * c - 1.0).abs() < 1e-14 {
            break;
        }
    }
    fraction
}

/// The logarithm of the gamma function for positive arguments: Stirling's series after shifting the
/// argument above 10.
fn ln_gamma(x: f64) -> f64 {
    let (mut x, mut shift) = (x, 0.0);
    while x < 10.0 {
        shift += x.ln();
        x += 1.0;
    }
    let inverse = 1.0 / (x * x);
    let series = (1.0 / 12.0
        - inverse
            * (1.0 / 360.0
                - inverse * (1.0 / 1260.0 - inverse * (1.0 / 1680.0 - inverse / 1188.0))))
        / x;
    (x - 0.5) * x.ln() - x + 0.5 * std::f64::consts::TAU.ln() + series - shift
}

#[cfg(test)]
mod tests {
    use super::*;

    fn close(found: f64, known: f64) {
        assert!((found - known).abs() < 1e-6, "{found} is not {known}");
    }

    #[test]
    fn intervals_agree_with_published_values() {
        // R: binom.test(x, n)$conf.int
        for (hits, runs, low, high) in [
            (1, 10, 0.002_528_579, 0.445_016_117),
            (5, 10, 0.187_086_028, 0.812_913_972),
            (20, 400, 0.030_809_7, 0.076_163_4),
            (10, 10, 0.691_502_892, 1.0),
        ] {
            let (found_low, found_high) = ci95(hits, runs);
            assert!(
                (found_low - low).abs() < 2e-5 && (found_high - high).abs() < 2e-5,
                "{hits}/{runs}: {found_low} {found_high}"
            );
        }
    }

    #[test]
    fn fishers_test_gives_the_odds_of_the_tea_tasting() {
        close(fisher((4, 4), (0, 4)), 1.0 / 70.0);
        close(fisher((3, 4), (1, 4)), 17.0 / 70.0);
        close(fisher((2, 4), (0, 0)), 1.0);
    }

    #[test]
    fn interval_of_many_runs_approaches_the_normal_one() {
        for (hits, runs) in [
            (500_000, 1_000_000),
            (1_000_000, 100_000_000),
            (50_000_000, 100_000_000),
        ] {
            let ((low, high), rate) = (ci95(hits, runs), float(hits) / float(runs));
            let half = 1.959_964 * (rate * (1.0 - rate) / float(runs)).sqrt();
            close(low, rate - half);
            close(high, rate + half);
        }
    }

    #[test]
    fn bound_without_failures_follows_the_rule_of_three() {
        close(upper95(0, 2000), 1.0 - 0.05_f64.powf(1.0 / 2000.0));
        close(upper95(0, 1), 0.95);
        close(upper95(0, 0), 1.0);
    }

    #[test]
    fn upper_bound_matches_the_binomial_tail() {
        // At the upper bound, P(X <= 2 | n = 50, p) is 5 %.
        let p = upper95(2, 50);
        let q: f64 = 1.0 - p;
        close(
            q.powi(50) + 50.0 * p * q.powi(49) + 1225.0 * p * p * q.powi(48),
            0.05,
        );
    }

    #[test]
    fn abandoned_trials_are_censored() {
        let median = median_time;
        assert_eq!(median(&[]), None);
        assert_eq!(median(&[(3.0, true), (1.0, true), (2.0, true)]), Some(2.0));
        assert_eq!(median(&[(9.0, false), (3.0, true)]), Some(3.0));
        assert_eq!(median(&[(9.0, false), (3.0, true), (9.0, false)]), None);
        // The second trial is censored, so the survival function is 5/6, then 5/8, then 5/12.
        let tries = [1.0, 2.0, 3.0, 4.0, 5.0, 6.0].map(|time| (time, time != 2.0));
        assert_eq!(median(&tries), Some(4.0));
        assert_eq!(median(&[(5.0, false), (5.0, true)]), Some(5.0));
    }

    #[test]
    fn the_median_is_null_where_undetected_and_at_least_one() {
        assert_eq!(median_runs(0, 100), None);
        assert_eq!(median_runs(100, 100), Some(1.0));
        close(median_runs(1, 100).expect("seen once"), 68.967_563);
        assert_eq!(median_runs(90, 100), Some(1.0));
    }
}
