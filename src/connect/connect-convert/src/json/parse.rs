//! Parses JSON. As in Kafka, numbers may have leading zeroes, and the last of two equal keys counts.

use std::borrow::Cow;
use std::collections::BTreeMap;

use milena_connect_api::{Error, Result};

use super::document::{FEW_MEMBERS, Json, Member};
use crate::MAX_DEPTH;

pub struct Parser<'a> {
    text: &'a str,
    /// Always at the start of a character.
    at: usize,
}

impl<'a> Parser<'a> {
    pub fn new(text: &'a str) -> Parser<'a> {
        Parser { text, at: 0 }
    }

    pub fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn expected(&self, what: &str) -> Error {
        Error::Data(format!("invalid JSON: expected {what} at byte {}", self.at + 1))
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn skip(&mut self, wanted: impl Fn(u8) -> bool) -> usize {
        let count = self.text.as_bytes()[self.at..].iter().take_while(|byte| wanted(**byte)).count();
        self.at += count;
        count
    }

    fn skip_space(&mut self) {
        self.skip(|byte| matches!(byte, b' ' | b'\n' | b'\r' | b'\t'));
    }

    fn take(&mut self, byte: u8) -> bool {
        let found = self.peek() == Some(byte);
        self.at += usize::from(found);
        found
    }

    fn take_token(&mut self, byte: u8) -> bool {
        self.take(byte) || {
            self.skip_space();
            self.take(byte)
        }
    }

    pub fn end(&mut self) -> Result<()> {
        self.skip_space();
        if self.at == self.text.len() { Ok(()) } else { Err(self.expected("the end")) }
    }

    pub fn value(&mut self, depth: usize) -> Result<Json<'a>> {
        self.skip_space();
        match self.peek() {
            Some(b'"') => self.string().map(Json::String),
            Some(b'-' | b'0'..=b'9') => self.number(),
            Some(b'{' | b'[') if depth >= MAX_DEPTH => {
                Err(Error::Data(format!("the JSON is nested deeper than {MAX_DEPTH} levels")))
            }
            Some(b'{') => self.object(depth + 1),
            Some(b'[') => self.array(depth + 1),
            Some(b't') => self.word("true", Json::Boolean(true)),
            Some(b'f') => self.word("false", Json::Boolean(false)),
            _ => self.word("null", Json::Null),
        }
    }

    fn word(&mut self, word: &str, json: Json<'a>) -> Result<Json<'a>> {
        if !self.rest().starts_with(word) {
            return Err(self.expected("a value"));
        }
        self.at += word.len();
        Ok(json)
    }

    fn digits(&mut self) -> Result<()> {
        if self.skip(|byte| byte.is_ascii_digit()) > 0 { Ok(()) } else { Err(self.expected("a digit")) }
    }

    fn number(&mut self) -> Result<Json<'a>> {
        let start = self.at;
        self.take(b'-');
        self.digits()?;
        if self.take(b'.') {
            self.digits()?;
        }
        if self.take(b'e') || self.take(b'E') {
            let _ = self.take(b'+') || self.take(b'-');
            self.digits()?;
        }
        Ok(Json::Number(Cow::Borrowed(&self.text[start..self.at])))
    }

    fn string(&mut self) -> Result<Cow<'a, str>> {
        if !self.take_token(b'"') {
            return Err(self.expected("a string"));
        }
        let mut unescaped = String::new();
        loop {
            let start = self.at;
            self.skip(|byte| byte != b'"' && byte != b'\\' && byte >= 0x20);
            let plain = &self.text[start..self.at];
            if self.take(b'"') {
                return Ok(if unescaped.is_empty() { plain.into() } else { (unescaped + plain).into() });
            }
            if !self.take(b'\\') {
                return Err(self.expected("the end of the string"));
            }
            unescaped.push_str(plain);
            unescaped.push(self.escape()?);
        }
    }

    fn escape(&mut self) -> Result<char> {
        let simple =
            b"\"\\/bfnrt".iter().zip("\"\\/\u{8}\u{c}\n\r\t".chars()).find(|(byte, _)| self.take(**byte));
        if let Some((_, character)) = simple {
            return Ok(character);
        }
        let unit = |text: &str, prefix: &str| {
            let digits = text.strip_prefix(prefix)?.get(..4).filter(|digits| !digits.starts_with('+'))?;
            u16::from_str_radix(digits, 16).ok()
        };
        let first = unit(self.rest(), "u").ok_or_else(|| self.expected("an escape"))?;
        self.at += 5;
        let units = [first].into_iter().chain(unit(self.rest(), "\\u"));
        let character =
            char::decode_utf16(units).next().and_then(|decoded| decoded.ok()).unwrap_or('\u{fffd}');
        self.at += 6 * (character.len_utf16() - 1);
        Ok(character)
    }

    fn array(&mut self, depth: usize) -> Result<Json<'a>> {
        self.at += 1;
        let mut items = Vec::new();
        while !self.take_token(b']') {
            if !items.is_empty() && !self.take(b',') {
                return Err(self.expected("`,` or `]`"));
            }
            items.push(self.value(depth)?);
        }
        Ok(Json::Array(items))
    }

    fn object(&mut self, depth: usize) -> Result<Json<'a>> {
        self.at += 1;
        let (mut members, mut positions) = (Vec::<Member>::new(), BTreeMap::new());
        while !self.take_token(b'}') {
            if !members.is_empty() && !self.take(b',') {
                return Err(self.expected("`,` or `}`"));
            }
            let name = self.string()?;
            if !self.take_token(b':') {
                return Err(self.expected("`:`"));
            }
            let value = self.value(depth)?;
            let mut earlier = members.iter().take(FEW_MEMBERS).position(|(other, _)| *other == name);
            if earlier.is_none() && members.len() >= FEW_MEMBERS {
                earlier = Some(*positions.entry(name.clone()).or_insert(members.len()));
            }
            match earlier.and_then(|position| members.get_mut(position)) {
                Some(member) => member.1 = value,
                None => members.push((name, value)),
            }
        }
        Ok(Json::Object(members))
    }
}
