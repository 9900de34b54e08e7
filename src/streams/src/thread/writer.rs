//! Writes and commits for one thread: in transactions, or at least once.

use std::time::Duration;

use milena_client::{
    Client, CommittedOffsets, Delivery, GroupMetadata, Payload, Producer, ProducerConfig, TopicPartition,
    Transaction, TransactionConfig, TransactionalProducer,
};

use crate::error::Setback;
use crate::{Guarantee, StreamsConfig};

/// How long a thread that stops tries to abort its transaction.
const ABORT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) enum Writer {
    Transactional(TransactionalProducer),
    Plain(Producer, ProducerConfig),
}

/// The output up to the next commit.
pub(super) enum Unit<'w> {
    Transaction(Box<Transaction<'w>>),
    Plain(&'w Producer),
}

impl Writer {
    /// With exactly-once, this aborts what an earlier process has left open under `transactional_id`.
    pub(super) async fn start(
        client: &Client,
        config: &StreamsConfig,
        transactional_id: &str,
    ) -> Result<Writer, Setback> {
        if config.guarantee == Guarantee::AtLeastOnce {
            return Ok(Writer::Plain(Producer::new(client, config.producer()), config.producer()));
        }
        let mut settings = TransactionConfig::new(transactional_id);
        (settings.timeout, settings.producer) = (config.transaction_timeout, config.producer());
        Ok(Writer::Transactional(TransactionalProducer::init(client, settings).await?))
    }

    pub(super) async fn begin(&mut self) -> Result<Unit<'_>, Setback> {
        Ok(match self {
            Writer::Transactional(producer) => Unit::Transaction(Box::new(producer.begin().await?)),
            Writer::Plain(producer, _) => Unit::Plain(producer),
        })
    }

    /// Comes after a unit that was not committed. A transaction has aborted itself.
    pub(super) async fn recover(&mut self, client: &Client) {
        if let Writer::Plain(producer, config) = self {
            // its changelog records must not arrive after newer ones
            producer.close().await;
            *producer = Producer::new(client, config.clone());
        }
    }

    pub(super) async fn close(self, client: &Client) {
        if let Writer::Transactional(producer) = self
            && let Ok(Err(error)) = client.runtime().timeout(ABORT_TIMEOUT, producer.close()).await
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

    /// The group refuses the offsets, and with them the transaction, if the tasks have gone to another member.
    pub(super) async fn commit(
        self,
        client: &Client,
        member: &GroupMetadata,
        offsets: &CommittedOffsets,
    ) -> Result<(), Setback> {
        match self {
            Unit::Transaction(mut transaction) => {
                transaction.send_offsets(member, offsets).await?;
                transaction.commit().await?;
            }
            Unit::Plain(_) => client.commit_as_member(member, offsets).await?,
        }
        Ok(())
    }
}
