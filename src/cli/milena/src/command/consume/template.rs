//! The format strings of `milena consume --format`. The letters are kcat's, and rpk's where kcat
//! has no use for them.

use std::str::FromStr;

use milena_terminal::input::separator::Separator;

/// A parsed format string.
#[derive(Clone, Debug, PartialEq)]
pub struct Template(pub Vec<Piece>);

/// A part of a format string.
#[derive(Clone, Debug, PartialEq)]
pub enum Piece {
    Text(Vec<u8>),
    Topic,
    Partition,
    Offset,
    Milliseconds,
    Date,
    Key,
    KeyInHex,
    KeyLength,
    Value,
    ValueInHex,
    ValueLength,
    Headers,
}

const FIELDS: &str = "%t, %p, %o, %T, %d, %k, %K, %v, %V and %h, and %% for a percent sign";

impl Template {
    /// One line for each record: the value, after the key if there is a separator.
    pub fn lines(key_separator: Option<&Separator>) -> Template {
        let mut pieces = Vec::new();
        if let Some(separator) = key_separator {
            pieces.push(Piece::Key);
            pieces.push(Piece::Text(separator.bytes().to_vec()));
        }
        pieces.push(Piece::Value);
        pieces.push(Piece::Text(b"\n".to_vec()));
        Template(pieces)
    }
}

impl FromStr for Template {
    type Err = String;

    fn from_str(format: &str) -> Result<Template, String> {
        if !format.contains('%') {
            return Err(format!(
                "it names no field of a record; use --json, or {FIELDS}"
            ));
        }

        let mut pieces = Vec::new();
        let mut rest = format;
        while let Some((before, after)) = rest.split_once('%') {
            pieces.push(text(before));
            let (piece, after) = field(after)?;
            pieces.push(piece);
            rest = after;
        }
        pieces.push(text(rest));

        pieces.retain(|piece| *piece != Piece::Text(Vec::new()));
        Ok(Template(pieces))
    }
}

fn text(escaped: &str) -> Piece {
    let Ok(text) = escaped.parse::<Separator>();
    Piece::Text(text.bytes().to_vec())
}

/// Reads what follows a percent sign, and returns the rest too.
fn field(format: &str) -> Result<(Piece, &str), String> {
    let mut letters = format.chars();
    let piece = match letters.next() {
        Some('%') => return Ok((text("%"), letters.as_str())),
        Some('t') => Piece::Topic,
        Some('p') => Piece::Partition,
        Some('o') => Piece::Offset,
        Some('T') => Piece::Milliseconds,
        Some('d') => Piece::Date,
        Some('k') => Piece::Key,
        Some('K') => Piece::KeyLength,
        Some('v' | 's') => Piece::Value,
        Some('V' | 'S') => Piece::ValueLength,
        Some('h') => Piece::Headers,
        Some(other) => return Err(format!("%{other} is no field; there are {FIELDS}")),
        None => return Err(format!("it ends with %; there are {FIELDS}")),
    };

    let rest = letters.as_str();
    match (piece, rest.strip_prefix("{hex}")) {
        (Piece::Key, Some(rest)) => Ok((Piece::KeyInHex, rest)),
        (Piece::Value, Some(rest)) => Ok((Piece::ValueInHex, rest)),
        // The other modifiers of rpk must not be printed as if they were text.
        _ if rest.starts_with('{') => Err(
            r"only %k and %v take a modifier, which is {hex}; write \x7b for a brace".to_owned(),
        ),
        (piece, _) => Ok((piece, rest)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_and_escapes_are_parsed() {
        let Template(pieces) = r"%k{hex}é%%%s\n".parse().unwrap();
        let expected = [
            Piece::KeyInHex,
            Piece::Text("é".into()),
            Piece::Text("%".into()),
            Piece::Value,
            Piece::Text("\n".into()),
        ];
        assert_eq!(pieces, expected);

        for bad in ["", "json", "%v%", "%é", "%v{base64}", "%o{hex}"] {
            assert!(bad.parse::<Template>().is_err(), "{bad}");
        }
    }
}
