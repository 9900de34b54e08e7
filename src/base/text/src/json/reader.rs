//! Reads JSON token by token. It copies only strings that have escapes.

use std::borrow::Cow;
use std::mem;
use std::ops::Range;

use super::error::{Error, Problem};

/// What a reader accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    /// RFC 8259.
    Standard,
    /// Also `//` and `/* */` comments, as in Avro's schemas.
    Comments,
    /// Also leading zeros, as in Kafka's `JsonConverter`. Half of a surrogate pair becomes U+FFFD.
    Lenient,
    /// For callers that skip most of a record. A number is any run of digits, signs, points and
    /// exponents that starts like one. A string is checked only if it is read and has an escape.
    Unchecked,
}

/// A position in one JSON text. After an error it is unusable.
///
/// The caller [`peek`](Reader::peek)s at each value, and reads or skips it. Whether a string
/// without escapes is UTF-8 is left to the caller.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
    syntax: Syntax,
    /// How many more arrays and objects may open inside the current one.
    levels_left: usize,
    /// Whether an array or object has just opened, so that no comma is due.
    is_first: bool,
}

/// The content of a string.
pub(super) enum Content {
    /// These bytes of the text.
    Plain(Range<usize>),
    Unescaped(String),
}

impl<'a> Reader<'a> {
    /// Starts before the first value. It refuses more than `depth_max` levels of arrays and
    /// objects.
    #[inline]
    pub fn new(bytes: &'a [u8], syntax: Syntax, depth_max: usize) -> Reader<'a> {
        Reader {
            bytes,
            at: 0,
            syntax,
            levels_left: depth_max,
            is_first: false,
        }
    }

    /// The number of bytes that it has passed.
    #[inline]
    pub fn position(&self) -> usize {
        self.at
    }

    /// The first byte of the next token; 0 at the end.
    #[inline]
    pub fn peek(&mut self) -> u8 {
        loop {
            match self.bytes.get(self.at) {
                // This arm only saves time.
                Some(&byte) if byte > b' ' && byte != b'/' => return byte,
                Some(b' ' | b'\n' | b'\t' | b'\r') => self.at += 1,
                Some(b'/') if self.syntax == Syntax::Comments && self.skip_comment() => {}
                other => return other.copied().unwrap_or(0),
            }
        }
    }

    /// Fails unless only white space is left.
    #[inline]
    pub fn end(&mut self) -> Result<(), Error> {
        self.peek();
        if self.at == self.bytes.len() {
            Ok(())
        } else {
            self.fail(Problem::TrailingText)
        }
    }

    /// Enters an array. Call [`next_item`](Reader::next_item) until it returns false.
    #[inline]
    pub fn open_array(&mut self) -> Result<(), Error> {
        self.open(b'[', Problem::NoArray)
    }

    /// Whether the array has another item, which the caller must then read or skip.
    #[inline]
    pub fn next_item(&mut self) -> Result<bool, Error> {
        self.continues(b']', Problem::UnclosedArray)
    }

    /// Enters an object. Call [`next_key`](Reader::next_key) until it returns `None`.
    #[inline]
    pub fn open_object(&mut self) -> Result<(), Error> {
        self.open(b'{', Problem::NoObject)
    }

    /// The key of the next member, whose value the caller must then read or skip.
    #[inline(always)]
    pub fn next_key(&mut self) -> Result<Option<Cow<'a, [u8]>>, Error> {
        if let Some(key) = self.plain_key() {
            return Ok(Some(Cow::Borrowed(key)));
        }
        if self.plain_object_end() {
            return Ok(None);
        }
        Ok(self.next_key_content()?.map(|key| self.bytes_of(key)))
    }

