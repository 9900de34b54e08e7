//! Properties of the parsers, and bytes that other clients expect.

use milena_sql_core::{Field, SqlType, Value};
use milena_sql_formats::json_read::Parser;
use milena_sql_formats::json_write::{Times, to_json};
use milena_sql_formats::{Encoding, Format, Part, Reader, Writer};
use proptest::prelude::*;

fn part(format: Format, fields: &[(&str, SqlType)]) -> Part {
    let fields = fields
        .iter()
        .map(|(name, ty)| Field {
            name: (*name).to_owned(),
            ty: ty.clone(),
        })
        .collect();

    Part {
        is_key: false,
        encoding: Encoding::new(format),
        fields,
    }
}

fn json() -> impl Strategy<Value = serde_json::Value> {
    use serde_json::Value as Json;

    let leaf = prop_oneof![
        Just(Json::Null),
        any::<bool>().prop_map(Json::from),
        any::<i64>().prop_map(Json::from),
        any::<String>().prop_map(Json::from)
    ];

    leaf.prop_recursive(3, 20, 4, |inner| {
        let object = prop::collection::btree_map("[a-c\"\\\\\n]{0,12}", inner.clone(), 0..4)
            .prop_map(Json::from_iter);
        prop_oneof![
            prop::collection::vec(inner, 0..4).prop_map(Json::from),
            object
        ]
    })
}

proptest! {
    #[test]
    fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(any::<u8>(), 0..40), near in r#"\{"[abc]":[\[\]{}":,\\u0-9.eE\-ntab ]{0,24}"#) {
        let types = [("A", SqlType::Any), ("B", SqlType::Decimal { precision: 5, scale: 2 }), ("C", SqlType::Time)];
        for format in [Format::Json, Format::Delimited, Format::Avro] {
            let reader = Reader::new(&part(format, &types), (0..).map(Some)).unwrap();
            for input in [&bytes[..], near.as_bytes()] {
                let read = reader.read(input, &[], &Default::default(), &mut [Value::Null, Value::Null, Value::Null]);
                prop_assert!(format != Format::Avro || read.is_err());
            }
        }
    }

    #[test]
    fn json_is_read_as_serde_reads_it(value in json()) {
        let text = serde_json::to_string_pretty(&value).unwrap();
        let read = Parser::new(text.as_bytes()).value(&SqlType::Any).unwrap();
        prop_assert_eq!(serde_json::from_str::<serde_json::Value>(&to_json(&read, &SqlType::Any, Times::Text)).unwrap(), value);
        prop_assert_eq!(Parser::new(text.as_bytes()).raw().unwrap(), text.as_bytes());
    }

    #[test]
    fn delimited_fields_survive(one in "[a,\"\n ]{1,6}", other in "[a,\"\n ]{1,6}") {
        let part = part(Format::Delimited, &[("A", SqlType::String), ("B", SqlType::String)]);
        let values = [one, other].map(Value::string);
        let bytes = Writer::new(&part, None).unwrap().write(&values).unwrap().unwrap();
        let mut row = [Value::Null, Value::Null];
        Reader::new(&part, (0..).map(Some)).unwrap().read(&bytes, &[], &Default::default(), &mut row).unwrap();
        prop_assert_eq!(row, values);
    }
}

#[test]
fn records_have_the_bytes_of_the_specifications() {
    let fields = [
        ("A", SqlType::Int),
        ("B", SqlType::String),
        ("C", SqlType::Int),
    ];
    let values = [Value::Int(150), Value::string("hi"), Value::Null];

    for (format, expected) in [
        (Format::Avro, &b"\0\0\0\0\x07\x02\xac\x02\x02\x04hi\0"[..]),
        (Format::Protobuf, b"\0\0\0\0\x07\0\x08\x96\x01\x12\x02hi"),
        (
            Format::JsonSr,
            b"\0\0\0\0\x07{\"A\":150,\"B\":\"hi\",\"C\":null}",
        ),
    ] {
        let part = part(format, &fields);
        let writer = Writer::new(&part, Some((7, part.schema("S").unwrap().unwrap()))).unwrap();
        assert_eq!(writer.write(&values).unwrap().unwrap(), expected);
    }
}
