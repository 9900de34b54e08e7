//! Parser of Java's properties format: comments, continued lines, three separators, escapes. The
//! meaning of keys is not checked here.

use std::sync::Arc;

use crate::{ConfigError, Origin, Setting};

/// Parses the file `name` with the content `bytes`; the settings are in file order. A byte order
/// mark selects UTF-8 or UTF-16. Without one, each line is UTF-8 if it is valid UTF-8, else
/// Latin-1. Java reads all of them as Latin-1, which breaks non-ASCII values in UTF-8 files.
pub fn read_properties(bytes: &[u8], name: &str) -> Result<Vec<Setting>, ConfigError> {
    let text = decode(bytes);
    if let Some(zero) = text.find('\0') {
        let line = natural_lines(&text[..zero]).count();
        let reason = "the file contains a zero byte: save the file as UTF-8 text";
        return Err(ConfigError::Syntax {
            origin: Origin::File {
                name: name.into(),
                line,
            },
            reason,
        });
    }

    parse_properties(&text, name)
}

/// The text of a file, in the encodings of [`read_properties`].
pub(crate) fn decode(bytes: &[u8]) -> String {
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] => utf8_or_latin1(rest),
        _ => utf8_or_latin1(bytes),
    }
}

/// Invalid parts become replacement characters.
fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    let units: Vec<u16> = bytes
        .chunks(2)
        .map(|pair| unit([pair[0], pair.get(1).copied().unwrap_or(0)]))
        .collect();
    String::from_utf16_lossy(&units)
}

fn utf8_or_latin1(bytes: &[u8]) -> String {
    let mut text = String::new();
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        match std::str::from_utf8(line) {
            Ok(line) => text.push_str(line),
            Err(_) => text.extend(line.iter().map(|byte| char::from(*byte))),
        }
    }
    text
}

/// Parses `text`, the content of the file `name`. The settings are in file order.
pub fn parse_properties(text: &str, name: &str) -> Result<Vec<Setting>, ConfigError> {
    let name: Arc<str> = name.into();
    let mut settings = Vec::new();
    for (line, logical) in logical_lines(text) {
        let origin = Origin::File {
            name: name.clone(),
            line,
        };
        let syntax_error = |reason| ConfigError::Syntax {
            origin: origin.clone(),
            reason,
        };

        let (key, value) = split(&logical);
        settings.push(Setting {
            key: unescape(key).map_err(syntax_error)?,
            value: unescape(value).map_err(syntax_error)?,
            origin,
        });
    }

    Ok(settings)
}

/// Parses a `key=value` argument of the command line. There are no escapes, since the shell has its
/// own.
pub fn parse_set(text: &str) -> Result<Setting, ConfigError> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok(Setting {
            key: key.trim().to_owned(),
            value: value.trim().to_owned(),
            origin: Origin::CommandLine,
        }),
        _ => Err(ConfigError::Syntax {
            origin: Origin::CommandLine,
            reason: "expected key=value",
        }),
    }
}

/// The lines that are neither empty nor comments, each with its line number. A line that ends in a
/// backslash is joined to the next one.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let mut lines = Vec::new();
    let mut open: Option<(usize, String)> = None;
    for (index, line) in natural_lines(text).enumerate() {
        let line = line.trim_start_matches(is_blank);
        let (start, mut logical) = match open.take() {
            Some(continued) => continued,
            // comments are never continued
            None if line.is_empty() || line.starts_with(['#', '!']) => continue,
            None => (index + 1, String::new()),
        };

        let backslashes = line.bytes().rev().take_while(|byte| *byte == b'\\').count();
        if backslashes % 2 == 1 {
            logical.push_str(&line[..line.len() - 1]);
            open = Some((start, logical));
        } else {
            logical.push_str(line);
            lines.push((start, logical));
        }
    }

    lines.extend(open);
    lines
}

/// Splits at `\n`, `\r` and `\r\n`, like Java.
fn natural_lines(text: &str) -> impl Iterator<Item = &str> {
    text.split('\n')
        .flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'))
}

fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\x0c')
}

/// Key and value, still escaped. The key ends at the first `=`, `:` or blank that is not escaped.
/// One `=` or `:` after blanks belongs to the separator.
fn split(line: &str) -> (&str, &str) {
    let mut end = line.len();
    let mut is_escaped = false;
    for (index, character) in line.char_indices() {
        if !is_escaped && (character == '=' || character == ':' || is_blank(character)) {
            end = index;
            break;
        }
        is_escaped = !is_escaped && character == '\\';
    }

    let (key, rest) = line.split_at(end);
    let rest = rest.trim_start_matches(is_blank);
    let rest = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (key, rest.trim_start_matches(is_blank))
}

fn unescape(text: &str) -> Result<String, &'static str> {
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        let c = match c {
            '\\' => match chars.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\x0c',
                Some('u') => {
                    units.push(unicode(&mut chars)?);
                    continue;
                }
                Some(other) => other,
                None => break,
            },
            other => other,
        };
        units.extend_from_slice(c.encode_utf16(&mut [0; 2]));
    }

    String::from_utf16(&units).map_err(|_| "a \\u escape is an unpaired surrogate")
}

