//! Writes strings with their quotes and escapes.

use std::fmt::{self, Write};

/// Which characters are escaped, besides the quote and the backslash. Records and schemas are
/// compared by their bytes, so each writer must keep its choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Escapes {
    /// Those below U+0020, as Jackson writes to a string.
    Required,
    /// Also those outside the basic plane, as Jackson writes to bytes.
    Surrogates,
    /// All control characters, so that a terminal can show the text. Only `\n`, `\r` and `\t` have
    /// a short form, and hexadecimal digits are in lower case.
    Controls,
}

/// Displays a text as a JSON string, with [`Escapes::Required`].
#[derive(Clone, Copy, Debug)]
pub struct Quoted<'a>(pub &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        quote(self.0, Escapes::Required, formatter)
    }
}

/// Appends `text` to a text, as a JSON string.
#[inline]
pub fn push_string(text: &str, escapes: Escapes, out: &mut String) {
    quote(text, escapes, out).expect("a string takes any text");
}

/// Appends `text` to bytes, as a JSON string.
#[inline]
pub fn write_string(text: &str, escapes: Escapes, out: &mut Vec<u8>) {
    out.reserve(text.len() + 2);
    quote(text, escapes, &mut Utf8(out)).expect("a vector takes any text");
}

struct Utf8<'a>(&'a mut Vec<u8>);

impl Write for Utf8<'_> {
    #[inline]
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.extend_from_slice(text.as_bytes());
        Ok(())
    }
}

impl Escapes {
    /// A test for the first byte of each character that might be escaped. It has no branches.
    #[inline]
    fn suspects(self) -> impl Fn(u8) -> bool {
        let highest_plain = match self {
            Escapes::Required => 0xff,
            Escapes::Surrogates => 0xef,
            Escapes::Controls => b'~',
        };
        move |byte| !(b' '..=highest_plain).contains(&byte) | (byte == b'"') | (byte == b'\\')
    }
}

#[inline]
pub(super) fn quote(text: &str, escapes: Escapes, out: &mut impl Write) -> fmt::Result {
    let is_suspect = escapes.suspects();

    // Without an early exit, the compiler checks many bytes at once.
    let has_suspect = text
        .bytes()
        .fold(false, |found, byte| found | is_suspect(byte));

    out.write_str("\"")?;
    if has_suspect {
        write_escaped(text, escapes, out)?;
    } else {
        out.write_str(text)?;
    }
    out.write_str("\"")
}

fn write_escaped(mut text: &str, escapes: Escapes, out: &mut impl Write) -> fmt::Result {
    loop {
        let plain_length = text
            .bytes()
            .position(escapes.suspects())
            .unwrap_or(text.len());
        out.write_str(&text[..plain_length])?;

        let mut rest = text[plain_length..].chars();
        let Some(character) = rest.next() else {
            return Ok(());
        };
        text = rest.as_str();

        match (character, escapes) {
            ('"', _) => out.write_str("\\\"")?,
            ('\\', _) => out.write_str("\\\\")?,
            ('\n', _) => out.write_str("\\n")?,
            ('\r', _) => out.write_str("\\r")?,
            ('\t', _) => out.write_str("\\t")?,
            (_, Escapes::Controls) if character.is_control() => {
                write!(out, "\\u{:04x}", u32::from(character))?
            }
            (_, Escapes::Controls) => out.write_char(character)?,
            ('\u{8}', _) => out.write_str("\\b")?,
            ('\u{c}', _) => out.write_str("\\f")?,
            _ => {
                for unit in character.encode_utf16(&mut [0; 2]) {
                    write!(out, "\\u{unit:04X}")?;
                }
            }
        }
    }
}
