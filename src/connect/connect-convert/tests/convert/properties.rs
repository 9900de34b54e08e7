//! Generated data comes back as it was written, and damaged input never panics.

use std::sync::Arc;

use milena_connect_api::{Data, Error, Field, Record, Schema, Type, Value};
use milena_connect_convert::{HeaderConverter, MAX_DEPTH, PlainJson, Transforms};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;

use crate::mock::Mock;
use crate::{config, data, host};

/// Protobuf has no arrays of arrays, so only structs nest.
fn any_data() -> impl Strategy<Value = (Schema, Value)> {
    let of = |kind: Type| move |value| (Schema::new(kind.clone()), value);
    let text = Arc::new(Schema::new(Type::String));
    let leaf = prop_oneof![
        any::<i8>().prop_map(Value::Int8).prop_map(of(Type::Int8)),
        any::<i32>()
            .prop_map(Value::Int32)
            .prop_map(of(Type::Int32)),
        any::<i64>()
            .prop_map(Value::Int64)
            .prop_map(of(Type::Int64)),
        any::<f32>()
            .prop_map(Value::Float32)
            .prop_map(of(Type::Float32)),
        any::<f64>()
            .prop_map(Value::Float64)
            .prop_map(of(Type::Float64)),
        vec(any::<char>(), 0..8)
            .prop_map(|text| Value::String(text.into_iter().collect()))
            .prop_map(of(Type::String)),
        vec(any::<u8>(), 0..8)
            .prop_map(|bytes| Value::Bytes(bytes.into()))
            .prop_map(of(Type::Bytes)),
        any::<i64>().prop_map(|time| (
            Schema::logical(Type::Int64, milena_connect_api::TIMESTAMP),
            Value::Int64(time / 2)
        )),
        (-9_999_999..9_999_999).prop_map(|day| (
            Schema::logical(Type::Int32, milena_connect_api::DATE),
            Value::Int32(day)
        )),
        Just((Schema::decimal(3).or_null(), Value::Null)),
        vec("[a-c]?".prop_map(Value::String), 0..3)
            .prop_map(Value::Array)
            .prop_map(of(Type::Array(text.clone()))),
        btree_map("[a-c]?", "[a-c]?", 0..3)
            .prop_map(|map| Value::Map(
                map.into_iter()
                    .map(|(key, value)| (Value::String(key), Value::String(value)))
                    .collect()
            ))
            .prop_map(of(Type::Map(text.clone(), text))),
    ];

    vec(
        leaf.prop_recursive(2, 12, 4, |inner| vec(inner, 1..4).prop_map(structure)),
        1..6,
    )
    .prop_map(structure)
}