fn unicode(chars: &mut std::str::Chars<'_>) -> Result<u16, &'static str> {
    let mut unit = 0;
    for _ in 0..4 {
        let digit = chars
            .next()
            .and_then(|c| c.to_digit(16))
            .ok_or("\\u needs four hexadecimal digits")?;
        unit = unit << 4 | digit as u16;
    }

    Ok(unit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        let settings = parse_properties(text, "test").unwrap();
        settings
            .into_iter()
            .map(|setting| (setting.key, setting.value))
            .collect()
    }

    fn pair(key: &str, value: &str) -> (String, String) {
        (key.to_owned(), value.to_owned())
    }

    #[test]
    fn files_are_parsed_as_in_java() {
        let text = "# comment \\\n! another\n\n  a=1\nb : 2\nc 3\nd\ne=\n f\\ g\\=h = \
                    i\\tj\\\\\nlong = one,\\\n    \
                    two,\\\r\n\tthree\nu=\\u00e4\\uD83D\\uDE00\\z\r\nlast==x:y z  ";
        assert_eq!(
            pairs(text),
            [
                pair("a", "1"),
                pair("b", "2"),
                pair("c", "3"),
                pair("d", ""),
                pair("e", ""),
                pair("f g=h", "i\tj\\"),
                pair("long", "one,two,three"),
                pair("u", "ä😀z"),
                pair("last", "=x:y z  "),
            ]
        );
    }

    #[test]
    fn all_common_encodings_are_read() {
        let text = "# Größe\r\nlog.dirs=/data/größe\r\n";
        let utf16 = |unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
            std::iter::once('\u{feff}')
                .chain(text.chars())
                .flat_map(|c| unit(c as u16))
                .collect()
        };
        let latin1: Vec<u8> = text.chars().map(|c| c as u8).collect();
        let mixed = [
            &latin1[..latin1.len() / 3],
            &text.as_bytes()[text.len() / 3..],
        ]
        .concat();

        let marked = [b"\xef\xbb\xbf", text.as_bytes()].concat();
        for bytes in [
            text.as_bytes().to_vec(),
            latin1,
            mixed,
            marked,
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            let settings = read_properties(&bytes, "f").unwrap();
            let values: Vec<&str> = settings
                .iter()
                .map(|setting| setting.value.as_str())
                .collect();
            assert_eq!(values, ["/data/größe"], "{bytes:x?}");
        }

        let unmarked = &utf16(u16::to_le_bytes)[2..];
        let refused = read_properties(unmarked, "f").unwrap_err().to_string();
        assert_eq!(
            refused,
            "f line 1: the file contains a zero byte: save the file as UTF-8 text"
        );
    }

    #[test]
    fn a_continuation_is_never_a_comment_and_may_be_missing() {
        assert_eq!(
            pairs("a=1\\\n#2\nb=3\\"),
            [pair("a", "1#2"), pair("b", "3")]
        );
    }

    #[test]
    fn a_settings_line_number_is_that_of_its_first_line() {
        let settings = parse_properties("\n#\na=1\\\n2\n\nb=3", "server.properties").unwrap();
        let places: Vec<String> = settings
            .iter()
            .map(|setting| setting.origin.to_string())
            .collect();
        assert_eq!(
            places,
            ["server.properties line 3", "server.properties line 6"]
        );
    }

    #[test]
    fn invalid_escapes_are_reported_with_their_line() {
        let error = parse_properties("a=1\nb=\\u12", "f").unwrap_err();
        assert_eq!(
            error.to_string(),
            "f line 2: \\u needs four hexadecimal digits"
        );
        assert!(parse_properties("a=\\ud800", "f").is_err());
    }

    #[test]
    fn command_line_arguments_are_key_and_value() {
        let setting = parse_set("log.dirs = /a,/b").unwrap();
        assert_eq!(
            (setting.key.as_str(), setting.value.as_str()),
            ("log.dirs", "/a,/b")
        );
        assert_eq!(parse_set("a=b=c").unwrap().value, "b=c");
        assert_eq!(
            parse_set("nothing").unwrap_err().to_string(),
            "--set: expected key=value"
        );
    }

    proptest! {
        #[test]
        fn no_input_makes_the_parser_panic(text: String, bytes: Vec<u8>) {
            let _ = parse_properties(&text, "f");
            let _ = read_properties(&bytes, "f");
        }

        #[test]
        fn escaped_settings_are_parsed_back(key in "[a-z.]{1,20}", value in "\\PC{0,40}") {
            let escape = |text: &str| text.chars().fold(String::new(), |mut out, c| {
                if matches!(c, '\\' | ' ' | '=' | ':' | '#' | '!') { out.push('\\'); }
                out.push(c);
                out
            });
            let text = format!("{}={}\n", escape(&key), escape(&value));
            prop_assert_eq!(pairs(&text), [(key, value)]);
        }
    }
}
