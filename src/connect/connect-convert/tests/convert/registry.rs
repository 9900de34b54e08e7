//! How the converters use the registry, and what they refuse.

use bytes::Bytes;
use milena_client::registry::Format;
use milena_connect_api::{Data, Error};
use milena_connect_convert::Converter;
use milena_http::StatusCode;
use serde_json::json;

use crate::mock::Mock;
use crate::{config, data, envelopes, host, text};

const ROW: &str =
    r#"{"type":"struct","name":"R","fields":[{"field":"id","type":"int32"}]} = {"id":7}"#;

fn payload(data: &Data) -> String {
    let envelope: serde_json::Value =
        serde_json::from_str(&text(envelopes().encode(data).unwrap())).unwrap();
    envelope["payload"].to_string()
}

async fn read(mock: &Mock, class: &str, start: Vec<u8>, rest: &[u8]) -> Result<String, Error> {
    let record = Some([&start, rest].concat().into());
    mock.converter(class, "")
        .decode("t", record)
        .await
        .map(|data| payload(&data))
}

#[test]
fn the_registry_is_asked_once_for_each_schema_and_topic() {
    host().block_on(async {
        let mock = Mock::start("").await;
        let mut converter = mock.converter("AvroConverter", "");
        for topic in ["a", "b", "a", "b"] {
            // each is another `Arc`, with another schema in between
            for row in [ROW, r#"{"type":"int32"} = 7"#] {
                let bytes = converter.encode(topic, &data(row)).await.unwrap();
                assert_eq!(
                    converter.decode(topic, bytes).await.unwrap().value,
                    data(row).value
                );
            }
        }

        // to register, to get the schema, and to find its version
        assert_eq!(mock.state.with_now(|state| state.requests), 4 * 3);
    });
}

#[test]
fn an_unavailable_registry_is_retriable_and_the_next_address_is_tried() {
    host().block_on(async {
        let down = Mock::start("").await;
let up = Mock::start("").await;
        down.state.with_now(|state| state.refusal = Some(StatusCode::SERVICE_UNAVAILABLE));
        let mut converter = down.converter("ProtobufConverter", "");
        assert!(matches!(converter.encode("t", &data(ROW)).await, Err(Error::Retriable(_))));

        let mut both = up.converter("ProtobufConverter", &format!("schema.registry.url={},{}", down.url(), up.url()));
        let written = both.encode("t", &data(ROW)).await.unwrap();
        down.state.with_now(|state| state.refusal = Some(StatusCode::CONFLICT));
        assert!(matches!(converter.encode("t", &data(ROW)).await, Err(Error::Data(text)) if text.contains("t-value")));
        down.state.with_now(|state| state.refusal = None);
        assert_eq!(converter.encode("t", &data(ROW)).await.unwrap(), written);
    });
}

#[test]
fn a_password_is_sent_and_never_shown() {
    host().block_on(async {
        let mock = Mock::start("milena.http.users=ann:secret").await;
        let keys = |password| {
            format!("basic.auth.credentials.source=USER_INFO; basic.auth.user.info=ann:{password}")
        };
        assert!(
            mock.converter("AvroConverter", &keys("secret"))
                .encode("t", &data(ROW))
                .await
                .is_ok()
        );

        let refused = mock
            .converter("AvroConverter", &keys("hunter2"))
            .encode("t", &data(ROW))
            .await;
        assert!(matches!(refused, Err(Error::Fatal(text)) if !text.contains("hunter2")));
    });

    let keys = "value.converter=Avro; value.converter.schema.registry.url=ftp://ann:hunter2@localhost; key.converter=Xml";
    let problems = Converter::problems(&config(keys));
    let names: Vec<_> = problems.iter().map(|problem| &problem.key).collect();
    assert_eq!(
        names,
        ["key.converter", "value.converter.schema.registry.url"]
    );
    assert!(!problems[1].message.contains("hunter2"));
}

