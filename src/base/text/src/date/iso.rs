//! Writes and reads dates, times and offsets in ISO 8601.

use super::calendar::{Calendar, DAY_MS};

const SECOND_MICROS: i64 = 1_000_000;

/// `2026-03-31`. As in Java, a year outside of 0 to 9999 has a sign.
pub fn format_date(days: i64) -> String {
    let mut text = String::with_capacity(32);
    let date @ (year, ..) = Calendar::Iso.date_of(days);
    match year {
        ..0 => text.push('-'),
        10_000.. => text.push('+'),
        _ => {}
    }

    push_date(&mut text, date);
    text
}

/// `2026-03-31T09:30:15.250`, in UTC.
pub fn format_timestamp(millis: i64) -> String {
    let mut text = format_date(millis.div_euclid(DAY_MS));
    text.push('T');
    push_time(&mut text, millis.rem_euclid(DAY_MS) * 1000, 3);
    text
}

/// `+02:00`, with the seconds only if there are any.
pub fn format_offset(millis: i64) -> String {
    let sign = if millis < 0 { '-' } else { '+' };
    format!("{sign}{}", format_short_time(millis.abs()))
}

/// `09:30:15`, without milliseconds, and without the seconds if they are zero.
pub fn format_short_time(millis: i64) -> String {
    let hour = millis / 3_600_000;
    let minute = millis / 60_000 % 60;
    let second = millis / 1000 % 60;
    if second == 0 {
        format!("{hour:02}:{minute:02}")
    } else {
        format!("{hour:02}:{minute:02}:{second:02}")
    }
}

/// Appends `YYYY-MM-DD`, without the sign of the year.
pub fn push_date(out: &mut String, (year, month, day): (i64, i64, i64)) {
    push_digits(out, year.abs(), 4);
    for part in [month, day] {
        out.push('-');
        push_digits(out, part, 2);
    }
}

/// Appends `HH:MM:SS` and 1 to 6 decimal `places`; for 0, as many as are needed.
pub fn push_time(out: &mut String, micros: i64, places: usize) {
    let seconds = micros / SECOND_MICROS;
    push_digits(out, seconds / 3600, 2);
    for part in [seconds / 60 % 60, seconds % 60] {
        out.push(':');
        push_digits(out, part, 2);
    }

    out.push('.');
    push_digits(out, micros % SECOND_MICROS, 6);
    let length = match places {
        0 => out.trim_end_matches('0').trim_end_matches('.').len(),
        _ => out.len() - 6 + places.min(6),
    };
    out.truncate(length);
}

/// Appends `number`, which is not negative, with at least `width` digits. It is much faster than
/// `write!`.
pub fn push_digits(out: &mut String, mut number: i64, width: usize) {
    let mut digits = [b'0'; 20];
    let mut start = digits.len();
    while number > 0 {
        start -= 1;
        digits[start] += (number % 10) as u8;
        number /= 10;
    }

    let start = start.min(digits.len() - width);
    out.extend(digits[start..].iter().map(|&digit| char::from(digit)));
}

/// A number of exactly `width` digits that is below `limit`.
pub fn parse_digits(text: &str, width: usize, limit: i64) -> Option<i64> {
    if text.len() != width || !text.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    text.parse().ok().filter(|number| *number < limit)
}

/// The days of `2026`, `2026-03` or `2026-03-31`.
pub fn parse_date(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, '-');
    let year = parse_digits(parts.next()?, 4, 10_000)?;
    let month = parse_digits(parts.next().unwrap_or("01"), 2, 13)?;
    let last_day = Calendar::Iso.month_length(year, month);
    let day = parse_digits(parts.next().unwrap_or("01"), 2, last_day + 1)?;
    (month > 0 && day > 0).then(|| Calendar::Iso.days_of(year, month, day))
}

/// The milliseconds of `09`, `09:30`, `09:30:15` or `09:30:15.25`.
pub fn parse_time(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let has_seconds = whole.len() == "09:30:15".len();
    if fraction.len() > 9 || (text.contains('.') && !has_seconds) {
        return None;
    }

    let mut parts = whole.splitn(3, ':');
    let hours = parse_digits(parts.next().unwrap_or("00"), 2, 24)?;
    let minutes = parse_digits(parts.next().unwrap_or("00"), 2, 60)?;
    let seconds = parse_digits(parts.next().unwrap_or("00"), 2, 60)?;
    let nanos = parse_digits(&format!("{fraction:0<9}"), 9, i64::MAX)?;
    Some((hours * 3600 + minutes * 60 + seconds) * 1000 + nanos / 1_000_000)
}

/// The milliseconds of `Z`, `+2`, `+02`, `+0230`, `-02:30` or `+02:30:15`.
pub fn parse_offset(text: &str) -> Option<i64> {
    let (sign, digits) = match text.split_at_checked(1)? {
        ("Z" | "z", "") => return Some(0),
        ("+", digits) => (1, digits),
        ("-", digits) => (-1, digits),
        _ => return None,
    };
    let digits = if digits.len() == 1 {
        format!("0{digits}")
    } else {
        digits.replace(':', "")
    };
    if !matches!(digits.len(), 2 | 4 | 6) {
        return None;
    }

    // Java's offsets end at 18:00:00.
    let hhmmss = parse_digits(&format!("{digits:0<6}"), 6, 180_001)?;
    let hours = hhmmss / 10_000;
    let minutes = hhmmss / 100 % 100;
    let seconds = hhmmss % 100;
    if minutes >= 60 || seconds >= 60 {
        return None;
    }

    Some(sign * 1000 * (hours * 3600 + minutes * 60 + seconds))
}

/// The milliseconds since 1970 of a text such as `2026-03`, `2026-03-31 09:30` or
/// `2026-03-31T09:30:15.250+02:00`.
///
/// Missing parts are the first of their kind; the zone is UTC unless the text has an offset.
pub fn parse_timestamp(text: &str) -> Option<i64> {
    let text = text.trim();
    let (date, time) = text.split_once(['T', ' ']).unwrap_or((text, ""));
    let offset_start = time.find(['+', '-', 'Z']).unwrap_or(time.len());
    let (time, offset) = time.split_at(offset_start);

    let offset = if offset.is_empty() {
        0
    } else {
        parse_offset(offset)?
    };
    let time = if time.is_empty() {
        0
    } else {
        parse_time(time.trim_end())?
    };
    Some(parse_date(date)? * DAY_MS + time - offset)
}
