//! The task against a stand-in for the service. `tests/proofs/connect/test_search.py` uses the real one.

mod cluster;
mod originals;

use std::sync::Arc;

use milena_connect_api::{
    BoxFuture, Bytes, Config, Data, Error, Field, Header, Json, Origin, Ownership, Record, Result,
    Schema, SinkRecord, Type, Value,
};
use milena_connect_convert::PlainJson;
use milena_machine::{Choose, SplitMix64};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

use crate::bulk;
use crate::keys::Flavor;
use cluster::{Cluster, Fault, merge};

const UPSERT: (&str, &str) = ("write.method", "upsert");

fn record(offset: i64, key: &str, value: Json) -> SinkRecord {
    let key = Data::schemaless(Value::String(key.to_owned()));
    let value = Data::schemaless(PlainJson::read(&value.to_string()).unwrap());
    SinkRecord {
        record: Record::new("orders", key, value),
        origin: Origin {
            topic: "orders".into(),
            partition: 0,
            offset,
        },
    }
}

#[test]
fn a_late_request_overwrites_nothing_newer() {
    for method in ["insert", "upsert"] {
        Cluster::run(async |cluster| {
            let mut task = cluster.task(&[("write.method", method)]).await;
            let records = [1, 2, 3].map(|n| record(n, "a", json!({ "n": n })));
            task.put(&records[..1]).await.unwrap();

            cluster.state().faults.push_back(Fault::Delay);
            task.put(&records[1..2]).await.unwrap();
            task.put(&records[2..]).await.unwrap();

            let late = cluster.state().delayed.remove(0);
            cluster.state().bulk(&late, false);
            assert_eq!(cluster.documents(), json!({ "a": { "n": 3 } }), "{method}");
        });
    }
}

#[test]
fn a_header_can_give_the_version() {
    let versioned = |offset, version| {
        let mut versioned = record(offset, "a", json!({ "version": version }));
        versioned.record.headers.to_mut().push(Header {
            name: "v".to_owned(),
            value: Data::schemaless(Value::Int32(version)),
        });
        versioned
    };

    Cluster::run(async |cluster| {
        let mut task = cluster.task(&[("external.version.header", "v")]).await;
        task.put(&[versioned(0, 9), versioned(1, 8)]).await.unwrap();
        assert_eq!(cluster.documents(), json!({ "a": { "version": 9 } }));

        let negative = task.put(&[versioned(2, -1)]).await;
        assert!(matches!(negative, Err(Error::Data(_))));
    });
}

#[test]
fn a_former_owner_sends_no_upsert() {
    struct Lost;

    impl Ownership for Lost {
        fn name(&self) -> String {
            String::new()
        }

        fn confirm(&self) -> BoxFuture<'_, Result<()>> {
            Box::pin(async { Err(Error::Retriable("lost".to_owned())) })
        }
    }

    Cluster::run(async |cluster| {
        let mut task = cluster.task(&[UPSERT]).await;
        let put = task.put_owned(&[record(0, "a", json!({}))], &Lost).await;
        assert_eq!(put, Err(Error::Retriable("lost".to_owned())));
        assert_eq!(cluster.state().bulk_requests, 0);
    });
}

#[test]
fn the_rejected_record_is_found_among_items_in_any_order_and_no_other_is_written_twice() {
    Cluster::run(async |cluster| {
        cluster.state().reverses_items = true;
        let mut task = cluster.task(&[]).await;
        let records = [
            record(0, "a", json!({ "bad": 1 })),
            record(1, "b", json!({ "n": 1 })),
            record(2, "b", json!({ "bad": 1 })),
            record(3, "c", json!("no object")),
            record(4, "d", json!({ "n": 2 })),
        ];
        assert!(matches!(task.put(&records).await, Err(Error::Data(_))));
        let requests = cluster.state().bulk_requests;

        let mut refused = Vec::new();
        for single in records.chunks(1) {
            if let Err(error) = task.put(single).await {
                assert!(!error.to_string().contains("private"));
                refused.push(single[0].origin.offset);
            }
        }
        assert_eq!(refused, [0, 2, 3]);
        assert_eq!(cluster.state().bulk_requests, requests);
        assert_eq!(cluster.documents(), json!({"b": {"n": 1}, "d": {"n": 2}}));
    });
}

