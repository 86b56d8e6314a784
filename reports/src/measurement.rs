//! Benchmark results.

use serde::{Deserialize, Serialize};

use crate::aliases::FIGURES;
use crate::table::{self, rounded};

/// A quantity that was measured several times.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Measurement {
    /// The name of the quantity.
    pub name: String,
    /// The unit of the measurements.
    pub unit: String,
    /// The median measurement.
    pub median: f64,
    /// The smallest measurement.
    pub min: f64,
    /// The largest measurement.
    pub max: f64,
    /// The number of measurements.
    pub runs: u64,
}

impl Measurement {
    /// Summarises `samples`. All statistics are 0 if there are no samples.
    pub fn new(name: &str, unit: &str, samples: &[f64]) -> Self {
        let mut sorted = samples.to_vec();
        sorted.sort_by(f64::total_cmp);
        let at = |place: usize| sorted.get(place).copied().unwrap_or(0.0);
        let last = sorted.len().saturating_sub(1);
        Self {
            name: name.to_owned(),
            unit: unit.to_owned(),
            median: f64::midpoint(at(last / 2), at(sorted.len() / 2)),
            min: at(0),
            max: at(last),
            runs: samples.len() as u64,
        }
    }
}

/// Renders the results as a table for a terminal.
pub fn text(figures: &[Measurement]) -> String {
    let rows: Vec<_> = figures
        .iter()
        .map(|figure| {
            vec![
                FIGURES.shown(&figure.name).to_owned(),
                rounded(figure.median),
                rounded(figure.min),
                rounded(figure.max),
                figure.runs.to_string(),
                figure.unit.clone(),
            ]
        })
        .collect();
    table::plain(&["figure", "median", "min", "max", "runs", "unit"], &rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn median_handles_odd_even_and_empty_samples() {
        assert_eq!(Measurement::new("a", "s", &[3.0, 1.0, 2.0]).median, 2.0);
        assert_eq!(
            Measurement::new("a", "s", &[4.0, 1.0, 2.0, 3.0]).median,
            2.5
        );
        assert_eq!(
            Measurement::new("a", "s", &[]),
            Measurement {
                name: "a".into(),
                unit: "s".into(),
                median: 0.0,
                min: 0.0,
                max: 0.0,
                runs: 0
            }
        );
        assert_eq!(
            text(&[Measurement::new("speed", "seeds", &[5.0])]),
            "figure  median   min   max  runs  unit\nspeed     5.00  5.00  5.00     1  seeds\n"
        );
    }
}
