//! What the patterns of Java's `SimpleDateFormat` and `DateTimeFormatter` have in common, for the
//! English of the United States: quoting, names, and the meaning of most letters.

use super::calendar::{Calendar, DAY_MS, weekday};

/// From January on.
pub const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
/// From Sunday on.
pub const WEEKDAYS: [&str; 7] = [
    "Sunday",
    "Monday",
    "Tuesday",
    "Wednesday",
    "Thursday",
    "Friday",
    "Saturday",
];

/// A part of a pattern.
#[derive(Clone, Copy, Debug)]
pub enum Token {
    /// A letter, and how often it is repeated.
    Field(char, usize),
    /// A character in quotes, or a quote that was written twice.
    Quoted(char),
    /// Any other character.
    Symbol(char),
    /// The pattern ends inside of quotes.
    UnclosedQuote,
}

/// The parts of a pattern.
pub fn tokens(pattern: &str) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut is_quoted = false;
    let mut rest = pattern.chars().peekable();
    while let Some(character) = rest.next() {
        if character == '\'' && rest.next_if_eq(&'\'').is_none() {
            is_quoted = !is_quoted;
        } else if is_quoted || character == '\'' {
            tokens.push(Token::Quoted(character));
        } else if character.is_ascii_alphabetic() {
            let repeats = std::iter::from_fn(|| rest.next_if_eq(&character)).count();
            tokens.push(Token::Field(character, 1 + repeats));
        } else {
            tokens.push(Token::Symbol(character));
        }
    }

    if is_quoted {
        tokens.push(Token::UnclosedQuote);
    }
    tokens
}

/// The value of a letter at a local time; `None` for a letter that the two languages do not share.
/// A field in words counts from 1: `G` from BC, `E` from Sunday, and `a` from AM.
pub fn field(calendar: Calendar, letter: char, local_millis: i64) -> Option<i64> {
    let days = local_millis.div_euclid(DAY_MS);
    let time = local_millis.rem_euclid(DAY_MS);
    let (year, month, day) = calendar.date_of(days);
    let hour = time / 3_600_000;
    // Weeks start on Sunday, and belong to the year of their Saturday.
    let saturday = days - weekday(days) + 6;

    Some(match letter {
        'G' => 1 + i64::from(year > 0),
        'y' => year_of_era(year),
        'Y' => calendar.date_of(saturday).0,
        'M' | 'L' => month,
        'w' => {
            let (week_year, ..) = calendar.date_of(saturday);
            (saturday - calendar.days_of(week_year, 1, 1)) / 7 + 1
        }
        'W' => (day + 5 - weekday(days)) / 7 + 1,
        'D' => days - calendar.days_of(year, 1, 1) + 1,
        'd' => day,
        'F' => (day - 1) / 7 + 1,
        'E' => weekday(days) + 1,
        'a' => hour / 12 + 1,
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'm' => time / 60_000 % 60,
        's' => time / 1000 % 60,
        _ => return None,
    })
}

/// The year 0 is 1 BC.
pub fn year_of_era(year: i64) -> i64 {
    year.max(1 - year)
}

/// Removes `prefix` from `text`, if it starts with it in any case.
pub fn take_prefix(text: &mut &str, prefix: &str) -> bool {
    match text.split_at_checked(prefix.len()) {
        Some((start, rest)) if start.eq_ignore_ascii_case(prefix) => {
            *text = rest;
            true
        }
        _ => false,
    }
}
