//! Splits bytes into lines and CSV rows before it decodes them, so that positions stay exact in every encoding.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

use crate::keys::COLUMNS_MAX;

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
        let binary = |kind: &str| Err(format!("this is {kind}, not text; save it as text in UTF-8"));
        match head {
            [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => binary("a workbook or an archive"),
            [0x1f, 0x8b, ..] | [0x28, 0xb5, 0x2f, 0xfd, ..] => binary("a compressed file"),
            [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
                Err("UTF-32 is not supported; save it in UTF-8".into())
            }
            _ => Ok(match (Encoding::for_bom(head), given, head) {
                (Some((encoding, length)), ..) => (Charset::Exact(encoding), length),
                (_, Some(encoding), _) => (Charset::Exact(encoding), 0),
                (.., [1..=255, 0, ..]) => (Charset::Exact(UTF_16LE), 0),
                (.., [0, 1..=255, ..]) => (Charset::Exact(UTF_16BE), 0),
                _ => (Charset::Guessed, 0),
            }),
        }
    }

    fn decode(self, bytes: &[u8]) -> Result<String, String> {
        let exact =
            |encoding: &'static Encoding| encoding.decode_without_bom_handling_and_without_replacement(bytes);
        let text = match self {
            Charset::Lossy => return Ok(String::from_utf8_lossy(bytes).into_owned()),
            Charset::Guessed => {
                exact(UTF_8).unwrap_or_else(|| WINDOWS_1252.decode_without_bom_handling(bytes).0)
            }
            Charset::Exact(encoding) => exact(encoding).ok_or_else(|| {
                format!("the text is not in {}; set `encoding` to that of the file", encoding.name())
            })?,
        };
        if text.contains('\0') {
            return Err("the text has a NUL character; the file is binary, or needs `encoding`".into());
        }
        Ok(text.into_owned())
    }
}

/// Why there is no next line or row.
#[derive(PartialEq, Debug)]
pub enum Stop {
    /// Its end is not among the bytes.
    Incomplete,
    Bad(String),
}

/// A position in some bytes of a file.
#[derive(Clone, Copy)]
pub struct Cursor<'a> {
    bytes: &'a [u8],
    charset: Charset,
    /// The bytes of a code unit.
    width: usize,
    /// Whether the end of the bytes also ends a line.
    is_final: bool,
    pub at: usize,
    /// The line breaks before `at`.
    pub lines: u64,
}

impl<'a> Cursor<'a> {
    pub fn new(bytes: &'a [u8], charset: Charset, is_final: bool) -> Cursor<'a> {
        let is_wide =
            matches!(charset, Charset::Exact(encoding) if encoding == UTF_16LE || encoding == UTF_16BE);
        Cursor { bytes, charset, width: 1 + usize::from(is_wide), is_final, at: 0, lines: 0 }
    }

    /// The code unit at `at`; 0xFF for a higher one.
    fn unit(&self, at: usize) -> Option<u8> {
        match *self.bytes.get(at..at + self.width)? {
            [byte] => Some(byte),
            [0, low] if self.charset == Charset::Exact(UTF_16BE) => Some(low),
            [low, 0] if self.charset == Charset::Exact(UTF_16LE) => Some(low),
            _ => Some(0xff),
        }
    }

    fn peek(&self) -> Option<u8> {
        self.unit(self.at)
    }

    fn take(&mut self, unit: u8) -> bool {
        let found = self.peek() == Some(unit);
        self.at += if found { self.width } else { 0 };
        found
    }

    fn take_while(&mut self, wanted: impl Fn(u8) -> bool) -> &'a [u8] {
        let start = self.at;
        if self.width == 1 {
            self.at += self.bytes[start..].iter().take_while(|byte| wanted(**byte)).count();
        }
        while self.peek().is_some_and(&wanted) {
            self.at += self.width;
        }
        &self.bytes[start..self.at]
    }

