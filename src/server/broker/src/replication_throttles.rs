//! Replication throttles (KIP-73): limits for the traffic of leaders, of followers, and between log
//! directories, so that a broker that catches up leaves bandwidth for clients. Replicas in sync are
//! never throttled, but their traffic counts.

use std::time::Duration;

use milena_config::{Settings, TopicConfig};
use milena_machine::Budget;
use milena_runtime::{Runtime, Shared};
use milena_types::{Instant, NodeId, PartitionIndex};

/// By how much the traffic of replicas in sync may be ahead of its share, and still count.
const BURST: Duration = Duration::from_secs(1);

/// The rates of this node. Clones share them.
#[derive(Clone)]
pub(crate) struct Throttles {
    /// For what leaders send.
    pub(crate) leader: Throttle,
    /// For what followers receive.
    pub(crate) follower: Throttle,
    /// For copies between log directories.
    pub(crate) directories: Throttle,
}

/// One rate.
#[derive(Clone)]
pub(crate) struct Throttle {
    runtime: Runtime,
    rate: Shared<Rate>,
}

struct Rate {
    bytes_per_second: f64,
    budget: Budget,
    /// The traffic of replicas in sync takes at most half of the rate. In Apache Kafka it can take
    /// all, and then a move never ends.
    in_sync: Budget,
}

impl Rate {
    fn new(bytes_per_second: f64, now: Instant) -> Rate {
        Rate {
            bytes_per_second,
            budget: Budget::new(bytes_per_second, now),
            in_sync: Budget::new(bytes_per_second / 2.0, now),
        }
    }

    fn spend_in_sync(&mut self, now: Instant, bytes: u64) {
        if self.in_sync.wait(now) < BURST {
            let counted = bytes.min(self.bytes_per_second as u64);
            self.in_sync.charge(now, counted);
            self.budget.charge(now, counted);
        }
    }
}

/// The roles in which a replica is throttled.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Throttled {
    pub(crate) as_leader: bool,
    pub(crate) as_follower: bool,
}

impl Throttled {
    /// The throttled roles of `node`'s replica of `partition`, from the `settings` of its topic.
    pub(crate) fn of(settings: &TopicConfig, partition: PartitionIndex, node: NodeId) -> Throttled {
        Throttled {
            as_leader: settings.leader_throttled.has(partition, node),
            as_follower: settings.follower_throttled.has(partition, node),
        }
    }
}

impl Throttles {
    /// No limits.
    pub(crate) fn new(runtime: &Runtime) -> Throttles {
        let none = || Throttle::new(runtime);
        Throttles {
            leader: none(),
            follower: none(),
            directories: none(),
        }
    }

    /// Applies the rates in `settings`.
    pub(crate) async fn configure(&self, settings: &Settings) {
        self.leader
            .set(settings.rate("leader.replication.throttled.rate"))
            .await;
        self.follower
            .set(settings.rate("follower.replication.throttled.rate"))
            .await;
        self.directories
            .set(settings.rate("replica.alter.log.dirs.io.max.bytes.per.second"))
            .await;
    }
}

impl Throttle {
    /// No limit.
    pub(crate) fn new(runtime: &Runtime) -> Throttle {
        let rate = Rate::new(f64::INFINITY, runtime.clock.now());
        Throttle {
            runtime: runtime.clone(),
            rate: runtime.shared(rate),
        }
    }

    /// Changes the rate, and clears the debt.
    pub(crate) async fn set(&self, bytes_per_second: f64) {
        let now = self.runtime.clock.now();
        self.rate
            .with(|rate| {
                if rate.bytes_per_second != bytes_per_second {
                    *rate = Rate::new(bytes_per_second, now);
                }
            })
            .await;
    }

    /// The most bytes to send at once: those of one second.
    pub(crate) async fn burst(&self) -> usize {
        self.rate.with(|rate| rate.bytes_per_second as usize).await
    }

    /// Notes that `bytes` were sent.
    pub(crate) async fn spend(&self, bytes: usize) {
        let now = self.runtime.clock.now();
        self.rate
            .with(|rate| rate.budget.charge(now, bytes as u64))
            .await;
    }

    /// Notes that `bytes` were sent for a replica that is in sync.
    pub(crate) fn spend_in_sync(&self, bytes: usize) {
        let now = self.runtime.clock.now();
        self.rate
            .with_now(|rate| rate.spend_in_sync(now, bytes as u64));
    }

    /// The time until more can be sent.
    pub(crate) async fn delay(&self) -> Duration {
        let now = self.runtime.clock.now();
        self.rate.with(|rate| rate.budget.wait(now)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_in_sync_take_their_part_of_the_rate_up_to_a_half() {
        for (in_sync, left) in [(0, 1000), (300, 700), (500, 500), (5000, 500)] {
            let mut rate = Rate::new(1000.0, Instant(0));
            let mut moved = 0_u64;
            for tenth in 0..1000 {
                let now = Instant(0).after(Duration::from_millis(100) * tenth);
                if rate.budget.wait(now) == Duration::ZERO {
                    rate.budget.charge(now, 1000);
                    moved += 1000;
                }
                rate.spend_in_sync(now, in_sync / 10);
            }

            assert!((moved / 100).abs_diff(left) <= 50, "{in_sync}: {moved}");
        }
    }
}
