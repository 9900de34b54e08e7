//! The defaults of columns, from the literals that declare them.
//!
//! `DEFAULT '1.005'` is 1.01 in a `DECIMAL(5,2)`, and `DEFAULT 1234` is 00:12:34 in a `TIME`. The
//! server knows these rules best, so it converts each literal to the text that its catalog would have.

use milena_connect_api::Result;
use milena_connect_changes::tables::value::to_hex;

use super::declared;
use crate::connection::{Connection, Failure, Value as Cell, quote_name, to_text};
use crate::definition::{Column, Definition, Kind};
use crate::sql::{Declaration, DeclaredColumn, Family, Literal};

/// Sets the default of each column that `declaration` has.
pub async fn evaluate(
    connection: &mut Connection,
    definition: &mut Definition,
    declaration: &Declaration,
) -> Result<()> {
    let mut pending = Vec::new();
    let mut expressions = Vec::new();
    for column in &mut definition.columns {
        let Some(position) = declaration.position(&column.name) else {
            continue;
        };

        let declared = &declaration.columns[position];
        column.default = (declared.default == Some(Literal::Now)).then_some(declared::EPOCH);
        if let Some(expression) = expression(column, declared) {
            expressions.push(expression);
            pending.push(column);
        }
    }
    if pending.is_empty() {
        return Ok(());
    }

    connection
        .start(&format!("SELECT {}", expressions.join(", ")))
        .await?;
    let row = connection
        .next_row()
        .await?
        .ok_or_else(Failure::malformed)?;
    for (column, cell) in pending.into_iter().zip(row) {
        if cell != Cell::NULL {
            column.default = declared::value(&column.kind, &to_text(cell));
        }
    }
    Ok(())
}

fn expression(column: &Column, declared: &DeclaredColumn) -> Option<String> {
    let literal = declared.default.as_ref()?;
    let value = match literal {
        Literal::Text(text) => quote(text),
        Literal::Number(digits) if digits.parse().is_ok_and(f64::is_finite) => digits.clone(),
        Literal::Bytes {
            bytes,
            charset: None,
        } => hex(bytes),
        Literal::Bytes {
            bytes,
            charset: Some(charset),
        } => convert(&hex(bytes), charset),
        Literal::Number(_) | Literal::Now => return None,
    };

    let is_number = matches!(literal, Literal::Number(_));
    let is_fixed = declared.family == Family::FixedString;
    let size = declared.sizes.first().copied();
    let places = size.unwrap_or(0);
    let integer = format!("CAST({value} AS DECIMAL(65))");
    let text = convert(&convert(&value, &column.charset), "utf8mb4");

    Some(match &column.kind {
        Kind::Integer { .. } => integer,
        Kind::Float | Kind::Double => match declared.sizes[..] {
            [_, scale] => format!("ROUND({value} + 0e0, {scale})"),
            _ => format!("{value} + 0e0"),
        },
        Kind::Decimal { precision, scale } => {
            format!("CAST({value} AS DECIMAL({precision}, {scale}))")
        }
        Kind::Bits(_) if is_number => format!("BIN({integer})"),
        Kind::Bits(_) => format!("CONV(CONCAT('0', HEX({value})), 16, 2)"),
        // The number 0 and '0000' are the year 0, but '0' is 2000.
        Kind::Year => format!(
            "{integer} + CASE WHEN {integer} > 99 THEN 0 WHEN {integer} > 69 THEN 1900 \
             WHEN {integer} = 0 AND ({is_number} OR LENGTH({value}) = 4) THEN 0 ELSE 2000 END"
        ),
        Kind::Date => format!("CAST({value} AS DATE)"),
        Kind::Time => format!("CAST({value} AS TIME({places}))"),
        Kind::DateTime { .. } | Kind::Timestamp { .. } => {
            let time = format!("CAST({value} AS DATETIME({places}))");
            let zone = quote(declared.time_zone.as_deref().unwrap_or("+00:00"));

            // Our session has UTC, and the cast converts a literal with an offset to that.
            match (declared.family, has_offset(literal)) {
                (Family::Timestamp, false) => format!("CONVERT_TZ({time}, {zone}, '+00:00')"),
                (Family::DateTime, true) => format!("CONVERT_TZ({time}, '+00:00', {zone})"),
                _ => time,
            }
        }
        Kind::Text if is_fixed => format!("RTRIM({text})"),
        // A TEXT or a BLOB has no default, even if a server that is not strict has accepted one.
        Kind::Text | Kind::Binary if !is_fixed && size.is_none() => return None,
        Kind::Text => text,
        Kind::Binary if is_fixed => format!("HEX(CAST({value} AS BINARY({})))", size.unwrap_or(1)),
        Kind::Binary => format!("HEX(CAST({value} AS BINARY))"),
        Kind::Enum(labels) | Kind::Set(labels) => {
            match chosen_labels(declared.family, labels, literal) {
                Some(chosen) => quote(&chosen),
                None => text,
            }
        }
        Kind::Json | Kind::Point | Kind::Geometry | Kind::Unsupported(_) => return None,
    })
}

/// Whether a time ends like `+02:00`.
fn has_offset(literal: &Literal) -> bool {
    matches!(literal, Literal::Text(text) if matches!(text.as_bytes(), [.., b'+' | b'-', _, _, b':', _, _]))
}

/// The labels as the type spells and orders them. A number counts the labels of an `ENUM`, and has
/// a bit for each label of a `SET`.
fn chosen_labels(family: Family, labels: &[String], literal: &Literal) -> Option<String> {
    let find = |written: &str| {
        let name = written.trim_end_matches(' ');
        let exact = labels.iter().position(|label| label == name);
        exact.or_else(|| {
            labels
                .iter()
                .position(|label| label.to_lowercase() == name.to_lowercase())
        })
    };

    let mut positions: Vec<usize> = match (family, literal) {
        (Family::Enum, Literal::Text(text)) => vec![find(text)?],
        (Family::Enum, Literal::Number(digits)) => {
            vec![digits.parse::<usize>().ok()?.checked_sub(1)?]
        }
        (_, Literal::Text(text)) => text.split(',').map(find).collect::<Option<_>>()?,
        (_, Literal::Number(digits)) => {
            let bits: u64 = digits.parse().ok()?;
            (0..64).filter(|bit| bits >> bit & 1 == 1).collect()
        }
        _ => return None,
    };
    positions.sort_unstable();
    positions.dedup();

    let chosen = positions
        .into_iter()
        .map(|position| labels.get(position).cloned());
    Some(chosen.collect::<Option<Vec<_>>>()?.join(","))
}

fn convert(expression: &str, charset: &str) -> String {
    format!("CONVERT({expression} USING {})", quote_name(charset))
}

/// In this form, text means the same under every `sql_mode`.
fn quote(text: &str) -> String {
    convert(&hex(text.as_bytes()), "utf8mb4")
}

fn hex(bytes: &[u8]) -> String {
    format!("x'{}'", String::from_iter(to_hex(bytes)))
}
