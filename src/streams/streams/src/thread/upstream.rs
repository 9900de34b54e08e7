//! Finds out whether records are still on their way to a repartition topic.
//!
//! A task that has read a repartition topic to its end cannot tell from that whether the tasks
//! before it have older records left. So it asks for a *check*, which waits until those tasks have
//! processed everything that they had at its start, and then notes the end of the topic. A reader
//! at that end has all that existed when the check began.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_client::{Offset, TopicName, TopicPartition};
use milena_runtime::Shared;
use milena_runtime::sync::Notify;
use milena_streams_core::Source;
use milena_types::Instant;

use crate::backlog::{ends_of, until_processed, upstream_of};
use crate::error::AttemptError;
use crate::instance::{Instance, Job};

/// The checks of one thread.
pub(super) struct Upstream {
    /// Each topic has its own job, because the check of one may need a task that waits for the
    /// check of another.
    by_topic: BTreeMap<TopicName, (Arc<Checker>, Job)>,
}

struct Checker {
    checks: Shared<Checks>,
    requested: Notify,
}

#[derive(Default)]
struct Checks {
    /// A task waits for a check that begins after this time.
    wanted_after: Option<Instant>,
    /// When the last finished check began, and the ends that it found.
    began: Option<Instant>,
    ends: BTreeMap<TopicPartition, Offset>,
}

impl Checks {
    fn is_due(&self) -> bool {
        let Some(wanted_after) = self.wanted_after else {
            return false;
        };
        self.began.is_none_or(|began| began <= wanted_after)
    }
}

impl Upstream {
    /// `wake` is notified after each check.
    pub(super) fn start(instance: &Arc<Instance>, wake: &Arc<Notify>) -> Upstream {
        let mut by_topic = BTreeMap::new();
        if !instance.keeps_time_order() {
            return Upstream { by_topic };
        }

        let joins = instance
            .topology
            .subtopologies()
            .iter()
            .filter(|subtopology| subtopology.sources.len() > 1);
        for source in joins.flat_map(|subtopology| &subtopology.sources) {
            if source.repartition.is_none() {
                continue;
            }

            // In a cycle, the task would wait for itself.
            let upstream = upstream_of(&instance.topology, &source.topic);
            if upstream.iter().any(|other| other.topic == source.topic) {
                continue;
            }

            let checker = Arc::new(Checker {
                checks: instance.runtime.shared(Checks::default()),
                requested: Notify::new(),
            });
            let run = checker
                .clone()
                .run(instance.clone(), source.clone(), wake.clone());
            let job = instance.job("streams-upstream", run);
            by_topic.insert(source.topic.clone(), (checker, job));
        }
        Upstream { by_topic }
    }

    /// Whether a task that has read `topic` to its end must ask before it goes on with another
    /// input.
    pub(super) fn covers(&self, topic: &TopicName) -> bool {
        self.by_topic.contains_key(topic)
    }

    /// A reader of `partition` that is at `position` has the output for all records that existed
    /// before the returned time.
    pub(super) fn complete_before(
        &self,
        partition: &TopicPartition,
        position: Offset,
    ) -> Option<Instant> {
        let (checker, _) = self.by_topic.get(&partition.topic)?;
        checker.checks.with_now(|checks| {
            let end = *checks.ends.get(partition)?;
            if position >= end { checks.began } else { None }
        })
    }

    /// Asks for a check of `topic` that begins after `time`, unless there has been one.
    pub(super) fn request(&self, topic: &TopicName, time: Instant) {
        if let Some((checker, _)) = self.by_topic.get(topic) {
            checker
                .checks
                .with_now(|checks| checks.wanted_after = checks.wanted_after.max(Some(time)));
            checker.requested.notify_one();
        }
    }

    /// Whether a task waits for a check.
    pub(super) fn is_awaited(&self) -> bool {
        self.by_topic
            .values()
            .any(|(checker, _)| checker.checks.with_now(|checks| checks.is_due()))
    }
}

impl Checker {
    async fn run(self: Arc<Checker>, instance: Arc<Instance>, source: Source, wake: Arc<Notify>) {
        loop {
            while !self.checks.with(|checks| checks.is_due()).await {
                self.requested.notified().await;
            }

            let began = instance.runtime.clock.now();
            match check(&instance, &source).await {
                Ok(ends) => {
                    self.checks
                        .with(|checks| {
                            checks.began = Some(began);
                            checks.ends = ends;
                        })
                        .await;
                    wake.notify_one();
                }
                Err(failure) => {
                    let what = format!("the wait for the writers of {}", source.topic);
                    if instance.back_off_or_fail(&what, failure).await.is_break() {
                        return;
                    }
                }
            }
        }
    }
}

async fn check(
    instance: &Instance,
    source: &Source,
) -> Result<BTreeMap<TopicPartition, Offset>, AttemptError> {
    let Instance {
        client, topology, ..
    } = instance;
    let upstream = upstream_of(topology, &source.topic);
    until_processed(client, topology.application_id(), &upstream).await?;

    let ends = ends_of(client, source).await?;
    if ends.is_empty() {
        return Err(AttemptError::Retriable(
            "the broker does not know the topic yet".to_owned(),
        ));
    }
    Ok(ends)
}
