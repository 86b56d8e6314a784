//! Latency percentiles over many runs, from an HdrHistogram (Tene) with three significant digits.

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

/// Latency percentiles in microseconds of simulated time. Each is at most 0.1 % too high.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
#[cfg_attr(test, schemars(rename = "Waits"))]
pub struct LatencyPercentiles {
    /// The number of samples.
    pub count: u64,
    /// The median.
    pub p50: u64,
    /// The 99th percentile.
    pub p99: u64,
    /// The 99.9th percentile.
    pub p999: u64,
    /// The maximum.
    pub max: u64,
}

/// A histogram of latencies.
#[derive(Clone)]
pub struct LatencyHistogram(Histogram<u64>);

impl Default for LatencyHistogram {
    fn default() -> Self {
        Self(Histogram::new(3).expect("three digits are allowed"))
    }
}

impl LatencyHistogram {
    /// Records latencies, in microseconds.
    pub fn add(&mut self, waits: &[u64]) {
        waits.iter().for_each(|wait| self.0 += *wait);
    }

    /// Merges another histogram into this one.
    pub fn merge(&mut self, other: &Self) {
        self.0 += &other.0;
    }

    /// Returns the latency that this share of the samples does not exceed.
    pub(crate) fn at_percent(&self, percent: u8) -> u64 {
        self.0.value_at_percentile(percent.into())
    }

    /// Returns the latencies at 0 % to 100 %, in one pass over the histogram.
    pub(crate) fn at_each_percent(&self) -> Vec<u64> {
        let (mut latencies, mut seen) = (Vec::new(), 0);
        for bucket in self.0.iter_recorded() {
            seen += bucket.count_at_value();
            while latencies.len() as u64 * self.0.len() <= seen * 100 {
                latencies.push(bucket.value_iterated_to());
            }
        }
        latencies.resize(101, 0);
        latencies
    }

    /// Returns the percentiles of the recorded latencies.
    pub fn percentiles(&self) -> LatencyPercentiles {
        LatencyPercentiles {
            count: self.0.len(),
            p50: self.0.value_at_quantile(0.5),
            p99: self.0.value_at_quantile(0.99),
            p999: self.0.value_at_quantile(0.999),
            max: self.0.max(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_cover_merged_histograms() {
        let [mut one, mut two] = [LatencyHistogram::default(), LatencyHistogram::default()];
        assert_eq!(one.percentiles(), LatencyPercentiles::default());
        one.add(&(1..=500).collect::<Vec<_>>());
        two.add(&(501..=1000).collect::<Vec<_>>());
        one.merge(&two);
        let expected = LatencyPercentiles {
            count: 1000,
            p50: 500,
            p99: 990,
            p999: 999,
            max: 1000,
        };
        assert_eq!(one.percentiles(), expected);
        let each = one.at_each_percent();
        assert_eq!([each[0], each[1], each[50], each[100]], [1, 10, 500, 1000]);
        one.add(&[60_000_000]);
        assert!((60_000_000..=60_060_000).contains(&one.percentiles().max));
    }
}
