//! The growth of coverage with the runs, and the heat map of faults and settings.

use super::Overview;
use super::markup::{Limits, text};
use super::plot::{Axis, figure};
use super::series::CoverageSample;
use crate::aliases::COUNTERS;
use crate::coverage::Coverage;
use crate::markers::setting_name;
use crate::table::{count, grouped, rounded};

/// Coverage counts as level if the later half of the runs found less than this share of it, in percent.
const LEVEL_PERCENT: u64 = 5;
/// The fewest runs from which the page says that coverage is level.
const LEVEL_RUNS_MIN: u64 = 200;
/// The most faults and settings in the heat map.
const KINDS_MAX: usize = 128;

pub(super) fn growth(overview: &Overview<'_>) -> String {
    let (samples, states) = (overview.series.growth(), overview.summary.coverage.states);
    let last = samples.last().copied().unwrap_or_default();
    let half = samples
        .iter()
        .rfind(|it| it.runs <= last.runs / 2)
        .copied()
        .unwrap_or_default();
    let mut is_growing = false;
    let mut plot = |id, title, unit, of: fn(&CoverageSample) -> u64, estimate: String| {
        let (total, new) = (of(&last), of(&last).saturating_sub(of(&half)));
        if total == 0 {
            return String::new();
        }
        is_growing |= new * 100 >= total * LEVEL_PERCENT;
        let points = samples.iter().map(|it| (it.runs as f64, of(it) as f64));
        let caption = format!(
            "{} in all. The last {} added {} ({} %).{estimate}",
            grouped(total),
            count(last.runs - half.runs, "run"),
            grouped(new),
            rounded(new as f64 * 100.0 / total as f64)
        );
        let axes = [
            Axis::counting("runs", last.runs),
            Axis::counting(unit, total),
        ];
        figure(id, title, axes, &[(unit, points.collect())], &caption)
    };
    let estimate = format!(
        " An estimated {} or more exist, judging by how many only one run reached.",
        grouped(states.chao1)
    );
    let figures = plot(
        "state-growth",
        "Distinct cluster states",
        "states",
        |it| it.states,
        estimate,
    ) + &plot(
        "pair-growth",
        "Pairs of faults and features",
        "pairs",
        |it| it.pairs,
        String::new(),
    );
    let answer = match is_growing {
        _ if figures.is_empty() => return figures,
        true if last.runs > 1 => {
            "Yes. The later runs still reached states that the earlier ones did not."
        }
        _ if last.runs < LEVEL_RUNS_MIN => "There are too few runs to tell.",
        _ => {
            "Little, by these measures. More seeds can still find a rare timing; other scenarios reach other states."
        }
    };
    format!("<p id=\"more-seeds\">{answer}</p>\n<div class=\"figures\">{figures}</div>\n")
}

pub(super) fn heat_map(coverage: &Coverage, limits: Limits) -> String {
    let runs_of = |one: &String, other: &String| {
        coverage
            .fault_pairs
            .get(one.min(other))?
            .get(one.max(other))
            .copied()
    };
    let mut kinds: Vec<_> = coverage.fault_pairs.keys().collect();
    if kinds.is_empty() {
        return "<p>No fault took effect.</p>\n".to_owned();
    }
    kinds.sort_by_key(|kind| std::cmp::Reverse(runs_of(kind, kind)));
    kinds.truncate(KINDS_MAX.min(limits.rows));
    kinds.sort_by_key(|kind| (setting_name(kind).is_some(), COUNTERS.shown(kind)));
    let names: Vec<_> = kinds
        .iter()
        .map(|kind| text(COUNTERS.shown(kind)))
        .collect();
    let mut rows = String::new();
    for (row, kind) in kinds.iter().enumerate() {
        rows += &format!("<tr><th>{}</th>", names[row]);
        for column in 0..=row {
            rows += &match runs_of(kind, kinds[column]) {
                None => "<td></td>".to_owned(),
                Some(runs) => format!(
                    "<td class=\"heat-{}\" title=\"{} + {}: {}\"></td>",
                    runs.checked_ilog10()
                        .map_or(0, |digits| (digits + 1).min(4)),
                    names[row],
                    names[column],
                    count(runs, "run")
                ),
            };
        }
        rows += "</tr>\n";
    }
    let columns = String::from_iter(
        names
            .iter()
            .map(|name| format!("<th><span>{name}</span></th>")),
    );
    let levels = [
        "never",
        "1 to 9 runs",
        "10 to 99",
        "100 to 999",
        "1,000 or more",
    ]
    .iter()
    .enumerate();
    let legend =
        levels.map(|(level, label)| format!("<span class=\"swatch heat-{level}\"></span>{label} "));
    let (_, note) = limits.join(
        names.iter().map(|_| String::new()),
        coverage.fault_pairs.len(),
    );
    format!(
        "<p id=\"pair-count\">{} of {} pairs took effect in the same run. Faults that never took effect are left out. The diagonal counts the runs of each fault or feature.</p>\n\
         <p class=\"note\">{}</p>\n<div class=\"scroll\"><table id=\"heat-map\"><tbody>\n{rows}</tbody>\
         <tfoot><tr><td></td>{columns}</tr></tfoot></table></div>\n{note}",
        grouped((coverage.pairs() - coverage.uncovered_fault_pairs().count()) as u64),
        grouped(coverage.pairs() as u64),
        String::from_iter(legend),
    )
}
