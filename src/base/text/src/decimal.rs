//! Exact decimal numbers, with the results of Java's `BigDecimal`.
//!
//! The crate `bigdecimal` has other results: it prints `0.00` as `0` and `1E+3` as `1000`, reads
//! `1_0` as a number, divides to a number of digits and not to a scale, and cannot round a half
//! towards positive infinity.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use num_bigint::{BigInt, Sign};

/// The most digits that [`Decimal::parse`] reads.
pub const MAX_PRECISION: u32 = 1000;

/// An integer times 10^-scale. Numbers compare by value: 1.0 equals 1.00. It prints without an
/// exponent.
///
/// The work of every operation grows with the digits and the scale: limit those that come from
/// input.
#[derive(Clone, Debug)]
pub struct Decimal {
    unscaled: Arc<BigInt>,
    scale: i64,
}

/// What happens to digits that do not fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rounding {
    /// To the nearest; a half goes away from zero.
    HalfUp,
    /// To the nearest; a half goes towards positive infinity.
    HalfCeiling,
    /// Towards zero.
    Down,
    /// Towards negative infinity.
    Floor,
    /// Towards positive infinity.
    Ceiling,
}

/// The whole part of a number has too many digits for its type.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{number} does not fit into DECIMAL({precision}, {scale}).")]
pub struct Overflow {
    number: Decimal,
    precision: u32,
    scale: u32,
}

/// Making numbers, and converting them.
impl Decimal {
    fn new(unscaled: BigInt, scale: i64) -> Self {
        Self {
            unscaled: Arc::new(unscaled),
            scale,
        }
    }

    /// An integer.
    pub fn from_i64(number: i64) -> Self {
        Self::new(number.into(), 0)
    }

    /// The shortest decimal that reads back as `number`; `None` for NaN and the infinities.
    pub fn from_f64(number: f64) -> Option<Self> {
        Self::parse(&format!("{number:e}"))
    }

    /// Exactly the binary fraction `number`; `None` for NaN and the infinities.
    pub fn exactly(number: f64) -> Option<Self> {
        if !number.is_finite() {
            return None;
        }

        // IEEE 754: the number is ±mantissa × 2^(biased_exponent - 1075). A subnormal number has no
        // leading 1, and the exponent of the smallest normal one.
        let biased_exponent = (number.to_bits() >> 52) & 0x7ff;
        let fraction = number.to_bits() & ((1 << 52) - 1);
        let mantissa = if biased_exponent == 0 {
            fraction << 1
        } else {
            fraction | 1 << 52
        };
        if mantissa == 0 {
            return Some(Self::from_i64(0));
        }

        let zeros = mantissa.trailing_zeros();
        let exponent = biased_exponent as i32 - 1075 + zeros as i32;
        let mantissa = BigInt::from(mantissa >> zeros) * number.signum() as i32;
        if exponent >= 0 {
            return Some(Self::new(mantissa << exponent.unsigned_abs(), 0));
        }

        // 2^-n is 5^n / 10^n.
        let scale = exponent.unsigned_abs();
        Some(Self::new(
            mantissa * BigInt::from(5).pow(scale),
            scale.into(),
        ))
    }

    /// Reads `-12.50` or `1.2e3`, with a scale that is not negative. `None` for other text, and for
    /// a number that has more than [`MAX_PRECISION`] digits when it is written without an exponent.
    pub fn parse(text: &str) -> Option<Self> {
        if let Some(short) = Self::parse_short(text) {
            return Some(short);
        }

        let (digits, scale) = split_number(text)?;
        let length = (digits.len() as i64 - scale.min(0)).max(scale + 1);
        if length > i64::from(MAX_PRECISION) {
            return None;
        }
        let number = Self::from_digits(text.starts_with('-'), &digits, scale)?;
        Some(number.rescale(scale.max(0), Rounding::Down))
    }

    /// Reads a number like `new BigDecimal(text)`: `1.2e3` has the scale -2. It takes quadratic
    /// time.
    pub fn parse_unlimited(text: &str) -> Option<Self> {
        if let Some(short) = Self::parse_short(text) {
            return Some(short);
        }

        let (digits, scale) = split_number(text)?;
        Self::from_digits(text.starts_with('-'), &digits, scale)
    }

    /// The common case, which a scan meets in every record: a point, and digits that fit 64 bits.
    fn parse_short(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let (whole, fraction) = unsigned.split_once('.')?;
        if !(1..=18).contains(&(whole.len() + fraction.len())) {
            return None;
        }

        let mut magnitude = 0i64;
        for digit in whole.bytes().chain(fraction.bytes()) {
            if !digit.is_ascii_digit() {
                return None;
            }
            magnitude = magnitude * 10 + i64::from(digit - b'0');
        }

        let unscaled = if text.starts_with('-') {
            -magnitude
        } else {
            magnitude
        };
        Some(Self::new(unscaled.into(), fraction.len() as i64))
    }

