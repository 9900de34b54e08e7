//! Runs the files in `tests/cases`. A line is a comment, a column or a case:
//!
//! ```text
//! let x INT = 1 | 2 | NULL      a column with its value in each row; the type ANY has no schema
//! x + 1 => INTEGER 2            the type and value for the first row
//! SUM(x) => INTEGER 3           an aggregate gets all rows; its merge, undo and encoding are checked too
//! 1 / 0 => fails: MESSAGE       the evaluation fails
//! 1 + => error: MESSAGE         parsing or binding fails
//! ```
//!
//! Lambdas are written without spaces around their arrows. Doubles are compared to 13 digits.

use std::path::Path;

use milena_sql_core::ast::{Expr, quote_string};
use milena_sql_core::{
    Aggregate, Column, Context, Env, EvalError, Scope, SqlError, SqlType, Value, aggregate_calls,
    constant, format_double, parse_expression, parse_type, table_calls,
};

/// 2026-03-04T05:06:07.089Z
const NOW_MS: i64 = 1_772_600_767_089;

pub struct Case {
    pub place: String,
    pub text: String,
    pub expected: String,
    pub actual: String,
}

fn show(value: &Value) -> String {
    let list = |parts: Vec<String>| parts.join(", ");
    match value {
        Value::Null => "NULL".to_owned(),
        Value::String(text) => quote_string(&text.replace('\n', "\\n").replace('\r', "\\r")),
        Value::Double(number) => format_double(format!("{number:.12e}").parse().unwrap()),
        Value::Bytes(bytes) => {
            format!(
                "0x{}",
                String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}")))
            )
        }
        Value::Time(millis) => Value::Timestamp(i64::from(*millis))
            .to_string()
            .replace("1970-01-01T", ""),
        Value::Array(elements) => format!("[{}]", list(elements.iter().map(show).collect())),
        Value::Struct(fields) => format!("({})", list(fields.iter().map(show).collect())),
        Value::Map(entries) => {
            format!(
                "{{{}}}",
                list(
                    entries
                        .iter()
                        .map(|(k, v)| format!("{}: {}", show(k), show(v)))
                        .collect()
                )
            )
        }
        _ => value.to_string(),
    }
}

/// Whether a value has the form that its type promises.
pub fn conforms(value: &Value, ty: &SqlType) -> bool {
    match (value, ty) {
        (Value::Null, _) => true,
        (Value::Struct(_), SqlType::Any) => false,
        (_, SqlType::Any) => true,
        (Value::Decimal(number), SqlType::Decimal { precision, scale }) => {
            number.scale() == i64::from(*scale) && number.precision() <= *precision
        }
        (Value::Array(elements), SqlType::Array(ty)) => {
            elements.iter().all(|each| conforms(each, ty))
        }
        (Value::Map(entries), SqlType::Map(k, v)) => entries
            .iter()
            .all(|(a, b)| conforms(a, k) && conforms(b, v)),
        (Value::Struct(values), SqlType::Struct(fields)) => {
            values.len() == fields.len()
                && values
                    .iter()
                    .zip(fields.iter())
                    .all(|(v, f)| conforms(v, &f.ty))
        }
        _ => value.own_type() == *ty,
    }
}

/// The result, or a text about the way of folding that gave another one.
fn aggregate(function: &Aggregate, rows: &[Vec<Value>]) -> Result<Value, EvalError> {
    let fold = |range: std::ops::Range<usize>| {
        let mut state = function.init();
        let mut env = Env::new(NOW_MS, 1);
        for index in range {
            env.offset = index as i64;
            function.add(&mut state, &rows[index], &env)?;
            let mut bytes = Vec::new();
            state.encode(&mut bytes);
            state = Value::decode(&mut &bytes[..]).unwrap();
        }

        Ok::<_, EvalError>(state)
    };

    let result = |state: &Value| function.result(state).ok().map(|value| show(&value));
    let whole = fold(0..rows.len())?;

    for split in 0..=rows.len() {
        let mut merged = fold(0..split)?;
        let mut undone = whole.clone();
        if function.can_undo() {
            rows[split..]
                .iter()
                .rev()
                .try_for_each(|row| function.undo(&mut undone, row, &Env::new(NOW_MS, 1)))?;
            if result(&undone) != result(&merged) && undone != merged {
                return Ok(
                    format!("{:?} after undoing all but {split} rows", result(&undone)).into(),
                );
            }
        }

        function.merge(&mut merged, &fold(split..rows.len())?)?;
        if result(&merged) != result(&whole) {
            return Ok(format!("{:?} after merging at row {split}", result(&merged)).into());
        }
    }

    function.result(&whole)
}

