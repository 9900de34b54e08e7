//! Functions between bytes, text and numbers.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::error::excerpt;
use crate::eval::cast::decode_base64;
use crate::eval::{Args, Outcome};
use crate::{EvalError, Value};

catalogue! { "BYTES":
    BIGINT_FROM_BYTES ["(BYTES, STRING?) -> BIGINT"]
        "The number in 8 bytes, BIG_ENDIAN or LITTLE_ENDIAN."
        Strict(|args| Ok(i64::from_be_bytes(big_endian(args)?).into()));

    DOUBLE_FROM_BYTES ["(BYTES, STRING?) -> DOUBLE"]
        "The double in 8 bytes, BIG_ENDIAN or LITTLE_ENDIAN."
        Strict(|args| Ok(f64::from_be_bytes(big_endian(args)?).into()));

    ENCODE ["(STRING, STRING, STRING) -> STRING"]
        "Converts text from one of hex, utf8, ascii and base64 to another."
        Strict(encode);

    FROM_BYTES ["(BYTES, STRING) -> STRING"]
        "The bytes as text in hex, utf8, ascii or base64."
        Strict(from_bytes);

    INT_FROM_BYTES ["(BYTES, STRING?) -> INT"]
        "The number in 4 bytes, BIG_ENDIAN or LITTLE_ENDIAN."
        Strict(|args| Ok(i32::from_be_bytes(big_endian(args)?).into()));

    TO_BYTES ["(STRING, STRING) -> BYTES"]
        "The bytes of a text in hex, utf8, ascii or base64."
        Strict(to_bytes);
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Hex,
    Utf8,
    Ascii,
    Base64,
}

/// The bytes as hexadecimal digits in lower case.
pub(super) fn hex(bytes: &[u8]) -> String {
    bytes
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

fn decode_hex(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    for pair in text.as_bytes().chunks(2) {
        let &[high, low] = pair else { return None };
        let byte = char::from(high).to_digit(16)? * 16 + char::from(low).to_digit(16)?;
        bytes.push(byte as u8);
    }
    Some(bytes)
}

impl Encoding {
    fn named(name: &str) -> Result<Self, EvalError> {
        let all = [
            ("hex", Self::Hex),
            ("utf8", Self::Utf8),
            ("ascii", Self::Ascii),
            ("base64", Self::Base64),
        ];
        for (known, encoding) in all {
            if known.eq_ignore_ascii_case(name) {
                return Ok(encoding);
            }
        }

        Err(EvalError::new(format!(
            "The encoding {} is not hex, utf8, ascii or base64.",
            excerpt(name)
        )))
    }

    fn decode(self, text: &str) -> Result<Vec<u8>, EvalError> {
        let bytes = match self {
            Self::Hex => decode_hex(text),
            Self::Utf8 => Some(text.into()),
            Self::Ascii => {
                let ascii = text.chars().map(|character| {
                    if character.is_ascii() {
                        character as u8
                    } else {
                        b'?'
                    }
                });
                Some(ascii.collect())
            }
            Self::Base64 => decode_base64(text),
        };

        // Only these two can fail.
        let name = if self == Self::Hex { "hex" } else { "base64" };
        bytes.ok_or_else(|| EvalError::new(format!("{} is not valid {name}.", excerpt(text))))
    }

    fn encode(self, bytes: &[u8]) -> String {
        match self {
            Self::Hex => hex(bytes),
            Self::Utf8 => String::from_utf8_lossy(bytes).into_owned(),
            Self::Ascii => bytes
                .iter()
                .map(|byte| {
                    if byte.is_ascii() {
                        char::from(*byte)
                    } else {
                        '\u{fffd}'
                    }
                })
                .collect(),
            Self::Base64 => STANDARD.encode(bytes),
        }
    }
}

fn from_bytes(args: &Args<'_>) -> Outcome {
    let encoding = Encoding::named(args.text(1))?;
    let text = encoding.encode(args.bytes(0));
    if encoding == Encoding::Hex {
        return Ok(text.to_ascii_uppercase().into());
    }
    Ok(text.into())
}

fn encode(args: &Args<'_>) -> Outcome {
    let mut text = args.text(0).to_owned();
    let from = Encoding::named(args.text(1))?;
    let to = Encoding::named(args.text(2))?;
    if from == to {
        return Err(EvalError::new("The two encodings must differ."));
    }

    // Hex may be written as 0x1F or X'1F'; only the first form may have an odd number of digits.
    if from == Encoding::Hex {
        if let Some(digits) = text.strip_prefix("0x") {
            text = "0".repeat(digits.len() % 2) + digits;
        } else if let Some(digits) = text
            .strip_prefix(['x', 'X'])
            .and_then(|rest| rest.strip_prefix('\'')?.strip_suffix('\''))
        {
            text = digits.to_owned();
        }
    }

    Ok(to.encode(&from.decode(&text)?).into())
}

/// The `N` bytes of the first argument in big-endian order. The second argument names their order.
fn big_endian<const N: usize>(args: &Args<'_>) -> Result<[u8; N], EvalError> {
    let wrong_size = |_| {
        EvalError::new(format!(
            "The number needs {N} bytes, but there are {}.",
            args.bytes(0).len()
        ))
    };

    let mut bytes: [u8; N] = args.bytes(0).try_into().map_err(wrong_size)?;
    if args.text(1).eq_ignore_ascii_case("LITTLE_ENDIAN") {
        bytes.reverse();
    } else if args.len() > 1 && !args.text(1).eq_ignore_ascii_case("BIG_ENDIAN") {
        return Err(EvalError::new(
            "The byte order is BIG_ENDIAN or LITTLE_ENDIAN.",
        ));
    }

    Ok(bytes)
}

fn to_bytes(args: &Args<'_>) -> Outcome {
    let encoding = Encoding::named(args.text(1))?;
    Ok(Value::Bytes(encoding.decode(args.text(0))?.into()))
}
