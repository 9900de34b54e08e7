//! Prints an instant by a pattern.

use std::fmt::Write;

use milena_text::date::iso::format_offset;
use milena_text::date::{Calendar, letters, weekday};

use super::pattern::{Item, TimePattern, Unit};
use super::{DAY, Zone};
use crate::EvalError;
use crate::error::excerpt;

/// The value of a pattern letter at a local time.
fn field(letter: char, local: i64) -> i64 {
    let days = local.div_euclid(DAY);
    let time = local.rem_euclid(DAY);

    match letter {
        'u' => Calendar::Iso.date_of(days).0,
        'Q' | 'q' => (field('M', local) + 2) / 3,
        'e' | 'c' => weekday(days) + 1,
        'A' => time,
        'N' => time * 1_000_000,
        'S' | 'n' => time % 1000 * 1_000_000,
        _ => letters::field(Calendar::Iso, letter, local)
            .expect("a compiled pattern has only known letters"),
    }
}

pub(super) fn cut(word: &str, length: usize) -> &str {
    word.get(..length).unwrap_or(word)
}

/// Prints an offset from UTC as `count` repeats of the pattern letter ask for.
fn offset(letter: char, count: usize, millis: i64) -> String {
    let full = format_offset(millis);
    let minutes = cut(&full, 6);

    match (letter, count) {
        ('X', _) | ('Z', 5) if millis == 0 => "Z".to_owned(),
        ('O', _) | ('Z', 4) if millis == 0 => "GMT".to_owned(),
        ('O', 1) => format!(
            "GMT{}",
            full.replace("+0", "+")
                .replace("-0", "-")
                .trim_end_matches(":00")
        ),
        ('O', _) | ('Z', 4) => format!("GMT{full}"),
        (_, 5) => full,
        (_, 4) => full.replace(':', ""),
        ('Z', _) | (_, 2) => minutes.replace(':', ""),
        (_, 3) => minutes.to_owned(),
        _ => minutes.trim_end_matches(":00").replace(':', ""),
    }
}

/// Prints a field with at least `min` digits. A fraction is cut to that many.
fn number(out: &mut String, letter: char, (min, max): (usize, usize), value: i64) {
    let is_year = matches!(letter, 'y' | 'u' | 'Y');
    let value = match letter {
        'S' => value / 10i64.pow(9 - min as u32),
        _ if is_year && max == 2 => value.abs() % 100,
        _ => value,
    };

    let is_long_year = is_year && min >= 4 && value >= 10i64.pow(min as u32);
    if value < 0 {
        out.push('-');
    } else if is_long_year {
        out.push('+');
    }

    // Writing to a string cannot fail.
    let _ = write!(out, "{:0min$}", value.abs());
}

/// Returns false if an item needs a unit that the value lacks.
fn write(
    out: &mut String,
    items: &[Item],
    (millis, local): (i64, i64),
    zone: &Zone,
    units: &[Unit],
) -> bool {
    for item in items {
        match item {
            _ if item.unit().is_some_and(|unit| !units.contains(&unit)) => return false,
            Item::Literal(character) => out.push(*character),
            Item::Number { letter, min, max } => {
                number(out, *letter, (*min, *max), field(*letter, local))
            }
            Item::Words {
                letter,
                words,
                length,
            } => {
                out.push_str(cut(words[field(*letter, local) as usize - 1], *length));
            }
            Item::Offset(letter, count) => out.push_str(&offset(*letter, *count, local - millis)),
            Item::Zone('V') => out.push_str(zone.id()),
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
    pub(crate) fn format(
        &self,
        millis: i64,
        zone: &Zone,
        units: &[Unit],
    ) -> Result<String, EvalError> {
        let mut out = String::new();
        let local = millis.saturating_add(zone.offset_at(millis));
        if write(&mut out, &self.items, (millis, local), zone, units) {
            return Ok(out);
        }

        Err(EvalError::new(format!(
            "The pattern {} has a field that the value lacks.",
            excerpt(&self.text)
        )))
    }
}
