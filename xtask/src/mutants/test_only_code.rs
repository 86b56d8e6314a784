//! Finds the parts of an engine file that serve only injected bugs, assertions and instrumentation
//! events. Mutating them would not change a production build, so the sample leaves them out.

use std::ops::Range;

use anyhow::Result;
use syn::visit::{self, Visit};
use syn::{BinOp, Expr, Lit, Pat, Stmt, UnOp};

use super::rust_source::{RustSource, contains, covers, span};

/// Returns the byte ranges of:
///
/// - calls of `contract!` and `fact`;
/// - the buggy value in `flip(bug, correct, buggy)`;
/// - the condition and block of an `if` that is only taken when a bug is injected;
/// - variables and private functions that are used only in these ranges.
pub fn find(text: &str) -> Result<Vec<Range<usize>>> {
    let source = RustSource::parse(text)?;
    let mut finder = Finder::default();
    finder.visit_file(&source.syntax);
    let (mut found, mut definitions) = (finder.found, finder.variables);
    let private_functions = source.functions.iter().filter(|it| it.is_private);
    definitions.extend(private_functions.map(|function| Definition {
        name: function.name.clone(),
        span: function.span.clone(),
        scope: 0..text.len(),
    }));
    // Each definition that is found can make further ones test-only.
    while let Some(index) = definitions
        .iter()
        .position(|definition| definition.is_used_only_in(&found, &source))
    {
        found.push(definitions.swap_remove(index).span);
    }
    Ok(found)
}

/// A `let` statement or a private function.
struct Definition {
    name: String,
    span: Range<usize>,
    /// The range in which the name can be used.
    scope: Range<usize>,
}

impl Definition {
    /// Returns whether the name is used, and only within `ranges`.
    fn is_used_only_in(&self, ranges: &[Range<usize>], source: &RustSource) -> bool {
        let identifiers = source.identifiers.iter();
        let mut uses = identifiers
            .filter(|identifier| *identifier == &self.name)
            .map(span)
            .filter(|used| contains(&self.scope, used) && !contains(&self.span, used))
            .peekable();
        uses.peek().is_some() && uses.all(|used| covers(ranges, &used))
    }
}

#[derive(Default)]
struct Finder {
    found: Vec<Range<usize>>,
    variables: Vec<Definition>,
    /// The variables in scope, each with its value in a build without bugs, if that is constant.
    constants: Vec<(String, Option<bool>)>,
}

impl Finder {
    /// Returns the value of `condition` if it is constant when no bug is injected.
    fn value_without_bugs(&self, condition: &Expr) -> Option<bool> {
        match condition {
            Expr::MethodCall(call) => match flip_arguments(call)? {
                (Expr::Lit(correct), _) => match &correct.lit {
                    Lit::Bool(correct) => Some(correct.value),
                    _ => None,
                },
                _ => None,
            },
            Expr::Paren(inner) => self.value_without_bugs(&inner.expr),
            Expr::Unary(not) if matches!(not.op, UnOp::Not(_)) => {
                self.value_without_bugs(&not.expr).map(|value| !value)
            }
            Expr::Binary(and) if matches!(and.op, BinOp::And(_)) => {
                let sides = [&and.left, &and.right].map(|side| self.value_without_bugs(side));
                sides.contains(&Some(false)).then_some(false)
            }
            Expr::Path(variable) => {
                let mut innermost_first = self.constants.iter().rev();
                innermost_first
                    .find(|(name, _)| variable.path.is_ident(name))?
                    .1
            }
            _ => None,
        }
    }
}

/// Returns the correct and the buggy value if `call` is `flip(bug, correct, buggy)` or a variant.
fn flip_arguments(call: &syn::ExprMethodCall) -> Option<(&Expr, &Expr)> {
    let is_flip = call.method.to_string().starts_with("flip") && call.args.len() == 3;
    is_flip.then(|| (&call.args[1], &call.args[2]))
}

