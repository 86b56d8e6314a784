//! Describes a workload's operations and results in bounded lines.

use super::{DynWorkload, Operation, Payloads, display_bytes};

/// The number of characters after which a description is cut off.
const DESCRIPTION_MAX: usize = 120;
/// The number of characters that are shown before the first difference of two long descriptions.
const CONTEXT: usize = 40;

impl dyn DynWorkload + '_ {
    /// Returns the description of `operation` as one bounded line.
    #[must_use]
    pub fn show(&self, operation: Operation<'_>) -> String {
        let bytes = Payloads::try_expand(operation.bytes);
        let text = bytes.map(|it| self.describe(Operation::new(operation.kind, &it)));
        one_line(text.as_deref().unwrap_or("a large operation"), 0)
    }

    /// Returns the description of `result` as one bounded line.
    #[must_use]
    pub fn show_result(&self, operation: Operation<'_>, result: &[u8]) -> String {
        one_line(&self.whole_result(operation, result), 0)
    }

    /// Returns bounded descriptions of two results, which include the first place where they differ.
    #[must_use]
    pub fn show_difference(&self, operation: Operation<'_>, results: [&[u8]; 2]) -> [String; 2] {
        let mut texts = results.map(|it| self.whole_result(operation, it));
        if texts[0] == texts[1] && results[0] != results[1] {
            texts = results.map(|it| display_bytes(&Payloads::expand(it)));
        }
        around_difference([&texts[0], &texts[1]])
    }

    /// Returns the description of `result` in full.
    #[doc(hidden)]
    #[must_use]
    pub fn whole_result(&self, operation: Operation<'_>, result: &[u8]) -> String {
        match [operation.bytes, result].map(Payloads::try_expand) {
            [Some(bytes), Some(result)] => {
                self.describe_result(Operation::new(operation.kind, &bytes), &result)
            }
            _ => "a large result".to_owned(),
        }
    }
}

fn around_difference(texts: [&str; 2]) -> [String; 2] {
    let pairs = texts[0].chars().zip(texts[1].chars());
    let common = pairs.take_while(|(one, other)| one == other).count();
    let is_long = texts.iter().any(|it| it.chars().count() > DESCRIPTION_MAX);
    let skipped = if is_long {
        common.saturating_sub(CONTEXT)
    } else {
        0
    };
    texts.map(|text| one_line(text, skipped))
}

fn one_line(text: &str, skipped: usize) -> String {
    let printable = |it: char| if it.is_control() { ' ' } else { it };
    let mut rest = text.chars().skip(skipped).map(printable);
    let mut line = String::from(if skipped > 0 { ".." } else { "" });
    line.extend(rest.by_ref().take(DESCRIPTION_MAX));
    if text.is_empty() {
        line.push_str("nothing");
    } else if rest.next().is_some() {
        line.push_str("..");
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_are_cut_around_their_first_difference() {
        let long = |middle| format!("{}{middle}{}", "é".repeat(500), "x".repeat(500));
        let shown = |middle| format!("..{}{middle}{}..", "é".repeat(40), "x".repeat(79));
        assert_eq!(
            around_difference([&long(1), &long(2)]),
            [shown(1), shown(2)]
        );
        assert_eq!(around_difference(["", "ab"]), ["nothing", "ab"]);
    }
}
