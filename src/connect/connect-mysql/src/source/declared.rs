//! The types and defaults of columns, from the text that the catalog has for them. Pure.

use crate::connection::Value as Cell;
use crate::definition::Kind;

pub const EPOCH: Cell = Cell::Date(1970, 1, 1, 0, 0, 0, 0);

/// From a `COLUMN_TYPE` such as `decimal(10,2) unsigned`.
pub fn kind(declared: &str) -> Kind {
    let (name, rest) = declared.split_at(declared.find(['(', ' ']).unwrap_or(declared.len()));
    let sizes: Vec<u8> = rest
        .split(['(', ',', ')'])
        .filter_map(|size| size.parse().ok())
        .collect();
    let size = |index: usize| sizes.get(index).copied().unwrap_or(0);
    let integer = |bytes: usize| Kind::Integer {
        bytes,
        is_unsigned: rest.contains("unsigned"),
    };

    match name {
        "tinyint" => integer(1),
        "smallint" => integer(2),
        "mediumint" => integer(3),
        "int" => integer(4),
        "bigint" => integer(8),
        "float" if sizes.is_empty() => Kind::Float,
        "float" | "double" => Kind::Double,
        "decimal" => Kind::Decimal {
            precision: size(0),
            scale: size(1),
        },
        "bit" => Kind::Bits(size(0).into()),
        "year" => Kind::Year,
        "date" => Kind::Date,
        "time" => Kind::Time,
        "datetime" => Kind::DateTime {
            places: size(0).min(6).into(),
        },
        "timestamp" => Kind::Timestamp {
            places: size(0).min(6).into(),
        },
        "char" | "varchar" | "tinytext" | "text" | "mediumtext" | "longtext" => Kind::Text,
        "binary" | "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob" => Kind::Binary,
        "enum" => Kind::Enum(labels(rest)),
        "set" => Kind::Set(labels(rest)),
        "json" => Kind::Json,
        "point" => Kind::Point,
        "geometry" | "linestring" | "polygon" | "geomcollection" => Kind::Geometry,
        "multipoint" | "multilinestring" | "multipolygon" => Kind::Geometry,
        other => Kind::Unsupported(format!("the type {other}")),
    }
}

/// From a list such as `('a','it''s')`.
fn labels(list: &str) -> Vec<String> {
    let mut labels = Vec::new();
    let mut characters = list.chars().peekable();
    while characters.any(|c| c == '\'') {
        let mut label = String::new();
        while let Some(c) = characters.next() {
            match c {
                '\'' if characters.next_if_eq(&'\'').is_none() => break,
                '\\' => label.extend(characters.next().map(unescaped)),
                _ => label.push(c),
            }
        }
        labels.push(label);
    }
    labels
}

fn unescaped(letter: char) -> char {
    match letter {
        'n' => '\n',
        'r' => '\r',
        '0' => '\0',
        other => other,
    }
}

/// From a `COLUMN_DEFAULT` that is not NULL. Of the expressions only the current time counts, and
/// as in Debezium it stands as 1970.
pub fn default(declared: &str, text: &str, is_expression: bool) -> Option<Cell> {
    if is_expression {
        let is_now = text.starts_with("CURRENT_TIMESTAMP");
        return is_now.then_some(EPOCH);
    }

    let mut cell = value(&kind(declared), text)?;

    // The catalog leaves out the zeros that fill a BINARY.
    if let Some(size) = declared.strip_prefix("binary(")
        && let Cell::Bytes(bytes) = &mut cell
    {
        let length: u8 = size.trim_end_matches(')').parse().ok()?;
        bytes.resize(length.into(), 0);
    }
    Some(cell)
}

/// From the server's text for a value. Bits have binary digits, and bytes hexadecimal ones.
pub fn value(kind: &Kind, text: &str) -> Option<Cell> {
    match kind {
        Kind::Integer { .. } | Kind::Year => text
            .parse()
            .map(Cell::Int)
            .or(text.parse().map(Cell::UInt))
            .ok(),
        Kind::Float => text.parse().ok().map(Cell::Float),
        Kind::Double => text.parse().ok().map(Cell::Double),
        Kind::Bits(length) => {
            let bits = u64::from_str_radix(text.trim_matches(['b', '\'']), 2).ok()?;
            let unused = size_of::<u64>().checked_sub(length.div_ceil(8))?;
            Some(Cell::Bytes(bits.to_be_bytes()[unused..].to_vec()))
        }
        Kind::Date | Kind::DateTime { .. } | Kind::Timestamp { .. } => {
            let ([year, month, day, hour, minute, second], micros) = parts(text)?;
            Some(Cell::Date(
                year,
                month as u8,
                day as u8,
                hour as u8,
                minute as u8,
                second as u8,
                micros,
            ))
        }
        Kind::Time => {
            let ([hours, minutes, seconds], micros) = parts(text.trim_start_matches('-'))?;
            let is_negative = text.starts_with('-');
            let days = u32::from(hours / 24);
            Some(Cell::Time(
                is_negative,
                days,
                (hours % 24) as u8,
                minutes as u8,
                seconds as u8,
                micros,
            ))
        }
        Kind::Binary => {
            let pairs = text.trim_start_matches("0x").as_bytes().chunks(2);
            let bytes = pairs.map(|pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok());
            bytes.collect::<Option<_>>().map(Cell::Bytes)
        }
        _ => Some(Cell::from(text)),
    }
}

/// The numbers of a date or a time, with zeros for the missing ones, and its microseconds.
fn parts<const N: usize>(text: &str) -> Option<([u16; N], u32)> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let mut numbers = [0; N];
    for (number, digits) in numbers.iter_mut().zip(whole.split(['-', ' ', ':'])) {
        *number = digits.parse().ok()?;
    }
    Some((numbers, format!("{fraction:0<6}").parse().ok()?))
}
