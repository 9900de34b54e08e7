//! What typed JSON means, and how parts that cannot be decoded are shown.

use super::{encode, parse};
use crate::{Form, Format, Schema};

fn avro(of: &str) -> Schema {
    let record = |name: &str, field: &str, of: &str| {
        format!(
            r#"{{"type":"record","name":"{name}","fields":[{{"name":"{field}","type":{of}}}]}}"#
        )
    };
    let of = of
        .replace(
            "MONEY",
            r#"{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}"#,
        )
        .replace("DEPOSIT", &record("Deposit", "cents", r#""long""#))
        .replace("WITHDRAWAL", &record("Withdrawal", "cents", r#""long""#));
    parse(Format::Avro, &record("R", "f", &of))
}

fn protobuf(fields: &str) -> Schema {
    let text = format!(
        r#"syntax = "proto3";
        import "google/protobuf/any.proto";
        import "google/protobuf/timestamp.proto";
        message R {{ {fields} }}
        message Choice {{ oneof way {{ int32 one_way = 1; int32 other = 2; }} }}"#
    );
    parse(Format::Protobuf, &text)
}

#[test]
fn typed_input_has_one_reading_or_is_refused() {
    let cases = include_str!("encode_cases.txt").lines();
    for case in cases.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let [format, of, typed, expected] = Vec::from_iter(case.split(" | "))[..] else {
            panic!("not four columns: {case}");
        };
        let schema = match format {
            "avro" => avro(of),
            _ => protobuf(&format!("{of} f = 1;")),
        };

        let encoded = encode(&schema, &format!(r#"{{"f":{typed}}}"#), None);
        if let Some(refusal) = expected.strip_prefix("! ") {
            let error = encoded.expect_err(case);
            assert!(error.contains(refusal), "{case}: {error}");
        } else {
            let decoded = schema.decode(&encoded.expect(case)).unwrap();
            assert_eq!(decoded, format!(r#"{{"f":{expected}}}"#), "{case}");
        }
    }
}

#[test]
fn a_field_that_cannot_be_decoded_hides_no_other() {
    let cases: [(&str, &[u8], &str); 4] = [
        (
            "google.protobuf.Any",
            b"\x12\x08\x0a\x03x/F\x12\x01a",
            r#""f":{"@type":"x/F","@bytes":"YQ=="}"#,
        ),
        (
            "google.protobuf.Timestamp",
            b"\x12\x07\x08\x80\x80\x80\x80\x80\x40",
            r#""f":{"@bytes":"CICAgICAQA=="}"#,
        ),
        ("string", b"\x12\x01\xfc", r#""@bytes":"EgH8""#),
        ("bool", b"\x18\x07", r#""f":false,"@bytes":"GAc=""#),
    ];
    for (of, bytes, shown) in cases {
        let schema = protobuf(&format!("string sender = 1; {of} f = 2;"));
        let record = [b"\0\x0a\x03ann", bytes].concat();

        let decoded = schema.decode_as(&record, Form::Lossless).unwrap();
        assert_eq!(decoded.json, format!(r#"{{"sender":"ann",{shown}}}"#));
        assert!(decoded.warning.is_some(), "{of}");
        assert_eq!(encode(&schema, &decoded.json, None), Ok(record));
    }
}

#[test]
fn groups_and_extensions_keep_their_bytes() {
    let text = "message M { optional group G = 1 { optional int32 n = 2; } extensions 3; }
                extend M { optional int32 more = 3; }";
    let schema = parse(Format::Protobuf, text);
    let record = b"\0\x0b\x10\x07\x0c\x18\x00";

    let json = schema.decode(record).unwrap();
    assert_eq!(json, r#"{"g":{"n":7},"[more]":0}"#);
    assert_eq!(encode(&schema, &json, None).unwrap(), record);
}
