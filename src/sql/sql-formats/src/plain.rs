//! The formats DELIMITED and KAFKA.

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use milena_sql_core::{SqlType, Value};
use milena_text::csv::{self, Spaces};

use crate::json_read::Parsed;

/// The fields of the first line, as in RFC 4180.
pub fn split(text: &str, delimiter: char) -> Parsed<Vec<String>> {
    let row = csv::first_row(text, delimiter, Spaces::Keep);
    if row.has_open_quote {
        Err("a quote is not closed".into())
    } else {
        Ok(row.fields)
    }
}

pub fn join(values: &[Value], delimiter: char) -> String {
    let field = |value: &Value| match value {
        Value::Null => String::new(),
        Value::Bytes(bytes) => BASE64_STANDARD.encode(bytes),
        Value::Date(number) | Value::Time(number) => number.to_string(),
        Value::Timestamp(number) => number.to_string(),
        _ => value.to_string(),
    };

    let mut line = String::new();
    for (index, value) in values.iter().enumerate() {
        if index > 0 {
            line.push(delimiter);
        }

        // Keys must have the bytes that ksqlDB gives them, and it writes with Commons CSV.
        let text = field(value);
        let needs_quotes =
            !value.is_null() && csv::commons_csv_quotes(&text, delimiter, index == 0);
        csv::push_field(&text, needs_quotes, &mut line);
    }
    line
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
        SqlType::Timestamp => {
            Value::Timestamp(i64::from_be_bytes(bytes.try_into().map_err(wrong)?))
        }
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
