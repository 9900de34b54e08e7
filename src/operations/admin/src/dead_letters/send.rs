//! Sends the records of a plan, and stores how far it has come.
//!
//! An offset passes a letter only after its record is acknowledged. So a failure can send a record
//! twice, but loses none.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::{Client, ClientError, ProduceError, Producer, ProducerConfig};
use milena_runtime::BoxFuture;
use milena_types::{Offset, TopicPartition};

use crate::dead_letters::plan::{Plan, Return};
use crate::dead_letters::waiting::GROUP;

/// How many records are under way at once. After a failure, at most these are sent again.
const WINDOW: usize = 100;
const TIMEOUT: Duration = Duration::from_secs(10);
/// The topic has taken each record before, so its own limit should decide.
const REQUEST_BYTES_MAX: usize = 32 << 20;

/// Why only some of a plan was carried out.
#[derive(Debug, thiserror::Error)]
pub enum SendError {
    /// A topic has not taken a record.
    #[error(
        "the letter at offset {offset} of {partition} was not sent: {cause}; those before it were \
         sent; later ones that were sent and will be sent again: {sent_after}; to skip letters, \
         reset the group {GROUP}"
    )]
    Produce {
        /// The partition of the letter.
        partition: TopicPartition,
        /// The offset of the letter.
        offset: Offset,
        /// How many later records were under way, and have arrived.
        sent_after: usize,
        /// The producer's error.
        cause: Box<ProduceError>,
    },
    /// The progress was not stored.
    #[error("cannot store in the group {GROUP} which letters were sent: {0}")]
    Commit(#[from] ClientError),
}

type Positions = BTreeMap<TopicPartition, Offset>;

/// Carries out `plan`.
pub fn send<'a>(client: &'a Client, plan: &'a Plan) -> BoxFuture<'a, Result<(), SendError>> {
    Box::pin(async move {
        let mut starts = Positions::new();
        let mut ends = Positions::new();
        for (partition, offsets) in &plan.covered {
            starts.insert(partition.clone(), offsets.start);
            ends.insert(partition.clone(), offsets.end);
        }

        // A user who may not commit finds that out before anything is sent.
        commit(client, &starts).await?;

        let config = ProducerConfig {
            max_block: TIMEOUT,
            request_timeout: TIMEOUT,
            delivery_timeout: 2 * TIMEOUT,
            max_request_bytes: REQUEST_BYTES_MAX,
            ..ProducerConfig::default()
        };
        let producer = Producer::new(client, config);

        // The first letter may be the one that has ended the last run. It goes alone, so that each
        // further attempt does not repeat the records after it.
        let (first, others) = plan.returns.split_at(plan.returns.len().min(1));
        for window in first.chunks(1).chain(others.chunks(WINDOW)) {
            let mut reached = Positions::new();
            let outcome = send_window(&producer, window, &mut reached).await;
            commit(client, &reached).await?;
            outcome?;
        }

        Ok(commit(client, &ends).await?)
    })
}

/// Moves `reached` past each letter up to the first that fails.
async fn send_window(
    producer: &Producer,
    window: &[Return],
    reached: &mut Positions,
) -> Result<(), SendError> {
    let mut deliveries = Vec::new();
    for returned in window {
        deliveries.push(producer.send(returned.record.clone()).await);
        if let Some(Err(_)) = deliveries.last() {
            break;
        }
    }

    let mut outcomes = Vec::new();
    for delivery in deliveries {
        outcomes.push(match delivery {
            Ok(delivery) => delivery.await,
            Err(error) => Err(error),
        });
    }

    let sent = outcomes.iter().filter(|outcome| outcome.is_ok()).count();
    for (sent_before, (returned, outcome)) in window.iter().zip(outcomes).enumerate() {
        outcome.map_err(|cause| SendError::Produce {
            partition: returned.partition.clone(),
            offset: returned.offset,
            sent_after: sent - sent_before,
            cause: Box::new(cause),
        })?;
        reached.insert(returned.partition.clone(), returned.offset.next());
    }
    Ok(())
}

async fn commit(client: &Client, positions: &Positions) -> Result<(), ClientError> {
    if positions.is_empty() {
        return Ok(());
    }
    let mut failures = crate::offsets::commit(client, GROUP, false, positions).await?;
    failures.pop().map_or(Ok(()), |(_, error)| Err(error))
}
