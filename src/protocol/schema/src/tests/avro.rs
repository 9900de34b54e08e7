//! Avro: Java's verdicts, stored text, references, and records.

use super::*;
use crate::Format::Avro;
use crate::avro::{Input, Malformed, put_long};

/// The generated schemas that only Java refuses. Each refers to a type whose definition is not
/// complete yet.
const ACCEPTED: &str = include_str!("../../../../../tests/data/golden/avro/accepted.txt");

fn record(name: &str, fields: &str) -> String {
    format!(r#"{{"type":"record","name":"{name}","fields":[{fields}]}}"#)
}

#[test]
#[allow(
    clippy::disallowed_methods,
    reason = "`qualify avro` passes a file with more pairs"
)]
fn generated_pairs_get_the_verdicts_and_the_text_of_java() {
    let more = std::env::var("AVRO_PAIRS").map(|path| std::fs::read_to_string(path).unwrap());
    let mut pairs = 0;
    let mut wrong = Vec::new();
    for line in more
        .as_deref()
        .unwrap_or(include_str!(
            "../../../../../tests/data/golden/avro/pairs.tsv"
        ))
        .lines()
    {
        let columns: Vec<_> = line.split('\t').collect();
        let valid = |text| {
            Schema::parse(Avro, text, &[]).and_then(|schema| schema.validate().map(|()| schema))
        };
        if let ["invalid", text] = columns[..] {
            if !ACCEPTED.lines().any(|known| known == text) {
                wrong.extend(valid(text).map(|_| format!("accepted: {text}")));
            }
            continue;
        }

        let [old, new] = [columns[3], columns[4]].map(|text| valid(text).expect(text));
        for (level, java) in [Level::Backward, Level::Forward].into_iter().zip(&columns) {
            // Milena also says why a union's branch does not fit, so it may give more reasons.
            let ours = verdict(&old, &new, level, Policy::Strict);

            // Java calls a missing field without a default a mismatch if its type is an enum with a
            // default.
            let is_enum_field = |kind: &str| {
                kind == "TYPE_MISMATCH"
                    && ours.contains("MISSING_DEFAULT")
                    && line.contains(r#""A"],"default""#)
            };

            if !java
                .split(',')
                .all(|kind| ours.contains(kind) || is_enum_field(kind))
            {
                wrong.push(format!("{level} is {ours}: {line}"));
            }
        }

        let hash = new.text().encode_utf16().fold(0i32, |hash, unit| {
            hash.wrapping_mul(31).wrapping_add(unit.into())
        });
        if hash.to_string() != columns[2] {
            wrong.push(format!("stored as {}: {line}", new.text()));
        }

        pairs += 1;
    }

    wrong.sort_by_key(String::len);
    assert!(
        wrong.is_empty(),
        "{} differences:\n{}",
        wrong.len(),
        wrong[..wrong.len().min(12)].join("\n")
    );
    assert!(pairs >= 500);
}

#[test]
fn a_refusal_names_the_field_the_reader_and_the_remedy() {
    let order = |fields| {
        parse(
            Avro,
            &record(
                "Order",
                &format!(r#"{{"name":"buyer","type":{}}}"#, record("Buyer", fields)),
            ),
        )
    };
    let without = order("");
    let with = order(r#"{"name":"email","type":"string"}"#);
    assert_eq!(
        with.check(Level::Full, Policy::Strict, &[(3, without.clone())])[0].to_string(),
        "A reader with the new schema cannot read records of version 3: at #/buyer/email, the \
         reader's field `email` has no default and the writer does not write it. Give the field a \
         `default`, or list its old name in `aliases` if it was renamed."
    );

    let forward = without.check(Level::Full, Policy::Strict, &[(3, with)])[0].to_string();
    assert!(
        forward.starts_with("A reader with version 3") && forward.contains("Keep the field"),
        "{forward}"
    );
}

#[test]
fn stored_text_drops_layout_and_normalized_text_also_order() {
    assert_eq!(
        parse(Avro, "\u{feff}/* c */ {\r\n\"type\": \"string\" // d\r\n}").text(),
        r#""string""#
    );

    let schema = parse(
        Avro,
        r#"{"z":1,"size":4,"aliases":["Y","X"],"a":2,"name":"n.F","type":"fixed"}"#,
    );
    let head = r#"{"type":"fixed","name":"F","namespace":"n","size":4,"#;
    assert_eq!(
        schema.text(),
        format!(r#"{head}"z":1,"a":2,"aliases":["Y","X"]}}"#)
    );
    assert_eq!(
        schema.normalized(),
        format!(r#"{head}"a":2,"z":1,"aliases":["X","Y"]}}"#)
    );
}

#[test]
fn referenced_types_are_stored_by_name_and_compared_by_content() {
    let inner = |of| record("Inner", &format!(r#"{{"name":"n","type":"{of}"}}"#));
    let outer = record("Outer", r#"{"name":"inner","type":"Inner"}"#);
    let [narrow, wide] =
        ["int", "long"].map(|of| parse_with(Avro, &outer, &[("Inner", &inner(of))]).unwrap());
    let resolved = outer.replace(r#""Inner""#, &inner("int"));
    assert_eq!(
        (narrow.text(), &narrow.formatted("resolved")),
        (outer.as_str(), &resolved)
    );
    assert_eq!(
        [backward(&narrow, &wide), backward(&wide, &narrow)],
        ["ok", "TYPE_MISMATCH"]
    );
    assert_eq!(
        parse_with(Avro, &resolved, &[("Inner", &inner("int"))])
            .unwrap()
            .text(),
        outer
    );
    assert!(
        parse_with(Avro, &resolved, &[("Inner", &inner("long"))])
            .unwrap_err()
            .contains("differently")
    );
    assert_refused(
        Avro,
        &outer,
        "`Inner` is not defined in the schema or in its references (at Outer/inner)",
    );
}

#[test]
fn invalid_schemas_are_refused_with_their_place() {
    assert_refused(Avro, "{\n \"type\" 1}", "line 2, column 9");
    assert_refused(Avro, &record("int", ""), "reserved");
    assert_refused(
        Avro,
        &record("R", r#"{"name":"a-b","type":"int"}"#),
        "`a-b` is not a valid name",
    );
    assert_refused(
        Avro,
        &record("R", r#"{"name":"a"}"#),
        "`type` is missing (at R/a)",
    );
    assert_refused(
        Avro,
        &format!("[{0},{0}]", record("R", "")),
        "defined twice",
    );

    let stored_long_ago = parse(
        Avro,
        &record("R", r#"{"name":"a","type":"string","default":null}"#),
    );

    assert!(
        stored_long_ago
            .validate()
            .unwrap_err()
            .to_string()
            .ends_with("(at R/a)")
    );
}

#[test]
fn records_are_decoded_to_json() {
    let decode = |schema, bytes: &[u8]| {
        parse(Avro, schema)
            .decode(bytes)
            .unwrap_or_else(|error| error.to_string())
    };

    assert_eq!(
        decode(
            r#"{"type":"array","items":["null","long"]}"#,
            &[3, 6, 0, 2, 5, 2, 2, 0x80, 1, 0]
        ),
        "[null,-3,64]"
    );

    assert_eq!(
        decode(
            r#"{"type":"map","values":"float"}"#,
            b"\x02\x02\"\xcd\xcc\xcc\x3d\0"
        ),
        r#"{"\"":0.1}"#
    );

    let decimal =
        r#"{"type":"fixed","name":"D","size":2,"logicalType":"decimal","precision":4,"scale":2}"#;
    assert_eq!(
        [decode(decimal, &[0xfb, 0x2e]), decode(decimal, &[0, 5])],
        ["-12.34", "0.05"]
    );

    let small = r#"{"type":"bytes","logicalType":"decimal","precision":20,"scale":8}"#;
    assert_eq!(
        [
            decode(small, &[100]),
            decode(small, &[99]),
            decode(small, &[])
        ],
        ["0.00000100", "9.9E-7", "0"]
    );

    assert_eq!(decode(r#""bytes""#, b"a\xff"), "\"aÿ\"");
    assert_eq!(
        decode(r#""string""#, b"\x08ab"),
        "the record ends too early"
    );
    assert!(decode(r#""int""#, &[2, 2]).contains("remain"));

    assert!(
        decode(
            r#"{"type":"array","items":"null"}"#,
            &[0xfe, 0xff, 0xff, 0x7f]
        )
        .contains("limit")
    );

    assert!(decode(&record("R", r#"{"name":"r","type":"R"}"#), &[]).contains("deeper"));
}

#[test]
fn longs_have_the_bytes_of_the_specification() {
    let lowest = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1];
    let cases: [(i64, &[u8]); 6] = [
        (0, &[0]),
        (-1, &[1]),
        (1, &[2]),
        (-64, &[0x7f]),
        (64, &[0x80, 1]),
        (i64::MIN, &lowest),
    ];
    for (number, bytes) in cases {
        let mut written = Vec::new();
        put_long(number, &mut written);
        assert_eq!(written, bytes);
        assert_eq!(Input(bytes).long(), Ok(number));
    }

    assert_eq!(Input(&[0x80]).long(), Err(Malformed::Truncated));
    let overflowing = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2];
    assert_eq!(Input(&overflowing).long(), Err(Malformed::LongNumber));
    assert_eq!(Input(&[1, 1]).block(), Err(Malformed::Negative));
    assert_eq!(Input(&[0x80; 11]).long(), Err(Malformed::LongNumber));
}

#[cfg(feature = "avro-serde")]
#[test]
fn serde_values_are_read_with_a_newer_schema() {
    use serde::{Deserialize, Serialize};

    use crate::AvroCodec;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(rename = "Order")]
    struct Old {
        id: i32,
        note: Option<String>,
    }
    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(rename = "Order")]
    struct New {
        number: i64,
        unit: String,
    }
    let old = record(
        "Order",
        r#"{"name":"id","type":"int"},{"name":"note","type":["string","null"]}"#,
    );
    let new = record(
        "Order",
        r#"{"name":"number","aliases":["id"],"type":"long"},{"name":"unit","type":"string","default":"kg"}"#,
    );
    let [old, new] = [old, new].map(|text| AvroCodec::new(&parse(Avro, &text)).unwrap());
    let value = Old {
        id: 3,
        note: Some("x".into()),
    };
    let bytes = old.encode(&value).unwrap();
    assert_eq!(bytes, [6, 0, 2, b'x']);
    assert_eq!(old.decode(&bytes, None), Ok(value));
    assert_eq!(
        old.decode(&bytes, Some(&new)),
        Ok(New {
            number: 3,
            unit: "kg".into()
        })
    );
    assert!(old.encode(&"text").is_err());
}

#[test]
fn records_are_converted_to_the_readers_schema() {
    let convert = |writer: &str, bytes: &[u8], reader: &str| {
        let writer = parse(Avro, writer);
        let reader = parse(Avro, reader);
        let converted = writer
            .avro()
            .unwrap()
            .resolve(bytes, &reader.avro().unwrap());
        converted
            .and_then(|bytes| reader.decode(&bytes))
            .unwrap_or_else(|error| error.to_string())
    };

    assert_eq!(
        convert(r#""int""#, &[0x81, 1], r#"["double","int"]"#),
        "-65"
    );
    assert_eq!(
        convert(r#"["int","null"]"#, &[0, 5], r#"["null","float"]"#),
        "-3.0"
    );
    assert_eq!(
        convert(r#"["int","null"]"#, &[2], r#""int""#),
        "the reader's int cannot read the writer's null"
    );

    let map = |symbols| {
        format!(r#"{{"type":"map","values":{{"type":"enum","name":"E","symbols":{symbols}}}}}"#)
    };
    assert_eq!(
        convert(
            &map(r#"["A","B"]"#),
            b"\x04\x02a\0\x02b\x02\0",
            &map(r#"["B","X"],"default":"X""#)
        ),
        r#"{"a":"X","b":"B"}"#
    );

    let [a, b, c] = ["a", "b", "c"].map(|name| format!(r#"{{"name":"{name}","type":"int"}}"#));
    let inner = record(
        "I",
        r#"{"name":"m","type":{"type":"map","values":["null","bytes"]},"default":{"k":"ÿ"}}"#,
    );

    let added =
        format!(r#"{{"name":"d","type":{{"type":"array","items":{inner}}},"default":[{{}}]}}"#);
    assert_eq!(
        convert(
            &record("R", &format!("{a},{b},{c}")),
            &[2, 4, 6],
            &record("R", &format!("{c},{added},{a}"))
        ),
        r#"{"c":3,"d":[{"m":{"k":"ÿ"}}],"a":1}"#
    );

    assert!(convert(&record("R", &a), &[2], &record("R", &b)).contains("lacks the field `b`"));
}
