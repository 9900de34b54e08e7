//! What a transaction needs of the producer that sends its records.

use milena_types::{Timestamp, TopicPartition};
use milena_wire::Str;

use super::{Core, Identity, Payload, Producer, ProducerRecord};
use crate::ProduceError;

/// The transaction to which all records of a producer belong.
pub(crate) struct InTransaction {
    /// The transactional id.
    pub(crate) id: Str,
    pub(crate) identity: Identity,
    /// The newest version of Produce to use. It tells the broker which version of transactions is
    /// meant.
    pub(crate) newest_produce: i16,
}

impl Producer {
    /// Selects the partition of `record` now, and sets it there.
    pub(crate) async fn place(
        &self,
        record: &mut ProducerRecord,
    ) -> Result<TopicPartition, ProduceError> {
        let inner = &self.0.0;
        let payload = Payload {
            timestamp: Timestamp::NONE,
            key: record.key.clone(),
            value: record.value.clone(),
            headers: record.headers.clone(),
        };

        let topic = record.topic.clone();
        let partition = inner
            .select_partition(&topic, record.partition, &payload)
            .await?;
        record.partition = Some(partition);
        Ok(TopicPartition { topic, partition })
    }

    /// Accepts no more records, and sends the queued ones without waiting for full batches.
    pub(crate) fn finish(&self) {
        self.0.0.close();
    }

    /// Waits until all records are acknowledged, or one has failed.
    pub(crate) async fn acknowledged(&self) -> Result<(), ProduceError> {
        let inner = &self.0.0;
        let outcome = || inner.core.with_now(|core| core.outcome());
        inner.ended.until(|| outcome().is_some()).await;
        outcome().unwrap_or(Err(ProduceError::Closed))
    }

    /// Sends nothing more. Records that are not in flight fail.
    pub(crate) fn abandon(&self) {
        let inner = &self.0.0;
        inner.close();
        inner.complete(inner.core.with_now(Core::abandon));
    }
}
