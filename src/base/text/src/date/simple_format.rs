//! The patterns of Java's `SimpleDateFormat`, in UTC and English. Like Java, it uses the Julian
//! calendar before 15 October 1582, and parses leniently: 32 January is 1 February.

use std::fmt::Write;

use super::calendar::{Calendar, DAY_MS, weekday};
use super::letters::{MONTHS, Token, WEEKDAYS, field, take_prefix, tokens, year_of_era};

const CALENDAR: Calendar = Calendar::JulianGregorian;
/// Names that stand for one offset in Java, with the offset in hours. A name comes before its own
/// prefixes.
const ZONES: [(&str, i64); 12] = [
    ("UTC", 0),
    ("GMT", 0),
    ("CEST", 2),
    ("CET", 1),
    ("EST", -5),
    ("EDT", -4),
    ("CST", -6),
    ("CDT", -5),
    ("MST", -7),
    ("MDT", -6),
    ("PST", -8),
    ("PDT", -7),
];
const LETTERS: &str = "GyYMLwWDdFEuaHkKhmsSzZX";

#[derive(Clone, Debug)]
enum Part {
    Literal(char),
    /// A letter and how often it is repeated.
    Field(char, usize),
}

/// A pattern such as `yyyy-MM-dd'T'HH:mm:ss.SSS'Z'`.
#[derive(Clone, Debug)]
pub struct DatePattern(Vec<Part>);

impl DatePattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// If Java would refuse it, or a letter is repeated more than 100 times.
    pub fn new(pattern: &str) -> Result<DatePattern, String> {
        let mut parts = Vec::new();
        for token in tokens(pattern) {
            match token {
                Token::Quoted(literal) | Token::Symbol(literal) => {
                    parts.push(Part::Literal(literal))
                }
                Token::Field(letter, count) => {
                    if !LETTERS.contains(letter) || (letter == 'X' && count > 3) || count > 100 {
                        let written = letter.to_string().repeat(count);
                        return Err(format!("`{written}` is not part of a date pattern"));
                    }
                    parts.push(Part::Field(letter, count));
                }
                Token::UnclosedQuote => {
                    return Err("a quote in the date pattern is not closed".into());
                }
            }
        }

        Ok(DatePattern(parts))
    }

    /// Prints milliseconds since 1970.
    pub fn format(&self, millis: i64) -> String {
        let mut text = String::new();
        for part in &self.0 {
            match *part {
                Part::Literal(literal) => text.push(literal),
                Part::Field(letter, count) => format_field(&mut text, letter, count, millis),
            }
        }
        text
    }

    /// Milliseconds since 1970. Like Java, it ignores what follows the pattern.
    pub fn parse(&self, mut text: &str) -> Option<i64> {
        let mut parsed = Parsed {
            year: 1970,
            month: 1,
            day: 1,
            ..Parsed::default()
        };

        for (index, part) in self.0.iter().enumerate() {
            match *part {
                Part::Literal(literal) => text = text.strip_prefix(literal)?,
                Part::Field(letter, count) => {
                    // If another number follows at once, this one has exactly its width.
                    let is_adjacent = match self.0.get(index + 1) {
                        Some(&Part::Field(next_letter, next_count)) => {
                            is_number(next_letter, next_count)
                        }
                        _ => false,
                    };
                    text = text.trim_start_matches([' ', '\t']);
                    parsed.read(&mut text, letter, count, is_adjacent)?;
                }
            }
        }

        parsed.millis()
    }
}

fn is_number(letter: char, count: usize) -> bool {
    if "ML".contains(letter) {
        count < 3
    } else {
        !"GEazZX".contains(letter)
    }
}

fn format_field(text: &mut String, letter: char, count: usize, millis: i64) {
    let value = match letter {
        'z' if count >= 4 => return text.push_str("Coordinated Universal Time"),
        'z' => return text.push_str("UTC"),
        'Z' => return text.push_str("+0000"),
        'X' => return text.push('Z'),
        'u' => (weekday(millis.div_euclid(DAY_MS)) + 6) % 7 + 1,
        'S' => millis.rem_euclid(1000),
        _ => field(CALENDAR, letter, millis).expect("a compiled pattern has only known letters"),
    };

    let name = |names: &[&'static str]| {
        let name = names[value as usize - 1];
        if count >= 4 {
            name
        } else {
            name.get(..3).unwrap_or(name)
        }
    };
    let number = match letter {
        'G' => return text.push_str(name(&["BC", "AD"])),
        'M' | 'L' if count >= 3 => return text.push_str(name(&MONTHS)),
        'E' => return text.push_str(name(&WEEKDAYS)),
        'a' => return text.push_str(name(&["AM", "PM"])),
        'y' | 'Y' if count == 2 => year_of_era(value) % 100,
        'Y' => year_of_era(value),
        _ => value,
    };
    let _ = write!(text, "{number:0count$}");
}

