//! The cores, driven by the conversations in `tests/`. After every step, the compacted topic must
//! give the same answer as the whole one.
//!
//! A line is `METHOD TARGET [BODY] => EXPECTED`. `EXPECTED` is `!CODE [part of the message]`, or
//! JSON whose objects list only the fields that matter. `TOPIC KEY [VALUE]` adds a record of
//! another registry, and `WROTE KEY [VALUE]` expects one. Text between backticks becomes a JSON
//! string.

use std::collections::BTreeSet;

use bytes::Bytes;
use milena_types::Timestamp;
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::call::{Call, Entry};
use crate::error::{Code, Result};
use crate::keys::Keys;
use crate::machine::Core;
use crate::schemas::Schemas;
use crate::service::error_body;

const SCHEMAS: &str = include_str!("../tests/schemas.txt");
const KEYS: &str = include_str!("../tests/keys.txt");
const NOW: Timestamp = Timestamp(7);

#[derive(Default)]
struct World<C> {
    core: C,
    log: Vec<Entry>,
}

impl<C: Core + Default> World<C> {
    fn send(&mut self, request: &str) -> Result<Value> {
        let (method, rest) = request.split_once(' ').unwrap_or_default();
        let (target, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let body = Bytes::from(body.to_owned());
        let entry = Entry {
            key: target.to_owned().into(),
            value: (!body.is_empty()).then(|| body.clone()),
        };

        match method {
            "WROTE" => return Ok(self.log.contains(&entry).into()),
            "TOPIC" => return Ok(self.append(entry).into()),
            _ => {}
        }

        let reply = self.reply_to(method, target, body)?;
        Ok(serde_json::from_slice(&reply.unwrap_or_default()).unwrap_or_default())
    }

    fn reply_to(&mut self, method: &str, target: &str, body: Bytes) -> Result<Option<Bytes>> {
        let decision = self.core.decide(&Call::new(
            method.parse().unwrap_or_default(),
            target,
            body,
            NOW,
        )?)?;

        for record in decision.records {
            assert!(
                self.append(record),
                "a record of {method} {target} is skipped"
            );
        }

        Ok(decision.reply)
    }

    fn append(&mut self, entry: Entry) -> bool {
        self.log.push(entry.clone());
        self.core.apply(&entry, NOW).is_ok()
    }

    fn compacted(&self) -> World<C> {
        let mut keys = BTreeSet::new();
        let kept: Vec<_> = self
            .log
            .iter()
            .rev()
            .filter(|entry| keys.insert(&entry.key) && entry.value.is_some())
            .collect();
        let mut core = C::default();
        kept.into_iter()
            .rev()
            .for_each(|entry| _ = core.apply(entry, NOW));
        World {
            core,
            log: self.log.clone(),
        }
    }

    fn send_to_both(&mut self, request: &str) -> Result<Value> {
        let after_restart = self.compacted().send(request);
        assert_eq!(self.send(request), after_restart, "{request}");
        after_restart
    }
}

fn steps(text: &str) -> impl Iterator<Item = (String, String)> {
    text.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| {
            let quote = |(index, part): (usize, &str)| {
                if index % 2 == 1 {
                    json!(part).to_string()
                } else {
                    part.into()
                }
            };
            let line: String = line.split('`').enumerate().map(quote).collect();
            let (request, expected) = line.split_once(" => ").unwrap_or((&line, "true"));
            (request.to_owned(), expected.to_owned())
        })
}

fn contains(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Object(_), Value::Object(fields)) => {
            fields.iter().all(|(name, one)| contains(&found[name], one))
        }
        (Value::Array(found), Value::Array(items)) => {
            found.len() == items.len()
                && found
                    .iter()
                    .zip(items)
                    .all(|(found, one)| contains(found, one))
        }
        _ => found == expected,
    }
}

