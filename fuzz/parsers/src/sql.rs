//! SQL: scripts, expressions and types, and the dates and decimals in them.

use milena_sql_core::ast::Statement;
use milena_sql_core::{Context, Scope, TimePattern, parse, parse_expression, parse_type, split};
use milena_text::date::{DatePattern, iso};
use milena_text::decimal::Decimal;

/// Reads the input as each of them. A tab separates the pattern of a date from its text.
pub fn run(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else {
        return;
    };
    let context = Context::default();

    match parse(text, &context) {
        Ok(statements) => {
            let texts = Vec::from_iter(statements.iter().map(|parsed| parsed.text.as_str()));
            assert_eq!(split(text), Ok(texts));
            for parsed in &statements {
                reads_back(&parsed.statement);
            }
        }
        Err(error) => _ = error.to_string(),
    }

    // Casts and functions have parsers too: of numbers, times, zones, JSON paths and URLs. Binding
    // runs them on constants, with a low limit on its work.
    if let Ok(expression) = parse_expression(text, &context) {
        _ = Scope::default().bind(&expression);
    }
    _ = parse_type(text, &context);

    if let Some(number) = Decimal::parse(text) {
        assert_eq!(Decimal::parse(&number.to_string()), Some(number));
    }
    _ = iso::parse_timestamp(text);
    if let Some((pattern, date)) = text.split_once('\t') {
        read_date(pattern, date);
    }
}

fn reads_back(statement: &Statement) {
    let printed = statement.to_string();
    match parse(&printed, &Context::default()) {
        Ok(again) => {
            // The trees differ in their positions.
            let again = Vec::from_iter(again.iter().map(|parsed| parsed.statement.to_string()));
            assert_eq!(again, [printed]);
        }
        // The printed text has more parentheses.
        Err(error) => assert!(error.message.contains("nested"), "{printed}: {error}"),
    }
}

fn read_date(pattern: &str, date: &str) {
    if let Ok(pattern) = TimePattern::new(pattern) {
        _ = pattern.parse_millis(date);
    }
    if let Ok(pattern) = DatePattern::new(pattern) {
        pattern.format(pattern.parse(date).unwrap_or(0));
    }
}
