//! Points in time and durations as people and Kafka's tools write them.

use std::time::Duration;

use milena_types::Timestamp;

const SECOND_MS: i64 = 1_000;
const MINUTE_MS: i64 = 60 * SECOND_MS;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;

/// Parses `2026-11-05T14:30:00.000+01:00`. Everything after the day may be missing. Without a time zone, it
/// is UTC, as in Kafka's tools. `@` and a number are milliseconds since 1970.
pub fn parse_time(text: &str) -> Result<Timestamp, String> {
    let expected = || {
        format!(
            "`{text}` is not a time: expected 2026-11-05, 2026-11-05T14:30:00+01:00, or @milliseconds since \
             1970"
        )
    };
    if let Some(milliseconds) = text.strip_prefix('@') {
        return milliseconds.parse().ok().filter(|time| *time >= 0).map(Timestamp).ok_or_else(expected);
    }
    read_time(text.trim()).filter(|time| *time >= 0).map(Timestamp).ok_or_else(expected)
}

fn read_time(text: &str) -> Option<i64> {
    let (date, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, ""));
    let mut date = date.splitn(3, '-');
    let (year, month, day) = (digits(date.next()?, 4)?, digits(date.next()?, 2)?, digits(date.next()?, 2)?);
    let days = days_since_1970(year, month, day)?;
    if time.is_empty() {
        return text.len().eq(&"2026-11-05".len()).then_some(days * DAY_MS);
    }
    let (time, offset) = split_zone(time)?;
    let mut parts = time.splitn(3, ':');
    let (hour, minute) = (digits(parts.next()?, 2)?, digits(parts.next()?, 2)?);
    let (second, fraction) = parts.next().map_or(Some((0, 0)), read_seconds)?;
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    let of_day = hour * HOUR_MS + minute * MINUTE_MS + second * SECOND_MS + fraction;
    Some(days * DAY_MS + of_day - offset)
}

/// Separates the time zone, and returns its offset from UTC in milliseconds.
fn split_zone(time: &str) -> Option<(&str, i64)> {
    if let Some(time) = time.strip_suffix(['Z', 'z']) {
        return Some((time.trim_end(), 0));
    }
    let Some(at) = time.rfind(['+', '-']) else { return Some((time, 0)) };
    let (time, zone) = time.split_at(at);
    let (sign, zone) = (if zone.starts_with('-') { -1 } else { 1 }, &zone[1..]);
    let (hours, minutes) = match zone.len() {
        2 => (zone, "00"),
        4 if zone.is_ascii() => zone.split_at(2),
        5 => zone.split_once(':')?,
        _ => return None,
    };
    let (hours, minutes) = (digits(hours, 2)?, digits(minutes, 2)?);
    (hours <= 18 && minutes <= 59)
        .then_some((time.trim_end(), sign * (hours * HOUR_MS + minutes * MINUTE_MS)))
}

/// Seconds, and the milliseconds of their fraction.
fn read_seconds(text: &str) -> Option<(i64, i64)> {
    let Some((seconds, fraction)) = text.split_once(['.', ',']) else { return Some((digits(text, 2)?, 0)) };
    let is_number = !fraction.is_empty() && fraction.bytes().all(|digit| digit.is_ascii_digit());
    let milliseconds = format!("{fraction:0<3}");
    is_number.then(|| Some((digits(seconds, 2)?, milliseconds[..3].parse().ok()?)))?
}

/// A number with exactly `count` digits.
fn digits(text: &str, count: usize) -> Option<i64> {
    (text.len() == count && text.bytes().all(|digit| digit.is_ascii_digit())).then(|| text.parse().ok())?
}