    fn from_digits(is_negative: bool, digits: &str, scale: i64) -> Option<Self> {
        let magnitude: BigInt = digits.parse().ok()?;
        let unscaled = if is_negative { -magnitude } else { magnitude };
        Some(Self::new(unscaled, scale))
    }

    /// Reads the unscaled number in two's complement, as Avro and Connect store it; `None` if it is
    /// far too long.
    pub fn from_be_bytes(bytes: &[u8], scale: u32) -> Option<Self> {
        let is_within_limits = bytes.len() <= MAX_PRECISION as usize && scale <= MAX_PRECISION;
        is_within_limits.then(|| Self::from_be_bytes_unlimited(bytes, scale.into()))
    }

    /// Like [`Decimal::from_be_bytes`], for a caller with limits of its own.
    pub fn from_be_bytes_unlimited(bytes: &[u8], scale: i64) -> Self {
        Self::new(BigInt::from_signed_bytes_be(bytes), scale)
    }

    /// The unscaled number in two's complement, in the fewest bytes.
    pub fn to_be_bytes(&self) -> Vec<u8> {
        self.unscaled.to_signed_bytes_be()
    }

    /// The digits without the point.
    pub fn unscaled(&self) -> &BigInt {
        &self.unscaled
    }

    /// The number of digits after the point; if it is negative, the number of zeros that follow the
    /// digits.
    pub fn scale(&self) -> i64 {
        self.scale
    }

    /// The number of digits of the unscaled number.
    pub fn precision(&self) -> u32 {
        match u128::try_from(self.unscaled.magnitude()) {
            Ok(small) => small.checked_ilog10().map_or(1, |log| log + 1),
            Err(_) => self.unscaled.magnitude().to_string().len() as u32,
        }
    }

    /// The nearest double.
    pub fn to_f64(&self) -> f64 {
        match i64::try_from(self.unscaled()) {
            // Both operands are exact, so the quotient is rounded correctly.
            Ok(small) if small.unsigned_abs() < 1 << 53 && (0..=18).contains(&self.scale) => {
                small as f64 / 10u64.pow(self.scale as u32) as f64
            }
            _ => self.to_java_string().parse().unwrap_or(f64::NAN),
        }
    }

    /// The low 64 bits of the whole part, like `longValue`.
    pub fn to_wrapped_i64(&self) -> i64 {
        let whole = self.rescale(0, Rounding::Down);
        let low = whole.unscaled.iter_u64_digits().next().unwrap_or(0) as i64;
        if whole.unscaled.sign() == Sign::Minus {
            low.wrapping_neg()
        } else {
            low
        }
    }

    /// Like `toString`: with an exponent if the scale is negative, or the number is below 0.000001.
    pub fn to_java_string(&self) -> String {
        let digits = self.unscaled.magnitude().to_string();
        let exponent = digits.len() as i64 - 1 - self.scale;

        match usize::try_from(self.scale) {
            Ok(places) if exponent >= -6 => self.with_point(&digits, places),
            _ => {
                let mantissa = self.with_point(&digits, digits.len() - 1);
                format!("{mantissa}E{exponent:+}")
            }
        }
    }

    /// The sign and `digits`, with `places` of them after the point.
    fn with_point(&self, digits: &str, places: usize) -> String {
        let padded = "0".repeat((places + 1).saturating_sub(digits.len())) + digits;
        let (whole, fraction) = padded.split_at(padded.len() - places);
        let sign = if self.unscaled.sign() == Sign::Minus {
            "-"
        } else {
            ""
        };
        let point = if places == 0 { "" } else { "." };
        [sign, whole, point, fraction].concat()
    }
}

/// Rounding and arithmetic.
impl Decimal {
    /// The number with `scale` digits after the point.
    #[must_use]
    pub fn rescale(&self, scale: impl Into<i64>, rounding: Rounding) -> Self {
        let scale = scale.into();
        match scale.cmp(&self.scale) {
            Ordering::Equal => self.clone(),
            Ordering::Greater => {
                Self::new(self.unscaled() * power_of_ten(scale - self.scale), scale)
            }
            Ordering::Less => {
                let divisor = power_of_ten(self.scale - scale);
                Self::new(divide(&self.unscaled, &divisor, rounding), scale)
            }
        }
    }

    /// Rounds to `places` after the point, or before it if negative, and keeps the scale.
    #[must_use]
    pub fn round(&self, places: i64, rounding: Rounding) -> Self {
        let dropped = self.scale.saturating_sub(places);
        let unit = power_of_ten(dropped.clamp(0, i64::from(self.precision()) + 1));
        Self::new(divide(&self.unscaled, &unit, rounding) * unit, self.scale)
    }

