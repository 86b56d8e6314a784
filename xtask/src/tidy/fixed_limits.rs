//! A numeric constant of the engine is a `limit!`, which simulations draw, or it says why it is fixed.

use proc_macro2::TokenTree;

use super::source::{Source, is_ident, is_punct, string_value};

/// The parts of the paths of modules whose constants define a format, or belong to injected bugs.
const EXEMPT: [&str; 14] = [
    "/codec/",
    "/offline/",
    "/injected.rs",
    "/boot_ledger.rs",
    "/founder_disks.rs",
    "/identity.rs",
    "/layout.rs",
    "/sector.rs",
    "/segment.rs",
    "/snapshot_format.rs",
    "/entry.rs",
    "/key_value.rs",
    "/ids.rs",
    "/hash.rs",
];
const TYPES: [&str; 6] = ["u8", "u16", "u32", "u64", "usize", "Span"];
const REASON: &str = "Fixed: ";

/// Reports each such constant whose doc comment does not end with a reason.
pub fn check(source: &Source) -> Vec<String> {
    if !source.path.starts_with("engine/src/")
        || EXEMPT.iter().any(|part| source.path.contains(part))
    {
        return Vec::new();
    }
    let is_default_of_limit = |name: &TokenTree| {
        source.tokens.windows(5).any(|call| {
            is_ident(&call[0], "limit")
                && is_punct(&call[1], '!')
                && is_ident(&call[4], &name.to_string())
        })
    };
    let mut problems = Vec::new();
    for (index, item) in source.tokens.windows(4).enumerate() {
        if !is_ident(&item[0], "const")
            || !is_punct(&item[2], ':')
            || !TYPES.iter().any(|name| is_ident(&item[3], name))
        {
            continue;
        }
        let mut before = source.tokens[..index].iter().rev();
        // A generic parameter has no value.
        let mut previous = before.clone().take(1);
        if previous.any(|it| is_punct(it, '<') || is_punct(it, ',')) {
            continue;
        }
        let doc = before.find(|token| {
            !["pub", "crate", "super"]
                .iter()
                .any(|word| is_ident(token, word))
        });
        if !doc
            .and_then(string_value)
            .is_some_and(|line| line.contains(REASON))
            && !is_default_of_limit(&item[1])
        {
            problems.push(format!(
                "{}: no simulation varies `{}`; declare it with `limit!`, or end its doc comment with a line `{REASON}REASON`",
                source.locate(&item[1]), item[1]
            ));
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_constant_needs_a_limit_or_a_reason() {
        for (text, problems) in [
            ("/// The most reads.\npub const MAX: usize = 8;", 1),
            ("fn f<const A: usize, const B: usize>() {}", 0),
            (
                "/// Fixed: it is stored.\npub(crate) const MAX: usize = 8; const MIN: u32 = 1;",
                1,
            ),
            (
                "const MAX: usize = 8; const READS: Limit<usize> = limit!(\"reads\", MAX, 1..=2);",
                0,
            ),
        ] {
            assert_eq!(
                check(&Source::parse("engine/src/reads.rs", text).unwrap()).len(),
                problems,
                "{text}"
            );
        }
    }
}
