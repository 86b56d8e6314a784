//! Checks that the kinds of failure reasons keep the names on which their fingerprints depend.

use std::collections::BTreeMap;

use super::source::{Source, is_ident, is_punct, string_value};

pub const TABLE: &str = "reports/src/fingerprint/kinds.tsv";

/// The parameter names of each kind that `reasons!` declares.
#[derive(Default)]
pub struct Kinds(BTreeMap<String, Vec<String>>);

impl Kinds {
    /// Adds the kinds of `source`, and reports those whose name is taken.
    pub fn add(&mut self, source: &Source) -> Vec<String> {
        let mut pairs = source.tokens.windows(2);
        let start = pairs.position(|it| is_ident(&it[0], "reasons") && is_punct(&it[1], '!'));
        let rest = start.map_or(&[][..], |start| &source.tokens[start + 2..]);
        let mut problems = Vec::new();
        for declaration in rest.split(|token| is_punct(token, ';')) {
            let words = declaration.iter().map(ToString::to_string);
            let words = words.skip_while(|it| ["pub", "crate", "super"].contains(&it.as_str()));
            // Without brackets: `name parameter : Type , parameter : Type = "sentence"`.
            let words = Vec::from_iter(words);
            let parameters = words
                .get(1..words.len().saturating_sub(2))
                .unwrap_or_default();
            let is_typed = |it: &[String]| it.get(1).is_some_and(|colon| colon == ":");
            let sentence = declaration.last().and_then(string_value);
            if sentence.is_none() || words[0] == "const" || !parameters.chunks(4).all(is_typed) {
                break;
            }
            let names = parameters.iter().step_by(4).cloned().collect();
            if self.0.insert(words[0].clone(), names).is_some() {
                problems.push(format!(
                    "{}: the kind `{}` is declared twice",
                    source.path, words[0]
                ));
            }
        }
        problems
    }

    /// Reports each row of `table` whose kind, or one of whose parameters, is not declared.
    pub fn check(&self, table: &str) -> Vec<String> {
        let problem = |row: &str| {
            let (kind, sentence) = row.split_once('\t').filter(|(kind, _)| *kind != "-")?;
            let mut used = sentence.split(['{', '}']).skip(1).step_by(2);
            let is_declared = self.0.get(kind).is_some_and(|declared| {
                used.all(|name| declared.iter().any(|it| it == name.trim_end_matches('*')))
            });
            (!is_declared).then(|| format!("{TABLE}: `{kind}` must keep its name and parameters"))
        };
        table.lines().filter_map(problem).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_renamed_and_duplicate_kinds_are_reported() {
        let text = r#"reasons! { pub(super) lost(node: Replica, key: Key) = "x"; down() = "y"; }
            const NAME: &str = "z";"#;
        let (source, mut kinds) = (Source::parse("a.rs", text).unwrap(), Kinds::default());
        assert!(kinds.add(&source).is_empty());
        assert!(
            kinds
                .check("lost\t{node} lost {key*}\ndown\tup\n-\t{a}")
                .is_empty()
        );
        assert_eq!(kinds.check("lost\t{replica} lost\ngone\tgone").len(), 2);
        assert_eq!(kinds.add(&source).len(), 2);
    }
}
