//! Rules, scenarios and the report of `sim serve`, with single requests on its ports.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::thread;
use std::time::UNIX_EPOCH;

use milena_batch::{BatchBuilder, Compression};
use milena_types::{ErrorCode, Offset, Timestamp};
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::{Records, Request, frame};
use serde_json::{Value, json};

use crate::serve::{Server, call, connect, eventually};

/// A version of Produce and of Fetch that names topics.
const WITH_NAMES: i16 = 12;

impl Server {
    fn add_rule(&self, rule: &Value) {
        let (status, answer) = self.post("/rules", rule);
        assert_eq!(status, 200, "{answer}");
    }

    fn cause(&self, fault: &Value) {
        let (status, answer) = self.post("/faults", fault);
        assert_eq!(status, 200, "{answer}");
    }
}

fn start() -> (Server, TcpStream) {
    let server = Server::start(&["--nodes", "1", "--topic", "orders:1"]);
    let stream = connect(server.node(1));
    (server, stream)
}

/// Sends a request as `client`, and does not wait for its response.
fn send<R: Request>(stream: &mut TcpStream, client: &str, version: i16, request: &R) {
    let pieces = frame::encode_request(1, Some(client), version, request).unwrap();
    let bytes = Records::from_pieces(pieces).into_bytes().unwrap();
    stream.write_all(&bytes).unwrap();
}

fn is_closed(stream: &mut TcpStream) -> bool {
    match stream.read(&mut [0]) {
        Ok(count) => count == 0,
        Err(error) => error.kind() == ErrorKind::ConnectionReset,
    }
}

