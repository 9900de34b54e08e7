//! Records as rows for a spreadsheet. Pure.

use milena_text::csv::{has_any_separator, is_formula, push_field};
use milena_text::date::iso;
use milena_types::TopicPartition;

use crate::data::{Data, Decoded};

/// The first row.
pub const HEADING: &str = "topic,partition,offset,timestamp,key,value,headers";

/// The row of a record, without a line end. Null is an empty cell.
pub fn row(partition: &TopicPartition, decoded: &Decoded) -> String {
    let record = decoded.record;
    let timestamp = match record.timestamp.get() {
        ..0 => String::new(),
        millis => cell(&(iso::format_timestamp(millis) + "Z")),
    };

    let mut headers = Vec::new();
    for header in &record.headers {
        let name = String::from_utf8_lossy(&header.key);
        headers.push(match &header.value {
            Some(value) => format!("{name}={}", Data::plain(value).text()),
            None => name.into_owned(),
        });
    }

    let cells = [
        cell(partition.topic.as_str()),
        partition.partition.to_string(),
        record.offset.to_string(),
        timestamp,
        decoded.key.as_ref().map(data_cell).unwrap_or_default(),
        decoded.value.as_ref().map(data_cell).unwrap_or_default(),
        cell(&headers.join(",")),
    ];
    cells.join(",")
}

/// `text` as a cell. If a spreadsheet would run it as a formula, it gets a leading apostrophe.
pub fn cell(text: &str) -> String {
    let mark = if is_formula(text) { "'" } else { "" };

    // An empty cell without quotes stands for null.
    let needs_quotes = text.is_empty() || has_any_separator(text);
    let mut cell = String::new();
    push_field(&format!("{mark}{text}"), needs_quotes, &mut cell);
    cell
}

fn data_cell(data: &Data) -> String {
    let text = data.text();
    match data.text_with_dates() {
        Some(with_dates) => cell(&with_dates),
        // A negative number starts like a formula, but is none.
        None if text.starts_with('-') && text.parse().is_ok_and(f64::is_finite) => text.to_owned(),
        None => cell(text),
    }
}
