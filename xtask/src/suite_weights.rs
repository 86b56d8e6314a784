//! `suite-weights`: suggests each scenario's share of the default suite from the results of hunts.
//!
//! A hunt in all scenarios gives the rate r(b, s) at which a run of scenario s detects bug b. With
//! shares w, a sweep of n runs detects b with probability 1 - exp(-n Σ w(s) r(b, s)). The best
//! shares maximise the sum of these probabilities over all bugs. The sum is concave, so
//! exponentiated gradient ascent (Kivinen and Warmuth, 1997) reaches the optimum.
//!
//! The injected bugs are only a sample of the possible bugs, and the rates are estimates. Every
//! scenario therefore keeps a minimum share, and the untargeted scenarios keep a large one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail};
use clap::Args;
use synod_reports::aliases::SCENARIOS;
use synod_reports::hunt::HuntRow;
use synod_reports::table;

/// The arguments of `suite-weights`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  synod hunt --runs 8 --up-to 8 --format jsonl \\
    --scenario scenarios/liveness --scenario scenarios/safety --scenario scenarios/storage > all.jsonl
  cargo xtask suite-weights all.jsonl client.jsonl    client.jsonl: the same hunt with --checks client

A bug counts once for each file in which it was detected. Prints the current and the suggested share \
of each scenario, and the weights that give these shares.")]
pub struct Arguments {
    /// Output of `synod hunt --format jsonl`
    #[arg(required = true, value_name = "FILE")]
    hunts: Vec<PathBuf>,
    /// The number of runs within which a sweep should detect the bugs
    #[arg(long, value_name = "N", default_value_t = 600)]
    runs: u32,
}

/// The scenarios whose faults are all drawn at random, and the total share reserved for them.
const UNTARGETED: [&str; 2] = ["swarm/elections", "swarm/everything"];
const UNTARGETED_SHARE: f64 = 0.51;
/// The share that is divided evenly among all scenarios.
const EVEN_SHARE: f64 = 0.2;
/// The number of steps of the ascent.
const STEPS: u32 = 4_000;
/// The step size, relative to the steepest slope.
const STEP_SIZE: f64 = 0.1;

/// A bug's detection rate in each scenario, in the order of the scenario names.
type Rates = Vec<f64>;

/// Prints the current and the suggested share and weight of each scenario.
pub fn run(arguments: &Arguments) -> Result<()> {
    let weights = weights()?;
    let names: Vec<&str> = weights.keys().map(String::as_str).collect();
    let mut bugs = Vec::new();
    for hunt in &arguments.hunts {
        bugs.extend(rates(hunt, &names)?);
    }
    if bugs.iter().flatten().all(|rate| *rate <= 0.0) {
        bail!("these hunts detected no bug in a scenario of the default suite; see --help");
    }
    let total: f64 = weights.values().sum();
    let current: Vec<f64> = weights.values().map(|weight| weight / total).collect();
    let runs = f64::from(arguments.runs);
    let best = best_shares(&names, &bugs, runs);
    let mut rows: Vec<(f64, Vec<String>)> = names
        .iter()
        .zip(current.iter().zip(&best))
        .map(|(name, (current, best))| {
            let cells = vec![
                SCENARIOS.shown(name).to_owned(),
                format!("{:.1} %", current * 100.0),
                format!("{:.1} %", best * 100.0),
                format!("{:.0}", weights[*name]),
                format!("{:.0}", (best * total).round().max(1.0)),
            ];
            (*best, cells)
        })
        .collect();
    rows.sort_by(|left, right| right.0.total_cmp(&left.0));
    let rows: Vec<Vec<String>> = rows.into_iter().map(|(_, cells)| cells).collect();
    print!(
        "{}",
        table::plain(
            &["scenario", "share", "suggested", "weight", "suggested"],
            &rows
        )
    );
    println!(
        "of {} bugs, {} runs are expected to detect {:.1}, or {:.1} with the suggested shares",
        bugs.len(),
        arguments.runs,
        expected_detections(&bugs, &current, runs),
        expected_detections(&bugs, &best, runs),
    );
    Ok(())
}

/// Returns the weight of each scenario of the default suite. Weight 0 excludes a scenario.
fn weights() -> Result<BTreeMap<String, f64>> {
    let mut weights = BTreeMap::new();
    for folder in ["liveness", "safety", "smoke", "storage"] {
        let path = Path::new("scenarios").join(folder);
        let entries = std::fs::read_dir(&path).with_context(|| format!("{path:?}"))?;
        for entry in entries {
            let path = entry?.path();
            let text = std::fs::read_to_string(&path).with_context(|| format!("{path:?}"))?;
            let scenario: toml::Table =
                toml::from_str(&text).with_context(|| format!("{path:?}"))?;
            let weight = scenario.get("weight").and_then(toml::Value::as_integer);
            if weight == Some(0) {
                continue;
            }
            let name = path.file_stem().unwrap_or_default().to_string_lossy();
            #[expect(clippy::cast_precision_loss, reason = "weights are small")]
            weights.insert(
                SCENARIOS.stored(&format!("{folder}/{name}")).to_owned(),
                weight.unwrap_or(1) as f64,
            );
        }
    }
    Ok(weights)
}

