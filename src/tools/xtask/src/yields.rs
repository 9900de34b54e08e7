//! Checks that async code enters a `Shared` through `with`, where the simulator can let other tasks
//! run. `with_now` would hide a race from every seed.

use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};

const WITH_NOW: &str = "with_now";

/// A message for each call of `with_now` that could await. `text` is the content of the file `name`.
pub fn problems(name: &str, text: &str) -> Vec<String> {
    if !text.contains(WITH_NOW) {
        return Vec::new();
    }

    let mut search = Search::default();
    match syn::parse_file(text) {
        Ok(file) => search.visit_file(&file),
        Err(error) => return vec![format!("{name}: {error}")],
    }

    let message = |line| format!("{name}:{line}: `with_now` in async code; use `with(..).await`");
    search.lines.into_iter().map(message).collect()
}

#[derive(Default)]
struct Search {
    can_await: bool,
    lines: Vec<usize>,
}

impl Search {
    fn within(&mut self, can_await: bool, visit: impl FnOnce(&mut Search)) {
        let outside = std::mem::replace(&mut self.can_await, can_await);
        visit(self);
        self.can_await = outside;
    }

    fn check_name(&mut self, name: &syn::Ident) {
        if self.can_await && name == WITH_NOW {
            self.lines.push(name.span().start().line);
        }
    }

    /// The arguments of a macro have no known syntax. What follows a `|` may be a closure.
    fn check_tokens(&mut self, tokens: TokenStream) {
        for token in tokens {
            match token {
                TokenTree::Punct(sign) if sign.as_char() == '|' => return,
                TokenTree::Group(group) => self.check_tokens(group.stream()),
                TokenTree::Ident(name) => self.check_name(&name),
                _ => {}
            }
        }
    }
}

impl Visit<'_> for Search {
    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        if module.ident != "tests" {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        let is_async = function.sig.asyncness.is_some();
        self.within(is_async, |search| search.visit_block(&function.block));
    }

    fn visit_impl_item_fn(&mut self, method: &syn::ImplItemFn) {
        let is_async = method.sig.asyncness.is_some();
        self.within(is_async, |search| search.visit_block(&method.block));
    }

    fn visit_expr_closure(&mut self, closure: &syn::ExprClosure) {
        let is_async = closure.asyncness.is_some();
        self.within(is_async, |search| search.visit_expr(&closure.body));
    }

    fn visit_expr_async(&mut self, future: &syn::ExprAsync) {
        self.within(true, |search| search.visit_block(&future.block));
    }

    fn visit_expr_method_call(&mut self, call: &syn::ExprMethodCall) {
        self.check_name(&call.method);
        visit::visit_expr_method_call(self, call);
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        self.check_tokens(call.tokens.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_call_that_could_await_is_a_problem() {
        for (code, expected) in [
            ("async fn f() { a.with_now(g).len(); }", 1),
            ("impl A { async fn f() { h(|| 1); a.with_now(g); } }", 1),
            ("fn f() { spawn(async { a.with_now(g) }); }", 1),
            ("fn f() { retry(async || a.with_now(g)); }", 1),
            (
                "async fn f() { select! { () = b => { a.with_now(g) } } }",
                1,
            ),
            ("fn f() { a.with_now(g); }", 0),
            ("async fn f() { until(|| a.with_now(g)).await; }", 0),
            ("async fn f() { join!(until(|| a.with_now(g))); }", 0),
        ] {
            assert_eq!(problems("a.rs", code).len(), expected, "{code}");
        }
    }
}
