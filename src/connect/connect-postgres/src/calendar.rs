//! Days of the proleptic Gregorian calendar, and times of day, over the whole range of Postgres.

pub const SECOND: i64 = 1_000_000;
/// Microseconds in a day.
pub const DAY: i64 = 86_400 * SECOND;

// Debezium has these numbers for `infinity` and `-infinity`.
pub const LAST_DAY: i64 = 2_146_033_979;
pub const FIRST_DAY: i64 = -2_147_472_691;
pub const LAST_MILLISECOND: i64 = 9_223_372_036_825_200_000;
pub const FIRST_MILLISECOND: i64 = -9_223_372_036_832_400_000;

/// Days since 1970-01-01. The year 0 is 1 BC.
pub fn days(year: i32, month: u8, day: u8) -> i64 {
    // a year that starts in March has its leap day at the end
    let year = i64::from(year) - i64::from(month <= 2);
    let day_of_year = (153 * ((i64::from(month) + 9) % 12) + 2) / 5 + i64::from(day) - 1;
    year * 365 + year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400) + day_of_year - 719_468
}

/// The year, month and day of a day since 1970-01-01, which must be within 2^53.
pub fn date(days: i64) -> (i64, i64, i64) {
    let (era, day) = ((days + 719_468).div_euclid(146_097), (days + 719_468).rem_euclid(146_097));
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day_of_year = day - (365 * year + year / 4 - year / 100);
    let from_march = (5 * day_of_year + 2) / 153;
    let month = (from_march + 2) % 12 + 1;
    (era * 400 + year + i64::from(month <= 2), month, day_of_year - (153 * from_march + 2) / 5 + 1)
}

/// Appends `number`, which is not negative, with at least `width` digits. It is much faster than `write!`.
pub fn push_digits(out: &mut String, mut number: i64, width: usize) {
    let (mut digits, mut start) = ([b'0'; 20], 20);
    while number > 0 {
        start -= 1;
        digits[start] += (number % 10) as u8;
        number /= 10;
    }
    out.extend(digits[start.min(20 - width)..].iter().map(|&digit| char::from(digit)));
}

/// Appends `YYYY-MM-DD`.
pub fn push_date(out: &mut String, (year, month, day): (i64, i64, i64)) {
    push_digits(out, year.abs(), 4);
    for part in [month, day] {
        out.push('-');
        push_digits(out, part, 2);
    }
}

/// Appends `HH:MM:SS` and 1 to 6 decimal `places`; for 0, as many as are needed.
pub fn push_time(out: &mut String, micros: i64, places: usize) {
    let seconds = micros / SECOND;
    push_digits(out, seconds / 3600, 2);
    for part in [seconds / 60 % 60, seconds % 60] {
        out.push(':');
        push_digits(out, part, 2);
    }
    out.push('.');
    push_digits(out, micros % SECOND, 6);
    out.truncate(match places {
        0 => out.trim_end_matches('0').trim_end_matches('.').len(),
        _ => out.len() - 6 + places.min(6),
    });
}
