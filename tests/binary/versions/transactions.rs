//! Each version of the APIs for transactions: a producer commits a transaction with the offset of a
//! group.

use milena_batch::{BatchBuilder, Compression};
use milena_rpc::RpcClient;
use milena_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp, TopicId};
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use milena_wire::messages::describe_transactions_request::DescribeTransactionsRequest;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::list_transactions_request::ListTransactionsRequest;
use milena_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use milena_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use milena_wire::{ApiKey, Str};

use super::{TOPIC, connect, create, with_settings};
use crate::support::{Ask, rpc};

/// The APIs that are tested here.
pub(super) const ASKED: [ApiKey; 7] = [
    ApiKey::AddPartitionsToTxn,
    ApiKey::AddOffsetsToTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::EndTxn,
    ApiKey::WriteTxnMarkers,
    ApiKey::DescribeTransactions,
    ApiKey::ListTransactions,
];

const GROUP: &str = "group";

#[test]
fn every_version_of_the_apis_for_transactions() {
    with_settings("versions-transactions", &[], async |runtime, port| {
        let client = connect(&runtime, port, "producer").await;
        let topic_id = create(&client, TOPIC, 7).await;

        for (key_type, key) in [(0, GROUP), (1, "any")] {
            let request = FindCoordinatorRequest {
                key: Str::from(key),
                key_type,
                ..Default::default()
            };

            assert_eq!(client.answer_at(3, &request).await.error_code, 0);
        }

        for level in 0..=6 {
            commit(&client, topic_id, level).await;
        }

        back_to_back(&client).await;
        write_markers(&client).await;
        write_too_many_markers(&client).await;
    });
}

