//! Replays the cases whose answers `qualify connect-golden --record` recorded from the Java classes.

use std::collections::BTreeMap;

use milena_client::registry::Schema;
use milena_connect_api::{Data, Error, Header, Origin, Record, Result};
use milena_connect_convert::{HeaderConverter, Role, Transforms, classes};
use serde_json::Value;

use crate::mock::{Mock, format_of};
use crate::{bytes, config, data, envelopes, host, text};

const CASES: &str = include_str!("../../../../../tests/data/golden/connect/cases.txt");
const CONFLUENT: &str = include_str!("../../../../../tests/data/golden/connect/confluent.txt");

fn envelope(data: &Data) -> Result<String> {
    envelopes().encode(data).map(text)
}

fn transform(class: &str, parts: &[&str]) -> Result<String> {
    let own = config(parts[1]);
    let mut all = config(&format!("transforms=t; transforms.t.type={class}"));
    for (key, value) in &own.0 {
        all.0.insert(format!("transforms.t.{key}"), value.clone());
        all.0.insert(format!("predicates.p.{key}"), value.clone());
    }

    if let Some(class) = own.get("predicate") {
        all.0.extend(
            config(&format!(
                "predicates=p; predicates.p.type={class}; transforms.t.predicate=p"
            ))
            .0,
        );
    }

    let place: Vec<_> = parts[2].split(' ').collect();
    let record = Record {
        partition: place[1].parse().ok(),
        timestamp: place[2].parse().ok(),
        headers: parts[5..]
            .chunks(2)
            .map(|pair| Header {
                name: pair[0].into(),
                value: data(pair[1]),
            })
            .collect(),
        ..Record::new(place[0], data(parts[3]), data(parts[4]))
    };

    let origin = place.get(3).map(|offset| Origin {
        topic: "t".into(),
        partition: 0,
        offset: offset.parse().unwrap(),
    });
    let Some(record) = Transforms::new(&all)?
        .apply(record, origin.as_ref())
        .map_err(|failure| failure.error)?
    else {
        return Ok("dropped".into());
    };

    let place = format!(
        "{} {} {}",
        record.topic,
        Value::from(record.partition),
        Value::from(record.timestamp)
    );
    let mut parts = vec![place, envelope(&record.key)?, envelope(&record.value)?];
    for header in record.headers.iter() {
        parts.extend([header.name.clone(), envelope(&header.value)?]);
    }

    Ok(parts.join(" | "))
}

async fn with_registry(class: &str, parts: &[&str]) -> Result<String> {
    let mock = Mock::start("").await;
    let mut converter = mock.converter(class, parts[1]);
    let mut read = match parts.get(3) {
        None => data(parts[2]),
        Some(payload) => {
            let start = mock.add("in-value", format_of(class), parts[2], &[]);
            converter
                .decode(
                    "in",
                    Some([&start, &*bytes(payload).unwrap()].concat().into()),
                )
                .await?
        }
    };
    let Some(written) = converter.encode("t", &read).await? else {
        return Ok("-".into());
    };

    if parts.len() == 3 {
        read = converter.decode("t", Some(written.clone())).await?;
    }

    let (subject, source) = mock
        .state
        .with_now(|state| state.schemas[usize::from(written[4])].clone());
    let schema = source.text.split_whitespace().collect::<Vec<_>>().join(" ");
    Ok([
        subject,
        schema,
        text(Some(written.slice(5..))),
        envelope(&read)?,
    ]
    .join(" | "))
}

fn answer(verb: &str, class: &str, parts: &[&str]) -> String {
    let converter = || HeaderConverter::new(class, &config(parts[1]));
    let result = match verb {
        "encode" => converter()
            .and_then(|mut converter| converter.encode(&data(parts[2])))
            .map(text),
        "decode" => {
            converter().and_then(|mut converter| envelope(&converter.decode(bytes(parts[2]))?))
        }
        "transform" => transform(class, parts),
        _ => host().block_on(with_registry(class, parts)),
    };

    match result {
        Ok(answer) => answer,
        Err(Error::Fatal(_)) => "invalid".into(),
        Err(_) => "error".into(),
    }
}

/// Written bytes must be equal. In data, the order of a map's keys is Java's hash order, and does
/// not count.
fn comparable(verb: &str, class: &str, answer: &str) -> Vec<Value> {
    let has_registry = matches!(verb, "register" | "foreign");
    let part = |(index, part): (usize, &str)| match index {
        1 if has_registry => Schema::parse(format_of(class), part, &[])
            .map_or(part.into(), |schema| schema.normalized())
            .into(),
        _ if verb == "encode" || (has_registry && index == 2) => part.into(),
        _ => serde_json::from_str(part).unwrap_or_else(|_| part.into()),
    };
    answer.split(" | ").enumerate().map(part).collect()
}

