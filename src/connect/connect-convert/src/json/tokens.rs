//! Strings and numbers, spelled as Java's Jackson spells them.

use std::fmt::{Debug, LowerExp};
use std::io::Write;

use base64::prelude::{BASE64_STANDARD, Engine};

use crate::java::Float;

/// Characters outside the basic plane are escaped too; their first byte is 0xF0 or more.
fn needs_escape(byte: u8) -> bool {
    !(0x20..0xf0).contains(&byte) | (byte == b'"') | (byte == b'\\')
}

pub fn string(text: &str, out: &mut Vec<u8>) {
    out.reserve(text.len() + 2);
    out.push(b'"');
    // without an early exit the compiler checks many bytes at once
    if text.bytes().fold(false, |found, byte| found | needs_escape(byte)) {
        escaped(text, out);
    } else {
        out.extend_from_slice(text.as_bytes());
    }
    out.push(b'"');
}

fn escaped(mut text: &str, out: &mut Vec<u8>) {
    loop {
        let (plain, rest) = text.split_at(text.bytes().position(needs_escape).unwrap_or(text.len()));
        out.extend_from_slice(plain.as_bytes());
        let mut rest = rest.chars();
        match rest.next() {
            None => return,
            Some('"') => out.extend_from_slice(b"\\\""),
            Some('\\') => out.extend_from_slice(b"\\\\"),
            Some('\n') => out.extend_from_slice(b"\\n"),
            Some('\r') => out.extend_from_slice(b"\\r"),
            Some('\t') => out.extend_from_slice(b"\\t"),
            Some('\u{8}') => out.extend_from_slice(b"\\b"),
            Some('\u{c}') => out.extend_from_slice(b"\\f"),
            Some(other) => {
                for unit in other.encode_utf16(&mut [0; 2]) {
                    let _ = write!(out, "\\u{unit:04X}");
                }
            }
        }
        text = rest.as_str();
    }
}

pub fn integer(number: i64, out: &mut Vec<u8>) {
    let (mut digits, mut start, mut rest) = ([0; 20], 20, number.unsigned_abs());
    while rest >= 100 {
        let pair = (rest % 100) as u8;
        (start, rest) = (start - 2, rest / 100);
        (digits[start], digits[start + 1]) = (b'0' + pair / 10, b'0' + pair % 10);
    }
    (digits[start - 2], digits[start - 1]) = (b'0' + rest as u8 / 10, b'0' + rest as u8 % 10);
    if number < 0 {
        out.push(b'-');
    }
    out.extend_from_slice(&digits[start - if rest < 10 { 1 } else { 2 }..]);
}

/// JSON has no numbers for NaN and the infinities, so they are strings.
pub fn float<T: Copy + Into<f64> + Debug + LowerExp>(number: T, out: &mut Vec<u8>) {
    let _ = match number.into().is_finite() {
        true => write!(out, "{}", Float(number)),
        false => write!(out, "\"{}\"", Float(number)),
    };
}

pub fn base64(bytes: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    let start = out.len();
    out.resize(start + bytes.len().div_ceil(3) * 4, 0);
    BASE64_STANDARD.encode_slice(bytes, &mut out[start..]).expect("the space was made above");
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
