//! Draws line plots as inline SVG.

use crate::table::{grouped, rounded};

const WIDTH: f64 = 520.0;
const HEIGHT: f64 = 250.0;
/// The room for labels at the left, top, right and bottom.
const MARGINS: [f64; 4] = [62.0, 12.0, 24.0, 44.0];

/// The range of an axis, and its labelled values.
pub(super) struct Axis {
    label: &'static str,
    range: (f64, f64),
    ticks: Vec<(f64, String)>,
}

impl Axis {
    /// Returns an axis of whole numbers from 0 to at least `last`.
    pub(super) fn counting(label: &'static str, last: u64) -> Self {
        let steps = (0..19).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
        let step = steps
            .into_iter()
            .find(|step| last.div_ceil(*step) <= 5)
            .unwrap_or(last);
        let end = last.max(1).div_ceil(step);
        let ticks = (0..=end).map(|tick| ((tick * step) as f64, grouped(tick * step)));
        Self {
            label,
            range: (0.0, (end * step) as f64),
            ticks: ticks.collect(),
        }
    }

    /// Returns a logarithmic axis that covers these microseconds. Its values come from [`log_time`].
    pub(super) fn of_times(shortest: u64, longest: u64) -> Self {
        let first = shortest.max(1).ilog10();
        let last = longest.max(1).ilog10().max(first) + 1;
        let label = |power: u32| {
            let (unit, name) = [(0, "µs"), (3, "ms"), (6, "s")][power.min(6) as usize / 3];
            format!("{} {name}", grouped(10_u64.pow(power - unit)))
        };
        Self {
            label: "simulated time",
            range: (first.into(), last.into()),
            ticks: (first..=last)
                .map(|power| (power.into(), label(power)))
                .collect(),
        }
    }

    /// Returns the place of `value` between the pixels `from` and `to`.
    fn place(&self, value: f64, from: f64, to: f64) -> f64 {
        from + (to - from)
            * ((value - self.range.0) / (self.range.1 - self.range.0)).clamp(0.0, 1.0)
    }
}

pub(super) fn log_time(micros: u64) -> f64 {
    (micros.max(1) as f64).log10()
}

/// Formats microseconds, as in `4.56 ms`.
pub(super) fn time(micros: u64) -> String {
    match micros {
        ..1_000_000 => format!("{} ms", rounded(micros as f64 / 1e3)),
        _ => format!("{} s", rounded(micros as f64 / 1e6)),
    }
}

/// A label and its points. No label comes from a user.
pub(super) type Line = (&'static str, Vec<(f64, f64)>);

/// Returns a figure. `caption` is markup.
pub(super) fn figure(
    id: &str,
    title: &str,
    [x, y]: [Axis; 2],
    lines: &[Line],
    caption: &str,
) -> String {
    let [left, top, right, bottom] = [
        MARGINS[0],
        MARGINS[1],
        WIDTH - MARGINS[2],
        HEIGHT - MARGINS[3],
    ];
    let label = |x: f64, y: f64, anchor: &str, text: &str| {
        format!("<text x=\"{x:.1}\" y=\"{y:.1}\" text-anchor=\"{anchor}\">{text}</text>")
    };
    let mut svg = label(left.midpoint(right), HEIGHT - 6.0, "middle", x.label);
    svg += &format!(
        "<g transform=\"rotate(-90)\">{}</g>",
        label(-top.midpoint(bottom), 12.0, "middle", y.label)
    );
    for (value, text) in &x.ticks {
        let at = x.place(*value, left, right);
        svg += &format!(
            "<path class=\"grid\" d=\"M{at:.1} {top}V{bottom}\"/>{}",
            label(at, bottom + 16.0, "middle", text)
        );
    }
    for (value, text) in &y.ticks {
        let at = y.place(*value, bottom, top);
        svg += &format!(
            "<path class=\"grid\" d=\"M{left} {at:.1}H{right}\"/>{}",
            label(left - 6.0, at + 4.0, "end", text)
        );
    }
    let mut legend = String::new();
    for (number, (name, points)) in lines.iter().enumerate() {
        let points = points.iter().map(|point| {
            format!(
                "{:.1},{:.1} ",
                x.place(point.0, left, right),
                y.place(point.1, bottom, top)
            )
        });
        svg += &format!(
            "<polyline class=\"line-{number}\" points=\"{}\"/>",
            String::from_iter(points)
        );
        if lines.len() > 1 {
            legend += &format!("<span class=\"key line-{number}\">{name}</span>");
        }
    }
    format!(
        "<figure id=\"{id}\"><h3>{title}</h3><svg role=\"img\" aria-label=\"{title}\" viewBox=\"0 0 {WIDTH} {HEIGHT}\">{svg}</svg>\n\
         <figcaption>{legend}<p>{caption}</p></figcaption></figure>\n"
    )
}
