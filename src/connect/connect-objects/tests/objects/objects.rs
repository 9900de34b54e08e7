//! Which records go to which object.

use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{Data, Error, Schema, Type, Value};
use milena_world::SteppedWorld;

use crate::harness::{Objects, Task, json, objects_of, partition, record};

const BY_FIELD: &str = "partitioner.class=*FieldPartitioner partition.field.name=a.b";

/// Each key with the number of its lines.
fn outline(objects: Objects) -> Vec<String> {
    let lines = |content: &[u8]| content.iter().filter(|byte| **byte == b'\n').count();
    let entries = objects.iter();
    entries
        .map(|(key, content)| format!("{key} {}", lines(content)))
        .collect()
}

fn outline_of(changes: &str, values: &[&str]) -> Vec<String> {
    outline(objects_of(changes, values.iter().map(|text| json(text))).unwrap())
}

#[test]
fn records_wait_for_the_flush_size_or_the_schedule() {
    let world = SteppedWorld::new();
    let mut task = Task::open(&world, "flush.size=2 rotate.schedule.interval.ms=60000");

    let records = [5, 6, 7].map(|offset| record(offset, json("{}")));
    task.put(&records).unwrap();
    assert_eq!(
        outline(task.write_due()),
        ["topics/orders/partition=0/orders+0+0000000005.json 2"]
    );
    assert!(task.staged().holds(&partition()));

    world.advance(Duration::from_secs(60));
    assert_eq!(
        outline(task.write_due()),
        ["topics/orders/partition=0/orders+0+0000000007.json 1"]
    );
    assert!(!task.staged().holds(&partition()));
}

#[test]
fn a_full_buffer_ends_objects_early() {
    let world = SteppedWorld::new();
    let mut task = Task::open(&world, "buffer.max.bytes=5000");
    let large = json(&format!("\"{}\"", "x".repeat(3000)));

    task.put(&[record(0, large.clone())]).unwrap();
    assert!(task.write_due().is_empty());
    task.put(&[record(1, large)]).unwrap();
    assert_eq!(task.write_due().len(), 1);
}

#[test]
fn hours_are_those_of_the_zone_and_the_interval_ends_objects() {
    let changes = "partitioner.class=*HourlyPartitioner timezone=Asia/Kolkata topics.dir=/ \
                   timestamp.extractor=RecordField timestamp.field=at rotate.interval.ms=600000";
    let values = [
        r#"{"at":"2025-12-31T18:10:00Z"}"#,
        r#"{"at":"2025-12-31T18:19:59Z"}"#,
        r#"{"at":"2025-12-31T18:25:00Z"}"#,
        r#"{"at":1767205800000}"#,
    ];
    assert_eq!(
        outline_of(changes, &values),
        [
            "orders/year=2025/month=12/day=31/hour=23/orders+0+0000000000.json 2",
            "orders/year=2025/month=12/day=31/hour=23/orders+0+0000000002.json 1",
            "orders/year=2026/month=01/day=01/hour=00/orders+0+0000000003.json 1",
        ]
    );
}

#[test]
fn the_value_of_a_field_is_one_directory() {
    let values = [
        r#"{"a":{"b":"../x\n%"}}"#,
        r#"{"a":{"b":7}}"#,
        r#"{"a":null}"#,
        r#"{"a":{"b":7}}"#,
    ];
    assert_eq!(
        outline_of(BY_FIELD, &values),
        [
            "topics/orders/a.b=..%2Fx%0A%25/orders+0+0000000000.json 1",
            "topics/orders/a.b=7/orders+0+0000000001.json 2",
            "topics/orders/a.b=null/orders+0+0000000002.json 1",
        ]
    );
}

#[test]
fn a_routed_topic_is_one_directory_and_names_keep_the_topic_that_was_read() {
    let world = SteppedWorld::new();
    let mut task = Task::open(&world, "");
    let mut routed = record(0, json("1"));
    routed.record.topic = "..".into();

    task.put(&[routed]).unwrap();
    assert_eq!(
        outline(task.drain()),
        ["topics/%2E%2E/partition=0/orders+0+0000000000.json 1"]
    );
}

#[test]
fn a_batch_with_an_unusable_record_is_not_taken() {
    let world = SteppedWorld::new();
    let mut task = Task::open(&world, BY_FIELD);
    let too_long = format!(r#"{{"a":{{"b":"{}"}}}}"#, "x".repeat(300));

    for unusable in ["null", "{}", r#"{"a":{"b":[]}}"#, &too_long] {
        let records = [
            record(0, json(r#"{"a":{"b":1}}"#)),
            record(1, json(unusable)),
        ];
        assert!(
            matches!(task.put(&records), Err(Error::Data(_))),
            "{unusable}"
        );
        assert!(!task.staged().holds(&partition()));
    }
}

#[test]
fn tombstones_can_be_skipped() {
    assert_eq!(
        outline_of("behavior.on.null.values=ignore", &["null", "1"]),
        ["topics/orders/partition=0/orders+0+0000000001.json 1"]
    );
}

#[test]
fn an_object_has_one_schema() {
    let of_version = |version| {
        let schema = Schema {
            version: Some(version),
            ..Schema::new(Type::Int32)
        };
        Data::new(&Arc::new(schema), Value::Int32(0))
    };
    let count = |changes| {
        objects_of(changes, [1, 1, 2, 1].map(of_version))
            .unwrap()
            .len()
    };

    assert_eq!(count("schema.compatibility=NONE"), 3);
    assert_eq!(count("schema.compatibility=BACKWARD"), 2);
}
