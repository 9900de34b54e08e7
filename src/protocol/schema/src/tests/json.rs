//! JSON Schema: compatibility rules, stored text, references, and validation of values.

use super::*;
use crate::Format::Json;

fn expand(text: &str) -> Schema {
    let shorthands = [
        ("STR", r#"{"type":"string"}"#),
        ("INT", r#"{"type":"integer"}"#),
        ("NUM", r#"{"type":"number"}"#),
        (
            "MODERN",
            r#""$schema":"https://json-schema.org/draft/2020-12/schema""#,
        ),
    ];

    parse(
        Json,
        &shorthands
            .iter()
            .fold(text.to_owned(), |text, (short, long)| {
                text.replace(short, long)
            }),
    )
}

#[test]
fn changes_get_confluents_verdicts() {
    assert_cases(include_str!("json_cases.txt"), Policy::Strict, expand);
}

#[test]
fn the_lenient_policy_allows_optional_properties_only() {
    let cases = r#"
{"properties":{}} | {"properties":{"a":STR}} | ok | ok
{"additionalProperties":false} | {"properties":{"a":STR}} | ok | ok
{"properties":{}} | {"properties":{"a":STR},"required":["a"]} | REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL | ok
{"properties":{"a":INT}} | {"properties":{"a":STR}} | TYPE_CHANGED | TYPE_CHANGED"#;
    assert_cases(cases, Policy::Lenient, expand);
}

#[test]
fn adding_a_property_to_an_open_object_is_explained() {
    let earlier = [(1, expand(r#"{"type":"object"}"#))];
    let found =
        &expand(r#"{"properties":{"a":STR}}"#).check(Level::Backward, Policy::Strict, &earlier)[0];
    assert_eq!(found.path, "#/properties/a");
    assert!(
        found.remedy.contains(r#""additionalProperties": false"#)
            && found.remedy.contains("LENIENT")
    );
}

#[test]
fn stored_text_keeps_order_and_digits() {
    let schema =
        expand(r#"{ "title": "\u00e9", "maximum": 1.10, "const": 123456789012345678901234 }"#);
    assert_eq!(
        schema.text(),
        r#"{"title":"é","maximum":1.10,"const":123456789012345678901234}"#
    );
    assert_eq!(
        schema.normalized(),
        r#"{"const":123456789012345678901234,"maximum":1.10,"title":"é"}"#
    );
}

#[test]
fn references_are_found_by_name_and_relative_to_ids() {
    for head in ["", r#""$id":"https://shop.example/v1/order.json","#] {
        let order = format!(r#"{{{head}"items":{{"$ref":"./parts/line.json#/definitions/n"}}}}"#);
        let line = (
            "parts/line.json",
            r#"{"definitions":{"n":{"$ref":"../amount.json"}}}"#,
        );
        let with = |amount| parse_with(Json, &order, &[("amount.json", amount), line]).unwrap();
        assert_eq!(
            backward(&with(r#"{"maximum":9}"#), &with(r#"{"maximum":8}"#)),
            "MAXIMUM_DECREASED"
        );
        assert_refused(
            Json,
            &order,
            "is not in the schema or in its references (at #/items)",
        );
    }
}

#[test]
fn invalid_schemas_are_refused_with_their_place() {
    assert_refused(
        Json,
        r#"{"properties":{"a":{"type":"int"}}}"#,
        "(at #/properties/a)",
    );
    assert_refused(Json, r#"{"required":true}"#, "`required` must be an array");
    assert_refused(Json, r#"{"pattern":"(a"}"#, "pattern `(a` is invalid");
    assert_refused(Json, r##"{"$ref":"#"}"##, "cycle");
    assert_refused(Json, "[]", "an object or a boolean");
}

#[test]
fn values_are_checked_against_each_keyword() {
    for (schema, valid, invalid) in [
        ("INT", "2.0", "2.5"),
        (
            r#"{"type":["string","null"],"maxLength":1}"#,
            r#""é""#,
            r#""ab""#,
        ),
        (
            r#"{"pattern":"^(?!tmp)\\w+\\Q(\\E$"}"#,
            r#""a(""#,
            r#""tmp(""#,
        ),
        (r#"{"pattern":"\\Qa.b\\E"}"#, r#""a.b""#, r#""axb""#),
        (
            r#"{"patternProperties":{"\\Qa.b\\E":INT}}"#,
            r#"{"axb":null}"#,
            r#"{"a.b":null}"#,
        ),
        (r#"{"pattern":"^\\p{L}{1,255}$"}"#, r#""é""#, r#""1""#),
        (
            r#"{"not":{"type":"string","pattern":"\\X"}}"#,
            "1",
            r#""a""#,
        ),
        (
            r#"{"not":{"pattern":"(?=x)(x+x+)+y"}}"#,
            r#""xx""#,
            r#""xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx""#,
        ),
        (r#"{"pattern":"^[\\d-]+$"}"#, r#""1-2""#, r#""٣""#),
        (r#"{"exclusiveMinimum":1}"#, r#""text""#, "1"),
        (r#"{"maximum":3,"exclusiveMaximum":true}"#, "2", "3"),
        (r#"{"multipleOf":0.01}"#, "19.99", "0.005"),
        (r#"{"enum":[{"a":1,"b":2}]}"#, r#"{"b":2,"a":1.0}"#, "{}"),
        (r#"{"oneOf":[INT,NUM]}"#, "1.5", "1"),
        (
            r#"{"if":INT,"then":{"const":1},"else":{"not":STR}}"#,
            "1",
            r#""a""#,
        ),
        (r#"{"required":["a"]}"#, r#"{"a":null}"#, "{}"),
        (
            r#"{"patternProperties":{"^n":INT},"additionalProperties":false}"#,
            r#"{"n":1}"#,
            r#"{"m":1}"#,
        ),
        (
            r#"{"dependencies":{"a":["b"]}}"#,
            r#"{"b":1}"#,
            r#"{"a":1}"#,
        ),
        (
            r#"{"propertyNames":{"maxLength":1}}"#,
            r#"{"b":1}"#,
            r#"{"ab":1}"#,
        ),
        (
            r#"{MODERN,"prefixItems":[STR],"items":INT}"#,
            r#"["a",1]"#,
            r#"["a","b"]"#,
        ),
        (r#"{"contains":INT}"#, "[null,1]", "[null]"),
        (r#"{"uniqueItems":true}"#, "[1,2]", "[1,1.0]"),
    ] {
        assert_eq!(expand(schema).check_json(valid), Ok(()), "{schema}");
        assert!(expand(schema).check_json(invalid).is_err(), "{schema}");
    }

    let error = |schema, value| expand(schema).check_json(value).unwrap_err().to_string();
    assert_eq!(
        error(r#"{"properties":{"a":{"items":STR}}}"#, r#"{"a":[1]}"#),
        "the schema expects a string (at #/a/0)"
    );
    assert!(error(r##"{"not":{"$ref":"#"}}"##, "1").contains("limit"));
}
