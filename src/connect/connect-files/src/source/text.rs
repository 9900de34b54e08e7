//! The encoding of a file: how it is found, and how lines and fields are decoded.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use milena_text::csv::{self, Units};

/// A position in some bytes of a file.
pub type Cursor<'a> = csv::Cursor<'a, Charset>;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Charset {
    /// UTF-8, and Windows-1252 for a line or field that is not.
    Guessed,
    /// UTF-8, with U+FFFD for what is not.
    Lossy,
    Exact(&'static Encoding),
}

impl Charset {
    /// The charset of a file that starts with `head`, and the length of its byte order mark.
    pub fn of(head: &[u8], given: Option<&'static Encoding>) -> Result<(Charset, usize), String> {
        let binary = |kind: &str| {
            Err(format!(
                "this is {kind}, not text; save it as text in UTF-8"
            ))
        };

        match head {
            // ZIP, and the format of older Office files.
            [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => {
                return binary("a workbook or an archive");
            }
            // gzip and zstd.
            [0x1f, 0x8b, ..] | [0x28, 0xb5, 0x2f, 0xfd, ..] => return binary("a compressed file"),
            [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
                return Err("UTF-32 is not supported; save it in UTF-8".into());
            }
            _ => {}
        }

        if let Some((encoding, mark_length)) = Encoding::for_bom(head) {
            return Ok((Charset::Exact(encoding), mark_length));
        }

        // UTF-16 without a mark shows in the zero byte of a first Latin character.
        let charset = match (given, head) {
            (Some(encoding), _) => Charset::Exact(encoding),
            (None, [1..=255, 0, ..]) => Charset::Exact(UTF_16LE),
            (None, [0, 1..=255, ..]) => Charset::Exact(UTF_16BE),
            _ => Charset::Guessed,
        };
        Ok((charset, 0))
    }
}

impl csv::Charset for Charset {
    fn units(self) -> Units {
        match self {
            Charset::Exact(encoding) if encoding == UTF_16LE => Units::Utf16Le,
            Charset::Exact(encoding) if encoding == UTF_16BE => Units::Utf16Be,
            _ => Units::Bytes,
        }
    }

    fn decode(self, bytes: &[u8]) -> Result<String, String> {
        let exact = |encoding: &'static Encoding| {
            encoding.decode_without_bom_handling_and_without_replacement(bytes)
        };
        let text = match self {
            Charset::Lossy => return Ok(String::from_utf8_lossy(bytes).into_owned()),
            Charset::Guessed => {
                exact(UTF_8).unwrap_or_else(|| WINDOWS_1252.decode_without_bom_handling(bytes).0)
            }
            Charset::Exact(encoding) => exact(encoding).ok_or_else(|| {
                format!(
                    "the text is not in {}; set `encoding` to that of the file",
                    encoding.name()
                )
            })?,
        };

        if text.contains('\0') {
            return Err(
                "the text has a NUL character; the file is binary, or needs `encoding`".into(),
            );
        }

        Ok(text.into_owned())
    }
}
