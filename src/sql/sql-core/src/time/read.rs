//! Reads a date or time by a pattern.

use milena_text::date::iso::parse_offset;
use milena_text::date::letters::take_prefix;
use milena_text::date::{Calendar, weekday};

use super::format::cut;
use super::pattern::{Item, TimePattern, Unit};
use super::{DAY, Zone};
use crate::EvalError;
use crate::error::excerpt;

/// Java reads the abbreviation of a zone as a region, whose rules then decide on daylight saving
/// time.
const ABBREVIATIONS: [(&[&str], &str); 9] = [
    (&["PST", "PDT"], "America/Los_Angeles"),
    (&["MST", "MDT"], "America/Denver"),
    (&["CST", "CDT"], "America/Chicago"),
    (&["EST", "EDT"], "America/New_York"),
    (&["BST"], "Europe/London"),
    (&["CET", "CEST"], "Europe/Paris"),
    (&["EET", "EEST"], "Europe/Bucharest"),
    (&["JST"], "Asia/Tokyo"),
    (&["AEST", "AEDT"], "Australia/Sydney"),
];

/// Which of Java's rules a reading follows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Leniency {
    /// Those of `DateTimeFormatter`.
    Strict,
    /// Those of the older `SimpleDateFormat`.
    Lenient,
}

#[derive(Clone)]
struct Reader<'a> {
    rest: &'a str,
    /// By their pattern letters.
    fields: Vec<(char, i64)>,
    offset: Option<i64>,
    zone: Option<Zone>,
    /// The rules of Java's older `SimpleDateFormat`: any number of digits, and values that carry
    /// over.
    is_lenient: bool,
}

/// The digits that numbers of a fixed width need directly after a number.
fn reserved_digits(following: &[Item]) -> usize {
    let widths = following.iter().map_while(|item| match item {
        Item::Number { min, .. } => Some(*min),
        _ => None,
    });
    widths.sum()
}