fn evaluate(expr: &Expr, columns: &[(Column, Vec<Value>)]) -> Result<String, SqlError> {
    let scope = Scope::new(columns.iter().map(|(column, _)| column.clone()).collect());
    let row = |index: usize| {
        Vec::from_iter(
            columns
                .iter()
                .map(|(_, all)| all.get(index).cloned().unwrap_or_default()),
        )
    };

    let env = Env::new(NOW_MS, 1);
    let (ty, result) = if aggregate_calls(expr) == [expr] {
        let function = scope.bind_aggregate(expr)?;
        let count = function
            .columns()
            .iter()
            .map(|index| columns[*index].1.len())
            .max();
        let rows = Vec::from_iter((0..count.unwrap_or(columns[0].1.len())).map(row));
        (function.ty().clone(), aggregate(&function, &rows))
    } else if table_calls(expr) == [expr] {
        let function = scope.bind_table_function(expr)?;
        let rows = function
            .eval(&row(0), &env)
            .map(|rows| Vec::from_iter(rows.iter().map(show)).join(" | "));
        let ty = function.ty();
        return Ok(rows.map_or_else(
            |error| format!("fails: {error}"),
            |rows| format!("{ty:#} rows({rows})"),
        ));
    } else {
        let bound = scope.bind(expr)?;
        (bound.ty().clone(), bound.eval(&row(0), &env))
    };

    Ok(match result {
        Ok(value) if conforms(&value, &ty) => format!("{ty:#} {}", show(&value)),
        Ok(value) => format!("{value:?}, which is no {ty}"),
        Err(error) => format!("fails: {error}"),
    })
}

fn column(definition: &str) -> (Column, Vec<Value>) {
    let (declaration, values) = definition.split_once(" = ").unwrap();
    let (name, ty) = declaration.split_once(' ').unwrap();
    let ty = if ty == "ANY" {
        SqlType::Any
    } else {
        parse_type(ty, &Context::default()).unwrap()
    };
    let value = |text| constant(&crate::expr(text), &ty, &Env::new(NOW_MS, 1)).expect(definition);
    let values = values.split(" | ").map(value).collect();
    (Column::new(name.to_uppercase(), ty), values)
}

/// The lines of a file that are not comments, each with its place.
pub fn lines(path: &Path) -> Vec<(String, String)> {
    let name = path.file_name().unwrap().display();
    let text = std::fs::read_to_string(path).unwrap();
    let lines = (1..)
        .zip(text.lines())
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    lines
        .map(|(number, line)| (format!("{name}:{number}"), line.to_owned()))
        .collect()
}

pub fn run_all() -> Vec<Case> {
    let mut cases = Vec::new();
    for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cases")).unwrap() {
        let mut columns = Vec::new();
        for (place, line) in lines(&file.unwrap().path()) {
            if let Some(definition) = line.strip_prefix("let ") {
                columns.push(column(definition));
                continue;
            }

            let (text, expected) = line.split_once(" => ").expect(&place);
            let actual = parse_expression(text, &Context::default())
                .and_then(|expr| evaluate(&expr, &columns));
            let actual = actual.unwrap_or_else(|error| format!("error: {error}"));
            cases.push(Case {
                place,
                text: text.to_owned(),
                expected: expected.to_owned(),
                actual,
            });
        }
    }

    cases
}

impl Case {
    /// The cases from Java say only `fails`, since its messages differ.
    pub fn passes(&self) -> bool {
        self.actual == self.expected
            || self.expected == "fails" && self.actual.starts_with("fails: ")
    }
}

pub fn assert_all_pass(cases: &[Case]) {
    let report = |Case {
                      place,
                      text,
                      expected,
                      actual,
                  }: &Case| {
        format!("{place}: {text}\n  expected {expected}\n  got      {actual}\n")
    };
    let failures = Vec::from_iter(cases.iter().filter(|case| !case.passes()).map(report));
    assert!(!cases.is_empty());

    assert!(
        failures.is_empty(),
        "{} of {} cases fail:\n{}",
        failures.len(),
        cases.len(),
        failures.concat()
    );
}

#[test]
fn every_expression_has_its_expected_result() {
    assert_all_pass(&run_all());
}
