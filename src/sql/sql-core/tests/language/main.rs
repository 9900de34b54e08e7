//! The tests of the language, in one executable.

#![allow(clippy::disallowed_methods, reason = "tests read their case files")]

mod cases;
mod limits;
mod properties;
mod reference;
mod scopes;
mod scripts;
mod search;

use milena_sql_core::{Context, ast::Expr, parse_expression};

fn expr(text: &str) -> Expr {
    parse_expression(text, &Context::default()).unwrap_or_else(|error| panic!("{text}: {error}"))
}
