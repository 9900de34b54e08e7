//! What all threads of an instance share, and its work in the background.

use std::collections::BTreeMap;
use std::mem::take;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use milena_client::{Client, ClientError, Cluster, Offset, TaskId, TopicName, TopicPartition};
use milena_runtime::{Lane, Runtime, Shared, Task};
use milena_streams_core::{LimitsByTopic, StoreSpec, Subtopology, TopicLimits, Topology};

use crate::config::Budget;
use crate::control::Control;
use crate::error::AttemptError;
use crate::fetcher::Fetcher;
use crate::metrics::Reports;
use crate::state::State;
use crate::{StreamsConfig, StreamsError};

/// The pause after a temporary error that the client's own retries have not overcome.
pub(crate) const BACKOFF: Duration = Duration::from_millis(200);
/// How often the numbers of partitions are looked up.
const METADATA_MAX_AGE: Duration = Duration::from_secs(300);

pub(crate) struct Instance {
    pub(crate) runtime: Runtime,
    pub(crate) client: Client,
    pub(crate) topology: Topology,
    pub(crate) config: StreamsConfig,
    pub(crate) budget: Budget,
    pub(crate) control: Arc<Control>,
    pub(crate) state: Arc<State>,
    pub(crate) changelogs: Fetcher,
    pub(crate) reports: Shared<Reports>,
    /// The number of partitions of each topic that was described.
    pub(crate) partitions: Shared<BTreeMap<TopicName, i32>>,
    pub(crate) limits: Shared<KnownLimits>,
    /// The committed offsets in repartition topics, below which the records have not been deleted
    /// yet.
    pub(crate) purgeable: Shared<BTreeMap<TopicPartition, Offset>>,
}

/// What the output topics and changelogs accept, as far as it was read.
#[derive(Default)]
pub(crate) struct KnownLimits {
    pub(crate) by_topic: Arc<LimitsByTopic>,
    /// For topics whose settings the user may not read: what the refusals of brokers suggest.
    pub(crate) assumed: TopicLimits,
}

/// A task that only waits and changes memory. It ends when this is dropped.
pub(crate) struct Job(Task);

impl Drop for Job {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The name of a store in the state directory and in metrics.
pub(crate) fn store_name(task: Option<&TaskId>, spec: &StoreSpec) -> String {
    match task {
        Some(task) if !spec.global => format!("{task}.{}", spec.name),
        _ => format!("global.{}", spec.name),
    }
}

impl Instance {
    pub(crate) fn job(
        &self,
        name: &'static str,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> Job {
        Job(self.runtime.spawn(Lane::Data, name, work))
    }

    pub(crate) fn keeps_time_order(&self) -> bool {
        self.topology.keeps_time_order() && self.config.max_task_idle.is_some()
    }

    /// The subtopology of a task, with its index.
    pub(crate) fn subtopology(&self, task: &TaskId) -> Result<(usize, &Subtopology), StreamsError> {
        if let Ok(index) = task.subtopology.parse::<usize>()
            && let Some(subtopology) = self.topology.subtopologies().get(index)
        {
            return Ok((index, subtopology));
        }

        Err(StreamsError::Group(format!(
            "the group has assigned task {task}, which is not in the topology"
        )))
    }

    /// Handles a failed attempt at `what`: waits before the next attempt (`Continue`), or fails the
    /// instance (`Break`).
    pub(crate) async fn back_off_or_fail(
        &self,
        what: &str,
        failure: AttemptError,
    ) -> ControlFlow<()> {
        match failure {
            AttemptError::Retriable(reason) => {
                tracing::warn!("{what} starts again: {reason}");
                self.runtime.sleep(BACKOFF).await;
                ControlFlow::Continue(())
            }
            AttemptError::Fatal(error) => {
                self.control.fail(error);
                ControlFlow::Break(())
            }
        }
    }

    /// Asks a broker about `topics`, and remembers their numbers of partitions. If one of those has
    /// changed, all tasks start again.
    pub(crate) async fn describe(&self, topics: &[TopicName]) -> Result<Cluster, ClientError> {
        let cluster = self.client.describe_topics(topics).await?;

        let mut has_changed = false;
        self.partitions
            .with(|known| {
                for (topic, info) in &cluster.topics {
                    let count = info.partitions.len() as i32;
                    let previous = known.insert(topic.clone(), count);
                    has_changed |= previous.is_some_and(|previous| previous != count);
                }
            })
            .await;
        if has_changed {
            self.control.update(|flags| flags.topics_version += 1);
        }

        Ok(cluster)
    }

    pub(crate) fn partition_count(&self, topic: &TopicName) -> Option<i32> {
        self.partitions
            .with_now(|known| known.get(topic).copied())
            .filter(|count| *count > 0)
    }

    /// Notices topics that have got more partitions.
    pub(crate) async fn watch_topics(self: Arc<Instance>) {
        loop {
            self.runtime.sleep(METADATA_MAX_AGE).await;
            let topics = self
                .partitions
                .with(|known| Vec::from_iter(known.keys().cloned()))
                .await;
            if let Err(error) = self.describe(&topics).await {
                tracing::warn!("{error}");
            }
        }
    }

    /// Deletes the processed records of repartition topics, which have no retention.
    pub(crate) async fn purge(self: Arc<Instance>) {
        loop {
            self.runtime.sleep(self.config.purge_interval).await;
            for (partition, offset) in self.purgeable.with(take).await {
                let below = [(partition, offset)].into();
                if let Err(error) = self.client.delete_records(&below).await {
                    tracing::warn!(
                        "processed records stay until the next commit and purge: {error}"
                    );
                }
            }
        }
    }
}