/// Returns the rates of each bug that was detected in the file `hunt`.
fn rates(hunt: &Path, names: &[&str]) -> Result<Vec<Rates>> {
    let text = std::fs::read_to_string(hunt).with_context(|| hunt.display().to_string())?;
    let mut bugs = Vec::new();
    for line in text.lines() {
        let row: HuntRow = serde_json::from_str(line).map_err(|error| {
            anyhow!(
                "{}: {error}; expected the output of `synod hunt --format jsonl`",
                hunt.display()
            )
        })?;
        let rate = |name: &&str| {
            row.scenarios.get(*name).map_or(0.0, |share| {
                #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
                let (runs, detections) = (share.runs as f64, share.detections as f64);
                detections / runs.max(1.0)
            })
        };
        if row.detections > 0 {
            bugs.push(names.iter().map(rate).collect());
        }
    }
    Ok(bugs)
}

/// Returns the probability that one run detects `bug`.
fn rate(bug: &Rates, shares: &[f64]) -> f64 {
    bug.iter()
        .zip(shares)
        .map(|(rate, share)| rate * share)
        .sum()
}

/// Returns the expected number of `bugs` that a sweep of `runs` runs detects.
fn expected_detections(bugs: &[Rates], shares: &[f64], runs: f64) -> f64 {
    let probability = |bug: &Rates| 1.0 - (-runs * rate(bug, shares)).exp();
    bugs.iter().map(probability).sum()
}

/// Returns the shares that maximise [`expected_detections`].
fn best_shares(names: &[&str], bugs: &[Rates], runs: f64) -> Vec<f64> {
    let count = f64::from(u32::try_from(names.len()).unwrap_or(u32::MAX));
    let mut free = vec![1.0 / count; names.len()];
    let mut shares = with_reserved_shares(names, &free);
    for _ in 0..STEPS {
        let mut slopes = vec![0.0; names.len()];
        for bug in bugs {
            let miss_probability = (-runs * rate(bug, &shares)).exp();
            for (slope, rate) in slopes.iter_mut().zip(bug) {
                *slope += rate * miss_probability;
            }
        }
        let steepest = slopes.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
        for (share, slope) in free.iter_mut().zip(&slopes) {
            *share *= (STEP_SIZE * slope / steepest).exp();
        }
        let sum: f64 = free.iter().sum();
        free.iter_mut().for_each(|share| *share /= sum);
        shares = with_reserved_shares(names, &free);
    }
    shares
}

/// Scales the shares `free`, which add up to 1, to make room for the reserved shares, and adds
/// those.
fn with_reserved_shares(names: &[&str], free: &[f64]) -> Vec<f64> {
    let [all, untargeted] = [names.len(), UNTARGETED.len()]
        .map(|count| f64::from(u32::try_from(count).unwrap_or(u32::MAX)));
    let reserved = |name: &&str| {
        EVEN_SHARE / all
            + if UNTARGETED.contains(name) {
                UNTARGETED_SHARE / untargeted
            } else {
                0.0
            }
    };
    let rest = 1.0 - EVEN_SHARE - UNTARGETED_SHARE;
    names
        .iter()
        .zip(free)
        .map(|(name, free)| reserved(name) + rest * free)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_only_scenario_that_detects_a_bug_gets_the_largest_share() {
        let names = ["safety/a", "safety/b", "safety/c", "swarm/everything"];
        // Scenario a detects only the common bug, b also detects the rare one, and c detects none.
        let bugs = [vec![0.5, 0.2, 0.0, 0.4], vec![0.0, 0.01, 0.0, 0.0]];
        let best = best_shares(&names, &bugs, 100.0);
        let [a, b, c, untargeted] = best[..] else {
            panic!("expected four shares")
        };
        assert!((best.iter().sum::<f64>() - 1.0 + UNTARGETED_SHARE / 2.0).abs() < 1e-9);
        assert!(b > 0.3 && c < 0.06 && a < 0.1, "{best:?}");
        assert!(untargeted > UNTARGETED_SHARE / 2.0);
        let even = [0.25; 4];
        assert!(
            expected_detections(&bugs, &best, 100.0) > expected_detections(&bugs, &even, 100.0)
        );
    }
}
