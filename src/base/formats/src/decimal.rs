//! Exact decimal numbers.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use num_bigint::{BigInt, Sign};

use crate::{EvalError, MAX_PRECISION};

/// An integer times 10^-scale. Numbers compare by value: 1.0 equals 1.00. It prints without an exponent.
#[derive(Clone, Debug)]
pub struct Decimal {
    unscaled: Arc<BigInt>,
    scale: u32,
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

fn power_of_ten(exponent: u32) -> BigInt {
    10u128.checked_pow(exponent).map_or_else(|| BigInt::from(10).pow(exponent), BigInt::from)
}

/// `divisor` must be positive.
fn divide(dividend: &BigInt, divisor: &BigInt, rounding: Rounding) -> BigInt {
    let (quotient, rest) = (dividend / divisor, dividend % divisor);
    let against_half = (rest.magnitude() * 2u8).cmp(divisor.magnitude());
    match (rest.sign(), rounding) {
        (Sign::Plus, Rounding::Ceiling) => quotient + 1,
        (Sign::Minus, Rounding::Floor) => quotient - 1,
        (Sign::Plus, Rounding::HalfUp | Rounding::HalfCeiling) if against_half.is_ge() => quotient + 1,
        (Sign::Minus, Rounding::HalfUp) if against_half.is_ge() => quotient - 1,
        (Sign::Minus, Rounding::HalfCeiling) if against_half.is_gt() => quotient - 1,
        _ => quotient,
    }
}

impl Decimal {
    /// `unscaled` × 10^-`scale`. The work of every operation grows with the scale: check one that comes from input.
    pub fn new(unscaled: BigInt, scale: u32) -> Self {
        Self { unscaled: Arc::new(unscaled), scale }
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
    pub(crate) fn exactly(number: f64) -> Option<Self> {
        if !number.is_finite() {
            return None;
        }
        let (exponent, fraction) = ((number.to_bits() >> 52) & 0x7ff, number.to_bits() & ((1 << 52) - 1));
        let mantissa = if exponent == 0 { fraction << 1 } else { fraction | 1 << 52 };
        if mantissa == 0 {
            return Some(Self::from_i64(0));
        }
        let exponent = exponent as i32 - 1075 + mantissa.trailing_zeros() as i32;
        let mantissa = BigInt::from(mantissa >> mantissa.trailing_zeros()) * number.signum() as i32;
        Some(match exponent.unsigned_abs() {
            shift if exponent >= 0 => Self::new(mantissa << shift, 0),
            scale => Self::new(mantissa * BigInt::from(5).pow(scale), scale),
        })
    }

    /// Reads `-12.50` or `1.2e3`; `None` for other text, and for more than [`MAX_PRECISION`] digits.
    pub fn parse(text: &str) -> Option<Self> {
        if let Some(short) = Self::parse_short(text) {
            return Some(short);
        }

        let (number, exponent) = match text.split_once(['e', 'E']) {
            Some((number, exponent)) => (number, i64::from(exponent.parse::<i32>().ok()?)),
            None => (text, 0),
        };
        let unsigned = number.strip_prefix(['-', '+']).unwrap_or(number);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let (digits, scale) = ([whole, fraction].concat(), fraction.len() as i64 - exponent);
        let length = (digits.len() as i64 - scale.min(0)).max(scale + 1);
        if length > i64::from(MAX_PRECISION) || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
            return None;
        }
        let magnitude = BigInt::parse_bytes(digits.as_bytes(), 10)? * power_of_ten((-scale).max(0) as u32);
        Some(Self::new(if number.starts_with('-') { -magnitude } else { magnitude }, scale.max(0) as u32))
    }

    /// The common case of [`Decimal::parse`], which a scan meets in every record: a point, and digits that fit 64 bits.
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
        let unscaled = if text.starts_with('-') { -magnitude } else { magnitude };
        Some(Self::new(unscaled.into(), fraction.len() as u32))
    }

    /// Reads the unscaled number in two's complement, as Avro and Connect store it; `None` if it is far too long.
    pub fn from_be_bytes(bytes: &[u8], scale: u32) -> Option<Self> {
        (bytes.len() <= MAX_PRECISION as usize && scale <= MAX_PRECISION)
            .then(|| Self::new(BigInt::from_signed_bytes_be(bytes), scale))
    }

    /// The unscaled number in two's complement.
    pub fn to_be_bytes(&self) -> Vec<u8> {
        self.unscaled.to_signed_bytes_be()
    }

    /// The digits without the point.
    pub fn unscaled(&self) -> &BigInt {
        &self.unscaled
    }

    /// The number of digits after the point.
    pub fn scale(&self) -> u32 {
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
        match i64::try_from(&*self.unscaled) {
            // Both operands are exact, so the quotient is rounded correctly.
            Ok(small) if small.unsigned_abs() < 1 << 53 && self.scale <= 18 => {
                small as f64 / 10u64.pow(self.scale) as f64
            }
            _ => self.to_string().parse().unwrap_or(f64::NAN),
        }
    }

