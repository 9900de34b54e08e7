//! Finds the names of the marks in a file.

use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{ItemMod, Lit, Macro};

use crate::exempt;

/// The name in each `sometimes!` and `reachable!` outside tests.
pub(crate) fn find(syntax: &syn::File) -> Vec<String> {
    let mut marks = Marks(Vec::new());
    marks.visit_file(syntax);
    marks.0
}

struct Marks(Vec<String>);

impl Marks {
    fn search(&mut self, macro_name: &str, arguments: TokenStream) {
        let tokens: Vec<TokenTree> = arguments.into_iter().collect();
        if matches!(macro_name, "sometimes" | "reachable")
            && let Some(TokenTree::Literal(literal)) = tokens.first()
            && let Lit::Str(name) = Lit::new(literal.clone())
        {
            self.0.push(name.value());
        }

        // The arguments of a macro such as `select!` are not parsed, but may have marks.
        for (index, token) in tokens.iter().enumerate() {
            if let TokenTree::Group(group) = token {
                let inner_name = match &tokens[..index] {
                    [.., TokenTree::Ident(name), TokenTree::Punct(_)] => name.to_string(),
                    _ => String::new(),
                };
                self.search(&inner_name, group.stream());
            }
        }
    }
}

impl Visit<'_> for Marks {
    fn visit_item_mod(&mut self, module: &ItemMod) {
        if !exempt::is_test(&module.attrs) {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_macro(&mut self, call: &Macro) {
        self.search(&exempt::last_name(&call.path), call.tokens.clone());
    }
}
