//! Numbers and order among values of the type ANY, such as the fields of a JSON topic without a
//! definition.
//!
//! Two rules hold for them. A number keeps all its digits. A string that holds a number counts as
//! that number wherever values are computed or ordered.

use std::cmp::Ordering;

use super::{Decimal, Value};
use crate::SqlType;

/// Compares two values.
pub(crate) type Order = fn(&Value, &Value) -> Ordering;

impl Value {
    /// The number in a text such as `-7`, `9.50` or `1e-5`: a BIGINT if it fits, or else a DECIMAL.
    /// Only a number with more than [`MAX_PRECISION`](crate::MAX_PRECISION) digits is rounded to a
    /// DOUBLE.
    pub fn parse_number(text: &str) -> Option<Value> {
        // This also excludes the words that Rust reads as doubles, such as `inf`.
        let is_numeric = |byte: u8| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E');
        if !text.bytes().all(is_numeric) {
            return None;
        }

        if let Ok(whole) = text.parse() {
            return Some(Value::BigInt(whole));
        }
        match Decimal::parse(text) {
            Some(exact) => Some(Value::Decimal(exact)),
            None => text.parse().ok().map(Value::Double),
        }
    }

    /// The number that a string holds. `None` for any other value.
    pub fn number_in_text(&self) -> Option<Value> {
        Value::parse_number(self.as_str()?.trim())
    }

    /// An integer or a decimal as a decimal.
    pub(crate) fn as_exact(&self) -> Option<Decimal> {
        match self {
            Value::Decimal(number) => Some(number.clone()),
            other => other.as_i64().map(Decimal::from_i64),
        }
    }
}

/// The total order of the values of `ty`.
pub(crate) fn order_of(ty: &SqlType) -> Order {
    if *ty == SqlType::Any {
        untyped_order
    } else {
        Value::cmp
    }
}

fn untyped_order(left: &Value, right: &Value) -> Ordering {
    let left_number = left.number_in_text();
    let right_number = right.number_in_text();
    let by_number = left_number
        .as_ref()
        .unwrap_or(left)
        .cmp(right_number.as_ref().unwrap_or(right));

    // `'1.0'` and `'1.00'` are different strings. Which of them MAX gives must not depend on the
    // order of the rows.
    by_number.then_with(|| left.cmp(right))
}
