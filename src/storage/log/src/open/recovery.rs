//! Decides what recovery keeps, from the results of reading the segments. The rules are explained
//! in the crate documentation. Pure.

use milena_probe::always;
use milena_types::Offset;

pub use crate::segment::fault::Fault;

/// A segment that was read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScannedSegment {
    /// The base offset. Each segment except the first starts where the previous one ends.
    pub base: Offset,
    /// The length of the file.
    pub len: u64,
    /// The length of the complete batches in order, from the start of the file.
    pub good_len: u64,
    /// The offset after the last of these batches.
    pub end: Offset,
    /// The fault after these batches, if any. Only the last segment can have one.
    pub fault: Option<Fault>,
}

/// A segment that was not read completely, because it follows a fault or a gap.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct UnscannedSegment {
    /// Its base offset.
    pub base: Offset,
    /// The number of intact batches, whatever their offsets.
    pub intact: u64,
    /// Whether it starts with a batch of an unknown version.
    pub is_unknown: bool,
    /// Whether it starts with a complete batch that belongs before the segment's base offset, so it
    /// is a copy of another segment.
    pub is_misnamed: bool,
}

/// The plan for a log's files. All other files stay unchanged.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Plan {
    /// The number of segments that stay. The last of them becomes active.
    pub keep: usize,
    /// The log end offset.
    pub end: Offset,
    /// The truncation, if one is needed.
    pub cut: Option<Cut>,
}

/// A truncation of the log's end.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cut {
    /// The new length of the last segment's file.
    pub len: u64,
    /// The segments to remove, ascending. They are removed before the file is truncated, last one
    /// first, so that the log can be recovered again after another crash.
    pub remove: Vec<Offset>,
    /// Those that a crash does not explain. Their data is set aside.
    pub aside: Vec<Offset>,
    /// Whether the end is torn above a known recovery point. Otherwise it may be damage in synced
    /// records, and the truncated bytes are set aside too.
    pub is_torn: bool,
    /// The reason.
    pub reason: String,
}

/// Damage that a crash does not explain.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Damage {
    /// The first offset that cannot be read.
    pub offset: Offset,
    /// The description.
    pub reason: String,
}

/// The number of segments at `bases` that were synced completely together with their derived files.
/// These files are synced with the next records, so something after the segment must have been
/// synced too, unless the log was closed cleanly. The last segment is never included, because only
/// its batches show where it ends.
pub fn trusted_segments(bases: &[Offset], recovery_point: Offset, is_clean: bool) -> usize {
    let is_synced = |end: Offset| end < recovery_point || (is_clean && end == recovery_point);
    let ends = bases.iter().skip(1);
    ends.take_while(|end| is_synced(**end)).count()
}

/// Plans the recovery of a log that was synced up to `recovery_point`. `unscanned`: the segments
/// after the `scanned` ones, ascending; there are some only after a fault or a gap. `is_torn`: the
/// log was not closed cleanly, so a crash may have left it incomplete.
pub fn plan(
    scanned: &[ScannedSegment],
    unscanned: &[UnscannedSegment],
    recovery_point: Offset,
    is_torn: bool,
) -> Result<Plan, Damage> {
    for pair in scanned.windows(2) {
        always!(
            pair[0].fault.is_none() && pair[0].end == pair[1].base,
            "reading stops at a fault or a gap"
        );
    }

    let Some(last) = scanned.last() else {
        always!(unscanned.is_empty());
        return empty(recovery_point);
    };

    always!(last.good_len <= last.len);
    always!(last.fault.is_some() || last.good_len == last.len);
    if let Some(reason) = last.fault.as_ref().and_then(unexplained) {
        return Err(Damage {
            offset: last.end,
            reason,
        });
    }

    let reason = match (&last.fault, unscanned.first()) {
        (Some(fault), _) => Some(fault.reason().to_owned()),
        (None, Some(next)) => Some(format!(
            "the log ends at offset {}, but the next segment starts at {}",
            last.end, next.base
        )),
        (None, None) => None,
    };

    // if a segment starts too early, all data from its base offset on is ambiguous
    let trusted_end = unscanned
        .first()
        .map_or(last.end, |next| last.end.min(next.base));
    if trusted_end < recovery_point {
        let mut reason = reason.unwrap_or_else(|| format!("the log ends at offset {}", last.end));
        if last.fault.is_none() && unscanned.first().is_some_and(|next| next.base > last.end) {
            reason.push_str(
                ": a segment is lost, or the log was once compacted (then list it in \
                 cleaner-offset-checkpoint)",
            );
        }
        return Err(Damage {
            offset: trusted_end,
            reason,
        });
    }

    let mut remove = Vec::new();
    let mut aside = Vec::new();
    for segment in unscanned {
        remove.push(segment.base);
        if is_unexplained(segment, last.end, is_torn) {
            aside.push(segment.base);
        }
    }

    let cut = reason.map(|reason| Cut {
        len: last.good_len,
        remove,
        aside,
        is_torn,
        reason,
    });
    Ok(Plan {
        keep: scanned.len(),
        end: last.end,
        cut,
    })
}

