//! Exact numbers, in the forms of `decimal.handling.mode`.

use milena_connect_api::{Field, Schema, Type, Value};
use milena_text::decimal::{Decimal, Rounding};

use crate::forms::Decimals;

/// Postgres has at most 131,072 digits before the point and 16,383 after it.
const MAX_CHARACTERS: usize = 150_000;

/// `size` is the precision and the scale, if they are fixed.
pub fn numeric_schema(size: Option<(i32, i32)>, mode: Decimals) -> Schema {
    match (mode, size) {
        (Decimals::Double, _) => Schema::new(Type::Float64),
        (Decimals::Text, _) => Schema::new(Type::String),
        (_, Some((precision, scale))) => Schema::decimal(scale)
            .with_parameter("connect.decimal.precision", precision.to_string()),
        (_, None) => {
            let fields = vec![
                Field::new("scale", Schema::new(Type::Int32)),
                Field::new("value", Schema::new(Type::Bytes)),
            ];

            let doc = Some("Variable scaled decimal".to_owned());
            Schema {
                doc,
                ..Schema::logical(
                    Type::Struct(fields),
                    "io.debezium.data.VariableScaleDecimal",
                )
            }
        }
    }
}

/// A number without an exponent. Its fraction has no trailing zeros.
struct Digits<'a> {
    is_negative: bool,
    whole: &'a str,
    fraction: &'a str,
}

impl<'a> Digits<'a> {
    fn parse(text: &'a str) -> Option<Digits<'a>> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let mut digits = whole.bytes().chain(fraction.bytes());
        let is_number = !whole.is_empty() && digits.all(|byte| byte.is_ascii_digit());
        if !is_number || text.len() > MAX_CHARACTERS {
            return None;
        }

        Some(Digits {
            is_negative: unsigned.len() < text.len(),
            whole,
            fraction: fraction.trim_end_matches('0'),
        })
    }
}

/// `None` if `text` is no number, or has more places than `scale`.
pub fn numeric(text: &str, scale: Option<i32>, mode: Decimals) -> Option<Value> {
    Some(match (mode, text) {
        (Decimals::Double, _) => Value::Float64(text.parse().ok()?),
        (Decimals::Text, "NaN") => Value::String("NAN".to_owned()),
        (Decimals::Text, "Infinity") => Value::String("POSITIVE_INFINITY".to_owned()),
        (Decimals::Text, "-Infinity") => Value::String("NEGATIVE_INFINITY".to_owned()),
        (Decimals::Text, _) => {
            let Digits {
                is_negative,
                whole,
                fraction,
            } = Digits::parse(text)?;

            Value::String(match scale.and_then(|scale| usize::try_from(scale).ok()) {
                // A default may have fewer places than its column.
                Some(places @ 1..) => {
                    let sign = if is_negative { "-" } else { "" };
                    format!("{sign}{whole}.{fraction:0<places$}")
                }
                _ => text.to_owned(),
            })
        }
        (Decimals::Precise, _) => {
            let own_places = Digits::parse(text)?.fraction.len() as i32;
            let places = scale.unwrap_or(own_places);
            if own_places > places.max(0) {
                return None;
            }

            let number = Decimal::parse_unlimited(text)?.rescale(places, Rounding::Down);
            let bytes = Value::Bytes(number.to_be_bytes().into());
            if scale.is_some() {
                bytes
            } else {
                Value::Struct(vec![Value::Int32(places), bytes])
            }
        }
    })
}
