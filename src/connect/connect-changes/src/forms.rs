//! The forms that settings choose for numbers, bytes and times.

use crate::tables::value::to_hex;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use milena_connect_api::{DATE, Schema, Type, Value};
use milena_text::date::iso::{format_date, push_time};

const DAY_MICROS: i64 = 86_400_000_000;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Decimals {
    Precise,
    Double,
    Text,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Binary {
    Bytes,
    Base64,
    Base64Url,
    Hex,
}

/// The form of a date, time or timestamp. Dates are days in all but `Iso`.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Unit {
    /// Milliseconds, as Connect's own logical types.
    Connect,
    Millis,
    Micros,
    Nanos,
    Iso,
}

impl Binary {
    pub fn schema(self) -> Schema {
        match self {
            Binary::Bytes => Schema::new(Type::Bytes),
            _ => Schema::new(Type::String),
        }
    }

    pub fn value(self, bytes: Vec<u8>) -> Value {
        match self {
            Binary::Bytes => Value::Bytes(bytes.into()),
            Binary::Base64 => Value::String(STANDARD.encode(bytes)),
            Binary::Base64Url => Value::String(URL_SAFE.encode(bytes)),
            Binary::Hex => Value::String(to_hex(&bytes).collect()),
        }
    }
}

impl Unit {
    pub fn date_schema(self) -> Schema {
        match self {
            Unit::Connect => Schema::logical(Type::Int32, DATE),
            Unit::Iso => Schema::logical(Type::String, "io.debezium.time.IsoDate"),
            _ => Schema::logical(Type::Int32, "io.debezium.time.Date"),
        }
    }

    pub fn time_schema(self) -> Schema {
        self.schema("Time", Type::Int32)
    }

    pub fn timestamp_schema(self) -> Schema {
        self.schema("Timestamp", Type::Int64)
    }

    /// The schema of `Time` or `Timestamp`, whose milliseconds have the type `millis`.
    fn schema(self, what: &str, millis: Type) -> Schema {
        let (kind, prefix) = match self {
            Unit::Connect => (millis, "org.apache.kafka.connect.data."),
            Unit::Millis => (millis, "io.debezium.time."),
            Unit::Micros => (Type::Int64, "io.debezium.time.Micro"),
            Unit::Nanos => (Type::Int64, "io.debezium.time.Nano"),
            Unit::Iso => (Type::String, "io.debezium.time.Iso"),
        };
        Schema::logical(kind, &format!("{prefix}{what}"))
    }

    /// From days since 1970. Here and below, `None` says that the form cannot hold the value.
    pub fn date(self, days: i64) -> Option<Value> {
        match self {
            Unit::Iso => Some(iso(Some(days), None, 0)),
            _ => days.try_into().ok().map(Value::Int32),
        }
    }

    /// Only microseconds and nanoseconds hold a time that is negative or longer than a day.
    pub fn time(self, micros: i64) -> Option<Value> {
        match self {
            Unit::Micros => Some(Value::Int64(micros)),
            Unit::Nanos => micros.checked_mul(1000).map(Value::Int64),
            _ if !(0..=DAY_MICROS).contains(&micros) => None,
            Unit::Connect | Unit::Millis => Some(Value::Int32((micros / 1000) as i32)),
            Unit::Iso => Some(iso(None, Some(micros % DAY_MICROS), 0)),
        }
    }

    /// From days since 1970 and microseconds of the day.
    pub fn timestamp(self, days: i64, micros: i64) -> Option<Value> {
        let total = i128::from(days) * i128::from(DAY_MICROS) + i128::from(micros);
        let number = match self {
            Unit::Connect | Unit::Millis => total.div_euclid(1000),
            Unit::Micros => total,
            Unit::Nanos => total * 1000,
            Unit::Iso => return Some(iso(Some(days), Some(micros), 0)),
        };
        number.try_into().ok().map(Value::Int64)
    }
}

/// ISO 8601 in UTC, with a date, a time or both.
pub fn iso(days: Option<i64>, micros: Option<i64>, places: usize) -> Value {
    let mut text = days.map_or_else(|| String::with_capacity(16), format_date);
    if let Some(micros) = micros {
        if days.is_some() {
            text.push('T');
        }
        push_time(&mut text, micros, places);
    }

    text.push('Z');
    Value::String(text)
}
