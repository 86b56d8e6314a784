//! Hashes the content of a scenario, so that a sweep can detect edits.
//!
//! The hash is computed from the TOML document, after `extends`, `[matrix]` and `--set` have been
//! applied. It therefore does not depend on the Rust types that the document is read into.

use toml::de::{DeTable, DeValue};
use xxhash_rust::xxh3::xxh3_64;

use crate::model::{Scenario, Verb};

/// The top-level keys that cannot affect a run.
const IGNORED_KEYS: [&str; 3] = ["title", "why", "extends"];

/// Returns the hash of `document`, from which `scenario` was read.
///
/// Comments, formatting and key order are ignored. The line number of each step is included,
/// because results identify a step by its line.
pub(super) fn content_hash(document: &DeTable<'_>, scenario: &Scenario) -> u64 {
    let mut text = String::new();
    write_table(&mut text, document, &IGNORED_KEYS);
    // Result folders store this hash, in which a setup fault counts as line 0, and a route repeats its line.
    let mut lines = vec![0; scenario.setup.len()];
    for step in &scenario.steps {
        let has_route = matches!(&step.verb, Verb::Invoke(invoke) if invoke.route.is_some());
        lines.extend(vec![step.line; 1 + usize::from(has_route)]);
    }
    for line in lines {
        write_token(&mut text, 'l', &line.to_string());
    }
    xxh3_64(text.as_bytes())
}

fn write_table(out: &mut String, table: &DeTable<'_>, ignored: &[&str]) {
    let mut entries: Vec<(&str, &DeValue<'_>)> = table
        .iter()
        .map(|(key, value)| (key.get_ref().as_ref(), value.get_ref()))
        .filter(|(key, _)| !ignored.contains(key))
        .collect();
    entries.sort_unstable_by_key(|(key, _)| *key);
    out.push('{');
    for (key, value) in entries {
        write_token(out, 'k', key);
        write_value(out, value);
    }
    out.push('}');
}

fn write_value(out: &mut String, value: &DeValue<'_>) {
    match value {
        DeValue::String(text) => write_token(out, 's', text),
        DeValue::Integer(number) => write_token(out, 'i', &number.to_string()),
        DeValue::Float(number) => write_token(out, 'f', number.as_str()),
        DeValue::Boolean(flag) => write_token(out, 'b', &flag.to_string()),
        DeValue::Datetime(time) => write_token(out, 'd', &time.to_string()),
        DeValue::Array(items) => {
            out.push('[');
            for item in items.iter() {
                write_value(out, item.get_ref());
            }
            out.push(']');
        }
        DeValue::Table(table) => write_table(out, table, &[]),
    }
}

/// Writes `text` with a type tag and its length, so that different documents give different text.
fn write_token(out: &mut String, tag: char, text: &str) {
    out.push(tag);
    out.push_str(&text.len().to_string());
    out.push(':');
    out.push_str(text);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::parse_all;
    use crate::test_names::names;

    const TEXT: &str = "format = 1\ntitle = \"a\"\nwhy = \"b\"\nnetwork.loss = \"1%\"\n[workload]\n\
                        [[step]]\nat = \"1s\"\nhold = \"1s\"\nkill = \"leader\"\n";

    fn hash(text: &str, sets: &[String]) -> u64 {
        parse_all("x", text, sets, &names()).unwrap()[0].content_hash
    }

    #[test]
    fn hash_is_computed_from_the_document_alone() {
        let canonical = "{k6:formati1:1k7:network{k4:losss2:1%}\
                         k4:step[{k2:ats2:1sk4:holds2:1sk4:kills6:leader}]k8:workload{}}l1:9";
        assert_eq!(hash(TEXT, &[]), xxh3_64(canonical.as_bytes()));
    }

    #[test]
    fn descriptions_comments_and_formatting_are_ignored() {
        for (old, new) in [
            ("\"a\"", "\"another title\""),
            ("\"b\"", "'another reason' # and a comment"),
            ("network.loss = \"1%\"", "network = { loss = '1%' }"),
            ("at = \"1s\"\nhold = \"1s\"", "hold = \"1s\"\nat = \"1s\""),
        ] {
            assert_eq!(hash(&TEXT.replace(old, new), &[]), hash(TEXT, &[]), "{new}");
        }
    }

    #[test]
    fn values_overrides_and_step_lines_change_the_hash() {
        let edited = hash(&TEXT.replace("1%", "2%"), &[]);
        assert_ne!(edited, hash(TEXT, &[]));
        assert_eq!(edited, hash(TEXT, &["network.loss=2%".to_owned()]));
        assert_ne!(hash(&format!("\n{TEXT}"), &[]), hash(TEXT, &[]));
    }
}
