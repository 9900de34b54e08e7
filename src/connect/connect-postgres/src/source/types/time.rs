//! Dates, times and intervals, from the styles `ISO` and `postgres`.

use milena_connect_api::Value;
use milena_connect_changes::forms::iso;
use milena_text::date::Calendar;

use super::Unit;
use crate::calendar::{DAY, FIRST_DAY, FIRST_MILLISECOND, LAST_DAY, LAST_MILLISECOND, SECOND};

/// A twelfth of 365.25 days.
const MONTH: i64 = 2_629_800 * SECOND;

/// Reads the parts of a value in their order.
struct Parts<'a>(&'a [u8]);

impl Parts<'_> {
    /// Takes `byte` if it comes next.
    fn skip(&mut self, byte: u8) -> bool {
        let is_next = self.0.first() == Some(&byte);
        if is_next {
            self.0 = &self.0[1..];
        }
        is_next
    }

    /// A number of 1 to `most` digits.
    fn number(&mut self, most: usize) -> Option<i64> {
        let count = self
            .0
            .iter()
            .take(most)
            .take_while(|byte| byte.is_ascii_digit())
            .count();
        if count == 0 {
            return None;
        }

        let digits = self.0.split_off(..count)?;
        Some(
            digits
                .iter()
                .fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0')),
        )
    }

    /// A number of one or two digits after `separator`.
    fn after(&mut self, separator: u8) -> Option<i64> {
        if self.skip(separator) {
            self.number(2)
        } else {
            None
        }
    }

    /// Days since 1970.
    fn date(&mut self) -> Option<i64> {
        let year = self.number(7)?;
        let year = if self.0.ends_with(b" BC") {
            1 - year
        } else {
            year
        };
        let month = self.after(b'-')?;
        let day = self.after(b'-')?;
        Some(Calendar::Iso.days_of(year, month, day))
    }

    /// The microseconds of `H[:MM[:SS[.ffffff]]]`.
    fn time(&mut self) -> Option<i64> {
        // An interval has up to 2,562,047,788 hours.
        let hours = self.number(10)?;
        let minutes = self.after(b':').unwrap_or(0);
        let seconds = self.after(b':').unwrap_or(0);
        let micros = (hours * 3600 + minutes * 60 + seconds).checked_mul(SECOND)?;
        if !self.skip(b'.') {
            return Some(micros);
        }

        let before = self.0.len();
        let fraction = self.number(6)?;
        let places = (before - self.0.len()) as u32;
        micros.checked_add(fraction * 10i64.pow(6 - places))
    }

    /// A time with an optional sign, such as the offset of a zone.
    fn signed_time(&mut self) -> Option<i64> {
        let is_negative = !self.skip(b'+') && self.skip(b'-');
        let micros = self.time()?;
        Some(if is_negative { -micros } else { micros })
    }

    /// Days since 1970 and microseconds of the day, in UTC.
    fn timestamp(&mut self) -> Option<(i64, i64)> {
        let days = self.date()?;
        self.skip(b' ');
        let local = self.time()?;
        let offset = self.signed_time().unwrap_or(0);
        let micros = local.checked_sub(offset)?;
        Some((days + micros.div_euclid(DAY), micros.rem_euclid(DAY)))
    }
}

pub fn date(text: &str, unit: Unit) -> Option<Value> {
    let days = match text {
        "infinity" => LAST_DAY,
        "-infinity" => FIRST_DAY,
        _ => Parts(text.as_bytes()).date()?,
    };
    unit.date(days)
}

pub fn time(text: &str, unit: Unit) -> Option<Value> {
    let micros = Parts(text.as_bytes())
        .time()
        .filter(|&micros| micros <= DAY)?;
    unit.time(micros)
}

pub fn timestamp(text: &str, unit: Unit) -> Option<Value> {
    let split = |millis: i64| {
        (
            millis.div_euclid(DAY / 1000),
            millis.rem_euclid(DAY / 1000) * 1000,
        )
    };

    let (days, micros) = match (text, unit) {
        ("infinity", Unit::Micros | Unit::Nanos) => return Some(Value::Int64(i64::MAX)),
        ("-infinity", Unit::Micros | Unit::Nanos) => return Some(Value::Int64(i64::MIN)),
        ("infinity", _) => split(LAST_MILLISECOND),
        ("-infinity", _) => split(FIRST_MILLISECOND),
        _ => Parts(text.as_bytes()).timestamp()?,
    };

    unit.timestamp(days, micros)
}

pub fn zoned_time(text: &str) -> Option<Value> {
    let mut parts = Parts(text.as_bytes());
    let local = parts.time()?;
    let offset = parts.signed_time()?;
    // 24:00:00 in UTC stays the end of the day.
    let utc = if local == DAY && offset == 0 {
        DAY
    } else {
        local.checked_sub(offset)?.rem_euclid(DAY)
    };
    Some(iso(None, Some(utc), 0))
}

pub fn zoned_timestamp(text: &str, places: usize) -> Option<Value> {
    if text.ends_with("infinity") {
        return Some(Value::String(text.to_owned()));
    }
    let (days, micros) = Parts(text.as_bytes()).timestamp()?;
    Some(iso(Some(days), Some(micros), places))
}

/// From a text such as `1 year -2 mons +3 days -04:05:06.78`.
pub fn interval(text: &str, is_text: bool) -> Option<Value> {
    // These exist from Postgres 17 on, and get the same values as those of a timestamp.
    match text {
        "infinity" | "-infinity" if is_text => return Some(Value::String(text.to_owned())),
        "infinity" => return Some(Value::Int64(i64::MAX)),
        "-infinity" => return Some(Value::Int64(i64::MIN)),
        _ => {}
    }

    let mut years = 0i32;
    let mut months = 0i32;
    let mut days = 0i32;
    let mut micros = 0;
    let mut words = text.split(' ');
    while let Some(word) = words.next() {
        match words.next().map(|unit| unit.trim_end_matches('s')) {
            Some("year") => years = word.parse().ok()?,
            Some("mon") => months = word.parse().ok()?,
            Some("day") => days = word.parse().ok()?,
            Some(_) => return None,
            None => micros = Parts(word.as_bytes()).signed_time()?,
        }
    }

    if !is_text {
        let months = (i64::from(years) * 12 + i64::from(months)).checked_mul(MONTH)?;
        let days = i64::from(days).checked_mul(DAY)?;
        let total = months.checked_add(days)?.checked_add(micros)?;
        return Some(Value::Int64(total));
    }

    let hours = micros / (3600 * SECOND);
    let minutes = micros / (60 * SECOND) % 60;
    let rest = micros % (60 * SECOND);
    let sign = if rest < 0 { "-" } else { "" };
    let seconds = format!("{sign}{}.{:06}", rest.abs() / SECOND, rest.abs() % SECOND);
    let seconds = seconds.trim_end_matches('0').trim_end_matches('.');
    Some(Value::String(format!(
        "P{years}Y{months}M{days}DT{hours}H{minutes}M{seconds}S"
    )))
}
