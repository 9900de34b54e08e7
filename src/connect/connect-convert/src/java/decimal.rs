//! Decimal numbers like Java's `BigDecimal`.

use std::fmt;

use bytes::Bytes;
use milena_connect_api::{Error, Result};
use num_bigint::{BigInt, Sign};

use crate::model::refuse;

/// Printing takes quadratic time. This is enough for the largest `numeric` of Postgres.
const BYTES_MAX: usize = 64 << 10;
/// The longest text that is parsed, as in Kafka's JSON parser, and the most zeroes that rescaling adds.
const DIGITS_MAX: usize = 1000;

/// `unscaled` times ten to the power of minus `scale`.
#[derive(Clone, PartialEq, Debug)]
pub struct Decimal {
    unscaled: BigInt,
    pub scale: i32,
}

impl Decimal {
    pub fn from_bytes(bytes: &[u8], scale: i32) -> Result<Decimal> {
        if bytes.is_empty() || bytes.len() > BYTES_MAX {
            refuse!("a decimal has {} bytes, not 1 to {BYTES_MAX}", bytes.len());
        }
        Ok(Decimal { unscaled: BigInt::from_signed_bytes_be(bytes), scale })
    }

    pub fn parse(text: &str) -> Option<Decimal> {
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let unsigned = mantissa.strip_prefix(['+', '-']).unwrap_or(mantissa);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        if text.len() > DIGITS_MAX || !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit())
        {
            return None;
        }
        let digits: BigInt = format!("{whole}{fraction}").parse().ok()?;
        let scale = (fraction.len() as i32).checked_sub(exponent.parse().ok()?)?;
        Some(Decimal { unscaled: if mantissa.starts_with('-') { -digits } else { digits }, scale })
    }

    pub fn to_bytes(&self) -> Bytes {
        self.unscaled.to_signed_bytes_be().into()
    }

    /// The same number with another scale. Fails if digits would be lost.
    pub fn rescaled(&self, scale: i32) -> Result<Decimal> {
        let fails = || Error::Data(format!("the number cannot be written with the scale {scale}"));
        let factor = power_of_ten(scale.abs_diff(self.scale)).ok_or_else(fails)?;
        let unscaled = if scale >= self.scale {
            &self.unscaled * factor
        } else if (&self.unscaled % &factor).sign() == Sign::NoSign {
            &self.unscaled / factor
        } else {
            return Err(fails());
        };
        Ok(Decimal { unscaled, scale })
    }

    /// The number, if it is whole and fits.
    pub fn exact_integer(&self) -> Option<i64> {
        self.rescaled(0).ok()?.unscaled.try_into().ok()
    }

    /// The low 64 bits of the whole part, like `longValue`.
    pub fn truncated(&self) -> i64 {
        let whole = match power_of_ten(self.scale.unsigned_abs()) {
            Some(factor) if self.scale < 0 => &self.unscaled * factor,
            Some(factor) => &self.unscaled / factor,
            None if self.scale < 0 => return 0,
            None => return self.to_string().parse::<f64>().map_or(0, |number| number as i64),
        };
        let low = whole.iter_u64_digits().next().unwrap_or(0) as i64;
        if whole.sign() == Sign::Minus { low.wrapping_neg() } else { low }
    }

    /// Without an exponent, unless that would need more than a thousand zeroes.
    pub fn plain(&self) -> String {
        let digits = self.unscaled.magnitude().to_string();
        match usize::try_from(self.scale) {
            Ok(scale) if scale <= digits.len() + DIGITS_MAX => self.with_point(&digits, scale),
            _ if self.scale < 0 => self.rescaled(0).unwrap_or_else(|_| self.clone()).to_string(),
            _ => self.to_string(),
        }
    }

    fn sign(&self) -> &'static str {
        if self.unscaled.sign() == Sign::Minus { "-" } else { "" }
    }

    fn with_point(&self, digits: &str, scale: usize) -> String {
        let padded = "0".repeat((scale + 1).saturating_sub(digits.len())) + digits;
        let (whole, fraction) = padded.split_at(padded.len() - scale);
        [self.sign(), whole, if scale == 0 { "" } else { "." }, fraction].concat()
    }
}

fn power_of_ten(exponent: u32) -> Option<BigInt> {
    (exponent as usize <= DIGITS_MAX).then(|| BigInt::from(10).pow(exponent))
}

/// Like `BigDecimal.toString`.
impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = self.unscaled.magnitude().to_string();
        let exponent = digits.len() as i64 - 1 - i64::from(self.scale);
        match usize::try_from(self.scale) {
            Ok(scale) if exponent >= -6 => f.write_str(&self.with_point(&digits, scale)),
            _ => write!(f, "{}E{exponent:+}", self.with_point(&digits, digits.len() - 1)),
        }
    }
}
