//! Protobuf: compatibility rules, stored text, descriptors, imports, and records.

use super::*;
use crate::Format::Protobuf;

pub const FILES: [&str; 2] = [include_str!("order.proto"), include_str!("legacy.proto")];

fn file(body: &str) -> String {
    let (syntax, body) = body.strip_prefix("2:").map_or((3, body), |body| (2, body));
    format!("syntax = \"proto{syntax}\"; package p;\nmessage M {{ {body} }}")
}

#[test]
fn changes_get_confluents_verdicts() {
    assert_cases(include_str!("protobuf_cases.txt"), Policy::Strict, |body| {
        parse(Protobuf, &file(body))
    });

    assert_eq!(
        backward(
            &parse(Protobuf, "package a;"),
            &parse(Protobuf, "package b;")
        ),
        "PACKAGE_CHANGED"
    );
}

#[test]
fn stored_text_does_not_depend_on_layout_or_comments() {
    for text in FILES {
        let untidy = text
            .replace(";\n", "; // note\r\n")
            .replace("  ", "\t")
            .replace(" = ", "=");
        assert_eq!(parse(Protobuf, &untidy).text(), text);
    }
}

#[test]
fn a_descriptor_and_its_source_have_the_same_normalized_text() {
    for (text, option) in FILES
        .into_iter()
        .zip([r#"doc: "é \"} x""#, "(weight) = -1.5"])
    {
        let source = parse(Protobuf, text);
        let sent = parse(Protobuf, &source.formatted("serialized"));
        assert!(
            sent.text().contains(option) && sent.normalized().contains(option),
            "{}",
            sent.text()
        );
        assert_eq!(sent.normalized(), source.normalized());
        assert_eq!(
            parse(Protobuf, &source.normalized()).text(),
            source.normalized()
        );
        assert_eq!(verdict(&source, &sent, Level::Full, Policy::Strict), "ok");
    }

    assert_eq!(
        parse(
            Protobuf,
            &file("map<int32, M> b = 2; M a = 1; reserved 9, 8;")
        )
        .normalized(),
        "syntax = \"proto3\";\npackage p;\n\nmessage M {\n  reserved 8;\n  reserved 9;\n\n  \
         .p.M a = 1;\n  map<int32, .p.M> b = 2;\n}\n"
    );

    assert!(
        !parse(Protobuf, FILES[1])
            .formatted("ignore_extensions")
            .contains("weight")
    );
}

#[test]
fn options_that_are_not_declared_are_kept() {
    for option in [
        "(unknown.rule).max = 3",
        "(confluent.field_meta).tags = \"PII\"",
    ] {
        let schema = parse(Protobuf, &file(&format!("int32 a = 1 [{option}];")));
        assert!(
            schema.text().contains(option) && schema.normalized().contains(&option[..12]),
            "{schema:?}"
        );
    }
}

#[test]
fn built_in_imports_need_no_reference() {
    let mut text = file(
        ".google.type.DateTime a = 1; confluent.type.Decimal b = 2; google.protobuf.Api c = 3;",
    );
    for (directory, names) in [
        (
            "google/protobuf",
            "any api descriptor duration empty field_mask struct timestamp type wrappers",
        ),
        (
            "google/type",
            "calendar_period color date datetime dayofweek decimal expr fraction interval latlng",
        ),
        (
            "google/type",
            "localized_text money month phone_number postal_address quaternion timeofday",
        ),
        ("confluent", "meta type/decimal type/variant"),
    ] {
        text.extend(
            names
                .split(' ')
                .map(|name| format!("import \"{directory}/{name}.proto\";")),
        );
    }

    assert_eq!(parse(Protobuf, &text).name(), Some("p.M"));
}

#[test]
fn imported_messages_are_compared() {
    let text = r#"import "m.proto"; message Outer { optional p.M m = 1; }"#;
    let with = |imported: &str| parse_with(Protobuf, text, &[("m.proto", imported)]);
    let [old, new] = ["int32 a = 1;", "string a = 1;"].map(|body| with(&file(body)).unwrap());
    let found = &new.check(Level::Backward, Policy::Strict, &[(1, old)])[0];
    assert_eq!(found.path, "#/Outer/m/a");
    assert_eq!(
        found.problem,
        "field 1 is `string` for the reader but `int32` for the writer"
    );
    assert!(with(r#"import "m.proto";"#).unwrap_err().contains("cycle"));
    assert_refused(
        Protobuf,
        text,
        "the import `m.proto` is neither built in nor among the references",
    );
}

#[test]
fn an_import_that_serves_only_options_needs_no_reference() {
    let text = r#"syntax = "proto3"; import public "rules/rules.proto"; import "confluent/type/decimal.proto";
        message Letter {
          string sender = 1 [(rules.field).required = true];
          confluent.type.Decimal postage = 2 [(confluent.field_meta) = { doc: "in euros" }];
        }"#;
    let schema = parse(Protobuf, text);
    for stored in [schema.text(), &schema.normalized()] {
        assert!(
            stored.contains("rules/rules.proto") && stored.contains("(rules.field).required"),
            "{stored}"
        );
    }
    assert!(
        schema
            .decode(b"\0\n\x03Ann")
            .unwrap()
            .contains(r#""sender":"Ann""#)
    );

    // what clients build from has neither the import nor its option, but still has Confluent's
    let descriptor = parse(Protobuf, &schema.formatted("serialized"));
    assert!(!descriptor.text().contains("rules") && descriptor.text().contains("in euros"));

    // the same in a referenced file
    let outer = r#"import "letter.proto"; message Bag { repeated Letter letters = 1; }"#;
    assert_eq!(
        parse_with(Protobuf, outer, &[("letter.proto", text)])
            .unwrap()
            .name(),
        Some("Bag")
    );
}

#[test]
fn invalid_schemas_are_refused_with_their_place() {
    assert_refused(Protobuf, &file("int32 a = ;"), "line 2, column 23");
    assert_refused(Protobuf, &file("Nope a = 1;"), "line 2, column 13");
    assert_refused(Protobuf, &file("int32 a = 1; int32 b = 1;"), "already used");
    assert_refused(Protobuf, &file("option map_entry = true;"), "map entry");
    assert_refused(
        Protobuf,
        "edition = \"2023\";",
        "editions are not supported",
    );
}

#[test]
fn records_are_decoded_to_json() {
    let schema = parse(Protobuf, FILES[0]);
    let order = b"\0\x10\x07\x1a\x03\x0a\x01z\x1a\x03\x0a\x01a\x22\x02\x08\x3c\x30\0";
    assert_eq!(
        schema.decode(order).unwrap(),
        r#"{"order_id":7,"lines":{"a":{"counts":[]},"z":{"counts":[]}},"at":"1970-01-01T00:01:00Z","state":"NEW"}"#
    );
    assert_eq!(
        schema.decode(&[4, 0, 0, 8, 1]).unwrap(),
        r#"{"counts":[-1]}"#
    );

    assert!(
        schema
            .decode(&[2, 2])
            .unwrap_err()
            .to_string()
            .contains("name no message")
    );
}

#[test]
fn the_indexes_of_a_message_lead_back_to_it() {
    let messages: String = (0..70)
        .map(|index| format!("message M{index} {{}}\n"))
        .collect();
    let schema = parse(Protobuf, &format!("syntax = \"proto3\";\n{messages}"));

    let cases: [(Option<&str>, &[u8]); 4] = [
        (None, &[0]),
        (Some("M0"), &[0]),
        (Some("M1"), &[2, 2]),
        (Some("M69"), &[2, 0x8a, 1]),
    ];
    for (name, expected) in cases {
        let (message, indexes) = schema.find_message(name).unwrap();
        assert_eq!(indexes, expected);
        assert_eq!(message.full_name(), name.unwrap_or("M0"));
        assert_eq!(schema.message(&mut &indexes[..]), Ok(message));
    }
    assert_eq!(schema.find_message(Some("M70")), None);
}
