//! The phrases that sentences share.

use std::ops::Range;

use crate::facts::Record;

/// The most records that a sentence names one by one.
const NAMED_MAX: usize = 3;

/// `a`, `a and b`, or `a, b and c`.
pub(super) fn list<T: AsRef<str>>(items: impl IntoIterator<Item = T>) -> String {
    let items = Vec::from_iter(items);
    let words = Vec::from_iter(items.iter().map(T::as_ref));
    match words.split_last() {
        None => "none".to_owned(),
        Some((only, [])) => (*only).to_owned(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}

/// The word for one thing or for several.
pub(super) fn agree<'w>(count: usize, one: &'w str, several: &'w str) -> &'w str {
    if count == 1 { one } else { several }
}

/// `1 record` or `3 records`.
pub(super) fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", agree(number, "", "s"))
}

/// `offset 4`, or `offsets 4 to 7` with both ends.
pub(super) fn offsets(range: &Range<i64>) -> String {
    match range.end.saturating_sub(range.start) {
        ..=1 => format!("offset {}", range.start),
        2 => format!("offsets {} and {}", range.start, range.start + 1),
        _ => format!("offsets {} to {}", range.start, range.end - 1),
    }
}

/// The offsets from the first of `records` to the last.
pub(super) fn span(records: &[Record]) -> Range<i64> {
    match (records.first(), records.last()) {
        (Some(first), Some(last)) => first.offset..last.offset + 1,
        _ => 0..0,
    }
}

pub(super) fn name(record: &Record) -> &str {
    if record.name.is_empty() {
        "a record"
    } else {
        &record.name
    }
}

/// The names of a few records, or the number of many.
pub(super) fn names(records: &[Record]) -> String {
    match records {
        [only] => name(only).to_owned(),
        _ if records.iter().any(|record| record.name.is_empty()) => count(records.len(), "record"),
        [first, .., last] if records.len() > NAMED_MAX => {
            format!(
                "{} records ({} to {})",
                records.len(),
                first.name,
                last.name
            )
        }
        _ => list(records.iter().map(name)),
    }
}

/// The first words of `text`, in at most about `chars_max` characters.
pub(super) fn beginning(text: &str, chars_max: usize) -> String {
    let mut words = Vec::new();
    let mut length = 0;
    for word in text.split_whitespace() {
        length += word.chars().count() + 1;
        if length > chars_max {
            words.push("…");
            break;
        }
        words.push(word);
    }
    words.join(" ")
}

/// `1.204 s`.
pub(super) fn seconds(ns: u64) -> String {
    format!("{:.3} s", ns as f64 / 1e9)
}

/// `text` as the beginning of a sentence. The names of machines and records keep their spelling.
pub(super) fn capital(text: &str) -> String {
    let first_word = text.split(' ').next().unwrap_or_default();
    if !first_word.chars().all(|letter| letter.is_ascii_lowercase()) {
        return text.to_owned();
    }

    let mut text = text.to_owned();
    if let Some(initial) = text.get_mut(..1) {
        initial.make_ascii_uppercase();
    }
    text
}
