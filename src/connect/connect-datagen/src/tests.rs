//! The generator's rules, and the task's offsets.

use std::collections::BTreeSet;

use milena_connect_api::{Config, Context, Json, Offsets, Value};
use milena_connect_convert::PlainJson;
use milena_host::{Host, HostOptions};
use milena_machine::SplitMix64;
use milena_text::pattern::Pattern;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

use crate::generator::Generator;
use crate::{quickstart, settings, source};

fn schema_with(of: &Json) -> String {
    json!({ "type": "record", "name": "r", "fields": [{ "name": "f", "type": of }] }).to_string()
}

/// The first values of a field of the type `of`.
fn values(of: &Json, count: u64) -> Result<Vec<Json>, String> {
    let generator = Generator::new(&schema_with(of), Some("f"))?;
    let mut random = SplitMix64::new(1);

    let mut values = Vec::new();
    for number in 0..count {
        let key = generator.record(number, &mut random)?.key;
        let mut text = Vec::new();
        PlainJson::default()
            .write(key.schema.as_ref(), &key.value, &mut text)
            .map_err(|error| error.to_string())?;
        values.push(serde_json::from_slice(&text).unwrap());
    }
    Ok(values)
}

fn annotated(of: &str, properties: Json) -> Json {
    json!({ "type": of, "arg.properties": properties })
}

/// The different values among many, as sorted JSON.
fn distinct(of: &Json) -> String {
    let all = values(of, 200).unwrap();
    let texts: BTreeSet<String> = all.iter().map(Json::to_string).collect();
    Vec::from_iter(texts).join(" ")
}

#[test]
fn an_iteration_counts_and_starts_again() {
    let counted = |of, iteration| {
        let of = annotated(of, json!({ "iteration": iteration }));
        Json::from(values(&of, 4).unwrap())
    };

    let rising = json!({ "start": 1, "restart": 4, "initial": 2 });
    assert_eq!(counted("int", rising), json!([2, 3, 1, 2]));
    let falling = json!({ "start": 5, "restart": -1, "step": -2 });
    assert_eq!(counted("long", falling), json!([5, 3, 1, 5]));
    let halves = json!({ "start": 0, "restart": 1.5, "step": 0.5 });
    assert_eq!(counted("double", halves), json!([0.0, 0.5, 1.0, 0.0]));
    let start = json!({ "start": 9 });
    assert_eq!(counted("string", start), json!(["9", "10", "11", "12"]));
    let start = json!({ "start": true });
    assert_eq!(counted("boolean", start), json!([true, false, true, false]));
}