    /// Reads a string.
    #[inline]
    pub fn string(&mut self) -> Result<Cow<'a, [u8]>, Error> {
        self.string_content().map(|content| self.bytes_of(content))
    }

    /// Reads a number, `true`, `false` or `null`, as it is spelled.
    #[inline]
    pub fn word(&mut self) -> Result<&'a [u8], Error> {
        self.peek();
        if self.syntax != Syntax::Unchecked {
            return self.checked_word();
        }

        let rest = &self.bytes[self.at..];
        let length = match rest {
            [b'0'..=b'9', ..] | [b'-', b'0'..=b'9', ..] => {
                let is_part =
                    |byte: &u8| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E');
                rest.iter()
                    .position(|byte| !is_part(byte))
                    .unwrap_or(rest.len())
            }
            _ => self.literal_length()?,
        };
        self.at += length;
        Ok(&rest[..length])
    }

    /// Passes the next value.
    #[inline(always)]
    pub fn skip(&mut self) -> Result<(), Error> {
        if self.plain_string().is_some() || self.plain_integer().is_some() {
            return Ok(());
        }
        self.skip_any()
    }

    #[inline(never)]
    fn skip_any(&mut self) -> Result<(), Error> {
        match self.peek() {
            b'"' if self.syntax == Syntax::Unchecked => self.skip_unchecked_string().map(drop),
            b'"' => self.string_content().map(drop),
            b'[' => self.skip_array(),
            b'{' => self.skip_object(),
            _ => self.word().map(drop),
        }
    }

    /// Passes the next value, and returns its text.
    pub fn raw(&mut self) -> Result<&'a [u8], Error> {
        self.peek();
        let start = self.at;
        self.skip()?;
        Ok(&self.bytes[start..self.at])
    }

    #[cold]
    fn fail<T>(&self, problem: Problem) -> Result<T, Error> {
        Err(Error {
            problem,
            at: self.at,
        })
    }

    /// Takes `byte` if it is the very next one.
    #[inline]
    fn take(&mut self, byte: u8) -> bool {
        let is_next = self.bytes.get(self.at) == Some(&byte);
        self.at += usize::from(is_next);
        is_next
    }

    /// Takes `byte` if it is the next one after white space.
    #[inline]
    fn take_token(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == byte;
        self.at += usize::from(is_next);
        is_next
    }

    /// Returns false if no comment starts here. One that is never closed ends with the text.
    #[cold]
    fn skip_comment(&mut self) -> bool {
        let (end, rest): (&[u8], _) = match &self.bytes[self.at..] {
            [b'/', b'/', rest @ ..] => (b"\n", rest),
            [b'/', b'*', rest @ ..] => (b"*/", rest),
            _ => return false,
        };

        let length = rest.windows(end.len()).position(|window| window == end);
        self.at += 2 + length.map_or(rest.len(), |length| length + end.len());
        true
    }
}

// Shortcuts for what most records consist of. Each takes only what every syntax reads in the same
// way, and otherwise leaves the position as it is. They are inlined into the loop over an object,
// since a call would cost as much as a short token.
impl<'a> Reader<'a> {
    /// Reads a string that starts right here and has no escapes or control characters.
    #[inline(always)]
    pub fn plain_string(&mut self) -> Option<&'a [u8]> {
        let (content, end) = plain_string_at(self.bytes, self.at)?;
        self.at = end;
        Some(content)
    }

    /// Reads up to 18 digits that start right here, and are all of an item or a member's value.
    #[inline(always)]
    pub fn plain_integer(&mut self) -> Option<i64> {
        let rest = self.bytes.get(self.at..)?;
        let mut number = 0_i64;
        for (length, &byte) in rest.iter().enumerate() {
            if byte.is_ascii_digit() {
                // It can wrap only if it is too long anyway.
                number = number.wrapping_mul(10).wrapping_add(i64::from(byte & 0x0f));
                continue;
            }

            let has_leading_zero = length > 1 && rest[0] == b'0';
            if !matches!(byte, b',' | b'}' | b']')
                || !(1..=18).contains(&length)
                || has_leading_zero
            {
                return None;
            }
            self.at += length;
            return Some(number);
        }
        None
    }

    /// Reads the comma, a plain key and the colon.
    #[inline(always)]
    fn plain_key(&mut self) -> Option<&'a [u8]> {
        let bytes = self.bytes;
        let mut at = self.at;
        if !self.is_first {
            at = after_separator(bytes, at, b',')?;
        }
        let (key, end) = plain_string_at(bytes, at)?;

        self.at = after_separator(bytes, end, b':')?;
        self.is_first = false;
        Some(key)
    }

    /// Takes the end of an object, if it is right here.
    #[inline(always)]
    fn plain_object_end(&mut self) -> bool {
        if !self.take(b'}') {
            return false;
        }
        self.is_first = false;
        self.levels_left += 1;
        true
    }
}

/// The content of a plain string at `at`, and the position after it.
#[inline(always)]
fn plain_string_at(bytes: &[u8], at: usize) -> Option<(&[u8], usize)> {
    if *bytes.get(at)? != b'"' {
        return None;
    }
    let end = plain_end(bytes, at + 1);
    if *bytes.get(end)? != b'"' {
        return None;
    }
    Some((bytes.get(at + 1..end)?, end + 1))
}

/// The position after `separator` and one space, if that follows. Python writes it, and Java not.
#[inline(always)]
fn after_separator(bytes: &[u8], at: usize, separator: u8) -> Option<usize> {
    match bytes.get(at..)? {
        [first, b' ', ..] if *first == separator => Some(at + 2),
        [first, ..] if *first == separator => Some(at + 1),
        _ => None,
    }
}

