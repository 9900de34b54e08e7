//! Local times: the patterns of `path.format`, and the schedule of rotations.

use milena_text::date::letters::{self, MONTHS, Token, WEEKDAYS};
use milena_text::date::{Calendar, DAY_MS, weekday};
use milena_zone::Zone;

/// The first instant after `now` that is a multiple of `interval` after midnight. Each day counts
/// from its own midnight, unless the interval is longer than a day.
pub fn next_rotation(zone: &Zone, now: i64, interval: i64) -> i64 {
    let since_midnight = zone.local(now).rem_euclid(DAY_MS);
    let wait = interval - since_midnight % interval;
    if interval > DAY_MS {
        return now.saturating_add(wait);
    }
    now + wait.min(DAY_MS - since_midnight)
}

/// A pattern of Joda-Time. Unlike in Java's own patterns, `Y` is the year of the calendar, and
/// weeks are those of ISO 8601.
#[derive(Clone, Debug)]
pub struct PathFormat(Vec<Token>);

impl PathFormat {
    /// Fails with the reason for the user.
    pub fn new(pattern: &str) -> Result<PathFormat, String> {
        let tokens = letters::tokens(pattern);
        for token in &tokens {
            if let Token::Field(letter, _) = token
                && number(*letter, 0).is_none()
            {
                return Err(format!(
                    "The letter {letter} is not supported; put text between single quotes"
                ));
            }
        }
        Ok(PathFormat(tokens))
    }

    /// Whether it shows words, which depend on the language.
    pub fn has_words(&self) -> bool {
        let is_word =
            |token: &Token| matches!(token, Token::Field('M', 3..) | Token::Field('E', _));
        self.0.iter().any(is_word)
    }

    /// The text for a local time.
    pub fn format(&self, local: i64) -> String {
        let mut text = String::new();
        for token in &self.0 {
            match *token {
                Token::Field(letter, width) => text.push_str(&field(letter, width, local)),
                Token::Quoted(character) | Token::Symbol(character) => text.push(character),
                // Joda-Time accepts that.
                Token::UnclosedQuote => {}
            }
        }
        text
    }
}

fn field(letter: char, width: usize, local: i64) -> String {
    let number = number(letter, local).unwrap_or_default();
    let word = |words: &[&str]| {
        let word = words[number as usize - 1];
        if width < 4 { &word[..3] } else { word }.to_owned()
    };

    match (letter, width) {
        ('M', 3..) => word(&MONTHS),
        ('E', _) => word(&WEEKDAYS),
        ('Y' | 'y' | 'x', 2) => format!("{:02}", number.rem_euclid(100)),
        _ => format!("{number:0width$}", width = width.min(20)),
    }
}

/// The value of a letter, if it is supported.
fn number(letter: char, local: i64) -> Option<i64> {
    let days = local.div_euclid(DAY_MS);
    let since_monday = (weekday(days) + 6) % 7;
    // A week belongs to the year of its Thursday.
    let thursday = (days - since_monday + 3) * DAY_MS;
    let of = |letter, local| letters::field(Calendar::Iso, letter, local);

    match letter {
        'Y' | 'y' => of('y', local),
        'x' => of('y', thursday),
        'w' => Some((of('D', thursday)? - 1) / 7 + 1),
        'e' => Some(since_monday + 1),
        'M' | 'D' | 'd' | 'E' | 'H' | 'k' | 'K' | 'h' | 'm' | 's' => of(letter, local),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use milena_text::date::iso::parse_timestamp;

    use super::*;

    fn at(text: &str) -> i64 {
        parse_timestamp(text).unwrap()
    }

    #[test]
    fn the_last_days_of_a_year_stay_in_it_unless_weeks_are_asked_for() {
        let format = PathFormat::new("'y'=YYYY/MM/dd/HH yy MMM EEEE xxxx-ww-e").unwrap();
        assert_eq!(
            format.format(at("2024-12-31T09:30")),
            "y=2024/12/31/09 24 Dec Tuesday 2025-01-2"
        );
        assert!(PathFormat::new("year=YYYY").is_err());
    }

    #[test]
    fn rotations_count_from_local_midnight() {
        let zurich = Zone::parse("Europe/Zurich").unwrap();
        let seven_hours = 7 * 3_600_000;
        let next = |now| next_rotation(&zurich, at(now), seven_hours);

        assert_eq!(next("2025-07-01T06:59+02"), at("2025-07-01T07:00+02"));
        assert_eq!(next("2025-01-01T07:00+01"), at("2025-01-01T14:00+01"));
        assert_eq!(next("2025-01-01T22:00+01"), at("2025-01-02T00:00+01"));
    }
}
