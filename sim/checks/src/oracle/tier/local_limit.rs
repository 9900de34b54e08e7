//! At rest every replica keeps to its local retention. Uploaded segments must not stay on disk
//! (KAFKA-17020), even if their timestamps lie in the future (KAFKA-20609), and neither must the
//! last records of a partition that nobody writes to.

use crate::observation::{LocalLog, Observation, TierMode, TieredPartition};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "tier-local-limit",
    promise: "At rest no replica has a segment that its local retention would delete, even with \
              future timestamps or without producers",
    guarantees: &["T4"],
    observes: &["Tier"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(LocalLimit)
}

struct LocalLimit;

impl Oracle for LocalLimit {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Tier(partition) if partition.is_at_rest => check(partition),
            _ => Ok(()),
        }
    }
}

pub(super) fn check(partition: &TieredPartition) -> Result<(), String> {
    if partition.settings.mode != TierMode::Copying {
        return Ok(());
    }

    for log in &partition.replicas {
        if let Some(limit) = exceeded_limit(partition, log) {
            return Err(format!(
                "{} keeps {} bytes of {} from offset {}, and {limit}",
                log.node,
                log.bytes(),
                partition.tp,
                log.start()
            ));
        }
    }
    Ok(())
}

fn exceeded_limit(partition: &TieredPartition, log: &LocalLog) -> Option<String> {
    // Plans have limits of a few seconds, and rest takes longer than that.
    if let Some(ms) = partition.settings.local_ms
        && log.bytes() > 0
    {
        return Some(format!("local.retention.ms is {ms}"));
    }

    let limit = partition.settings.local_bytes?;
    let [first, second, ..] = log.segments[..] else {
        return None;
    };

    // Replicas roll at different offsets, and the leader's active segment is not copied.
    let can_be_copied = second.base <= partition.leader?.active_base;
    let is_enough_left = log.bytes() - first.bytes >= limit;
    (can_be_copied && is_enough_left).then(|| format!("local.retention.bytes is {limit}"))
}

#[cfg(test)]
mod tests {
    use crate::oracle::tier::history::*;

    #[test]
    fn an_uploaded_segment_beyond_the_local_size_is_reported() {
        let with_segments = |segments: &[(i64, u64)]| {
            let mut state = partition();
            state.settings.local_bytes = Some(100);
            state.replicas = vec![local(segments)];
            fires(state)
        };

        assert_eq!(with_segments(&[(10, 50), (20, 100)]), ["tier-local-limit"]);
        assert!(with_segments(&[(10, 50), (20, 99)]).is_empty());
        assert!(with_segments(&[(10, 50), (21, 100)]).is_empty());
    }

    #[test]
    fn the_last_records_of_an_idle_partition_are_reported() {
        let mut state = partition();
        state.settings.local_ms = Some(500);
        assert_eq!(fires(state.clone()), ["tier-local-limit"]);

        state.replicas = vec![local(&[(20, 0)])];
        assert!(fires(state).is_empty());
    }
}
