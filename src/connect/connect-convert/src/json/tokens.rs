//! Strings and numbers, spelled as Java's Jackson spells them.

use std::fmt::{Debug, LowerExp};
use std::io::Write;

use base64::prelude::{BASE64_STANDARD, Engine};
use milena_text::json::{Escapes, write_string};

use crate::java::Float;

pub fn string(text: &str, out: &mut Vec<u8>) {
    write_string(text, Escapes::Surrogates, out);
}

pub fn integer(number: i64, out: &mut Vec<u8>) {
    // The digits are written from the end, two at a time.
    let mut digits = [0; 20];
    let mut start = 20;
    let mut rest = number.unsigned_abs();
    while rest >= 100 {
        let pair = (rest % 100) as u8;
        start -= 2;
        rest /= 100;
        digits[start] = b'0' + pair / 10;
        digits[start + 1] = b'0' + pair % 10;
    }

    // One or two digits are left.
    start -= 1;
    digits[start] = b'0' + rest as u8 % 10;
    if rest >= 10 {
        start -= 1;
        digits[start] = b'0' + rest as u8 / 10;
    }

    if number < 0 {
        out.push(b'-');
    }
    out.extend_from_slice(&digits[start..]);
}

/// JSON has no numbers for NaN and the infinities, so they are strings.
pub fn float<T: Copy + Into<f64> + Debug + LowerExp>(number: T, out: &mut Vec<u8>) {
    let _ = if number.into().is_finite() {
        write!(out, "{}", Float(number))
    } else {
        write!(out, "\"{}\"", Float(number))
    };
}

pub fn base64(bytes: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    let start = out.len();
    out.resize(start + bytes.len().div_ceil(3) * 4, 0);
    BASE64_STANDARD
        .encode_slice(bytes, &mut out[start..])
        .expect("the space was made above");
    out.push(b'"');
}

/// Writes `items` between two brackets, with commas between them.
pub fn sequence<T, E>(
    brackets: &[u8; 2],
    items: impl IntoIterator<Item = T>,
    out: &mut Vec<u8>,
    mut write: impl FnMut(T, &mut Vec<u8>) -> Result<(), E>,
) -> Result<(), E> {
    out.push(brackets[0]);
    for (index, item) in items.into_iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write(item, out)?;
    }

    out.push(brackets[1]);
    Ok(())
}
