//! Renders a [`Page`] as one HTML file. The markup, style and script are fixed, and the report's
//! data is embedded as JSON.
//!
//! Text from a history cannot become markup or script. The JSON contains no `<`, so it cannot close
//! its element. The script inserts strings only as text nodes. The content security policy runs
//! only the script that carries the nonce, and forbids all network access.

use xxhash_rust::xxh3::xxh3_128;

use crate::FailureDetails;
use crate::escape::escape;
use crate::page::focus::Focus;
use crate::page::legend::Legend;
use crate::page::model::Page;

/// The exclusive upper bound on the size of a report, in bytes.
pub const BYTES_MAX: usize = 3_000_000;

const MARKUP: &str = include_str!("app/page.html");
const STYLE: &str = include_str!("app/page.css");
const SCRIPT: [&str; 13] = [
    include_str!("app/dom.js"),
    include_str!("app/data.js"),
    include_str!("app/legend.js"),
    include_str!("app/labels.js"),
    include_str!("app/bands.js"),
    include_str!("app/view.js"),
    include_str!("app/causes.js"),
    include_str!("app/strip.js"),
    include_str!("app/diagram.js"),
    include_str!("app/clients.js"),
    include_str!("app/panels.js"),
    include_str!("app/location.js"),
    include_str!("app/main.js"),
];

/// Renders the report. Data far from the violation is dropped to stay below [`BYTES_MAX`].
pub fn html(page: &Page) -> String {
    let message = page.message.as_deref().unwrap_or_default();
    render(page, &FailureDetails::of_message("", message))
}

/// Renders the report of a failure with `details`.
pub fn render(page: &Page, details: &FailureDetails) -> String {
    let script = format!("\"use strict\";\n(() => {{\n{}}})();\n", SCRIPT.concat());
    let legend = serde_json::to_string(&Legend::of(page)).expect("a legend is plain data");
    let legend = escape(&legend);
    // Escaping turns `<` and similar characters into six bytes, so retry with less data if needed.
    let room = BYTES_MAX - MARKUP.len() - STYLE.len() - script.len() - legend.len() - 10_000;
    let mut within = room;
    let data = loop {
        let data = escape_json(&page.json_within(within));
        if data.len() <= room {
            break data;
        }
        within /= 2;
    };
    let nonce = format!("{:032x}", xxh3_128(data.as_bytes()));
    let focus = Focus::of(page, &details.cited_events);
    let focus = serde_json::to_string(&focus).expect("a focus is plain data");
    let mut title = format!("{}: {}", page.title, page.verdict);
    crate::page::size_limit::clip(&mut title, 200);
    MARKUP
        .split("{{")
        .enumerate()
        .fold(String::new(), |mut out, (at, part)| {
            let (name, rest) = match part.split_once("}}") {
                Some(both) if at > 0 => both,
                _ => ("", part),
            };
            match name {
                "number" => out.push_str(&nonce),
                "focus" => out.push_str(&escape(&focus)),
                "legend" => out.push_str(&legend),
                "title" => out.push_str(&escape(&title)),
                "style" => out.push_str(STYLE),
                "data" => out.push_str(&data),
                "script" => out.push_str(&script),
                _ => {}
            }
            out.push_str(rest);
            out
        })
}

/// Escapes the characters that could end a script element or, in old JavaScript, a string. The JSON
/// keeps its value.
fn escape_json(json: &str) -> String {
    let mut out = String::with_capacity(json.len() + json.len() / 16);
    for c in json.chars() {
        match c {
            '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => {
                out.push_str(&format!("\\u{:04x}", u32::from(c)));
            }
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::page::model::{EventPosition, Operation, ReportEvent};

    const EVIL: &str = "</script><script>alert(1)</script><!--\u{2028}\u{202e}]]>{{script}}&amp;";

    #[test]
    fn markup_in_a_history_is_escaped_and_round_trips() {
        let page = Page {
            title: EVIL.to_owned(),
            message: Some(EVIL.to_owned()),
            operations: vec![Operation {
                key: Some(EVIL.to_owned()),
                text: EVIL.to_owned(),
                ..Operation::default()
            }],
            ..Page::default()
        };
        let html = html(&page);
        assert_eq!(
            html.matches("<script").count(),
            2,
            "the data and the script"
        );
        assert!(!html.contains("alert(1)</script>"));
        let (_, data) = html.split_once("application/json\">").expect("the data");
        let (data, _) = data.split_once("</script>").expect("the end of the data");
        assert!(!data.contains(['<', '>', '&', '\u{2028}']));
        let back: Page = serde_json::from_str(data).expect("JSON");
        assert_eq!(back, page);
    }

    #[test]
    #[ignore = "long"]
    fn report_stays_below_its_size_limit() {
        let happenings = (0..60_000)
            .map(|number| ReportEvent {
                at: EventPosition {
                    number,
                    time: number,
                },
                text: "<".repeat(100),
                ..ReportEvent::default()
            })
            .collect();
        let page = Page {
            happenings,
            ..Page::default()
        };
        let bytes = html(&page).len();
        assert!((BYTES_MAX / 4..BYTES_MAX).contains(&bytes), "{bytes}");
    }

    #[test]
    fn policy_forbids_network_access_and_other_scripts() {
        let html = html(&Page::default());
        let policy = html
            .split_once("Content-Security-Policy\" content=\"")
            .and_then(|(_, rest)| rest.split_once('"'))
            .map(|(policy, _)| policy)
            .expect("a policy");
        assert!(policy.starts_with("default-src 'none'; script-src 'nonce-"));
        assert!(!policy.contains("unsafe") && !policy.contains("http"));
        for unsafe_word in [
            "innerHTML",
            "outerHTML",
            "insertAdjacentHTML",
            "eval(",
            "fetch(",
        ] {
            assert!(!SCRIPT.concat().contains(unsafe_word), "{unsafe_word}");
        }
    }
}
