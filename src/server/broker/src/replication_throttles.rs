//! Replication throttles (KIP-73): limits for the traffic of leaders, of followers, and between log
//! directories, so that a broker that catches up leaves bandwidth for clients. Replicas in sync are
//! never throttled.

use std::time::Duration;

use milena_config::{Settings, TopicConfig};
use milena_machine::Budget;
use milena_runtime::{Runtime, Shared};
use milena_types::{NodeId, PartitionIndex};

/// The rates of this node. Clones share them.
#[derive(Clone)]
pub(crate) struct Throttles {
    /// For what leaders send to followers that are not in sync.
    pub(crate) leader: Throttle,
    /// For what followers receive that are behind.
    pub(crate) follower: Throttle,
    /// For copies between log directories.
    pub(crate) directories: Throttle,
}

/// One rate.
#[derive(Clone)]
pub(crate) struct Throttle {
    runtime: Runtime,
    /// Bytes per second, and the budget.
    rate: Shared<(f64, Budget)>,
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
        let budget = Budget::new(f64::INFINITY, runtime.clock.now());
        Throttle {
            runtime: runtime.clone(),
            rate: runtime.shared((f64::INFINITY, budget)),
        }
    }

    /// Changes the rate, and clears the debt.
    pub(crate) async fn set(&self, bytes_per_second: f64) {
        let now = self.runtime.clock.now();
        self.rate
            .with(|(rate, budget)| {
                if *rate != bytes_per_second {
                    *rate = bytes_per_second;
                    *budget = Budget::new(bytes_per_second, now);
                }
            })
            .await;
    }

    /// The most bytes to send at once: those of one second.
    pub(crate) async fn burst(&self) -> usize {
        self.rate.with(|(rate, _)| *rate as usize).await
    }

    /// Notes that `bytes` were sent.
    pub(crate) async fn spend(&self, bytes: usize) {
        let now = self.runtime.clock.now();
        self.rate
            .with(|(_, budget)| budget.charge(now, bytes as u64))
            .await;
    }

    /// The time until more can be sent.
    pub(crate) async fn delay(&self) -> Duration {
        let now = self.runtime.clock.now();
        self.rate.with(|(_, budget)| budget.wait(now)).await
    }
}
