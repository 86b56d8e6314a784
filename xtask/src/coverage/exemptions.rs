//! Finds the code that a passing sweep is not meant to reach: failed assertions, injected bugs and formatting.

use std::ops::Range;

use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{Expr, ExprIf, ImplItemFn, Macro};

use super::regions::Position;

/// Parts of the names of macros. Only injected bugs use `return_if`.
const MACROS: [&str; 5] = ["assert", "contract", "panic", "unreachable", "return_if"];

pub(super) fn of(source: &str) -> syn::Result<Vec<Range<Position>>> {
    let mut exemptions = Exemptions::default();
    exemptions.visit_file(&syn::parse_file(source)?);
    Ok(exemptions.0)
}

#[derive(Default)]
struct Exemptions(Vec<Range<Position>>);

impl Exemptions {
    fn add(&mut self, code: &impl Spanned) {
        let [start, end] =
            [code.span().start(), code.span().end()].map(|it| (it.line, it.column + 1));
        self.0.push(start..end);
    }
}

impl Visit<'_> for Exemptions {
    fn visit_macro(&mut self, call: &Macro) {
        let mut names = call.path.segments.iter().map(|it| it.ident.to_string());
        if names.any(|name| MACROS.iter().any(|it| name.contains(it))) {
            self.add(call);
        }
    }

    fn visit_impl_item_fn(&mut self, function: &ImplItemFn) {
        if function.sig.ident == "fmt" {
            self.add(function);
        }
        visit::visit_impl_item_fn(self, function);
    }

    fn visit_expr_if(&mut self, branch: &ExprIf) {
        if matches!(&*branch.cond, Expr::MethodCall(call) if call.method.to_string().starts_with("bug_"))
        {
            self.add(&branch.then_branch);
        }
        visit::visit_expr_if(self, branch);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_assertions_bugs_and_formatting_are_exempt() {
        let source = "impl A {\nfn fmt() {}\nfn f() {\nassert!(a); vec![];\nif self.bug_x() { b } else if c { d }\n} }";
        assert_eq!(
            super::of(source).unwrap(),
            [(2, 1)..(2, 12), (4, 1)..(4, 11), (5, 17)..(5, 22)]
        );
    }
}
