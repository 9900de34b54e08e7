//! Decimals and times as the server stores them, in rows and in JSON. Pure.

use milena_text::date::iso::push_digits;

use crate::connection::{Failure, Fields, Result, Value as Cell};

/// A decimal has groups of nine digits, and a shorter group at each end.
const GROUP_DIGITS: usize = 9;
/// The bytes of a group, by the number of its digits.
const GROUP_BYTES: [usize; 10] = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];

pub fn big_endian(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(0, |number, &byte| number << 8 | u64::from(byte))
}

/// Reads a decimal, and returns it as the server prints it.
pub fn decimal(fields: &mut Fields<'_>, precision: u8, scale: u8) -> Result<String> {
    let whole_digits = precision
        .checked_sub(scale)
        .ok_or_else(Failure::malformed)?;
    let whole_digits = usize::from(whole_digits);
    let scale = usize::from(scale);
    let size = |digits: usize| digits / GROUP_DIGITS * 4 + GROUP_BYTES[digits % GROUP_DIGITS];
    let mut bytes = fields.bytes(size(whole_digits) + size(scale))?.to_vec();

    // The first bit is set for a positive number, and a negative one has all bits inverted.
    let first = bytes.first_mut().ok_or_else(Failure::malformed)?;
    let is_negative = *first & 0x80 == 0;
    *first ^= 0x80;
    if is_negative {
        bytes.iter_mut().for_each(|byte| *byte = !*byte);
    }

    let full_groups = whole_digits / GROUP_DIGITS + scale / GROUP_DIGITS;
    let groups = std::iter::once(whole_digits % GROUP_DIGITS)
        .chain(std::iter::repeat_n(GROUP_DIGITS, full_groups))
        .chain([scale % GROUP_DIGITS]);

    let mut stored = Fields(&bytes);
    let mut digits = String::with_capacity(precision.into());
    for count in groups.filter(|&count| count > 0) {
        let group = big_endian(stored.bytes(GROUP_BYTES[count])?);
        if group >= 10u64.pow(count as u32) {
            return Err(Failure::malformed());
        }
        push_digits(&mut digits, group as i64, count);
    }

    let (whole, fraction) = digits.split_at(whole_digits);
    let whole = whole.trim_start_matches('0');
    let sign = if is_negative { "-" } else { "" };
    let zero = if whole.is_empty() { "0" } else { "" };
    let point = if fraction.is_empty() { "" } else { "." };
    Ok([sign, zero, whole, point, fraction].concat())
}

/// From the bit fields of a `DATETIME` without its fraction.
pub fn date_time(bits: u64, micros: u32) -> Cell {
    let months = bits >> 22 & 0x1_ffff;
    Cell::Date(
        (months / 13) as u16,
        (months % 13) as u8,
        (bits >> 17 & 31) as u8,
        (bits >> 12 & 31) as u8,
        (bits >> 6 & 63) as u8,
        (bits & 63) as u8,
        micros,
    )
}

/// From the bit fields of a `TIME` without its sign and its fraction.
pub fn time(is_negative: bool, bits: u64, micros: u32) -> Cell {
    let hours = bits >> 12 & 1023;
    Cell::Time(
        is_negative,
        (hours / 24) as u32,
        (hours % 24) as u8,
        (bits >> 6 & 63) as u8,
        (bits & 63) as u8,
        micros,
    )
}
