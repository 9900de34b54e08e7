//! Requests and answers of the REST proxy, without a cluster.

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use milena_client::{Delivered, Header, ProduceError};
use milena_http::Method;
use milena_rest::body::{self, DEPTH_MAX, Format, HEADERS_MAX, RECORDS_MAX, Record};
use milena_rest::route::Route;
use milena_rest::{Error, answer};
use milena_types::{ErrorCode, Offset, PartitionIndex, Timestamp, TopicName, TopicPartition};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

const V2: &str = r#"{"records":[{"key":"a2V5","value":"dg==","partition":1},{"value":null}]}"#;
const V3: &str = r#"{"partition_id":1,"timestamp":"2026-03-31T09:30:15.250+02:00",
    "headers":[{"name":"a","value":"YQ"},{"name":"a"}],
    "key":{"type":"STRING","data":"\u00e9"},"value":{"type":"JSON","data":[1.50, {}]}}"#;

fn value_of(record: &Record) -> Option<&[u8]> {
    record.value.as_ref()?.bytes.as_deref()
}

fn shown(error: Error) -> String {
    format!("{} {error}", error.code())
}

fn refusal_v2(text: &str) -> String {
    shown(body::read_v2(text.as_bytes(), Format::Binary).unwrap_err())
}

fn record_v3(text: &str) -> Result<Record, Error> {
    body::read_v3(text.as_bytes())?.remove(0)
}

#[test]
fn json_loses_only_the_white_space_between_its_tokens() {
    let text = r#"{"records": [{"value": { "z": 123456789012345678901234567890.10, "a": 1E400,
        "z": [ "a \" b\\", "\u00e9 é" ] }}]}"#;

    let records = body::read_v2(text.as_bytes(), Format::Json).unwrap();

    let expected =
        r#"{"z":123456789012345678901234567890.10,"a":1E400,"z":["a \" b\\","\u00e9 é"]}"#;
    assert_eq!(value_of(&records[0]), Some(expected.as_bytes()));
}

#[test]
fn a_record_of_version_3_has_all_its_parts() {
    let record = record_v3(V3).unwrap();

    let header = |value: Option<&'static str>| Header {
        key: "a".into(),
        value: value.map(Bytes::from),
    };
    assert_eq!(record.partition, Some(PartitionIndex(1)));
    assert_eq!(record.timestamp, Some(Timestamp(1_774_942_215_250)));
    assert_eq!(record.headers, [header(Some("a")), header(None)]);
    assert_eq!(value_of(&record), Some(&b"[1.50,{}]"[..]));
    assert_eq!(record.key.unwrap().bytes.unwrap(), "é");
}