/// The fields that were read from a text so far.
#[derive(Default)]
struct Parsed {
    year: i64,
    is_bc: bool,
    month: i64,
    day: i64,
    /// The year is that of the week.
    by_week: bool,
    week: Option<i64>,
    weekday: i64,
    hour_of_day: Option<i64>,
    /// From the hour of the half day and AM or PM.
    hour: i64,
    /// Minutes, seconds and milliseconds, less the offset of the zone.
    millis: i64,
}

impl Parsed {
    fn read(
        &mut self,
        text: &mut &str,
        letter: char,
        count: usize,
        is_adjacent: bool,
    ) -> Option<()> {
        if !is_number(letter, count) {
            match letter {
                'G' => self.is_bc = take_name(text, &["AD", "BC"])? == 1,
                'E' => self.weekday = take_name(text, &WEEKDAYS)?,
                'a' => self.hour += 12 * take_name(text, &["AM", "PM"])?,
                'M' | 'L' => self.month = take_name(text, &MONTHS)? + 1,
                _ => self.millis -= take_zone(text, letter, count)? * 60_000,
            }

            return Some(());
        }

        let before = text.len();
        let number = take_number(text, if is_adjacent { count } else { usize::MAX })?;

        match letter {
            'y' | 'Y' => {
                // Java's window moves with the clock; a fixed one gives each record one result
                let is_short = count <= 2 && before - text.len() == 2 && number >= 0;
                self.year = if is_short {
                    1950 + (number + 50) % 100
                } else {
                    number
                };
                self.by_week = letter == 'Y';
            }
            'M' | 'L' => self.month = number,
            'd' => self.day = number,
            'D' => {
                self.month = 1;
                self.day = number;
            }
            'w' => self.week = Some(number),
            'u' => self.weekday = number.rem_euclid(7),
            'H' => self.hour_of_day = Some(number),
            'k' => self.hour_of_day = Some(if number == 24 { 0 } else { number }),
            'K' => self.hour += number,
            'h' => self.hour += if number == 12 { 0 } else { number },
            'm' => self.millis += number * 60_000,
            's' => self.millis += number * 1000,
            'S' => self.millis += number,
            _ => return None,
        }

        Some(())
    }

    fn millis(&self) -> Option<i64> {
        let year = if self.is_bc { 1 - self.year } else { self.year };
        let days = if self.by_week || self.week.is_some() {
            let new_year = CALENDAR.days_of(year, 1, 1);
            let first_sunday = new_year - weekday(new_year);
            first_sunday + (self.week.unwrap_or(1) - 1) * 7 + self.weekday
        } else {
            CALENDAR.days_of(year, self.month, self.day)
        };

        let time = self.hour_of_day.unwrap_or(self.hour) * 3_600_000 + self.millis;
        days.checked_mul(DAY_MS)?.checked_add(time)
    }
}

/// Takes an integer of at most `length_max` characters, with its sign.
fn take_number(text: &mut &str, length_max: usize) -> Option<i64> {
    let sign = usize::from(text.starts_with('-'));
    let digit_count = text
        .bytes()
        .skip(sign)
        .take_while(u8::is_ascii_digit)
        .count();
    let length = (sign + digit_count).min(length_max);

    let (digits, rest) = text.split_at(length);
    *text = rest;
    digits.parse::<i32>().ok().map(i64::from)
}

/// The position of the name that `text` starts with, in full or with its first three letters.
fn take_name(text: &mut &str, names: &[&str]) -> Option<i64> {
    let position = names.iter().position(|name| {
        take_prefix(text, name) || take_prefix(text, name.get(..3).unwrap_or(name))
    });
    position.map(|position| position as i64)
}

/// The offset from UTC in minutes.
fn take_zone(text: &mut &str, letter: char, count: usize) -> Option<i64> {
    let mut has_colon = letter == 'X' && count == 3;
    if letter == 'X' && take_prefix(text, "Z") {
        return Some(0);
    }

    if letter != 'X' && !text.starts_with(['+', '-']) {
        let (name, hours) = ZONES.iter().find(|(name, _)| take_prefix(text, name))?;
        if *name != "GMT" || !text.starts_with(['+', '-']) {
            return Some(hours * 60);
        }
        has_colon = true;
    }

    let sign = if take_prefix(text, "-") {
        -1
    } else if take_prefix(text, "+") {
        1
    } else {
        return None;
    };
    let hours = take_number(text, 2).filter(|hours| (0..24).contains(hours))?;
    if letter == 'X' && count == 1 {
        return Some(sign * hours * 60);
    }
    if has_colon && !take_prefix(text, ":") {
        return None;
    }

    let minutes = take_number(text, 2).filter(|minutes| (0..60).contains(minutes))?;
    Some(sign * (hours * 60 + minutes))
}
