//! Decides which segments are deleted, by Kafka's retention rules. Pure; `write/retain.rs` does the
//! I/O.
//!
//! The oldest segments are deleted first, and none is skipped. Nothing at or above the bound (the
//! high watermark or the last stable offset) is deleted. The rules apply in this order: segments
//! below the log start offset, then those beyond `retention.bytes`, then those older than
//! `retention.ms`. The active segment is deleted only if it has records and `cleanup.policy` contains
//! `delete`. It is rolled first. Unlike in Kafka, that also happens when all its records are below the
//! log start offset, so that deleting them frees a full disk.

use milena_probe::always;
use milena_types::{Offset, Timestamp};

/// The facts about a segment that retention needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentAge {
    /// The offset after its last record.
    pub end: Offset,
    /// Its bytes.
    pub size: u64,
    /// Its largest timestamp, or when this process last saw it change if its records have none.
    pub newest: Timestamp,
}

/// The retention settings of a topic. A negative limit means no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Retention {
    /// Whether `cleanup.policy` contains `delete`. Otherwise only segments below the log start
    /// offset are deleted.
    pub delete: bool,
    /// `retention.ms`.
    pub ms: i64,
    /// `retention.bytes`.
    pub bytes: i64,
}

/// The segments to delete.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Plan {
    /// The number of segments to delete, starting with the oldest one.
    pub delete: usize,
    /// How many of them are below the log start offset.
    pub below_start: usize,
    /// How many exceed `retention.bytes`.
    pub by_size: usize,
    /// How many exceed `retention.ms`.
    pub by_time: usize,
    /// Whether the active segment is among them, so that it must be rolled first.
    pub roll_active: bool,
}