#[test]
fn the_latest_schema_is_written_by_the_names_of_its_fields() {
    host().block_on(async {
        let mock = Mock::start("").await;
        let latest = "auto.register.schemas=false; use.latest.version=true";
        let avro = |fields| format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#);
        let fields =
            r#"{"name":"new","type":"string","default":"x"},{"name":"id","type":["null","long"]}"#;
        mock.add("avro-value", Format::Avro, &avro(fields), &[]);
        mock.add(
            "proto-value",
            Format::Protobuf,
            "syntax = \"proto3\"; message O {} message R { sint64 id = 2; }",
            &[],
        );
        mock.add(
            "other-value",
            Format::Avro,
            &avro(r#"{"name":"id","type":"boolean"}"#),
            &[],
        );

        let mut converter = mock.converter("AvroConverter", latest);
        for row in [ROW, r#"{"id":7}"#] {
            assert_eq!(
                text(converter.encode("avro", &data(row)).await.unwrap()),
                "hex:00000000000278020e"
            );
        }

        let refused = converter.encode("other", &data(ROW)).await.unwrap_err();
        assert!(
            refused.to_string().contains("latest.compatibility.strict"),
            "{refused}"
        );

        let mut converter = mock.converter(
            "ProtobufConverter",
            &format!("{latest}; latest.compatibility.strict=false"),
        );
        assert_eq!(
            text(converter.encode("proto", &data(ROW)).await.unwrap()),
            "hex:00000000010202100e"
        );
    });
}

#[test]
fn references_are_followed() {
    host().block_on(async {
        let mock = Mock::start("").await;
        mock.add(
            "I",
            Format::Avro,
            r#"{"type":"record","name":"I","fields":[{"name":"x","type":"int"}]}"#,
            &[],
        );

        let start = mock.add(
            "a",
            Format::Avro,
            r#"{"type":"record","name":"O","fields":[{"name":"i","type":"I"}]}"#,
            &["I"],
        );
        assert_eq!(
            read(&mock, "AvroConverter", start, &[2]).await.unwrap(),
            r#"{"i":{"x":1}}"#
        );
        mock.add(
            "i.proto",
            Format::Protobuf,
            "syntax = \"proto3\"; message I { int32 x = 1; }",
            &[],
        );

        let outer = "syntax = \"proto3\"; import \"i.proto\"; message O { I i = 1; }";
        let start = mock.add("p", Format::Protobuf, outer, &["i.proto"]);
        assert_eq!(
            read(&mock, "ProtobufConverter", start, &[0, 10, 2, 8, 1])
                .await
                .unwrap(),
            r#"{"i":{"x":1}}"#
        );
        mock.add(
            "i.json",
            Format::Json,
            r#"{"type":"object","properties":{"x":{"type":"integer"},"y":{"type":"string"}}}"#,
            &[],
        );

        let start = mock.add(
            "j",
            Format::Json,
            r#"{"type":"object","properties":{"i":{"$ref":"i.json"}}}"#,
            &["i.json"],
        );
        let read = read(&mock, "JsonSchemaConverter", start, br#"{"i":{"x":1}}"#).await;
        assert_eq!(read.unwrap(), r#"{"i":{"x":1,"y":null}}"#);
    });
}

#[test]
fn a_recursive_protobuf_type_is_read_as_deep_as_each_record_goes() {
    let event = r#"syntax = "proto3"; import "google/protobuf/struct.proto";
        message Event { string id = 1; google.protobuf.Struct details = 2; }"#;
    // details = {"k": [true]}
    let nested = b"\0\x12\x0d\n\x0b\n\x01k\x12\x06\x32\x04\n\x02\x20\x01";
    let list =
        r#"syntax = "proto3"; message L { L next = 1; int32 n = 2; repeated L others = 3; }"#;
    let entries = r#"syntax = "proto3"; message M { repeated AEntry all = 1; }
        message AEntry { string key = 1; repeated AEntry value = 2; }"#;

    host().block_on(async {
        let mock = Mock::start("").await;
        let mut converter = mock.converter("ProtobufConverter", "");
        let mut read = async |start: &[u8], rest: &[u8]| {
            let data = converter
                .decode("t", Some([start, rest].concat().into()))
                .await
                .unwrap();
            serde_json::from_str::<serde_json::Value>(&payload(&data)).unwrap()
        };

        let start = mock.add("event", Format::Protobuf, event, &[]);
        for _ in 0..2 {
            assert_eq!(
                read(&start, b"\0\n\x05hello").await,
                json!({ "id": "hello", "details": null })
            );

            let value = &read(&start, nested).await["details"]["fields"]["k"];
            assert_eq!(
                value["kind_0"]["list_value"]["values"][0]["kind_0"]["bool_value"],
                true
            );
        }

        let start = mock.add("list", Format::Protobuf, list, &[]);
        let link = |next, n: i32, others| json!({ "next": next, "n": n, "others": others });
        let last = |n| link(json!(null), n, json!([]));
        assert_eq!(
            read(&start, b"\0\n\x02\x10\x01\x1a\x00\x1a\x04\n\x02\x10\x02").await,
            link(last(1), 0, json!([last(0), link(last(2), 0, json!([]))]))
        );

        let start = mock.add("entries", Format::Protobuf, entries, &[]);
        assert_eq!(
            read(&start, b"\0\n\x03\n\x01a").await,
            json!({ "all": { "a": [] } })
        );
    });
}

#[test]
fn a_protobuf_record_that_is_nested_too_deeply_is_refused() {
    let nested = |depth: usize| {
        let mut message = Vec::new();
        for _ in 0..depth {
            let length = message.len();
            message = [
                &[10, length as u8 | 0x80, (length >> 7) as u8],
                &message[..],
            ]
            .concat();
        }

        [&[0], &message[..]].concat()
    };

    host().block_on(async {
        let mock = Mock::start("").await;
        let start = mock.add(
            "s",
            Format::Protobuf,
            "syntax = \"proto3\"; message L { L next = 1; }",
            &[],
        );
        let deep = mock
            .converter("ProtobufConverter", "")
            .decode("t", Some([start.clone(), nested(90)].concat().into()))
            .await;
        assert!(deep.is_ok(), "{deep:?}");
        assert!(matches!(
            read(&mock, "ProtobufConverter", start, &nested(5000)).await,
            Err(Error::Data(_))
        ));
    });
}

#[test]
fn the_binary_converter_passes_bytes_and_delegates_the_rest() {
    const CLASS: &str = "io.debezium.converters.BinaryDataConverter";
    let serialised = data(r#"{"type":"bytes"} = "aGVsbG8=""#);
    host().block_on(async {
        let mock = Mock::start("").await;
        let converter = |keys: &str| Converter::new(&host().runtime(), CLASS, &config(keys), false).unwrap();
        let mut json =
            converter("delegate.converter.type=JsonConverter; delegate.converter.type.schemas.enable=false");
        assert_eq!(text(json.encode("t", &serialised).await.unwrap()), "hello");
        assert_eq!(text(json.encode("t", &data(ROW)).await.unwrap()), r#"{"id":7}"#);
        assert_eq!(json.encode("t", &Data::default()).await, Ok(None));
        assert_eq!(json.decode("t", Some("hello".into())).await.unwrap().value, serialised.value);

        let url = mock.url();
        let mut avro = converter(&format!(
            "delegate.converter.type=AvroConverter; delegate.converter.type.schema.registry.url={url}"
        ));
        assert_eq!(text(avro.encode("t", &data(ROW)).await.unwrap()), "hex:00000000000e");

        let refused = converter("").encode("t", &data(ROW)).await;
        assert!(matches!(refused, Err(Error::Data(text)) if text.contains("delegate.converter.type")));
    });

    let keys = config(&format!(
        "value.converter={CLASS}; value.converter.delegate.converter.type=Avro"
    ));
    assert_eq!(
        Converter::problems(&keys)[0].key,
        "value.converter.delegate.converter.type.schema.registry.url"
    );
}

#[test]
fn what_would_never_end_is_refused() {
    let doubling = (1..40).fold(
        r#"{"type":"record","name":"T0","fields":[]}"#.to_owned(),
        |inner, level| {
            let fields = format!(
                r#"{{"name":"a","type":{inner}}},{{"name":"b","type":"T{}"}}"#,
                level - 1
            );
            format!(r#"{{"type":"record","name":"T{level}","fields":[{fields}]}}"#)
        },
    );

    let empty_items = r#"{"type":"array","items":{"type":"record","name":"E","fields":[]}}"#;
    let cases: [(_, &str, &[u8], _); 4] = [
        (
            "AvroConverter",
            r#"{"type":"record","name":"L","fields":[{"name":"n","type":["null","L"]}]}"#,
            &[0],
            "recursive",
        ),
        (
            "JsonSchemaConverter",
            r##"{"type":"object","properties":{"n":{"$ref":"#"}}}"##,
            b"{}",
            "recursive",
        ),
        ("AvroConverter", &doubling, &[], "16 MiB"),
        (
            "AvroConverter",
            empty_items,
            &[0xfe, 0xff, 0xff, 0xff, 0xff, 0x7f, 0],
            "MiB of memory",
        ),
    ];

    host().block_on(async {
        let mock = Mock::start("").await;
        for (class, schema, rest, reason) in cases {
            let start = mock.add("s", crate::mock::format_of(class), schema, &[]);
            let refused = read(&mock, class, start, rest).await;
            assert!(
                matches!(&refused, Err(Error::Data(text)) if text.contains(reason)),
                "{refused:?}"
            );
        }

        let plain = mock
            .converter("AvroConverter", "")
            .decode("t", Some(Bytes::from("{}")))
            .await;
        assert!(matches!(plain, Err(Error::Data(text)) if text.contains("magic byte")));
    });
}
