//! Requests of producers and consumers that get no records or ids, and what they are told instead.

use milena_wire::messages::fetch_response::PartitionData;

use super::*;
use crate::support::{Ask, rpc};

/// Fetches one partition of the topic without waiting.
async fn fetch_once(
    client: &RpcClient,
    version: i16,
    isolation_level: i8,
    partition: FetchPartition,
) -> PartitionData {
    let request = FetchRequest {
        isolation_level,
        topics: vec![FetchTopic {
            topic: TOPIC.into(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };
    let mut reply = client.answer_at(version, &request).await;
    reply.responses.remove(0).partitions.remove(0)
}

#[test]
fn a_consumer_that_names_its_last_epoch_learns_where_it_diverges() {
    with_connection("versions-diverging", async |client| {
        let id = create(&client, TOPIC, 7).await;
        produce(&client, id, 9, -1).await;

        let ask = async |fetch_offset, last_fetched_epoch| {
            let partition = FetchPartition {
                fetch_offset,
                last_fetched_epoch,
                ..Default::default()
            };
            let answer = fetch_once(&client, 12, 0, partition).await;
            let diverging = answer.diverging_epoch;
            (answer.error_code, diverging.epoch, diverging.end_offset)
        };
        assert_eq!(ask(1, 0).await, (0, -1, -1));
        assert_eq!(ask(5, 0).await, (0, 0, 1));

        let out_of_range = ErrorCode::OffsetOutOfRange.code();
        assert_eq!(ask(5, -1).await, (out_of_range, -1, -1));
    });
}

#[test]
fn an_unknown_isolation_level_is_refused() {
    with_connection("versions-isolation", async |client| {
        create(&client, TOPIC, 7).await;
        let refused = ErrorCode::UnknownServerError.code();

        for version in [4, 12] {
            let answer = fetch_once(&client, version, 2, FetchPartition::default()).await;
            assert_eq!(answer.error_code, refused);
        }

        let mut request = rpc::list_offsets(TOPIC, 0);
        request.isolation_level = 2;
        let reply = client.answer_at(7, &request).await;
        assert_eq!(reply.topics[0].partitions[0].error_code, refused);
    });
}

#[test]
fn an_invalid_timestamp_gets_kafkas_message() {
    with_connection("versions-timestamp", async |client| {
        let id = create(&client, TOPIC, 7).await;
        let mut batch = BatchBuilder::new(Compression::None);
        batch.append(Timestamp(i64::MAX / 2), None, None, &[]);
        let records = batch.build(milena_types::Offset::ZERO).into();

        let answer = send(&client, id, (9, -1), records).await;
        assert_eq!(answer.error_code, ErrorCode::InvalidTimestamp.code());
        assert!(answer.error_message.unwrap().ends_with("invalid timestamp"));
        assert!(answer.record_errors[0].batch_index_error_message.is_some());
    });
}

#[test]
fn a_broker_that_is_not_the_coordinator_uses_up_no_producer_id() {
    with_connection("versions-first-id", async |client| {
        let mut request = InitProducerIdRequest {
            transactional_id: Some("payments".into()),
            transaction_timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };
        let refused = client.answer_at(4, &request).await;
        assert_eq!(refused.error_code, ErrorCode::NotCoordinator.code());

        request.transactional_id = None;
        assert_eq!(client.answer_at(4, &request).await.producer_id, 0);
    });
}
