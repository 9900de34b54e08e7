//! Functions on strings; some also take bytes. Positions and lengths count Unicode characters.

use std::ops::Range;

use memchr::memmem;

use super::bytes::hex;
use super::call::Call;
use super::search::nth_occurrence;
use crate::eval::{Args, Kernel, Outcome, kernel};
use crate::value::check_size;
use crate::{EvalError, SqlType, Value};

catalogue! { "STRING":
    CHR ["(INT) -> STRING", "(STRING) -> STRING"]
        "The character with a code point, or with UTF-16 escapes."
        Strict(chr);

    CONCAT ["(STRING...) -> STRING", "(BYTES...) -> BYTES"]
        "Joins the arguments that are not NULL."
        PrepareNullable(|call| Ok(concat(call, 0)));

    CONCAT_WS ["(STRING, STRING, STRING...) -> STRING", "(BYTES, BYTES, BYTES...) -> BYTES"]
        "Joins the further arguments that are not NULL, with the first between them."
        PrepareNullable(|call| Ok(concat(call, 1)));

    ELT ["(INT, STRING...) -> STRING"]
        "The nth of the further arguments."
        Nullable(elt);

    FIELD ["(STRING, STRING...) -> INT"]
        "The place of the first argument among the further ones, or 0."
        Nullable(field);

    INITCAP ["(STRING) -> STRING"]
        "Each word with a capital first letter and the rest in lower case."
        Strict(initcap);

    INSTR ["(STRING, STRING, INT?, INT?) -> INT"]
        "The position of the nth occurrence from a start, or 0; a negative start searches \
         backwards."
        Nullable(instr);

    LCASE ["(STRING) -> STRING"]
        "The text in lower case."
        Strict(|args| Ok(args.text(0).to_lowercase().into()));

    LEN ["(STRING) -> INT", "(BYTES) -> INT"]
        "The number of characters or bytes."
        Strict(|args| Ok(Value::Int(length(args.get(0)) as i32)));

    LPAD ["(STRING, INT, STRING) -> STRING", "(BYTES, INT, BYTES) -> BYTES"]
        "Pads on the left, or cuts, to a length."
        Strict(|args| pad(args, Side::Left));

    MASK ["(STRING) -> STRING", "(STRING, STRING, STRING, STRING, STRING) -> STRING"]
        "Replaces capitals, small letters, digits and the rest by X, x, n and -, or by the given \
         characters."
        Nullable(|args| mask(args, 1, |all, _| 0..all));

    MASK_KEEP_LEFT [
        "(STRING, INT) -> STRING",
        "(STRING, INT, STRING, STRING, STRING, STRING) -> STRING"
    ]
        "Masks all but the first n characters."
        Nullable(|args| mask(args, 2, |all, n| n..all));

    MASK_KEEP_RIGHT [
        "(STRING, INT) -> STRING",
        "(STRING, INT, STRING, STRING, STRING, STRING) -> STRING"
    ]
        "Masks all but the last n characters."
        Nullable(|args| mask(args, 2, |all, n| 0..all - n));

    MASK_LEFT ["(STRING, INT) -> STRING", "(STRING, INT, STRING, STRING, STRING, STRING) -> STRING"]
        "Masks the first n characters."
        Nullable(|args| mask(args, 2, |_, n| 0..n));

    MASK_RIGHT [
        "(STRING, INT) -> STRING",
        "(STRING, INT, STRING, STRING, STRING, STRING) -> STRING"
    ]
        "Masks the last n characters."
        Nullable(|args| mask(args, 2, |all, n| all - n..all));

    MD5 ["(STRING) -> STRING"]
        "The MD5 hash, in hexadecimal."
        Strict(|args| Ok(hex(&md5::compute(args.bytes(0)).0).into()));

    REPLACE ["(STRING, STRING, STRING) -> STRING"]
        "Replaces every occurrence of the second argument by the third."
        Strict(replace);

    RPAD ["(STRING, INT, STRING) -> STRING", "(BYTES, INT, BYTES) -> BYTES"]
        "Pads on the right, or cuts, to a length."
        Strict(|args| pad(args, Side::Right));

    SPLIT ["(STRING, STRING) -> ARRAY<STRING>", "(BYTES, BYTES) -> ARRAY<BYTES>"]
        "The parts between the delimiters; an empty delimiter gives each character."
        Strict(split);

    SPLIT_TO_MAP ["(STRING, STRING, STRING) -> MAP<STRING, STRING>"]
        "Splits into entries at the first delimiter, and into key and value at the second."
        Strict(split_to_map);

    SUBSTRING ["(STRING, INT, INT?) -> STRING", "(BYTES, INT, INT?) -> BYTES"]
        "The part from a position, with a length; a negative position counts from the end."
        Strict(substring);

    TRIM ["(STRING) -> STRING"]
        "The text without spaces and control characters at its ends."
        Strict(|args| Ok(args.text(0).trim_matches(|character| character <= ' ').into()));

    UCASE ["(STRING) -> STRING"]
        "The text in upper case."
        Strict(|args| Ok(args.text(0).to_uppercase().into()));

    UUID ["(BYTES?) -> STRING"]
        "A random UUID, or the UUID in 16 bytes."
        Volatile(uuid);
}

