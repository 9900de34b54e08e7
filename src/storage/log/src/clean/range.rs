//! Decides which section of a log may be cleaned, how dirty it is, and which log is cleaned first,
//! by Kafka's rules. Pure.

use milena_probe::always;
use milena_types::{Offset, Timestamp};

/// The topic's settings for compaction.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CleanRules {
    /// A log is cleaned when more than this part of it is dirty: `min.cleanable.dirty.ratio`, 0 to
    /// 1.
    pub min_dirty_ratio: f64,
    /// The minimum age of a record before it can be removed, in milliseconds:
    /// `min.compaction.lag.ms`.
    pub min_lag_ms: i64,
    /// A log with a dirty record older than this is cleaned whatever its ratio, in milliseconds:
    /// `max.compaction.lag.ms`.
    pub max_lag_ms: i64,
    /// How long tombstones and transaction markers stay after the first cleaning that reads them,
    /// in milliseconds: `delete.retention.ms` (KIP-534).
    pub delete_retention_ms: i64,
}

/// The facts about a rolled segment that the cleaner needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentFacts {
    /// Its base offset.
    pub base: Offset,
    /// The base offset of the next segment.
    pub end: Offset,
    /// Its bytes.
    pub size: u64,
    /// The largest timestamp of its first batch.
    pub first_timestamp: Option<Timestamp>,
    /// Its largest timestamp, or when it was last written if its records have none.
    pub newest: Timestamp,
}

/// The dirty section of a log.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct DirtySection {
    /// Everything below this offset is clean.
    pub first_dirty: Offset,
    /// Nothing from this offset on may be cleaned. It is a segment's base offset, or `first_dirty`.
    pub end: Offset,
    /// Bytes of the segments below `first_dirty`.
    pub clean_bytes: u64,
    /// Bytes of the dirty segments that may be cleaned.
    pub dirty_bytes: u64,
    /// The oldest dirty record is older than `max.compaction.lag.ms`.
    pub is_overdue: bool,
}

/// Finds the dirty section of a log with the rolled segments `rolled`. `cleaned_to`: the offset in
/// the cleaner checkpoint. `stable`: records from this offset on must not be touched. It is the
/// high watermark (KAFKA-13194), or the first offset of a transaction that is still open there.
///
/// The active segment is never cleaned. A segment with a record younger than the minimum lag is not
/// cleaned either, nor is any segment after it.
pub fn measure(
    rolled: &[SegmentFacts],
    log_start: Offset,
    cleaned_to: Option<Offset>,
    stable: Offset,
    rules: &CleanRules,
    now: Timestamp,
) -> DirtySection {
    let active = rolled.last().map_or(log_start, |last| last.end);
    for pair in rolled.windows(2) {
        always!(pair[0].end == pair[1].base, "segments are contiguous");
    }

    // ignore a checkpoint outside the log: the log was truncated below it, or retention deleted
    // beyond it
    let first_dirty = cleaned_to
        .filter(|to| (log_start..=active).contains(to))
        .unwrap_or(log_start);

    // Cleaning stops at the stable offset, the active segment, or the first young segment.
    let mut bound = stable.min(active);
    if rules.min_lag_ms > 0 {
        let is_young = |segment: &SegmentFacts| {
            now.get().saturating_sub(segment.newest.get()) < rules.min_lag_ms
        };
        let first_young = rolled
            .iter()
            .find(|segment| segment.end > first_dirty && is_young(segment));
        if let Some(young) = first_young {
            bound = bound.min(young.base);
        }
    }

    let mut end = first_dirty;
    let mut clean_bytes = 0;
    let mut dirty_bytes = 0;
    for segment in rolled.iter().filter(|segment| segment.end <= bound) {
        end = segment.end.max(first_dirty);
        if segment.end > first_dirty {
            dirty_bytes += segment.size;
        } else {
            clean_bytes += segment.size;
        }
    }

    let oldest_dirty = rolled
        .iter()
        .filter(|segment| segment.end > first_dirty)
        .filter_map(|segment| segment.first_timestamp)
        .filter(|timestamp| timestamp.get() > 0)
        .min();
    let overdue_before = now.get().saturating_sub(rules.max_lag_ms.max(0));

    let dirt = DirtySection {
        first_dirty,
        end,
        clean_bytes,
        dirty_bytes,
        is_overdue: oldest_dirty.is_some_and(|oldest| oldest.get() < overdue_before),
    };

    always!(
        dirt.end <= stable.max(first_dirty),
        "nothing above the stable offset is cleaned"
    );
    always!(
        dirt.end <= active.max(first_dirty),
        "the active segment is not cleaned"
    );
    dirt
}

