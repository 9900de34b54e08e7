//! The requests under `/connector-plugins`: classes, their keys, and validation.

use milena_connect_api::{Config, Key, KeyType, Problem};
use milena_connect_convert::{Role, Transforms, classes, find_class};
use milena_http::Target;
use serde_json::{Value as Json, json};

use super::connectors::{config_of, problems, with_warnings};
use super::{Answer, bad_request, not_found, ok, parse};
use crate::inner::Inner;
use crate::keys::common_keys;
use crate::plugins::kind;

pub(super) fn list(worker: &Inner, query: &Target) -> Json {
    let entry = |class: &str, kind: &str| json!({ "class": class, "type": kind, "version": crate::VERSION });
    let connectors = worker
        .plugins
        .all
        .iter()
        .map(|plugin| entry(plugin.class, kind(plugin)));
    let has_others = query.value("connectorsOnly").is_some() && !query.flag("connectorsOnly");
    let others = classes()
        .into_iter()
        .filter(|_| has_others)
        .map(|class| entry(&class.name, class.role.name()));
    connectors.chain(others).collect()
}

pub(super) fn keys(worker: &Inner, class: &str) -> Answer {
    let roles = [
        Role::Converter,
        Role::HeaderConverter,
        Role::Transformation,
        Role::Predicate,
    ];
    let other = || {
        roles
            .into_iter()
            .find_map(|role| find_class(role, class))
            .map(|class| class.keys)
    };
    let keys = worker
        .plugins
        .find(class)
        .map(|plugin| plugin.keys.clone())
        .or_else(other);
    let keys = keys.ok_or_else(|| not_found(format!("Unknown plugin {class}.")))?;
    ok(keys
        .iter()
        .map(|key| definition(key.name, key, None))
        .collect())
}

fn definition(name: &str, key: &Key, group: Option<&str>) -> Json {
    json!({
        "name": name,
        "type": format!("{:?}", key.kind).to_uppercase(),
        "required": key.required,
        "default_value": key.default,
        "importance": format!("{:?}", key.importance).to_uppercase(),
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

    if worker
        .plugins
        .find(class)
        .is_none_or(|asked| asked.class != plugin.class)
    {
        return Err(bad_request(format!(
            "Included connector type {included} does not match request type {class}"
        )));
    }

    let mut problems = problems(worker, &config, &nulls).await?;
    if problems.is_empty() {
        problems = crate::validate::try_out(worker, plugin, &config).await;
    }

    let error_count = problems.len();
    let common =
        common_keys(plugin).map(|(group, key)| (key.name.to_owned(), key.clone(), Some(*group)));

    let of_transforms = Transforms::keys(&config).into_iter().map(|(prefix, key)| {
        let group = if prefix.starts_with("predicates") {
            "Predicates"
        } else {
            "Transforms"
        };
        (format!("{prefix}{}", key.name), key, Some(group))
    });

    let own = plugin
        .keys
        .iter()
        .map(|key| (key.name.to_owned(), key.clone(), None));

    let mut groups = Vec::new();
    let mut entries = Vec::new();
    for (name, key, group) in common.chain(of_transforms).chain(own) {
        groups.extend(group.filter(|group| !groups.contains(group)));
        let errors = problems
            .extract_if(.., |problem| problem.key == name)
            .collect();
        let value = value(&config, &name, Some(&key), errors);
        entries.push(json!({ "definition": definition(&name, &key, group), "value": value }));
    }

    for problem in problems {
        let value = value(&config, &problem.key.clone(), None, vec![problem]);
        entries.push(json!({ "definition": null, "value": value }));
    }

    let answer = json!({ "name": included, "error_count": error_count, "groups": groups, "configs": entries });
    with_warnings(worker, &config, ok(answer)).await
}

/// The value of an unknown key may be a password, so it is left out.
fn value(config: &Config, name: &str, key: Option<&Key>, problems: Vec<Problem>) -> Json {
    let shown = key.and_then(|key| {
        let value = config.get(name).or(key.default)?;
        Some(if key.kind == KeyType::Password {
            "[hidden]"
        } else {
            value
        })
    });

    let errors: Vec<String> = problems
        .into_iter()
        .map(|problem| problem.message)
        .collect();
    let choices = key.map_or(&[][..], |key| key.choices);
    json!({ "name": name, "value": shown, "recommended_values": choices, "errors": errors, "visible": true })
}
