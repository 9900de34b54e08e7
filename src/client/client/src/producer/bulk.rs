//! Queues many records of one partition at once, without the cost of a result for each.

use milena_runtime::sync::oneshot;
use milena_types::TopicPartition;

use super::{Core, Delivery, Payload, Producer, Token};
use crate::ProduceError;

impl Producer {
    /// Queues `records` for `partition`, in order. Returns the result of the last one, if there
    /// is one; [`Producer::flush_all`] reports a failure of any. Waits up to `max_block` for buffer
    /// space. After an error, the first records may have been queued.
    pub async fn send_all(
        &self,
        partition: &TopicPartition,
        records: Vec<Payload>,
    ) -> Result<Option<Delivery>, ProduceError> {
        let inner = &self.0.0;
        let max = inner.config.max_request_bytes;
        let mut sizes = records.iter().map(Payload::size_max);
        if let Some(size) = sizes.find(|size| *size > max) {
            return Err(ProduceError::TooLarge { size, max });
        }

        let Some(timestamp) = records.last().map(|last| last.timestamp) else {
            return Ok(None);
        };

        let (sender, receiver) = oneshot::channel();
        let mut token = Some(Token {
            partition: partition.clone(),
            timestamp,
            sender,
        });

        let mut records = records.into_iter();
        loop {
            let now = inner.client.runtime.clock.now();
            if inner.status.with(|status| status.closed).await {
                return Err(ProduceError::Closed);
            }

            // Queue as many records as fit. Only the last of all gets the token.
            let append = |core: &mut Core<Option<Token>>| {
                while let Some(next) = records.as_slice().first()
                    && !core.has_ended()
                    && core.has_room(next.size_max())
                {
                    let record = records.next().expect("there is a next record");
                    let is_last = records.len() == 0;
                    let token = if is_last { token.take() } else { None };
                    core.append(partition.clone(), record, token, now);
                }
            };
            inner.core.with(append).await;
            inner.changed.notify_one();

            // Wait for room for the next record, if there is one.
            let Some(size) = records.as_slice().first().map(Payload::size_max) else {
                return Ok(Some(Delivery(receiver)));
            };

            let room = inner.ended.until(|| {
                inner.core.with_now(|core| core.has_room(size))
                    || inner.status.with_now(|status| status.closed)
            });
            let limit = inner.config.max_block;
            let waited = inner.client.runtime.timeout(limit, room).await;
            waited.map_err(|_| ProduceError::Blocked(format!("max_block ({limit:?}) passed")))?;
        }
    }

    /// Like [`Producer::flush`], but fails if any record of this producer has ever failed.
    pub async fn flush_all(&self) -> Result<(), ProduceError> {
        let inner = &self.0.0;
        inner.core.with(Core::flush_begins).await;
        inner.changed.notify_one();
        let outcome = self.acknowledged().await;
        inner.core.with(Core::flush_ends).await;
        outcome
    }
}
