//! Transactions. This file has the public API of the producer, `session` talks to the coordinator,
//! and `admin` and `hanging` have the calls of administrators.

mod admin;
mod config;
mod error;
mod hanging;
mod offsets;
mod session;

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_probe::reachable;
use milena_runtime::BoxFuture;
use milena_runtime::sync::Mutex;
use milena_types::TopicPartition;

use crate::consumer::transactional::Source;
use crate::{
    Client, CommittedOffset, CommittedOffsets, Consumer, ConsumerEvent, Delivery, GroupMetadata,
    Payload, Producer, ProducerRecord, RecordBatch,
};
pub use admin::{TransactionDescription, TransactionFilter, TransactionListing, TransactionState};
pub use config::TransactionConfig;
pub use error::TransactionError;
pub use hanging::{HangingTransaction, ProducerState};
use session::Session;

/// Writes records to several partitions atomically, together with the offsets of the records that
/// they were computed from. Consumers with `read_committed` get all records of a transaction, or
/// none.
///
/// ```no_run
/// # use milena_client::*;
/// # async fn example(client: &Client, invoices: TopicName) -> Result<(), TransactionError> {
/// let mut consumer = Consumer::new(client, ConsumerConfig::transactional("billing"));
/// consumer.subscribe(["orders"])?;
/// let config = TransactionConfig::new("billing-1");
/// let mut producer = TransactionalProducer::init(client, config).await?;
///
/// let mut transaction = producer.begin().await?;
/// for order in transaction.consume(&mut consumer).await?.records {
///     let invoice = ProducerRecord::new(invoices.clone(), order.value.unwrap_or_default());
///     transaction.send(invoice).await?;
/// }
/// transaction.commit().await
/// # }
/// ```
///
/// After an error, begin the next transaction if [`TransactionError::is_retriable`] says so;
/// `examples/exactly_once.rs` has the whole loop. Needs Apache Kafka 2.5 or newer.
pub struct TransactionalProducer {
    client: Client,
    session: Arc<Mutex<Session>>,
}

impl TransactionalProducer {
    /// Takes over the transactional id: fences its earlier producer, and aborts that one's open
    /// transaction. Tries for the client's `api_timeout`.
    pub fn init(
        client: &Client,
        config: TransactionConfig,
    ) -> BoxFuture<'_, Result<TransactionalProducer, TransactionError>> {
        Box::pin(async move {
            config.check()?;
            let mut session = Session::new(client, config);
            session.negotiate().await?;
            session.prepare().await?;
            Ok(TransactionalProducer {
                client: client.clone(),
                session: Arc::new(Mutex::new(session)),
            })
        })
    }

    /// Begins a transaction. Waits until the one before has ended, if that was dropped or has
    /// failed. The timeout runs from the first record or offset that is sent, so a transaction may
    /// wait for its input.
    pub async fn begin(&mut self) -> Result<Transaction<'_>, TransactionError> {
        let (number, records) = self.session.lock().await.begin().await?;
        Ok(Transaction {
            producer: self,
            number,
            records,
            added: BTreeSet::new(),
            inputs: Vec::new(),
            failure: None,
            is_committed: false,
        })
    }

    /// Waits until a dropped transaction is aborted. If the process ends without this, such a
    /// transaction may hold up consumers until its timeout.
    pub async fn close(self) -> Result<(), TransactionError> {
        Ok(self.session.lock().await.abort().await?)
    }
}

/// An open transaction. If it is dropped, it is aborted in the background.
///
/// Once sending has failed or was cancelled, the transaction cannot be committed. So an error that
/// the application ignores never leads to the commit of a part.
#[must_use = "a transaction that is dropped is aborted"]
pub struct Transaction<'p> {
    producer: &'p mut TransactionalProducer,
    /// Its number in the session.
    number: u64,
    records: Producer,
    /// The partitions that it has records for.
    added: BTreeSet<TopicPartition>,
    inputs: Vec<Input>,
    /// Why it cannot be committed.
    failure: Option<TransactionError>,
    is_committed: bool,
}

/// What a transaction has read from one consumer.
struct Input {
    source: Source,
    /// The membership at the first record. The coordinator refuses it after a rebalance (KIP-447).
    member: Option<GroupMetadata>,
    offsets: CommittedOffsets,
}

impl Input {
    fn has_read_any(&self, partitions: &[TopicPartition]) -> bool {
        partitions
            .iter()
            .any(|partition| self.offsets.contains_key(partition))
    }
}

