//! Rewrites a pattern of RE2/J for `regex-automata`.
//!
//! The two read some characters differently. In RE2 a brace that begins no count is plain, and so
//! are `[`, `&&`, `--` and `~~` inside a class, and every escaped sign. What both read alike is
//! copied, and its mistakes are left to `regex-automata`.

use super::quote::quote;

/// The largest count of a repetition.
const COUNT_MAX: u32 = 1000;

/// The Unicode classes that can match in topic names, which are ASCII.
const ASCII_CLASSES: [(&str, &str); 6] = [
    ("L", "A-Za-z"),
    ("Latin", "A-Za-z"),
    ("Lu", "A-Z"),
    ("Ll", "a-z"),
    ("N", "0-9"),
    ("Nd", "0-9"),
];

/// The characters that the matched texts may have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Alphabet {
    Ascii,
    Unicode,
}

/// Rewrites a pattern without `\Q…\E`. The error says why RE2 refuses it.
pub(super) fn translate(source: &str, alphabet: Alphabet) -> Result<String, &'static str> {
    let mut reader = Reader {
        rest: source,
        alphabet,
    };
    let mut result = String::new();
    let mut follows_repetition = false;

    while !reader.rest.is_empty() {
        let repetition = reader.repetition()?;
        match repetition {
            Some(_) if follows_repetition => return Err("invalid nested repetition operator"),
            Some(operator) => result += operator,
            None => result += &reader.item()?,
        }
        follows_repetition = repetition.is_some();
    }
    Ok(result)
}

struct Reader<'a> {
    rest: &'a str,
    alphabet: Alphabet,
}

impl<'a> Reader<'a> {
    fn take(&mut self, bytes: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(self.rest.ceil_char_boundary(bytes));
        self.rest = rest;
        taken
    }

    fn take_any(&mut self, choices: &[&str]) -> Option<&'a str> {
        let found = choices.iter().find(|text| self.rest.starts_with(**text))?;
        Some(self.take(found.len()))
    }

    /// The argument of `\p` or `\x`: a text in braces, or else `bytes` bytes.
    fn argument(&mut self, bytes: usize) -> &'a str {
        if self.rest.starts_with('{') {
            self.take(self.rest.find('}').map_or(self.rest.len(), |end| end + 1))
        } else {
            self.take(bytes)
        }
    }

    /// An operator such as `*`, `+?` or `{1,2}`, if one is next.
    fn repetition(&mut self) -> Result<Option<&'a str>, &'static str> {
        let bytes = if self.rest.starts_with(['*', '+', '?']) {
            1
        } else if let Some(counts) = leading_counts(self.rest) {
            let is_allowed = |count: &str| count.parse().is_ok_and(|count: u32| count <= COUNT_MAX);
            if !counts.split_terminator(',').all(is_allowed) {
                return Err("invalid repeat count");
            }
            counts.len() + "{}".len()
        } else {
            return Ok(None);
        };

        let is_lazy = self.rest[bytes..].starts_with('?');
        Ok(Some(self.take(bytes + usize::from(is_lazy))))
    }

    /// Anything outside of a class but a repetition.
    fn item(&mut self) -> Result<String, &'static str> {
        if let Some(same) = self.take_any(&["(?", r"\A", r"\z", r"\b", r"\B"]) {
            Ok(same.to_owned())
        } else if let Some(opening) = self.take_any(&["[^", "["]) {
            Ok(format!("{opening}{}]", self.class_content()?))
        } else if let Some(class) = self.escaped_class() {
            Ok(class)
        } else if self.rest.starts_with(['\\', '{']) {
            self.character()
        } else {
            Ok(self.take(1).to_owned())
        }
    }

    /// Reads past the closing bracket. A bracket in the first place is plain.
    fn class_content(&mut self) -> Result<String, &'static str> {
        let mut content = String::new();
        while content.is_empty() || self.take_any(&["]"]).is_none() {
            if self.rest.is_empty() {
                return Err("unclosed character class");
            }

            if let Some(after) = self.rest.strip_prefix("[:")
                && let Some((name, _)) = after.split_once(":]")
            {
                let plain_name = name.strip_prefix('^').unwrap_or(name);
                if regex_syntax::ast::ClassAsciiKind::from_name(plain_name).is_none() {
                    return Err("invalid character class range");
                }
                content += self.take(name.len() + "[::]".len());
            } else if let Some(class) = self.escaped_class() {
                content += &class;
            } else {
                content += &self.character()?;
                if self.rest.starts_with('-') && !self.rest.starts_with("-]") {
                    content += self.take(1);
                    content += &self.character()?;
                }
            }
        }
        Ok(content)
    }

    /// A class such as `\w` or `\p{Lu}`, if one is next.
    fn escaped_class(&mut self) -> Option<String> {
        if let Some(class) = self.take_any(&[r"\d", r"\s", r"\w", r"\D", r"\S", r"\W"]) {
            return Some(class.to_owned());
        }

        let escape = self.take_any(&[r"\p", r"\P"])?;
        let argument = self.argument(1);
        let in_braces = argument
            .strip_prefix('{')
            .and_then(|rest| rest.strip_suffix('}'));
        let name = in_braces.unwrap_or(argument);

        if self.alphabet == Alphabet::Ascii
            && let Some((_, ranges)) = ASCII_CLASSES.iter().find(|(known, _)| *known == name)
        {
            let negation = if escape == r"\P" { "^" } else { "" };
            return Some(format!("[{negation}{ranges}]"));
        }
        Some(format!("{escape}{argument}"))
    }

    /// One character that stands for itself, escaped or not.
    fn character(&mut self) -> Result<String, &'static str> {
        if self.take_any(&[r"\"]).is_none() {
            return Ok(quote(self.take(1)));
        }

        // A single digit other than 0 would be a back reference.
        let start = self.rest.bytes().take(3);
        let octal_digits = start.take_while(|byte| matches!(byte, b'0'..=b'7')).count();
        if octal_digits > 1 || self.rest.starts_with('0') {
            return Ok(format!(r"\{:0>3}", self.take(octal_digits)));
        }

        match self.take(1) {
            "" => Err("trailing backslash"),
            "x" => Ok(format!(r"\x{}", self.argument(2))),
            control @ ("a" | "f" | "n" | "r" | "t" | "v") => Ok(format!(r"\{control}")),
            other if other.as_bytes()[0].is_ascii_alphanumeric() => Err("invalid escape sequence"),
            sign => Ok(quote(sign)),
        }
    }
}

/// The text between the braces, if `text` begins with `{n}`, `{n,}` or `{n,m}`.
fn leading_counts(text: &str) -> Option<&str> {
    let inside = text.strip_prefix('{')?;
    let end = inside.find(|character| !matches!(character, '0'..='9' | ','))?;
    let (counts, after) = inside.split_at(end);

    let is_number = |digits: &str| {
        digits == "0" || !(digits.is_empty() || digits.starts_with('0') || digits.contains(','))
    };
    let (min, max) = counts.split_once(',').unwrap_or((counts, ""));
    let is_count = after.starts_with('}') && is_number(min) && (max.is_empty() || is_number(max));
    is_count.then_some(counts)
}
