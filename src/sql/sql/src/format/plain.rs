//! The formats DELIMITED and KAFKA.

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use milena_sql_core::{SqlType, Value};

use super::json_read::Parsed;

/// The fields of the first line, as in RFC 4180.
pub fn split(text: &str, delimiter: char) -> Parsed<Vec<String>> {
    let (mut fields, mut field, mut rest) = (Vec::new(), String::new(), text.chars().peekable());
    while let Some(character) = rest.next() {
        match character {
            '"' if field.is_empty() => loop {
                match rest.next().ok_or("a quote is not closed")? {
                    '"' if rest.next_if_eq(&'"').is_none() => break,
                    quoted => field.push(quoted),
                }
            },
            '\n' | '\r' => break,
            _ if character == delimiter => fields.push(std::mem::take(&mut field)),
            _ => field.push(character),
        }
    }
    fields.push(field);
    Ok(fields)
}

pub fn join(values: &[Value], delimiter: char) -> String {
    let field = |value: &Value| match value {
        Value::Null => String::new(),
        Value::Bytes(bytes) => BASE64_STANDARD.encode(bytes),
        Value::Date(number) | Value::Time(number) => number.to_string(),
        Value::Timestamp(number) => number.to_string(),
        _ => value.to_string(),
    };
    // the rules of Commons CSV, since keys must have the bytes that ksqlDB gives them
    let quoted = |(index, value): (usize, &Value)| {
        let text = field(value);
        let is_odd = |first: char| first <= '#' || (index == 0 && !first.is_ascii_alphanumeric());
        let has_odd_start = text.chars().next().map_or(index == 0 && !value.is_null(), is_odd);
        match has_odd_start
            || text.contains([delimiter, '"', '\n', '\r'])
            || text.ends_with(|last| last <= ' ')
        {
            true => format!("\"{}\"", text.replace('"', "\"\"")),
            false => text,
        }
    };
    Vec::from_iter(values.iter().enumerate().map(quoted)).join(&delimiter.to_string())
}

pub fn is_kafka_type(ty: &SqlType) -> bool {
    use SqlType::{BigInt, Bytes, Double, Int, String, Timestamp};
    matches!(ty, Int | BigInt | Double | String | Bytes | Timestamp)
}

pub fn read_kafka(bytes: &[u8], ty: &SqlType) -> Parsed<Value> {
    let wrong = |_| format!("{} bytes are no {ty} in the format KAFKA", bytes.len());
    Ok(match ty {
        SqlType::Int => Value::Int(i32::from_be_bytes(bytes.try_into().map_err(wrong)?)),
        SqlType::BigInt => Value::BigInt(i64::from_be_bytes(bytes.try_into().map_err(wrong)?)),
        SqlType::Timestamp => Value::Timestamp(i64::from_be_bytes(bytes.try_into().map_err(wrong)?)),
        SqlType::Double => Value::Double(f64::from_be_bytes(bytes.try_into().map_err(wrong)?)),
        SqlType::Bytes => Value::Bytes(Bytes::copy_from_slice(bytes)),
        _ => Value::string(String::from_utf8_lossy(bytes)),
    })
}

pub fn write_kafka(value: &Value) -> Vec<u8> {
    match value {
        Value::Int(number) => number.to_be_bytes().to_vec(),
        Value::BigInt(number) | Value::Timestamp(number) => number.to_be_bytes().to_vec(),
        Value::Double(number) => number.to_be_bytes().to_vec(),
        Value::Bytes(bytes) => bytes.to_vec(),
        _ => value.to_string().into_bytes(),
    }
}
