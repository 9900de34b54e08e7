//! Compares `INSTR` with a plain search, on texts in which occurrences overlap.

use milena_sql_core::{Column, Env, Scope, SqlType, Value};

use crate::expr;

/// All words of `a` and `b` with this length.
fn words(length: usize) -> Vec<String> {
    let word = |bits: usize| {
        (0..length)
            .map(|place| ['a', 'b'][(bits >> place) & 1])
            .collect()
    };
    (0..1 << length).map(word).collect()
}

#[test]
fn every_occurrence_is_found() {
    let scope = Scope::new(vec![Column::new("WORD", SqlType::String)]);
    let texts = words(9);

    for wanted in (1..=4).flat_map(words) {
        for occurrence in 1..=10 {
            let call = format!("INSTR(word, '{wanted}', 1, {occurrence})");
            let bound = scope.bind(&expr(&call)).unwrap();

            for text in &texts {
                let mut starts =
                    (0..text.len()).filter(|start| text[*start..].starts_with(&wanted));
                let position = starts
                    .nth(occurrence - 1)
                    .map_or(0, |start| start as i32 + 1);

                let found = bound.eval(&[text.as_str().into()], &Env::new(0, 0));
                assert_eq!(found, Ok(Value::from(position)), "{call} of {text}");
            }
        }
    }
}