#[test]
fn one_mistake_refuses_a_body_of_version_2() {
    for (text, expected) in [
        (" ", "400 The body is empty"),
        (
            r#"{"records":[{}"#,
            "400 The body is not JSON: expected `,`",
        ),
        (r#"{"records":[{}]}{}"#, "400 The body is not JSON"),
        ("[]", "422 the body must be an object"),
        ("{}", "422 `records` must have at least one"),
        (r#"{"records":{}}"#, "422 `records` must be an array"),
        (r#"{"value_schema_id":1}"#, "422 the body needs a schema"),
    ] {
        assert!(refusal_v2(text).starts_with(expected), "{text}");
    }

    for (record, expected) in [
        ("null", "a record must be an object"),
        (r#"{"vaule":""}"#, "a record has the unknown member `vaule`"),
        (
            r#"{"key":null,"key":""}"#,
            "a record has the member `key` twice",
        ),
        (r#"{"value":"?"}"#, "the value must be a string in base64"),
        (
            r#"{"partition":1.5}"#,
            "the partition must be an integer of 32 bits",
        ),
    ] {
        let text = format!(r#"{{"records":[{{}},{record}]}}"#);
        assert_eq!(refusal_v2(&text), format!("422 records[1]: {expected}"));
    }
}

#[test]
fn an_invalid_record_of_version_3_fails_alone() {
    for (record, expected) in [
        (r#"{"value":{"type":"AVRO","data":1}}"#, "needs a schema"),
        (r#"{"key":{"schema_id":1,"data":1}}"#, "needs a schema"),
        (r#"{"value":{"data":1}}"#, "needs the `type`"),
        (
            r#"{"value":{"type":"STRING","data":1}}"#,
            "must be a string",
        ),
        (r#"{"timestamp":"1969-12-31T23:59:59Z"}"#, "from 1970 on"),
        (r#"{"timestamp":1774942215}"#, "must be like"),
        (r#"{"headers":[{"value":""}]}"#, "needs a `name`"),
        ("[{}]", "must be an object"),
    ] {
        let records = body::read_v3(format!("{{}}{record}\r\n{{}}\n").as_bytes()).unwrap();

        let [Ok(_), Err(error), Ok(_)] = &records[..] else {
            panic!("{record}: {records:?}");
        };
        assert!(error.to_string().contains(expected), "{record}: {error}");
    }
}

#[test]
fn each_limit_allows_its_maximum_and_refuses_one_more() {
    let list = |item: &str, count| vec![item; count].join(",");
    let v2 = |count| format!(r#"{{"records":[{}]}}"#, list("{}", count));
    let headers = |count| format!(r#"{{"headers":[{}]}}"#, list(r#"{"name":""}"#, count));
    let nested = |depth: usize| {
        let data = "[".repeat(depth - 2) + &"]".repeat(depth - 2);
        format!(r#"{{"value":{{"type":"JSON","data":{data}}}}}"#)
    };

    assert!(body::read_v2(v2(RECORDS_MAX).as_bytes(), Format::Json).is_ok());
    for text in [
        "{}".repeat(RECORDS_MAX),
        headers(HEADERS_MAX),
        nested(DEPTH_MAX),
    ] {
        assert!(record_v3(&text).is_ok());
    }

    let too_many = "413 The body has more than 10000 records";
    assert_eq!(refusal_v2(&v2(RECORDS_MAX + 1)), too_many);
    for (text, expected) in [
        ("{}".repeat(RECORDS_MAX + 1), too_many),
        (
            headers(HEADERS_MAX + 1),
            "400 the record has more than 1000 headers",
        ),
        (
            nested(DEPTH_MAX + 1),
            "400 The body has more than 200 levels of nesting",
        ),
    ] {
        assert_eq!(shown(record_v3(&text).unwrap_err()), expected);
    }

    let long_name = format!(r#"{{"{}":1}}"#, "é".repeat(100_000));
    assert!(refusal_v2(&long_name).len() < 200);
}

#[test]
fn a_write_needs_a_media_type_that_a_form_cannot_send() {
    let of_forms = ["", "text/plain;application/json", "multipart/form-data"];
    for path in [
        "/topics/t",
        "/topics/t/partitions/0",
        "/v3/clusters/c/topics/t/records",
    ] {
        for content_type in of_forms {
            let error = Route::of(&Method::POST, path, content_type).unwrap_err();
            assert_eq!(error.code(), 415);
        }
        assert!(Route::of(&Method::OPTIONS, path, "application/json").is_err());
    }

    let content_type = "Application/vnd.kafka.JSON.v2+json; charset=utf-8";
    let expected = Route::ProduceV2 {
        topic: TopicName::new("t").unwrap(),
        partition: Some(PartitionIndex(3)),
        format: Format::Json,
    };
    let route = Route::of(&Method::POST, "/topics/t/partitions/3/", content_type);
    assert_eq!(route, Ok(expected));
}

#[test]
fn an_answer_tells_which_records_may_be_sent_again() {
    let delivered = Delivered {
        partition: TopicPartition {
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex(1),
        },
        offset: Some(Offset(7)),
        timestamp: Timestamp(250),
    };
    let refused = |code, maybe_appended| {
        Err(Error::Produce(ProduceError::Refused {
            code,
            message: None,
            maybe_appended,
        }))
    };
    let outcomes = [
        Ok((record_v3(V3).unwrap(), delivered)),
        refused(ErrorCode::MessageTooLarge, false),
        refused(ErrorCode::NotLeaderOrFollower, true),
    ];

    let response = answer::produced_v3("c", &outcomes);

    let lines = str::from_utf8(response.body()).unwrap().lines();
    let reports = Vec::from_iter(lines.map(|line| line.parse::<Value>().unwrap()));
    let success = json!({
        "error_code": 200, "cluster_id": "c", "topic_name": "t", "partition_id": 1, "offset": 7,
        "timestamp": "1970-01-01T00:00:00.250Z",
        "key": { "type": "STRING", "size": 2 }, "value": { "type": "JSON", "size": 9 },
    });
    let is_in_doubt = |report: &Value| report["message"].to_string().contains("may have been");
    assert_eq!(reports[0], success);
    assert!(reports[1]["error_code"] == 50002 && !is_in_doubt(&reports[1]));
    assert!(reports[2]["error_code"] == 50003 && is_in_doubt(&reports[2]));
}

fn any_json() -> impl Strategy<Value = Value> {
    const TEXT: &str = r#"[ \t"\\aé{:]{0,6}"#;

    let leaf = prop_oneof![
        any::<i64>().prop_map(Value::from),
        any::<bool>().prop_map(Value::from),
        TEXT.prop_map(Value::from),
    ];
    leaf.prop_recursive(4, 32, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::vec((TEXT, inner), 0..4).prop_map(Value::from_iter),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2_000,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn keys_and_values_arrive_as_they_were_sent(
        key in prop::collection::vec(any::<u8>(), 0..20),
        value in any_json(),
    ) {
        let request = json!({
            "key": { "type": "BINARY", "data": BASE64_STANDARD.encode(&key) },
            "value": { "type": "JSON", "data": value },
        });

        let record = record_v3(&format!("{request:#}")).unwrap();

        let compact = value.to_string();
        prop_assert_eq!(value_of(&record), Some(compact.as_bytes()));
        prop_assert_eq!(record.key.unwrap().bytes.unwrap(), key);
    }

    #[test]
    fn a_damaged_body_is_refused_unless_it_is_still_json(
        sample in prop::sample::select(vec![V2, V3]),
        changes in prop::collection::vec(any::<(Index, Option<Index>)>(), 1..4),
    ) {
        const BYTES: &[u8] = b"{}[]\",:\\ -.0e9Tu\0\xff";

        let mut bytes = sample.as_bytes().to_vec();
        for (position, replacement) in changes {
            let at = position.index(bytes.len());
            match replacement {
                Some(replacement) => bytes[at] = *replacement.get(BYTES),
                None => _ = bytes.remove(at),
            }
        }

        let is_one_value = serde_json::from_slice::<Value>(&bytes).is_ok();
        let mut values = serde_json::Deserializer::from_slice(&bytes).into_iter::<Value>();
        let are_values = values.all(|value| value.is_ok());

        let v2 = body::read_v2(&bytes, Format::Binary);
        prop_assert_eq!(v2.is_err_and(|error| error.code() == 400), !is_one_value);
        prop_assert_eq!(body::read_v3(&bytes).is_ok(), are_values);
    }
}
