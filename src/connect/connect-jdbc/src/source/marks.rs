//! The question marks in a user's SQL, as the JDBC drivers read them. Pure.

use crate::vendor::Vendor;

/// The text before, between and after the parameters of `sql`. A mark in quotes or in a comment is
/// no parameter, and in Postgres `??` stands for the operator `?`.
pub fn split(sql: &str, vendor: Vendor) -> Vec<String> {
    let mut parts = Vec::new();
    let mut part = String::new();
    let mut rest = sql;
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest, vendor).unwrap_or(rest.len()));
        match token {
            "?" => parts.push(std::mem::take(&mut part)),
            "??" => part.push('?'),
            _ => part.push_str(token),
        }
        rest = after;
    }

    parts.push(part);
    parts
}

/// The bytes of the word, quotation, comment or sign that `text` starts with. `None` if it has no end.
fn token_length(text: &str, vendor: Vendor) -> Option<usize> {
    let is_postgres = vendor == Vendor::Postgres;
    let is_letter = |c: char| c.is_ascii_alphanumeric() || c == '_' || !c.is_ascii();

    match text.as_bytes() {
        [b'?', b'?', ..] if is_postgres => Some(2),
        [b'-', b'-', ..] => text.find(['\n', '\r']),
        [b'#', ..] if !is_postgres => text.find(['\n', '\r']),
        [b'/', b'*', ..] => comment_length(text.as_bytes(), is_postgres),
        [b'\'' | b'"', ..] => quoted_length(text.as_bytes(), !is_postgres),
        [b'`', ..] if !is_postgres => quoted_length(text.as_bytes(), false),
        [b'e' | b'E', b'\'', ..] => Some(1 + quoted_length(&text.as_bytes()[1..], true)?),
        [b'$', ..] if is_postgres => {
            let after_name = text[1..].trim_start_matches(is_letter);
            let Some(body) = after_name.strip_prefix('$') else {
                return Some(1);
            };
            let tag = &text[..text.len() - body.len()];
            Some(body.find(tag)? + 2 * tag.len())
        }
        _ if text.starts_with(is_letter) => text.find(|c| !is_letter(c) && c != '$'),
        _ => Some(1),
    }
}

fn quoted_length(text: &[u8], has_backslashes: bool) -> Option<usize> {
    let quote = text[0];
    let mut index = 1;
    loop {
        match *text.get(index)? {
            b'\\' if has_backslashes => index += 2,
            byte if byte != quote => index += 1,
            _ if text.get(index + 1) == Some(&quote) => index += 2,
            _ => return Some(index + 1),
        }
    }
}

fn comment_length(text: &[u8], nests: bool) -> Option<usize> {
    let mut depth = 1;
    let mut index = 2;
    while depth > 0 {
        match text.get(index..index + 2)? {
            b"*/" => {
                depth -= 1;
                index += 2;
            }
            b"/*" if nests => {
                depth += 1;
                index += 2;
            }
            _ => index += 1,
        }
    }
    Some(index)
}
