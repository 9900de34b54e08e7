//! AddPartitionsToTxn and AddOffsetsToTxn.

use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTransaction,
};

use super::{NEW, World, text, transaction};
use crate::{Reply, Request, refuse_partitions, response_with, transactions_of};

#[test]
fn partitions_join_the_transaction_of_the_current_producer() {
    let mut w = World::new(2);
    assert_eq!(w.add(3, "a", (100, 0), &[0]), "INVALID_PRODUCER_ID_MAPPING");
    w.init("a", NEW);
    w.init("a", NEW);
    assert_eq!(w.add(3, "a", (100, 1), &[2, 0]), "ok");
    assert_eq!(w.add_offsets(3, "a", (100, 1)), "ok");
    let records = w.log.len();
    assert_eq!(w.add(3, "a", (100, 1), &[0]), "ok");
    assert_eq!(w.log.len(), records, "nothing changed");
    assert_eq!(
        w.describe("a"),
        "Ongoing 100/1 __consumer_offsets[7] t[0, 2]"
    );

    assert_eq!(w.add(3, "a", (100, 0), &[1]), "PRODUCER_FENCED");
    assert_eq!(w.add(1, "a", (100, 0), &[1]), "INVALID_PRODUCER_EPOCH");
    assert_eq!(w.add(3, "a", (999, 1), &[1]), "INVALID_PRODUCER_ID_MAPPING");
    assert_eq!(w.add(3, "", (100, 1), &[1]), "INVALID_REQUEST");
    assert_eq!(w.add_offsets(3, "a", (100, 0)), "PRODUCER_FENCED");
    assert_eq!(w.add_offsets(1, "a", (100, 0)), "INVALID_PRODUCER_EPOCH");
    assert_eq!(w.log.len(), records);
}

#[test]
fn brokers_verify_partitions() {
    let mut w = World::new(2);
    w.init("a", NEW);
    assert_eq!(w.verify("a", (100, 0), &[0]), "TRANSACTION_ABORTABLE");
    w.add(3, "a", (100, 0), &[0]);
    assert_eq!(
        w.verify("a", (100, 0), &[0, 1]),
        "t-0 ok, t-1 TRANSACTION_ABORTABLE"
    );
    assert_eq!(w.verify("a", (100, 1), &[0]), "PRODUCER_FENCED");
    assert_eq!(w.verify("b", (100, 0), &[0]), "INVALID_PRODUCER_ID_MAPPING");
    w.end(4, "a", (100, 0), true);
    assert_eq!(
        w.verify("a", (100, 0), &[0]),
        "CONCURRENT_TRANSACTIONS",
        "this never waits"
    );
    w.write_markers();
    assert_eq!(w.verify("a", (100, 0), &[0]), "TRANSACTION_ABORTABLE");
}

#[test]
fn a_transaction_has_a_limit() {
    let mut w = World::new(2);
    w.init("a", NEW);
    let all: Vec<i32> = (0..300_000).collect();
    assert_eq!(w.add(3, "a", (100, 0), &all), "UNKNOWN_SERVER_ERROR");
    assert_eq!(w.add(3, "a", (100, 0), &all[..200_000]), "ok");
    assert!(w.log.last().unwrap().value.as_ref().unwrap().len() < 1_000_000);
}

#[test]
fn an_unknown_partition_refuses_the_whole_transaction() {
    let request = transaction("a", (100, 0), &[("t", &[0, 1]), ("nowhere", &[0])]);
    let exists = |topic: &str, _| match topic {
        "t" => ErrorCode::None,
        _ => ErrorCode::UnknownTopicOrPartition,
    };
    let refused = refuse_partitions(&request, exists).unwrap();
    assert_eq!(
        text(&Reply::AddPartitions(refused)),
        "t-0 OPERATION_NOT_ATTEMPTED, t-1 OPERATION_NOT_ATTEMPTED, nowhere-0 \
         UNKNOWN_TOPIC_OR_PARTITION"
    );
    assert_eq!(refuse_partitions(&request, |_, _| ErrorCode::None), None);

    // the core checks what would not fit in a record
    let mut w = World::new(2);
    w.init("a", NEW);
    let invalid = transaction("a", (100, 0), &[("a/b", &[0]), ("t", &[-1])]);
    let reply = w.ask(Request::AddPartitions {
        version: 3,
        transaction: invalid,
    });
    assert_eq!(reply, "UNKNOWN_TOPIC_OR_PARTITION");
    assert_eq!(w.describe("a"), "Empty 100/0");
}

#[test]
fn old_requests_have_one_transaction_and_new_ones_several() {
    let one = transaction("a", (100, 0), &[("t", &[0])]);
    let old = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: Str::from("a"),
        v3_and_below_producer_id: 100,
        v3_and_below_topics: one.topics.clone(),
        ..Default::default()
    };
    assert_eq!(transactions_of(old, 3), std::slice::from_ref(&one));
    let two = AddPartitionsToTxnTransaction {
        transactional_id: Str::from("b"),
        ..one.clone()
    };
    let new = AddPartitionsToTxnRequest {
        transactions: vec![one.clone(), two.clone()],
        ..Default::default()
    };
    assert_eq!(transactions_of(new, 4), [one.clone(), two]);

    let result = refuse_partitions(&one, |_, _| ErrorCode::TopicAuthorizationFailed).unwrap();
    let response = response_with(vec![result.clone()], 3);
    assert_eq!(response.results_by_topic_v3_and_below, result.topic_results);
    assert_eq!(
        response_with(vec![result.clone()], 4).results_by_transaction,
        [result]
    );
}
