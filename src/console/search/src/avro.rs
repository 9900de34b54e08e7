//! Shows Avro's dates and times. In JSON they are plain numbers, and only the schema knows their unit.

use milena_schema::avro::TimeType;
use milena_schema::{Form, Format, Schema};
use milena_text::date::{DAY_MS, iso};

/// The JSON of `payload` with its times in ISO 8601, if it has any.
pub(crate) fn with_dates(schema: &Schema, payload: &[u8]) -> Option<String> {
    // A search asks this of every record, and most schemas have no times.
    let may_have_times = ["logicalType", "io.debezium.time"]
        .iter()
        .any(|word| schema.text().contains(word));
    if schema.format() != Format::Avro || !may_have_times {
        return None;
    }

    let decoded = schema.decode_as(payload, Form::Columns).ok()?;
    let json = &decoded.json;
    let mut text = String::new();
    let mut copied = 0;
    for &(start, unit) in &decoded.times {
        let digits = json[start..].split([',', ']', '}']).next()?;
        if let Some(time) = time(digits, unit) {
            text.extend([&json[copied..start], "\"", &time, "\""]);
            copied = start + digits.len();
        }
    }
    (copied > 0).then(|| text + &json[copied..])
}

/// `None` if the number is out of range. It then stays a number.
fn time(digits: &str, unit: TimeType) -> Option<String> {
    let count: i64 = digits.parse().ok()?;
    let millis = unit.millis_of(count)?;

    let mut text = if unit.is_time_of_day {
        if !(0..DAY_MS).contains(&millis) {
            return None;
        }
        let mut text = String::new();
        iso::push_time(&mut text, millis * 1000, 3);
        text
    } else if unit.millis_of(1) == Some(DAY_MS) {
        iso::format_date(i32::try_from(count).ok()?.into())
    } else {
        // Without a zone, as in SQL: Avro's local timestamps have none.
        iso::format_timestamp(millis)
    };

    if let Some(per_milli @ 2..) = unit.count_of(1) {
        let width = per_milli.ilog10() as usize;
        iso::push_digits(&mut text, count.rem_euclid(per_milli), width);
    }
    Some(text)
}
