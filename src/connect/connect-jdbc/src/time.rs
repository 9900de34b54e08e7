//! Dates and times as both databases print them, and the zone of those that have none. Pure.

use milena_connect_postgres::calendar::{DAY, SECOND};
use milena_text::date::Calendar;
use milena_text::date::iso::{parse_digits, parse_offset, push_date, push_time};

/// Later years would overflow a count of microseconds.
const MAX_YEAR: i64 = 290_000;

/// An instant, and how the database shows it.
///
/// The offset is kept since a column without a zone may hold a time that the zone skips in spring.
/// Its instant alone would come back as an hour later, and a query would miss the rows between.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Moment {
    /// Since 1970, in UTC.
    pub micros: i64,
    /// The seconds that the wall clock is ahead of UTC.
    pub offset: i32,
}

impl Moment {
    /// The date and time on the wall clock, with six decimal places.
    pub fn wall_clock(self, separator: char) -> String {
        let micros = self.micros.saturating_add(i64::from(self.offset) * SECOND);
        let mut text = String::new();
        push_date(&mut text, Calendar::Iso.date_of(micros.div_euclid(DAY)));
        text.push(separator);
        push_time(&mut text, micros.rem_euclid(DAY), 6);
        text
    }
}

/// The value of `db.timezone`.
pub struct Zone(pub milena_zone::Zone);

impl Zone {
    pub fn utc() -> Zone {
        Zone(milena_zone::Zone::utc())
    }

    /// An instant with the offset that the zone has then.
    pub fn at(&self, micros: i64) -> Moment {
        let offset_ms = self.0.offset_at(micros.div_euclid(1000));
        Moment {
            micros,
            offset: (offset_ms / 1000) as i32,
        }
    }

    /// The instant at which the wall clock shows `micros`; the first, if it does so twice.
    fn at_wall_clock(&self, micros: i64) -> Moment {
        let millis = micros.div_euclid(1000);
        let offset_ms = millis - self.0.instant_of(millis);
        Moment {
            micros: micros - offset_ms * 1000,
            offset: (offset_ms / 1000) as i32,
        }
    }

    /// The microseconds since midnight in UTC of a time of day. As in JDBC, the day is 1970-01-01.
    pub fn time(&self, text: &str) -> Option<i64> {
        let micros = time(text)?;
        let moment = self.at_wall_clock(micros);
        if moment.offset == 0 || text.contains(['+', '-']) {
            return Some(micros);
        }
        Some(moment.micros.rem_euclid(DAY))
    }

    /// Reads `2026-03-31 09:30:15.25`. The time may be missing, and an offset and ` BC` may follow.
    pub fn timestamp(&self, text: &str) -> Option<Moment> {
        let (text, is_bc) = without_era(text);
        let (date, time) = text.split_once(' ').unwrap_or((text, "00:00:00"));
        let (micros, offset) = time_and_offset(time)?;
        let wall_clock = days(date, is_bc)? * DAY + micros;

        Some(match offset {
            Some(offset) => self.at(wall_clock - offset),
            None => self.at_wall_clock(wall_clock),
        })
    }
}

/// The days since 1970 of `2026-03-31` or `0044-03-15 BC`.
pub fn date(text: &str) -> Option<i64> {
    let (text, is_bc) = without_era(text);
    days(text, is_bc)
}

/// The microseconds since midnight of `09:30:15.25`; in UTC, if an offset follows.
pub fn time(text: &str) -> Option<i64> {
    match time_and_offset(text)? {
        (micros, Some(offset)) => Some((micros - offset).rem_euclid(DAY)),
        (micros, None) => Some(micros).filter(|micros| *micros <= DAY),
    }
}

fn without_era(text: &str) -> (&str, bool) {
    match text.strip_suffix(" BC") {
        Some(rest) => (rest, true),
        None => (text, false),
    }
}

fn days(text: &str, is_bc: bool) -> Option<i64> {
    let (year, rest) = text.split_once('-')?;
    let (month, day) = rest.split_once('-')?;
    let year = parse_digits(year, year.len(), MAX_YEAR)?;

    // MySQL allows a month and a day of 0.
    let month = parse_digits(month, 2, 13).filter(|month| *month > 0)?;
    let day = parse_digits(day, 2, 32).filter(|day| *day > 0)?;
    Some(Calendar::Iso.days_of(if is_bc { 1 - year } else { year }, month, day))
}

/// Both in microseconds.
fn time_and_offset(text: &str) -> Option<(i64, Option<i64>)> {
    let (time, offset) = match text.find(['+', '-']) {
        Some(sign) => (&text[..sign], Some(parse_offset(&text[sign..])? * 1000)),
        None => (text, None),
    };

    let (whole, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let mut parts = whole.splitn(3, ':');
    let hours = parse_digits(parts.next()?, 2, 25)?;
    let minutes = parse_digits(parts.next()?, 2, 60)?;
    let seconds = parse_digits(parts.next()?, 2, 60)?;

    let missing_places = 6_usize.checked_sub(fraction.len())?;
    let micros =
        parse_digits(fraction, fraction.len(), SECOND)? * 10_i64.pow(missing_places as u32);
    Some((
        (hours * 3600 + minutes * 60 + seconds) * SECOND + micros,
        offset,
    ))
}