/// Makes a plan for `segments`, oldest first. The last one is active.
pub fn plan(
    segments: &[SegmentAge],
    log_start: Offset,
    bound: Offset,
    retention: Retention,
    now: Timestamp,
) -> Plan {
    always!(!segments.is_empty(), "a log has an active segment");
    always!(segments.windows(2).all(|pair| pair[0].end <= pair[1].end));

    let last = segments.len() - 1;
    let may_delete = |index: usize| {
        let Some(segment) = segments.get(index) else {
            return false;
        };
        let stays_active = index == last && (segment.size == 0 || !retention.delete);
        segment.end <= bound && !stays_active
    };

    let mut plan = Plan::default();
    while may_delete(plan.delete) && segments[plan.delete].end <= log_start {
        plan.delete += 1;
        plan.below_start += 1;
    }

    if retention.delete && retention.bytes >= 0 {
        let rest: u64 = segments[plan.delete..]
            .iter()
            .map(|segment| segment.size)
            .sum();
        let mut excess = rest.saturating_sub(retention.bytes.unsigned_abs());
        while may_delete(plan.delete) && excess > 0 && segments[plan.delete].size <= excess {
            excess -= segments[plan.delete].size;
            plan.delete += 1;
            plan.by_size += 1;
        }
    }

    if retention.delete && retention.ms >= 0 {
        let is_old =
            |segment: &SegmentAge| now.get().saturating_sub(segment.newest.get()) > retention.ms;
        while may_delete(plan.delete) && is_old(&segments[plan.delete]) {
            plan.delete += 1;
            plan.by_time += 1;
        }
    }

    plan.roll_active = plan.delete == segments.len();
    always!(
        segments[..plan.delete]
            .iter()
            .all(|segment| segment.end <= bound),
        "retention deletes nothing above its bound"
    );
    plan
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const FOR_EVER: Retention = Retention {
        delete: true,
        ms: -1,
        bytes: -1,
    };

    fn segments(shapes: &[(i64, u64, i64)]) -> Vec<SegmentAge> {
        let segment = |(end, size, newest): &(i64, u64, i64)| SegmentAge {
            end: Offset(*end),
            size: *size,
            newest: Timestamp(*newest),
        };
        shapes.iter().map(segment).collect()
    }

    fn deleted(shapes: &[(i64, u64, i64)], start: i64, bound: i64, retention: Retention) -> usize {
        plan(
            &segments(shapes),
            Offset(start),
            Offset(bound),
            retention,
            Timestamp(1000),
        )
        .delete
    }

    const THREE: &[(i64, u64, i64)] = &[(10, 100, 500), (20, 100, 700), (30, 50, 900)];

    #[test]
    fn old_segments_are_deleted_until_the_first_young_one() {
        let days = |ms| Retention { ms, ..FOR_EVER };
        assert_eq!(
            deleted(THREE, 0, 30, days(500)),
            0,
            "a segment exactly as old as the limit stays"
        );
        assert_eq!(deleted(THREE, 0, 30, days(499)), 1);
        assert_eq!(
            deleted(THREE, 0, 30, days(99)),
            3,
            "the active segment is deleted too"
        );
        assert_eq!(deleted(THREE, 0, 19, days(0)), 1, "never above the bound");

        let young_first = [(10, 100, 2000), (20, 100, 1), (30, 1, 1)];
        assert_eq!(
            deleted(&young_first, 0, 30, days(10)),
            0,
            "a young segment protects the later ones"
        );
        assert_eq!(deleted(THREE, 0, 30, days(-1)), 0);
    }

    #[test]
    fn segments_are_deleted_while_the_rest_is_at_least_as_large_as_the_limit() {
        let bytes = |bytes| Retention { bytes, ..FOR_EVER };
        assert_eq!(deleted(THREE, 0, 30, bytes(250)), 0);
        assert_eq!(
            deleted(THREE, 0, 30, bytes(151)),
            0,
            "without the first segment, the log would be smaller than the limit"
        );
        assert_eq!(deleted(THREE, 0, 30, bytes(150)), 1);
        assert_eq!(deleted(THREE, 0, 30, bytes(0)), 3);
        assert_eq!(deleted(THREE, 0, 10, bytes(0)), 1);
        assert_eq!(deleted(THREE, 0, 30, bytes(-1)), 0);
    }

    #[test]
    fn segments_below_the_log_start_are_deleted_under_any_policy() {
        let kept = Retention {
            delete: false,
            ms: 0,
            bytes: 0,
        };
        assert_eq!(deleted(THREE, 20, 30, kept), 2);
        assert_eq!(deleted(THREE, 19, 30, kept), 1);
        assert_eq!(deleted(THREE, 30, 30, kept), 2, "the active segment stays");
        assert_eq!(deleted(THREE, 19, 30, FOR_EVER), 1);
    }

    #[test]
    fn the_active_segment_goes_with_its_last_record() {
        assert_eq!(deleted(THREE, 29, 30, FOR_EVER), 2);
        assert_eq!(deleted(THREE, 30, 30, FOR_EVER), 3);
    }

    #[test]
    fn an_empty_active_segment_is_not_rolled() {
        let all = Retention {
            delete: true,
            ms: 0,
            bytes: 0,
        };
        assert_eq!(deleted(&[(10, 100, 1), (10, 0, 1)], 0, 10, all), 1);
        assert_eq!(deleted(&[(0, 0, 1)], 0, 0, all), 0);
    }

    proptest! {
        #[test]
        fn a_plan_respects_the_bound_and_is_complete(
            sizes in prop::collection::vec((1i64..20, 0u64..200, 0i64..1500), 1..8),
            start in 0i64..40,
            bound in 0i64..120,
            delete: bool,
            ms in -1i64..1200,
            bytes in -1i64..900,
        ) {
            let mut end = 0;
            let shapes: Vec<(i64, u64, i64)> = sizes.iter().map(|(len, size, newest)| {
                end += len;
                (end, *size, *newest)
            }).collect();
            let all = segments(&shapes);
            let retention = Retention { delete, ms, bytes };
            let now = Timestamp(1000);
            let first = plan(&all, Offset(start), Offset(bound), retention, now);
            prop_assert_eq!(first.delete, first.below_start + first.by_size + first.by_time);
            for gone in &all[..first.delete] {
                let by_start = gone.end.get() <= start;
                let by_time = delete && ms >= 0 && 1000 - gone.newest.get() > ms;
                prop_assert!(gone.end.get() <= bound);
                prop_assert!(
                    by_start || by_time || (delete && bytes >= 0),
                    "each segment is deleted for a reason"
                );
            }
            let left: u64 = all[first.delete..].iter().map(|segment| segment.size).sum();
            if first.by_size > 0 {
                let kept = &all[first.below_start + first.by_size..];
                let before: u64 = kept.iter().map(|segment| segment.size).sum();
                prop_assert!(
                    before >= bytes.unsigned_abs(),
                    "the size limit keeps at least that many bytes"
                );
                prop_assert!(left <= before);
            }
            if first.delete < all.len() {
                let rest = plan(&all[first.delete..], Offset(start), Offset(bound), retention, now);
                prop_assert_eq!(rest.delete, 0, "a second plan deletes nothing more");
            }
        }
    }
}
