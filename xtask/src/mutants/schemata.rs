//! Puts many mutants into one build (mutant schemata: Untch, Offutt and Harrold, ISSTA '93). A
//! function starts with a mutated copy of its body for each of its mutants, and an environment
//! variable selects the copy that runs.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::Result;

use super::list::Mutant;
use super::rust_source::RustSource;

/// The environment variable with the number of the active mutant, or 0 for none.
pub const ACTIVE_MUTANT: &str = "SYNOD_MUTANT";

/// Appends the module that reads [`ACTIVE_MUTANT`] to the text of the engine's `lib.rs`.
pub fn with_selector(crate_root: &str) -> String {
    format!(
        "{crate_root}\n#[doc(hidden)]\npub mod mutant {{\n\
         static ACTIVE: std::sync::LazyLock<usize> = std::sync::LazyLock::new(|| {{\n\
         std::env::var(\"{ACTIVE_MUTANT}\").ok().and_then(|text| text.parse().ok()).unwrap_or(0)\n\
         }});\n\
         pub fn on(number: usize) -> bool {{ *ACTIVE == number }}\n}}\n"
    )
}

/// A source file with mutants embedded in it.
pub struct Schema {
    pub text: String,
    /// The position in `text` of each mutated copy, with the number of its mutant.
    pub copies: Vec<(Range<usize>, usize)>,
}

/// Embeds numbered mutants in `text`. Leaves out a mutant that does not apply, is outside any
/// function, or is in a function that returns `impl Trait`, where a copy could have another type.
pub fn embed(text: &str, mutants: &[(usize, &Mutant)]) -> Result<Schema> {
    let source = RustSource::parse(text)?;
    let mut copies_by_body: BTreeMap<usize, Vec<(usize, String)>> = BTreeMap::new();
    for (number, mutant) in mutants {
        if let Some((range, replacement)) = mutant.edit(text)
            && let Some(function) = source.function_around(&range)
            && !function.has_opaque_type
        {
            let Range { start, end } = function.body;
            let copy = [
                &text[start..range.start],
                replacement,
                &text[range.end..end],
            ]
            .concat();
            let copies = copies_by_body.entry(start).or_default();
            copies.push((*number, copy));
        }
    }
    let (mut output, mut copies, mut copied_up_to) = (String::new(), Vec::new(), 0);
    for (body_start, mutated) in copies_by_body {
        output.push_str(&text[copied_up_to..body_start]);
        copied_up_to = body_start;
        for (number, copy) in mutated {
            output.push_str(&format!("\nif crate::mutant::on({number}) {{ return {{"));
            copies.push((output.len()..output.len() + copy.len(), number));
            output.push_str(&copy);
            output.push_str("}; }\n");
        }
    }
    output.push_str(&text[copied_up_to..]);
    // A function that reads the environment cannot be `const`. The spaces preserve all offsets.
    let text = output.replace("const fn ", "      fn ");
    Ok(Schema { text, copies })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutants::list::tests::mutant;

    #[test]
    fn a_function_starts_with_a_copy_for_each_mutant() {
        let text = "const fn a() -> u8 { 1 + 2 }\nfn b() -> impl C { c() }\n";
        let minus = mutant("{ 1 + 2 }", "{ 1 - 2 }", false);
        let stale = mutant("1 * 2", "1 / 2", false);
        let constant = mutant("a() -> u8 {", " 7 ", true);
        let opaque = mutant("c()", "d()", false);
        let mutants = [(3, &minus), (4, &stale), (5, &constant), (6, &opaque)];
        let schema = embed(text, &mutants).unwrap();
        assert_eq!(
            schema.text,
            "      fn a() -> u8 {\nif crate::mutant::on(3) { return { 1 - 2 }; }\n\
             \nif crate::mutant::on(5) { return { 7 }; }\n 1 + 2 }\nfn b() -> impl C { c() }\n"
        );
        let copies: Vec<_> = schema
            .copies
            .iter()
            .map(|(range, number)| (&schema.text[range.clone()], *number))
            .collect();
        assert_eq!(copies, [(" 1 - 2 ", 3), (" 7 ", 5)]);
    }
}
