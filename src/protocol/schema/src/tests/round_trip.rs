//! Decoding and then encoding gives the same bytes, for drawn schemas and records. The records are
//! drawn as bytes, so they owe nothing to the encoder. Names come from small sets, so that the
//! branches of unions look alike.

use std::collections::BTreeSet;

use milena_machine::{Choose, Rng, SplitMix64};
use milena_text::decimal::Decimal;
use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::prost_types::Any;
use prost_reflect::{FieldDescriptor, Kind as ProtobufKind, MessageDescriptor};
use serde_json::{Value, json};

use super::{encode, parse};
use crate::avro::{Avro, Kind, TypeId, put_bytes, put_long};
use crate::varint::put_signed;
use crate::{Form, Format, Schema};

const RECORDS_PER_SCHEMA: usize = 20;
const NAMES: [&str; 5] = ["a", "long", "map", "N1", "string"];
const TEXTS: [&str; 9] = [
    "",
    "a",
    "long",
    "map",
    "N1",
    "NaN",
    "19.90",
    "@bytes",
    "\"ü\0😀",
];

#[test]
fn avro_records_keep_their_bytes() {
    let mut printed = String::new();
    for seed in 0..300 {
        let mut draw = Draw::new(seed);
        let fields = json!([{"name": "f", "type": draw.avro_union(3)}]);
        let root = json!({"type": "record", "name": "Root", "fields": fields});
        let schema = parse(Format::Avro, &root.to_string());
        let avro = schema.avro().unwrap();

        for _ in 0..RECORDS_PER_SCHEMA {
            let mut record = Vec::new();
            draw.avro_value(&avro, avro.root(), &mut record);
            printed += &round_trip(seed, &schema, &record);
        }
    }
    assert_drawn(
        &printed,
        &[r#"{"N2":{"#, r#"{"double":"#, r#"{"@bytes":"/A=="}"#],
    );
}

#[test]
fn protobuf_records_keep_their_bytes() {
    let mut printed = String::new();
    for seed in 0..60 {
        let mut draw = Draw::new(seed);
        let schema = parse(Format::Protobuf, &draw.protobuf_file());

        for indexes in [&[0][..], &[2, 2], &[4, 2, 0]] {
            let message = schema.message(&mut &indexes[..]).unwrap();
            for _ in 0..RECORDS_PER_SCHEMA {
                let record = [indexes, &draw.message(&message, 3)].concat();
                printed += &round_trip(seed, &schema, &record);
            }
        }
    }
    assert_drawn(
        &printed,
        &[
            "x/Other",
            "x/A",
            "-0.0",
            "1970-01-01T",
            "18446744073709551615",
        ],
    );
}

#[test]
fn json_records_keep_their_bytes() {
    for seed in 0..500 {
        let (schema, record) = Draw::new(seed).json_schema_and_value(3);
        let schema = parse(Format::Json, &schema.to_string());
        round_trip(seed, &schema, record.as_bytes());
    }
}

/// Returns the JSON in between.
fn round_trip(seed: u64, schema: &Schema, record: &[u8]) -> String {
    let decoded = schema.decode_as(record, Form::Lossless).unwrap();
    let encoded = encode(schema, &decoded.json, decoded.message.as_deref());
    assert_eq!(
        encoded.as_deref(),
        Ok(record),
        "seed {seed}\n{}\n{}",
        schema.text(),
        decoded.json
    );
    decoded.json
}

fn assert_drawn(printed: &str, hard_cases: &[&str]) {
    for case in hard_cases {
        assert!(printed.contains(case), "no record has {case}");
    }
}

struct Draw {
    random: SplitMix64,
    named_types: usize,
}

impl Draw {
    fn new(seed: u64) -> Draw {
        Draw {
            random: SplitMix64::new(seed),
            named_types: 0,
        }
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.random.index(all.len())]
    }

    fn up_to_two(&mut self, all: &[&'static str]) -> BTreeSet<&'static str> {
        (0..self.random.below(3)).map(|_| self.pick(all)).collect()
    }

    fn long(&mut self) -> i64 {
        let any = self.random.next_u64() as i64;
        self.pick(&[0, 5, -1, (1 << 53) + 1, i64::MIN, i64::MAX, any])
    }

    /// JSON has only one NaN.
    fn double(&mut self) -> f64 {
        let any = f64::from_bits(self.random.next_u64()).min(f64::MAX);
        self.pick(&[0.0, -0.0, 5.0, 0.1, 1e300, f64::NAN, f64::NEG_INFINITY, any])
    }

    fn float(&mut self) -> f32 {
        let any = f32::from_bits(self.random.next_u32()).min(f32::MAX);
        self.pick(&[0.0, -0.0, 5.0, 0.1, f32::MAX, f32::NAN, any])
    }
}

/// Avro.
impl Draw {
    fn avro_union(&mut self, depth: u32) -> Value {
        let mut labels = BTreeSet::new();
        let mut branches = Vec::new();
        for _ in 0..=self.random.below(5) {
            let branch = self.avro_type(depth);
            if labels.insert(branch.get("name").unwrap_or(&branch["type"]).to_string()) {
                branches.push(branch);
            }
        }
        branches.into()
    }

    fn avro_type(&mut self, depth: u32) -> Value {
        self.named_types += 1;
        let name = format!("N{}", self.named_types);
        let decimal = |mut of: Value| {
            of["logicalType"] = json!("decimal");
            of["precision"] = json!(30);
            of["scale"] = json!(9);
            of
        };

        match self.random.below(if depth == 0 { 12 } else { 18 }) {
            0..6 => {
                json!({"type": self.pick(&["null", "boolean", "int", "long", "float", "double", "bytes", "string"])})
            }
            6 => json!({"type": "int", "logicalType": "date"}),
            7 => json!({"type": "long", "logicalType": "timestamp-micros"}),
            8 => decimal(json!({"type": "bytes"})),
            9 => decimal(json!({"type": "fixed", "name": name, "size": 16})),
            10 => json!({"type": "fixed", "name": name, "size": 1}),
            11 => json!({"type": "enum", "name": name, "symbols": ["NaN", self.pick(&NAMES)]}),
            12 => json!({"type": "array", "items": self.avro_union(depth - 1)}),
            13 | 14 => json!({"type": "map", "values": self.avro_union(depth - 1)}),
            _ => {
                let mut fields = Vec::new();
                for field in self.up_to_two(&NAMES) {
                    fields.push(match self.random.below(4) {
                        0 => {
                            json!({"name": field, "type": ["null", "long", name], "default": null})
                        }
                        _ => json!({"name": field, "type": self.avro_union(depth - 1)}),
                    });
                }
                json!({"type": "record", "name": name, "fields": fields})
            }
        }
    }

    fn avro_value(&mut self, avro: &Avro, id: TypeId, out: &mut Vec<u8>) {
        let is_decimal = avro[id].logical_type() == Some("decimal");
        match &avro[id].kind {
            Kind::Null | Kind::Undefined => {}
            Kind::Boolean => out.push(self.pick(&[0, 1])),
            Kind::Int => put_long((self.long() as i32).into(), out),
            Kind::Long => put_long(self.long(), out),
            Kind::Float => out.extend(self.float().to_le_bytes()),
            Kind::Double => out.extend(self.double().to_le_bytes()),
            Kind::Bytes if is_decimal => {
                put_bytes(&Decimal::from_i64(self.long()).to_be_bytes(), out)
            }
            Kind::Fixed(_) if is_decimal => out.extend(i128::from(self.long()).to_be_bytes()),
            Kind::Fixed(_) => out.push(self.pick(b"a\0\xfc")),
            Kind::String if self.random.below(10) == 0 => put_bytes(b"\xfc", out),
            Kind::String | Kind::Bytes => put_bytes(self.pick(&TEXTS).as_bytes(), out),
            Kind::Enum { .. } => put_long(self.pick(&[0, 1]), out),
            Kind::Union(branches) => {
                let index = self.random.index(branches.len());
                put_long(index as i64, out);
                self.avro_value(avro, branches[index], out);
            }
            kind @ (Kind::Array(inner) | Kind::Map(inner)) => {
                let keys = self.up_to_two(&TEXTS);
                if !keys.is_empty() {
                    put_long(keys.len() as i64, out);
                }
                for key in keys {
                    if matches!(kind, Kind::Map(_)) {
                        put_bytes(key.as_bytes(), out);
                    }
                    self.avro_value(avro, *inner, out);
                }
                out.push(0);
            }
            Kind::Record { fields, .. } => {
                for field in fields {
                    self.avro_value(avro, field.of, out);
                }
            }
        }
    }
}

/// Protobuf.
impl Draw {
    fn protobuf_file(&mut self) -> String {
        let (syntax, singular) = self.pick(&[("proto2", "optional"), ("proto3", "")]);
        let imports = [
            "any",
            "duration",
            "empty",
            "field_mask",
            "struct",
            "timestamp",
            "wrappers",
        ]
        .map(|name| format!("import \"google/protobuf/{name}.proto\";"))
        .concat();
        let [first, second, nested] = [(); 3].map(|()| self.protobuf_fields(singular));
        format!(
            "syntax = \"{syntax}\"; {imports} enum E {{ X = 0; Y = 5; }} message A {{ {first} }} \
             message B {{ {second} message C {{ {nested} }} }}"
        )
    }

    fn protobuf_fields(&mut self, singular: &str) -> String {
        const KEYS: [&str; 12] = [
            "bool", "string", "int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32",
            "fixed64", "sfixed32", "sfixed64",
        ];
        const OTHERS: [&str; 6] = ["float", "double", "bytes", "E", "A", "B.C"];
        const WELL_KNOWN: &str = "Any Duration Empty FieldMask Struct Value ListValue NullValue \
                                  Timestamp DoubleValue UInt64Value BytesValue";

        let mut text = String::new();
        for number in 1..=6 {
            let of = match self.random.below(3) {
                0 => self.pick(&KEYS).to_owned(),
                1 => self.pick(&OTHERS).to_owned(),
                _ => format!(
                    "google.protobuf.{}",
                    self.pick(&Vec::from_iter(WELL_KNOWN.split(' ')))
                ),
            };
            let field = format!("f_{number} = {number};");
            text += &match self.random.below(6) {
                0 => format!("map<{}, {of}> {field}", self.pick(&KEYS)),
                1 => format!("oneof o{number} {{ {of} {field} bool g{number} = 1{number}; }}"),
                _ => format!(
                    "{} {of} {field}",
                    self.pick(&[singular, "optional", "repeated"])
                ),
            };
        }
        text
    }

    /// As serialisers write it: in the order of the numbers, and without defaults.
    fn message(&mut self, of: &MessageDescriptor, depth: u32) -> Vec<u8> {
        if depth == 0 {
            return Vec::new();
        }
        if of.name() == "Any" {
            let name = self.pick(&["A", "Other", "google.protobuf.Value", "google.protobuf.Any"]);
            let value = match of.parent_pool().get_message_by_name(name) {
                Some(content) => self.message(&content, depth - 1),
                None => b"\xff".to_vec(),
            };
            return Any {
                type_url: format!("x/{name}"),
                value,
            }
            .encode_to_vec();
        }

        let mut out = Vec::new();
        let mut set_oneofs = BTreeSet::new();
        for field in of.fields() {
            let is_set = of.is_map_entry() || self.random.below(2) == 0;
            let oneof = field.containing_oneof();
            if is_set && oneof.is_none_or(|oneof| set_oneofs.insert(oneof.name().to_owned())) {
                self.field(&field, depth, &mut out);
            }
        }

        // A field that the schema lacks.
        if of.name() == "A" && self.random.below(4) == 0 {
            put_field(99, WireType::Varint, &[7], &mut out);
        }
        out
    }

    fn field(&mut self, field: &FieldDescriptor, depth: u32, out: &mut Vec<u8>) {
        let kind = field.kind();
        let depth = if field.is_map() { depth } else { depth - 1 };
        let count = if field.is_list() { 2 } else { 1 };
        let payloads = Vec::from_iter((0..count).map(|_| self.payload(&kind, depth)));
        if field.is_packed() {
            return put_field(
                field.number(),
                WireType::LengthDelimited,
                &payloads.concat(),
                out,
            );
        }

        let writes_defaults = field.supports_presence() || field.is_list() || field.is_map();
        for payload in payloads {
            if writes_defaults || payload.iter().any(|byte| *byte != 0) {
                put_field(field.number(), kind.wire_type(), &payload, out);
            }
        }
    }

    fn payload(&mut self, kind: &ProtobufKind, depth: u32) -> Vec<u8> {
        use ProtobufKind::*;

        let long = self.long();
        let mut out = Vec::new();
        match kind {
            Message(message) => return self.message(message, depth),
            String | Bytes => out.extend(self.pick(&TEXTS).bytes()),
            Bool => out.push(self.pick(&[0, 1])),
            Float => out.extend(self.float().to_le_bytes()),
            Double => out.extend(self.double().to_le_bytes()),
            Int32 | Enum(_) => encode_varint(long as i32 as u64, &mut out),
            Uint32 => encode_varint((long as u32).into(), &mut out),
            Int64 | Uint64 => encode_varint(long as u64, &mut out),
            Sint32 => put_signed((long as i32).into(), &mut out),
            Sint64 => put_signed(long, &mut out),
            Fixed32 | Sfixed32 => out.extend((long as i32).to_le_bytes()),
            Fixed64 | Sfixed64 => out.extend(long.to_le_bytes()),
        }
        out
    }
}

fn put_field(number: u32, wire_type: WireType, payload: &[u8], out: &mut Vec<u8>) {
    encode_key(number, wire_type, out);
    if wire_type == WireType::LengthDelimited {
        encode_varint(payload.len() as u64, out);
    }
    out.extend(payload);
}

/// JSON Schema.
impl Draw {
    fn json_schema_and_value(&mut self, depth: u32) -> (Value, String) {
        let of = |name| json!({"type": name});
        match self.random.below(if depth == 0 { 4 } else { 8 }) {
            0 => (of("null"), "null".to_owned()),
            1 => (of("integer"), self.long().to_string()),
            2 => (
                of("number"),
                format!("{}.{}0E-7", self.long(), self.random.next_u64()),
            ),
            3 => (of("string"), json!(self.pick(&TEXTS)).to_string()),
            4 => {
                let (items, item) = self.json_schema_and_value(depth - 1);
                (
                    json!({"type": "array", "items": items}),
                    format!("[{item},{item}]"),
                )
            }
            5 => {
                let (other, _) = self.json_schema_and_value(depth - 1);
                let (chosen, value) = self.json_schema_and_value(depth - 1);
                (json!({"anyOf": [other, chosen]}), value)
            }
            _ => {
                let mut schema = json!({"type": "object", "additionalProperties": false});
                let mut members = Vec::new();
                for name in self.up_to_two(&TEXTS).into_iter().rev() {
                    let (property, value) = self.json_schema_and_value(depth - 1);
                    schema["properties"][name] = property;
                    members.push(format!("{}:{value}", json!(name)));
                }
                (schema, format!("{{{}}}", members.join(",")))
            }
        }
    }
}
