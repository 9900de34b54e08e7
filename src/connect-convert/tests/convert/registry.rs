//! How the converters use the registry, and what they refuse.

use bytes::Bytes;
use milena_client::registry::Format;
use milena_connect_api::{Data, Error};
use milena_connect_convert::Converter;
use milena_http::StatusCode;

use crate::mock::Mock;
use crate::{config, data, envelopes, host, text};

const ROW: &str = r#"{"type":"struct","name":"R","fields":[{"field":"id","type":"int32"}]} = {"id":7}"#;

fn payload(data: &Data) -> String {
    let envelope: serde_json::Value = serde_json::from_str(&text(envelopes().encode(data).unwrap())).unwrap();
    envelope["payload"].to_string()
}

async fn read(mock: &Mock, class: &str, start: Vec<u8>, rest: &[u8]) -> Result<String, Error> {
    let record = Some([&start, rest].concat().into());
    mock.converter(class, "").decode("t", record).await.map(|data| payload(&data))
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
                assert_eq!(converter.decode(topic, bytes).await.unwrap().value, data(row).value);
            }
        }
        // to register, to get the schema, and to find its version
        assert_eq!(mock.state.with_now(|state| state.requests), 4 * 3);
    });
}

#[test]
fn an_unavailable_registry_is_retriable_and_the_next_address_is_tried() {
    host().block_on(async {
        let (down, up) = (Mock::start("").await, Mock::start("").await);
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
        assert!(mock.converter("AvroConverter", &keys("secret")).encode("t", &data(ROW)).await.is_ok());
        let refused = mock.converter("AvroConverter", &keys("hunter2")).encode("t", &data(ROW)).await;
        assert!(matches!(refused, Err(Error::Fatal(text)) if !text.contains("hunter2")));
    });
    let keys = "value.converter=Avro; value.converter.schema.registry.url=ftp://ann:hunter2@localhost; key.converter=Xml";
    let problems = Converter::problems(&config(keys));
    let names: Vec<_> = problems.iter().map(|problem| &problem.key).collect();
    assert_eq!(names, ["key.converter", "value.converter.schema.registry.url"]);
    assert!(!problems[1].message.contains("hunter2"));
}

#[test]
fn the_latest_schema_is_written_by_the_names_of_its_fields() {
    host().block_on(async {
        let (mock, latest) = (Mock::start("").await, "auto.register.schemas=false; use.latest.version=true");
        let avro = |fields| format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#);
        let fields = r#"{"name":"new","type":"string","default":"x"},{"name":"id","type":["null","long"]}"#;
        mock.add("avro-value", Format::Avro, &avro(fields), &[]);
        mock.add(
            "proto-value",
            Format::Protobuf,
            "syntax = \"proto3\"; message O {} message R { sint64 id = 2; }",
            &[],
        );
        mock.add("other-value", Format::Avro, &avro(r#"{"name":"id","type":"boolean"}"#), &[]);
        let mut converter = mock.converter("AvroConverter", latest);
        for row in [ROW, r#"{"id":7}"#] {
            assert_eq!(text(converter.encode("avro", &data(row)).await.unwrap()), "hex:00000000000278020e");
        }
        let refused = converter.encode("other", &data(ROW)).await.unwrap_err();
        assert!(refused.to_string().contains("latest.compatibility.strict"), "{refused}");
        let mut converter =
            mock.converter("ProtobufConverter", &format!("{latest}; latest.compatibility.strict=false"));
        assert_eq!(text(converter.encode("proto", &data(ROW)).await.unwrap()), "hex:00000000010202100e");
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
        assert_eq!(read(&mock, "AvroConverter", start, &[2]).await.unwrap(), r#"{"i":{"x":1}}"#);
        mock.add("i.proto", Format::Protobuf, "syntax = \"proto3\"; message I { int32 x = 1; }", &[]);
        let outer = "syntax = \"proto3\"; import \"i.proto\"; message O { I i = 1; }";
        let start = mock.add("p", Format::Protobuf, outer, &["i.proto"]);
        assert_eq!(
            read(&mock, "ProtobufConverter", start, &[0, 10, 2, 8, 1]).await.unwrap(),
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
fn what_would_never_end_is_refused() {
    let doubling = (1..40).fold(r#"{"type":"record","name":"T0","fields":[]}"#.to_owned(), |inner, level| {
        let fields = format!(r#"{{"name":"a","type":{inner}}},{{"name":"b","type":"T{}"}}"#, level - 1);
        format!(r#"{{"type":"record","name":"T{level}","fields":[{fields}]}}"#)
    });
    let empty_items = r#"{"type":"array","items":{"type":"record","name":"E","fields":[]}}"#;
    let cases: [(_, &str, &[u8], _); 5] = [
        (
            "AvroConverter",
            r#"{"type":"record","name":"L","fields":[{"name":"n","type":["null","L"]}]}"#,
            &[0],
            "recursive",
        ),
        ("ProtobufConverter", "syntax = \"proto3\"; message L { L next = 1; }", &[0], "recursive"),
        ("JsonSchemaConverter", r##"{"type":"object","properties":{"n":{"$ref":"#"}}}"##, b"{}", "recursive"),
        ("AvroConverter", &doubling, &[], "16 MiB"),
        ("AvroConverter", empty_items, &[0xfe, 0xff, 0xff, 0xff, 0xff, 0x7f, 0], "MiB of memory"),
    ];
    host().block_on(async {
        let mock = Mock::start("").await;
        for (class, schema, rest, reason) in cases {
            let start = mock.add("s", crate::mock::format_of(class), schema, &[]);
            let refused = read(&mock, class, start, rest).await;
            assert!(matches!(&refused, Err(Error::Data(text)) if text.contains(reason)), "{refused:?}");
        }
        let plain = mock.converter("AvroConverter", "").decode("t", Some(Bytes::from("{}"))).await;
        assert!(matches!(plain, Err(Error::Data(text)) if text.contains("magic byte")));
    });
}