/// Collects the parts of a split, and stops when they outgrow the limit.
pub(super) fn bounded_array(parts: impl Iterator<Item = Value>) -> Outcome {
    let mut size = 0;
    let mut elements = Vec::new();
    for part in parts {
        size += part.size();
        check_size(size)?;
        elements.push(part);
    }
    Ok(Value::Array(elements.into()))
}

fn length(value: &Value) -> usize {
    match value {
        Value::Bytes(bytes) => bytes.len(),
        _ => value.as_str().map_or(0, |text| text.chars().count()),
    }
}

/// The byte at which a character starts, or the end.
fn byte_index(text: &str, characters: usize) -> usize {
    text.char_indices()
        .nth(characters)
        .map_or(text.len(), |(index, _)| index)
}

fn chr(args: &Args<'_>) -> Outcome {
    let text = match args.get(0) {
        Value::String(escapes) => from_escapes(escapes),
        _ => u32::try_from(args.int(0))
            .ok()
            .and_then(char::from_u32)
            .map(String::from),
    };
    Ok(text.into())
}

/// The text of UTF-16 escapes, each with four digits.
fn from_escapes(escapes: &str) -> Option<String> {
    let mut units = Vec::new();
    for digits in escapes.strip_prefix("\\u")?.split("\\u") {
        if digits.len() != 4 {
            return None;
        }
        units.push(u16::from_str_radix(digits, 16).ok()?);
    }
    String::from_utf16(&units).ok()
}

/// Joins the arguments from `first` on; one before them is the separator.
fn concat(call: &Call, first: usize) -> Kernel {
    let is_text = call.result == SqlType::String;
    let has_separator = first == 1;
    kernel(move |args| {
        if has_separator && args.get(0).is_null() {
            return Ok(Value::Null);
        }

        let present = (first..args.len()).filter(|index| !args.get(*index).is_null());
        let separator = if has_separator { args.bytes(0) } else { &[] };
        let sizes = present
            .clone()
            .map(|index| args.bytes(index).len() + separator.len());
        check_size(sizes.sum())?;

        if is_text {
            let parts = Vec::from_iter(present.map(|index| args.text(index)));
            let separator = if has_separator { args.text(0) } else { "" };
            Ok(parts.join(separator).into())
        } else {
            let parts = Vec::from_iter(present.map(|index| args.bytes(index)));
            Ok(Value::Bytes(parts.join(separator).into()))
        }
    })
}

