//! Which names need quotes, and how names and texts are quoted.

use std::borrow::Cow;

/// Words that are names only in quotes. ksqlDB reserves these and more.
const RESERVED: [&str; 35] = [
    "AND", "AS", "BETWEEN", "BY", "CASE", "CAST", "DISTINCT", "ELSE", "END", "FALSE", "FROM",
    "FULL", "GROUP", "HAVING", "IN", "INNER", "IS", "JOIN", "LEFT", "LIKE", "LIMIT", "NOT", "NULL",
    "ON", "OR", "OUTER", "RIGHT", "SELECT", "THEN", "TRUE", "WHEN", "WHERE", "WINDOW", "WITH",
    "WITHIN",
];

/// Whether a word in upper case is a name only in quotes.
pub(crate) fn is_reserved(word: &str) -> bool {
    RESERVED.binary_search(&word).is_ok()
}

/// Names that are not reserved, but have a meaning of their own in some places.
const AMBIGUOUS: [&str; 7] = [
    "ALL", "ARRAY", "EXTENDED", "MAP", "STREAMS", "STRUCT", "TABLES",
];

/// A name as a statement must spell it: in back quotes, unless it is a plain word in upper case.
pub fn quote_if_needed(name: &str) -> Cow<'_, str> {
    let is_plain = name.starts_with(|first: char| first.is_ascii_uppercase() || first == '_')
        && name
            .bytes()
            .all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'))
        && !is_reserved(name)
        && !AMBIGUOUS.contains(&name);

    if is_plain {
        name.into()
    } else {
        format!("`{}`", name.replace('`', "``")).into()
    }
}

/// A text as a string literal.
pub fn quote_string(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
