//! Translates Java's regular expressions for the `regex` crate, which matches in linear time.

use regex::{Regex, RegexBuilder};

use crate::EvalError;
use crate::error::excerpt;

const MAX_PATTERN_BYTES: usize = 64 << 10;
const MAX_COMPILED_BYTES: usize = 1 << 20;

/// Java's `\p{…}` classes that cover ASCII only.
const POSIX: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl",
    "XDigit", "Space",
];

fn invalid(written: &str, why: &str) -> EvalError {
    EvalError::new(format!("Invalid pattern {}: {why}.", excerpt(written)))
}

/// Compiles a pattern in the crate's own syntax; errors show the pattern as it was `written`.
pub(crate) fn compile_regex(pattern: &str, written: &str) -> Result<Regex, EvalError> {
    if written.len() > MAX_PATTERN_BYTES {
        return Err(invalid(written, "it is too long"));
    }
    let built = RegexBuilder::new(pattern).size_limit(MAX_COMPILED_BYTES).nest_limit(50).build();
    built.map_err(|error| match error {
        regex::Error::Syntax(text) => invalid(written, text.rsplit("error: ").next().unwrap_or_default()),
        _ => invalid(written, "it is too large"),
    })
}

/// Translates the escape after a backslash, and returns the text after it.
fn escape<'a>(out: &mut String, rest: &'a str) -> &'a str {
    let mut characters = rest.chars();
    let (letter, after) = (characters.next(), characters.as_str());
    let class = |members: &str| {
        format!("[{}{members}]", if letter.is_some_and(char::is_uppercase) { "^" } else { "" })
    };
    let name = after.strip_prefix('{').and_then(|name| name.split_once('}'));
    let (translated, after) = match (letter, name) {
        (Some('d' | 'D'), _) => (class("0-9"), after),
        (Some('w' | 'W'), _) => (class("0-9A-Za-z_"), after),
        (Some('s' | 'S'), _) => (class(r"\x20\t-\r"), after),
        (Some('h' | 'H'), _) => (class(r"\t\p{Zs}\u180e"), after),
        (Some('v' | 'V'), _) => (class(r"\n-\r\x85\u2028\u2029"), after),
        (Some('R'), _) => (r"(?:\r\n|[\n-\r\x85\u2028\u2029])".to_owned(), after),
        (Some('e'), _) => (r"\x1b".to_owned(), after),
        (Some(literal @ ('<' | '>' | '\u{80}'..)), _) => (literal.to_string(), after),
        (Some('Q'), _) => {
            let (quoted, after) = after.split_once(r"\E").unwrap_or((after, ""));
            (regex::escape(quoted), after)
        }
        (Some('p' | 'P'), Some((name, after))) if POSIX.contains(&name) => {
            (class(&format!("[:{}:]", name.to_ascii_lowercase())), after)
        }
        (Some('p' | 'P'), Some((name, after))) => (class(&format!(r"\p{{{name}}}")), after),
        _ => (String::from_iter(['\\'].into_iter().chain(letter)), after),
    };
    out.push_str(&translated);
    after
}

/// Compiles a pattern in Java's syntax. Look-around, backreferences and possessive quantifiers are refused.
pub(super) fn compile_java_regex(pattern: &str) -> Result<Regex, EvalError> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(invalid(pattern, "it is too long"));
    }
    let sets_flag = |group: &str| group.chars().take_while(char::is_ascii_alphabetic).any(|flag| flag == 's');
    let has_dot_all = pattern.split("(?").skip(1).any(sets_flag);
    let (mut out, mut rest, mut classes, mut follows_quantifier) = (String::new(), pattern, 0usize, false);
    while let Some(character) = rest.chars().next() {
        rest = &rest[character.len_utf8()..];
        match character {
            '\\' => rest = escape(&mut out, rest),
            '+' if follows_quantifier => {
                return Err(invalid(pattern, "possessive quantifiers are not supported"));
            }
            '.' if classes == 0 && !has_dot_all => out.push_str(r"[^\n\r\x85\u2028\u2029]"),
            // Doubled, these are operators on classes here, but not in Java.
            '~' | '-' if classes > 0 && out.ends_with(character) => out.extend(['\\', character]),
            _ => out.push(character),
        }
        match character {
            '[' => classes += 1,
            ']' => classes = classes.saturating_sub(1),
            _ => {}
        }
        follows_quantifier = classes == 0 && matches!(character, '*' | '+' | '?' | '}');
    }
    compile_regex(&out, pattern)
}
