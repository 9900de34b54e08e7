//! Splits bytes into lines and rows before it decodes them, so that positions stay exact in every
//! encoding.

use std::ops::Range;

/// How the bytes of a file form code units. A unit below 128 must always be the character of ASCII.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Units {
    /// One byte each.
    Bytes,
    /// Two bytes, the low one first.
    Utf16Le,
    /// Two bytes, the high one first.
    Utf16Be,
}

/// The encoding of a file.
pub trait Charset: Copy {
    /// How its bytes form code units.
    fn units(self) -> Units;

    /// The text of a line or field, or why it is none.
    fn decode(self, bytes: &[u8]) -> Result<String, String>;
}

/// UTF-8, with U+FFFD for what is not.
#[derive(Clone, Copy, Debug)]
pub struct Utf8;

impl Charset for Utf8 {
    fn units(self) -> Units {
        Units::Bytes
    }

    fn decode(self, bytes: &[u8]) -> Result<String, String> {
        Ok(String::from_utf8_lossy(bytes).into_owned())
    }
}

/// Why there is no next line or row.
#[derive(PartialEq, Eq, Debug)]
pub enum Stop {
    /// Its end is not among the bytes. The cursor is then unusable.
    Incomplete,
    /// It is refused for this reason.
    Bad(String),
}

/// A position in some bytes of a file.
#[derive(Clone, Copy)]
pub struct Cursor<'a, C> {
    bytes: &'a [u8],
    charset: C,
    units: Units,
    /// Whether the end of the bytes also ends a line.
    is_final: bool,
    /// The number of bytes that it has passed.
    pub at: usize,
    /// The line breaks before `at`.
    pub lines: u64,
}

/// What stands between two quotes.
pub(super) struct Quoted {
    /// Quotes in it are still doubled.
    pub content: Range<usize>,
    /// Otherwise it goes on to the end of the bytes.
    pub is_closed: bool,
}

impl<'a, C: Charset> Cursor<'a, C> {
    /// Starts before `bytes`. `is_final` says that no more will come, so that their end also ends a
    /// line.
    pub fn new(bytes: &'a [u8], charset: C, is_final: bool) -> Cursor<'a, C> {
        Cursor {
            bytes,
            charset,
            units: charset.units(),
            is_final,
            at: 0,
            lines: 0,
        }
    }

    /// Takes the line break of a line that was read before it had one. `before` ends at the cursor.
    pub fn finish_line(&mut self, before: &[u8]) -> Result<(), Stop> {
        let last = before
            .len()
            .checked_sub(self.width())
            .and_then(|at| self.unit(before, at));

        match (last, self.peek()) {
            // The bytes ended between the two characters of a CRLF.
            (Some(b'\r'), _) => _ = self.take(b'\n'),
            (Some(last), Some(b'\r' | b'\n')) if last != b'\n' => self.end_line()?,
            _ => {}
        }
        Ok(())
    }

    /// The bytes of the next line.
    pub fn raw_line(&mut self) -> Result<&'a [u8], Stop> {
        self.peek().ok_or(Stop::Incomplete)?;
        let start = self.at;
        self.skip_while(|unit| !is_line_break(unit));
        let line = &self.bytes[start..self.at];
        self.end_line()?;
        Ok(line)
    }

    /// The text of the next line.
    pub fn line(&mut self) -> Result<String, Stop> {
        let line = self.raw_line()?;
        self.charset.decode(line).map_err(Stop::Bad)
    }

    /// The fields of the next row. `trims` removes the white space around those without quotes.
    ///
    /// After [`Stop::Bad`], the cursor is at the end of the row, or at the next line if the quotes
    /// are wrong.
    pub fn row(
        &mut self,
        separator: u8,
        trims: bool,
        fields_max: usize,
    ) -> Result<Vec<String>, Stop> {
        self.peek().ok_or(Stop::Incomplete)?;
        let start = *self;
        let mut fields = Vec::new();
        let mut problem = None;

        loop {
            let field = match self.field(separator, trims) {
                // Nobody knows where this row ends, so only its first line is given up.
                Err(Stop::Bad(reason)) => {
                    *self = start;
                    self.raw_line()?;
                    return Err(Stop::Bad(reason));
                }
                field => field?,
            };

            match field {
                Ok(_) if fields.len() >= fields_max => {
                    problem = Some(format!("the row has more than {fields_max} fields"));
                }
                Ok(field) => fields.push(field),
                Err(reason) => problem = Some(reason),
            }

            if !self.take(separator) {
                break;
            }
        }

        self.end_line()?;
        match problem {
            Some(reason) => Err(Stop::Bad(reason)),
            None => Ok(fields),
        }
    }

