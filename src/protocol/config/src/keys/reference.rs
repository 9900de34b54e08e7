//! Generates `docs/reference/settings.md` from the tables of keys.

#![allow(
    clippy::disallowed_methods,
    reason = "the test reads and writes a page of the manual"
)]

use super::{
    UpdateMode, broker_keys, group_keys, listener_key, own_keys, running_keys, topic_keys,
    update_mode,
};
use crate::key::{Default, Key};

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../../docs/reference/settings.md"
);
const MARK: &str =
    "<!-- The rest is generated: UPDATE_DOCS=1 cargo test -p milena-config --lib reference -->\n";

#[test]
fn the_page_of_settings_is_current() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = page.split_once(MARK).unwrap();
    let current = [
        introduction,
        MARK,
        &broker_table("Brokers", broker_keys().chain(running_keys())),
        &broker_table("Brokers: keys beyond Kafka's list", own_keys()),
        &dynamic_without_effect(),
        &inheriting_table("Topics", topic_keys()),
        &inheriting_table("Groups", group_keys()),
    ]
    .concat();

    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(PAGE, current).unwrap();
    } else {
        assert!(
            page == current,
            "docs/reference/settings.md is out of date: {MARK}"
        );
    }
}

fn broker_table(title: &str, keys: impl Iterator<Item = &'static Key>) -> String {
    let mut table = format!("\n## {title}\n\n");
    table += "| key | default | dynamic | meaning |\n| --- | --- | --- | --- |\n";

    for key in supported(keys) {
        let name = key.name();
        let default = default_of(key);
        let dynamic = how_dynamic(key);
        let meaning = match key.own_effect() {
            Some(text) => escaped(text),
            None => as_default_of_topics(key),
        };
        table += &format!("| `{name}` | {default} | {dynamic} | {meaning} |\n");
    }

    table
}

/// A table for topics or groups, whose keys are all dynamic and can inherit from the broker.
fn inheriting_table(title: &str, keys: impl Iterator<Item = &'static Key>) -> String {
    let mut table = format!("\n## {title}\n\n");
    table += "| key | default | inherits from | meaning |\n| --- | --- | --- | --- |\n";

    for key in supported(keys) {
        let synonyms: Vec<String> = key
            .broker_synonyms()
            .iter()
            .map(|(synonym, _)| format!("`{synonym}`"))
            .collect();

        let name = key.name();
        let default = default_of(key);
        let inherited = synonyms.join(", ");
        let meaning = escaped(key.documentation());
        table += &format!("| `{name}` | {default} | {inherited} | {meaning} |\n");
    }

    table
}

/// The keys that have an effect, in order of names.
fn supported(keys: impl Iterator<Item = &'static Key>) -> Vec<&'static Key> {
    let mut keys: Vec<&Key> = keys.filter(|key| key.has_effect()).collect();
    keys.sort_by_key(|key| key.name());
    keys
}

fn default_of(key: &Key) -> String {
    let ours = shown(key.default());
    if key.default() == key.kafka_default() {
        return ours;
    }

    format!("{ours} (Kafka: {})", shown(key.kafka_default()))
}

fn shown(default: Default) -> String {
    match default {
        Default::Required => "required".to_owned(),
        Default::Null => "not set".to_owned(),
        Default::Text("") => "empty".to_owned(),
        Default::Text(text) => format!("`{}`", text.replace('|', "\\|")),
    }
}

fn how_dynamic(key: &Key) -> &'static str {
    let name = key.name();
    if running_keys().any(|running| running.name() == name) {
        return "only";
    }

    let is_of_listeners = listener_key(&format!("listener.name.any.{name}")).is_some();
    let is_of_all_listeners = [
        "sasl.mechanism.controller.protocol",
        "sasl.server.max.receive.size",
    ]
    .contains(&name);
    match update_mode(name) {
        UpdateMode::ClusterWide if name != "config.providers" => "yes",
        UpdateMode::PerBroker => "per broker",
        _ if is_of_listeners && !is_of_all_listeners => "per listener",
        _ => "no",
    }
}

/// The keys that Kafka lets users change on a running broker, and that have no effect in Milena.
fn dynamic_without_effect() -> String {
    let mut names: Vec<&str> = broker_keys()
        .filter(|key| !key.has_effect() && !key.is_internal())
        .map(Key::name)
        .filter(|name| update_mode(name) != UpdateMode::ReadOnly)
        .collect();
    names.sort_unstable();

    let mut list = "\n## Brokers: dynamic keys without effect\n\n".to_owned();
    list += "A running broker accepts, stores and shows these keys, as Kafka does.\n\n";
    for name in names {
        list += &format!("- `{name}`\n");
    }
    list
}

/// Refers to the topic key whose default `key` sets. That key's own text would mislead here,
/// because the two can have different units.
fn as_default_of_topics(key: &Key) -> String {
    let is_inherited_by = |topic_key: &&Key| {
        let synonyms = topic_key.broker_synonyms();
        synonyms.iter().any(|(synonym, _)| *synonym == key.name())
    };
    let topic_key = topic_keys().find(is_inherited_by).unwrap();

    format!(
        "The default of `{}` for [topics](#topics).",
        topic_key.name()
    )
}

/// Escapes what Markdown would read as the end of a cell, as emphasis or as HTML. Text in backticks
/// is literal, except for the end of a cell.
fn escaped(text: &str) -> String {
    let mut result = String::new();
    let mut is_code = false;
    for letter in text.chars() {
        match letter {
            '`' => is_code = !is_code,
            '|' => result.push('\\'),
            '*' | '<' if !is_code => result.push('\\'),
            _ => {}
        }
        result.push(letter);
    }

    result
}