fn field(args: &Args<'_>) -> Outcome {
    let index = args
        .starting_at(1)
        .position(|other| other == args.get(0) && !other.is_null());
    Ok(index.map_or(0, |index| index as i32 + 1).into())
}

fn initcap(args: &Args<'_>) -> Outcome {
    let is_space = |character: char| character.is_ascii_whitespace() || character == '\u{b}';
    let mut out = String::new();
    let mut starts_word = true;

    // ksqlDB drops the spaces before the first word.
    let text = args.text(0).trim_start_matches(is_space).to_lowercase();
    for character in text.chars() {
        if starts_word {
            out.extend(character.to_uppercase())
        } else {
            out.push(character)
        }
        starts_word = is_space(character);
    }

    Ok(out.into())
}

fn instr(args: &Args<'_>) -> Outcome {
    let start = if args.len() > 2 { args.int(2) } else { 1 };
    let occurrence = if args.len() > 3 { args.int(3) } else { 1 };
    let text_length = length(args.get(0));
    let skipped = (start.unsigned_abs() as usize).saturating_sub(1);
    if args.starting_at(0).any(Value::is_null)
        || start == 0
        || occurrence < 1
        || skipped >= text_length
    {
        return Ok(0.into());
    }

    // A search from the end is a search from the start in the reversed texts.
    let directed = |text: &str| {
        if start < 0 {
            text.chars().rev().collect()
        } else {
            text.to_owned()
        }
    };
    let text = directed(args.text(0));
    let wanted = directed(args.text(1));
    let start_byte = byte_index(&text, skipped);
    let found = nth_occurrence(
        &text.as_bytes()[start_byte..],
        wanted.as_bytes(),
        occurrence as usize - 1,
    );

    let Some(prefix) = found.and_then(|index| text.get(..start_byte + index)) else {
        return Ok(0.into());
    };
    let before = prefix.chars().count();
    let position = if start < 0 {
        text_length - before - length(args.get(1))
    } else {
        before
    };
    Ok((position as i32 + 1).into())
}

/// Where padding goes.
#[derive(Clone, Copy)]
enum Side {
    Left,
    Right,
}

fn padded<T: Clone>(
    value: Vec<T>,
    padding: impl Iterator<Item = T> + Clone,
    length: usize,
    side: Side,
) -> Vec<T> {
    let padding = Vec::from_iter(padding.cycle().take(length.saturating_sub(value.len())));
    let mut joined = match side {
        Side::Left => [padding, value].concat(),
        Side::Right => [value, padding].concat(),
    };
    joined.truncate(length);
    joined
}

fn pad(args: &Args<'_>, side: Side) -> Outcome {
    let Ok(length) = usize::try_from(args.int(1)) else {
        return Ok(Value::Null);
    };
    if args.bytes(2).is_empty() {
        return Ok(Value::Null);
    }
    args.work.check_room(length)?;

    if let Value::Bytes(bytes) = args.get(0) {
        let bytes = padded(bytes.to_vec(), args.bytes(2).iter().copied(), length, side);
        return Ok(Value::Bytes(bytes.into()));
    }
    let characters = padded(
        args.text(0).chars().collect(),
        args.text(2).chars(),
        length,
        side,
    );
    Ok(String::from_iter(characters).into())
}

/// The masks start at the argument `first`; `range` gets the length of the text and the count in
/// the call.
fn mask(args: &Args<'_>, first: usize, range: fn(usize, usize) -> Range<usize>) -> Outcome {
    if args.starting_at(0).take(first).any(Value::is_null) {
        return Ok(Value::Null);
    }

    let mut masks = ['X', 'x', 'n', '-'].map(Some);
    for (mask, given) in masks.iter_mut().zip(args.starting_at(first)) {
        let character = given.as_str().map(str::parse).transpose();
        *mask =
            character.map_err(|_| EvalError::new("A mask is one character, or NULL for none."))?;
    }

    let count = usize::try_from(args.int(1))
        .map_err(|_| EvalError::new("The number of characters is negative."))?;
    let text_length = length(args.get(0));
    let range = range(text_length, count.min(text_length));

    let [upper, lower, digit, other] = masks;
    let mut masked = String::with_capacity(text_length);
    for (index, character) in args.text(0).chars().enumerate() {
        let mask = if !range.contains(&index) {
            None
        } else if character.is_uppercase() {
            upper
        } else if character.is_lowercase() {
            lower
        } else if character.is_numeric() {
            digit
        } else {
            other
        };
        masked.push(mask.unwrap_or(character));
    }
    Ok(masked.into())
}

