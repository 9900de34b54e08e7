//! Token buckets for the partitions that clients create and delete (KIP-599).

use std::time::Duration;

use milena_probe::reachable;
use milena_types::Instant;

use super::rate::{Windows, throttle_time};
use super::recent::{Recent, name_bytes};
use super::{Entity, Limit};

/// The buckets of one controller. It holds about 16 MiB at most.
pub struct MutationUsage {
    windows: Windows,
    buckets: Recent<Entity, Bucket>,
}

/// What happens to a mutation while the bucket is below zero.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Overdraft {
    /// It is rejected: CreateTopics from version 6, CreatePartitions from 3, DeleteTopics from 5.
    Reject,
    /// It is accepted, and the client is throttled: older versions, which lack the error code.
    Throttle,
}

/// It stores what is missing from a full bucket, so a new one is full.
#[derive(Default)]
struct Bucket {
    taken: f64,
    refilled_at: Instant,
}

impl MutationUsage {
    /// Full buckets. The windows are `controller.quota.window.num` and
    /// `controller.quota.window.size.seconds`.
    pub fn new(windows: Windows) -> MutationUsage {
        MutationUsage {
            windows,
            buckets: Recent::default(),
        }
    }

    /// Counts the `partitions` of one topic. Returns the throttle time of the response: as `Ok` if
    /// the mutation goes ahead, as `Err` if it gets THROTTLING_QUOTA_EXCEEDED and was not counted.
    /// A bucket that is not below zero admits a mutation of any size.
    pub fn take(
        &mut self,
        limit: &Limit,
        partitions: u32,
        overdraft: Overdraft,
        now: Instant,
    ) -> Result<Duration, Duration> {
        let capacity = limit.rate * self.windows.all().as_secs_f64();
        let bucket = self
            .buckets
            .entry(limit.shared_by.clone(), name_bytes(&limit.shared_by), now);

        let refill = limit.rate * now.since(bucket.refilled_at).as_secs_f64();
        bucket.taken = (bucket.taken - refill).max(0.0);
        bucket.refilled_at = now;

        let debt = |taken: f64| throttle_time((taken - capacity) / limit.rate);
        if overdraft == Overdraft::Reject && !debt(bucket.taken).is_zero() {
            reachable!("quota: a mutation is rejected because its bucket is below zero");
            return Err(debt(bucket.taken));
        }

        bucket.taken += f64::from(partitions);
        Ok(match overdraft {
            Overdraft::Reject => Duration::ZERO,
            Overdraft::Throttle => debt(bucket.taken),
        })
    }
}
