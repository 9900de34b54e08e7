//! Avro's dates and times. In JSON they are plain numbers, and only the schema knows their unit.

use std::borrow::Cow;

use milena_schema::{Decoded, Form, Schema};
use milena_sql_core::Value;
use milena_text::date::{DAY_MS, iso};

/// Avro data, which is decoded a second time if someone asks for its dates.
pub(crate) struct AvroData<'a> {
    pub schema: Schema,
    pub payload: Cow<'a, [u8]>,
}

/// A number in JSON that stands for a date or a time.
pub(crate) struct Time {
    /// Where its digits are.
    pub digits: std::ops::Range<usize>,
    /// For SQL, whose times end at milliseconds.
    pub value: Value,
    /// With all its digits.
    text: String,
}

impl AvroData<'_> {
    /// The JSON as SQL reads it, and the times in it, in order.
    pub fn columns(&self) -> Option<(String, Vec<Time>)> {
        let decoded = self.schema.decode_as(&self.payload, Form::Columns).ok()?;
        let times = (0..decoded.times.len()).filter_map(|index| time(&decoded, index));
        let times = Vec::from_iter(times);
        Some((decoded.json, times))
    }

    pub fn with_dates(&self) -> Option<String> {
        // A search asks this of every record, and most schemas have no times.
        let schema = self.schema.text();
        if !schema.contains("logicalType") && !schema.contains("io.debezium.time") {
            return None;
        }

        let (json, times) = self.columns().filter(|(_, times)| !times.is_empty())?;
        let mut text = String::new();
        let mut copied = 0;
        for time in times {
            text.extend([&json[copied..time.digits.start], "\"", &time.text, "\""]);
            copied = time.digits.end;
        }
        Some(text + &json[copied..])
    }
}

/// `None` if the number is out of range. It then stays a number.
fn time(decoded: &Decoded, index: usize) -> Option<Time> {
    let (start, unit) = decoded.times[index];
    let digits = decoded.json[start..].split([',', ']', '}']).next()?;
    let count: i64 = digits.parse().ok()?;
    let millis = unit.millis_of(count)?;

    let (value, mut text) = if unit.is_time_of_day {
        if !(0..DAY_MS).contains(&millis) {
            return None;
        }
        let mut text = String::new();
        iso::push_time(&mut text, millis * 1000, 3);
        (Value::Time(millis as i32), text)
    } else if unit.millis_of(1) == Some(DAY_MS) {
        (Value::Date(count.try_into().ok()?), iso::format_date(count))
    } else {
        // Without a zone, as in SQL: Avro's local timestamps have none.
        (Value::Timestamp(millis), iso::format_timestamp(millis))
    };

    if let Some(per_milli @ 2..) = unit.count_of(1) {
        let width = per_milli.ilog10() as usize;
        iso::push_digits(&mut text, count.rem_euclid(per_milli), width);
    }
    Some(Time {
        digits: start..start + digits.len(),
        value,
        text,
    })
}