/// Each paragraph begins with an empty topic.
fn play<C: Core + Default>(text: &str) {
    let mut wrong = Vec::new();
    for paragraph in text.split("\n\n") {
        let mut world = World::<C>::default();
        for (request, expected) in steps(paragraph) {
            let answer = world.send_to_both(&request);
            let (code, words) = expected.split_once(' ').unwrap_or((&expected, ""));
            let is_right = match &answer {
                Ok(found) => {
                    serde_json::from_str(&expected).is_ok_and(|expected| contains(found, &expected))
                }
                Err(error) => {
                    code == format!("!{}", error.code as u16) && error.message.contains(words)
                }
            };
            wrong.extend(
                (!is_right).then(|| format!("{request}\n  expected {expected}\n  got {answer:?}")),
            );
        }
    }

    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn conversations_about_schemas() {
    play::<Schemas>(SCHEMAS);
}

#[test]
fn conversations_about_keys() {
    play::<Keys>(KEYS);
}

/// Each request of the first paragraph with its whole answer. The conversations name only the
/// fields that matter.
fn transcript<C: Core + Default>(text: &str) -> String {
    let mut world = World::<C>::default();
    let mut transcript = String::new();
    for (request, _) in steps(text.split("\n\n").next().unwrap()) {
        let (method, rest) = request.split_once(' ').unwrap();
        if method == "WROTE" {
            continue;
        }

        let (target, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let (status, answer) = match world.reply_to(method, target, body.to_owned().into()) {
            Ok(Some(reply)) => (200, reply),
            Ok(None) => (204, Bytes::new()),
            Err(error) => (
                error.code.status(),
                error_body(error.code as u16, &error.message),
            ),
        };
        let answer = format!("{status} {}", String::from_utf8_lossy(&answer));
        transcript += &format!("{request}\n{}\n\n", answer.trim_end());
    }

    transcript
}

#[test]
fn whole_answers_about_schemas() {
    insta::assert_snapshot!(transcript::<Schemas>(SCHEMAS));
}

#[test]
fn whole_answers_about_keys() {
    insta::assert_snapshot!(transcript::<Keys>(KEYS));
}

#[test]
fn large_and_deep_input_is_refused() {
    let mut world = World::<Schemas>::default();
    for id in 1..=20_000 {
        let references =
            json!([{ "name": format!("n{id}"), "subject": "chain", "version": id + 1 }]);
        let value = json!({ "subject": "chain", "version": id, "id": id, "schema": "{}", "references": references });
        world
            .send(&format!(r#"TOPIC {{"keytype":"SCHEMA"}} {value}"#))
            .unwrap();
    }

    let mut refusal = |body: String| {
        world
            .send(&format!("POST /subjects/s/versions {body}"))
            .unwrap_err()
    };
    let chained = json!({ "schema": "{}", "references": [{ "name": "n", "subject": "chain", "version": 1 }] });
    assert!(
        refusal(chained.to_string())
            .message
            .contains("more than 1000 schemas")
    );
    assert_eq!(
        refusal(json!({ "schema": "x".repeat(2 << 20) }).to_string()).code,
        Code::TooLarge
    );
    assert_eq!(
        refusal(json!({ "schema": "[".repeat(500_000) }).to_string()).code,
        Code::InvalidSchema
    );
    assert_eq!(refusal(r#"{"a":"#.repeat(500_000)).code, Code::BadRequest);
    assert!(refusal("{\0}\0".to_owned()).message.contains("UTF-16"));
    assert!(world.send("PUT /config \u{feff}{}\r\n").is_ok());
}

fn any_request() -> impl Strategy<Value = String> {
    let all = steps(SCHEMAS)
        .chain(steps(KEYS))
        .map(|(request, _)| request);
    let requests: Vec<String> = all
        .filter(|request| !request.starts_with("TOPIC"))
        .collect();

    let damage = prop::option::weighted(
        0.3,
        (
            any::<prop::sample::Index>(),
            "[-:./%*é\"0-9]{0,2}|2147483647",
        ),
    );

    (prop::sample::select(requests), damage).prop_map(|(mut request, damage)| {
        if let Some((at, text)) = damage {
            let at = at.index(request.len());
            request.replace_range(at..=at, &text);
        }
        request
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn damaged_requests_in_any_order_survive_compaction(requests in prop::collection::vec(any_request(), 0..100)) {
        let mut schemas = World::<Schemas>::default();
        let mut keys = World::<Keys>::default();
        for request in &requests {
            let _ = (schemas.send_to_both(request), keys.send_to_both(request));
        }
        schemas.send_to_both("GET /schemas?subjectPrefix=:*:&deleted=true").unwrap();
    }
}

/// A user with every operation on the topic `own`, and none on other topics or the cluster.
fn as_owner(world: &mut World<Schemas>, request: &str) -> Result<Value> {
    let (method, rest) = request.split_once(' ').unwrap();
    let (target, body) = rest.split_once(' ').unwrap_or((rest, ""));
    let mut call = Call::new(method.parse().unwrap(), target, body.to_owned().into(), NOW)?;
    call.grants = milena_access::Grants::default();
    call.grants
        .learn(milena_types::TopicName::new("own").ok(), i32::MAX);

    let decision = world.core.decide_if_allowed(&call)?;
    decision
        .records
        .into_iter()
        .for_each(|record| assert!(world.append(record)));
    Ok(serde_json::from_slice(&decision.reply.unwrap_or_default()).unwrap_or_default())
}

#[test]
fn a_user_reaches_other_subjects_neither_by_id_nor_by_alias_or_reference() {
    let schema = |name: &str, field: &str, references: Value| {
        let text =
            json!({ "type": "record", "name": name, "fields": [{ "name": "f", "type": field }] });
        json!({ "schema": text.to_string(), "references": references })
    };
    let to_secret = json!([{ "name": "Secret", "subject": "secret-value", "version": 1 }]);
    let world = &mut World::<Schemas>::default();
    world
        .send(&format!(
            "POST /subjects/secret-value/versions {}",
            schema("Secret", "int", json!([]))
        ))
        .unwrap();

    as_owner(
        world,
        &format!(
            "POST /subjects/own-value/versions {}",
            schema("Own", "int", json!([]))
        ),
    )
    .unwrap();

    as_owner(
        world,
        r#"PUT /config/:.c:own-value {"alias":":.:secret-value"}"#,
    )
    .unwrap();

    let guid = world.send("GET /schemas/ids/1").unwrap()["guid"]
        .as_str()
        .unwrap()
        .to_owned();
    let referring = format!(
        "POST /subjects/own-key/versions {}",
        schema("Key", "Secret", to_secret)
    );

    for request in [
        "GET /subjects/secret-value/versions/1",
        "GET /schemas/ids/1?subject=own-value",
        &format!("GET /schemas/guids/{guid}"),
        "GET /contexts/c/subjects/own-value/versions/1",
        "DELETE /subjects/:.c:own-value",
        &referring,
        r#"PUT /config {"compatibility":"NONE"}"#,
        r#"PUT /config/:.__GLOBAL: {"compatibility":"NONE"}"#,
        r#"PUT /mode/own-value {"mode":"IMPORT"}"#,
    ] {
        assert_eq!(
            as_owner(world, request).unwrap_err().code,
            Code::Forbidden,
            "{request}"
        );
    }

    assert_eq!(
        as_owner(world, "GET /subjects").unwrap(),
        json!(["own-value"])
    );

    assert_eq!(
        as_owner(world, "GET /schemas")
            .unwrap()
            .as_array()
            .unwrap()
            .len(),
        1
    );

    assert_eq!(
        as_owner(world, "GET /schemas/ids/2/subjects").unwrap(),
        json!(["own-value"])
    );

    // once an administrator has made it part of the user's schema, that version can be read
    world.send(&referring).unwrap();
    as_owner(world, "GET /subjects/secret-value/versions/1").unwrap();
    as_owner(world, &referring).unwrap();
    assert_eq!(
        as_owner(world, "GET /subjects/secret-value/versions")
            .unwrap_err()
            .code,
        Code::Forbidden
    );
}
