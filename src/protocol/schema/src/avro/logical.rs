//! Logical types: the unit of a time, and the bytes of a decimal.

use milena_text::date::TimeType;
use milena_text::decimal::{Decimal, MAX_PRECISION, Rounding};
use milena_text::logical::{Logical, avro_time};

use super::model::{Kind, Type};
use crate::MAX_DECODED_BYTES;

/// Longer decimals are shown as bytes, because conversion takes quadratic time.
const MAX_DECIMAL_BYTES: usize = 512;

impl Type {
    /// What an `int` or a `long` counts, by its logical type or by its name in Connect.
    pub fn time_type(&self) -> Option<TimeType> {
        match self.logical_type() {
            Some(name) => avro_time(name),
            None => Logical::named(self.text("connect.name")?)?.time_type(),
        }
    }

    /// The number in the bytes of a decimal.
    pub(super) fn decimal_in(&self, bytes: &[u8]) -> Option<Decimal> {
        let (_, scale) = self.decimal()?;
        let is_short = bytes.len() <= MAX_DECIMAL_BYTES;
        is_short.then(|| Decimal::from_be_bytes_unlimited(bytes, scale.into()))
    }

    /// The content of a `bytes` or `fixed` that holds `number`; `None` if a digit would be lost.
    pub fn decimal_bytes(&self, number: &Decimal) -> Option<Vec<u8>> {
        let precision: u32 = self.number("precision").unwrap_or(MAX_PRECISION);
        let scale: u32 = self.number("scale").unwrap_or(0);
        if scale > MAX_PRECISION {
            return None;
        }

        let scaled = number.rescale(scale, Rounding::Down);
        if scaled != *number || scaled.precision() > precision {
            return None;
        }

        let bytes = scaled.to_be_bytes();
        let Kind::Fixed(size) = self.kind else {
            return Some(bytes);
        };
        if !(bytes.len()..=MAX_DECODED_BYTES).contains(&size) {
            return None;
        }

        let is_negative = bytes.first().is_some_and(|byte| *byte >= 0x80);
        let mut padded = vec![if is_negative { 0xff } else { 0 }; size - bytes.len()];
        padded.extend(bytes);
        Some(padded)
    }
}
