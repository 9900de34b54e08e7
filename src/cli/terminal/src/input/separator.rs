//! The text between key and value, as `produce` and `consume` take it.

use std::convert::Infallible;
use std::str::FromStr;

/// A separator's bytes. A tab is hard to type in a shell, so `\t`, `\r`, `\n` and `\xNN` stand for
/// one byte each. Any other backslash stands for itself.
#[derive(Clone, Debug)]
pub struct Separator(Vec<u8>);

impl Separator {
    /// The bytes, with escapes replaced.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// What stands before and after the first separator in `line`. An empty separator is found
    /// nowhere.
    pub fn split<'l>(&self, line: &'l [u8]) -> Option<(&'l [u8], &'l [u8])> {
        if self.0.is_empty() {
            return None;
        }

        let start = line
            .windows(self.0.len())
            .position(|window| window == self.0)?;
        Some((&line[..start], &line[start + self.0.len()..]))
    }
}

impl FromStr for Separator {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Separator, Infallible> {
        let mut bytes = Vec::new();
        let mut rest = text.as_bytes();
        loop {
            let (byte, length) = match rest {
                [] => return Ok(Separator(bytes)),
                [b'\\', b't', ..] => (b'\t', 2),
                [b'\\', b'r', ..] => (b'\r', 2),
                [b'\\', b'n', ..] => (b'\n', 2),
                [b'\\', b'x', high, low, ..] if let Some(byte) = hex_byte(*high, *low) => (byte, 4),
                [byte, ..] => (*byte, 1),
            };
            bytes.push(byte);
            rest = &rest[length..];
        }
    }
}

/// The byte that two hexadecimal digits stand for.
fn hex_byte(high: u8, low: u8) -> Option<u8> {
    let high = char::from(high).to_digit(16)?;
    let low = char::from(low).to_digit(16)?;
    u8::try_from(high * 16 + low).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_become_bytes_and_other_backslashes_stay() {
        let cases: [(&str, &[u8]); 6] = [
            (r"\t", b"\t"),
            (r"|\x1F\r|", b"|\x1f\r|"),
            (r"\", br"\"),
            (r"\q", br"\q"),
            (r"\x4", br"\x4"),
            ("→", "→".as_bytes()),
        ];

        for (text, expected) in cases {
            assert_eq!(
                text.parse::<Separator>().unwrap().bytes(),
                expected,
                "{text}"
            );
        }
    }
}
