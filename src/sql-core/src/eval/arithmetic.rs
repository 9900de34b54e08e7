//! The arithmetic operators. Integers wrap around, as in Java.

use super::Outcome;
use super::cast::to_number;
use crate::ast::Arithmetic;
use crate::{Decimal, EvalError, Value};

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
pub(crate) fn decimals(op: Arithmetic, left: &Value, right: &Value, precision: u32, scale: u32) -> Outcome {
    let exact = |value: &Value| match value {
        Value::Decimal(number) => number.clone(),
        other => Decimal::from_i64(other.as_i64().unwrap_or(0)),
    };
    let (left, right) = (exact(left), exact(right));
    let result = match op {
        Arithmetic::Add => left.plus(&right),
        Arithmetic::Subtract => left.plus(&right.negated()),
        Arithmetic::Multiply => left.times(&right),
        Arithmetic::Divide => left.divided_by(&right, scale).ok_or_else(by_zero)?,
        Arithmetic::Remainder => left.remainder(&right).ok_or_else(by_zero)?,
    };
    result.fit(precision, scale).map(Value::Decimal)
}

/// For values without a schema. JSON does not tell 3 from 3.0, so results do not depend on that either:
/// a division and an integer that would wrap give a double.
pub(crate) fn dynamic(op: Arithmetic, left: &Value, right: &Value) -> Outcome {
    let exact = left.as_i64().zip(right.as_i64()).and_then(|(left, right)| match op {
        Arithmetic::Add => left.checked_add(right),
        Arithmetic::Subtract => left.checked_sub(right),
        Arithmetic::Multiply => left.checked_mul(right),
        Arithmetic::Divide => None,
        Arithmetic::Remainder => left.checked_rem(right),
    });
    match (exact, left.as_f64().zip(right.as_f64()), left.as_str().zip(right.as_str())) {
        (Some(exact), ..) => Ok(exact.into()),
        (_, Some((left, right)), _) => Ok(doubles(op, left, right).into()),
        (.., Some((left, right))) if op == Arithmetic::Add => Ok([left, right].concat().into()),
        _ => dynamic(op, &to_number(left)?, &to_number(right)?),
    }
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
