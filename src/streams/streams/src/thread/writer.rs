//! Writes and commits for one thread: in transactions, or at least once.

use std::time::Duration;

use milena_client::{
    Client, CommittedOffsets, Delivery, GroupMetadata, Offset, Payload, Producer, ProducerConfig,
    TopicPartition, Transaction, TransactionConfig, TransactionError, TransactionalProducer,
};

use crate::error::Setback;
use crate::{Guarantee, StreamsConfig};

/// How long a thread that stops tries to abort its transaction.
const ABORT_TIMEOUT: Duration = Duration::from_secs(10);

#[expect(clippy::large_enum_variant, reason = "each thread has one")]
pub(super) enum Writer {
    Transactional(TransactionalProducer, TransactionConfig),
    Plain(Producer, ProducerConfig),
}

/// The output up to the next commit.
pub(super) enum Unit<'w> {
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
    ) -> Result<Writer, Setback> {
        if config.guarantee == Guarantee::AtLeastOnce {
            return Ok(Writer::Plain(
                Producer::new(client, config.producer()),
                config.producer(),
            ));
        }

        let mut settings = TransactionConfig::new(transactional_id);
        settings.timeout = config.transaction_timeout;
        settings.producer = config.producer();
        Ok(Writer::Transactional(
            TransactionalProducer::init(client, settings.clone()).await?,
            settings,
        ))
    }

    pub(super) async fn begin(&mut self) -> Result<Unit<'_>, Setback> {
        Ok(match self {
            Writer::Transactional(producer, _) => {
                Unit::Transaction(Box::new(producer.begin().await?))
            }
            Writer::Plain(producer, _) => Unit::Plain(producer),
        })
    }

    /// Comes after a unit that was not committed, and before its tasks start again. What fails here
    /// makes the next unit fail.
    pub(super) async fn recover(&mut self, client: &Client) {
        match self {
            Writer::Transactional(producer, config) => {
                // by an administrator, or by a late request of an earlier process
                let is_fenced =
                    matches!(producer.begin().await, Err(TransactionError::Fenced { .. }));
                if is_fenced
                    && let Ok(new) = TransactionalProducer::init(client, config.clone()).await
                {
                    *producer = new;
                }
            }
            Writer::Plain(producer, config) => {
                // its changelog records must not arrive after newer ones
                producer.close().await;
                *producer = Producer::new(client, config.clone());
            }
        }
    }

    pub(super) async fn close(self, client: &Client) {
        if let Writer::Transactional(producer, _) = self
            && let Ok(Err(error)) = client
                .runtime()
                .timeout(ABORT_TIMEOUT, producer.close())
                .await
        {
            tracing::warn!("the last transaction stays open until its timeout: {error}");
        }
    }
}

impl Unit<'_> {
    /// Returns the result of the last record.
    pub(super) async fn send(
        &mut self,
        at: &TopicPartition,
        records: Vec<Payload>,
    ) -> Result<Option<Delivery>, Setback> {
        Ok(match self {
            Unit::Transaction(transaction) => transaction.send_all(at, records).await?,
            Unit::Plain(producer) => producer.send_all(at, records).await?,
        })
    }

    /// Waits until all records are acknowledged.
    pub(super) async fn flush(&mut self) -> Result<(), Setback> {
        match self {
            Unit::Transaction(transaction) => transaction.flush().await?,
            Unit::Plain(producer) => producer.flush_all().await?,
        }
        Ok(())
    }

    /// Makes sure that a crash cannot keep later records and lose earlier ones.
    pub(super) async fn barrier(&mut self) -> Result<(), Setback> {
        match self {
            Unit::Transaction(_) => Ok(()),
            Unit::Plain(_) => self.flush().await,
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
    ) -> Result<(), Setback> {
        match self {
            Unit::Transaction(mut transaction) => {
                transaction.send_offsets(member, offsets).await?;
                if !assumed.is_empty() {
                    check_start(client, &member.group, assumed).await?;
                }
                transaction.commit().await?;
            }
            Unit::Plain(_) => client.commit_as_member(member, offsets).await?,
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
) -> Result<(), Setback> {
    let committed = client
        .committed_offsets(&[group])
        .await?
        .remove(group)
        .transpose()?
        .unwrap_or_default();

    match assumed
        .iter()
        .find(|(at, offset)| committed.get(at).map(|committed| committed.offset) != *offset)
    {
        Some((at, _)) => Err(Setback::Retry(format!(
            "the task of {at} has started from an outdated offset"
        ))),
        None => Ok(()),
    }
}