/// Commits a transaction with the newest version of each API up to `level`.
async fn commit(client: &RpcClient, topic_id: TopicId, level: i16) {
    let version = |key: ApiKey| level.clamp(*key.versions().start(), *key.versions().end());
    let id = Str::from(format!("transaction-{level}"));
    let producer_id = init(client, &id, version(ApiKey::InitProducerId)).await;
    let producer_epoch = 0;
    add_partition(
        client,
        &id,
        (producer_id, producer_epoch),
        version(ApiKey::AddPartitionsToTxn),
    )
    .await;

    let request = AddOffsetsToTxnRequest {
        transactional_id: id.clone(),
        producer_id,
        producer_epoch,
        group_id: Str::from(GROUP),
        ..Default::default()
    };

    let reply = client
        .answer_at(version(ApiKey::AddOffsetsToTxn), &request)
        .await;
    assert_eq!(reply.error_code, 0, "level {level}");

    let by_id = version(ApiKey::TxnOffsetCommit) >= 6;
    let partition = TxnOffsetCommitRequestPartition {
        committed_offset: 5,
        ..Default::default()
    };

    let request = TxnOffsetCommitRequest {
        transactional_id: id.clone(),
        group_id: Str::from(GROUP),
        producer_id,
        producer_epoch,
        topics: vec![TxnOffsetCommitRequestTopic {
            name: if by_id { Str::new() } else { Str::from(TOPIC) },
            topic_id: if by_id { topic_id } else { TopicId::default() },
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };

    let reply = client
        .answer_at(version(ApiKey::TxnOffsetCommit), &request)
        .await;
    assert_eq!(reply.topics[0].partitions[0].error_code, 0, "level {level}");

    let describe = DescribeTransactionsRequest {
        transactional_ids: vec![id.clone()],
        ..Default::default()
    };
    let described = client.answer_at(0, &describe).await;
    assert_eq!(
        &*described.transaction_states[0].transaction_state,
        "Ongoing"
    );

    let request = EndTxnRequest {
        transactional_id: id.clone(),
        producer_id,
        producer_epoch,
        committed: true,
        ..Default::default()
    };

    let reply = client.answer_at(version(ApiKey::EndTxn), &request).await;
    let next_epoch = if version(ApiKey::EndTxn) >= 5 { 1 } else { -1 };
    assert_eq!(
        (reply.error_code, reply.producer_epoch),
        (0, next_epoch),
        "level {level}"
    );

    let list = ListTransactionsRequest {
        producer_id_filters: vec![producer_id],
        ..Default::default()
    };
    let listed = client
        .answer_at(version(ApiKey::ListTransactions), &list)
        .await;
    let listed: Vec<&Str> = listed
        .transaction_states
        .iter()
        .map(|state| &state.transactional_id)
        .collect();
    assert_eq!(listed, [&id]);
}

/// The producer id of a new transactional id.
async fn init(client: &RpcClient, id: &Str, version: i16) -> i64 {
    let request = InitProducerIdRequest {
        transactional_id: Some(id.clone()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let loading = ErrorCode::CoordinatorLoadInProgress.code();
    let producer = loop {
        let reply = client.answer_at(version, &request).await;
        if reply.error_code != loading {
            break reply;
        }
    };
    assert_eq!(
        (producer.error_code, producer.producer_epoch),
        (0, 0),
        "version {version}"
    );
    producer.producer_id
}

/// The first batch of each transaction races with the marker of the one before.
async fn back_to_back(client: &RpcClient) {
    let id = Str::from("back-to-back");
    let producer_id = init(client, &id, 5).await;

    for producer_epoch in 0..50 {
        let batch = BatchBuilder::new(Compression::None).transactional(true);
        let mut batch = batch.producer(
            ProducerId(producer_id),
            ProducerEpoch(producer_epoch),
            Sequence(0),
        );
        batch.append(Timestamp(1_700_000_000_000), None, Some(b"value"), &[]);

        let mut produce = rpc::produce(TOPIC, batch.build(Offset(0)));
        produce.transactional_id = Some(id.clone());

        let code = loop {
            let reply = client.answer_at(12, &produce).await;
            let code = reply.responses[0].partition_responses[0].error_code;
            // a slow disk: the marker took longer than a batch waits for it
            if code != ErrorCode::NotEnoughReplicas.code() {
                break code;
            }
        };
        assert_eq!(code, 0, "epoch {producer_epoch}");

        let end = EndTxnRequest {
            transactional_id: id.clone(),
            producer_id,
            producer_epoch,
            committed: true,
            ..Default::default()
        };
        assert_eq!(client.answer_at(5, &end).await.error_code, 0);
    }
}

async fn add_partition(client: &RpcClient, id: &Str, (producer, epoch): (i64, i16), version: i16) {
    let topics = vec![AddPartitionsToTxnTopic {
        name: Str::from(TOPIC),
        partitions: vec![0],
        ..Default::default()
    }];

    let request = match version {
        ..4 => AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id.clone(),
            v3_and_below_producer_id: producer,
            v3_and_below_producer_epoch: epoch,
            v3_and_below_topics: topics,
            ..Default::default()
        },
        _ => AddPartitionsToTxnRequest {
            transactions: vec![AddPartitionsToTxnTransaction {
                transactional_id: id.clone(),
                producer_id: producer,
                producer_epoch: epoch,
                topics,
                ..Default::default()
            }],
            ..Default::default()
        },
    };
    let reply = client.answer_at(version, &request).await;
    let topics = match version {
        ..4 => &reply.results_by_topic_v3_and_below,
        _ => &reply.results_by_transaction[0].topic_results,
    };
    assert_eq!(
        topics[0].results_by_partition[0].partition_error_code, 0,
        "version {version}"
    );
}

/// Another coordinator ends transactions that never wrote to these partitions.
async fn write_markers(client: &RpcClient) {
    for version in ApiKey::WriteTxnMarkers.versions() {
        let topic = |name: &'static str| WritableTxnMarkerTopic {
            name: Str::from(name),
            partition_indexes: vec![0],
            ..Default::default()
        };
        let marker = WritableTxnMarker {
            producer_id: 1_000_000 + i64::from(version),
            topics: vec![topic(TOPIC), topic("missing")],
            ..Default::default()
        };
        let request = WriteTxnMarkersRequest {
            markers: vec![marker],
            ..Default::default()
        };
        let late = ErrorCode::RequestTimedOut.code();
        let missing = ErrorCode::UnknownTopicOrPartition.code();

        let codes = loop {
            let reply = client.answer_at(version, &request).await;
            let codes = reply.markers[0]
                .topics
                .iter()
                .map(|topic| topic.partitions[0].error_code);
            let codes: Vec<i16> = codes.collect();

            // a slow disk: coordinators ask again, too
            if codes[0] != late {
                break codes;
            }
        };
        assert_eq!(codes, [0, missing], "version {version}");
    }
}

/// Only the first 10,000 markers of a request are tried.
async fn write_too_many_markers(client: &RpcClient) {
    let partition_indexes = (0..10_001).collect();
    let topic = WritableTxnMarkerTopic {
        name: Str::from("missing"),
        partition_indexes,
        ..Default::default()
    };
    let marker = WritableTxnMarker {
        topics: vec![topic],
        ..Default::default()
    };
    let request = WriteTxnMarkersRequest {
        markers: vec![marker],
        ..Default::default()
    };
    let reply = client.answer(&request).await;
    let last_two = reply.markers[0].topics[0].partitions[9_999..]
        .iter()
        .map(|result| result.error_code);
    let expected = [
        ErrorCode::UnknownTopicOrPartition,
        ErrorCode::RequestTimedOut,
    ]
    .map(ErrorCode::code);
    assert_eq!(last_two.collect::<Vec<_>>(), expected);
}
