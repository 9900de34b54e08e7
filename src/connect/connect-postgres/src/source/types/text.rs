//! The text of binary values, bit strings, arrays and hstore.

use milena_connect_api::Value;
use serde_json::Value as Json;

pub fn from_hex(text: &str) -> Option<Vec<u8>> {
    let (pairs, []) = text.as_bytes().as_chunks::<2>() else {
        return None;
    };

    let digit = |byte: u8| char::from(byte).to_digit(16);
    pairs
        .iter()
        .map(|&[high, low]| Some((digit(high)? << 4 | digit(low)?) as u8))
        .collect()
}

/// The bits as a little-endian number, without the bytes that are zero at its end.
pub fn bits(text: &str) -> Value {
    let digits = text.trim_start_matches('0').as_bytes();
    let mut bytes = Vec::with_capacity(digits.len().div_ceil(8));
    for chunk in digits.rchunks(8) {
        let mut byte = 0;
        for &digit in chunk {
            byte = byte << 1 | u8::from(digit == b'1');
        }
        bytes.push(byte);
    }
    Value::Bytes(bytes.into())
}

/// Takes an item from the start of `rest`: in quotes, or up to a comma. The inner `None` is NULL.
fn item(rest: &mut &str) -> Option<Option<String>> {
    let Some(quoted) = rest.strip_prefix('"') else {
        let (item, after) = rest.split_at(rest.find(',').unwrap_or(rest.len()));
        *rest = after;
        return match item {
            "" => None,
            // The array has another dimension.
            _ if item.starts_with('{') => None,
            "NULL" => Some(None),
            _ => Some(Some(item.to_owned())),
        };
    };

    let mut item = String::new();
    let mut characters = quoted.chars();
    loop {
        match characters.next()? {
            '"' => break,
            '\\' => item.push(characters.next()?),
            other => item.push(other),
        }
    }

    *rest = characters.as_str();
    Some(Some(item))
}

/// The items of an array with one dimension.
pub fn items(text: &str) -> Option<Vec<Option<String>>> {
    // Bounds come first unless the array starts at 1.
    let mut rest = text.split_once('{')?.1.strip_suffix('}')?;
    let mut items = Vec::new();
    while !rest.is_empty() {
        items.push(item(&mut rest)?);
        rest = rest.strip_prefix(',').unwrap_or(rest);
    }
    Some(items)
}

/// The keys and values of an hstore.
pub fn pairs(mut rest: &str) -> Option<Vec<(String, Option<String>)>> {
    let mut pairs = Vec::new();
    while !rest.is_empty() {
        let key = item(&mut rest).flatten()?;
        rest = rest.strip_prefix("=>")?;
        pairs.push((key, item(&mut rest)?));
        rest = rest.strip_prefix(", ").unwrap_or(rest);
    }
    Some(pairs)
}

/// The keys are in the order of Java's HashMap, so that the JSON text equals Debezium's.
pub fn hstore(mut pairs: Vec<(String, Option<String>)>, is_map: bool) -> Value {
    let buckets = (pairs.len() * 4).div_ceil(3).next_power_of_two().max(16);
    pairs.sort_by_cached_key(|(key, _)| {
        let hash = key.encode_utf16().fold(0u32, |hash, unit| {
            hash.wrapping_mul(31).wrapping_add(unit.into())
        });
        (hash ^ hash >> 16) as usize % buckets
    });

    if is_map {
        let entries = pairs
            .into_iter()
            .map(|(key, value)| (Value::String(key), value.map_or(Value::Null, Value::String)));
        return Value::Map(entries.collect());
    }

    let members: Vec<String> = pairs
        .into_iter()
        .map(|(key, value)| format!("{}:{}", Json::from(key), Json::from(value)))
        .collect();
    Value::String(format!("{{{}}}", members.join(",")))
}
