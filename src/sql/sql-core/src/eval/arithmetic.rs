//! The arithmetic operators. Integers wrap around, as in Java.

use super::Outcome;
use super::cast::to_number;
use crate::ast::Arithmetic;
use crate::{Decimal, EvalError, MAX_PRECISION, Value};

fn by_zero() -> EvalError {
    EvalError::new("Division by zero.")
}

#[inline]
pub(crate) fn integers(op: Arithmetic, left: i64, right: i64) -> Result<i64, EvalError> {
    Ok(match op {
        Arithmetic::Add => left.wrapping_add(right),
        Arithmetic::Subtract => left.wrapping_sub(right),
        Arithmetic::Multiply => left.wrapping_mul(right),
        Arithmetic::Divide | Arithmetic::Remainder if right == 0 => return Err(by_zero()),
        Arithmetic::Divide => left.wrapping_div(right),
        Arithmetic::Remainder => left.wrapping_rem(right),
    })
}

#[inline]
pub(crate) fn doubles(op: Arithmetic, left: f64, right: f64) -> f64 {
    match op {
        Arithmetic::Add => left + right,
        Arithmetic::Subtract => left - right,
        Arithmetic::Multiply => left * right,
        Arithmetic::Divide => left / right,
        Arithmetic::Remainder => left % right,
    }
}

/// For decimals and integers, with a result of type `DECIMAL(precision, scale)`.
pub(crate) fn decimals(
    op: Arithmetic,
    left: &Value,
    right: &Value,
    precision: u32,
    scale: u32,
) -> Outcome {
    let exact = |value: &Value| match value {
        Value::Decimal(number) => number.clone(),
        other => Decimal::from_i64(other.as_i64().unwrap_or(0)),
    };

    let left = exact(left);
    let right = exact(right);
    let result = match op {
        Arithmetic::Add => left.plus(&right),
        Arithmetic::Subtract => left.plus(&right.negated()),
        Arithmetic::Multiply => left.times(&right),
        Arithmetic::Divide => left.divided_by(&right, scale).ok_or_else(by_zero)?,
        Arithmetic::Remainder => left.remainder(&right).ok_or_else(by_zero)?,
    };
    Ok(result.fit(precision, scale)?.into())
}

/// For values without a schema. Integers and decimals give an exact result, which never wraps
/// around. JSON does not tell 3 from 3.0, so a division always gives a double.
pub(crate) fn dynamic(op: Arithmetic, left: &Value, right: &Value) -> Outcome {
    if let Some(result) = exact_integers(op, left, right) {
        return Ok(result.into());
    }
    if let Some(result) = exact_decimals(op, left, right) {
        return Ok(result.into());
    }
    if let Some((left, right)) = left.as_f64().zip(right.as_f64()) {
        return Ok(doubles(op, left, right).into());
    }

    // Strings count as numbers if both sides can be read so. Otherwise `+` joins two strings.
    match (
        to_number(left),
        to_number(right),
        left.as_str().zip(right.as_str()),
    ) {
        (Ok(left), Ok(right), _) => dynamic(op, &left, &right),
        (.., Some((left, right))) if op == Arithmetic::Add => Ok([left, right].concat().into()),
        (Err(error), ..) | (_, Err(error), _) => Err(error),
    }
}

#[inline]
fn exact_integers(op: Arithmetic, left: &Value, right: &Value) -> Option<i64> {
    let left = left.as_i64()?;
    let right = right.as_i64()?;

    match op {
        Arithmetic::Add => left.checked_add(right),
        Arithmetic::Subtract => left.checked_sub(right),
        Arithmetic::Multiply => left.checked_mul(right),
        Arithmetic::Divide => None,
        Arithmetic::Remainder => left.checked_rem(right),
    }
}

/// `None` also for a result with too many digits: a product in `REDUCE` could otherwise grow
/// without end.
fn exact_decimals(op: Arithmetic, left: &Value, right: &Value) -> Option<Decimal> {
    let left = left.as_exact()?;
    let right = right.as_exact()?;
    let result = match op {
        Arithmetic::Add => left.plus(&right),
        Arithmetic::Subtract => left.plus(&right.negated()),
        Arithmetic::Multiply => left.times(&right),
        Arithmetic::Divide => return None,
        Arithmetic::Remainder => left.remainder(&right)?,
    };
    (result.precision() <= MAX_PRECISION && result.scale() < i64::from(MAX_PRECISION))
        .then_some(result)
}

pub(crate) fn negate(number: &Value) -> Value {
    match number {
        Value::Int(number) => number.wrapping_neg().into(),
        Value::BigInt(number) => number.wrapping_neg().into(),
        Value::Double(number) => (-number).into(),
        Value::Decimal(number) => number.negated().into(),
        _ => Value::Null,
    }
}
