//! Places in a partition, as people name them.

use std::time::Duration;

use milena_admin::offsets::Target;
use milena_types::{Offset, Timestamp};

use super::ambiguity::{check_duration, check_time};
use super::time::{parse_duration, parse_time};

/// A place in a partition.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Position {
    /// The first record.
    Beginning,
    /// After the last record.
    End,
    /// This offset.
    At(Offset),
    /// The first record of this time or later.
    Time(Moment),
}

/// A point in time.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Moment {
    /// This time.
    At(Timestamp),
    /// This long before now.
    Ago(Duration),
}

impl Moment {
    /// Its timestamp. That is never negative, because Kafka gives those other meanings.
    pub fn as_of(self, now: Timestamp) -> Timestamp {
        match self {
            Moment::At(time) => time,
            Moment::Ago(age) => {
                let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
                Timestamp(now.get().saturating_sub(age).max(0))
            }
        }
    }
}

const MOMENTS: &str =
    "a time such as 2026-11-05 or 2026-11-05T14:30+01:00, an age such as 15m, or @milliseconds";

/// Parses a time, or an age such as `15m` or `-15m`.
pub fn parse_moment(text: &str) -> Result<Moment, String> {
    moment_among(text, "")
}

/// The error lists `alternatives` before the forms of a moment.
fn moment_among(text: &str, alternatives: &str) -> Result<Moment, String> {
    if let Ok(number) = text.parse::<u64>() {
        return Err(format!(
            "`{number}` may be a time or an age: write @{number} for milliseconds since 1970, or \
             add a unit as in {number}s"
        ));
    }

    check_time(text)?;
    if let Ok(time) = parse_time(text) {
        return Ok(Moment::At(time));
    }

    let age = text.strip_prefix('-').unwrap_or(text);
    check_duration(age)?;
    parse_duration(age)
        .map(Moment::Ago)
        .map_err(|_| format!("expected {alternatives}{MOMENTS}"))
}

/// Parses the name of an end, an offset, or a moment.
pub fn parse_position(text: &str) -> Result<Position, String> {
    match (text, text.parse::<i64>()) {
        ("beginning" | "earliest" | "start", _) => Ok(Position::Beginning),
        ("end" | "latest", _) => Ok(Position::End),
        (_, Ok(offset @ 0..)) => Ok(Position::At(Offset(offset))),
        (_, Ok(_)) => Err(
            "an offset cannot be negative; milena consume --last N prints the last records"
                .to_owned(),
        ),
        _ => moment_among(text, "beginning, end, an offset, ").map(Position::Time),
    }
}

/// Parses the place at which a group continues after a reset.
pub fn parse_target(text: &str) -> Result<Target, String> {
    match text {
        "earliest" | "beginning" => return Ok(Target::Earliest),
        "latest" | "end" => return Ok(Target::Latest),
        "current" => return Ok(Target::Current),
        _ => {}
    }

    if !text.is_empty() && text.bytes().all(|digit| digit.is_ascii_digit()) {
        let offset = text
            .parse()
            .map_err(|_| format!("the offset {text} is too large"))?;
        return Ok(Target::Offset(Offset(offset)));
    }

    check_time(text)?;
    parse_time(text).map(Target::Time).map_err(|_| {
        "expected earliest, latest, current, an offset, a time like 2026-11-05T14:30:00+01:00, \
         or @milliseconds since 1970"
            .to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_parsed() {
        let at = |time| Position::Time(Moment::At(Timestamp(time)));
        let a_minute_ago = Position::Time(Moment::Ago(Duration::from_secs(60)));
        for (text, expected) in [
            ("earliest", Position::Beginning),
            ("latest", Position::End),
            ("17", Position::At(Offset(17))),
            ("@17", at(17)),
            ("@1763712000000", at(1_763_712_000_000)),
            ("1970-01-02", at(86_400_000)),
            ("1m", a_minute_ago),
            ("-1m", a_minute_ago),
        ] {
            assert_eq!(parse_position(text), Ok(expected), "{text}");
        }

        for bad in ["", "-1", "@", "@-2", "first", "2026-02-30", "05/11/2026"] {
            assert!(parse_position(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn both_readings_are_named() {
        for (text, readings) in [
            ("6M", "6 minutes or 6 months"),
            ("-6M", "6 minutes or 6 months"),
            ("P6M", "6 minutes or 6 months"),
            ("05/11/2026", "2026-11-05 or 2026-05-11"),
            ("@1763712000", "milliseconds or seconds"),
            ("@1763712000000000", "milliseconds or microseconds"),
            ("@1763712000000000000", "milliseconds or nanoseconds"),
        ] {
            let message = parse_position(text).unwrap_err();
            assert!(message.contains(readings), "{message}");
        }
    }

    #[test]
    fn targets_are_parsed() {
        for (text, target) in [
            ("earliest", Target::Earliest),
            ("end", Target::Latest),
            ("current", Target::Current),
            ("2026", Target::Offset(Offset(2026))),
            ("@2026", Target::Time(Timestamp(2026))),
            ("1970-01-02", Target::Time(Timestamp(86_400_000))),
        ] {
            assert_eq!(parse_target(text), Ok(target), "{text}");
        }

        for bad in [
            "",
            "start",
            "-1",
            "99999999999999999999",
            "1970-02-31",
            "1h",
        ] {
            assert!(parse_target(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn an_age_does_not_reach_before_1970() {
        let moment = Moment::Ago(Duration::from_secs(1));
        assert_eq!(moment.as_of(Timestamp(998)), Timestamp(0));
    }
}