/// Replaces each `@name` by its definition.
fn expand(line: &str, definitions: &BTreeMap<String, String>) -> String {
    let mut parts = line.split('@');
    let mut expanded = parts.next().unwrap().to_owned();
    for part in parts {
        let rest = part.trim_start_matches(|next: char| next.is_alphanumeric() || next == '_');
        let name = &part[..part.len() - rest.len()];
        expanded.push_str(if name.is_empty() {
            "@"
        } else {
            &definitions[name]
        });
        expanded.push_str(rest);
    }

    expanded
}

/// Returns the number of cases.
fn replay(file: &str) -> usize {
    let mut definitions = BTreeMap::new();
    let mut lines = file
        .lines()
        .zip(1..)
        .filter(|(line, _)| !line.is_empty() && !line.starts_with('#'))
        .peekable();

    let mut count = 0;
    let mut failures = Vec::new();
    while let Some((line, number)) = lines.next() {
        let line = expand(line, &definitions);
        let [verb, class, rest] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("line {number}")
        };
        if verb == "define" {
            definitions.insert(class.to_owned(), rest.to_owned());
            continue;
        }

        let java = lines
            .next()
            .and_then(|(line, _)| line.strip_prefix("=> "))
            .expect("an answer");
        let own = lines
            .next_if(|(line, _)| line.starts_with("!> "))
            .map(|(line, _)| &line[3..]);
        assert_ne!(own, Some(java), "line {number} is no difference");

        let expected = own.unwrap_or(java);
        let rest = format!(" {rest}");
        let actual = answer(verb, class, &rest.split(" | ").collect::<Vec<_>>());
        if comparable(verb, class, &actual) != comparable(verb, class, expected) {
            failures.push(format!(
                "line {number}: {verb} {class}\nexpected {expected}\nactual   {actual}"
            ));
        }

        count += 1;
    }

    assert!(
        failures.is_empty(),
        "{} of {count} cases differ:\n{}",
        failures.len(),
        failures.join("\n")
    );
    count
}

#[test]
fn converters_and_transforms_answer_like_those_of_kafka_and_debezium() {
    assert!(replay(CASES) > 400);
}

#[test]
fn converters_with_a_registry_answer_like_those_of_confluent() {
    assert!(replay(CONFLUENT) > 60);
}

#[test]
fn quoted_text_is_plain_in_every_pattern() {
    let column = |name| format!(r#"{{"type":"string","field":"{name}"}}"#);
    let columns = ["id", "aggregatetype", "aggregateid", "payload"]
        .map(column)
        .join(",");
    let outbox_event = format!(
        r#"{{"type":"struct","name":"t.Envelope","fields":[{{"type":"struct","field":"after","fields":[{columns}]}},
        {{"type":"string","field":"op"}},{{"type":"int64","field":"ts_ms"}}]}} = {{"op":"c","ts_ms":1,
        "after":{{"id":"1","aggregatetype":"NAME","aggregateid":"1","payload":"x"}}}}"#
    );
    let key = r#"{"type":"struct","fields":[{"type":"int32","field":"id"}]} = {"id":1}"#;
    let key_field =
        r"topic.regex=.*; topic.replacement=t; key.field.regex=\Qa.b\E; key.field.replacement=hit";

    for (class, settings, value, sign_of_match) in [
        ("RegexRouter", r"regex=\Qa.b\E; replacement=hit", "-", "hit"),
        (
            "Filter",
            r"predicate=TopicNameMatches; pattern=\Qa.b\E",
            "-",
            "dropped",
        ),
        (
            "ByLogicalTableRouter",
            r"topic.regex=\Qa.b\E; topic.replacement=hit",
            "-",
            "hit",
        ),
        ("ByLogicalTableRouter", key_field, "-", "hit"),
        (
            "EventRouter",
            r"route.topic.regex=\Qa.b\E; route.topic.replacement=hit",
            &outbox_event,
            "hit",
        ),
    ] {
        let matches = |name: &str| {
            let parts = [
                "",
                settings,
                &format!("{name} null null"),
                key,
                &value.replace("NAME", name),
            ];
            transform(class, &parts).unwrap().contains(sign_of_match)
        };
        assert_eq!(["a.b", "axb"].map(matches), [true, false], "{settings}");
    }
}

#[test]
fn every_class_has_a_case() {
    for class in classes() {
        let name = class
            .name
            .rsplit('.')
            .next()
            .unwrap()
            .trim_end_matches("$Key");
        let mention = if class.role == Role::Predicate {
            format!("predicate={name}")
        } else {
            format!(" {name}")
        };
        assert!(
            CASES.contains(&mention) || CONFLUENT.contains(&mention),
            "{name}"
        );
    }
}
