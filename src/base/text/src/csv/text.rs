//! Splits a whole text into rows, and refuses nothing: what follows a closing quote is a part of
//! the field.

use std::iter;

use super::cursor::{Cursor, Utf8};

/// What happens to white space outside of quotes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Spaces {
    /// It is text like any other, as in RFC 4180.
    Keep,
    /// It is dropped around a field, and after a closing quote.
    Trim,
}

/// A line, or several if a field in quotes has line breaks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Row {
    /// The number of its first line, from 1.
    pub line: u64,
    /// At least one. They keep their line breaks as they are.
    pub fields: Vec<String>,
    /// Whether the last field opens a quote and never closes it.
    pub has_open_quote: bool,
}

/// The rows of a text. What follows the last line break is a row too, even if it is empty.
pub fn rows(text: &str, separator: char, spaces: Spaces) -> impl Iterator<Item = Row> {
    let mut splitter = Splitter::new(text, separator, spaces);
    let mut has_more = true;

    iter::from_fn(move || {
        if !has_more {
            return None;
        }

        let row = splitter.row();
        has_more = !splitter.rest().is_empty();
        splitter.cursor.end_line().expect("the text is whole");
        Some(row)
    })
}

/// The first of its [`rows`].
pub fn first_row(text: &str, separator: char, spaces: Spaces) -> Row {
    Splitter::new(text, separator, spaces).row()
}

struct Splitter<'a> {
    text: &'a str,
    cursor: Cursor<'a, Utf8>,
    separator: char,
    spaces: Spaces,
}

impl<'a> Splitter<'a> {
    fn new(text: &'a str, separator: char, spaces: Spaces) -> Splitter<'a> {
        Splitter {
            text,
            cursor: Cursor::new(text.as_bytes(), Utf8, true),
            separator,
            spaces,
        }
    }

    /// Stops before the line break.
    fn row(&mut self) -> Row {
        let mut row = Row {
            line: self.cursor.lines + 1,
            fields: Vec::new(),
            has_open_quote: false,
        };
        let trims = self.spaces == Spaces::Trim;

        loop {
            if trims {
                self.take_unquoted(char::is_whitespace);
            }
            let quoted = self.cursor.quoted().expect("the text is whole");
            let unquoted = self.take_unquoted(|_| true);

            let field = match quoted {
                None if trims => unquoted.trim_end().to_owned(),
                None => unquoted.to_owned(),
                Some(quoted) => {
                    row.has_open_quote = !quoted.is_closed;
                    let mut field = self.text[quoted.content].replace("\"\"", "\"");
                    for character in unquoted.chars() {
                        if !(trims && character.is_whitespace()) {
                            field.push(character);
                        }
                    }
                    field
                }
            };
            row.fields.push(field);

            match self.rest().chars().next() {
                None | Some('\n' | '\r') => return row,
                Some(separator) => self.cursor.at += separator.len_utf8(),
            }
        }
    }

    /// Takes characters while they are wanted, and at most up to the end of the field.
    fn take_unquoted(&mut self, is_wanted: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let stops =
            |next: char| next == self.separator || next == '\n' || next == '\r' || !is_wanted(next);
        let length = rest.find(stops).unwrap_or(rest.len());
        self.cursor.at += length;
        &rest[..length]
    }

    fn rest(&self) -> &'a str {
        &self.text[self.cursor.at..]
    }
}