    /// The inner error is one of the encoding.
    fn field(&mut self, separator: u8, trims: bool) -> Result<Result<String, String>, Stop> {
        let start = self.at;
        let is_field_end = |unit| unit == separator || is_line_break(unit);

        self.skip_while(|unit| unit == b' ');
        let Some(quoted) = self.quoted()? else {
            self.skip_while(|unit| !is_field_end(unit));
            let mut field = self.charset.decode(&self.bytes[start..self.at]);
            if trims
                && let Ok(text) = &mut field
                && text.trim().len() < text.len()
            {
                *text = text.trim().to_owned();
            }
            return Ok(field);
        };
        if !quoted.is_closed {
            return Err(Stop::Bad("a quote is opened and never closed".into()));
        }

        self.skip_while(|unit| unit == b' ');
        if self.peek().is_some_and(|unit| !is_field_end(unit)) {
            let reason = "text follows a closing quote; write a quote within quotes as \"\"";
            return Err(Stop::Bad(reason.into()));
        }

        // The line breaks in a field are the same whatever system saved the file.
        let field = self.charset.decode(&self.bytes[quoted.content]);
        Ok(field.map(|text| {
            text.replace("\"\"", "\"")
                .replace("\r\n", "\n")
                .replace('\r', "\n")
        }))
    }

    /// Takes a text in quotes, if one starts here.
    pub(super) fn quoted(&mut self) -> Result<Option<Quoted>, Stop> {
        if !self.take(b'"') {
            return Ok(None);
        }
        let start = self.at;

        loop {
            self.skip_while(|unit| unit != b'"' && !is_line_break(unit));
            let content = start..self.at;

            if self.take(b'"') {
                // Two quotes stand for one, and a single one closes the text.
                if !self.take(b'"') {
                    return Ok(Some(Quoted {
                        content,
                        is_closed: true,
                    }));
                }
            } else if self.peek().is_none() && self.is_final {
                return Ok(Some(Quoted {
                    content,
                    is_closed: false,
                }));
            } else {
                self.end_line()?;
            }
        }
    }

    /// Takes LF, CRLF, CR or the final end.
    pub(super) fn end_line(&mut self) -> Result<(), Stop> {
        let has_return = self.take(b'\r');
        if self.peek().is_none() && !self.is_final {
            return Err(Stop::Incomplete);
        }
        self.lines += u64::from(self.take(b'\n') || has_return);
        Ok(())
    }

    /// The bytes of a code unit.
    fn width(&self) -> usize {
        if self.units == Units::Bytes { 1 } else { 2 }
    }

    /// The code unit at `at`; 0xFF for a higher one.
    fn unit(&self, bytes: &[u8], at: usize) -> Option<u8> {
        match (bytes.get(at..at + self.width())?, self.units) {
            ([byte], _) | ([0, byte], Units::Utf16Be) | ([byte, 0], Units::Utf16Le) => Some(*byte),
            _ => Some(0xff),
        }
    }

    fn peek(&self) -> Option<u8> {
        self.unit(self.bytes, self.at)
    }

    fn take(&mut self, unit: u8) -> bool {
        let is_next = self.peek() == Some(unit);
        if is_next {
            self.at += self.width();
        }
        is_next
    }

    fn skip_while(&mut self, is_wanted: impl Fn(u8) -> bool) {
        if self.units == Units::Bytes {
            self.at += self.bytes[self.at..]
                .iter()
                .take_while(|byte| is_wanted(**byte))
                .count();
            return;
        }

        while self.peek().is_some_and(&is_wanted) {
            self.at += self.width();
        }
    }
}

fn is_line_break(unit: u8) -> bool {
    unit == b'\n' || unit == b'\r'
}