fn record(value: &str) -> ProduceRequest {
    let now = Timestamp(UNIX_EPOCH.elapsed().unwrap().as_millis() as i64);
    let mut batch = BatchBuilder::new(Compression::None);
    batch.append(now, None, Some(value.as_bytes()), &[]);
    let partition = PartitionProduceData {
        records: Some(batch.build(Offset::ZERO).into()),
        ..Default::default()
    };
    ProduceRequest {
        acks: -1,
        timeout_ms: 60_000,
        topic_data: vec![TopicProduceData {
            name: "orders".into(),
            partition_data: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// The error code and the offset of a record.
fn produce(stream: &mut TcpStream, value: &str) -> (i16, i64) {
    let response = call(stream, WITH_NAMES, &record(value));
    let partition = &response.responses[0].partition_responses[0];
    (partition.error_code, partition.base_offset)
}

/// A fetch that waits for a record for longer than any test.
fn fetch(fetch_offset: i64) -> FetchRequest {
    let partition = FetchPartition {
        fetch_offset,
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    FetchRequest {
        min_bytes: 1,
        max_wait_ms: 3_600_000,
        topics: vec![FetchTopic {
            topic: "orders".into(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    }
}

fn fetch_from(stream: &mut TcpStream, fetch_offset: i64) {
    let response = call(stream, WITH_NAMES, &fetch(fetch_offset));
    assert_eq!(response.responses[0].partitions[0].error_code, 0);
}

/// A connection of `client` on which a fetch waits at the node for the first record.
fn waiting_fetch(server: &Server, client: &str) -> TcpStream {
    // The rule only shows when the fetch is on its way.
    server.add_rule(&json!({"effect": "delay", "api": "Fetch", "by": "0s"}));
    let mut stream = connect(server.node(1));
    send(&mut stream, client, WITH_NAMES, &fetch(0));
    eventually(|| (server.get("/rules")["rules"][0]["hits"] == 1).then_some(()));

    // The report's own requests take longer than that way.
    server.get("/report");
    stream
}

/// Lets the cluster create the topic of the coordinators of this type.
fn find_coordinator(stream: &mut TcpStream, key_type: i8) {
    let request = FindCoordinatorRequest {
        key: "any".into(),
        key_type,
        ..Default::default()
    };
    eventually(|| (call(stream, 3, &request).error_code == 0).then_some(()));
}

fn commit(stream: &mut TcpStream, group: &'static str, committed_offset: i64) {
    let partition = OffsetCommitRequestPartition {
        committed_offset,
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: group.into(),
        topics: vec![OffsetCommitRequestTopic {
            name: "orders".into(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };

    find_coordinator(stream, 0);
    eventually(|| {
        let response = call(stream, 8, &request);
        (response.topics[0].partitions[0].error_code == 0).then_some(())
    });
}

fn begin_transaction(stream: &mut TcpStream, id: &'static str) {
    let init = InitProducerIdRequest {
        transactional_id: Some(id.into()),
        transaction_timeout_ms: 600_000,
        ..Default::default()
    };
    find_coordinator(stream, 1);
    let producer = eventually(|| Some(call(stream, 2, &init)).filter(|it| it.error_code == 0));

    let add = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: id.into(),
        v3_and_below_producer_id: producer.producer_id,
        v3_and_below_producer_epoch: producer.producer_epoch,
        v3_and_below_topics: vec![AddPartitionsToTxnTopic {
            name: "orders".into(),
            partitions: vec![0],
            ..Default::default()
        }],
        ..Default::default()
    };
    call(stream, 3, &add);
}

#[test]
fn a_failed_request_is_not_applied_and_one_without_a_reply_is() {
    let (server, mut stream) = start();
    server.add_rule(&json!({"effect": "drop-reply", "api": "Produce", "client": "shop"}));
    server.add_rule(&json!({"effect": "fail", "api": "Produce", "error": "NOT_ENOUGH_REPLICAS"}));

    assert_eq!(
        produce(&mut stream, "a"),
        (ErrorCode::NotEnoughReplicas.code(), -1)
    );
    assert_eq!(produce(&mut stream, "a"), (0, 0));

    let mut shop = connect(server.node(1));
    send(&mut shop, "shop", WITH_NAMES, &record("b"));
    assert!(is_closed(&mut shop));
    assert_eq!(produce(&mut stream, "b"), (0, 2));

    let duplicates = json!([{"record": "orders-0@2", "copy_of": "orders-0@1"}]);
    assert_eq!(server.get("/report")["duplicates"], duplicates);

    // Two clients have written the copies, so neither has retried.
    assert!(server.ctl("report --fail").status.success());

    let (_, page) = server.http("GET", "/timeline", &format!("Host: {}", server.api), "");
    assert!(page.contains("the reply was dropped"));
    assert!(page.contains("Produce v12 #1 NOT_ENOUGH_REPLICAS"));
}

#[test]
fn a_delayed_request_is_overtaken_and_goes_on_without_its_rule() {
    let (server, mut stream) = start();
    server.add_rule(&json!({"effect": "delay", "api": "Produce", "by": "1h"}));

    let mut slow = connect(server.node(1));
    let delayed = thread::spawn(move || produce(&mut slow, "first"));
    eventually(|| (server.get("/rules")["rules"][0]["hits"] == 1).then_some(()));
    assert_eq!(produce(&mut stream, "second"), (0, 0));

    assert!(server.ctl("rules --clear").status.success());
    assert_eq!(delayed.join().unwrap(), (0, 1));
}

#[test]
fn the_report_has_what_a_group_skipped_or_fetched_again_and_open_transactions() {
    let (server, mut stream) = start();
    for value in ["a", "b", "c", "d"] {
        produce(&mut stream, value);
    }
    fetch_from(&mut stream, 2);
    fetch_from(&mut stream, 3);
    commit(&mut stream, "billing", 4);
    begin_transaction(&mut stream, "pay-1");

    let stretch = |first: i64, last: i64| {
        let records = last - first + 1;
        json!([{"group": "billing", "partition": "orders-0", "first": first, "last": last, "records": records}])
    };
    let open =
        json!({"transactional_id": "pay-1", "partitions": ["orders-0"], "timeout_ms": 600_000});
    let expected = json!({
        "duplicates": [],
        "skipped": stretch(0, 1),
        "redelivered": stretch(3, 3),
        "open_transactions": [open],
        "incomplete": [],
    });
    let report = server.get("/report");
    for (name, list) in expected.as_object().unwrap() {
        assert_eq!(report[name], *list, "{name}");
    }
    assert_eq!(report["findings"][0]["cause"], "skipped-input");
    assert!(server.ctl("report").status.success());
    assert!(!server.ctl("report --fail").status.success());

    // Now either fetch may have been that of the other group.
    commit(&mut stream, "audit", 4);
    let report = server.get("/report");
    assert_eq!(report["redelivered"], json!([]));
    assert!(
        report["incomplete"][0]
            .to_string()
            .contains("its own client.id")
    );
}

#[test]
fn faults_strike_only_their_target_and_say_if_they_found_none() {
    let server = Server::start(&["--nodes", "1", "--topic", "orders:1"]);
    server.cause(&json!({"kind": "reset", "node": 1}));
    server.cause(&json!({"kind": "group-coordinator", "node": 1}));
    server.cause(&json!({"kind": "poison", "partition": "orders-0"}));
    server.cause(&json!({"kind": "cut-client", "client": "shop", "for": "1h"}));
    for (topic, error) in [("refunds", 2), ("orders", 19)] {
        server
            .add_rule(&json!({"effect": "fail", "api": "Produce", "topic": topic, "error": error}));
    }

    let mut shop = connect(server.node(1));
    send(&mut shop, "shop", WITH_NAMES, &record("a"));
    assert!(is_closed(&mut shop));

    // The poison record has offset 0.
    let mut stream = connect(server.node(1));
    assert_eq!(produce(&mut stream, "b"), (19, -1));
    assert_eq!(produce(&mut stream, "b"), (0, 1));

    let report = server.get("/report");
    let missed = report["struck_nothing"].as_array().unwrap();
    assert_eq!(missed.len(), 3, "{report}");
    for (text, part) in missed.iter().zip(["reset", "group-coordinator", "refunds"]) {
        assert!(text.to_string().contains(part), "{report}");
    }
}

#[test]
fn the_report_names_a_write_that_was_lost_with_its_leader() {
    let server = Server::start(&["--topic", "orders:1"]);
    let leader = || server.get("/cluster")["partitions"]["orders-0"]["leader"].as_i64();
    let first = leader().unwrap();
    let mut stream = connect(server.node(first));
    assert_eq!(produce(&mut stream, "kept"), (0, 0));

    server.cause(&json!({"kind": "node-cut", "node": first, "for": "1h"}));
    call(
        &mut stream,
        WITH_NAMES,
        &ProduceRequest {
            acks: 1,
            ..record("lost")
        },
    );
    eventually(|| leader().filter(|now| *now != first));
    assert_eq!(server.post("/heal", &json!({})).0, 200);

    let finding = server.get("/report")["findings"][0].to_string();
    for part in ["weak-acks", "orders-0@1", "acks=all"] {
        assert!(finding.contains(part), "{finding}");
    }
    let history = server.get("/history").to_string();
    for part in [
        "elected leader of orders-0",
        "orders-0 truncates its log from 2 to 1",
    ] {
        assert!(history.contains(part), "{history}");
    }
}

#[test]
fn a_fetch_that_its_client_has_left_behind_delivers_nothing() {
    let (server, mut stream) = start();
    let mut leaving = waiting_fetch(&server, "");
    leaving.shutdown(Shutdown::Write).unwrap();
    server.get("/report");

    produce(&mut stream, "a");
    leaving.read_to_end(&mut Vec::new()).unwrap();
    fetch_from(&mut stream, 0);
    commit(&mut stream, "billing", 1);
    assert_eq!(server.get("/report")["redelivered"], json!([]));
}

#[test]
fn a_node_that_has_power_again_resets_the_requests_that_waited_for_it() {
    let (server, _) = start();
    let mut waiting = waiting_fetch(&server, "billing");

    server.cause(&json!({"kind": "power", "node": 1, "down": "1ms"}));
    assert!(is_closed(&mut waiting));
}

#[test]
fn a_clock_jumps_from_the_real_date() {
    let (server, mut stream) = start();
    let jump = |ms: i64| server.cause(&json!({"kind": "clock-jump", "node": 1, "ms": ms}));

    // A broker refuses records that are more than an hour ahead of it.
    jump(60_000);
    assert_eq!(produce(&mut stream, "a"), (0, 0));
    jump(-7_200_000);
    assert_eq!(
        produce(&mut stream, "b").0,
        ErrorCode::InvalidTimestamp.code()
    );
}

#[test]
fn a_disk_keeps_its_size_through_a_repair() {
    let server = Server::start(&["--nodes", "1", "--topic", "orders:1", "--disk-mib", "4"]);
    assert_eq!(server.post("/heal", &json!({})).0, 200);

    let mut stream = connect(server.node(1));
    let value = "x".repeat(1_000_000);
    let errors: Vec<i16> = (0..5).map(|_| produce(&mut stream, &value).0).collect();
    assert_eq!(errors[0], 0);
    assert_eq!(errors[4], ErrorCode::KafkaStorageError.code());
}

#[test]
fn unknown_words_get_the_valid_choices_and_a_repair_ends_a_scenario() {
    let (server, _) = start();
    let refuses = |rule, choice| server.suggests("/rules", &rule, choice);
    refuses(json!({"effect": "lose", "api": "EndTxn"}), "drop-reply");
    refuses(
        json!({"effect": "drop-reply", "api": "EndTransaction"}),
        "EndTxn",
    );
    refuses(
        json!({"effect": "fail", "api": "Metadata", "error": 7}),
        "Produce",
    );
    refuses(
        json!({"effect": "fail", "api": "EndTxn", "error": "NONE"}),
        "PRODUCER_FENCED",
    );
    refuses(
        json!({"effect": "drop-reply", "api": "EndTxn", "by": "1s"}),
        "times",
    );
    server.suggests("/scenarios/storm", &json!({}), "rebalance-storm");
    assert_eq!(server.get("/rules"), json!({"rules": []}));

    thread::scope(|scope| {
        let playing = scope.spawn(|| server.post("/scenarios/expired-transaction", &json!({})));
        eventually(|| server.get("/rules")["rules"].get(0).map(drop));
        let (_, second) = server.post("/scenarios/rolling-restart", &json!({}));
        assert!(
            second["error"].to_string().contains("still runs"),
            "{second}"
        );

        server.post("/heal", &json!({}));
        let (status, first) = playing.join().unwrap();
        assert_eq!(status, 400);
        assert!(first["error"].to_string().contains("was healed"), "{first}");
    });
}
