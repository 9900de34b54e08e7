//! Prints an instant by a pattern.

use std::fmt::Write;

use super::calendar::{date_of, days_of, weekday};
use super::pattern::{Item, TimePattern, Unit};
use super::zone::format_offset;
use super::{DAY, Zone};
use crate::EvalError;
use crate::error::excerpt;

/// The value of a pattern letter at a local time. Weeks start on Sunday; the first has the 1st of January.
pub(super) fn field(letter: char, local: i64) -> i64 {
    let (days, time) = (local.div_euclid(DAY), local.rem_euclid(DAY));
    let ((year, month, day), hour) = (date_of(days), time / 3_600_000);
    let saturday = days - weekday(days) + 6;
    match letter {
        'G' => 1 + i64::from(year > 0),
        'u' => year,
        'y' => year.max(1 - year),
        'Y' => date_of(saturday).0,
        'w' => (saturday - days_of(date_of(saturday).0, 1, 1)) / 7 + 1,
        'W' => (day - 1 + weekday(days - day + 1)) / 7 + 1,
        'F' => (day - 1) / 7 + 1,
        'Q' | 'q' => (month + 2) / 3,
        'M' | 'L' => month,
        'd' => day,
        'D' => days - days_of(year, 1, 0),
        'E' | 'e' | 'c' => weekday(days) + 1,
        'a' => hour / 12 + 1,
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'm' => time / 60_000 % 60,
        's' => time / 1000 % 60,
        'A' => time,
        'N' => time * 1_000_000,
        _ => time % 1000 * 1_000_000,
    }
}

pub(super) fn cut(word: &str, length: usize) -> &str {
    word.get(..length).unwrap_or(word)
}

fn offset(letter: char, count: usize, millis: i64) -> String {
    let full = format_offset(millis);
    let minutes = cut(&full, 6);
    match (letter, count) {
        ('X', _) | ('Z', 5) if millis == 0 => "Z".to_owned(),
        ('O', _) | ('Z', 4) if millis == 0 => "GMT".to_owned(),
        ('O', 1) => format!("GMT{}", full.replace("+0", "+").replace("-0", "-").trim_end_matches(":00")),
        ('O', _) | ('Z', 4) => format!("GMT{full}"),
        (_, 5) => full,
        (_, 4) => full.replace(':', ""),
        ('Z', _) | (_, 2) => minutes.replace(':', ""),
        (_, 3) => minutes.to_owned(),
        _ => minutes.trim_end_matches(":00").replace(':', ""),
    }
}

fn number(out: &mut String, letter: char, (min, max): (usize, usize), value: i64) {
    let is_year = matches!(letter, 'y' | 'u' | 'Y');
    let value = match letter {
        'S' => value / 10i64.pow(9 - min as u32),
        _ if is_year && max == 2 => value.abs() % 100,
        _ => value,
    };
    let is_long_year = is_year && min >= 4 && value >= 10i64.pow(min as u32);
    out.push_str(if value < 0 {
        "-"
    } else if is_long_year {
        "+"
    } else {
        ""
    });
    // Writing to a string cannot fail.
    let _ = write!(out, "{:0min$}", value.abs());
}

/// Returns false if an item needs a unit that the value lacks.
fn write(out: &mut String, items: &[Item], (millis, local): (i64, i64), zone: &Zone, units: &[Unit]) -> bool {
    for item in items {
        match item {
            _ if item.unit().is_some_and(|unit| !units.contains(&unit)) => return false,
            Item::Literal(character) => out.push(*character),
            Item::Number { letter, min, max } => number(out, *letter, (*min, *max), field(*letter, local)),
            Item::Words { letter, words, length } => {
                out.push_str(cut(words[field(*letter, local) as usize - 1], *length));
            }
            Item::Offset(letter, count) => out.push_str(&offset(*letter, *count, local - millis)),
            Item::Zone('V') => out.push_str(&zone.id),
            Item::Zone(_) => out.push_str(&zone.abbreviation(millis)),
            Item::Optional(items) => {
                let start = out.len();
                if !write(out, items, (millis, local), zone, units) {
                    out.truncate(start);
                }
            }
        }
    }
    true
}

impl TimePattern {
    /// Prints an instant of which only the `units` are known.
    pub(crate) fn format(&self, millis: i64, zone: &Zone, units: &[Unit]) -> Result<String, EvalError> {
        let (mut out, local) = (String::new(), millis.saturating_add(zone.offset_at(millis)));
        if write(&mut out, &self.items, (millis, local), zone, units) {
            return Ok(out);
        }
        Err(EvalError::new(format!("The pattern {} has a field that the value lacks.", excerpt(&self.text))))
    }
}
