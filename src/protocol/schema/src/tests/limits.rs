//! Large, deep and damaged input. Test threads have the same 2 MiB of stack as the registry's.

use base64::prelude::{BASE64_STANDARD, Engine};
use proptest::prelude::*;
use proptest::sample::Index;
use prost_reflect::prost::Message;

use super::*;
use crate::Format::{Avro, Json, Protobuf};
use crate::{MAX_DEPTH, MAX_TEXT_BYTES};

fn nest(open: &str, core: &str, close: &str, depth: usize) -> String {
    open.repeat(depth) + core + &close.repeat(depth)
}

fn list(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(",")
}

#[test]
fn nesting_works_up_to_the_limit_and_is_refused_beyond() {
    for (format, kind) in [(Avro, "TYPE_MISMATCH"), (Json, "TYPE_CHANGED")] {
        let text = |of, depth| {
            nest(
                r#"{"type":"array","items":"#,
                &format!(r#"{{"type":"{of}"}}"#),
                "}",
                depth,
            )
        };
        let [old, new] = ["string", "null"].map(|of| parse(format, &text(of, MAX_DEPTH - 1)));
        assert_eq!(backward(&old, &new), kind);
        assert_refused(format, &text("null", MAX_DEPTH), "deeper than the limit");
        assert_refused(
            format,
            &"[".repeat(MAX_TEXT_BYTES + 1),
            "the limit is 1048576",
        );
    }

    for open in [
        "message M {",
        "optional group G = 1 {",
        "oneof o { group G = 1 {",
        "extend M { optional group G = 1 {",
    ] {
        assert_refused(
            Protobuf,
            &format!("message M {{ {}", open.repeat(20_000)),
            "limit",
        );
    }

    assert_refused(
        Protobuf,
        &format!("option (a) = {{ {} }};", nest("a <", "", ">", 50_000)),
        "limit",
    );
    assert_refused(
        Protobuf,
        &format!("option (a){} = 1;", ".a".repeat(50_000)),
        "limit",
    );
}

#[test]
fn long_chains_of_references_do_not_overflow_the_stack() {
    let links = list(10_000, |n| {
        format!(r##""{n}":{{"items":{{"$ref":"#/$defs/{}"}}}}"##, n + 1)
    });
    let chain = |end| {
        parse(
            Json,
            &format!(r##"{{"$ref":"#/$defs/0","$defs":{{{links},"10000":{end}}}}}"##),
        )
    };
    assert_eq!(backward(&chain(true), &chain(false)), "TYPE_CHANGED");

    let link = |n| {
        format!(
            r#"{{"type":"record","name":"R{n}","fields":[{{"name":"a","type":"R{}"}}]}}"#,
            (n + 1) % 5000
        )
    };
    assert_refused(
        Avro,
        &format!("[{}]", list(5000, link)),
        "deeper than the limit",
    );

    let import = |n| Dependency {
        name: format!("{n}"),
        text: format!("import \"{}\";", n + 1),
    };
    let error = Schema::parse(
        Protobuf,
        "import \"0\";",
        &Vec::from_iter((0..1000).map(import)),
    )
    .unwrap_err();
    assert!(
        error.to_string().contains("deeper than the limit"),
        "{error}"
    );
}

#[test]
fn wide_schemas_are_compared_or_refused_as_too_complex() {
    let fields = |of| list(20_000, |n| format!(r#"{{"name":"f{n}","type":"{of}"}}"#));
    let [old, new] = ["int", "long"].map(|of| {
        parse(
            Avro,
            &format!(
                r#"{{"type":"record","name":"R","fields":[{}]}}"#,
                fields(of)
            ),
        )
    });
    assert_eq!(backward(&old, &new), "ok");
    assert_eq!(
        new.check(Level::Full, Policy::Strict, &[(1, old)]).len(),
        50
    );

    for (keyword, expected) in [("const", "ok"), ("maximum", "TOO_COMPLEX")] {
        let wide = parse(
            Json,
            &format!(
                r#"{{"oneOf":[{}]}}"#,
                list(1000, |n| format!(r#"{{"{keyword}":{n}}}"#))
            ),
        );
        assert_eq!(backward(&wide, &wide), expected);
    }
}

#[test]
fn a_record_of_nested_any_values_is_refused() {
    let wrap = |value, _| {
        prost_reflect::prost_types::Any {
            type_url: "type.googleapis.com/google.protobuf.Any".into(),
            value,
        }
        .encode_to_vec()
    };

    let mut record = vec![0];
    prost_reflect::prost::encoding::bytes::encode(
        1,
        &(0..3000).fold(Vec::new(), wrap),
        &mut record,
    );

    let schema = parse(
        Protobuf,
        r#"import "google/protobuf/any.proto"; message M { optional google.protobuf.Any a = 1; }"#,
    );

    assert!(
        schema
            .decode(&record)
            .unwrap_err()
            .to_string()
            .contains("deeper than the limit")
    );
}

const AVRO: &str = r#"{"type":"record","name":"n.R","aliases":["Q"],"fields":[{"name":"a","type":["null","R"],"default":null},
    {"name":"b","type":{"type":"map","values":{"type":"enum","name":"E","symbols":["X","Y"],"default":"X"}}},
    {"name":"c","type":{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":3},"x":1.5e3}]}"#;
const JSON: &str = r##"{"$id":"a/b.json","type":["object","null"],"properties":{"a":{"$ref":"#/$defs/%61"},"b":{"enum":[1.5,"é"]}},
    "patternProperties":{"^c+":{"not":{"multipleOf":0.5}}},"$defs":{"a":{"oneOf":[{"items":[{"$ref":"../a/b.json"}]},true]}}}"##;

proptest! {
    #[test]
    fn damaged_input_is_refused_or_stored_in_a_form_that_reads_back(
        sample in 0..6usize,
        edits in prop::collection::vec((any::<Index>(), 0..4usize, any::<Index>(), 0..4usize), 1..3),
        record in prop::collection::vec(prop_oneof![0..12u8, any::<u8>()], 0..24),
    ) {
        let format = Format::ALL[sample.min(2)];
        let text = if sample < 2 { [AVRO, JSON][sample] } else { protobuf::FILES[sample % 2] };
        let original = parse(format, text);
        let binary = sample >= 4;
        let mut bytes = if binary { BASE64_STANDARD.decode(original.formatted("serialized"))? } else { text.into() };
        for (to, removed, from, inserted) in edits {
            let to = to.index(bytes.len() - 4);
            let from = from.index(bytes.len() - 4);
            let piece = bytes[from..][..if binary { removed } else { inserted }].to_vec();
            bytes.splice(to..to + removed, piece);
        }
        let text = if binary { BASE64_STANDARD.encode(bytes) } else { String::from_utf8_lossy(&bytes).into() };
        let schema = Schema::parse(format, &text, &[]).unwrap_or(original.clone());
        let stored = parse(format, schema.text());
        prop_assert_eq!(stored.text(), schema.text());
        prop_assert_eq!(backward(&stored, &parse(format, &schema.normalized())), "ok");
        _ = (schema.validate(), backward(&original, &schema));
        if let Some((writer, reader)) = original.avro().zip(schema.avro()) {
            _ = writer.resolve(&record, &reader);
        }
        if let Ok(json) = schema.decode(&record) {
            serde_json::from_str::<serde::de::IgnoredAny>(&json)?;
        }
    }
}
