//! Nulls, tombstones, and the units of times.

use std::sync::Arc;

use milena_connect_api::{DATE, Data, Error, Field, Schema, Type, Value};

use crate::harness::objects_of;

fn row(schema: Schema, value: Value) -> Data {
    let schema = Arc::new(Schema::new(Type::Struct(vec![Field::new("f", schema)])));
    Data::new(&schema, Value::Struct(vec![value]))
}

#[test]
fn a_kept_null_is_in_the_object_and_in_its_directory() {
    let schema = Schema {
        default: Some(Value::Int32(7)),
        ..Schema::new(Type::Int32).or_null()
    };
    for (replaces, shown) in [(true, "7"), (false, "null")] {
        let keys = format!(
            "partitioner.class=*FieldPartitioner partition.field.name=f \
             value.converter.replace.null.with.default={replaces}"
        );
        let objects = objects_of(&keys, [row(schema.clone(), Value::Null)]).unwrap();
        let key = format!("topics/orders/f={shown}/orders+0+0000000000.json");
        assert_eq!(objects[&key], format!("{{\"f\":{shown}}}\n"));
    }
}

#[test]
fn a_logical_type_keeps_its_unit_in_the_zone_of_the_directories() {
    let keys = "partitioner.class=*DailyPartitioner timestamp.extractor=RecordField \
                timestamp.field=f timezone=America/New_York";
    // 2026-01-01T00:00Z
    let millis = 1_767_225_600_000;

    for (kind, name, value) in [
        (Type::Int64, "other", Value::Int64(millis)),
        (
            Type::Int64,
            "io.debezium.time.MicroTimestamp",
            Value::Int64(millis * 1000),
        ),
        (
            Type::Int64,
            "io.debezium.time.NanoTimestamp",
            Value::Int64(millis * 1_000_000),
        ),
        (Type::Int32, DATE, Value::Int32(20_453)),
    ] {
        let objects = objects_of(keys, [row(Schema::logical(kind, name), value)]).unwrap();
        let expected = "topics/orders/year=2025/month=12/day=31/orders+0+0000000000.json";
        assert_eq!(Vec::from_iter(objects.keys()), [expected], "{name}");
    }
}

#[test]
fn an_ignored_tombstone_is_reported_if_there_is_a_dead_letter_queue() {
    let keys = "behavior.on.null.values=ignore errors.tolerance=all \
                errors.deadletterqueue.topic.name=dead";
    assert!(matches!(
        objects_of(keys, [Data::default()]),
        Err(Error::Data(_))
    ));

    let silent = format!("{keys} report.null.values.to.dlq=false");
    assert!(objects_of(&silent, [Data::default()]).unwrap().is_empty());
}
