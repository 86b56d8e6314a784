//! Builds the page's markup from plain text.

use crate::escape::escape;
use crate::markdown_escape::shortened;
use crate::table::grouped;

/// The most characters of a name or a sentence, and of a message, a command or a file.
const TEXT_MAX: usize = 400;
const BLOCK_MAX: usize = 6_000;

/// Returns plain text as markup, for an element or a double-quoted attribute.
pub(super) fn text(plain: &str) -> String {
    escape(&shortened(plain, TEXT_MAX))
}

/// Like [`text`], and shows the names between backticks as code.
pub(super) fn sentence(plain: &str) -> String {
    let markup = text(plain);
    let parts = markup.split('`').enumerate();
    let part = |(number, part): (usize, &str)| match number % 2 {
        0 => part.to_owned(),
        _ => format!("<code>{part}</code>"),
    };
    parts.map(part).collect()
}

/// Returns plain text as a preformatted block.
pub(super) fn block(class: &str, plain: &str) -> String {
    format!(
        "<pre class=\"{class}\">{}</pre>\n",
        escape(&shortened(plain, BLOCK_MAX))
    )
}

/// Returns a collapsed part. Both arguments are markup.
pub(super) fn collapsed(label: &str, content: &str) -> String {
    format!("<details><summary>{label}</summary>\n{content}</details>\n")
}

/// The length to which lists are cut.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub rows: usize,
}

impl Limits {
    /// Joins the markup of the first items. Also returns a note on the others, of `total`.
    pub(super) fn join(
        self,
        items: impl IntoIterator<Item = String>,
        total: usize,
    ) -> (String, String) {
        let shown: Vec<_> = items.into_iter().take(self.rows).collect();
        let note = match total.saturating_sub(shown.len()) {
            0 => String::new(),
            more => format!(
                "<p class=\"note\">{} more are in <code>summary.json</code> or <code>results.jsonl</code>.</p>\n",
                grouped(more as u64)
            ),
        };
        (shown.concat(), note)
    }

    /// Returns a table of plain text, or nothing if it has no rows. `total` counts rows that were not kept too.
    pub(super) fn table_of(
        self,
        id: &str,
        heading: &[&str],
        rows: &[Vec<String>],
        total: usize,
    ) -> String {
        let row = |cells: &Vec<String>| {
            let cells = cells.iter().map(|cell| format!("<td>{}</td>", text(cell)));
            format!("<tr>{}</tr>\n", String::from_iter(cells))
        };
        match self.join(rows.iter().map(row), total) {
            _ if total == 0 => String::new(),
            (rows, note) => table(id, heading, &rows) + &note,
        }
    }

    pub(super) fn table(self, id: &str, heading: &[&str], rows: &[Vec<String>]) -> String {
        self.table_of(id, heading, rows, rows.len())
    }

    /// Returns a list of plain sentences.
    pub(super) fn list(self, sentences: &[String]) -> String {
        let items = sentences
            .iter()
            .map(|it| format!("<li>{}</li>\n", sentence(it)));
        match self.join(items, sentences.len()) {
            _ if sentences.is_empty() => String::new(),
            (items, note) => format!("<ul>{items}</ul>\n{note}"),
        }
    }
}

/// Returns a table. `rows` is markup.
pub(super) fn table(id: &str, heading: &[&str], rows: &str) -> String {
    let heading = String::from_iter(heading.iter().map(|it| format!("<th>{it}</th>")));
    format!(
        "<div class=\"scroll\"><table id=\"{id}\"><thead><tr>{heading}</tr></thead><tbody>\n{rows}</tbody></table></div>\n"
    )
}
