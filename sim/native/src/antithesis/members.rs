//! Splits a JSON object into its members, without validating their values.
//!
//! An SDK passes on whatever details its caller gives it. A strict parser would reject the whole assertion for
//! a `NaN`, a lone surrogate or deep nesting in them.

use std::collections::BTreeMap;

pub(super) struct Members<'a> {
    /// The text of each value, by its key.
    pub values: BTreeMap<&'a str, &'a str>,
    /// The text after the object, or `None` if the object does not end.
    pub rest: Option<&'a str>,
}

impl<'a> Members<'a> {
    /// Returns `None` unless `text` starts with an object. A value that is cut off is kept only if it is nested.
    pub fn of(text: &'a str) -> Option<Self> {
        let text = text.trim_start().strip_prefix('{')?;
        let (mut values, mut key, mut start) = (BTreeMap::new(), None, 0);
        let (mut depth, mut is_quoted, mut is_escaped) = (0_usize, false, false);
        for (at, byte) in text.bytes().enumerate() {
            match byte {
                _ if is_escaped => is_escaped = false,
                b'\\' => is_escaped = true,
                b'"' => is_quoted = !is_quoted,
                _ if is_quoted => {}
                b'{' | b'[' => depth += 1,
                b'}' | b']' if depth > 0 => depth -= 1,
                b':' if depth == 0 => {
                    key = Some(text[start..at].trim().trim_matches('"'));
                    start = at + 1;
                }
                b',' | b'}' if depth == 0 => {
                    values.extend(key.take().map(|key| (key, text[start..at].trim())));
                    start = at + 1;
                    if byte == b'}' {
                        let rest = Some(&text[start..]);
                        return Some(Self { values, rest });
                    }
                }
                _ => {}
            }
        }
        let last = text[start..].trim();
        values.extend(key.filter(|_| last.starts_with('{')).map(|key| (key, last)));
        Some(Self { values, rest: None })
    }

    /// Returns the value of `key` as text. A string that is invalid keeps its escapes.
    pub fn text(&self, key: &str) -> Option<String> {
        let value = self.values.get(key)?;
        Some(serde_json::from_str(value).unwrap_or_else(|_| value.trim_matches('"').to_owned()))
    }

    /// Returns the truth of the value of `key` by Python's rules, since a condition there can have any type.
    pub fn truth(&self, key: &str) -> Option<bool> {
        let value = *self.values.get(key)?;
        let is_empty = matches!(value, "false" | "null" | "\"\"" | "[]" | "{}");
        let is_zero = value.trim_matches(['-', '0', '.']).is_empty();
        let is_value = matches!(value, "true" | "NaN" | "Infinity")
            || value.starts_with(|first: char| first.is_ascii_digit() || "-\"[{".contains(first));
        (is_empty || is_value).then_some(!is_empty && !is_zero)
    }
}