    /// The number as a `DECIMAL(precision, scale)`, rounded half up.
    ///
    /// # Errors
    /// If its whole part has too many digits.
    pub fn fit(&self, precision: u32, scale: u32) -> Result<Self, Overflow> {
        let rounded = self.rescale(scale, Rounding::HalfUp);
        if rounded.precision() > precision {
            return Err(Overflow {
                number: self.clone(),
                precision,
                scale,
            });
        }

        Ok(rounded)
    }

    /// The equal number without zeros at the end of its fraction.
    #[must_use]
    pub fn normalized(&self) -> Self {
        let mut unscaled = self.unscaled().clone();
        let mut scale = self.scale;
        while scale > 0 && (&unscaled % 10u8).sign() == Sign::NoSign {
            unscaled /= 10u8;
            scale -= 1;
        }
        Self::new(unscaled, scale)
    }

    /// The number with the other sign.
    #[must_use]
    pub fn negated(&self) -> Self {
        Self::new(-self.unscaled(), self.scale)
    }

    /// The sum, with the larger scale.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        let (left, right) = self.aligned(other);
        Self::new(left.unscaled() + right.unscaled(), left.scale)
    }

    /// The product, with the sum of the scales.
    #[must_use]
    pub fn times(&self, other: &Self) -> Self {
        Self::new(self.unscaled() * other.unscaled(), self.scale + other.scale)
    }

    /// The quotient, rounded half up; `None` if `other` is zero.
    pub fn divided_by(&self, other: &Self, scale: u32) -> Option<Self> {
        let (left, right) = self.aligned(other);
        let dividend = left.unscaled() * power_of_ten(scale.into());
        let quotient = match right.unscaled.sign() {
            Sign::NoSign => return None,
            Sign::Plus => divide(&dividend, right.unscaled(), Rounding::HalfUp),
            Sign::Minus => divide(&-dividend, &-right.unscaled(), Rounding::HalfUp),
        };
        Some(Self::new(quotient, scale.into()))
    }

    /// The remainder, with the sign of `self`; `None` if `other` is zero.
    pub fn remainder(&self, other: &Self) -> Option<Self> {
        if other.unscaled.sign() == Sign::NoSign {
            return None;
        }
        let (left, right) = self.aligned(other);
        Some(Self::new(left.unscaled() % right.unscaled(), left.scale))
    }

    /// Both numbers with the larger of their scales.
    fn aligned(&self, other: &Self) -> (Self, Self) {
        let scale = self.scale.max(other.scale);
        (
            self.rescale(scale, Rounding::Down),
            other.rescale(scale, Rounding::Down),
        )
    }

    /// The number in units of 10^-18, if it is short. Such numbers are compared without allocating.
    fn in_small_units(&self) -> Option<i128> {
        let unscaled = i64::try_from(self.unscaled()).ok()?;
        let missing_places = u32::try_from(18 - self.scale).ok()?;
        let factor = 10i64.checked_pow(missing_places)?;
        Some(i128::from(unscaled) * i128::from(factor))
    }
}

/// The digits and the scale of a number with an optional sign, point and exponent.
fn split_number(text: &str) -> Option<(String, i64)> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let exponent: i32 = exponent.parse().ok()?;
    let unsigned = mantissa.strip_prefix(['+', '-']).unwrap_or(mantissa);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));

    let digits = [whole, fraction].concat();
    if !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    Some((digits, fraction.len() as i64 - i64::from(exponent)))
}

fn power_of_ten(exponent: i64) -> BigInt {
    let exponent = u32::try_from(exponent).expect("callers limit their scales");
    match 10u128.checked_pow(exponent) {
        Some(small) => BigInt::from(small),
        None => BigInt::from(10).pow(exponent),
    }
}

/// `divisor` must be positive.
fn divide(dividend: &BigInt, divisor: &BigInt, rounding: Rounding) -> BigInt {
    let quotient = dividend / divisor;
    let rest = dividend % divisor;
    let against_half = (rest.magnitude() * 2u8).cmp(divisor.magnitude());

    match (rest.sign(), rounding) {
        (Sign::Plus, Rounding::Ceiling) => quotient + 1,
        (Sign::Minus, Rounding::Floor) => quotient - 1,
        (Sign::Plus, Rounding::HalfUp | Rounding::HalfCeiling) if against_half.is_ge() => {
            quotient + 1
        }
        (Sign::Minus, Rounding::HalfUp) if against_half.is_ge() => quotient - 1,
        (Sign::Minus, Rounding::HalfCeiling) if against_half.is_gt() => quotient - 1,
        _ => quotient,
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        if let Some(left) = self.in_small_units()
            && let Some(right) = other.in_small_units()
        {
            return left.cmp(&right);
        }
        let (left, right) = self.aligned(other);
        left.unscaled.cmp(&right.unscaled)
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Decimal {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Decimal {}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let zeros = "0".repeat((-self.scale).max(0) as usize);
        let digits = self.unscaled.magnitude().to_string() + &zeros;
        f.write_str(&self.with_point(&digits, self.scale.max(0) as usize))
    }
}
