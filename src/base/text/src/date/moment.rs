//! Times and timestamps with all the digits that a database gives them.

use std::fmt;

use super::calendar::{Calendar, DAY_MS};
use super::iso;

/// A time or a timestamp to the nanosecond. It is displayed in ISO 8601.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// Since midnight or 1970, rounded down. The ends of the range stand for Postgres's `infinity`
    /// and `-infinity`. A time of MySQL can be negative, or longer than a day.
    pub millis: i64,
    /// What `millis` leaves out: less than a million.
    pub nanos: u32,
    /// Whether it counts from midnight.
    pub is_time_of_day: bool,
    /// How many digits of a second are displayed: at most 9.
    pub places: u8,
    /// Whether it is displayed with a `Z`.
    pub is_utc: bool,
}

impl Moment {
    /// Reads what [`iso::parse_timestamp`] does, the infinities, and years with a sign.
    pub fn parse_timestamp(text: &str) -> Option<Moment> {
        let millis = match text {
            "infinity" => i64::MAX,
            "-infinity" => i64::MIN,
            _ if text.starts_with(['+', '-']) => {
                let (year, rest) = text.split_at(1 + text[1..].find('-')?);
                let year = i64::from(year.parse::<i32>().ok()?);

                // The calendar repeats after 400 years.
                let near = 2000 + year.rem_euclid(400);
                let days = Calendar::Iso.days_of(year, 1, 1) - Calendar::Iso.days_of(near, 1, 1);
                let near_millis = iso::parse_timestamp(&format!("{near}{rest}"))?;
                days.checked_mul(DAY_MS)?.checked_add(near_millis)?
            }
            _ => iso::parse_timestamp(text)?,
        };
        Moment::with_fraction_of(text, millis, false)
    }

    /// Reads a time such as `09:30`, `09:30:15.123456` or `-838:59:59`.
    pub fn parse_time(text: &str) -> Option<Moment> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let (hours, rest) = unsigned.split_once(':')?;
        let hours = i64::from(hours.parse::<u16>().ok()?);
        let millis = hours * 3_600_000 + iso::parse_time(&format!("00:{rest}"))?;

        let mut moment = Moment::with_fraction_of(text, millis, true)?;
        if text.starts_with('-') {
            moment.millis = -millis - i64::from(moment.nanos > 0);
            moment.nanos = (1_000_000 - moment.nanos) % 1_000_000;
        }
        Some(moment)
    }

    fn with_fraction_of(text: &str, millis: i64, is_time_of_day: bool) -> Option<Moment> {
        let (_, rest) = text.split_once('.').unwrap_or_default();
        let places = rest.bytes().take_while(u8::is_ascii_digit).count();
        let nanos = iso::parse_digits(&format!("{:0<9}", &rest[..places]), 9, i64::MAX)?;
        Some(Moment {
            millis,
            nanos: (nanos % 1_000_000) as u32,
            is_time_of_day,
            places: places as u8,
            is_utc: !is_time_of_day,
        })
    }

    /// The nanoseconds since midnight or 1970.
    pub fn total_nanos(self) -> i128 {
        i128::from(self.millis) * 1_000_000 + i128::from(self.nanos)
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nanos = match self.millis {
            i64::MAX => return f.write_str("infinity"),
            i64::MIN => return f.write_str("-infinity"),
            millis if self.is_time_of_day => {
                f.write_str(if millis < 0 { "-" } else { "" })?;
                self.total_nanos().abs()
            }
            millis => {
                write!(f, "{}T", iso::format_date(millis.div_euclid(DAY_MS)))?;
                self.total_nanos()
                    .rem_euclid(i128::from(DAY_MS) * 1_000_000)
            }
        };

        let seconds = nanos / 1_000_000_000;
        write!(
            f,
            "{:02}:{:02}:{:02}",
            seconds / 3600,
            seconds / 60 % 60,
            seconds % 60
        )?;
        if self.places > 0 {
            let fraction = format!("{:09}", nanos % 1_000_000_000);
            write!(f, ".{fraction:.*}", usize::from(self.places))?;
        }
        f.write_str(if self.is_utc { "Z" } else { "" })
    }
}
