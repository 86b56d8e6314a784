//! Names the invisible and look-alike characters that pasted text brings into a scenario. An error
//! would otherwise underline text that looks correct.

use std::ops::Range;

/// Returns advice on the first such character in `span`, which lies within one line of `text`, or
/// else in the part of that line that is neither a string nor a comment.
pub(crate) fn advice(text: &str, span: Range<usize>) -> Option<String> {
    let start = text[..span.start].rfind('\n').map_or(0, |at| at + 1);
    let line = text[start..].lines().next()?;
    // The strings inside a table may hold any text, and need not be the cause.
    let marked = Some(&text[span])
        .filter(|it| !it.contains('='))
        .unwrap_or_default();
    let mut suspects = marked.chars().chain(syntax(line));
    suspects.find_map(|character| {
        let (name, fix) = describe(character)?;
        Some(format!(
            "the line has {name} (U+{:04X}): {fix}",
            u32::from(character)
        ))
    })
}

/// Returns the characters of `line` outside strings and comments.
fn syntax(line: &str) -> impl Iterator<Item = char> {
    let (mut quote, mut is_escaped) = (None, false);
    let unquoted = line.chars().filter(move |character| {
        match (quote, *character) {
            _ if is_escaped => is_escaped = false,
            (Some('"'), '\\') => is_escaped = true,
            (Some(open), close) if open == close => quote = None,
            (None, '"' | '\'') => quote = Some(*character),
            _ => {}
        }
        quote.is_none()
    });
    unquoted.take_while(|character| *character != '#')
}

/// Returns the name of a suspect character, and how to correct it.
fn describe(character: char) -> Option<(&'static str, &'static str)> {
    const SPACE: &str = "replace it by an ordinary space";
    const DELETE: &str = "delete it";
    Some(match character {
        ' '..='~' | '\t' | '\r' | '\n' => return None,
        '\u{a0}' | '\u{2007}' | '\u{202f}' => ("a no-break space", SPACE),
        '\u{85}' | '\u{2028}' | '\u{2029}' => {
            ("a Unicode line separator", "replace it by a line break")
        }
        '\u{200b}'..='\u{200d}' | '\u{2060}' => ("a zero-width character", DELETE),
        '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            ("an invisible direction mark", DELETE)
        }
        '\u{feff}' => ("a byte order mark", DELETE),
        '\u{ad}' => ("a soft hyphen", DELETE),
        '\u{2018}'..='\u{201f}' | '\u{ab}' | '\u{bb}' => {
            ("a typographic quote", "replace it by a straight quote")
        }
        '\u{2010}'..='\u{2015}' | '\u{2212}' => ("a typographic dash", "replace it by `-`"),
        '\u{2025}' | '\u{2026}' => ("an ellipsis", "replace it by `..`"),
        _ if character.is_control() => ("a control character", DELETE),
        _ if character.is_whitespace() => ("a typographic space", SPACE),
        _ => ("a character outside ASCII", "type it again in ASCII"),
    })
}
