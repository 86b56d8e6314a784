//! Which part may name which: arrows run one way.

use super::source::Source;

/// In files below `place`, but not in `except`, `word` does not appear.
struct Rule {
    place: &'static str,
    except: &'static [&'static str],
    word: &'static str,
    because: &'static str,
}

/// Cargo enforces the dependencies between crates. These rules apply inside one.
const RULES: [Rule; 1] = [Rule {
    place: "engine/src/roles/",
    except: &["engine/src/roles/mod.rs"],
    word: "crate::roles::",
    because: "roles never import roles; only the replica joins them",
}];

/// The rules that a file breaks.
pub fn check(source: &Source) -> Vec<String> {
    let rules: Vec<&Rule> = RULES
        .iter()
        .filter(|rule| {
            source.path.starts_with(rule.place)
                && !rule
                    .except
                    .iter()
                    .any(|except| source.path.starts_with(except))
        })
        .collect();
    let mut found = Vec::new();
    for (number, line) in source.code() {
        let code = line.split("//").next().unwrap_or_default();
        for rule in &rules {
            if code.contains(rule.word) {
                found.push(format!(
                    "{}:{number}: `{}`: {}",
                    source.path, rule.word, rule.because
                ));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tidy::source::tests::source;

    #[test]
    fn a_role_must_not_import_another_role() {
        let import = "use crate::roles::acceptor::Acceptor;\n";
        assert_eq!(check(&source("engine/src/roles/a.rs", import)).len(), 1);
        assert_eq!(check(&source("engine/src/replica/a.rs", import)).len(), 0);
    }
}