// Arrays and objects.
impl Reader<'_> {
    #[inline]
    fn open(&mut self, bracket: u8, otherwise: Problem) -> Result<(), Error> {
        if !self.take_token(bracket) {
            return self.fail(otherwise);
        }
        if self.levels_left == 0 {
            return self.fail(Problem::TooDeep);
        }

        self.levels_left -= 1;
        self.is_first = true;
        Ok(())
    }

    /// Takes the comma before another item or member, or else the closing bracket.
    #[inline]
    fn continues(&mut self, bracket: u8, otherwise: Problem) -> Result<bool, Error> {
        let is_first = mem::take(&mut self.is_first);
        let next = self.peek();

        if next == bracket {
            self.at += 1;
            self.levels_left += 1;
            Ok(false)
        } else if is_first {
            Ok(true)
        } else if next == b',' {
            self.at += 1;
            Ok(true)
        } else {
            self.fail(otherwise)
        }
    }

    pub(super) fn next_key_content(&mut self) -> Result<Option<Content>, Error> {
        if !self.continues(b'}', Problem::UnclosedObject)? {
            return Ok(None);
        }

        let key = self.string_content()?;
        if self.take_token(b':') {
            Ok(Some(key))
        } else {
            self.fail(Problem::NoColon)
        }
    }

    #[inline(never)]
    fn skip_array(&mut self) -> Result<(), Error> {
        self.open_array()?;
        while self.next_item()? {
            self.skip()?;
        }
        Ok(())
    }

    #[inline(never)]
    fn skip_object(&mut self) -> Result<(), Error> {
        self.open_object()?;
        while self.next_key()?.is_some() {
            self.skip()?;
        }
        Ok(())
    }
}

// Words.
impl<'a> Reader<'a> {
    #[inline]
    fn literal_length(&self) -> Result<usize, Error> {
        match self.bytes[self.at..] {
            [b't', b'r', b'u', b'e', ..] | [b'n', b'u', b'l', b'l', ..] => Ok(4),
            [b'f', b'a', b'l', b's', b'e', ..] => Ok(5),
            _ => self.fail(Problem::NoValue),
        }
    }

    fn checked_word(&mut self) -> Result<&'a [u8], Error> {
        let start = self.at;
        let is_complete = if matches!(self.bytes.get(start), Some(b'0'..=b'9' | b'-')) {
            self.skip_number()
        } else {
            self.at += self.literal_length()?;
            true
        };
        let word = &self.bytes[start..self.at];

        match self.syntax {
            Syntax::Lenient if is_complete => Ok(word),
            Syntax::Lenient => self.fail(Problem::NoDigit),
            _ if is_complete && self.is_whole_word(word) => Ok(word),
            _ => Err(Error {
                problem: Problem::NoValue,
                at: start,
            }),
        }
    }

    /// Returns false where a digit is missing.
    fn skip_number(&mut self) -> bool {
        self.take(b'-');
        if !self.skip_digits() {
            return false;
        }
        if self.take(b'.') && !self.skip_digits() {
            return false;
        }

        if self.take(b'e') || self.take(b'E') {
            if !self.take(b'+') {
                self.take(b'-');
            }
            return self.skip_digits();
        }

        true
    }

    /// Returns false if there is none.
    #[inline]
    fn skip_digits(&mut self) -> bool {
        let count = self.bytes[self.at..]
            .iter()
            .take_while(|byte| byte.is_ascii_digit())
            .count();
        self.at += count;
        count > 0
    }

    /// Refuses `01`, and the `1` of `1x`, which a caller that ignores the rest of the text would
    /// take for a value.
    fn is_whole_word(&self, word: &[u8]) -> bool {
        let has_leading_zero = matches!(
            word,
            [b'0', b'0'..=b'9', ..] | [b'-', b'0', b'0'..=b'9', ..]
        );
        let next = self.bytes.get(self.at);
        let goes_on =
            next.is_some_and(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(byte));
        !has_leading_zero && !goes_on
    }
}

