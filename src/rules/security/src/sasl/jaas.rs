//! Parses JAAS text: the value of `sasl.jaas.config`, or a whole file with sections.
//!
//! It accepts what Java accepts, and also what text becomes on its way through shells, YAML and web
//! pages. An error names a position and never quotes the text, because any word may be part of a
//! password.

use std::collections::BTreeMap;
use std::fmt;

/// The longest text.
const MAX_BYTES: usize = 1 << 20;
const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];

/// Parsed JAAS text. `Debug` shows nothing of it.
#[derive(Clone, Default)]
pub struct Jaas {
    modules: Vec<Module>,
}

#[derive(Clone)]
pub(super) struct Module {
    /// `None` outside of sections.
    pub section: Option<std::sync::Arc<str>>,
    pub class: String,
    pub options: BTreeMap<String, String>,
}

/// Where settings come from.
#[derive(Clone, Copy)]
pub(super) enum Side<'a> {
    Client,
    Listener(&'a str),
}

impl Side<'_> {
    /// The sections of a JAAS file that this side reads. The first that exists counts.
    pub fn sections(self) -> Vec<String> {
        match self {
            Side::Client => vec!["KafkaClient".to_owned()],
            Side::Listener(name) => {
                vec![
                    format!("{}.KafkaServer", name.to_lowercase()),
                    "KafkaServer".to_owned(),
                ]
            }
        }
    }
}

/// The text is not JAAS.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{problem} at line {line}, column {column}")]
pub struct JaasError {
    problem: &'static str,
    line: usize,
    column: usize,
}

impl Jaas {
    /// Parses at most 1 MiB.
    pub fn parse(text: &str) -> Result<Jaas, JaasError> {
        let mut parser = Parser {
            whole: text,
            rest: text,
        };
        if text.len() > MAX_BYTES {
            return Err(parser.error("more than 1 MiB of text starts"));
        }

        parser.rest = unwrapped(text);
        let mut modules = Vec::new();
        let mut section = None;
        loop {
            parser.skip_blanks()?;
            if parser.rest.is_empty() {
                return match section {
                    None => Ok(Jaas { modules }),
                    Some(_) => Err(parser.error("expected `}`")),
                };
            }

            if parser.take(";") {
                continue;
            }
            if section.is_some() && parser.take("}") {
                section = None;
                continue;
            }

            let start = parser;
            let name = parser.word()?;
            parser.skip_blanks()?;
            if section.is_none() && !name.is_empty() && parser.take("{") {
                section = Some(name.into());
                continue;
            }
            if !parser.take_flag() && !name.ends_with("LoginModule") {
                return Err(
                    start.error("expected a login module and `required`, or NAME=\"VALUE\",")
                );
            }

            modules.push(Module {
                section: section.clone(),
                class: name,
                options: parser.options()?,
            });
        }
    }

    /// Whether a value refers to a Java system property, which Java would substitute in a file.
    /// Only the section of `listener` counts, or that of clients for `None`.
    pub fn has_placeholder(&self, listener: Option<&str>) -> bool {
        let side = listener.map_or(Side::Client, Side::Listener);
        let modules = self.clone().into_modules(&side.sections());

        let mut values = modules.iter().flat_map(|module| module.options.values());
        values.any(|value| match value.split_once("${") {
            Some((_, rest)) => rest.contains('}'),
            None => false,
        })
    }

    /// The modules outside of sections if there are any, or else those of the first of `sections`
    /// that exists.
    pub(super) fn into_modules(self, sections: &[String]) -> Vec<Module> {
        let named = sections.iter().map(|name| Some(name.as_str()));
        for section in std::iter::once(None).chain(named) {
            let is_in_section = |module: &Module| module.section.as_deref() == section;
            if self.modules.iter().any(is_in_section) {
                return self.modules.into_iter().filter(is_in_section).collect();
            }
        }
        Vec::new()
    }
}

impl fmt::Debug for Jaas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Jaas([hidden])")
    }
}

/// The text without a byte order mark, and without quotes around all of it, which a properties file
/// keeps.
fn unwrapped(text: &str) -> &str {
    let text = text.trim_start_matches('\u{feff}').trim();
    let inner = |quote: char| {
        text.strip_prefix(quote)?
            .trim_end_matches(';')
            .strip_suffix(quote)
    };
    inner('\'').or_else(|| inner('"')).unwrap_or(text)
}

/// The characters that close a value, for each character that opens one.
fn closing_quotes(opening: char) -> Option<&'static [char]> {
    match opening {
        '"' => Some(&['"']),
        '\'' => Some(&['\'']),
        '“' | '”' | '„' => Some(&['”', '“']),
        '‘' | '’' => Some(&['’', '‘']),
        _ => None,
    }
}

#[derive(Clone, Copy)]
struct Parser<'a> {
    whole: &'a str,
    /// A part of `whole`.
    rest: &'a str,
}

