//! Converts between days since 1970-01-01 and dates. The year 0 is 1 BC.
//!
//! The formulas start each year in March, so that its leap day comes last.

/// The milliseconds of a day.
pub const DAY_MS: i64 = 86_400_000;

/// 400 Gregorian years have this many days.
const ERA: i64 = 146_097;
/// The days from 1 March of the year 0 to 1970-01-01, in each calendar.
const GREGORIAN_EPOCH: i64 = 719_468;
const JULIAN_EPOCH: i64 = 719_470;
/// 15 October 1582.
const FIRST_GREGORIAN_DAY: i64 = -141_427;

/// The rules for leap years.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Calendar {
    /// Gregorian at all times, as in ISO 8601, `java.time` and Postgres.
    Iso,
    /// Julian before 15 October 1582 and Gregorian from then on, as in
    /// `java.util.GregorianCalendar`.
    JulianGregorian,
}

impl Calendar {
    /// The days since 1970-01-01. Months and days past their range carry over.
    pub fn days_of(self, year: i64, month: i64, day: i64) -> i64 {
        let months = year * 12 + month - 3;
        let years = months.div_euclid(12);
        let day_of_year = days_before(months.rem_euclid(12)) + day - 1;

        let julian = years * 365 + years.div_euclid(4) + day_of_year;
        let gregorian = julian - years.div_euclid(100) + years.div_euclid(400) - GREGORIAN_EPOCH;
        if self.is_julian(gregorian) {
            julian - JULIAN_EPOCH
        } else {
            gregorian
        }
    }

    /// Year, month and day.
    pub fn date_of(self, days: i64) -> (i64, i64, i64) {
        let (year, day_of_year) = if self.is_julian(days) {
            split_years(days + JULIAN_EPOCH)
        } else {
            // Inside a century, both calendars have the same leap years.
            let days = days + GREGORIAN_EPOCH;
            let centuries = (4 * days + 3).div_euclid(ERA);
            let (years, day_of_year) = split_years(days - (ERA * centuries).div_euclid(4));
            (100 * centuries + years, day_of_year)
        };

        let months_since_march = (5 * day_of_year + 2) / 153;
        let is_january_or_february = months_since_march >= 10;
        let month = (months_since_march + 2) % 12 + 1;
        let day = day_of_year - days_before(months_since_march) + 1;
        (year + i64::from(is_january_or_february), month, day)
    }

    /// The number of days in a month.
    pub fn month_length(self, year: i64, month: i64) -> i64 {
        self.days_of(year, month + 1, 1) - self.days_of(year, month, 1)
    }

    fn is_julian(self, days: i64) -> bool {
        self == Calendar::JulianGregorian && days < FIRST_GREGORIAN_DAY
    }
}

/// 0 for Sunday.
pub fn weekday(days: i64) -> i64 {
    // 1970-01-01 was a Thursday.
    (days + 4).rem_euclid(7)
}

/// The days in the first `months` from March on.
fn days_before(months: i64) -> i64 {
    (153 * months + 2) / 5
}

/// Whole years, of which every fourth is a leap year, and the days that are left.
fn split_years(days: i64) -> (i64, i64) {
    const FOUR_YEARS: i64 = 4 * 365 + 1;

    let years = (4 * days + 3).div_euclid(FOUR_YEARS);
    (years, days - (FOUR_YEARS * years).div_euclid(4))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_calendars_differ_before_the_reform() {
        assert_eq!(Calendar::Iso.date_of(0), (1970, 1, 1));
        assert_eq!(Calendar::Iso.date_of(-141_428), (1582, 10, 14));
        assert_eq!(Calendar::JulianGregorian.date_of(-141_428), (1582, 10, 4));
        assert_eq!(Calendar::JulianGregorian.date_of(-141_427), (1582, 10, 15));
        assert_eq!(Calendar::Iso.month_length(1500, 2), 28);
        assert_eq!(Calendar::JulianGregorian.month_length(1500, 2), 29);
    }

    #[test]
    fn days_and_dates_convert_back_and_forth() {
        for calendar in [Calendar::Iso, Calendar::JulianGregorian] {
            let far = (i32::MIN..=i32::MAX).step_by(99_991);
            for days in (-150_000..20_000).chain(far).map(i64::from) {
                let (year, month, day) = calendar.date_of(days);
                assert_eq!(calendar.days_of(year, month, day), days);
            }
        }
    }
}
