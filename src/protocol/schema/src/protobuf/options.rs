//! Prints Protobuf options and string literals.

use prost_reflect::prost_types::UninterpretedOption;

use crate::error::{Result, excerpt, refuse};

/// For the parts of an option's name, and for the nesting of its value.
const MAX_OPTION_DEPTH: usize = 32;

/// `name = value`.
pub(super) fn assignment(option: &UninterpretedOption) -> Result<String> {
    let mut parts = Vec::new();
    for part in &option.name {
        if part.is_extension {
            parts.push(format!("({})", part.name_part));
        } else {
            parts.push(part.name_part.clone());
        }
    }

    let name = parts.join(".");
    if option.name.len() > MAX_OPTION_DEPTH {
        refuse!(
            "the option `{}` is nested deeper than the limit of {MAX_OPTION_DEPTH} levels",
            excerpt(name)
        );
    }

    let value = if let Some(number) = option.positive_int_value {
        number.to_string()
    } else if let Some(number) = option.negative_int_value {
        number.to_string()
    } else if let Some(number) = option.double_value {
        format!("{number:?}").replace("inf", "1e999")
    } else if let Some(bytes) = &option.string_value {
        quote(bytes)
    } else if let Some(text) = &option.aggregate_value {
        Tokens(text)
            .message("", 0)
            .map_err(|error| error.within(&name))?
    } else {
        option.identifier_value().into()
    };
    Ok(format!("{name} = {value}"))
}

pub(super) fn indent(text: &str) -> String {
    text.split_terminator('\n')
        .flat_map(|line| ["  ", line, "\n"])
        .collect()
}

/// One item a line, with commas.
pub(super) fn bracketed(open: char, items: &[String], close: char) -> String {
    format!("{open}\n{}{close}", indent(&items.join(",\n")))
}

/// Bytes, each with the letter that stands for it after a backslash.
const ESCAPES: [(u8, u8); 10] = [
    (7, b'a'),
    (8, b'b'),
    (9, b't'),
    (10, b'n'),
    (11, b'v'),
    (12, b'f'),
    (13, b'r'),
    (b'\\', b'\\'),
    (b'\'', b'\''),
    (b'"', b'"'),
];

pub(super) fn quote(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            let escape = ESCAPES
                .iter()
                .find(|(plain, _)| char::from(*plain) == character);
            match escape {
                Some((_, letter)) => text.extend(['\\', char::from(*letter)]),
                None if character.is_ascii_control() => {
                    text += &format!("\\{:03o}", u32::from(character))
                }
                None => text.push(character),
            }
        }

        text.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }

    text + "\""
}

/// The rest of a value in the text format, with spaces between its tokens.
struct Tokens<'a>(&'a str);

impl<'a> Tokens<'a> {
    /// Empty at the end.
    fn peek(&mut self) -> &'a str {
        self.0 = self.0.trim_start_matches(' ');
        self.0.split(' ').next().unwrap_or_default()
    }

    fn eat(&mut self, token: &str) -> bool {
        let found = self.peek() == token;
        if found {
            self.0 = &self.0[token.len()..];
        }
        found
    }

    /// A name or a number.
    fn word(&mut self) -> Result<&'a str> {
        let word = self.peek();
        let unsigned = word.trim_start_matches('-');
        if !unsigned.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_') {
            refuse!(
                "expected a name or a value in the option, but found `{}`",
                excerpt(word)
            );
        }

        self.eat(word);
        Ok(word)
    }

    fn message(&mut self, close: &str, depth: usize) -> Result<String> {
        let mut fields = Vec::new();
        while !self.eat(close) {
            let name = if self.eat("[") {
                self.extension_name()?
            } else {
                self.word()?.to_owned()
            };
            self.eat(":");
            fields.push(format!("{name}: {}", self.value(depth + 1)?));
            if !self.eat(",") {
                self.eat(";");
            }
        }

        Ok(bracketed('{', &fields, '}'))
    }

    fn extension_name(&mut self) -> Result<String> {
        let mut name = self.word()?.to_owned();
        while let Some(separator) = [".", "/"].into_iter().find(|separator| self.eat(separator)) {
            name.extend([separator, self.word()?]);
        }

        if !self.eat("]") {
            refuse!("expected `]` after `{}` in the option", excerpt(name));
        }
        Ok(format!("[{name}]"))
    }

    fn value(&mut self, depth: usize) -> Result<String> {
        if depth > MAX_OPTION_DEPTH {
            refuse!("the option is nested deeper than the limit of {MAX_OPTION_DEPTH} levels");
        }

        if self.eat("{") {
            return self.message("}", depth);
        }
        if self.eat("<") {
            return self.message(">", depth);
        }

        if self.eat("[") {
            let mut items = Vec::new();
            while !self.eat("]") {
                items.push(self.value(depth + 1)?);
                self.eat(",");
            }
            return Ok(bracketed('[', &items, ']'));
        }

        if self.peek().starts_with('"') {
            return Ok(self.strings());
        }

        let sign = if self.eat("-") { "-" } else { "" };
        Ok(format!("{sign}{}", self.word()?))
    }

    /// Joins adjacent strings, and undoes the escapes that `protox` gives to everything but ASCII.
    fn strings(&mut self) -> String {
        let mut bytes = Vec::new();
        while self.peek().starts_with('"') {
            let mut rest = &self.0.as_bytes()[1..];
            while let Some((byte, length)) = next_byte(rest) {
                bytes.push(byte);
                rest = &rest[length..];
            }

            let closing_quote = self.0.len() - rest.len();
            self.0 = self.0.get(closing_quote + 1..).unwrap_or_default();
        }

        quote(&bytes)
    }
}

/// The next byte of a string literal and the length of its spelling.
fn next_byte(literal: &[u8]) -> Option<(u8, usize)> {
    let number =
        |digits: &[u8], radix| u8::from_str_radix(str::from_utf8(digits).ok()?, radix).ok();

    match literal {
        [] | [b'"', ..] => None,
        [b'\\', b'x', _, _, ..] => Some((number(&literal[2..4], 16)?, 4)),
        [b'\\', b'0'..=b'3', _, _, ..] => Some((number(&literal[1..4], 8)?, 4)),
        [b'\\', letter, ..] => {
            let (byte, _) = ESCAPES.iter().find(|(_, known)| known == letter)?;
            Some((*byte, 2))
        }
        [byte, ..] => Some((*byte, 1)),
    }
}