fn replace(args: &Args<'_>) -> Outcome {
    let text = args.text(0);
    let old = args.text(1);
    let new = args.text(2);
    if new.len() > old.len() {
        args.work
            .check_room(text.matches(old).count().saturating_mul(new.len()))?;
    }
    Ok(text.replace(old, new).into())
}

fn split(args: &Args<'_>) -> Outcome {
    let text = args.text(0);
    let delimiter = args.bytes(1);

    match args.get(0) {
        whole if args.bytes(0).is_empty() => Ok(Value::array([whole.clone()])),
        Value::Bytes(bytes) if delimiter.is_empty() => {
            bounded_array((0..bytes.len()).map(|index| bytes.slice(index..=index).into()))
        }
        Value::Bytes(bytes) => {
            let ends = memmem::find_iter(bytes, delimiter).chain([bytes.len()]);
            let mut start = 0;
            bounded_array(ends.map(|end| {
                let part = bytes.slice(start..end);
                start = end + delimiter.len();
                part.into()
            }))
        }
        _ if delimiter.is_empty() => {
            bounded_array(text.chars().map(|character| character.to_string().into()))
        }
        _ => bounded_array(text.split(args.text(1)).map(Value::from)),
    }
}

fn split_to_map(args: &Args<'_>) -> Outcome {
    let entry_delimiter = args.text(1);
    let key_delimiter = args.text(2);
    if entry_delimiter.is_empty() || key_delimiter.is_empty() || entry_delimiter == key_delimiter {
        return Ok(Value::Null);
    }

    let entries = args.text(0).split(entry_delimiter).filter_map(|entry| {
        let mut parts = entry.split(key_delimiter);
        Some((parts.next()?.into(), parts.next()?.into()))
    });
    Ok(Value::map(entries))
}

fn substring(args: &Args<'_>) -> Outcome {
    let total = length(args.get(0)) as i64;
    let position = args.int(1);
    let start = if position < 0 {
        total + position
    } else {
        position - 1
    };
    let start = start.clamp(0, total);
    let end = if args.len() == 3 {
        start + args.int(2)
    } else {
        total
    };
    let end = end.clamp(start, total) as usize;
    let start = start as usize;

    let text = args.text(0);
    Ok(match args.get(0) {
        Value::Bytes(bytes) => bytes.slice(start..end).into(),
        _ => text[byte_index(text, start)..byte_index(text, end)].into(),
    })
}

fn uuid(args: &Args<'_>) -> Outcome {
    let bits = match (args.len(), args.bytes(0).try_into()) {
        (0, _) => {
            // Version 4, variant 1.
            let high = args.env.random() & !0xf000 | 0x4000;
            let low = args.env.random() >> 2 | 1 << 63;
            u128::from(high) << 64 | u128::from(low)
        }
        (_, Ok(bytes)) => u128::from_be_bytes(bytes),
        _ => return Ok(Value::Null),
    };
    let digits = format!("{bits:032x}");
    Ok([0..8, 8..12, 12..16, 16..20, 20..32]
        .map(|range| &digits[range])
        .join("-")
        .into())
}

fn elt(args: &Args<'_>) -> Outcome {
    let place = args.int(0);
    if place < 1 {
        return Ok(Value::Null);
    }
    Ok(args.get(place as usize).clone())
}
