//! Decides which offsets a reset commits. No I/O.

use milena_types::{Offset, Timestamp};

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

impl Target {
    /// The timestamp that must be looked up for this target.
    pub fn time(self) -> Option<Timestamp> {
        match self {
            Target::Time(time) => Some(time),
            _ => None,
        }
    }
}

/// What the leader says about a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogOffsets {
    /// The first offset of the log.
    pub start: Offset,
    /// The end of the log; never before `start`.
    pub end: Offset,
    /// The first record with at least the timestamp of [`Target::Time`], if there is one. A record
    /// that has just arrived may lie after `end`.
    pub at_time: Option<Offset>,
}

/// The new offset of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NewOffset {
    /// The offset.
    pub offset: Offset,
    /// `None` if the offset is what the target says.
    pub adjustment: Option<Adjustment>,
}

/// Why a new offset is an end of the log, and not what the target says.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Adjustment {
    /// This offset lies before the start of the log.
    BeforeStart(Offset),
    /// This offset lies after the end of the log.
    AfterEnd(Offset),
    /// The group has no committed offset.
    NotCommitted,
    /// All records are older than this time.
    NoRecordSince(Timestamp),
}

/// The error of [`Target::Shift`] for a partition without a committed offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("there is no committed offset to shift")]
pub struct NothingToShift;

/// The offset in the log that comes nearest to `target`.
pub fn new_offset(
    target: Target,
    committed: Option<Offset>,
    log: LogOffsets,
) -> Result<NewOffset, NothingToShift> {
    let exact = |offset| NewOffset {
        offset,
        adjustment: None,
    };
    let adjusted = |offset, reason| NewOffset {
        offset,
        adjustment: Some(reason),
    };
    let within = |offset: Offset| {
        if offset < log.start {
            adjusted(log.start, Adjustment::BeforeStart(offset))
        } else if offset > log.end {
            adjusted(log.end, Adjustment::AfterEnd(offset))
        } else {
            exact(offset)
        }
    };

    Ok(match target {
        Target::Earliest => exact(log.start),
        Target::Latest => exact(log.end),
        Target::Current => match committed {
            Some(offset) => exact(offset),
            None => adjusted(log.end, Adjustment::NotCommitted),
        },
        Target::Offset(offset) => within(offset),
        Target::Time(time) => match log.at_time {
            Some(offset) => exact(offset),
            None => adjusted(log.end, Adjustment::NoRecordSince(time)),
        },
        Target::Shift(by) => {
            let from = committed.ok_or(NothingToShift)?;
            within(Offset(from.get().saturating_add(by)))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_offsets_stay_within_the_log() {
        let committed = Some(Offset(20));
        let log = LogOffsets {
            start: Offset(10),
            end: Offset(30),
            at_time: None,
        };
        let new = |target, committed, log| {
            new_offset(target, committed, log)
                .map(|new| (new.offset.get(), new.adjustment.is_some()))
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
            assert_eq!(new(target, committed, log), Ok(expected), "{target:?}");
        }

        let fresh = LogOffsets {
            at_time: Some(Offset(12)),
            ..log
        };
        assert_eq!(new(Target::Current, None, fresh), Ok((30, true)));
        assert_eq!(
            new(Target::Time(Timestamp(5)), None, fresh),
            Ok((12, false))
        );
        assert!(new(Target::Shift(1), None, fresh).is_err());
    }
}