#[test]
fn random_values_are_exactly_those_that_the_annotation_allows() {
    let range = json!({ "range": { "min": -1, "max": 2 } });
    assert_eq!(distinct(&annotated("int", range)), "-1 0 1");

    let regex = json!({ "regex": "(a|b)c?", "prefix": "<" });
    let texts = distinct(&annotated("string", regex));
    assert_eq!(texts, r#""<a" "<ac" "<b" "<bc""#);

    let nullable = json!(["null", annotated("long", json!({ "options": [7] }))]);
    assert_eq!(distinct(&nullable), "7 null");

    let decimal = json!({
        "type": "fixed", "name": "d", "size": 4, "logicalType": "decimal", "precision": 3,
        "scale": 1, "arg.properties": { "range": { "min": -0.1, "max": 0.2 } },
    });
    assert_eq!(distinct(&decimal), "-0.1 0.0 0.1");

    let map = json!({
        "type": "map", "values": annotated("boolean", json!({ "odds": 1 })),
        "arg.properties": { "length": 3, "keys": { "options": ["k"] } },
    });
    assert_eq!(distinct(&map), r#"{"k":true}"#);
}

#[test]
fn an_unusable_annotation_is_refused_with_its_reason() {
    let cases = [
        (annotated("string", json!({ "kind": "email" })), "`kind`"),
        (
            annotated("string", json!({ "regex": "(?=a)" })),
            "look-around",
        ),
        (
            annotated("int", json!({ "options": ["a"] })),
            "not a number",
        ),
        (
            annotated("int", json!({ "options": { "file": "a" } })),
            "a file",
        ),
        (
            annotated("int", json!({ "range": { "max": 1_i64 << 40 } })),
            "too wide",
        ),
        (
            long_array(long_array(json!("int"))),
            "a record would have over",
        ),
    ];

    for (of, words) in cases {
        let reason = values(&of, 1).unwrap_err();
        assert!(reason.contains(words), "{of}: {reason}");
    }
}

#[test]
fn a_regex_with_a_length_gives_texts_of_that_length() {
    let exact = json!({ "regex": "a*", "length": 12 });
    assert_eq!(distinct(&annotated("string", exact)), r#""aaaaaaaaaaaa""#);

    let range = json!({ "regex": "a{0,9}", "length": { "min": 2, "max": 4 } });
    assert_eq!(distinct(&annotated("string", range)), r#""aa" "aaa""#);

    let impossible = annotated("string", json!({ "regex": "a", "length": 2 }));
    assert!(
        values(&impossible, 1)
            .unwrap_err()
            .contains("gives no text")
    );
}

fn long_array(items: Json) -> Json {
    json!({ "type": "array", "items": items, "arg.properties": { "length": 60000 } })
}

#[test]
fn a_small_schema_cannot_ask_for_endless_work() {
    let empty_text = annotated("string", json!({ "regex": "(){60000}" }));
    let empty_keys = json!({
        "type": "map", "values": "int",
        "arg.properties": { "length": 60000, "keys": { "length": 0 } },
    });
    let long_symbol = json!({ "type": "enum", "name": "e", "symbols": ["a".repeat(1000)] });
    let long_defaults = json!({
        "type": "record", "name": "d",
        "fields": [{ "name": "f", "type": "string", "default": "a".repeat(10_000) }],
        "arg.properties": { "options": vec![json!({}); 1000] },
    });

    let cases = [
        (long_array(empty_text), "too many steps"),
        (long_array(empty_keys), "a record would have over"),
        (long_array(long_symbol), "a record would have over"),
        (long_defaults, "the options are too large"),
    ];
    for (of, words) in cases {
        let reason = values(&of, 1).unwrap_err();
        assert!(reason.contains(words), "{words}: {reason}");
    }
}

#[test]
fn values_without_bytes_count_for_the_size_of_a_batch() {
    let empty = json!({ "type": "record", "name": "empty", "fields": [] });
    let generator = Generator::new(&schema_with(&long_array(empty)), None).unwrap();

    let generated = generator.record(0, &mut SplitMix64::new(1)).unwrap();
    assert!(generated.cost > 60000 * size_of::<Value>());
}

#[test]
fn each_quickstart_is_valid_and_an_unknown_one_lists_them() {
    let problems = |name| settings::problems(&Config::from_iter([("quickstart", name)]));

    for name in quickstart::NAMES {
        assert_eq!(problems(*name), [], "{name}");
    }
    assert!(problems("shoes")[0].message.contains("orders, pageviews"));
}

#[test]
fn a_task_continues_from_its_offset_with_the_same_records_and_stops_at_iterations() {
    // The host makes every panic end the process, which would hide the results of other tests.
    let hook = std::panic::take_hook();
    let host = Host::new(HostOptions::default()).unwrap();
    std::panic::set_hook(hook);

    let pairs = [
        ("kafka.topic", "t"),
        ("quickstart", "orders"),
        ("max.interval", "0"),
        ("iterations", "700"),
    ];
    let open = |offsets: Offsets| {
        source::open(Context {
            runtime: host.runtime(),
            connector: "c".to_owned(),
            task: 1,
            tasks: 2,
            config: Config::from_iter(pairs),
            offsets,
        })
    };

    let (rest, again) = host.block_on(async {
        let mut task = open(Vec::new()).await.unwrap();
        let first = task.poll().await.unwrap();
        let mut next_task = open(first.offsets).await.unwrap();
        (task.poll().await.unwrap(), next_task.poll().await.unwrap())
    });

    let keys = rest.records.iter().map(|record| record.key.value.clone());
    assert!(keys.eq((500..700).map(Value::Int32)));
    let values = rest.records.iter().map(|record| &record.value);
    assert!(values.eq(again.records.iter().map(|record| &record.value)));
}

fn any_annotation() -> impl Strategy<Value = Json> {
    let number = prop_oneof![
        any::<i64>().prop_map(Json::from),
        any::<f64>().prop_map(Json::from),
        (-3..4).prop_map(Json::from),
    ];
    let bounds = ["min", "max", "start", "restart", "step", "initial"];
    let members = prop::collection::vec((prop::sample::select(bounds.to_vec()), number), 0..3);
    let name = prop::sample::select(vec!["range", "iteration", "length"]);
    (name, members).prop_map(|(name, members)| json!({ name: Json::from_iter(members) }))
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_numbers_in_an_annotation_give_values_or_a_reason(
        of in prop::sample::select(vec!["int", "long", "float", "double", "string", "bytes"]),
        properties in any_annotation(),
    ) {
        match values(&annotated(of, properties), 3) {
            Ok(values) => prop_assert!(!values.contains(&Json::Null)),
            Err(reason) => prop_assert!(!reason.contains("do not fit"), "{reason}"),
        }
    }

    #[test]
    fn a_text_matches_its_regex(regex in r"([a.]|\[\^b\]|\\d|\(x\|yz\))([*+?]|\{2,3\})?[cd]") {
        let pattern = Pattern::new(&regex).unwrap();
        for text in values(&annotated("string", json!({ "regex": regex })), 5).unwrap() {
            prop_assert!(pattern.matches(text.as_str().unwrap()).unwrap());
        }
    }
}
