//! Splits a statement into tokens, as the session that has sent it would.

/// The rest of a longer statement is not read.
const MAX_TOKENS: usize = 500_000;

// Bits of `sql_mode`.
pub const ANSI_QUOTES: u64 = 1 << 2;
const NO_BACKSLASH_ESCAPES: u64 = 1 << 20;

/// The settings on which the meaning of a statement depends.
#[derive(Clone, Default, Debug)]
pub struct Session {
    /// The default database.
    pub database: String,
    pub sql_mode: u64,
    /// `None` for UTC.
    pub time_zone: Option<String>,
    /// Whether the server has `lower_case_table_names`.
    pub folds_names: bool,
    /// Whether the server has written the statement itself, as for `SHOW CREATE TABLE`.
    pub is_generated: bool,
    /// A temporary table hides the table of the same name from its session.
    pub may_use_temporary_table: bool,
}

impl Session {
    /// For a text in the catalog, which has its `sql_mode` as a list of names.
    pub fn with_modes(names: &str) -> Session {
        let sql_mode = if names.contains("ANSI_QUOTES") {
            ANSI_QUOTES
        } else {
            0
        };
        Session {
            sql_mode,
            ..Session::default()
        }
    }
}

#[derive(Clone, PartialEq, Debug)]
pub enum Token {
    Word(String),
    QuotedName(String),
    Text(String),
    Number(String),
    /// From hexadecimal or binary digits.
    Bytes(Vec<u8>),
    Sign(char),
}

/// The tokens without comments, and whether they are all.
pub fn tokens(mut text: &str, sql_mode: u64) -> (Vec<Token>, bool) {
    let mut tokens = Vec::new();
    let mut follows_name = false;
    while let Some(first) = text.chars().next()
        && tokens.len() < MAX_TOKENS
    {
        if let Some(rest) = after_blank(text) {
            text = rest;
            follows_name = false;
            continue;
        }

        // In `db.1e3`, neither the dot nor what follows it is part of a number.
        let is_qualified = follows_name || tokens.last() == Some(&Token::Sign('.'));
        let token = if first == '`' || (first == '"' && sql_mode & ANSI_QUOTES != 0) {
            Token::QuotedName(unquote(&mut text, first, false))
        } else if matches!(first, '\'' | '"') {
            let has_escapes = sql_mode & NO_BACKSLASH_ESCAPES == 0;
            Token::Text(unquote(&mut text, first, has_escapes))
        } else if !is_qualified && let Some((literal, rest)) = bytes(text).or_else(|| number(text))
        {
            text = rest;
            literal
        } else if is_word(first) {
            let (word, rest) = split_word(text);
            text = rest;
            Token::Word(word.to_owned())
        } else {
            text = &text[1..];
            Token::Sign(first)
        };

        follows_name = matches!(token, Token::Word(_) | Token::QuotedName(_));
        tokens.push(token);
    }

    (tokens, text.is_empty())
}

fn is_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '$') || !c.is_ascii()
}

fn split_word(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c| !is_word(c)).unwrap_or(text.len()))
}

fn after_digits(text: &str) -> &str {
    text.trim_start_matches(|c: char| c.is_ascii_digit())
}

/// What follows the space or the comment at the start of `text`.
fn after_blank(text: &str) -> Option<&str> {
    match text.as_bytes() {
        // The server runs what such a comment has after the number of a version. If it is too old
        // for that, it logs the comment without the exclamation mark.
        [b'/', b'*', b'!', ..] => Some(after_digits(&text[3..])),
        [b'*', b'/', b'*', ..] => None,
        [b'*', b'/', ..] => Some(&text[2..]),
        [b'/', b'*', ..] => Some(text[2..].split_once("*/").map_or("", |(_, rest)| rest)),
        [b'#', ..] | [b'-', b'-'] | [b'-', b'-', ..=b' ', ..] => {
            Some(text.split_once('\n').map_or("", |(_, rest)| rest))
        }
        [..=b' ' | b';', ..] => Some(&text[1..]),
        _ => None,
    }
}

/// Takes what stands in quotes at the start of `text`. Two quotes within it stand for one.
fn unquote(text: &mut &str, quote: char, has_escapes: bool) -> String {
    let mut content = String::new();
    let mut characters = text[1..].chars();
    while let Some(c) = characters.next() {
        if c == '\\' && has_escapes {
            match characters.next() {
                Some('0') => content.push('\0'),
                Some('b') => content.push('\x08'),
                Some('n') => content.push('\n'),
                Some('r') => content.push('\r'),
                Some('t') => content.push('\t'),
                Some('Z') => content.push('\x1a'),
                Some(wildcard @ ('%' | '_')) => content.extend(['\\', wildcard]),
                other => content.extend(other),
            }
        } else if c != quote {
            content.push(c);
        } else if characters.as_str().starts_with(quote) {
            content.extend(characters.next());
        } else {
            break;
        }
    }

    *text = characters.as_str();
    content
}

/// Splits `text` after a literal such as `x'ff'`, `0xff`, `b'1'` or `0b1`.
fn bytes(text: &str) -> Option<(Token, &str)> {
    let (letter, (digits, rest)) = match text.as_bytes() {
        [letter @ (b'x' | b'X' | b'b' | b'B'), b'\'', ..] => (letter, text[2..].split_once('\'')?),
        [b'0', letter @ (b'x' | b'b'), next, ..] if next.is_ascii_hexdigit() => {
            (letter, split_word(&text[2..]))
        }
        _ => return None,
    };
    let radix: u32 = if letter.eq_ignore_ascii_case(&b'x') {
        16
    } else {
        2
    };

    let mut bytes = Vec::new();
    for chunk in digits.as_bytes().rchunks(8 / radix.ilog2() as usize).rev() {
        bytes.push(u8::from_str_radix(str::from_utf8(chunk).ok()?, radix).ok()?);
    }
    Some((Token::Bytes(bytes), rest))
}

/// Splits `text` after a number without a sign.
fn number(text: &str) -> Option<(Token, &str)> {
    if !matches!(text.as_bytes(), [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..]) {
        return None;
    }

    let mut rest = after_digits(text);
    if let Some(fraction) = rest.strip_prefix('.') {
        rest = after_digits(fraction);
    }
    if let [b'e' | b'E', b'0'..=b'9', ..] | [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] =
        rest.as_bytes()
    {
        rest = after_digits(&rest[2..]);
    }

    // A name may start with digits.
    let digits = &text[..text.len() - rest.len()];
    let is_name = rest.starts_with(is_word) && !digits.contains('.');
    (!is_name).then(|| (Token::Number(digits.to_owned()), rest))
}
