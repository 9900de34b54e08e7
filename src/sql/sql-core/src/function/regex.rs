//! Functions with regular expressions.

use milena_text::pattern::{Pattern, PatternError};

use super::call::{Call, Prepared};
use crate::eval::pattern::{Search, compile_pattern};
use crate::eval::{Args, Kernel, Outcome, kernel};
use crate::value::check_size;
use crate::{EvalError, SqlError, Value};

catalogue! { "REGULAR EXPRESSION":
    REGEXP_EXTRACT ["(STRING, STRING, INT?) -> STRING"]
        "The first match of a pattern in a text, or one of its groups."
        Prepare(|call| prepare(call, 0, extract));

    REGEXP_EXTRACT_ALL ["(STRING, STRING, INT?) -> ARRAY<STRING>"]
        "All matches of a pattern in a text, or one group of each."
        Prepare(|call| prepare(call, 0, extract_all));

    REGEXP_REPLACE ["(STRING, STRING, STRING) -> STRING"]
        "Replaces in a text all matches of a pattern; $1 and ${name} stand for groups."
        Prepare(|call| prepare(call, 1, replace));

    REGEXP_SPLIT_TO_ARRAY ["(STRING, STRING) -> ARRAY<STRING>"]
        "The parts of a text between the matches of a pattern."
        Prepare(|call| prepare(call, 1, split));
}

/// Compiles the argument at `index` as a pattern: once if it is a constant, or else for each row.
fn prepare(
    call: &Call,
    index: usize,
    body: fn(&Pattern, &Args<'_>) -> Outcome,
) -> Result<Kernel, SqlError> {
    let pattern = Prepared::new(&call.arguments, index, |source| {
        compile_pattern(source, source)
    })?;
    Ok(kernel(move |args| {
        pattern.with(args, |compiled| {
            if pattern.is_compiled_for_each_row() {
                args.work.spend(compiled.steps_to_compile())?;
            }
            body(compiled, args)
        })
    }))
}

/// The group in the third argument, if the pattern has it.
fn group(pattern: &Pattern, args: &Args<'_>) -> Option<usize> {
    usize::try_from(args.int(2))
        .ok()
        .filter(|group| *group <= pattern.group_count())
}

fn extract(pattern: &Pattern, args: &Args<'_>) -> Outcome {
    let Some(group) = group(pattern, args) else {
        return Ok(Value::Null);
    };
    let found = Search::new(pattern, args.text(1), args.work).find(group > 0)?;
    Ok(found.and_then(|found| found.group(group)).into())
}

fn extract_all(pattern: &Pattern, args: &Args<'_>) -> Outcome {
    let Some(group) = group(pattern, args) else {
        return Ok(Value::Null);
    };
    let mut search = Search::new(pattern, args.text(1), args.work);
    let mut parts = Vec::new();
    let mut size = 0;

    while let Some(found) = search.find(group > 0)? {
        let part = Value::from(found.group(group));
        size += part.size();
        check_size(size)?;
        parts.push(part);
    }
    Ok(Value::Array(parts.into()))
}

fn replace(pattern: &Pattern, args: &Args<'_>) -> Outcome {
    let text = args.text(0);
    let replacement = pattern.replacement(args.text(2));
    let wants_groups = replacement
        .as_ref()
        .is_ok_and(|replacement| replacement.has_groups());
    let mut search = Search::new(pattern, text, args.work);
    let mut result = String::new();
    let mut copied = 0;

    while let Some(found) = search.find(wants_groups)? {
        // As in Java, a replacement is wrong only when it is needed.
        let invalid =
            |error: &PatternError| EvalError::new(format!("Invalid replacement: {error}."));
        let replacement = replacement.as_ref().map_err(invalid)?;

        result.push_str(&text[copied..found.range().start]);
        for piece in replacement.pieces(&found) {
            // Empty groups make nothing, but take time.
            args.work.spend(1)?;
            result.push_str(piece);
            check_size(result.len())?;
        }
        copied = found.range().end;
    }
    Ok((result + &text[copied..]).into())
}

fn split(pattern: &Pattern, args: &Args<'_>) -> Outcome {
    let text = args.text(0);
    let mut search = Search::new(pattern, text, args.work);
    let mut parts = Vec::new();
    let mut start = 0;

    while let Some(delimiter) = search.find(false)? {
        let delimiter = delimiter.range();
        // An empty match at the start gives no empty first part.
        if delimiter.end > 0 {
            parts.push(&text[start..delimiter.start]);
            check_size(parts.len() * size_of::<Value>())?;
            start = delimiter.end;
        }
    }
    parts.push(&text[start..]);

    // For a pattern that matches the empty text, ksqlDB uses Java's split, which drops empty parts
    // at the end.
    if !text.is_empty() && Search::new(pattern, "", args.work).matches()? {
        while parts.last() == Some(&"") {
            parts.pop();
        }
    }
    Ok(Value::array(parts.into_iter().map(Value::from)))
}
