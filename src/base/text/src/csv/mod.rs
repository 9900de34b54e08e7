//! CSV as in RFC 4180, and as people and spreadsheets save it.
//!
//! A [`Cursor`] reads a file that may still grow, and refuses a row with wrong quotes. [`rows`]
//! reads a whole text, and makes the best of it. Both take LF, CRLF or CR as the end of a line, and
//! a quote only at the start of a field.
//!
//! `csv-core` cannot serve: it never reports a wrong quote, skips empty lines, takes a quote after
//! a space for text, and knows neither UTF-16 nor a separator of several bytes.

mod cursor;
mod text;
mod write;

pub use cursor::{Charset, Cursor, Stop, Units, Utf8};
pub use text::{Row, Spaces, first_row, rows};
pub use write::{
    commons_csv_quotes, escape_formula, has_any_separator, is_formula, push_field, unescape_formula,
};

#[cfg(test)]
mod tests;