    /// The low 64 bits of the whole part, as Java's `longValue` gives them.
    pub(crate) fn to_wrapped_i64(&self) -> i64 {
        let whole = self.rescale(0, Rounding::Down);
        let low = whole.unscaled.iter_u64_digits().next().unwrap_or(0) as i64;
        if whole.is_negative() { low.wrapping_neg() } else { low }
    }

    pub(crate) fn is_negative(&self) -> bool {
        self.unscaled.sign() == Sign::Minus
    }

    /// The number with `scale` digits after the point.
    #[must_use]
    pub fn rescale(&self, scale: u32, rounding: Rounding) -> Self {
        match scale.cmp(&self.scale) {
            Ordering::Equal => self.clone(),
            Ordering::Greater => Self::new(&*self.unscaled * power_of_ten(scale - self.scale), scale),
            Ordering::Less => {
                Self::new(divide(&self.unscaled, &power_of_ten(self.scale - scale), rounding), scale)
            }
        }
    }

    /// Rounds to `places` after the point, or before it if negative, and keeps the scale.
    pub(crate) fn round(&self, places: i64, rounding: Rounding) -> Self {
        let dropped = i64::from(self.scale).saturating_sub(places);
        let unit = power_of_ten(dropped.clamp(0, i64::from(self.precision()) + 1) as u32);
        Self::new(divide(&self.unscaled, &unit, rounding) * unit, self.scale)
    }

    /// The number as a `DECIMAL(precision, scale)`, rounded half up.
    ///
    /// # Errors
    /// If its whole part has too many digits.
    pub fn fit(&self, precision: u32, scale: u32) -> Result<Self, EvalError> {
        let rounded = self.rescale(scale, Rounding::HalfUp);
        if rounded.precision() > precision {
            return Err(EvalError::new(format!("{self} does not fit into DECIMAL({precision}, {scale}).")));
        }
        Ok(rounded)
    }

    /// The equal number with the smallest scale.
    pub(crate) fn normalized(&self) -> Self {
        let (mut unscaled, mut scale) = ((*self.unscaled).clone(), self.scale);
        while scale > 0 && (&unscaled % 10u8).sign() == Sign::NoSign {
            unscaled /= 10u8;
            scale -= 1;
        }
        Self::new(unscaled, scale)
    }

    /// The number in units of 10^-18, if it is short. Such numbers are compared without allocating.
    fn in_small_units(&self) -> Option<i128> {
        let unscaled = i64::try_from(&*self.unscaled).ok()?;
        Some(i128::from(unscaled) * i128::from(10i64.pow(18u32.checked_sub(self.scale)?)))
    }

    fn aligned<T>(&self, other: &Self, combine: impl FnOnce(&BigInt, &BigInt, u32) -> T) -> T {
        let scale = self.scale.max(other.scale);
        let (left, right) = (self.rescale(scale, Rounding::Down), other.rescale(scale, Rounding::Down));
        combine(&left.unscaled, &right.unscaled, scale)
    }

    pub(crate) fn negated(&self) -> Self {
        Self::new(-&*self.unscaled, self.scale)
    }

    pub(crate) fn plus(&self, other: &Self) -> Self {
        self.aligned(other, |left, right, scale| Self::new(left + right, scale))
    }

    pub(crate) fn times(&self, other: &Self) -> Self {
        Self::new(&*self.unscaled * &*other.unscaled, self.scale + other.scale)
    }

    /// The quotient, rounded half up; `None` if `other` is zero.
    pub(crate) fn divided_by(&self, other: &Self, scale: u32) -> Option<Self> {
        self.aligned(other, |left, right, _| {
            let (left, right) = match right.sign() {
                Sign::NoSign => return None,
                Sign::Plus => (left.clone(), right.clone()),
                Sign::Minus => (-left, -right),
            };
            Some(Self::new(divide(&(left * power_of_ten(scale)), &right, Rounding::HalfUp), scale))
        })
    }

    /// The remainder, with the sign of `self`; `None` if `other` is zero.
    pub(crate) fn remainder(&self, other: &Self) -> Option<Self> {
        self.aligned(other, |left, right, scale| {
            (right.sign() != Sign::NoSign).then(|| Self::new(left % right, scale))
        })
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        if let Some((left, right)) = self.in_small_units().zip(other.in_small_units()) {
            return left.cmp(&right);
        }
        self.aligned(other, |left, right, _| left.cmp(right))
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
        let (digits, scale) = (self.unscaled.magnitude().to_string(), self.scale as usize);
        let digits = "0".repeat((scale + 1).saturating_sub(digits.len())) + &digits;
        let (whole, fraction) = digits.split_at(digits.len() - scale);
        let (sign, point) = (if self.is_negative() { "-" } else { "" }, if scale > 0 { "." } else { "" });
        write!(f, "{sign}{whole}{point}{fraction}")
    }
}