impl Reader<'_> {
    fn eat(&mut self, word: &str) -> bool {
        take_prefix(&mut self.rest, word)
    }

    fn read(&mut self, items: &[Item]) -> Option<()> {
        for (index, item) in items.iter().enumerate() {
            match item {
                Item::Literal(character) => {
                    if !self.eat(character.encode_utf8(&mut [0; 4])) {
                        return None;
                    }
                }
                Item::Number { letter, min, max } => {
                    self.number(*letter, *min, *max, reserved_digits(&items[index + 1..]))?;
                }
                Item::Words {
                    letter,
                    words,
                    length,
                } => {
                    let lengths = if self.is_lenient || *length > 3 {
                        [usize::MAX, 3]
                    } else {
                        [*length; 2]
                    };
                    let position = lengths.iter().find_map(|&length| {
                        words.iter().position(|word| self.eat(cut(word, length)))
                    })?;
                    self.fields.push((*letter, position as i64 + 1));
                }
                Item::Offset(letter, count) => self.offset = Some(self.offset(*letter, *count)?),
                Item::Zone(_) => self.zone = Some(self.zone()?),
                Item::Optional(items) => {
                    let mut attempt = self.clone();
                    if attempt.read(items).is_some() {
                        *self = attempt;
                    }
                }
            }
        }

        Some(())
    }

    /// Reads a field of `min` to `max` digits, and leaves `reserved` digits for the fields after
    /// it.
    fn number(&mut self, letter: char, min: usize, max: usize, reserved: usize) -> Option<()> {
        let sign = if letter == 'u' && self.eat("-") {
            -1
        } else {
            1
        };
        let digits = self
            .rest
            .bytes()
            .take(40)
            .take_while(u8::is_ascii_digit)
            .count();
        let width = if self.is_lenient && reserved == 0 {
            digits.min(18)
        } else {
            digits.saturating_sub(reserved).clamp(min, max)
        };
        if width > digits {
            return None;
        }

        let (number, rest) = self.rest.split_at_checked(width)?;
        let number: i64 = number.parse().ok()?;
        let value = match letter {
            'S' => number.checked_mul(10i64.pow(9 - min as u32))?,
            'y' | 'u' | 'Y' if max == 2 && width == 2 => 2000 + number,
            // Java wants a sign before a year that is longer than its field.
            'y' | 'u' | 'Y' if min >= 4 && width > min && !self.is_lenient => return None,
            _ => sign * number,
        };
        self.fields.push((letter, value));
        self.rest = rest;
        Some(())
    }

    fn offset(&mut self, letter: char, count: usize) -> Option<i64> {
        let is_named = letter == 'O' || (letter, count) == ('Z', 4);
        if is_named && !self.eat("GMT") {
            return None;
        }

        let accepts_z = letter == 'X' || (letter, count) == ('Z', 5);
        if (is_named && !self.rest.starts_with(['+', '-'])) || (accepts_z && self.eat("Z")) {
            return Some(0);
        }

        // In a shape, `+` stands for the sign and `0` for a digit.
        let shapes: &[&str] = match (letter, count) {
            _ if is_named => &["+00:00", "+0:00", "+00", "+0"],
            (_, 5) => &["+00:00:00", "+00:00"],
            (_, 4) => &["+000000", "+0000"],
            ('Z', _) | (_, 2) => &["+0000"],
            (_, 3) => &["+00:00"],
            _ => &["+0000", "+00"],
        };

        let fits = |(shape, byte): (u8, u8)| {
            shape == b'+' || shape == byte || (shape == b'0' && byte.is_ascii_digit())
        };
        let (text, rest) = shapes.iter().find_map(|shape| {
            self.rest
                .split_at_checked(shape.len())
                .filter(|(text, _)| shape.bytes().zip(text.bytes()).all(fits))
        })?;
        self.rest = rest;

        let has_one_digit_hour = text.find(':') == Some(2);
        if has_one_digit_hour {
            parse_offset(&format!("{}0{}", &text[..1], &text[1..]))
        } else {
            parse_offset(text)
        }
    }

    /// Reads the longest text that names a zone.
    fn zone(&mut self) -> Option<Zone> {
        let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"/_+-:".contains(byte);
        let longest = self.rest.bytes().take(40).take_while(is_part).count();
        for length in (1..=longest).rev() {
            let (id, rest) = self.rest.split_at(length);
            let region = ABBREVIATIONS
                .iter()
                .find(|(names, _)| names.contains(&id.to_ascii_uppercase().as_str()));
            if let Some(zone) = Zone::parse(region.map_or(id, |(_, region)| region)) {
                self.rest = rest;
                return Some(zone);
            }
        }
        None
    }

    /// The first field with one of the letters; `Err` if it is out of its range.
    fn get(&self, letters: &str, low: i64, high: i64) -> Result<Option<i64>, ()> {
        let value = self
            .fields
            .iter()
            .find(|(letter, _)| letters.contains(*letter))
            .map(|(_, value)| *value);
        let range = if self.is_lenient {
            low.min(0)..=high.max(9999)
        } else {
            low..=high
        };

        if value.is_none_or(|value| range.contains(&value)) {
            Ok(value)
        } else {
            Err(())
        }
    }

    fn days(&self) -> Result<i64, ()> {
        let year = self.get("yuY", -999_999, 999_999)?.unwrap_or(1970);
        // The era 1 is BC.
        let year = if self.get("G", 1, 2)? == Some(1) {
            1 - year
        } else {
            year
        };
        let year_length = Calendar::Iso.days_of(year + 1, 1, 1) - Calendar::Iso.days_of(year, 1, 1);
        if let Some(day) = self.get("D", 1, year_length)? {
            return Ok(Calendar::Iso.days_of(year, 1, day));
        }

        let month = self.get("ML", 1, 12)?.unwrap_or(1);
        let mut day = self.get("d", 1, 31)?.unwrap_or(1);
        if !self.is_lenient {
            // Java's default rules read the 31st of a shorter month as its last day.
            day = day.min(Calendar::Iso.month_length(year, month));
        }
        Ok(Calendar::Iso.days_of(year, month, day))
    }

    fn time(&self) -> Result<i64, ()> {
        let millis_of_day = self.get("A", 0, DAY - 1)?;
        let nanos_of_day = self.get("N", 0, DAY * 1_000_000 - 1)?;
        if let Some(millis) = millis_of_day.or(nanos_of_day.map(|nanos| nanos / 1_000_000)) {
            return Ok(millis);
        }

        let half_day_start = self.get("a", 1, 2)?.map_or(0, |half| (half - 1) * 12);
        let hour_of_half_day = self
            .get("h", 0, 12)?
            .or(self.get("K", 0, 11)?)
            .map_or(0, |hour| hour % 12);
        let hour = self
            .get("H", 0, 24)?
            .or(self.get("k", 0, 24)?.map(|hour| hour % 24))
            .unwrap_or(half_day_start + hour_of_half_day);
        let minute = self.get("m", 0, 59)?.unwrap_or(0);
        let second = self.get("s", 0, 59)?.unwrap_or(0);
        let nanos = self.get("Sn", 0, 999_999_999)?.unwrap_or(0);

        let millis = (hour * 3600 + minute * 60 + second) * 1000 + nanos / 1_000_000;
        if millis <= DAY || self.is_lenient {
            Ok(millis)
        } else {
            Err(())
        }
    }

    fn has(&self, letters: &str) -> bool {
        self.fields
            .iter()
            .any(|(letter, _)| letters.contains(*letter))
    }

    fn instant(&self, default: &Zone) -> Option<i64> {
        let days = self.days().ok()?;
        let time = self.time().ok()?;

        // The name of a weekday must agree with a complete date.
        let is_whole_date = self.has("yu") && self.has("dD") && !self.is_lenient;
        let contradicts =
            |(letter, value): &(char, i64)| "Eec".contains(*letter) && weekday(days) + 1 != *value;
        if is_whole_date && self.fields.iter().any(contradicts) {
            return None;
        }

        let local = days * DAY + time;
        Some(match self.offset {
            Some(offset) => local - offset,
            None => self.zone.as_ref().unwrap_or(default).instant_of(local),
        })
    }
}

impl TimePattern {
    /// The milliseconds since 1970; fields that the pattern lacks are those of 1970-01-01T00:00Z.
    ///
    /// # Errors
    /// If the text does not fit the pattern, or a field is out of its range.
    pub fn parse_millis(&self, text: &str) -> Result<i64, EvalError> {
        self.parse(text, &Zone::utc(), Leniency::Strict)
    }

    /// Reads an instant in `zone`, unless the text has its own. A lenient reading also ignores text
    /// at the end.
    pub(crate) fn parse(
        &self,
        text: &str,
        zone: &Zone,
        leniency: Leniency,
    ) -> Result<i64, EvalError> {
        let is_lenient = leniency == Leniency::Lenient;
        let mut reader = Reader {
            rest: text,
            fields: Vec::new(),
            offset: None,
            zone: None,
            is_lenient,
        };

        if reader.read(&self.items).is_some()
            && (is_lenient || reader.rest.is_empty())
            && let Some(millis) = reader.instant(zone)
        {
            return Ok(millis);
        }

        Err(EvalError::new(format!(
            "{} does not fit the pattern {}.",
            excerpt(text),
            excerpt(&self.text)
        )))
    }

    /// Whether the pattern has a field of this unit outside of its optional sections.
    pub(crate) fn needs(&self, unit: Unit) -> bool {
        self.items.iter().any(|item| item.unit() == Some(unit))
    }
}
