//! Connect's limits on decimal numbers, and its errors.

use std::fmt;

use bytes::Bytes;
use milena_connect_api::Result;
use milena_text::decimal::{self, Rounding};

use crate::model::refuse;

/// Printing takes quadratic time. This is enough for the largest `numeric` of Postgres.
const BYTES_MAX: usize = 64 << 10;
/// The longest text that is parsed, as in Kafka's JSON parser, and the most zeroes that rescaling
/// adds.
const DIGITS_MAX: usize = 1000;

/// A number with any scale of 32 bits, on which no operation takes long. It prints like
/// `BigDecimal.toString`.
pub struct Decimal(decimal::Decimal);

impl Decimal {
    pub fn from_bytes(bytes: &[u8], scale: i32) -> Result<Decimal> {
        if bytes.is_empty() || bytes.len() > BYTES_MAX {
            refuse!("a decimal has {} bytes, not 1 to {BYTES_MAX}", bytes.len());
        }

        let number = decimal::Decimal::from_be_bytes_unlimited(bytes, scale.into());
        Ok(Decimal(number))
    }

    pub fn parse(text: &str) -> Option<Decimal> {
        if text.len() > DIGITS_MAX {
            return None;
        }

        let number = decimal::Decimal::parse_unlimited(text)?;
        let scale_fits = i32::try_from(number.scale()).is_ok();
        scale_fits.then_some(Decimal(number))
    }

    pub fn scale(&self) -> i32 {
        self.0.scale() as i32
    }

    pub fn to_bytes(&self) -> Bytes {
        self.0.to_be_bytes().into()
    }

    /// The same number with another scale. Fails if digits would be lost.
    pub fn rescaled(&self, scale: i32) -> Result<Decimal> {
        if self.is_near(scale) {
            let rescaled = self.0.rescale(scale, Rounding::Down);
            if scale >= self.scale() || rescaled == self.0 {
                return Ok(Decimal(rescaled));
            }
        }
        refuse!("the number cannot be written with the scale {scale}");
    }

    /// The number, if it is whole and fits.
    pub fn exact_integer(&self) -> Option<i64> {
        self.rescaled(0).ok()?.0.unscaled().try_into().ok()
    }

    /// The low 64 bits of the whole part, like `longValue`.
    pub fn truncated(&self) -> i64 {
        if self.is_near(0) {
            self.0.to_wrapped_i64()
        } else if self.scale() < 0 {
            // The number is a multiple of 2^64.
            0
        } else {
            self.0.to_f64() as i64
        }
    }

    /// The text without an exponent, unless that would need more than a thousand zeroes.
    pub fn plain(&self) -> String {
        if let Ok(places) = usize::try_from(self.scale()) {
            let has_few_leading_zeroes =
                places <= DIGITS_MAX || places - DIGITS_MAX <= self.0.precision() as usize;
            if has_few_leading_zeroes {
                return self.0.to_string();
            }
        } else if self.is_near(0) {
            // A negative scale stands for trailing zeroes, which rescaling writes out.
            return self.0.rescale(0, Rounding::Down).to_string();
        }

        self.to_string()
    }

    /// Whether rescaling to `scale` adds or drops at most `DIGITS_MAX` digits.
    fn is_near(&self, scale: i32) -> bool {
        scale.abs_diff(self.scale()) as usize <= DIGITS_MAX
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.to_java_string())
    }
}
