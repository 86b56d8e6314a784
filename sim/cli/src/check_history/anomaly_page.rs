//! Draws the anomalies of a history of transactions, as an HTML page without scripts.

use std::fmt::Write;

use synod_linearizability::isolation::{Anomaly, Dependency, Narrator};
use synod_reports::escape::escape;

use super::isolation::kind_name;

/// The height of a line of text, and the space between two transactions, in pixels.
const LINE: usize = 20;
const GAP: usize = 50;
/// The left edge of the transactions. The arrow that closes the cycle runs to the left of it.
const LEFT: usize = 110;
/// About the width of a character.
const CHARACTER: usize = 9;

const STYLE: &str = "body { font: 15px/1.4 sans-serif; margin: 2em } svg { font: 14px monospace; display: block; margin: 1em 0 } \
    rect { fill: #eef3fb; stroke: #456 } path { fill: none; stroke: #b22; stroke-width: 1.5; marker-end: url(#tip) } \
    .edge { fill: #b22 } .heading { font-weight: bold }";

pub(super) fn html(title: &str, narrator: Narrator<'_>, anomalies: &[Anomaly]) -> String {
    let title = escape(title);
    let mut page = format!(
        "<!doctype html>\n<meta charset=\"utf-8\">\n<title>{title}</title>\n<style>{STYLE}</style>\n<h1>{title}</h1>\n"
    );
    for anomaly in anomalies {
        let _ = writeln!(
            page,
            "<h2>{}</h2>\n<p>{}</p>",
            anomaly.name(),
            escape(&narrator.summary(anomaly))
        );
        for (index, cycle) in anomaly.cycles().iter().enumerate() {
            page.extend(
                narrator
                    .condition(anomaly, index)
                    .map(|it| format!("<h3>{it}</h3>\n")),
            );
            page += &drawing(narrator, cycle.iter().map(|it| (it.from, Some(it))));
        }
        if anomaly.cycles().is_empty() {
            page += &drawing(
                narrator,
                narrator.involved(anomaly).into_iter().map(|it| (it, None)),
            );
        }
    }
    page
}

/// Draws transactions below each other, each with the edge that leaves it.
fn drawing<'d>(
    narrator: Narrator<'_>,
    rows: impl Iterator<Item = (u32, Option<&'d Dependency>)>,
) -> String {
    let (mut shapes, mut top, mut width, mut rows) = (String::new(), 1, 0, rows.peekable());
    while let Some((transaction, edge)) = rows.next() {
        let lines = Vec::from_iter(
            [narrator.heading(transaction)]
                .into_iter()
                .chain(narrator.steps(transaction)),
        );
        let inner = lines.iter().map(|it| it.chars().count()).max().unwrap_or(0) * CHARACTER + LINE;
        let bottom = top + lines.len() * LINE + LINE / 2;
        let _ = write!(
            shapes,
            r#"<rect x="{LEFT}" y="{top}" width="{inner}" height="{}" rx="4"/>"#,
            bottom - top
        );
        for (index, line) in lines.iter().enumerate() {
            let (class, y) = (
                if index == 0 { "heading" } else { "" },
                top + (index + 1) * LINE,
            );
            let _ = write!(
                shapes,
                r#"<text class="{class}" x="{}" y="{y}">{}</text>"#,
                LEFT + LINE / 2,
                escape(line)
            );
        }
        (top, width) = (bottom + GAP, width.max(inner));
        let Some(edge) = edge else { continue };
        let (x, label) = (
            LEFT + LINE,
            format!("{}: {}", kind_name(edge.kind), narrator.dependency(edge)),
        );
        let route = match rows.peek() {
            Some(_) => format!("V{top}"),
            None => format!("v{} H{} V{LINE} H{LEFT}", GAP / 2, LEFT / 2),
        };
        let _ = write!(
            shapes,
            r#"<path d="M{x},{bottom} {route}"/><text class="edge" x="{}" y="{}">{}</text>"#,
            x + LINE / 2,
            bottom + GAP / 2 + 4,
            escape(&label)
        );
        width = width.max(label.chars().count() * CHARACTER + 2 * LINE);
    }
    let tip = r##"<marker id="tip" markerWidth="8" markerHeight="8" refX="7" refY="4" orient="auto"><polygon points="0,0 8,4 0,8" fill="#b22"/></marker>"##;
    format!(
        "<svg width=\"{}\" height=\"{top}\">{tip}{shapes}</svg>\n",
        LEFT + width + 1
    )
}
