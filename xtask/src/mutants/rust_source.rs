//! Parses the engine's source files. Positions are byte offsets into the text.

use std::ops::Range;

use anyhow::{Result, anyhow};
use proc_macro2::{Ident, TokenStream, TokenTree};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

/// A parsed source file.
pub struct RustSource {
    pub syntax: syn::File,
    /// Every identifier in order, including those in macro calls.
    pub identifiers: Vec<Ident>,
    /// Every function that has a body.
    pub functions: Vec<Function>,
}

/// A function or method.
pub struct Function {
    pub name: String,
    /// Whether the function is visible only in its own module and is not part of a trait.
    pub is_private: bool,
    /// Whether the return type is `impl Trait`.
    pub has_opaque_type: bool,
    /// The signature and the body.
    pub span: Range<usize>,
    /// The text between the braces of the body.
    pub body: Range<usize>,
}

impl RustSource {
    pub fn parse(text: &str) -> Result<Self> {
        let describe = |error: syn::Error| anyhow!("line {}: {error}", error.span().start().line);
        let stream: TokenStream = syn::parse_str(text).map_err(describe)?;
        let syntax: syn::File = syn::parse2(stream.clone()).map_err(describe)?;
        let mut items = FunctionCollector::default();
        items.visit_file(&syntax);
        let mut identifiers = Vec::new();
        collect_identifiers(stream, &mut identifiers);
        Ok(Self {
            syntax,
            identifiers,
            functions: items.functions,
        })
    }

    /// Returns the innermost function whose body contains `range`.
    pub fn function_around(&self, range: &Range<usize>) -> Option<&Function> {
        let functions = self.functions.iter();
        functions
            .filter(|function| contains(&function.body, range))
            .max_by_key(|function| function.body.start)
    }
}

/// Returns the position of a token or syntax node.
pub fn span(node: &impl Spanned) -> Range<usize> {
    node.span().byte_range()
}

/// Returns whether a single range of `ranges` contains all of `inner`.
pub fn covers(ranges: &[Range<usize>], inner: &Range<usize>) -> bool {
    ranges.iter().any(|outer| contains(outer, inner))
}

pub fn contains(outer: &Range<usize>, inner: &Range<usize>) -> bool {
    outer.start <= inner.start && inner.end <= outer.end
}

fn collect_identifiers(stream: TokenStream, identifiers: &mut Vec<Ident>) {
    for token in stream {
        match token {
            TokenTree::Group(group) => collect_identifiers(group.stream(), identifiers),
            TokenTree::Ident(identifier) => identifiers.push(identifier),
            TokenTree::Punct(_) | TokenTree::Literal(_) => {}
        }
    }
}

#[derive(Default)]
struct FunctionCollector {
    functions: Vec<Function>,
    is_in_trait_impl: bool,
}

impl FunctionCollector {
    fn add_function(&mut self, is_private: bool, signature: &syn::Signature, body: &syn::Block) {
        let braces = body.brace_token.span.join().byte_range();
        self.functions.push(Function {
            name: signature.ident.to_string(),
            is_private,
            has_opaque_type: matches!(
                &signature.output,
                syn::ReturnType::Type(_, returned) if matches!(**returned, syn::Type::ImplTrait(_))
            ),
            span: span(signature).start..braces.end,
            body: braces.start + 1..braces.end - 1,
        });
    }
}

impl Visit<'_> for FunctionCollector {
    fn visit_item_impl(&mut self, item: &syn::ItemImpl) {
        let outer = std::mem::replace(&mut self.is_in_trait_impl, item.trait_.is_some());
        visit::visit_item_impl(self, item);
        self.is_in_trait_impl = outer;
    }

    fn visit_item_fn(&mut self, item: &syn::ItemFn) {
        let is_private = matches!(item.vis, syn::Visibility::Inherited);
        self.add_function(is_private, &item.sig, &item.block);
        visit::visit_item_fn(self, item);
    }

    fn visit_impl_item_fn(&mut self, item: &syn::ImplItemFn) {
        let is_private = matches!(item.vis, syn::Visibility::Inherited) && !self.is_in_trait_impl;
        self.add_function(is_private, &item.sig, &item.block);
        visit::visit_impl_item_fn(self, item);
    }

    fn visit_trait_item_fn(&mut self, item: &syn::TraitItemFn) {
        if let Some(body) = &item.default {
            self.add_function(false, &item.sig, body);
        }
        visit::visit_trait_item_fn(self, item);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_byte_offsets_and_ignore_braces_in_strings_and_comments() {
        let text = "// é {\nfn a() { b(r#\"}\"#, '}') }\n";
        let source = RustSource::parse(text).unwrap();
        assert_eq!(
            &text[source.functions[0].body.clone()],
            " b(r#\"}\"#, '}') "
        );
    }
}
