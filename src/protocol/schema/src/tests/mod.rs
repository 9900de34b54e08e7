//! Tests through the public API.

mod avro;
mod encode;
mod json;
mod limits;
mod protobuf;
mod round_trip;

use std::collections::BTreeSet;

use milena_text::json::{Json, Syntax};

use crate::{Dependency, Format, Level, Policy, Schema};

fn parse_with(format: Format, text: &str, dependencies: &[(&str, &str)]) -> Result<Schema, String> {
    let dependencies: Vec<_> = dependencies
        .iter()
        .map(|&(name, text)| Dependency {
            name: name.into(),
            text: text.into(),
        })
        .collect();
    Schema::parse(format, text, &dependencies).map_err(|error| error.to_string())
}

fn parse(format: Format, text: &str) -> Schema {
    parse_with(format, text, &[]).unwrap_or_else(|error| panic!("{error}: {text}"))
}

fn encode(schema: &Schema, text: &str, message: Option<&str>) -> Result<Vec<u8>, String> {
    let json = Json::parse(text, Syntax::Standard, crate::MAX_DEPTH).expect(text);
    schema
        .encode(&json, message)
        .map_err(|error| error.to_string())
}

#[track_caller]
fn assert_refused(format: Format, text: &str, expected: &str) {
    let error = parse_with(format, text, &[]).unwrap_err();
    assert!(
        error.contains(expected),
        "expected `{expected}` in: {error}"
    );
}

/// `ok`, or the kinds of incompatibility.
fn verdict(old: &Schema, new: &Schema, level: Level, policy: Policy) -> String {
    let kinds: BTreeSet<_> = new
        .check(level, policy, &[(1, old.clone())])
        .iter()
        .map(|found| found.kind)
        .collect();

    if kinds.is_empty() {
        "ok".into()
    } else {
        Vec::from_iter(kinds).join(",")
    }
}

fn backward(old: &Schema, new: &Schema) -> String {
    verdict(old, new, Level::Backward, Policy::Strict)
}

/// Checks lines of the form `old | new | backward verdict | forward verdict`.
fn assert_cases(cases: &str, policy: Policy, parse: impl Fn(&str) -> Schema) {
    let mut wrong = Vec::new();
    for line in cases
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let columns: Vec<_> = line.split(" | ").collect();
        let old = parse(columns[0]);
        let new = parse(columns[1]);
        let found =
            [Level::Backward, Level::Forward].map(|level| verdict(&old, &new, level, policy));
        if found != columns[2..] {
            wrong.push(format!("{line}\n  found {found:?}"));
        }
    }

    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn each_level_checks_its_versions_and_directions() {
    let conflicts = |types: [&str; 3]| {
        let [first, second, new] = types.map(|name| parse(Format::Avro, &format!("\"{name}\"")));
        let earlier = [(1, first), (2, second)];
        Level::ALL.map(|level| {
            new.check(level, Policy::Strict, &earlier)
                .first()
                .map_or(0, |found| found.version)
        })
    };
    assert_eq!(conflicts(["long", "int", "int"]), [0, 0, 1, 0, 0, 0, 1]);
    assert_eq!(conflicts(["int", "long", "long"]), [0, 0, 0, 0, 1, 0, 1]);
    assert_eq!(conflicts(["long", "long", "int"]), [0, 2, 2, 0, 0, 2, 2]);
    assert_eq!(conflicts(["int", "int", "long"]), [0, 0, 0, 2, 2, 2, 2]);
}

#[test]
fn a_change_of_format_is_incompatible() {
    let [avro, json] =
        [Format::Avro, Format::Json].map(|format| parse(format, r#"{"type":"string"}"#));
    assert_eq!(backward(&avro, &json), "SCHEMA_TYPE_CHANGED");
}

#[test]
fn a_guid_is_framed_and_printed() {
    let id = crate::SchemaId::Guid(0x0001_0203_0405_0607_0809_0a0b_0c0d_0e0f_u128.to_be_bytes());

    assert_eq!(id.to_string(), "00010203-0405-0607-0809-0a0b0c0d0e0f");
    assert_eq!(
        crate::SchemaId::split(&id.frame(b"data")),
        Some((id, &b"data"[..]))
    );
}
