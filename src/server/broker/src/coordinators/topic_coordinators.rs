//! The coordinators of one internal topic on this broker: one for each partition that it leads.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_coordinator::{Answer, Coordinator, Leadership, Request, Rules, Settings};
use milena_metadata::Topic;
use milena_probe::sometimes;
use milena_runtime::{Runtime, Shared};
use milena_types::{ErrorCode, LeaderEpoch, NodeId, PartitionIndex, TopicIdPartition};

use crate::coordinators::partition_log::PartitionLog;
use crate::partition::Partition;
use crate::snapshot::Snapshot;

/// The rules of a coordinator in one leader epoch.
type NewRules<R> = Box<dyn Fn(&LeaderPartition) -> Arc<R> + Send + Sync>;

/// The coordinators of one internal topic.
pub(crate) struct TopicCoordinators<R: Rules> {
    pub(crate) runtime: Runtime,
    pub(crate) node_id: NodeId,
    /// The name of the topic.
    pub(crate) topic: &'static str,
    pub(crate) settings: Settings,
    /// How many bytes are read at once when a coordinator loads its state.
    pub(crate) load_buffer_bytes: usize,
    pub(crate) new_rules: NewRules<R>,
    pub(crate) running: Shared<Running<R>>,
}

/// The coordinators that are running.
pub(crate) struct Running<R: Rules> {
    by_partition: BTreeMap<PartitionIndex, (LeaderPartition, Coordinator<R>)>,
    is_stopped: bool,
}

impl<R: Rules> Default for Running<R> {
    fn default() -> Running<R> {
        Running {
            by_partition: BTreeMap::new(),
            is_stopped: false,
        }
    }
}

/// A partition that this broker leads in one leader epoch.
#[derive(Clone)]
pub(crate) struct LeaderPartition {
    pub(crate) partition: Arc<Partition>,
    pub(crate) leader_epoch: LeaderEpoch,
}

impl PartialEq for LeaderPartition {
    /// A partition that was opened again is another one.
    fn eq(&self, other: &LeaderPartition) -> bool {
        self.leader_epoch == other.leader_epoch && Arc::ptr_eq(&self.partition, &other.partition)
    }
}

impl<R: Rules> TopicCoordinators<R> {
    /// Starts and stops coordinators as `next` says.
    pub(crate) async fn apply(&self, next: &Snapshot) {
        let mut to_start = self.led(next);
        self.running
            .with(|running| {
                running.by_partition.retain(|index, (led, coordinator)| {
                    let is_still_led = to_start.get(index) == Some(led);
                    if is_still_led {
                        to_start.remove(index);
                    } else {
                        sometimes!("a coordinator was stopped because its leadership had ended");
                        coordinator.stop();
                    }
                    is_still_led
                });
            })
            .await;

        for (index, led) in to_start {
            let coordinator = self.start(&led).await;
            self.running
                .with(|running| {
                    // The broker may have begun to stop while the coordinator started.
                    if running.is_stopped {
                        coordinator.stop();
                    } else {
                        running.by_partition.insert(index, (led, coordinator));
                    }
                })
                .await;
        }
    }

    /// The partitions of the topic that this broker leads.
    fn led(&self, snapshot: &Snapshot) -> BTreeMap<PartitionIndex, LeaderPartition> {
        let Some(topic) = snapshot.image.topic(self.topic) else {
            return BTreeMap::new();
        };

        let mut all = BTreeMap::new();
        for (index, registered) in topic.partitions.iter() {
            if registered.leader != Some(self.node_id) {
                continue;
            }

            let id = TopicIdPartition {
                topic_id: topic.id,
                partition: *index,
            };
            if let Some(partition) = snapshot.open_partition(id) {
                let led = LeaderPartition {
                    partition: partition.clone(),
                    leader_epoch: registered.leader_epoch,
                };
                all.insert(*index, led);
            }
        }
        all
    }

    async fn start(&self, led: &LeaderPartition) -> Coordinator<R> {
        let log = PartitionLog::new(&led.partition, led.leader_epoch, self.load_buffer_bytes).await;
        let rules = (self.new_rules)(led);
        let leadership = Leadership {
            partition: led.partition.name.to_string(),
            epoch: led.leader_epoch,
        };
        Coordinator::start(
            &self.runtime,
            leadership,
            rules,
            Arc::new(log),
            self.settings,
        )
    }