impl Parser<'_> {
    fn error(&self, problem: &'static str) -> JaasError {
        let position = self.rest.as_ptr().addr() - self.whole.as_ptr().addr();
        let before = &self.whole[..position];
        let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
        JaasError {
            problem,
            line: before.matches('\n').count() + 1,
            column,
        }
    }

    /// Skips `prefix` if the text continues with it. Returns whether it does.
    fn take(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(prefix) else {
            return false;
        };
        self.rest = rest;
        true
    }

    fn take_until(&mut self, is_end: impl Fn(char) -> bool) -> String {
        let end = self.rest.find(is_end).unwrap_or(self.rest.len());
        let (taken, rest) = self.rest.split_at(end);
        self.rest = rest;
        taken.to_owned()
    }

    fn next(&mut self) -> Option<char> {
        let mut chars = self.rest.chars();
        let next = chars.next();
        self.rest = chars.as_str();
        next
    }

    /// Skips white space, comments, and the backslashes that continued lines.
    fn skip_blanks(&mut self) -> Result<(), JaasError> {
        loop {
            self.rest = self.rest.trim_start();
            if self.take("//") || self.take("#") {
                self.take_until(|c| c == '\n');
            } else if let Some(comment) = self.rest.strip_prefix("/*") {
                let Some((_, rest)) = comment.split_once("*/") else {
                    return Err(self.error("a comment without an end starts"));
                };
                self.rest = rest;
            } else if self.rest.starts_with("\\\"") {
                // This backslash escapes a quote; see `quoted`.
                return Ok(());
            } else if !self.take("\\") {
                return Ok(());
            }
        }
    }

    /// Skips a control flag such as `required`, unless it is only the start of an option's name.
    fn take_flag(&mut self) -> bool {
        let mut ahead = *self;
        let word = ahead.take_until(|c| !c.is_ascii_alphabetic());
        let is_flag = FLAGS.iter().any(|flag| flag.eq_ignore_ascii_case(&word))
            && !ahead.rest.starts_with(['=', '_', '.']);
        if is_flag {
            *self = ahead;
        }
        is_flag
    }

    /// The options up to the first word that no `=` follows, so that the semicolon may be missing.
    fn options(&mut self) -> Result<BTreeMap<String, String>, JaasError> {
        let mut options = BTreeMap::new();
        loop {
            self.skip_blanks()?;
            let mut ahead = *self;
            let name = ahead.word()?;
            ahead.skip_blanks()?;
            if name.is_empty() || !ahead.take("=") {
                return Ok(options);
            }

            *self = ahead;
            self.rest = self.rest.trim_start_matches(char::is_whitespace);
            if self.rest.starts_with('\\') || self.rest.starts_with("/*") {
                self.skip_blanks()?;
            }

            options.insert(name, self.value()?);
        }
    }

    /// The value of an option, with or without quotes.
    fn value(&mut self) -> Result<String, JaasError> {
        let start = *self;
        if let Some(value) = self.quoted()? {
            return Ok(value);
        }

        let value = self.take_until(|c| c.is_whitespace() || matches!(c, ';' | '}' | '"' | '\\'));
        if value.is_empty() {
            return Err(start.error("expected a value"));
        }
        Ok(value)
    }

    /// The name of a section, class or option; empty if none starts here.
    fn word(&mut self) -> Result<String, JaasError> {
        let is_end =
            |c: char| c.is_whitespace() || matches!(c, '=' | ';' | '{' | '}' | '"' | '\\' | '/');
        Ok(self.quoted()?.unwrap_or_else(|| self.take_until(is_end)))
    }

    /// The text between quotes; `None` if no quotation starts here.
    fn quoted(&mut self) -> Result<Option<String>, JaasError> {
        let start = *self;
        let unclosed = || start.error("a quotation that does not end on its line starts");

        // These are quotes that were escaped for a shell or for JSON, and arrived like that.
        if let Some(rest) = self.rest.strip_prefix("\\\"") {
            let (value, rest) = rest
                .split_once("\\\"")
                .filter(|(value, _)| !value.contains('\n'))
                .ok_or_else(unclosed)?;
            self.rest = rest;
            return Ok(Some(value.to_owned()));
        }

        let Some(closing) = self.rest.chars().next().and_then(closing_quotes) else {
            return Ok(None);
        };

        self.next();
        let mut value = String::new();
        loop {
            match self.next() {
                None | Some('\n') => return Err(unclosed()),
                Some('\\') => value.push(self.escaped().ok_or_else(unclosed)?),
                Some(c) if closing.contains(&c) => return Ok(Some(value)),
                Some(c) => value.push(c),
            }
        }
    }

    /// The character after a backslash, as Java's `StreamTokenizer` reads it.
    fn escaped(&mut self) -> Option<char> {
        Some(match self.next()? {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            first @ '0'..='7' => {
                // An octal code has up to three digits, and is at most 0o377.
                let further_digits = if first <= '3' { 2 } else { 1 };
                let mut code = first.to_digit(8)?;
                for _ in 0..further_digits {
                    let Some(digit) = self.rest.chars().next().and_then(|c| c.to_digit(8)) else {
                        break;
                    };
                    code = code * 8 + digit;
                    self.next();
                }

                char::from_u32(code)?
            }
            other => other,
        })
    }
}
