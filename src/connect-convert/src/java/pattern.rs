//! Java's regular expressions and replacements, on an engine that takes linear time. It has no look-around and no
//! back references; a pattern with those is refused.

use regex::{Captures, Regex};

#[derive(Clone)]
pub struct Pattern {
    whole: Regex,
    anywhere: Regex,
}

impl Pattern {
    pub fn new(java: &str) -> Result<Pattern, String> {
        let source = translated(java)?;
        let compile = |source: &str| {
            Regex::new(source).map_err(|error| {
                let text = error.to_string();
                format!("Invalid regex: {}", text.lines().last().unwrap_or("").trim_start_matches("error: "))
            })
        };
        Ok(Pattern { anywhere: compile(&source)?, whole: compile(&format!(r"\A(?:{source})\z"))? })
    }

    /// Whether it matches all of `text`.
    pub fn matches(&self, text: &str) -> bool {
        self.whole.is_match(text)
    }

    /// Java's `replaceFirst` if the pattern matches all of `text`. The first match may be shorter than that.
    pub fn replace(&self, text: &str, replacement: &Replacement) -> Option<String> {
        let replace = |groups: &Captures| -> String {
            let pieces = replacement.0.iter().map(|piece| match piece {
                Piece::Literal(literal) => literal,
                Piece::Group(number) => groups.get(*number).map_or("", |group| group.as_str()),
            });
            pieces.collect()
        };
        self.matches(text).then(|| self.anywhere.replace(text, replace).into_owned())
    }

    /// Parses `$1`, `${name}` and `\$`.
    pub fn replacement(&self, java: &str) -> Result<Replacement, String> {
        let (mut pieces, mut rest) = (Vec::new(), java.chars().peekable());
        let groups = self.anywhere.captures_len();
        while let Some(next) = rest.next() {
            pieces.push(match next {
                '\\' => Piece::Literal(rest.next().ok_or("The replacement ends with a backslash")?.into()),
                '$' if rest.next_if_eq(&'{').is_some() => {
                    let name: String = rest.by_ref().take_while(|next| *next != '}').collect();
                    let number = self.anywhere.capture_names().position(|group| group == Some(&name));
                    Piece::Group(number.ok_or_else(|| format!("No group with name {{{name}}}"))?)
                }
                '$' => {
                    let digit = |next: &char| next.to_digit(10).map(|digit| digit as usize);
                    let mut number = rest.next().as_ref().and_then(digit).ok_or("Illegal group reference")?;
                    // further digits belong to the number only while there is such a group
                    while let Some(longer) = rest.peek().and_then(digit).map(|digit| number * 10 + digit)
                        && longer < groups
                    {
                        (number, _) = (longer, rest.next());
                    }
                    Piece::Group(
                        Some(number).filter(|number| *number < groups).ok_or(format!("No group {number}"))?,
                    )
                }
                literal => Piece::Literal(literal.into()),
            });
        }
        Ok(Replacement(pieces))
    }
}

enum Piece {
    Literal(String),
    Group(usize),
}

pub struct Replacement(Vec<Piece>);

/// Rewrites what the two syntaxes spell differently.
fn translated(java: &str) -> Result<String, String> {
    const POSIX: [&str; 13] = [
        "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl",
        "XDigit", "Space",
    ];
    let (mut source, mut rest, mut classes) = (String::new(), java, 0_usize);
    while let Some(next) = rest.chars().next() {
        rest = &rest[next.len_utf8()..];
        match next {
            '[' => classes += 1,
            ']' => classes = classes.saturating_sub(1),
            // the other syntax reads this as a repeated repetition, which matches more
            '*' | '+' | '?' | '}' if classes == 0 && rest.starts_with('+') => {
                return Err("Invalid regex: possessive quantifiers are not supported".into());
            }
            _ => {}
        }
        let Some(escaped) = rest.chars().next().filter(|_| next == '\\') else {
            source.push(next);
            continue;
        };
        rest = &rest[escaped.len_utf8()..];
        match (escaped, rest.strip_prefix('{').and_then(|rest| rest.split_once('}'))) {
            ('Q', _) => {
                let (quoted, after) = rest.split_once(r"\E").unwrap_or((rest, ""));
                source += &regex::escape(quoted);
                rest = after;
            }
            ('p' | 'P' | 'x', Some((name, after))) => {
                source += &match (POSIX.contains(&name), escaped) {
                    (true, 'p') => format!("[[:{}:]]", name.to_ascii_lowercase()),
                    (true, _) => format!("[[:^{}:]]", name.to_ascii_lowercase()),
                    _ => format!("\\{escaped}{{{name}}}"),
                };
                rest = after;
            }
            ('Z', _) => source += r"\z",
            ('<' | '>', _) => source.push(escaped),
            _ => source.extend(['\\', escaped]),
        }
    }
    Ok(source)
}
