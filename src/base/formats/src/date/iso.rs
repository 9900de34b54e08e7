//! Dates and times in ISO 8601, as casts and literals use them.

use super::DAY;
use super::calendar::{date_of, days_of, month_length};
use super::zone::parse_offset;

pub(crate) fn format_date(days: i64) -> String {
    let (year, month, day) = date_of(days);
    let sign = match year {
        ..0 => "-",
        10_000.. => "+",
        _ => "",
    };
    format!("{sign}{:04}-{month:02}-{day:02}", year.abs())
}

/// As in ksqlDB, without milliseconds, and without seconds if they are zero.
pub(crate) fn format_time(millis: i32) -> String {
    match (millis / 3_600_000, millis / 60_000 % 60, millis / 1000 % 60) {
        (hour, minute, 0) => format!("{hour:02}:{minute:02}"),
        (hour, minute, second) => format!("{hour:02}:{minute:02}:{second:02}"),
    }
}

pub(crate) fn format_timestamp(millis: i64) -> String {
    let (date, time) = (format_date(millis.div_euclid(DAY)), millis.rem_euclid(DAY));
    format!(
        "{date}T{:02}:{:02}:{:02}.{:03}",
        time / 3_600_000,
        time / 60_000 % 60,
        time / 1000 % 60,
        time % 1000
    )
}

/// A number of exactly `width` digits that is below `limit`.
pub(super) fn fixed(text: &str, width: usize, limit: i64) -> Option<i64> {
    let is_plain = text.len() == width && text.bytes().all(|digit| digit.is_ascii_digit());
    text.parse().ok().filter(|number| is_plain && *number < limit)
}

/// The days of `2026`, `2026-03` or `2026-03-31`.
pub(crate) fn parse_date(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, '-');
    let year = fixed(parts.next()?, 4, 10_000)?;
    let month = parts.next().map_or(Some(1), |month| fixed(month, 2, 13))?;
    let day = parts.next().map_or(Some(1), |day| fixed(day, 2, month_length(year, month) + 1))?;
    (month > 0 && day > 0).then(|| days_of(year, month, day))
}

/// The milliseconds of `09`, `09:30`, `09:30:15` or `09:30:15.25`.
pub(crate) fn parse_time(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if fraction.len() > 9 || text.contains('.') && whole.len() != 8 {
        return None;
    }
    let mut parts = whole.splitn(3, ':');
    let mut next = |limit| parts.next().map_or(Some(0), |part| fixed(part, 2, limit));
    let seconds = next(24)? * 3600 + next(60)? * 60 + next(60)?;
    Some(seconds * 1000 + fixed(&format!("{fraction:0<9}"), 9, i64::MAX)? / 1_000_000)
}

/// The milliseconds since 1970 of a text such as `2026-03`, `2026-03-31 09:30` or `2026-03-31T09:30:15.250+02:00`.
///
/// Missing parts are the first of their kind; the zone is UTC unless the text has an offset.
pub fn time_literal(text: &str) -> Option<i64> {
    let (date, time) = text.trim().split_once(['T', ' ']).unwrap_or((text.trim(), ""));
    let (time, offset) = time.split_at(time.find(['+', '-', 'Z']).unwrap_or(time.len()));
    let offset = if offset.is_empty() { 0 } else { parse_offset(offset)? };
    let time = if time.is_empty() { 0 } else { parse_time(time.trim_end())? };
    Some(parse_date(date)? * DAY + time - offset)
}
