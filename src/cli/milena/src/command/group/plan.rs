//! Decides which offsets a reset commits. No I/O.

use std::str::FromStr;

use milena_types::{Offset, Timestamp};

use crate::input::time::{parse_time, show_time};

/// Where a group continues.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Target {
    /// At the first record of the log.
    Earliest,
    /// At the end of the log.
    Latest,
    /// At the committed offset, or at the end of the log if there is none.
    Current,
    /// At this offset.
    Offset(Offset),
    /// At the first record with at least this timestamp.
    Time(Timestamp),
    /// At the committed offset plus this number.
    Shift(i64),
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Target, String> {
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

        parse_time(text).map(Target::Time).map_err(|_| {
            "expected earliest, latest, current, an offset, a time like 2026-11-05T14:30:00+01:00, \
             or @milliseconds since 1970"
                .to_owned()
        })
    }
}

/// What is known about a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Known {
    /// The committed offset.
    pub committed: Option<Offset>,
    /// The first offset of the log.
    pub start: Offset,
    /// The end of the log.
    pub end: Offset,
    /// The first record with at least the timestamp of [`Target::Time`], if there is one.
    pub at_time: Option<Offset>,
}

/// The new offset of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewOffset {
    /// The offset.
    pub offset: Offset,
    /// Why it is not what the target says; empty if it is.
    pub note: String,
}

/// The offset in the log that comes nearest to `target`.
pub fn new_offset(target: Target, known: Known) -> Result<NewOffset, String> {
    let plain = |offset| NewOffset {
        offset,
        note: String::new(),
    };
    let noted = |offset, note| NewOffset { offset, note };
    let within = |offset: Offset| {
        if offset < known.start {
            noted(known.start, format!("the log starts after offset {offset}"))
        } else if offset > known.end {
            noted(known.end, format!("the log ends before offset {offset}"))
        } else {
            plain(offset)
        }
    };

    Ok(match target {
        Target::Earliest => plain(known.start),
        Target::Latest => plain(known.end),
        Target::Current => match known.committed {
            Some(offset) => plain(offset),
            None => noted(
                known.end,
                "no committed offset: the end of the log".to_owned(),
            ),
        },
        Target::Offset(offset) => within(offset),
        Target::Time(time) => match known.at_time {
            Some(offset) => plain(offset),
            None => noted(
                known.end,
                format!("no record since {}: the end of the log", show_time(time)),
            ),
        },
        Target::Shift(by) => {
            let from = known
                .committed
                .ok_or("there is no committed offset to shift")?;
            within(Offset(from.get().saturating_add(by)))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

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
            assert_eq!(text.parse(), Ok(target), "{text}");
        }

        for bad in [
            "",
            "start",
            "-1",
            "99999999999999999999",
            "1970-02-31",
            "1h",
        ] {
            assert!(bad.parse::<Target>().is_err(), "{bad}");
        }
    }

    #[test]
    fn new_offsets_stay_within_the_log() {
        let known = Known {
            committed: Some(Offset(20)),
            start: Offset(10),
            end: Offset(30),
            at_time: None,
        };
        let new = |target, known| {
            new_offset(target, known).map(|new| (new.offset.get(), !new.note.is_empty()))
        };

        for (target, expected) in [
            (Target::Earliest, (10, false)),
            (Target::Latest, (30, false)),
            (Target::Current, (20, false)),
            (Target::Offset(Offset(10)), (10, false)),
            (Target::Offset(Offset(9)), (10, true)),
            (Target::Offset(Offset(31)), (30, true)),
            (Target::Time(Timestamp(5)), (30, true)),
            (Target::Shift(-5), (15, false)),
            (Target::Shift(-15), (10, true)),
            (Target::Shift(i64::MAX), (30, true)),
        ] {
            assert_eq!(new(target, known), Ok(expected), "{target:?}");
        }

        let fresh = Known {
            committed: None,
            at_time: Some(Offset(12)),
            ..known
        };
        assert_eq!(new(Target::Current, fresh), Ok((30, true)));
        assert_eq!(new(Target::Time(Timestamp(5)), fresh), Ok((12, false)));
        assert!(new(Target::Shift(1), fresh).is_err());
    }
}