impl Transaction<'_> {
    /// Queues `record`, like [`Producer::send`]. There is no need to wait for the [`Delivery`]: the
    /// commit does.
    pub async fn send(&mut self, mut record: ProducerRecord) -> Result<Delivery, TransactionError> {
        self.start_step()?;
        let sent = async {
            let partition = self.records.place(&mut record).await?;
            if !self.added.contains(&partition) {
                let session = &self.producer.session;
                session.lock().await.add_partition(&partition).await?;
                self.added.insert(partition);
            }

            Ok(self.records.send(record).await?)
        };
        let sent = sent.await;
        self.end_step(sent)
    }

    /// Queues many records for one partition, like [`Producer::send_all`].
    pub async fn send_all(
        &mut self,
        partition: &TopicPartition,
        records: Vec<Payload>,
    ) -> Result<Option<Delivery>, TransactionError> {
        self.start_step()?;
        let sent = async {
            if !records.is_empty() && !self.added.contains(partition) {
                self.producer
                    .session
                    .lock()
                    .await
                    .add_partition(partition)
                    .await?;
                self.added.insert(partition.clone());
            }
            Ok(self.records.send_all(partition, records).await?)
        };
        let sent = sent.await;
        self.end_step(sent)
    }

    /// Waits until all records that were queued so far are acknowledged.
    pub async fn flush(&mut self) -> Result<(), TransactionError> {
        self.start_step()?;
        let flushed = self.records.flush_all().await;
        self.end_step(flushed.map_err(Into::into))
    }

    /// Waits for the next records of `consumer`, and makes their offsets a part of this
    /// transaction. If it is not committed, the consumer goes back, so that the next transaction
    /// gets the same records. The wait can be cancelled without losing a record.
    ///
    /// The consumer needs [`ConsumerConfig::transactional`](crate::ConsumerConfig::transactional),
    /// and all its records must be read by this function.
    pub async fn consume(
        &mut self,
        consumer: &mut Consumer,
    ) -> Result<RecordBatch, TransactionError> {
        self.check()?;
        let source = Source::new(consumer)?;
        let input_index = self
            .inputs
            .iter()
            .position(|input| input.source.is(consumer));

        let batch = loop {
            match consumer.next_event().await? {
                ConsumerEvent::Records(batch) => break batch,
                ConsumerEvent::Assigned(_) => {}
                ConsumerEvent::Revoked(gone) | ConsumerEvent::Lost(gone) => {
                    // The new owner of a partition will process the same records again.
                    let input = input_index.map(|index| &self.inputs[index]);
                    if input.is_some_and(|input| input.has_read_any(&gone)) {
                        reachable!("a transaction loses a partition that it has read from");
                        self.failure = Some(TransactionError::Rebalanced);
                        return Err(TransactionError::Rebalanced);
                    }
                }
            }
        };

        // The first records of a consumer make it an input of this transaction.
        let index = input_index.unwrap_or_else(|| {
            self.inputs.push(Input {
                source,
                member: consumer.committing_member(),
                offsets: CommittedOffsets::new(),
            });
            self.inputs.len() - 1
        });

        if let Some(last) = batch.records.last() {
            // With the epoch, the next owner of the partition recognizes a leader that was
            // replaced.
            let leader_epoch = consumer.epoch_at_position(&batch.partition);
            let offset = CommittedOffset {
                leader_epoch,
                ..CommittedOffset::new(last.offset.next())
            };
            self.inputs[index]
                .offsets
                .insert(batch.partition.clone(), offset);
        }

        Ok(batch)
    }

    /// Commits `offsets` for the group of `member` if this transaction is committed: in each
    /// partition, that of the next record to process. Unlike with [`Transaction::consume`], the
    /// application must move its consumer back after an abort.
    pub async fn send_offsets(
        &mut self,
        member: &GroupMetadata,
        offsets: &CommittedOffsets,
    ) -> Result<(), TransactionError> {
        self.start_step()?;
        let session = &self.producer.session;
        let sent = session.lock().await.send_offsets(member, offsets).await;
        self.end_step(sent)
    }

    /// Waits until all records are acknowledged, and commits. After any error but
    /// [`TransactionError::InDoubt`], nothing of the transaction is committed. If the call is
    /// cancelled, the outcome is unknown too.
    pub async fn commit(mut self) -> Result<(), TransactionError> {
        self.check()?;
        self.records.finish();

        let mut session = self.producer.session.lock().await;
        for input in &self.inputs {
            let member = input.member.as_ref().ok_or(TransactionError::Rebalanced)?;
            session.send_offsets(member, &input.offsets).await?;
        }

        self.records.acknowledged().await?;
        session.commit().await?;
        self.is_committed = true;
        Ok(())
    }

    /// Aborts, and waits until the coordinator has stored that. Nothing is committed, even if this
    /// fails.
    pub async fn abort(self) -> Result<(), TransactionError> {
        self.records.abandon();
        Ok(self.producer.session.lock().await.abort().await?)
    }

    /// Fails if the transaction cannot be committed any more.
    fn check(&self) -> Result<(), TransactionError> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// A step counts as cancelled until it ends.
    fn start_step(&mut self) -> Result<(), TransactionError> {
        self.check()?;
        self.failure = Some(TransactionError::Cancelled);
        Ok(())
    }

    /// Replaces the presumed cancellation with the real result of the step.
    fn end_step<T>(&mut self, result: Result<T, TransactionError>) -> Result<T, TransactionError> {
        self.failure = result.as_ref().err().cloned();
        result
    }
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        if self.is_committed {
            return;
        }

        self.records.abandon();
        for input in &self.inputs {
            input.source.rewind(input.offsets.keys());
        }

        let client = &self.producer.client;
        let session = self.producer.session.clone();
        let number = self.number;
        client
            .runtime
            .spawn(client.config.lane, "abort-transaction", async move {
                let mut session = session.lock().await;
                // If the next `begin` came first, it has aborted this transaction.
                if session.is_current(number)
                    && let Err(error) = session.abort().await
                {
                    tracing::debug!("a dropped transaction is not aborted yet: {error}");
                }
            });
    }
}