// Strings.
impl<'a> Reader<'a> {
    #[inline]
    fn bytes_of(&self, content: Content) -> Cow<'a, [u8]> {
        match content {
            Content::Plain(range) => Cow::Borrowed(&self.bytes[range]),
            Content::Unescaped(text) => Cow::Owned(text.into_bytes()),
        }
    }

    #[inline]
    pub(super) fn string_content(&mut self) -> Result<Content, Error> {
        if self.peek() != b'"' {
            return self.fail(Problem::NoString);
        }
        let start = self.at;

        let end = plain_end(self.bytes, start + 1);
        if self.bytes.get(end) != Some(&b'"') {
            return self.unusual_string(start);
        }
        self.at = end + 1;
        Ok(Content::Plain(start + 1..end))
    }

    /// Passes the string that starts here, and tells whether it has escapes.
    #[inline]
    fn skip_unchecked_string(&mut self) -> Result<bool, Error> {
        let start = self.at;
        let mut has_escapes = false;

        self.at += 1;
        loop {
            self.at = plain_end(self.bytes, self.at);
            match self.bytes.get(self.at) {
                Some(b'"') => break,
                Some(b'\\') => {
                    has_escapes = true;
                    self.at = (self.at + 2).min(self.bytes.len());
                }
                Some(_) => self.at += 1,
                None => return self.fail(Problem::UnclosedString { start }),
            }
        }
        self.at += 1;
        Ok(has_escapes)
    }

    /// Reads the string at `start` again, since it has an escape, a control character or no end.
    #[inline(never)]
    fn unusual_string(&mut self, start: usize) -> Result<Content, Error> {
        if self.syntax != Syntax::Unchecked {
            return self.unescape(start).map(Content::Unescaped);
        }

        self.at = start;
        if !self.skip_unchecked_string()? {
            return Ok(Content::Plain(start + 1..self.at - 1));
        }
        let invalid = Error {
            problem: Problem::InvalidEscape { start },
            at: self.at,
        };
        self.unescape(start)
            .map(Content::Unescaped)
            .map_err(|_| invalid)
    }

    fn unescape(&mut self, start: usize) -> Result<String, Error> {
        let mut bytes = Vec::new();

        self.at = start + 1;
        loop {
            let plain_start = self.at;
            self.at = plain_end(self.bytes, self.at);
            bytes.extend_from_slice(&self.bytes[plain_start..self.at]);

            if self.take(b'"') {
                return String::from_utf8(bytes)
                    .or_else(|_| self.fail(Problem::InvalidEscape { start }));
            }
            if !self.take(b'\\') {
                return self.fail(Problem::UnclosedString { start });
            }
            let Some(character) = self.escape() else {
                return self.fail(Problem::InvalidEscape { start });
            };
            bytes.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }

    /// Reads what follows a backslash.
    fn escape(&mut self) -> Option<char> {
        let character = match *self.bytes.get(self.at)? {
            byte @ (b'"' | b'\\' | b'/') => char::from(byte),
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            _ => return self.unicode_escape(),
        };

        self.at += 1;
        Some(character)
    }

    /// Reads `u00e9`, or a surrogate pair such as `ud83d\ude00`.
    fn unicode_escape(&mut self) -> Option<char> {
        let first = self.code_unit_after(b"u")?;
        self.at += "u0000".len();

        let units = [first].into_iter().chain(self.code_unit_after(br"\u"));
        let Some(Ok(character)) = char::decode_utf16(units).next() else {
            return (self.syntax == Syntax::Lenient).then_some(char::REPLACEMENT_CHARACTER);
        };
        if character.len_utf16() == 2 {
            self.at += r"\u0000".len();
        }
        Some(character)
    }

    /// The value of the four hexadecimal digits after `prefix`, if those come next.
    fn code_unit_after(&self, prefix: &[u8]) -> Option<u16> {
        let digits: &[u8; 4] = self.bytes[self.at..].strip_prefix(prefix)?.first_chunk()?;
        let mut unit = 0;
        for digit in digits {
            unit = unit * 16 + char::from(*digit).to_digit(16)? as u16;
        }
        Some(unit)
    }
}

/// The position of the first quote, backslash or control character from `at` on, or else the end.
#[inline(always)]
fn plain_end(bytes: &[u8], mut at: usize) -> usize {
    const ONES: u64 = u64::MAX / 255;
    // Sets the high bit of the first byte that is less than `limit`, and of none before it.
    let below = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & (ONES << 7);

    // Eight bytes at a time.
    while let Some(chunk) = bytes.get(at..).and_then(<[u8]>::first_chunk) {
        let word = u64::from_le_bytes(*chunk);
        // Flipping bit 1 turns the quote, 0x22, into 0x20: the neighbour of the control characters.
        let found = below(word ^ (ONES * 0x02), 0x21) | below(word ^ (ONES * 0x5c), 1);
        if found != 0 {
            return at + found.trailing_zeros() as usize / 8;
        }
        at += 8;
    }

    while let Some(&byte) = bytes.get(at)
        && byte >= b' '
        && !matches!(byte, b'"' | b'\\')
    {
        at += 1;
    }
    at
}