#[test]
fn an_update_that_spoils_its_whole_request_is_rejected_alone() {
    Cluster::run(async |cluster| {
        let skips = ("behavior.on.malformed.documents", "warn");
        let mut task = cluster.task(&[UPSERT, skips]).await;
        task.put(&[record(0, "b", json!({}))]).await.unwrap();

        let records = [
            record(1, "a", json!({ "n": 1 })),
            record(2, "b", json!({ "unparsable": 1 })),
            record(3, "c", json!({ "n": 3 })),
        ];
        task.put(&records).await.unwrap();
        let expected = json!({ "a": { "n": 1 }, "b": {}, "c": { "n": 3 } });
        assert_eq!(cluster.documents(), expected);
    });
}

#[test]
fn a_busy_service_is_retried_and_a_refusing_one_fails_the_task() {
    Cluster::run(async |cluster| {
        let mut task = cluster.task(&[("max.retries", "2")]).await;
        let records = [0, 1].map(|n| record(n, &n.to_string(), json!({})));

        let faults = [Fault::Status(413), Fault::Status(429), Fault::Busy];
        cluster.state().faults.extend(faults);
        task.put(&records).await.unwrap();
        assert_eq!(cluster.documents(), json!({ "0": {}, "1": {} }));

        cluster.state().faults.extend([503; 3].map(Fault::Status));
        assert!(matches!(task.put(&records).await, Err(Error::Retriable(_))));

        cluster.state().faults.push_back(Fault::Status(401));
        let expected = Error::Fatal("cannot write to `orders`: 401 not now".to_owned());
        assert_eq!(task.put(&records).await, Err(expected));
    });
}

#[test]
fn upserts_under_faults_give_what_applying_them_one_by_one_gives() {
    let values = [
        json!(null),
        json!({ "a": 1 }),
        json!({ "a": null, "b": 2 }),
        json!({ "a": { "x": 1 }, "b": 3 }),
        json!({ "a": { "y": 2 }, "b": 4 }),
        json!({ "a": 5, "b": 5, "bad": 1 }),
    ];

    Cluster::run(async |cluster| {
        let skips = ("behavior.on.malformed.documents", "warn");
        let mut task = cluster.task(&[UPSERT, skips]).await;
        let mut random = SplitMix64::new(1);
        let mut expected = serde_json::Map::new();

        for round in 0..60 {
            let mut records = Vec::new();
            for offset in round * 8..round * 8 + 8 {
                let key = random.below(2).to_string();
                let value = &values[random.index(values.len())];
                records.push(record(offset, &key, value.clone()));

                if value.is_null() {
                    expected.remove(&key);
                } else if value.get("bad").is_none() {
                    merge(expected.entry(key).or_insert(Json::Null), value);
                }
            }

            cluster.state().faults.push_back(Fault::Busy);
            task.put(&records).await.unwrap();
            assert_eq!(cluster.documents(), json!(expected), "round {round}");
        }
    });
}

#[test]
fn many_changes_of_one_key_take_one_request() {
    Cluster::run(async |cluster| {
        let mut task = cluster.task(&[UPSERT]).await;
        let change = |n| record(n, "a", json!({ "n": n }));
        let records: Vec<SinkRecord> = (0..100).map(change).collect();

        task.put(&records).await.unwrap();
        assert_eq!(cluster.documents(), json!({ "a": { "n": 99 } }));
        assert_eq!(cluster.state().bulk_requests, 1);
    });
}

