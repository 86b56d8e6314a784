//! Escapes text for XML, HTML and terminals.

use std::borrow::Cow;

/// Replaces each control character by an escape such as `\u001b`, except for tabs and line ends. A terminal
/// then shows the character instead of obeying it, and a string in JSON or TOML keeps its value.
pub fn escape_controls(text: &str) -> Cow<'_, str> {
    let is_escaped = |character: char| character.is_control() && !matches!(character, '\n' | '\t');
    if !text.contains(is_escaped) {
        return text.into();
    }
    let mut out = String::with_capacity(text.len());
    for character in text.replace("\r\n", "\n").chars() {
        match is_escaped(character) {
            true => out.push_str(&format!("\\u{:04x}", u32::from(character))),
            false => out.push(character),
        }
    }
    out.into()
}

/// Escapes `text` for an element or a double-quoted attribute. Control characters other than tab
/// and newline become U+FFFD, since XML 1.0 cannot represent most of them.
pub fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\n' => out.push_str("&#10;"),
            '\t' => out.push_str("&#9;"),
            c if c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}') => out.push('\u{fffd}'),
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_gets_no_control_character() {
        let escaped = escape_controls("a\u{1b}]\u{9b}\rb\r\n\tc");
        assert_eq!(escaped, "a\\u001b]\\u009b\\u000db\n\tc");
    }

    #[test]
    fn markup_and_control_characters_are_escaped() {
        assert_eq!(
            escape("a\u{0}b\u{1b}[1m\n<\"&\u{ffff}"),
            "a\u{fffd}b\u{fffd}[1m&#10;&lt;&quot;&amp;\u{fffd}"
        );
    }
}
