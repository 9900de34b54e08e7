//! The output of commands: tables for people, JSON for programs, and errors on standard error. Only
//! this module prints.

use std::borrow::Cow;
use std::fmt::Display;
use std::io::{self, BufWriter, Write};

use serde_json::Value;
use unicode_width::UnicodeWidthStr;

use crate::Problem;

/// The number of spaces between the columns of a table.
const COLUMN_GAP: usize = 2;

/// Prints a line. Returns false if standard output is closed.
pub fn line(text: impl Display) -> bool {
    writeln!(io::stdout(), "{text}").is_ok()
}

/// Prints raw bytes, which [`flush`] completes. Returns false if standard output is closed.
pub fn bytes(parts: &[&[u8]]) -> bool {
    let mut out = io::stdout().lock();
    parts.iter().all(|part| out.write_all(part).is_ok())
}

/// Flushes standard output. Returns false if it is closed.
pub fn flush() -> bool {
    io::stdout().flush().is_ok()
}

/// Prints bytes whose loss is an error, which [`flush_data`] completes. Returns false if the reader
/// has gone, as `head` does.
pub fn data(bytes: &[u8]) -> Result<bool, Problem> {
    has_reader(io::stdout().write_all(bytes))
}

/// Completes [`data`], with the same results.
pub fn flush_data() -> Result<bool, Problem> {
    has_reader(io::stdout().flush())
}

fn has_reader(written: io::Result<()>) -> Result<bool, Problem> {
    match written {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(format!(
            "cannot write to standard output: {error}; the output is incomplete"
        )),
    }
}

/// Prints an error message on standard error.
pub fn problem(text: impl Display) {
    progress(format_args!("milena: {text}"));
}

/// Tells on standard error how far a long command is. A closed standard error does not end it.
pub fn progress(text: impl Display) {
    let _ = writeln!(io::stderr(), "{}", printable(&text.to_string()));
}

/// Prints a table with a heading. Each column is as wide as its widest cell.
pub fn table(heading: &[&str], rows: &[Vec<String>]) -> bool {
    let heading: Vec<String> = heading.iter().map(|cell| (*cell).to_owned()).collect();
    let mut widths: Vec<usize> = heading.iter().map(|cell| cell.width()).collect();
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(printable(cell).width());
        }
    }

    let mut out = BufWriter::new(io::stdout().lock());
    for row in std::iter::once(&heading).chain(rows) {
        let mut line = String::new();
        for (width, cell) in widths.iter().zip(row) {
            let cell = printable(cell);
            line.push_str(&cell);
            let padding = width.saturating_sub(cell.width()) + COLUMN_GAP;
            line.extend(std::iter::repeat_n(' ', padding));
        }

        if writeln!(out, "{}", line.trim_end()).is_err() {
            return false;
        }
    }
    out.flush().is_ok()
}

/// Prints a JSON array, one element after another, so that only one of them is in memory.
pub fn json_array(elements: impl IntoIterator<Item = Value>) -> bool {
    let mut out = BufWriter::new(io::stdout().lock());
    let mut separator = "[";
    for element in elements {
        if write!(out, "{separator}{element}").is_err() {
            return false;
        }
        separator = ",";
    }

    let end = if separator == "[" { "[]" } else { "]" };
    writeln!(out, "{end}").is_ok() && out.flush().is_ok()
}

/// Replaces characters that change a terminal's state, the direction of text, or nothing visible,
/// by their codes. Names that clients choose, such as group ids, may contain them.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(is_unprintable) {
        return Cow::Borrowed(text);
    }

    let mut shown = String::with_capacity(text.len() + 8);
    for character in text.chars() {
        if is_unprintable(character) {
            shown.extend(character.escape_default())
        } else {
            shown.push(character)
        }
    }

    Cow::Owned(shown)
}

/// Like [`printable`] for one line of JSON, which keeps its meaning.
pub fn printable_json(json: &str) -> String {
    let mut shown = String::with_capacity(json.len());
    for character in json.chars() {
        if is_unprintable(character) {
            for unit in character.encode_utf16(&mut [0; 2]) {
                shown += &format!("\\u{unit:04x}");
            }
        } else {
            shown.push(character);
        }
    }
    shown
}

/// Whether [`printable`] replaces `character`.
pub fn is_unprintable(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{ad}' | '\u{61c}')
        || matches!(character, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}')
        || matches!(character, '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{e0000}'..='\u{e007f}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_control_a_terminal() {
        for (text, shown) in [
            ("orders-app", "orders-app"),
            ("größe 注文 \\ \"x\"", "größe 注文 \\ \"x\""),
            ("a\u{1b}[2Jb", "a\\u{1b}[2Jb"),
            ("one\ntwo\t", "one\\ntwo\\t"),
            (
                "\u{9b}31m\u{202e}abc\u{200b}",
                "\\u{9b}31m\\u{202e}abc\\u{200b}",
            ),
        ] {
            assert_eq!(printable(text), shown);
        }
    }
}
