//! Computes where a follower truncates its log (KIP-101, KIP-279, KIP-320, and the diverging epoch
//! in Fetch). Only leader epochs decide this, never the high watermark.

use milena_probe::always;
use milena_types::{ErrorCode, LeaderEpoch, LogEndOffset, Offset};

/// A leader epoch and its end offset in some replica's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EpochEnd {
    /// The epoch.
    pub epoch: LeaderEpoch,
    /// The offset after its last record.
    pub end: Offset,
}

/// Checks whether a follower's log diverges from the leader's. The follower fetches from `from`,
/// and its last record has the epoch `last_fetched` (-1: unknown). `known` is the leader's largest
/// epoch that is not above `last_fetched`. Returns the diverging epoch if there is one, and
/// `OFFSET_OUT_OF_RANGE` if the leader knows no such epoch.
pub fn divergence(
    last_fetched: LeaderEpoch,
    from: Offset,
    known: Option<EpochEnd>,
) -> Result<Option<EpochEnd>, ErrorCode> {
    if last_fetched.get() < 0 {
        return Ok(None);
    }

    let known = known.ok_or(ErrorCode::OffsetOutOfRange)?;
    let diverges = known.epoch < last_fetched || known.end < from;
    Ok(diverges.then_some(known))
}

/// The `known` of [`divergence`] for a follower in the ISR or the ELR.
///
/// The leader's epochs below its `local_start` may be missing or out of date, since no batch on its
/// disk confirms them. Another follower then starts again, to be safe. But this one could be elected
/// while its log is empty. And it needs no check there: those records are committed, so it has them.
pub fn epoch_end_for_eligible(
    last_fetched: LeaderEpoch,
    known: EpochEnd,
    local_start: Offset,
) -> EpochEnd {
    if known.end > local_start {
        return known;
    }
    EpochEnd {
        epoch: last_fetched,
        end: local_start,
    }
}

/// The offset to which a follower truncates its log. `leader` is the diverging epoch from the
/// leader's answer, `own` this log's largest epoch that is not above it, and `log_end` the log end
/// offset. If `own` is older, the next fetch continues the search from there (KIP-279).
pub fn truncation_point(leader: EpochEnd, own: Option<EpochEnd>, log_end: LogEndOffset) -> Offset {
    always!(
        own.is_none_or(|own| own.epoch <= leader.epoch),
        "the search for a common epoch only goes back: {own:?} for {leader:?}"
    );

    let point = match own {
        Some(own) if own.epoch == leader.epoch => own.end.min(leader.end),
        Some(own) => own.end,
        None => leader.end,
    };
    point.min(log_end.offset())
}

/// A follower's log, as far as [`may_hide_divergence`] needs it.
#[derive(Clone, Copy, Debug)]
pub struct FollowerLog {
    /// The log start offset.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The high watermark. If the log was just truncated, it is the one from before.
    pub high_watermark: Offset,
    /// The epoch of the last record.
    pub last_epoch: Option<LeaderEpoch>,
}

/// Whether a follower's log may differ from the leader's, although the epochs show no difference.
///
/// A leader forgets the epochs of deleted records, and says that all of them end at its log start.
/// So a log that ends there passes the check, whatever its records are. No client can read them any
/// more, but they have made the follower's producer state: it may have a transaction that the
/// leader never had, or lack the marker that ended one. Such a transaction would stay open for ever.
///
/// The log is known to be right if its last record came from this leader, or if it is committed
/// exactly up to its end. A higher high watermark means an unclean election, and proves nothing.
pub fn may_hide_divergence(
    log: FollowerLog,
    leader_epoch: LeaderEpoch,
    leader_start: Offset,
) -> bool {
    let has_only_deleted_records = log.start < log.end && log.end == leader_start;
    let is_confirmed = log.last_epoch == Some(leader_epoch) || log.high_watermark == log.end;
    has_only_deleted_records && !is_confirmed
}

/// What a follower does when its fetch offset is out of the leader's range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reset {
    /// Truncate to the leader's log end offset: the leader was elected uncleanly.
    Truncate(Offset),
    /// Empty the log and restart at the leader's log start offset: the leader has deleted the
    /// records in between.
    RestartAt(Offset),
    /// Keep the log: the leader's log has changed in the meantime.
    Keep,
}

/// Compares the follower's log end offset with the leader's log, from `leader_start` to
/// `leader_end`.
pub fn reset(leader_start: Offset, leader_end: Offset, log_end: LogEndOffset) -> Reset {
    always!(leader_start <= leader_end, "a log starts before its end");
    if leader_end < log_end.offset() {
        return Reset::Truncate(leader_end);
    }
    if leader_start > log_end.offset() {
        return Reset::RestartAt(leader_start);
    }
    Reset::Keep
}