    /// Takes LF, CRLF, CR or the final end.
    fn end_line(&mut self) -> Result<(), Stop> {
        let has_return = self.take(b'\r');
        if self.peek().is_none() && !self.is_final {
            return Err(Stop::Incomplete);
        }
        self.lines += u64::from(self.take(b'\n') || has_return);
        Ok(())
    }

    /// Takes the line break of a line that was read before it had one. `before` ends at the cursor.
    pub fn finish_line(&mut self, before: &[u8]) -> Result<(), Stop> {
        let last =
            before.len().checked_sub(self.width).and_then(|at| Cursor { bytes: before, ..*self }.unit(at));
        match (last, self.peek()) {
            (Some(b'\r'), _) => _ = self.take(b'\n'),
            (Some(last), Some(b'\r' | b'\n')) if last != b'\n' => self.end_line()?,
            _ => {}
        }
        Ok(())
    }

    /// The bytes of the next line. After `Incomplete`, here and in the other methods, the cursor is unusable.
    pub fn raw_line(&mut self) -> Result<&'a [u8], Stop> {
        self.peek().ok_or(Stop::Incomplete)?;
        let line = self.take_while(|unit| unit != b'\n' && unit != b'\r');
        self.end_line()?;
        Ok(line)
    }

    pub fn line(&mut self) -> Result<String, Stop> {
        let line = self.raw_line()?;
        self.charset.decode(line).map_err(Stop::Bad)
    }

    /// The fields of the next row. A quote counts only at the start of a field. After `Bad`, the cursor is at the
    /// end of the row, or at the next line if the quotes are wrong.
    pub fn row(&mut self, separator: u8, trims: bool) -> Result<Vec<String>, Stop> {
        let start = *self;
        self.peek().ok_or(Stop::Incomplete)?;
        let (mut fields, mut problem) = (Vec::new(), None);
        loop {
            let field = match self.field(separator, trims) {
                Err(Stop::Bad(reason)) => {
                    *self = start;
                    return self.raw_line().and(Err(Stop::Bad(reason)));
                }
                field => field?,
            };
            match field {
                Ok(_) if fields.len() >= COLUMNS_MAX => {
                    problem = Some(format!("the row has more than {COLUMNS_MAX} fields"));
                }
                Ok(field) => fields.push(field),
                Err(reason) => problem = Some(reason),
            }
            if !self.take(separator) {
                self.end_line()?;
                return problem.map_or(Ok(fields), |reason| Err(Stop::Bad(reason)));
            }
        }
    }

    /// The inner error is one of the encoding.
    fn field(&mut self, separator: u8, trims: bool) -> Result<Result<String, String>, Stop> {
        let (start, ends_field) = (self.at, |unit| unit == separator || unit == b'\n' || unit == b'\r');
        self.take_while(|unit| unit == b' ');
        if !self.take(b'"') {
            self.take_while(|unit| !ends_field(unit));
            let text = self.charset.decode(&self.bytes[start..self.at]);
            let is_padded = |text: &str| trims && text.trim().len() < text.len();
            return Ok(text.map(|text| if is_padded(&text) { text.trim().to_owned() } else { text }));
        }
        let start = self.at;
        let end = loop {
            self.take_while(|unit| !matches!(unit, b'"' | b'\n' | b'\r'));
            let end = self.at;
            match self.peek() {
                None if self.is_final => return Err(Stop::Bad("a quote is opened and never closed".into())),
                Some(b'"') if self.take(b'"') && !self.take(b'"') => break end,
                Some(b'"') => {}
                _ => self.end_line()?,
            }
        };
        self.take_while(|unit| unit == b' ');
        if self.peek().is_some_and(|unit| !ends_field(unit)) {
            return Err(Stop::Bad(
                "text follows a closing quote; write a quote within quotes as \"\"".into(),
            ));
        }
        // the line breaks in a field are the same whatever system saved the file
        let unescaped = |text: String| text.replace("\"\"", "\"").replace("\r\n", "\n").replace('\r', "\n");
        Ok(self.charset.decode(&self.bytes[start..end]).map(unescaped))
    }
}