fn structure(parts: Vec<(Schema, Value)>) -> (Schema, Value) {
    let named = parts
        .into_iter()
        .enumerate()
        .map(|(index, (schema, value))| (Field::new(format!("f{index}"), schema), value));
    let (fields, values) = named.unzip();
    (Schema::new(Type::Struct(fields)), Value::Struct(values))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_format_returns_the_value_and_survives_damage(
        (schema, value) in any_data(),
        damage in vec((any::<prop::sample::Index>(), any::<u8>()), 16),
    ) {
        let written = Data::new(&Arc::new(schema), value);
        host().block_on(async {
            let mock = Mock::start("").await;
            for class in ["JsonConverter", "AvroConverter", "ProtobufConverter", "JsonSchemaConverter"] {
                let mut converter = mock.converter(class, "");
                let bytes = converter.encode(class, &written).await.unwrap().unwrap();
                // the second time the schema is known
                for _ in 0..2 {
                    assert_eq!(converter.decode(class, Some(bytes.clone())).await.unwrap().value, written.value, "{class}");
                }
                for (index, byte) in &damage {
                    let mut damaged = bytes.to_vec();
                    let at = index.index(bytes.len());
                    damaged[at] = *byte;
                    for input in [damaged.into(), bytes.slice(..at)] {
                        assert!(matches!(converter.decode(class, Some(input)).await, Ok(_) | Err(Error::Data(_))));
                    }
                }
            }
        });
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn json_is_accepted_where_another_parser_accepts_it(text in r#"([\[\]{}:,"\\ é.-]|"a"|"b":|true|null|1|e2|\\u00e9){0,9}"#) {
        let expected = if text.contains("e2") {
            None
        } else {
            serde_json::from_str::<serde_json::Value>(&text).ok()
        };
        let mut written = Vec::new();
        match PlainJson::read(&text) {
            Ok(value) if !text.contains("e2") => {
                PlainJson::default().write(None, &value, &mut written).unwrap();
                prop_assert_eq!(serde_json::from_slice(&written).ok(), expected);
            }
            _ => prop_assert_eq!(expected, None),
        }
    }

    #[test]
    fn any_header_is_read(bytes in prop_oneof![vec(any::<u8>(), 0..30), r#"[0-9eE.:TZ+\[\],"-]{0,24}"#.prop_map(String::into_bytes)]) {
        let mut converter = HeaderConverter::new("SimpleHeaderConverter", &config("")).unwrap();
        let read = converter.decode(Some(bytes.into())).unwrap();
        prop_assert!(converter.encode(&read).is_ok());
    }

    #[test]
    fn a_formatted_timestamp_is_parsed_again(millis in any::<i64>(), pattern in "[GyYMwDdEuaHkKhmsSzZX' -]{0,8}", input in "\\PC{0,4}[0-9 :+-]{0,12}") {
        let convert = |target: &str, format: &str, value| {
            let keys = format!("transforms=t; transforms.t.type=TimestampConverter$Value; transforms.t.target.type={target}; transforms.t.format={format}");
            let record = Record::new("t", Data::default(), Data::schemaless(value));
            Some(Transforms::new(&config(&keys)).ok()?.apply(record, None).ok()??.value.value)
        };
        let text = convert("string", "G y-MM-dd hh:mm:ss.SSS a", Value::Int64(millis / 2)).unwrap();
        let is_short_year = matches!(&text, Value::String(text) if text.find('-') == Some(5));
        prop_assume!(!is_short_year);
        prop_assert_eq!(convert("unix", "G y-MM-dd hh:mm:ss.SSS a", text), Some(Value::Int64(millis / 2)));
        convert("string", &pattern, Value::Int64(millis));
        convert("unix", &pattern, Value::String(input));
    }
}

#[test]
fn the_deepest_json_passes_and_a_deeper_one_is_refused() {
    let nested = |depth| format!("{}1{}", r#"{"a":"#.repeat(depth), "}".repeat(depth));
    let deepest = Data::schemaless(PlainJson::read(&nested(MAX_DEPTH)).unwrap());

    for class in ["JsonConverter", "StringConverter", "SimpleHeaderConverter"] {
        assert!(
            HeaderConverter::new(class, &config(""))
                .unwrap()
                .encode(&deepest)
                .is_ok()
        );
    }

    assert!(
        PlainJson::read(&nested(MAX_DEPTH + 1))
            .unwrap_err()
            .to_string()
            .contains("deeper than")
    );
}

#[test]
fn a_chain_runs_in_order_and_names_what_is_wrong() {
    let keys = "transforms=a,b; transforms.a.type=HoistField$Value; transforms.a.field=x; \
                transforms.b.type=Cast$Value; transforms.b.spec=x:int8";
    let apply = |value| {
        Transforms::new(&config(keys))
            .unwrap()
            .apply(Record::new("t", data("-"), data(value)), None)
    };
    assert_eq!(
        apply(r#""5""#).unwrap().unwrap().value.value,
        Value::Map(vec![(Value::String("x".into()), Value::Int8(5))])
    );
    assert_eq!(
        apply(r#""x""#).unwrap_err().class,
        "org.apache.kafka.connect.transforms.Cast$Value"
    );

    let wrong = format!(
        "{keys}; transforms=a,b,c; transforms.a.predicate=q; transforms.b.spec=x:y; predicates=p"
    );
    let problems: Vec<_> = Transforms::problems(&config(&wrong))
        .into_iter()
        .map(|problem| problem.key)
        .collect();

    assert_eq!(
        problems,
        [
            "predicates.p.type",
            "transforms.a.predicate",
            "transforms.b.spec",
            "transforms.c.type"
        ]
    );
}
