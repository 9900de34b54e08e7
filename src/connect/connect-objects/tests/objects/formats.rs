//! The content of objects, as other libraries read it.

use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use flate2::read::GzDecoder;
use milena_connect_api::{Data, Error, Field, Schema, Type, Value};
use parquet::file::reader::{FileReader, SerializedFileReader};

use crate::harness::{json, objects_of};

const PARQUET: &str = "format.class=*parquet.ParquetFormat";

/// The end of the key, and the content.
fn only_object(changes: &str, values: Vec<Data>) -> (String, Bytes) {
    let mut objects = objects_of(changes, values).unwrap();
    assert_eq!(objects.len(), 1);
    let (key, content) = objects.pop_first().unwrap();
    (key[key.find('.').unwrap()..].to_owned(), content)
}

fn single_field(schema: Schema, value: Value) -> Data {
    let schema = Schema::new(Type::Struct(vec![Field::new("a", schema)]));
    Data::new(&Arc::new(schema), Value::Struct(vec![value]))
}

#[test]
fn json_is_compressed_and_shows_decimals_as_asked() {
    let price = || {
        vec![single_field(
            Schema::decimal(2),
            Value::Bytes(vec![123].into()),
        )]
    };
    assert_eq!(only_object("", price()).1, "{\"a\":\"ew==\"}\n");

    let changes = "s3.compression.type=gzip json.decimal.format=NUMERIC";
    let (extension, content) = only_object(changes, price());
    let mut text = String::new();
    GzDecoder::new(&content[..])
        .read_to_string(&mut text)
        .unwrap();
    assert_eq!(extension, ".json.gz");
    assert_eq!(text, "{\"a\":1.23}\n");
}

#[test]
fn bytes_stay_as_they_are() {
    let changes = "format.class=*bytearray.ByteArrayFormat format.bytearray.separator=|";
    let values = vec![Data::schemaless(Value::Bytes(vec![0, 255].into())); 2];

    let (extension, content) = only_object(changes, values);
    assert_eq!(extension, ".bin");
    assert_eq!(content, b"\0\xff|\0\xff|"[..]);
}

#[test]
fn avro_has_its_schema_and_one_block() {
    let values = [1, -2].map(|number| single_field(Schema::new(Type::Int32), Value::Int32(number)));
    let (extension, content) = only_object("format.class=*avro.AvroFormat", values.to_vec());

    assert_eq!(extension, ".avro");
    assert!(content.starts_with(b"Obj\x01\x04\x16avro.schema"));
    // Two records in two bytes, between two markers.
    let marker = &content[content.len() - 16..];
    assert!(content.ends_with(&[marker, &[4, 4, 2, 3], marker].concat()));
}

#[test]
fn parquet_keeps_nulls_and_empty_lists_apart_at_each_depth() {
    let list_of = |items: Schema| Schema::new(Type::Array(Arc::new(items))).or_null();
    let lists = list_of(list_of(Schema::new(Type::Int32).or_null()));
    let map = Type::Map(Arc::new(Schema::new(Type::String)), Arc::new(lists));
    let row = |entries: &[(&str, Value)]| {
        let entry =
            |(key, value): &(&str, Value)| (Value::String((*key).to_owned()), value.clone());
        single_field(
            Schema::new(map.clone()),
            Value::Map(entries.iter().map(entry).collect()),
        )
    };
    let numbers = Value::Array(vec![Value::Int32(1), Value::Null, Value::Int32(2)]);
    let nested = Value::Array(vec![numbers, Value::Null, Value::Array(Vec::new())]);
    let rows = vec![row(&[("x", nested), ("y", Value::Null)]), row(&[])];

    let (extension, content) = only_object(PARQUET, rows);
    let reader = SerializedFileReader::new(content).unwrap();
    let read: Vec<String> = reader
        .get_row_iter(None)
        .unwrap()
        .map(|row| row.unwrap().to_string())
        .collect();
    assert_eq!(extension, ".snappy.parquet");
    assert_eq!(
        read,
        [
            r#"{a: {"x" -> [[1, null, 2], null, []], "y" -> null}}"#,
            "{a: {}}"
        ]
    );
}

#[test]
fn parquet_refuses_what_it_cannot_hold() {
    let two_digits = Schema::decimal(0).with_parameter("connect.decimal.precision", "2");
    let column = |number| Field::new(format!("c{number}"), Schema::new(Type::Int32));
    let wide = Schema::new(Type::Struct((0..5000).map(column).collect())).or_null();
    let many_nulls = Value::Array(vec![Value::Null; 100_000]);
    let values = [
        json("{}"),
        single_field(Schema::new(Type::Array(Arc::new(wide))), many_nulls),
        single_field(Schema::new(Type::Int32), Value::Null),
        single_field(Schema::new(Type::Int32), Value::Int64(1)),
        single_field(
            Schema::new(Type::Struct(Vec::new())),
            Value::Struct(Vec::new()),
        ),
        single_field(two_digits, Value::Bytes(vec![100].into())),
        single_field(Schema::decimal(-1), Value::Bytes(vec![1].into())),
    ];

    for value in values {
        let written = objects_of(PARQUET, [value.clone()]);
        assert!(matches!(written, Err(Error::Data(_))), "{value:?}");
    }
}
