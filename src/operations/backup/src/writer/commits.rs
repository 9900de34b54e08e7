//! Waits for the markers of decided commits, and goes on without a commit that is stuck.
//!
//! A commit is stuck while one of its partitions takes no marker, as below `min.insync.replicas`. No
//! hold can succeed then, so the cut is made as beside a Kafka that cannot hold. A restore would abort
//! the transaction in each partition that lacks the marker, although its other records and its
//! offsets count. So a saved topic with such a partition is unreadable, which makes the checkpoint
//! incomplete. All other topics are saved as usual.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{
    Client, ClientError, OffsetSpec, RpcError, TransactionFilter, TransactionState,
};
use milena_types::{Instant, Isolation, Timestamp, TopicPartition};

use super::layout::{Layout, Offsets};
use crate::error::{Result, unavailable, unreadable};

const COMMIT_TIMEOUT: Duration = Duration::from_secs(3);
const COMMIT_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// What a writer remembers of commits from one cut to the next, by transactional id.
#[derive(Default)]
pub(super) struct Commits {
    slow: BTreeMap<String, SlowCommit>,
    /// The slow commits for which the current cut does not wait.
    stuck: BTreeSet<String>,
}

/// A commit for which a cut has waited in vain.
#[derive(Clone)]
struct SlowCommit {
    noticed_at: Instant,
    /// The start of its transaction, which tells it from the next commit of the same id.
    started: Option<Timestamp>,
}

impl Commits {
    /// Begins a cut: finds the commits that have been slow for `patience`, and returns one of them.
    /// Fails if a saved topic lacks the marker of one.
    pub async fn find_stuck(
        &mut self,
        client: &Client,
        layout: &Layout,
        patience: Duration,
    ) -> Result<Option<String>> {
        self.stuck.clear();
        if self.slow.is_empty() {
            return Ok(None);
        }
        let listed = committing(client).await?;
        self.slow.retain(|id, _| listed.contains(id));

        for (id, slow) in self.slow.clone() {
            let transaction = client.describe_transaction(&id).await?;
            if transaction.started != slow.started {
                self.slow.remove(&id);
            } else if client.runtime().clock.now().since(slow.noticed_at) >= patience {
                let mut saved = transaction.partitions;
                saved.retain(|partition| {
                    layout
                        .topics
                        .get(&partition.topic)
                        .is_some_and(|topic| topic.turn.is_some())
                });
                check_markers(client, &id, &saved).await?;
                self.stuck.insert(id);
            }
        }
        Ok(self.stuck.first().cloned())
    }

    /// Waits until the commits that are decided now have all their markers, except for stuck ones.
    pub async fn until_complete(&mut self, client: &Client) -> Result<()> {
        let runtime = client.runtime();
        let noticed_at = runtime.clock.now();

        let mut waiting = &committing(client).await? - &self.stuck;
        while !waiting.is_empty() && runtime.clock.now().since(noticed_at) < COMMIT_TIMEOUT {
            runtime.sleep(COMMIT_POLL_INTERVAL).await;
            waiting = &waiting & &committing(client).await?;
        }

        for id in &waiting {
            let started = client.describe_transaction(id).await?.started;
            self.slow.entry(id.clone()).or_insert(SlowCommit {
                noticed_at,
                started,
            });
        }
        match waiting.first() {
            Some(id) => unavailable(does_not_complete(id)),
            None => Ok(()),
        }
    }
}

/// Fails unless `partitions` are seen to have the marker of the decided transaction `id`. Its records
/// lie below the high watermark, so the last stable offset gets there only after the marker.
async fn check_markers(
    client: &Client,
    id: &str,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<()> {
    let runtime = client.runtime();
    let deadline = runtime.clock.now().after(COMMIT_TIMEOUT);

    let mut waiting = ends(client, partitions, Isolation::ReadUncommitted).await?;
    loop {
        let stable = ends(client, partitions, Isolation::ReadCommitted).await?;
        waiting.retain(|partition, end| stable.get(partition).is_none_or(|stable| *stable < *end));

        let Some(partition) = waiting.keys().next() else {
            return Ok(());
        };
        if runtime.clock.now() >= deadline {
            return Err(unreadable(partition, does_not_complete(id)));
        }
        runtime.sleep(COMMIT_POLL_INTERVAL).await;
    }
}

async fn ends(
    client: &Client,
    partitions: &BTreeSet<TopicPartition>,
    isolation: Isolation,
) -> Result<Offsets> {
    let mut ends = Offsets::new();
    for (partition, found) in client
        .partition_offsets(partitions, OffsetSpec::Latest, isolation)
        .await?
    {
        let found = found.map_err(|error| unreadable(&partition, error))?;
        ends.insert(partition, found.offset.get());
    }
    Ok(ends)
}

pub(super) fn does_not_complete(id: &str) -> String {
    format!("transaction {id:?} does not complete its commit")
}

/// The transactions whose commit is decided and not complete. Kafka lists them only since 3.0.
async fn committing(client: &Client) -> Result<BTreeSet<String>> {
    let mut filter = TransactionFilter::default();
    filter.states.push(TransactionState::PrepareCommit);
    match client.list_transactions(&filter).await {
        Err(ClientError::Rpc(RpcError::Unsupported { .. })) => Ok(BTreeSet::new()),
        listed => Ok(listed?.into_iter().map(|listing| listing.id).collect()),
    }
}
