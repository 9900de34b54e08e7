//! The routes under `/rules`: reads a rule from the fields of a request, and shows rules as JSON.

use milena_types::ErrorCode;
use milena_wire::{ApiKey, ApiListener};
use serde_json::{Value, json};

use super::failure;
use super::rules::{Effect, Entry, RULES_MAX, Rule};
use super::traffic::APIS_WITH_TOPICS;
use crate::{BadRequest, Fields, Served};

const EFFECTS: [&str; 4] = ["fail", "drop-request", "drop-reply", "delay"];

/// `POST /rules`.
pub(super) fn post(served: &Served, fields: Fields) -> Result<Value, BadRequest> {
    let entry = add(served, rule_of(fields)?)?;
    Ok(to_json(&entry))
}

/// Puts a rule in force.
pub(super) fn add(served: &Served, rule: Rule) -> Result<Entry, BadRequest> {
    let Some(entry) = served.aim.lock().rules.add(rule).cloned() else {
        return Err(BadRequest::new(format!(
            "{RULES_MAX} rules are in force, which is the limit; DELETE /rules removes them"
        )));
    };

    served.note(entry.to_string());
    Ok(entry)
}

/// `GET /rules`.
pub(super) fn list(served: &Served) -> Value {
    let state = served.aim.lock();
    let rules: Vec<Value> = state.rules.entries().iter().map(to_json).collect();
    json!({ "rules": rules })
}

/// `DELETE /rules`. It answers with the rules as they were.
pub(super) fn clear(served: &Served) -> Value {
    let removed = list(served);
    remove_all(served);
    served.note("all rules are removed");
    removed
}

pub(super) fn remove_all(served: &Served) {
    for rule in without_hits(served) {
        served.missed(rule);
    }
    served.aim.lock().rules.clear();
}

/// The rules that have hit nothing so far.
pub(super) fn without_hits(served: &Served) -> Vec<String> {
    let state = served.aim.lock();
    let unused = state.rules.entries().iter().filter(|entry| entry.hits == 0);
    unused.map(Entry::to_string).collect()
}

/// `DELETE /rules/ID`. It answers with the rule as it was.
pub(super) fn remove(served: &Served, id: &str) -> Result<Value, BadRequest> {
    let entries = served.aim.lock().rules.entries().to_vec();
    let Some(entry) = entries.iter().find(|entry| entry.id.to_string() == id) else {
        let ids = entries.iter().map(|entry| entry.id);
        return Err(BadRequest::unknown("rule", id, ids));
    };

    if entry.hits == 0 {
        served.missed(entry.to_string());
    }
    served.aim.lock().rules.remove(entry.id);
    served.note(format!("rule {id} is removed"));
    Ok(to_json(entry))
}

fn to_json(entry: &Entry) -> Value {
    json!({ "id": entry.id, "rule": entry.rule.to_string(), "hits": entry.hits })
}

fn rule_of(mut fields: Fields) -> Result<Rule, BadRequest> {
    let mut known = vec![
        "effect", "api", "client", "topic", "group", "percent", "times",
    ];
    let mut apis = ApiKey::ALL.to_vec();
    apis.retain(|api| api.is_served_by(ApiListener::Broker));

    let effect = match fields.require("effect")?.as_str() {
        "fail" => {
            known.push("error");
            apis = failure::APIS.to_vec();
            Effect::Fail(error_named(&fields.require("error")?)?)
        }
        "drop-request" => Effect::DropRequest,
        "drop-reply" => Effect::DropReply,
        "delay" => {
            known.push("by");
            let missing = || BadRequest::new("a delay needs `by`, such as 2s");
            Effect::Delay(fields.span("by")?.ok_or_else(missing)?)
        }
        other => return Err(BadRequest::unknown("effect", other, EFFECTS)),
    };

    let name = fields.require("api")?;
    let Some(api) = apis.iter().find(|api| api.name() == name).copied() else {
        return Err(BadRequest::unknown("API for this effect", &name, apis));
    };

    let topic = fields.take("topic");
    if topic.is_some() && !APIS_WITH_TOPICS.contains(&api) {
        return Err(BadRequest::unknown(
            "API for a topic",
            &name,
            APIS_WITH_TOPICS,
        ));
    }

    let percent = fields.number("percent")?;
    if percent.is_some_and(|percent| !(1..=100).contains(&percent)) {
        return Err(BadRequest::new("`percent` must be from 1 to 100"));
    }
    let times = fields.take("times");

    let rule = Rule {
        effect,
        api: Some(api),
        client: fields.take("client"),
        topic,
        group: fields.take("group"),
        percent: percent.unwrap_or(100),
        times: times_of(times.as_deref().or(percent.and(Some("always"))))?,
    };
    fields.end(&known)?;
    Ok(rule)
}

/// The error with this name or number.
fn error_named(word: &str) -> Result<ErrorCode, BadRequest> {
    let codes = (-1..=i16::MAX).map_while(ErrorCode::from_wire);
    let errors: Vec<ErrorCode> = codes.filter(|code| code.is_error()).collect();

    let is_meant = |error: &&ErrorCode| error.name() == word || word.parse() == Ok(error.code());
    match errors.iter().find(is_meant) {
        Some(error) => Ok(*error),
        None => Err(BadRequest::unknown("error", word, errors)),
    }
}

fn times_of(word: Option<&str>) -> Result<Option<u64>, BadRequest> {
    match word {
        None => Ok(Some(1)),
        Some("always") => Ok(None),
        Some(word) => match word.parse() {
            Ok(times) if times > 0 => Ok(Some(times)),
            _ => Err(BadRequest::new(format!(
                "`times` is a number from 1 on, or `always`, but not `{word}`"
            ))),
        },
    }
}