#[test]
fn a_schema_becomes_the_mapping_or_fails_the_task() {
    let number = Arc::new(Schema::new(Type::Int32));
    let schema = Arc::new(Schema::new(Type::Struct(vec![
        Field::new("price", Schema::decimal(2)),
        Field::new("counts", Schema::new(Type::Map(number.clone(), number))),
    ])));
    let value = Value::Struct(vec![
        Value::Bytes(Bytes::from_static(&[125])),
        Value::Map(vec![(Value::Int32(1), Value::Int32(2))]),
    ]);
    let mut typed = [record(0, "a", json!({}))];
    typed[0].record.value = Data::new(&schema, value);

    Cluster::run(async |cluster| {
        let mut task = cluster.task(&[("schema.ignore", "false")]).await;
        let untyped = task.put(&[record(0, "a", json!({}))]).await;
        assert!(matches!(untyped, Err(Error::Fatal(text)) if text.contains("schema.ignore")));

        cluster.state().refuses_mappings = true;
        assert!(matches!(task.put(&typed).await, Err(Error::Fatal(_))));

        cluster.state().refuses_mappings = false;
        task.put(&typed).await.unwrap();
        let document = json!({ "price": 1.25, "counts": [{ "key": 1, "value": 2 }] });
        assert_eq!(cluster.documents(), json!({ "a": document }));

        let integer = json!({ "type": "integer" });
        let entry = json!({ "properties": { "key": integer, "value": integer } });
        let fields = json!({ "price": { "type": "double" }, "counts": entry });
        assert_eq!(
            cluster.state().mapping,
            Some(json!({ "properties": fields }))
        );
    });
}

#[test]
fn keys_and_topics_stay_data() {
    Cluster::run(async |cluster| {
        let mut task = cluster.task(&[]).await;
        let key = "a\"}}\n{\"delete\":{\"_id\":\"b";
        task.put(&[record(0, key, json!({}))]).await.unwrap();
        assert_eq!(cluster.documents(), json!({ key: {} }));

        for (offset, topic) in (1..).zip(["a/_doc", "*", "a,b", "__all", "_"]) {
            let mut routed = record(offset, "a", json!({}));
            routed.record.topic = topic.into();
            let reason = task.put(&[routed]).await.unwrap_err().to_string();
            assert!(reason.ends_with("is not a valid index name"), "{topic}");
        }
    });
}

#[test]
fn keys_that_cannot_be_honoured_are_refused_by_name() {
    let cases = [
        ("proxy.host", "proxy", "proxy.host"),
        ("elastic.security.protocol", "SSL", "connection.url"),
        ("connection.username", "ann", "connection.password"),
        ("data.stream.type", "logs", "data.stream.dataset"),
        (
            "external.resource.usage",
            "index",
            "topic.to.external.resource.mapping",
        ),
    ];

    for (key, value, blamed) in cases {
        let config = Config::from_iter([("connection.url", "http://127.0.0.1:1"), (key, value)]);
        let config = config.with_defaults(&Flavor::Confluent.keys());
        assert_eq!(crate::problems(Flavor::Confluent, &config)[0].key, blamed);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_reply_makes_an_action_written_that_has_no_successful_item(
        items in prop::collection::vec(("[abc]", prop::sample::select(vec![200, 400, 429, 7])), 0..4),
    ) {
        let item = |(id, status): &(String, i32)| {
            let error = (*status >= 400).then(|| json!({ "type": "t", "reason": "r" }));
            json!({ "index": { "_id": id, "status": status, "error": error } })
        };
        let reply = json!({ "items": Json::from_iter(items.iter().map(item)) });
        let has_failure = items.iter().any(|(_, status)| *status != 200);

        let ids = ["a", "b", "a"];
        let outcomes = bulk::outcomes(&ids, &reply, false).unwrap_or_default();
        for (id, outcome) in ids.iter().zip(outcomes) {
            if outcome == bulk::Outcome::Written && has_failure {
                let own: Vec<_> = items.iter().filter(|(other, _)| other == id).collect();
                prop_assert!(!own.is_empty() && own.iter().all(|(_, status)| *status == 200));
            }
        }
    }
}
