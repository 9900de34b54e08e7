//! Writes and commits for one thread: in transactions, or at least once.

use std::time::Duration;

use milena_client::{
    Client, CommittedOffsets, Delivery, GroupMetadata, Offset, Payload, Producer, ProducerConfig,
    TopicPartition, Transaction, TransactionConfig, TransactionError, TransactionalProducer,
};
use milena_probe::reachable;

use crate::error::AttemptError;
use crate::{Guarantee, StreamsConfig};

/// How long a thread that stops tries to abort its transaction.
const ABORT_TIMEOUT: Duration = Duration::from_secs(10);

#[expect(clippy::large_enum_variant, reason = "each thread has one")]
pub(super) enum Writer {
    Transactional(TransactionalProducer, TransactionConfig),
    Plain(Producer, ProducerConfig),
}

/// The output up to the next commit.
pub(super) enum CommitUnit<'w> {
    Transaction(Box<Transaction<'w>>),
    Plain(&'w Producer),
}

impl Writer {
    /// With exactly-once, this aborts what an earlier process has left open under
    /// `transactional_id`.
    pub(super) async fn start(
        client: &Client,
        config: &StreamsConfig,
        transactional_id: &str,
    ) -> Result<Writer, AttemptError> {
        if config.guarantee == Guarantee::AtLeastOnce {
            let producer = Producer::new(client, config.producer());
            return Ok(Writer::Plain(producer, config.producer()));
        }

        let mut settings = TransactionConfig::new(transactional_id);
        settings.timeout = config.transaction_timeout;
        settings.producer = config.producer();
        let producer = TransactionalProducer::init(client, settings.clone()).await?;
        Ok(Writer::Transactional(producer, settings))
    }

    pub(super) async fn begin(&mut self) -> Result<CommitUnit<'_>, AttemptError> {
        Ok(match self {
            Writer::Transactional(producer, _) => {
                CommitUnit::Transaction(Box::new(producer.begin().await?))
            }
            Writer::Plain(producer, _) => CommitUnit::Plain(producer),
        })
    }

    /// Comes after a unit that was not committed, and before its tasks start again. What fails here
    /// makes the next unit fail.
    pub(super) async fn recover(&mut self, client: &Client) {
        match self {
            Writer::Transactional(producer, config) => {
                // An administrator, or a late request of an earlier process, may have fenced it.
                let is_fenced =
                    matches!(producer.begin().await, Err(TransactionError::Fenced { .. }));
                if is_fenced
                    && let Ok(new) = TransactionalProducer::init(client, config.clone()).await
                {
                    reachable!("streams: a fenced producer is replaced");
                    *producer = new;
                }
            }
            Writer::Plain(producer, config) => {
                // The old producer's changelog records must not arrive after newer ones.
                producer.close().await;
                *producer = Producer::new(client, config.clone());
            }
        }
    }

    pub(super) async fn close(self, client: &Client) {
        let Writer::Transactional(producer, _) = self else {
            return;
        };

        let closed = client.runtime().timeout(ABORT_TIMEOUT, producer.close());
        if let Ok(Err(error)) = closed.await {
            tracing::warn!("the last transaction stays open until its timeout: {error}");
        }
    }
}

impl CommitUnit<'_> {
    /// Returns the result of the last record.
    pub(super) async fn send(
        &mut self,
        partition: &TopicPartition,
        records: Vec<Payload>,
    ) -> Result<Option<Delivery>, AttemptError> {
        Ok(match self {
            CommitUnit::Transaction(transaction) => {
                transaction.send_all(partition, records).await?
            }
            CommitUnit::Plain(producer) => producer.send_all(partition, records).await?,
        })
    }

    /// Waits until all records are acknowledged.
    pub(super) async fn flush(&mut self) -> Result<(), AttemptError> {
        match self {
            CommitUnit::Transaction(transaction) => transaction.flush().await?,
            CommitUnit::Plain(producer) => producer.flush_all().await?,
        }
        Ok(())
    }

    /// Makes sure that a crash cannot keep later records and lose earlier ones.
    pub(super) async fn barrier(&mut self) -> Result<(), AttemptError> {
        match self {
            CommitUnit::Transaction(_) => Ok(()),
            CommitUnit::Plain(_) => self.flush().await,
        }
    }

    /// The group refuses the offsets, and with them the transaction, if the tasks have gone to
    /// another member. A transaction also fails unless the committed offsets are as `assumed`.
    pub(super) async fn commit(
        self,
        client: &Client,
        member: &GroupMetadata,
        offsets: &CommittedOffsets,
        assumed: &[(TopicPartition, Option<Offset>)],
    ) -> Result<(), AttemptError> {
        match self {
            CommitUnit::Transaction(mut transaction) => {
                transaction.send_offsets(member, offsets).await?;
                if !assumed.is_empty() {
                    check_start(client, &member.group, assumed).await?;
                }
                transaction.commit().await?;
            }
            CommitUnit::Plain(_) => client.commit_as_member(member, offsets).await?,
        }

        Ok(())
    }
}

/// A coordinator that was replaced without knowing it answers with old offsets, but cannot store
/// any. So the offsets from which tasks have started are checked with the coordinator that has just
/// stored their first ones.
async fn check_start(
    client: &Client,
    group: &str,
    assumed: &[(TopicPartition, Option<Offset>)],
) -> Result<(), AttemptError> {
    let mut by_group = client.committed_offsets(&[group]).await?;
    let committed = by_group.remove(group).transpose()?.unwrap_or_default();

    for (partition, assumed_offset) in assumed {
        let offset = committed.get(partition).map(|committed| committed.offset);
        if offset != *assumed_offset {
            return Err(AttemptError::Retriable(format!(
                "the task of {partition} has started from an outdated offset"
            )));
        }
    }
    Ok(())
}