/// Days from 1970-01-01 to a day of the Gregorian calendar; `None` if there is no such day.
fn days_since_1970(year: i64, month: i64, day: i64) -> Option<i64> {
    let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let lengths = [31, if is_leap { 29 } else { 28 }, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let length = *lengths.get(usize::try_from(month).ok()?.checked_sub(1)?)?;
    if day < 1 || day > length || year < 1 {
        return None;
    }
    let before = year - 1;
    let years = before * 365 + before / 4 - before / 100 + before / 400 - 719_162;
    Some(years + lengths.iter().take(month as usize - 1).sum::<i64>() + day - 1)
}

/// Writes a time like `2026-11-05T14:30:00.000Z`.
pub fn show_time(Timestamp(time): Timestamp) -> String {
    let (days, of_day) = (time.div_euclid(DAY_MS), time.rem_euclid(DAY_MS));
    // the year is at most one too small, since 400 years have 146,097 days
    let mut year = (days * 400).div_euclid(146_097) + 1970;
    year += i64::from(days_since_1970(year + 1, 1, 1).is_some_and(|next| next <= days));
    year -= i64::from(days_since_1970(year, 1, 1).is_some_and(|first| first > days));
    let is_begun = |month: &i64| days_since_1970(year, *month, 1).is_some_and(|first| first <= days);
    let month = (1..=12).rev().find(is_begun).unwrap_or(1);
    let day = days - days_since_1970(year, month, 1).unwrap_or(days) + 1;
    let (hour, minute) = (of_day / HOUR_MS, of_day / MINUTE_MS % 60);
    let (second, millisecond) = (of_day / SECOND_MS % 60, of_day % SECOND_MS);
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{millisecond:03}Z")
}

/// Parses a duration: `P1DT2H30M` as Kafka's tools want it, or `1d2h30m`. Units are d, h, m, s and ms.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let expected = || format!("`{text}` is not a duration: expected for example 30m, 1d12h or PT1H30M");
    let lower = text.trim().to_ascii_lowercase();
    // in the ISO form, m before T would mean months
    let (days, rest) = match lower.strip_prefix('p') {
        Some(iso) => iso.split_once('t').unwrap_or((iso, "")),
        None => ("", lower.as_str()),
    };
    let is_date =
        days.is_empty() || days.strip_suffix('d').is_some_and(|days| !days.contains(char::is_alphabetic));
    let milliseconds = add_up(days, DAY_MS + 1).zip(add_up(rest, DAY_MS + 1)).filter(|_| is_date);
    let total = milliseconds.and_then(|(days, rest)| days.checked_add(rest)).filter(|total| *total > 0);
    total.and_then(|total| u64::try_from(total).ok()).map(Duration::from_millis).ok_or_else(expected)
}

/// The sum of numbers with units, which get smaller and smaller, below `limit` milliseconds.
fn add_up(text: &str, limit: i64) -> Option<i64> {
    if text.is_empty() {
        return Some(0);
    }
    let unit_at = text.find(|character: char| !character.is_ascii_digit())?;
    let (number, rest) = text.split_at(unit_at);
    let unit_end = rest.find(|character: char| character.is_ascii_digit()).unwrap_or(rest.len());
    let (unit, rest) = rest.split_at(unit_end);
    let unit = match unit {
        "d" => DAY_MS,
        "h" => HOUR_MS,
        "m" => MINUTE_MS,
        "s" => SECOND_MS,
        "ms" => 1,
        _ => return None,
    };
    let part = number.parse::<i64>().ok()?.checked_mul(unit).filter(|_| unit < limit)?;
    part.checked_add(add_up(rest, unit)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_parsed_like_in_kafkas_tools() {
        let noon = 1_793_880_000_000;
        for (text, expected) in [
            ("2026-11-05T12:00:00.000", noon),
            ("2026-11-05 12:00", noon),
            ("2026-11-05T12:00:00Z", noon),
            ("2026-11-05T14:30:00.5+02:30", noon + 500),
            ("2026-11-05T07:00:00-0500", noon),
            ("2026-11-05T13:00:00+01", noon),
            ("2026-11-05", noon - 12 * HOUR_MS),
            ("2024-02-29", 1_709_164_800_000),
            ("1970-01-01", 0),
            ("@1763712000000", 1_763_712_000_000),
        ] {
            assert_eq!(parse_time(text), Ok(Timestamp(expected)), "{text}");
        }
        for bad in [
            "",
            "@",
            "@-1",
            "2026",
            "2026-11",
            "2026-13-01",
            "2025-02-29",
            "05.11.2026",
            "05/11/2026",
            "2026-11-05T",
            "2026-11-05T24:00",
            "2026-11-05T12",
            "2026-11-05T12:00:00+",
            "2026-11-05T12:00:00.",
            "1969-12-31",
            "2026-11-05T12:00+1:00",
            "2026-11-05T12:00+0é",
            "٢٠٢٦-11-05",
        ] {
            assert!(parse_time(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn times_are_written_as_they_are_read() {
        for days in (0..400 * 366).step_by(13) {
            let time = Timestamp(days * DAY_MS + 12_345_678);
            assert_eq!(parse_time(&show_time(time)), Ok(time), "{}", show_time(time));
        }
        assert_eq!(show_time(Timestamp(951_782_399_999)), "2000-02-28T23:59:59.999Z");
    }

    #[test]
    fn durations_are_parsed() {
        for (text, seconds) in [
            ("PT1H30M", 5_400),
            ("P1D", 86_400),
            ("P1DT1S", 86_401),
            ("90m", 5_400),
            ("1d2h", 93_600),
            ("2s", 2),
        ] {
            assert_eq!(parse_duration(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for bad in
            ["", "P", "P1M", "PT", "5", "h", "1h1h", "1m1h", "-1h", "0s", "1w", "99999999999999999d", "1é"]
        {
            assert!(parse_duration(bad).is_err(), "{bad}");
        }
    }
}