/// The leader epoch of the record before `offset`, whose own epoch is `epoch`. `earlier` is the
/// leader's largest epoch below that one. Epochs have gaps, so it need not be `epoch - 1`.
pub fn epoch_before(offset: Offset, epoch: LeaderEpoch, earlier: Option<EpochEnd>) -> LeaderEpoch {
    match earlier {
        Some(earlier) if earlier.end >= offset => earlier.epoch,
        _ => epoch,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(epoch: i32, end: i64) -> EpochEnd {
        EpochEnd {
            epoch: LeaderEpoch(epoch),
            end: Offset(end),
        }
    }

    #[test]
    fn an_eligible_follower_keeps_what_is_below_the_leaders_local_start() {
        let ask = |from, known| {
            let known = epoch_end_for_eligible(LeaderEpoch(3), known, Offset(50));
            divergence(LeaderEpoch(3), Offset(from), Some(known)).unwrap()
        };

        for outdated in [of(3, 0), of(1, 50)] {
            assert_eq!(ask(50, outdated), None);
            assert_eq!(ask(55, outdated), Some(of(3, 50)));
        }
        assert_eq!(ask(55, of(1, 51)), Some(of(1, 51)));
    }

    #[test]
    fn the_leader_detects_diverging_logs() {
        let ask = |epoch, from, known| divergence(LeaderEpoch(epoch), Offset(from), known);
        assert_eq!(
            ask(-1, 9, None),
            Ok(None),
            "without an epoch nothing is checked"
        );
        assert_eq!(ask(3, 9, Some(of(3, 12))), Ok(None));
        assert_eq!(
            ask(3, 9, Some(of(3, 8))),
            Ok(Some(of(3, 8))),
            "the epoch ends earlier at the leader"
        );
        assert_eq!(
            ask(3, 9, Some(of(2, 12))),
            Ok(Some(of(2, 12))),
            "the leader knows no epoch 3"
        );
        assert_eq!(ask(3, 9, None), Err(ErrorCode::OffsetOutOfRange));
    }

    #[test]
    fn a_follower_truncates_to_a_shared_epoch_or_steps_back_one() {
        let cut = |leader, own| truncation_point(leader, own, LogEndOffset(Offset(20))).get();
        assert_eq!(cut(of(3, 8), Some(of(3, 12))), 8);
        assert_eq!(cut(of(3, 15), Some(of(3, 12))), 12);
        assert_eq!(
            cut(of(3, 15), Some(of(2, 10))),
            10,
            "the follower has no epoch 3: its next fetch uses 2"
        );
        assert_eq!(cut(of(3, 15), None), 15);
        assert_eq!(cut(of(3, 25), None), 20, "never past its own end");
    }

    #[test]
    fn the_record_before_the_start_of_an_epoch_has_the_previous_epoch() {
        let before = |offset, earlier| epoch_before(Offset(offset), LeaderEpoch(7), earlier).get();
        assert_eq!(before(10, Some(of(3, 10))), 3);
        assert_eq!(before(11, Some(of(3, 10))), 7);
        assert_eq!(before(10, None), 7);
    }

    #[test]
    fn only_an_unconfirmed_log_that_ends_at_the_leaders_start_is_in_doubt() {
        let is_in_doubt = |high_watermark, leader_epoch, leader_start| {
            let log = FollowerLog {
                start: Offset(0),
                end: Offset(10),
                high_watermark: Offset(high_watermark),
                last_epoch: Some(LeaderEpoch(3)),
            };
            may_hide_divergence(log, LeaderEpoch(leader_epoch), Offset(leader_start))
        };

        assert!(is_in_doubt(8, 4, 10));
        assert!(is_in_doubt(12, 4, 10), "committed records were truncated");
        assert!(!is_in_doubt(10, 4, 10), "all its records are committed");
        assert!(!is_in_doubt(8, 3, 10), "this leader wrote the last record");
        assert!(
            !is_in_doubt(8, 4, 9),
            "the leader has checked the last record"
        );
    }

    #[test]
    fn an_out_of_range_log_is_truncated_or_restarted() {
        let end = LogEndOffset(Offset(10));
        assert_eq!(reset(Offset(0), Offset(8), end), Reset::Truncate(Offset(8)));
        assert_eq!(
            reset(Offset(12), Offset(20), end),
            Reset::RestartAt(Offset(12))
        );
        assert_eq!(reset(Offset(5), Offset(20), end), Reset::Keep);
        assert_eq!(reset(Offset(10), Offset(10), end), Reset::Keep);
    }
}
