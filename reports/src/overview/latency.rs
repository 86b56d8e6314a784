//! The plots of latency and of recovery time.

use super::Overview;
use super::plot::{Axis, Line, figure, log_time, time};
use crate::latency::LatencyHistogram;
use crate::table::count;

pub(super) fn section(overview: &Overview<'_>) -> String {
    let series = overview.series;
    let (recovery, tail) = (
        series.recovery.percentiles(),
        series.tail_latency.percentiles(),
    );
    let latency = distribution(
        ("latency-plot", "Latency of client operations", "% of runs"),
        &[
            ("median", &series.median_latency),
            ("99th percentile", &series.tail_latency),
            ("longest outage", &series.longest_outage),
        ],
        &format!(
            "Each run counts once, with its faults. In half of the runs, the median is at most {} and the 99th percentile at most {}.",
            time(series.median_latency.percentiles().p50),
            time(tail.p50)
        ),
    );
    let recovery = distribution(
        (
            "recovery-plot",
            "Time from the heal to a client's first reply",
            "% of clients",
        ),
        &[("recovery", &series.recovery)],
        &format!(
            "{}: median {}, 99th percentile {}, maximum {}.",
            count(recovery.count, "client"),
            time(recovery.p50),
            time(recovery.p99),
            time(recovery.max)
        ),
    );
    match latency + &recovery {
        none if none.is_empty() => none,
        figures => format!("<div class=\"figures\">{figures}</div>\n"),
    }
}

/// Draws the share of each histogram's samples that are at most a time, unless there are none.
fn distribution(
    (id, title, unit): (&str, &str, &'static str),
    histograms: &[(&'static str, &LatencyHistogram)],
    caption: &str,
) -> String {
    if histograms.iter().all(|(_, it)| it.percentiles().count == 0) {
        return String::new();
    }
    // The fastest 1 % would stretch the axis with times of 0.
    let shortest = histograms.iter().map(|(_, it)| it.at_percent(1)).min();
    let longest = histograms.iter().map(|(_, it)| it.at_percent(100)).max();
    let line = |(name, histogram): &(&'static str, &LatencyHistogram)| -> Line {
        let point = |(percent, latency): (u8, u64)| (log_time(latency), percent.into());
        (
            name,
            (0..=100)
                .zip(histogram.at_each_percent())
                .map(point)
                .collect(),
        )
    };
    let axes = [
        Axis::of_times(shortest.unwrap_or(0), longest.unwrap_or(0)),
        Axis::counting(unit, 100),
    ];
    figure(
        id,
        title,
        axes,
        &Vec::from_iter(histograms.iter().map(line)),
        caption,
    )
}
