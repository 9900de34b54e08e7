//! The class of Aiven's sink.

use std::sync::Arc;

use milena_connect_api::{Config, Data, Header, Plugin, Schema, Type, Value};
use milena_machine::{Choose, SplitMix64};
use milena_world::SteppedWorld;
use parquet::file::reader::{FileReader, SerializedFileReader};

use crate::harness::{Objects, Task, record};

const ALL_FIELDS: &str = "format.output.fields=key,value,offset,timestamp,headers";

fn plugin() -> Plugin {
    milena_connect_objects::plugins().remove(1)
}

fn config(changes: &str) -> Config {
    let base = "aws_s3_bucket=lake aws.s3.endpoint=http://127.0.0.1:1 aws.access.key.id=id \
                aws.secret.access.key=secret offset.flush.interval.ms=60000 output_compression=none";
    let words = base.split_whitespace().chain(changes.split_whitespace());
    let config: Config = words.filter_map(|word| word.split_once('=')).collect();
    config.with_defaults(&plugin().keys)
}

/// The objects of a record with all parts, and of a tombstone. A transform has renamed their topic.
fn objects(changes: &str) -> Objects {
    let schema = Arc::new(Schema::new(Type::String).or_null());
    let text = |text: &str| Data::new(&schema, Value::String(text.to_owned()));

    let mut records = [
        record(7, text("v")),
        record(8, Data::new(&schema, Value::Null)),
    ];
    for (sink_record, time) in records.iter_mut().zip([0, 1]) {
        sink_record.record.topic = "sold".into();
        sink_record.record.key = text("k");
        sink_record.record.timestamp = Some(time);
    }
    records[0].record.headers.to_mut().push(Header {
        name: "h".to_owned(),
        value: text("x"),
    });

    let world = SteppedWorld::new();
    let mut task = Task::of(&world, &plugin(), config(changes));
    task.put(&records).unwrap();
    task.drain()
}

#[test]
fn the_text_formats_have_the_selected_fields() {
    let lines = concat!(
        r#"{"headers":[{"key":"h","value":"x"}],"offset":7,"value":"v","key":"k","#,
        r#""timestamp":"1970-01-01T00:00:00Z"}"#,
        "\n",
        r#"{"headers":[],"offset":8,"value":null,"key":"k","#,
        r#""timestamp":"1970-01-01T00:00:00.001Z"}"#,
    );
    for (keys, content) in [
        ("", "dg==\n"),
        ("format.output.fields.value.encoding=none", "v\n"),
        (ALL_FIELDS, "aw==,dg==,7,0,aA==:eA==;\naw==,,8,1,"),
        (&format!("format.output.type=jsonl {ALL_FIELDS}"), lines),
        (
            "format.output.type=json format.output.envelope=false",
            "[\n\"v\",\nnull\n]",
        ),
    ] {
        assert_eq!(objects(keys)["orders-0-7"], content, "{keys}");
    }
}

#[test]
fn parquet_has_a_column_for_each_field() {
    let objects = objects(&format!("format.output.type=parquet {ALL_FIELDS}"));
    let reader = SerializedFileReader::new(objects["orders-0-7"].clone()).unwrap();
    let rows = Vec::from_iter(
        reader
            .get_row_iter(None)
            .unwrap()
            .map(|row| row.unwrap().to_string()),
    );
    let expected = [
        r#"{key: "k", value: "v", offset: 7, timestamp: 0, headers: {"h" -> "x"}}"#,
        r#"{key: "k", value: null, offset: 8, timestamp: 1, headers: {}}"#,
    ];
    assert_eq!(rows, expected);
}

#[test]
fn a_template_or_a_prefix_names_the_objects() {
    for (keys, names) in [
        ("file.max.records=1", "orders-0-7 orders-0-8"),
        ("topics=orders", "sold-0-7"),
        (
            "format.output.type=avro file.compression.type=zstd",
            "orders-0-7.avro.zst",
        ),
        (
            "aws.s3.prefix={{topic}}/",
            "sold/orders-0-00000000000000000007",
        ),
        (
            "file.name.timestamp.source=event file.name.timestamp.timezone=America/New_York \
             file.name.template={{timestamp:unit=yyyy}}/{{timestamp:unit=HH}}/{{start_offset}}-\
             {{topic}}-{{partition:padding=true}}",
            "1969/19/7-orders-0000000000",
        ),
    ] {
        assert_eq!(Vec::from_iter(objects(keys).into_keys()).join(" "), names);
    }
}

#[test]
fn what_would_change_data_is_refused_under_its_key() {
    for case in [
        "aws.sts.role.arn=role",
        "file.name.template={{key}}",
        "file.name.template={{topic}}-{{partition}}",
        "file.name.template={{topic}}-{{partition}}{{start_offset}}",
        "aws.s3.prefix=../",
        "file.name.timestamp.timezone=Mars/Olympus",
        "format.output.fields=key,value format.output.envelope=false",
        "file.compression.type=zstd format.output.type=parquet",
    ] {
        let (key, _) = case.split_once('=').unwrap();
        let problems = (plugin().check)(&config(case));
        assert_eq!(
            Vec::from_iter(problems.iter().map(|problem| &problem.key)),
            [key]
        );
    }
}

#[test]
fn any_prefix_is_refused_or_gives_each_object_a_plain_key() {
    let pieces = [
        "{{",
        "}}",
        "{{start_offset}}",
        "topic",
        "/",
        "..",
        "é",
        "\u{1}",
    ];
    let mut random = SplitMix64::new(1);

    for _ in 0..200 {
        let prefix: String = (0..4).map(|_| pieces[random.index(pieces.len())]).collect();
        let keys = format!("file.max.records=1 aws.s3.prefix={prefix}");
        if !(plugin().check)(&config(&keys)).is_empty() {
            continue;
        }

        let objects = objects(&keys);
        assert_eq!(objects.len(), 2, "{prefix}");
        for part in objects.keys().flat_map(|key| key.split('/')) {
            assert!(
                !matches!(part, "" | "..") && !part.contains(char::is_control),
                "{prefix}"
            );
        }
    }
}
