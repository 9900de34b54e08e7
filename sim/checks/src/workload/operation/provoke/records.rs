//! Batches at the limits of a topic, and around the end of a producer's sequences.

use bytes::Bytes;
use milena_batch::{BatchBuilder, Compression};
use milena_rpc::RpcClient;
use milena_types::{ErrorCode, Offset, Timestamp};

use super::Provoker;
use crate::plan::topics::STRICT;
use crate::workload::leader;
use crate::workload::requests::{Partition, Sender, init_producer, new_topic, produced};

/// The limits of the topic. No fault moves a clock by as much as its timestamps may differ.
const BATCH_BYTES: usize = 1_000;
const DECOMPRESSED_BYTES: usize = 80_000;
const TIMESTAMP_MS: i64 = 20 * 365 * 86_400_000;

/// A version of Produce with topic names.
const VERSION: i16 = 9;

pub(super) async fn batches(provoker: &Provoker) -> Option<()> {
    let connection = strict_leader(provoker).await?;
    let now = provoker.runtime.clock.wall().get();
    let batch = |codec, time, value_bytes| {
        let mut builder = BatchBuilder::new(codec);
        builder.append(Timestamp(time), None, Some(&vec![0; value_bytes]), &[]);
        builder.build(Offset::ZERO)
    };
    let plain = |value_bytes| batch(Compression::None, now, value_bytes);
    let packed = |value_bytes| batch(Compression::Zstd, now, value_bytes);
    let dated = |ahead_ms: i64| batch(Compression::None, now + ahead_ms, 1);
    let overhead = plain(BATCH_BYTES).len() - BATCH_BYTES;
    let room = BATCH_BYTES - overhead;

    for (fault, sent, due) in [
        ("the largest batch", plain(room), ErrorCode::None),
        (
            "one byte too many",
            plain(room + 1),
            ErrorCode::MessageTooLarge,
        ),
        (
            "a well compressed batch",
            packed(DECOMPRESSED_BYTES - 100),
            ErrorCode::None,
        ),
        (
            "too much to decompress",
            packed(DECOMPRESSED_BYTES + 1),
            ErrorCode::InvalidRecord,
        ),
        (
            "a future timestamp",
            dated(2 * TIMESTAMP_MS),
            ErrorCode::InvalidTimestamp,
        ),
        (
            "an ancient timestamp",
            dated(-2 * TIMESTAMP_MS),
            ErrorCode::InvalidTimestamp,
        ),
    ] {
        provoker.expect(fault, produce(&connection, &[sent]).await?, due)?;
    }

    // Only the last entry for a partition counts.
    let code = produce(&connection, &[plain(room + 1), plain(1)]).await?;
    provoker.expect("a partition named twice", code, ErrorCode::None)
}

pub(super) async fn sequences(provoker: &Provoker) -> Option<()> {
    use ErrorCode::{InvalidProducerEpoch, OutOfOrderSequenceNumber};

    let connection = strict_leader(provoker).await?;
    let granted = connection.call(&init_producer(None, 0)).await.ok()?;
    provoker.expect("a new producer", granted.error_code, ErrorCode::None)?;

    // Each batch has three records.
    for (fault, epoch, sequence, due) in [
        ("sequences that wrap", 0, i32::MAX - 1, ErrorCode::None),
        ("a used sequence", 0, 0, OutOfOrderSequenceNumber),
        ("a gap in sequences", 0, 2, OutOfOrderSequenceNumber),
        ("the next sequence", 0, 1, ErrorCode::None),
        ("a retry across the wrap", 0, i32::MAX - 1, ErrorCode::None),
        ("a new epoch that goes on", 1, 4, OutOfOrderSequenceNumber),
        ("a new epoch", 1, 0, ErrorCode::None),
        ("an old epoch", 0, 4, InvalidProducerEpoch),
    ] {
        let sender = Sender {
            epoch,
            ..Sender::idempotent(granted.producer_id)
        };
        let mut builder = sender.batch(sequence);
        for _ in 0..3 {
            builder.append(provoker.runtime.clock.wall(), None, None, &[]);
        }

        let code = produce(&connection, &[builder.build(Offset::ZERO)]).await?;
        provoker.expect(fault, code, due)?;
    }
    Some(())
}

/// Creates the topic unless it exists, and connects to its leader.
pub(super) async fn strict_leader(provoker: &Provoker) -> Option<RpcClient> {
    let settings: [(&str, &str); 5] = [
        ("max.message.bytes", &BATCH_BYTES.to_string()),
        (
            "max.decompressed.message.bytes",
            &DECOMPRESSED_BYTES.to_string(),
        ),
        ("message.timestamp.after.max.ms", &TIMESTAMP_MS.to_string()),
        ("message.timestamp.before.max.ms", &TIMESTAMP_MS.to_string()),
        ("retention.ms", "-1"),
    ];
    let topic = new_topic(&STRICT.topic_name(), 1, &settings);

    provoker.client.create_topics(&[topic]).await.ok()?;
    leader(&provoker.context, &provoker.client, STRICT).await
}

/// Sends each batch as an entry for the same partition. Returns the error code of the last answer.
async fn produce(connection: &RpcClient, batches: &[Bytes]) -> Option<i16> {
    let request = Partition::from(STRICT).produce(batches, 1_000);
    let response = connection.call_at(VERSION, &request).await.ok()?;
    Some(produced(response)?.error_code)
}
