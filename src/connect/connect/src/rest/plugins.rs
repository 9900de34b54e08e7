//! The requests under `/connector-plugins`: classes, their keys, and validation.

use milena_connect_api::{Config, Importance, Key, KeyType, Plugin, Problem};
use milena_connect_convert::{Role, Transforms, classes, find_class};
use milena_http::Target;
use serde_json::{Value as Json, json};

use super::connectors::{config_of, problems, with_warnings};
use super::{Answer, bad_request, not_found, ok, parse};
use crate::inner::Inner;
use crate::keys::common_keys;
use crate::plugins::kind;

pub(super) fn list(worker: &Inner, query: &Target) -> Json {
    let mut entries = Vec::new();
    for plugin in &worker.plugins.all {
        entries.push(class_entry(plugin.class, kind(plugin)));
    }

    let connectors_only = query.value("connectorsOnly").is_none() || query.flag("connectorsOnly");
    if !connectors_only {
        for class in classes() {
            entries.push(class_entry(&class.name, class.role.name()));
        }
    }

    Json::Array(entries)
}

fn class_entry(class: &str, kind: &str) -> Json {
    json!({ "class": class, "type": kind, "version": crate::VERSION })
}

pub(super) fn keys(worker: &Inner, class: &str) -> Answer {
    let roles = [
        Role::Converter,
        Role::HeaderConverter,
        Role::Transformation,
        Role::Predicate,
    ];
    let keys = if let Some(plugin) = worker.plugins.find(class) {
        plugin.keys.clone()
    } else if let Some(found) = roles.into_iter().find_map(|role| find_class(role, class)) {
        found.keys
    } else {
        return Err(not_found(format!("Unknown plugin {class}.")));
    };

    ok(keys
        .iter()
        .map(|key| definition(key.name, key, None))
        .collect())
}

fn definition(name: &str, key: &Key, group: Option<&str>) -> Json {
    let kind = match key.kind {
        KeyType::Boolean => "BOOLEAN",
        KeyType::String => "STRING",
        KeyType::Short => "SHORT",
        KeyType::Int => "INT",
        KeyType::Long => "LONG",
        KeyType::Double => "DOUBLE",
        KeyType::List => "LIST",
        KeyType::Class => "CLASS",
        KeyType::Password => "PASSWORD",
    };
    let importance = match key.importance {
        Importance::High => "HIGH",
        Importance::Medium => "MEDIUM",
        Importance::Low => "LOW",
    };

    json!({
        "name": name,
        "type": kind,
        "required": key.required,
        "default_value": key.default,
        "importance": importance,
        "documentation": key.doc,
        "group": group,
        "order_in_group": -1,
        "width": "NONE",
        "display_name": name,
        "dependents": [],
    })
}

pub(super) async fn validate(worker: &Inner, class: &str, body: &[u8]) -> Answer {
    let (config, nulls) = config_of(&parse(body)?)?;
    let plugin = worker.plugins.of(&config).map_err(bad_request)?;
    let included = config.get("connector.class").unwrap_or_default();

    let requested = worker.plugins.find(class);
    if requested.is_none_or(|requested| requested.class != plugin.class) {
        return Err(bad_request(format!(
            "Included connector type {included} does not match request type {class}"
        )));
    }

    let mut problems = problems(worker, &config, &nulls).await?;
    if problems.is_empty() {
        problems = crate::validate::try_out(worker, plugin, &config).await;
    }

    let error_count = problems.len();

    let mut groups = Vec::new();
    let mut entries = Vec::new();
    for FormKey { name, key, group } in form_keys(plugin, &config) {
        if let Some(group) = group
            && !groups.contains(&group)
        {
            groups.push(group);
        }

        let errors = problems
            .extract_if(.., |problem| problem.key == name)
            .collect();
        let value = value(&config, &name, Some(&key), errors);
        entries.push(json!({ "definition": definition(&name, &key, group), "value": value }));
    }

    // The remaining problems concern keys without a definition.
    for problem in problems {
        let value = value(&config, &problem.key.clone(), None, vec![problem]);
        entries.push(json!({ "definition": null, "value": value }));
    }

    let mut answer = json!({
        "name": included,
        "error_count": error_count,
        "groups": groups,
        "configs": entries,
    });

    // Kafka Connect has no such field, so it is left out if it is empty.
    if error_count == 0 {
        let cautions = crate::validate::cautions(worker, plugin, &config).await;
        if !cautions.is_empty() {
            answer["cautions"] = json!(cautions);
        }
    }
    with_warnings(worker, &config, ok(answer)).await
}

/// A key as the answer to a validation lists it.
struct FormKey {
    /// The name of the key, after the prefix of its transform or predicate.
    name: String,
    key: Key,
    group: Option<&'static str>,
}

/// The common keys, those of the transforms and predicates of `config`, and the plugin's own.
fn form_keys(plugin: &Plugin, config: &Config) -> Vec<FormKey> {
    let mut keys = Vec::new();
    for (group, key) in common_keys(plugin) {
        keys.push(FormKey {
            name: key.name.to_owned(),
            key: key.clone(),
            group: Some(*group),
        });
    }

    for (prefix, key) in Transforms::keys(config) {
        let group = if prefix.starts_with("predicates") {
            "Predicates"
        } else {
            "Transforms"
        };
        keys.push(FormKey {
            name: format!("{prefix}{}", key.name),
            key,
            group: Some(group),
        });
    }

    for key in &plugin.keys {
        keys.push(FormKey {
            name: key.name.to_owned(),
            key: key.clone(),
            group: None,
        });
    }

    keys
}

/// The entry `value` for one key. The value of a key without a definition may be a password, so it
/// is left out.
fn value(config: &Config, name: &str, key: Option<&Key>, problems: Vec<Problem>) -> Json {
    let mut shown = None;
    if let Some(key) = key {
        shown = config.get(name).or(key.default);
        if shown.is_some() && key.kind == KeyType::Password {
            shown = Some("[hidden]");
        }
    }

    let errors: Vec<String> = problems
        .into_iter()
        .map(|problem| problem.message)
        .collect();
    let choices = key.map_or(&[][..], |key| key.choices);
    json!({
        "name": name,
        "value": shown,
        "recommended_values": choices,
        "errors": errors,
        "visible": true,
    })
}
