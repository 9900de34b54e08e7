//! The types against what Debezium 3.7.1 made of the same values
//! (`tests/run-python -m proofs.connect.test_debezium`), and any text.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use milena_connect_api::{Schema, Type, Value};
use proptest::prelude::*;
use serde_json::{Value as Json, json};

use super::{Kind, Modes, TypeInfo, Types};
use crate::source::tests::settings;

fn variants() -> [(&'static str, Modes); 5] {
    let modes = |line: &str| settings(line).modes.clone();
    let strings = "decimal.handling.mode=string time.precision.mode=isostring \
        binary.handling.mode=hex interval.handling.mode=string hstore.handling.mode=map \
        include.unknown.datatypes=true";
    [
        ("plain", modes("")),
        ("strings", modes(strings)),
        (
            "doubles",
            modes(
                "decimal.handling.mode=double time.precision.mode=connect \
                 binary.handling.mode=base64",
            ),
        ),
        (
            "micros",
            modes(
                "time.precision.mode=microseconds binary.handling.mode=base64-url-safe \
                 money.fraction.digits=3",
            ),
        ),
        (
            "nanos",
            modes("time.precision.mode=nanoseconds include.unknown.datatypes=true"),
        ),
    ]
}

fn cases() -> Vec<Json> {
    include_str!("recorded.jsonl")
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

fn kind(case: &Json, modes: &Modes) -> Option<Kind> {
    let number = |json: &Json| json.as_i64().unwrap();
    let info = |row: &Json| TypeInfo {
        name: row[1].as_str().unwrap().to_owned(),
        base: (row[2] != 0).then(|| (number(&row[2]) as u32, number(&row[3]) as i32)),
        item: row[4].as_u64().map(|oid| oid as u32),
        labels: (row[1] == "mood").then(|| ["sad", "ok", "happy"].map(str::to_owned).into()),
    };

    let types = Types(
        case["types"]
            .as_array()
            .unwrap()
            .iter()
            .map(|row| (number(&row[0]) as u32, info(row)))
            .collect(),
    );

    types.kind(
        number(&case["types"][0][0]) as u32,
        number(&case["modifier"]) as i32,
        modes,
    )
}

/// As JsonConverter writes it.
fn to_json(schema: &Schema, value: &Value) -> Json {
    let float = |text: String| {
        serde_json::from_str(&text).unwrap_or_else(|_| json!(text.replace("inf", "Infinity")))
    };

    match (&schema.kind, value) {
        (_, Value::Null) => Json::Null,
        (Type::Boolean, Value::Boolean(flag)) => json!(flag),
        (Type::Int16, Value::Int16(number)) => json!(number),
        (Type::Int32, Value::Int32(number)) => json!(number),
        (Type::Int64, Value::Int64(number)) => json!(number),
        (Type::Float32, Value::Float32(number)) => float(format!("{number:?}")),
        (Type::Float64, Value::Float64(number)) => float(format!("{number:?}")),
        (Type::String, Value::String(text)) => json!(text),
        (Type::Bytes, Value::Bytes(bytes)) => json!(STANDARD.encode(bytes)),
        (Type::Array(items), Value::Array(values)) => {
            values.iter().map(|value| to_json(items, value)).collect()
        }
        (Type::Map(keys, values), Value::Map(pairs)) => pairs
            .iter()
            .map(|(key, value)| {
                (
                    to_json(keys, key).as_str().unwrap().to_owned(),
                    to_json(values, value),
                )
            })
            .collect(),
        (Type::Struct(fields), Value::Struct(values)) if fields.len() == values.len() => fields
            .iter()
            .zip(values)
            .map(|(field, value)| (&field.name, to_json(&field.schema, value)))
            .collect(),
        _ => panic!("{value:?} does not fit {schema:?}"),
    }
}

#[test]
fn each_type_gets_the_schema_and_values_that_debezium_gave_it() {
    assert!(cases().len() > 100);
    for case in cases() {
        for (variant, modes) in variants() {
            let found = kind(&case, &modes).map(|kind| {
                let schema = kind.schema(&modes);
                let value = |text: &Json| {
                    to_json(
                        &schema,
                        &kind
                            .value(text.as_str().unwrap(), &modes)
                            .unwrap_or_default(),
                    )
                };

                let parameters: Option<Json> = (!schema.parameters.is_empty())
                    .then(|| schema.parameters.iter().cloned().collect());
                assert_ne!(to_json(&schema, &kind.zero(&modes)), Json::Null, "{kind:?}");

                json!([
                    schema.name,
                    parameters,
                    case["texts"]
                        .as_array()
                        .unwrap()
                        .iter()
                        .map(value)
                        .collect::<Json>()
                ])
            });

            assert_eq!(
                &json!(found),
                case.get(variant).unwrap_or(&case["plain"]),
                "{} with {variant}",
                case["type"]
            );
        }
    }
}

#[test]
fn literals_become_defaults_and_functions_become_zeros() {
    let default = |kind: Kind, sql: &str| kind.default(sql, &settings("").modes);
    assert_eq!(
        default(Kind::Text(None), "'it''s'::text"),
        Some(Value::String("it's".to_owned()))
    );
    assert_eq!(
        default(Kind::Int32, "'-5'::integer"),
        Some(Value::Int32(-5))
    );
    assert_eq!(
        default(Kind::Int32, "nextval('t_id_seq'::regclass)"),
        Some(Value::Int32(0))
    );
    assert_eq!(
        default(Kind::Numeric(Some((10, 2))), "1.5"),
        Some(Value::Bytes(vec![0, 150].into()))
    );
    assert_eq!(
        default(Kind::Timestamp(super::Unit::Millis), "'1970-01-02'::date"),
        Some(Value::Int64(86_400_000))
    );
    assert_eq!(default(Kind::Int32, "(1 + 2)"), None);
    assert_eq!(default(Kind::Text(None), "NULL::character varying"), None);
}

#[test]
fn the_longest_and_the_infinite_intervals_keep_their_value() {
    let micros = |text: &str| Kind::Interval.value(text, &settings("").modes);
    assert_eq!(
        micros("2562047788:00:01"),
        Some(Value::Int64(9_223_372_036_801_000_000))
    );
    assert_eq!(micros("infinity"), Some(Value::Int64(i64::MAX)));
    assert_eq!(micros("-infinity"), Some(Value::Int64(i64::MIN)));
}

#[test]
fn money_is_read_in_any_locale() {
    let mut modes = settings("decimal.handling.mode=string").modes.clone();
    assert_eq!(
        Kind::Money.value("-1.234,50 €", &modes),
        Some(Value::String("-1234.50".to_owned()))
    );
    modes.server_money_places = 0;
    assert_eq!(
        Kind::Money.value("￥1,234", &modes),
        Some(Value::String("1234".to_owned()))
    );
}

#[test]
fn any_text_gives_a_value_of_the_schema_or_none() {
    let mut columns = Vec::new();
    for (_, modes) in variants() {
        columns.extend(cases().into_iter().filter_map(|case| {
            Some((
                kind(&case, &modes)?,
                modes.clone(),
                case["texts"][0].to_string(),
            ))
        }));
    }

    let noise = prop_oneof![
        "[-+0-9:. ]{0,40}",
        "9{1,45}",
        r#"[{}()\[\]",\\=>'x0-9 é]{0,12}"#,
        ".{0,8}"
    ];

    proptest!(ProptestConfig::with_cases(4000), |(column in 0..columns.len(), at in 0..40usize, cut in 0..40usize, noise in noise)| {
        let (mut kind, modes, valid) = columns[column].clone();
        let valid = valid.trim_matches('"').chars();
        let text: String = valid.clone().take(at).chain(noise.chars()).chain(valid.skip(at + cut)).collect();
        kind.widen(&text);
        for value in [kind.value(&text, &modes), kind.default(&text, &modes), kind.unavailable(&modes)].into_iter().flatten() {
            to_json(&kind.schema(&modes), &value);
        }
    });
}

proptest! {
    #[test]
    fn decimals_have_the_bytes_of_a_big_integer(digits in "-?[0-9]{1,45}", fraction in "[0-9]{3}") {
        let bytes = format!("{digits}{fraction}").parse::<num_bigint::BigInt>().unwrap().to_signed_bytes_be();
        let value = super::numeric(&format!("{digits}.{fraction}"), Some(3), super::Decimals::Precise);
        prop_assert_eq!(value, Some(Value::Bytes(bytes.into())));
    }
}