    /// Whether each partition that this broker leads in `snapshot` has its coordinator.
    pub(crate) fn follows(&self, snapshot: &Snapshot) -> bool {
        let Some(topic) = snapshot.image.topic(self.topic) else {
            return true;
        };
        self.running.with_now(|running| {
            topic.partitions.iter().all(|(index, registered)| {
                let started = running.by_partition.get(index);
                registered.leader != Some(self.node_id)
                    || started.is_some_and(|(led, _)| led.leader_epoch == registered.leader_epoch)
            })
        })
    }

    /// All coordinators on this broker.
    pub(crate) async fn all(&self) -> Vec<Coordinator<R>> {
        self.running
            .with(|running| {
                running
                    .by_partition
                    .values()
                    .map(|(_, coordinator)| coordinator.clone())
                    .collect()
            })
            .await
    }

    /// The coordinator on a partition of the topic, if this broker leads it.
    pub(crate) async fn of_partition(&self, index: PartitionIndex) -> Option<Coordinator<R>> {
        self.running
            .with(|running| {
                let (_, coordinator) = running.by_partition.get(&index)?;
                Some(coordinator.clone())
            })
            .await
    }

    /// The coordinator of `key`, if it is on this broker.
    pub(crate) async fn of_key(&self, snapshot: &Snapshot, key: &str) -> Option<Coordinator<R>> {
        let topic = snapshot.image.topic(self.topic)?;
        self.of_partition(partition_of(key, topic)).await
    }

    /// Checks that the coordinator of `key` is on this broker, and that its partition has enough
    /// in-sync replicas to commit a record.
    pub(crate) async fn check_writable(
        &self,
        snapshot: &Snapshot,
        key: &str,
    ) -> Result<(), ErrorCode> {
        let topic = snapshot
            .image
            .topic(self.topic)
            .ok_or(ErrorCode::NotCoordinator)?;
        let index = partition_of(key, topic);
        let led = self
            .running
            .with(|running| running.by_partition.get(&index).map(|(led, _)| led.clone()))
            .await
            .ok_or(ErrorCode::NotCoordinator)?;

        if led.partition.is_under_min_isr() {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        Ok(())
    }

    /// Sends a request about `key` to its coordinator. When this returns, the request is sent, and
    /// dropping the future in the result does not cancel it. Fails with `NOT_COORDINATOR` if the
    /// coordinator is not on this broker.
    pub(crate) async fn ask(
        &self,
        snapshot: &Snapshot,
        key: &str,
        request: Request<R>,
    ) -> impl Future<Output = Answer<R>> + Send + use<R> {
        let coordinator = self.of_key(snapshot, key).await;
        let sent = coordinator.map(|coordinator| coordinator.call(request));
        async move {
            match sent {
                Some(answer) => answer.await,
                None => Err(ErrorCode::NotCoordinator),
            }
        }
    }

    /// Whether the broker is about to stop.
    pub(crate) fn is_stopped(&self) -> bool {
        self.running.with_now(|running| running.is_stopped)
    }

    /// Refuses all waiting and later requests, because the broker is about to stop.
    pub(crate) async fn stop(&self) {
        let stopped = self
            .running
            .with(|running| {
                running.is_stopped = true;
                std::mem::take(&mut running.by_partition)
            })
            .await;

        for (_, coordinator) in stopped.into_values() {
            coordinator.stop();
        }
    }
}

/// The partition of `topic` that holds the state for `key`, as every Kafka broker computes it.
pub(crate) fn partition_of(key: &str, topic: &Topic) -> PartitionIndex {
    let partitions = i32::try_from(topic.partitions.len().max(1)).unwrap_or(i32::MAX);
    PartitionIndex(java_hash(key).checked_abs().unwrap_or(0) % partitions)
}

/// Java's `String.hashCode`.
fn java_hash(text: &str) -> i32 {
    text.encode_utf16().fold(0i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(i32::from(unit))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_those_of_java() {
        // values of Java 17
        for (text, hash) in [
            ("", 0),
            ("group", 98_629_247),
            ("polygenelubricants", i32::MIN),
            ("größe", 98_762_257),
            ("😀", 1_772_899),
        ] {
            assert_eq!(java_hash(text), hash, "{text}");
        }
    }
}