impl DirtySection {
    /// The part of the cleanable bytes that is dirty, 0 to 1.
    pub fn ratio(&self) -> f64 {
        let all = self.clean_bytes + self.dirty_bytes;
        if all == 0 {
            0.0
        } else {
            self.dirty_bytes as f64 / all as f64
        }
    }

    /// Whether the log should be cleaned now.
    pub fn is_due(&self, rules: &CleanRules) -> bool {
        self.dirty_bytes > 0 && (self.is_overdue || self.ratio() > rules.min_dirty_ratio)
    }
}

/// The log with the highest dirty ratio among those that should be cleaned; the first of several
/// equal ones.
pub fn dirtiest<'a, L>(
    logs: impl IntoIterator<Item = (L, &'a DirtySection, &'a CleanRules)>,
) -> Option<L> {
    let mut best: Option<(L, f64)> = None;
    for (log, dirt, rules) in logs {
        if !dirt.is_due(rules) {
            continue;
        }
        if best.as_ref().is_none_or(|(_, ratio)| dirt.ratio() > *ratio) {
            best = Some((log, dirt.ratio()));
        }
    }
    best.map(|(log, _)| log)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULES: CleanRules = CleanRules {
        min_dirty_ratio: 0.5,
        min_lag_ms: 0,
        max_lag_ms: i64::MAX,
        delete_retention_ms: 10,
    };

    /// Segments with 10 offsets and 100 bytes each. The timestamps follow the offsets.
    fn rolled(count: i64) -> Vec<SegmentFacts> {
        let segment = |n: i64| SegmentFacts {
            base: Offset(n * 10),
            end: Offset(n * 10 + 10),
            size: 100,
            first_timestamp: Some(Timestamp(n * 10 + 1)),
            newest: Timestamp(n * 10 + 10),
        };
        (0..count).map(segment).collect()
    }

    fn dirt(cleaned_to: Option<i64>, stable: i64, rules: &CleanRules, now: i64) -> DirtySection {
        measure(
            &rolled(4),
            Offset(0),
            cleaned_to.map(Offset),
            Offset(stable),
            rules,
            Timestamp(now),
        )
    }

    #[test]
    fn all_rolled_segments_below_the_stable_offset_can_be_cleaned() {
        let all = dirt(None, 99, &RULES, 1000);
        assert_eq!(
            (all.first_dirty, all.end, all.dirty_bytes),
            (Offset(0), Offset(40), 400)
        );

        // KAFKA-13194: a segment that reaches past the high watermark is not cleaned at all
        assert_eq!(dirt(None, 39, &RULES, 1000).end, Offset(30));
        assert_eq!(dirt(None, 30, &RULES, 1000).end, Offset(30));
        assert_eq!(dirt(None, 9, &RULES, 1000).end, Offset(0));
    }

    #[test]
    fn a_young_record_protects_its_segment_and_all_later_ones() {
        let rules = CleanRules {
            min_lag_ms: 20,
            ..RULES
        };
        assert_eq!(dirt(None, 99, &rules, 50).end, Offset(30));
        assert_eq!(dirt(None, 99, &rules, 49).end, Offset(20));
    }

    #[test]
    fn a_log_is_cleaned_when_it_is_dirty_enough_or_overdue() {
        assert!(
            !dirt(Some(20), 99, &RULES, 1000).is_due(&RULES),
            "half is not more than half"
        );
        assert!(dirt(Some(10), 99, &RULES, 1000).is_due(&RULES));

        let rules = CleanRules {
            max_lag_ms: 900,
            ..RULES
        };
        assert!(dirt(Some(30), 99, &rules, 932).is_due(&rules));
        assert!(!dirt(Some(30), 99, &rules, 931).is_due(&rules));
        assert!(
            !dirt(Some(40), 99, &rules, 9999).is_due(&rules),
            "nothing is dirty"
        );
    }

    #[test]
    fn a_checkpoint_outside_the_log_is_ignored() {
        let facts = &rolled(4)[1..];
        let measured = |to| {
            measure(
                facts,
                Offset(10),
                Some(Offset(to)),
                Offset(99),
                &RULES,
                Timestamp(0),
            )
        };
        assert_eq!(measured(5).first_dirty, Offset(10));
        assert_eq!(measured(41).first_dirty, Offset(10));
        assert_eq!(measured(40).first_dirty, Offset(40));
    }

    #[test]
    fn the_dirtiest_log_is_cleaned_first() {
        let logs = [
            dirt(Some(20), 99, &RULES, 0),
            dirt(Some(10), 99, &RULES, 0),
            dirt(None, 99, &RULES, 0),
        ];
        let named = || {
            logs.iter()
                .enumerate()
                .map(|(name, dirt)| (name, dirt, &RULES))
        };
        assert_eq!(dirtiest(named()), Some(2));
        assert_eq!(dirtiest(named().take(2)), Some(1));
        assert_eq!(dirtiest(named().take(1)), None);
    }
}
