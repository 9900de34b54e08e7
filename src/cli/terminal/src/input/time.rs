//! Points in time and durations as people and Kafka's tools write them.

use std::time::Duration;

use milena_text::date::{DAY_MS, iso};
use milena_types::Timestamp;

use super::ambiguity::check_duration;

const SECOND_MS: i64 = 1_000;
const MINUTE_MS: i64 = 60 * SECOND_MS;
const HOUR_MS: i64 = 60 * MINUTE_MS;

/// Parses `2026-11-05T14:30:00.000+01:00`. Everything after the day may be missing. Without a time
/// zone, it is UTC, as in Kafka's tools. `@` and a number are milliseconds since 1970.
pub fn parse_time(text: &str) -> Result<Timestamp, String> {
    let time = match text.strip_prefix('@') {
        Some(milliseconds) => milliseconds.parse().ok(),
        None => read_time(text.trim()),
    };

    match time {
        Some(time) if time >= 0 => Ok(Timestamp(time)),
        _ => Err(format!(
            "`{text}` is not a time: expected 2026-11-05, 2026-11-05T14:30:00+01:00, or \
             @milliseconds since 1970"
        )),
    }
}

/// Unlike `iso::parse_timestamp`, it wants the day and the minutes, and takes `t`, `z` and a
/// decimal comma.
fn read_time(text: &str) -> Option<i64> {
    let (date, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, "00:00"));
    let (time, offset) = split_zone(time)?;
    if date.len() != "2026-11-05".len() || !time.contains(':') {
        return None;
    }

    let of_day = match time.split_once(['.', ',']) {
        None => iso::parse_time(time)?,
        Some((seconds, fraction)) => {
            if fraction.is_empty() || !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
                return None;
            }
            // Digits beyond the milliseconds are cut off.
            iso::parse_time(&format!("{seconds}.{fraction:.3}"))?
        }
    };
    Some(iso::parse_date(date)? * DAY_MS + of_day - offset)
}

/// Separates the time zone, and returns its offset from UTC in milliseconds.
fn split_zone(time: &str) -> Option<(&str, i64)> {
    if let Some(time) = time.strip_suffix(['Z', 'z']) {
        return Some((time.trim_end(), 0));
    }
    let Some(zone_start) = time.rfind(['+', '-']) else {
        return Some((time, 0));
    };

    let (time, zone) = time.split_at(zone_start);
    let sign = if zone.starts_with('-') { -1 } else { 1 };
    let zone = &zone[1..];
    let (hours, minutes) = match zone.len() {
        2 => (zone, "00"),
        4 if zone.is_ascii() => zone.split_at(2),
        5 => zone.split_once(':')?,
        _ => return None,
    };

    let hours = iso::parse_digits(hours, 2, 19)?;
    let minutes = iso::parse_digits(minutes, 2, 60)?;
    let offset = hours * HOUR_MS + minutes * MINUTE_MS;
    Some((time.trim_end(), sign * offset))
}

/// Writes a time like `2026-11-05T14:30:00.000Z`.
pub fn show_time(Timestamp(time): Timestamp) -> String {
    format!("{}Z", iso::format_timestamp(time).trim_start_matches('+'))
}

/// Parses a duration: `P1DT2H30M` as Kafka's tools want it, or `1d2h30m`. Units are d, h, m, s and
/// ms.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    check_duration(text.trim())?;
    match read_duration(&text.trim().to_ascii_lowercase()) {
        Some(duration) if !duration.is_zero() => Ok(duration),
        _ => Err(format!(
            "`{text}` is not a duration: expected for example 30m, 1d12h or PT1H30M"
        )),
    }
}

fn read_duration(lower: &str) -> Option<Duration> {
    let (days, rest) = match lower.strip_prefix('p') {
        Some(iso) => iso.split_once('t').unwrap_or((iso, "")),
        None => ("", lower),
    };

    // In the ISO form, only days may stand before the T: there, m would mean months.
    if !days.is_empty() && days.strip_suffix('d')?.contains(char::is_alphabetic) {
        return None;
    }

    let total = add_up(days, DAY_MS + 1)?.checked_add(add_up(rest, DAY_MS + 1)?)?;
    u64::try_from(total).ok().map(Duration::from_millis)
}

/// The sum of numbers with units, which get smaller and smaller, below `limit` milliseconds.
fn add_up(text: &str, limit: i64) -> Option<i64> {
    if text.is_empty() {
        return Some(0);
    }

    let unit_at = text.find(|character: char| !character.is_ascii_digit())?;
    let (number, rest) = text.split_at(unit_at);
    let unit_end = rest
        .find(|character: char| character.is_ascii_digit())
        .unwrap_or(rest.len());
    let (unit, rest) = rest.split_at(unit_end);
    let unit = match unit {
        "d" => DAY_MS,
        "h" => HOUR_MS,
        "m" => MINUTE_MS,
        "s" => SECOND_MS,
        "ms" => 1,
        _ => return None,
    };
    if unit >= limit {
        return None;
    }

    let part = number.parse::<i64>().ok()?.checked_mul(unit)?;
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
            assert_eq!(
                parse_time(&show_time(time)),
                Ok(time),
                "{}",
                show_time(time)
            );
        }

        assert_eq!(
            show_time(Timestamp(951_782_399_999)),
            "2000-02-28T23:59:59.999Z"
        );
    }

    #[test]
    fn durations_are_parsed() {
        for (text, seconds) in [
            ("PT1H30M", 5_400),
            ("P1D", 86_400),
            ("P1DT1S", 86_401),
            ("90m", 5_400),
            ("1H30M", 5_400),
            ("PT6M", 360),
            ("2000MS", 2),
            ("1d2h", 93_600),
            ("2s", 2),
        ] {
            assert_eq!(
                parse_duration(text),
                Ok(Duration::from_secs(seconds)),
                "{text}"
            );
        }

        for bad in [
            "",
            "P",
            "P1M",
            "6M",
            "1d6M",
            "PT",
            "5",
            "h",
            "1h1h",
            "1m1h",
            "-1h",
            "0s",
            "1w",
            "99999999999999999d",
            "1é",
        ] {
            assert!(parse_duration(bad).is_err(), "{bad}");
        }
    }
}