impl Visit<'_> for Finder {
    fn visit_macro(&mut self, call: &syn::Macro) {
        if call
            .path
            .segments
            .last()
            .is_some_and(|it| it.ident == "contract")
        {
            self.found.push(span(call));
        }
    }

    fn visit_expr_method_call(&mut self, call: &syn::ExprMethodCall) {
        if call.method == "fact" {
            self.found.push(span(&call.args));
        } else if let Some((_, buggy)) = flip_arguments(call) {
            self.found.push(span(buggy));
        }
        visit::visit_expr_method_call(self, call);
    }

    fn visit_expr_if(&mut self, branch: &syn::ExprIf) {
        if self.value_without_bugs(&branch.cond) == Some(false) {
            let range = span(&branch.cond).start..span(&branch.then_branch).end;
            self.found.push(range);
        }
        visit::visit_expr_if(self, branch);
    }

    fn visit_block(&mut self, block: &syn::Block) {
        let outer_constants = self.constants.len();
        let block_end = block.brace_token.span.close().byte_range().start;
        for statement in &block.stmts {
            self.visit_stmt(statement);
            let Stmt::Local(local) = statement else {
                continue;
            };
            let pattern = match &local.pat {
                Pat::Type(typed) => &typed.pat,
                pattern => pattern,
            };
            if let (Pat::Ident(variable), Some(value)) = (pattern, &local.init)
                && variable.mutability.is_none()
            {
                let (name, span) = (variable.ident.to_string(), span(local));
                let constant = self.value_without_bugs(&value.expr);
                self.constants.push((name.clone(), constant));
                let scope = span.end..block_end;
                self.variables.push(Definition { name, span, scope });
            }
        }
        self.constants.truncate(outer_constants);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns, for each part of `text` between two `@` signs, whether it is test-only.
    fn test_only(text: &str) -> Vec<bool> {
        let parts: Vec<&str> = text.split('@').collect();
        let ranges = find(&parts.concat()).unwrap();
        let ends = parts.iter().scan(0, |end, part| {
            *end += part.len();
            Some(*end)
        });
        let ends: Vec<usize> = ends.collect();
        ends.chunks_exact(2)
            .map(|pair| covers(&ranges, &(pair[0]..pair[1])))
            .collect()
    }

    #[test]
    fn the_buggy_value_of_a_guard_is_test_only_and_the_correct_value_is_not() {
        assert_eq!(
            test_only("fn a() { if probe.flip(Bug::A, @a < b@, @a > b@) { @c + d@ } }"),
            [false, true, false]
        );
        assert_eq!(
            test_only("fn a() { let b = self.probe.flip(B, @a < b@, true); @b@ }"),
            [false, false]
        );
    }

    #[test]
    fn a_branch_that_only_a_bug_takes_is_test_only() {
        assert_eq!(
            test_only("fn a() { if @a + b@ && !self.probe.flip(A, true, x) { @a < b@ } @a - b@ }"),
            [true, true, false]
        );
        assert_eq!(
            test_only("fn a() { if probe.flip(A, false, x) || y { @a < b@ } }"),
            [false]
        );
        assert_eq!(
            test_only("fn a() { let y = probe.flip(A, false, x); if y { @a@ } else { @b@ } }"),
            [true, false]
        );
    }

    #[test]
    fn definitions_that_only_bugs_and_assertions_use_are_test_only() {
        assert_eq!(
            test_only(
                "fn a() { let x = @b < c@; let y = @b > c@; contract!(p, L, x, \"\");\n\
                 p.flip(A, y, x); }"
            ),
            [true, false]
        );
        assert_eq!(
            test_only("fn a() { p.fact(|| b(c)); }\nfn b() { d() }\nfn d() { @x + y@ }"),
            [true]
        );
        assert_eq!(
            test_only("fn a() { p.flip(A, b(c), true); }\nfn b() { @x + y@ }"),
            [false]
        );
    }
}
