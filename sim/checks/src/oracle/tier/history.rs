//! Constructed states for tests of these oracles.

use milena_types::Offset;

use crate::excuses::Circumstance;
use crate::observation::{
    LocalLog, LocalSegment, Observation, StoredSegment, TierLeader, TierSettings, TieredPartition,
};
use crate::oracle::history::{TP, fires_after, fires_in, plan};

/// A correct partition at rest: offsets 0 to 20 are in the store, and those from 20 on a disk.
pub(super) fn partition() -> TieredPartition {
    TieredPartition {
        tp: TP,
        settings: TierSettings::default(),
        leader: Some(leader(0, 300)),
        stored: vec![stored(0, 10), stored(10, 20)],
        replicas: vec![local(&[(20, 100)])],
        is_at_rest: true,
    }
}

pub(super) fn leader(log_start: i64, bytes: u64) -> TierLeader {
    TierLeader {
        log_start: Offset(log_start),
        bytes,
        active_base: Offset(20),
    }
}

pub(super) fn stored(start: i64, end: i64) -> StoredSegment {
    StoredSegment {
        name: format!("{start}-id"),
        start: Offset(start),
        end: Some(Offset(end)),
        is_stray: false,
    }
}

/// A replica with segments of these base offsets and sizes.
pub(super) fn local(segments: &[(i64, u64)]) -> LocalLog {
    let segment = |&(base, bytes): &(i64, u64)| LocalSegment {
        base: Offset(base),
        bytes,
    };
    LocalLog {
        node: "n1".to_owned(),
        segments: segments.iter().map(segment).collect(),
    }
}

/// The oracles that `state` breaks, in a topic without retention.
pub(super) fn fires(state: TieredPartition) -> Vec<&'static str> {
    fires_in(&plan(), &[Observation::Tier(state)])
}

/// The same after `earlier`, in a topic whose retention has deleted the records below offset 10.
pub(super) fn fires_with_retention(
    earlier: &[Observation],
    state: TieredPartition,
) -> Vec<&'static str> {
    let mut plan = plan();
    plan.topics[0].config = crate::plan::Args::new().with("retention.bytes", 200);
    let deletion = Circumstance::Starts(TP.to_string(), Offset(10));
    let history = [earlier, &[Observation::Tier(state)]].concat();
    fires_after(&plan, &[deletion], &history)
}
