//! A source file as the tidy rules see it.

use anyhow::{Result, anyhow};
use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};

/// A Rust file without its tests.
pub struct Source {
    /// The path from the workspace's root, such as `sim/src/lib.rs`.
    pub path: String,
    pub starts_with_module_comment: bool,
    /// Every identifier, literal and punctuation character outside tests and benchmarks, in order.
    /// Brackets and comments are left out, and a doc comment is a `doc` attribute.
    pub tokens: Vec<TokenTree>,
}

impl Source {
    pub fn parse(path: &str, text: &str) -> Result<Self> {
        let mut tokens = Vec::new();
        if !path.ends_with("/tests.rs") && !path.contains("/tests/") && !path.contains("/benches/")
        {
            // The rules need no syntax tree, and building one makes `tidy` several times slower.
            let stream = text
                .parse::<TokenStream>()
                .map_err(|error| anyhow!("{error}"))?;
            flatten_without_tests(stream, &mut tokens);
        }
        Ok(Self {
            path: path.to_owned(),
            starts_with_module_comment: text.starts_with("//! "),
            tokens,
        })
    }

    /// Returns `path:line` for a token of this file.
    pub fn locate(&self, token: &TokenTree) -> String {
        format!("{}:{}", self.path, token.span().start().line)
    }
}

/// Appends the tokens of `stream`. After a test attribute, skips up to the next `;` or `{...}`.
fn flatten_without_tests(stream: TokenStream, tokens: &mut Vec<TokenTree>) {
    let mut stream = stream.into_iter();
    while let Some(token) = stream.next() {
        match token {
            TokenTree::Group(group) if is_test_attribute(&group) => {
                stream.find(|token| match token {
                    TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
                    token => is_punct(token, ';'),
                });
            }
            TokenTree::Group(group) => flatten_without_tests(group.stream(), tokens),
            token => tokens.push(token),
        }
    }
}

/// Returns whether `group` is `[cfg(test)]` or `[cfg(all(test, ...))]`.
fn is_test_attribute(group: &Group) -> bool {
    let first = || group.stream().into_iter().next();
    group.delimiter() == Delimiter::Bracket && first().is_some_and(|it| is_ident(&it, "cfg")) && {
        let text = group.stream().to_string().replace(' ', "");
        text == "cfg(test)" || text.starts_with("cfg(all(test,")
    }
}

pub fn is_ident(token: &TokenTree, name: &str) -> bool {
    matches!(token, TokenTree::Ident(ident) if ident == name)
}

pub fn is_punct(token: &TokenTree, character: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == character)
}

/// Returns the unescaped value of `token` if it is a string literal.
pub fn string_value(token: &TokenTree) -> Option<String> {
    let TokenTree::Literal(literal) = token else {
        return None;
    };
    match syn::Lit::new(literal.clone()) {
        syn::Lit::Str(string) => Some(string.value()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_are_left_out() {
        let count = |path, text| Source::parse(path, text).unwrap().tokens.len();
        let text = "#[cfg(all(test, unix))]\nmod tests { fn a() {} }\nfn b() {}\n";
        assert_eq!(count("sim/src/a.rs", text), ["#", "fn", "b"].len());
        assert_eq!(count("sim/tests/a.rs", text), 0);
    }
}
