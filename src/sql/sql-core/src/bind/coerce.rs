//! Which types mix without a `CAST`, and the types of arithmetic.

use crate::ast::Arithmetic;
use crate::eval::cast::find_field;
use crate::{Decimal, MAX_PRECISION, SqlType, Value};

/// The digits before and after the point that hold every value of an exact number type.
pub(super) fn digits(ty: &SqlType) -> Option<(u32, u32)> {
    match ty {
        SqlType::Int => Some((10, 0)),
        SqlType::BigInt => Some((19, 0)),
        SqlType::Decimal { precision, scale } => Some((precision.saturating_sub(*scale), *scale)),
        _ => None,
    }
}

fn decimal(whole: u32, scale: u32) -> Option<SqlType> {
    (whole + scale <= MAX_PRECISION).then_some(SqlType::Decimal {
        precision: (whole + scale).max(1),
        scale,
    })
}

/// The type that holds the values of both: INT widens to BIGINT, DECIMAL and DOUBLE, collections
/// widen by their parts, and structs get the fields of both.
pub fn common_type(left: &SqlType, right: &SqlType) -> Option<SqlType> {
    common_with_literal(left, right, None)
}

/// As [`common_type`], where a literal of type `right` may also be read as a `left`.
pub(super) fn common_with_literal(
    left: &SqlType,
    right: &SqlType,
    literal: Option<&Value>,
) -> Option<SqlType> {
    use SqlType::{Any, Array, BigInt, Double, Int, Map, Null, String, Struct};

    Some(match (left, right, literal) {
        _ if left == right => left.clone(),
        (Any, ..) | (_, Any, _) => Any,
        (Null, other, _) | (other, Null, _) => other.clone(),
        (Int | BigInt, Int | BigInt, _) => BigInt,
        (Double, other, _) | (other, Double, _) if other.is_number() => Double,
        _ if left.is_number() && right.is_number() => {
            let (left_whole, left_scale) = digits(left)?;
            let (right_whole, right_scale) = digits(right)?;
            decimal(left_whole.max(right_whole), left_scale.max(right_scale))?
        }
        (Array(left), Array(right), _) => {
            let elements = literal.and_then(Value::as_array).unwrap_or_default();
            SqlType::array(common_with_literals(
                left,
                right,
                elements.iter().collect(),
            )?)
        }
        (Map(left_key, left), Map(right_key, right), _) => {
            let (keys, values) = match literal {
                Some(Value::Map(entries)) => entries.iter().unzip(),
                _ => (Vec::new(), Vec::new()),
            };
            SqlType::map(
                common_with_literals(left_key, right_key, keys)?,
                common_with_literals(left, right, values)?,
            )
        }
        (Struct(left), Struct(right), _) => {
            let mut fields = left.to_vec();
            for (index, field) in right.iter().enumerate() {
                let part = if let Some(Value::Struct(values)) = literal {
                    values.get(index)
                } else {
                    None
                };

                match find_field(left, index, &field.name) {
                    Some(own) => {
                        fields[own].ty = common_with_literal(&left[own].ty, &field.ty, part)?
                    }
                    None => fields.push(field.clone()),
                }
            }

            Struct(fields.into())
        }
        (_, Array(_) | Map(..) | Struct(_), _) | (Array(_) | Map(..) | Struct(_), ..) => {
            return None;
        }
        // A string literal beside a number has the type of the number that it spells.
        (_, String, Some(Value::String(text))) if left.is_number() => {
            common_type(left, &number_type(text.trim())?)?
        }
        // Any other literal can be read as a string, and a string literal as any other type.
        (String, _, Some(_)) | (_, String, Some(_)) => left.clone(),
        _ => return None,
    })
}

/// As [`common_with_literal`], for all the elements, keys or values of a literal collection.
fn common_with_literals(left: &SqlType, right: &SqlType, literals: Vec<&Value>) -> Option<SqlType> {
    if literals.is_empty() {
        return common_type(left, right);
    }

    let mut common = left.clone();
    for literal in literals {
        common = common_with_literal(&common, right, Some(literal))?;
    }
    Some(common)
}

fn number_type(text: &str) -> Option<SqlType> {
    if text.parse::<i32>().is_ok() {
        Some(SqlType::Int)
    } else if text.parse::<i64>().is_ok() {
        Some(SqlType::BigInt)
    } else {
        Some(Value::Decimal(Decimal::parse(text)?).own_type())
    }
}

/// Whether a column of type `to` takes a value of type `from`. A decimal or a string must then
/// still fit.
pub(super) fn is_assignable(from: &SqlType, to: &SqlType) -> bool {
    use SqlType::{
        Any, Array, BigInt, Bytes, Date, Decimal, Double, Int, Map, Null, String, Struct, Time,
        Timestamp,
    };

    match (from, to) {
        (Null | Any, _)
        | (_, Any)
        | (Int, BigInt)
        | (Int | BigInt | Decimal { .. }, Decimal { .. } | Double) => true,
        (String, Date | Time | Timestamp | Bytes) | (Date, Timestamp) => true,
        (Array(from), Array(to)) => is_assignable(from, to),
        (Map(from_key, from), Map(to_key, to)) => {
            is_assignable(from_key, to_key) && is_assignable(from, to)
        }
        (Struct(from), Struct(to)) => from.iter().enumerate().all(|(index, field)| {
            find_field(to, index, &field.name)
                .is_some_and(|index| is_assignable(&field.ty, &to[index].ty))
        }),
        _ => from == to,
    }
}

/// The type of an operation on two numbers; `None` if it would have too many digits.
pub(super) fn arithmetic_type(op: Arithmetic, left: &SqlType, right: &SqlType) -> Option<SqlType> {
    let common = common_type(left, right)?;
    let SqlType::Decimal { .. } = common else {
        return Some(common);
    };

    let (left_whole, left_scale) = digits(left)?;
    let (right_whole, right_scale) = digits(right)?;

    match op {
        Arithmetic::Add | Arithmetic::Subtract => {
            decimal(left_whole.max(right_whole) + 1, left_scale.max(right_scale))
        }
        Arithmetic::Multiply => decimal(left_whole + right_whole + 1, left_scale + right_scale),
        Arithmetic::Divide => decimal(
            left_whole + right_scale,
            (left_scale + right_whole + right_scale + 1).max(6),
        ),
        Arithmetic::Remainder => decimal(left_whole.min(right_whole), left_scale.max(right_scale)),
    }
}