/// Whether a crash cannot have left this segment after the end of the log. Complete batches after
/// an incomplete one are normal, because unsynced data reaches the disk in any order. But batches
/// below the end of the log, below the segment's base offset or of an unknown version are not, and
/// a cleanly closed log has no incomplete end.
fn is_unexplained(segment: &UnscannedSegment, end: Offset, is_torn: bool) -> bool {
    let has_unexplained_batches = segment.intact > 0 && (!is_torn || segment.base < end);
    segment.is_unknown || segment.is_misnamed || has_unexplained_batches
}

/// Describes a fault that a crash cannot cause, wherever the recovery point is.
fn unexplained(fault: &Fault) -> Option<String> {
    match fault {
        Fault::Torn(_) => None,
        Fault::Gap(reason) => Some(format!(
            "{reason}, in a complete batch: the log was assembled by hand, or it was compacted \
             (then set cleanup.policy=compact)"
        )),
        Fault::Unknown(reason) => Some(format!(
            "{reason}: a newer version wrote it (then start that version), or it is corrupted; \
             data of an unknown format is not deleted"
        )),
        Fault::Misnamed(reason) => Some(format!(
            "{reason}: the file was renamed, or copied from another log, or its first bytes are \
             corrupted"
        )),
    }
}

fn empty(recovery_point: Offset) -> Result<Plan, Damage> {
    if recovery_point > Offset::ZERO {
        return Err(Damage {
            offset: Offset::ZERO,
            reason: "all its segments are missing".into(),
        });
    }

    Ok(Plan {
        keep: 0,
        end: Offset::ZERO,
        cut: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn segment(base: i64, end: i64) -> ScannedSegment {
        let len = 100 * (end - base) as u64;
        ScannedSegment {
            base: Offset(base),
            len,
            good_len: len,
            end: Offset(end),
            fault: None,
        }
    }

    fn torn(base: i64, end: i64) -> ScannedSegment {
        let whole = segment(base, end);
        ScannedSegment {
            len: whole.len + 77,
            fault: Some(Fault::Torn("torn".into())),
            ..whole
        }
    }

    fn unscanned(base: i64) -> UnscannedSegment {
        UnscannedSegment {
            base: Offset(base),
            intact: 3,
            is_unknown: false,
            is_misnamed: false,
        }
    }

    #[test]
    fn segments_below_the_recovery_point_are_trusted_except_the_last_one() {
        let bases = [0, 10, 20].map(Offset);
        let vouched = |is_clean| {
            [0, 9, 10, 15, 20, 99].map(|point| trusted_segments(&bases, Offset(point), is_clean))
        };
        assert_eq!(vouched(false), [0, 0, 0, 1, 1, 2]);
        assert_eq!(vouched(true), [0, 0, 1, 1, 2, 2]);
        assert_eq!(trusted_segments(&[], Offset(5), true), 0);
    }

    #[test]
    fn a_complete_log_is_unchanged() {
        let plan = plan(&[segment(0, 10), segment(10, 20)], &[], Offset(20), true).unwrap();
        assert_eq!(
            plan,
            Plan {
                keep: 2,
                end: Offset(20),
                cut: None
            }
        );
    }

    #[test]
    fn an_incomplete_end_above_the_recovery_point_is_truncated_across_segments() {
        let plan = plan(
            &[segment(0, 10), torn(10, 15)],
            &[unscanned(20), unscanned(30)],
            Offset(15),
            true,
        )
        .unwrap();
        let cut = plan.cut.unwrap();
        assert_eq!((plan.keep, plan.end, cut.len), (2, Offset(15), 500));
        assert_eq!(cut.remove, [Offset(20), Offset(30)]);
    }

    #[test]
    fn a_fault_below_the_recovery_point_is_damage() {
        let damage = plan(
            &[segment(0, 10), torn(10, 15)],
            &[unscanned(20)],
            Offset(16),
            true,
        )
        .unwrap_err();

        assert_eq!(
            damage,
            Damage {
                offset: Offset(15),
                reason: "torn".into()
            }
        );
    }

    #[test]
    fn a_gap_within_a_segment_is_damage_wherever_the_recovery_point_is() {
        let gap = ScannedSegment {
            fault: Some(Fault::Gap("later".into())),
            ..torn(10, 15)
        };

        for point in [0, 12, 15] {
            let damage = plan(
                &[segment(0, 10), gap.clone()],
                &[unscanned(20)],
                Offset(point),
                true,
            )
            .unwrap_err();
            assert_eq!(damage.offset, Offset(15));
            assert!(damage.reason.starts_with("later"), "{}", damage.reason);
        }
    }

    #[test]
    fn a_batch_of_an_unknown_version_is_damage_wherever_the_recovery_point_is() {
        let unknown = ScannedSegment {
            fault: Some(Fault::Unknown("version 3".into())),
            ..torn(10, 15)
        };

        for point in [0, 15, 16] {
            let damage =
                plan(&[segment(0, 10), unknown.clone()], &[], Offset(point), true).unwrap_err();
            assert_eq!(damage.offset, Offset(15));
            assert!(damage.reason.starts_with("version 3"), "{}", damage.reason);
        }
    }

    #[test]
    fn a_missing_segment_is_damage_only_below_the_recovery_point() {
        assert_eq!(
            plan(&[segment(0, 10)], &[unscanned(20)], Offset(10), true)
                .unwrap()
                .end,
            Offset(10)
        );
        assert_eq!(
            plan(&[segment(0, 10)], &[unscanned(20)], Offset(11), true)
                .unwrap_err()
                .offset,
            Offset(10)
        );
    }

    #[test]
    fn a_log_that_ends_before_its_recovery_point_is_damaged() {
        assert_eq!(
            plan(&[segment(0, 10)], &[], Offset(11), true)
                .unwrap_err()
                .offset,
            Offset(10)
        );
        assert!(plan(&[], &[], Offset(1), true).is_err());
        assert_eq!(plan(&[], &[], Offset(0), true).unwrap().keep, 0);
    }

    #[test]
    fn the_overlap_of_two_segments_is_not_trusted() {
        assert_eq!(
            plan(&[segment(0, 10)], &[unscanned(5)], Offset(6), true)
                .unwrap_err()
                .offset,
            Offset(5)
        );
        assert_eq!(
            plan(&[segment(0, 10)], &[unscanned(5)], Offset(5), true)
                .unwrap()
                .end,
            Offset(10)
        );
    }

    #[test]
    fn a_segment_after_the_end_is_set_aside_if_a_crash_does_not_explain_it() {
        let aside = |segment: UnscannedSegment, is_torn| {
            let plan = plan(
                &[self::segment(0, 10), torn(10, 15)],
                &[segment],
                Offset(0),
                is_torn,
            );
            let cut = plan.unwrap().cut.unwrap();
            assert_eq!(
                cut.remove,
                [segment.base],
                "it is no longer part of the log"
            );
            cut.aside == cut.remove
        };

        assert!(
            !aside(unscanned(15), true) && !aside(unscanned(90), true),
            "a power loss can leave these"
        );
        assert!(
            aside(unscanned(90), false),
            "a cleanly closed log has no incomplete end"
        );
        assert!(aside(unscanned(14), true), "it overlaps");

        assert!(
            aside(
                UnscannedSegment {
                    is_misnamed: true,
                    ..unscanned(15)
                },
                true
            ),
            "it is a copy of another segment"
        );

        for is_torn in [false, true] {
            assert!(aside(
                UnscannedSegment {
                    intact: 0,
                    is_unknown: true,
                    ..unscanned(90)
                },
                is_torn
            ));

            assert!(
                !aside(
                    UnscannedSegment {
                        intact: 0,
                        ..unscanned(90)
                    },
                    is_torn
                ),
                "it has no batches"
            );
        }
    }

    #[test]
    fn a_last_segment_without_complete_batches_becomes_empty() {
        let plan = plan(&[segment(0, 10), torn(10, 10)], &[], Offset(10), true).unwrap();
        assert_eq!(
            (plan.keep, plan.end, plan.cut.unwrap().len),
            (2, Offset(10), 0)
        );
    }
}
