//! Refuses input that people mean in two ways. Each message names both, and how to write them.

use std::ops::Range;

use milena_text::date::iso;

/// From 2011 to 2099. Only a number that falls into these years is suspected to be a time.
const LIKELY_SECONDS: Range<i64> = 1_300_000_000..4_100_000_000;
/// The same years as `date +%Y%m%d%H%M%S` prints them. As milliseconds they are after 2600.
const COMPACT_DATES: Range<i64> = 20_110_101_000_000..21_000_101_000_000;

/// For systemd and Grafana, `M` is a month. It is surely a minute only after hours, or after the
/// `T` of ISO 8601.
pub(super) fn check_duration(text: &str) -> Result<(), String> {
    if text.parse::<u64>().is_ok_and(|number| number > 0) {
        return Err(format!(
            "`{text}` may be seconds or milliseconds: write {text}s or {text}ms"
        ));
    }

    let Some((before, after)) = text.split_once('M') else {
        return Ok(());
    };
    if before.contains(['T', 't', 'H', 'h']) || after.starts_with(['S', 's']) {
        return Ok(());
    }

    let digits = before
        .rsplit(|letter: char| !letter.is_ascii_digit())
        .next();
    let Ok(number) = digits.unwrap_or_default().parse::<u64>() else {
        return Ok(());
    };
    let days = number.saturating_mul(30);
    Err(format!(
        "`{number}M` may be {number} minutes or {number} months: write {number}m, or days such as \
         {days}d"
    ))
}

/// Checks a date such as `05/11/2026`, and the unit of a number after `@`.
pub(super) fn check_time(text: &str) -> Result<(), String> {
    match text.strip_prefix('@').map(str::parse) {
        Some(Ok(number)) if COMPACT_DATES.contains(&number) => Err(format!(
            "`{text}` may be milliseconds or the digits of a date: write a time such as \
             2026-11-05T14:30"
        )),
        Some(Ok(number)) => check_unit(number),
        _ => check_day_and_month(text),
    }
}

/// For `date` and systemd, `@` is followed by seconds. Microseconds would be a time after all
/// records.
fn check_unit(number: i64) -> Result<(), String> {
    let readings = [
        ("seconds", number.saturating_mul(1000)),
        ("microseconds", number / 1000),
        ("nanoseconds", number / 1_000_000),
    ];
    for (unit, millis) in readings {
        if is_likely_time(millis) {
            return Err(format!(
                "`@{number}` may be milliseconds or {unit} since 1970: write @{millis} for {}Z, \
                 or a date",
                iso::format_timestamp(millis)
            ));
        }
    }
    Ok(())
}

fn check_day_and_month(text: &str) -> Result<(), String> {
    let parts = text.split(['/', '.', '-', ' ', 'T']);
    let numbers: Vec<u16> = parts.map_while(|part| part.parse().ok()).collect();
    match numbers[..] {
        [first @ 1..=12, second @ 1..=12, year @ 1970..=9999, ..] if first != second => {
            Err(format!(
                "`{text}` may have the day or the month first: write {year}-{second:02}-{first:02} or \
             {year}-{first:02}-{second:02}"
            ))
        }
        _ => Ok(()),
    }
}

/// Checks an offset that lies after the end of its log.
pub fn check_distant_offset(offset: i64) -> Result<(), String> {
    if !is_likely_time(offset) {
        return Ok(());
    }
    Err(format!(
        "`{offset}` may be an offset after the end, or a time: write latest or @{offset}"
    ))
}

/// Checks a number of bytes. In much of the world, `1.000` is a thousand.
pub fn check_bytes(text: &str) -> Result<(), String> {
    let Some((whole, rest)) = text.split_once(['.', ',']) else {
        return Ok(());
    };
    match (whole.parse(), iso::parse_digits(rest, 3, 1000)) {
        (Ok(1..=999_u16), Some(_)) => Err(format!(
            "`{text}` may have decimal places or a separator of thousands: write {whole} or \
             {whole}{rest}"
        )),
        _ => Ok(()),
    }
}

fn is_likely_time(millis: i64) -> bool {
    LIKELY_SECONDS.contains(&(millis / 1000))
}
