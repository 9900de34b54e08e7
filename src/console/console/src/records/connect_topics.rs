//! Keeps SQL and sinks away from the topics in which Connect stores configurations and errors.
//!
//! A query can take a record apart, so no look at its result would recognise a password.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{Client, TopicInfo};
use milena_http::{HttpClient, StatusCode};
use milena_sql_core::ast::Statement;
use milena_sql_core::{Context, parse};
use milena_text::pattern::{Pattern, matches_any};
use milena_types::{Isolation, NodeId, TopicName, TopicPartition};
use serde_json::json;

use super::log_reader::{Direction, LogReader};
use crate::call::Call;
use crate::companions::{self, items};
use crate::error::{Error, Result};
use crate::position::Position;
use crate::secrets;

const USUAL_NAMES: [&str; 2] = ["connect-configs", "connect-status"];

/// Connect's topics can have any name, so their first records must tell. By default they have at
/// most five partitions.
const PARTITIONS_READ: usize = 5;
const RECORDS_READ: usize = 100;

/// Fails if `statement` names such a topic.
pub async fn refuse_connect_topics(call: &Call<'_>, statement: &str) -> Result<()> {
    let statement = statement.to_ascii_lowercase();
    refuse_selected(call, |topic| {
        has_word(&statement, &topic.to_ascii_lowercase())
    })
    .await
}

/// Fails if `script` creates a connector that subscribes to such a topic with a pattern.
pub async fn refuse_connect_patterns(call: &Call<'_>, script: &str) -> Result<()> {
    const KEY: &str = "topics.regex";

    if !script.contains(KEY) {
        return Ok(());
    }

    let mut patterns = Vec::new();
    for parsed in parse(script, &Context::default()).map_err(Error::invalid)? {
        if let Statement::CreateConnector { properties, .. } = parsed.statement {
            for property in properties
                .iter()
                .filter(|property| property.name.trim() == KEY)
            {
                let text = property.value.to_string();
                patterns.push(Pattern::new(text.trim()).map_err(Error::invalid)?);
            }
        }
    }
    refuse_selected(call, |topic| matches_any(&patterns, topic).unwrap_or(true)).await
}

/// Fails if a connector with `config` subscribes to such a topic.
pub async fn refuse_connect_sink(call: &Call<'_>, config: &BTreeMap<&str, &str>) -> Result<()> {
    let mut names = Vec::new();
    let mut patterns = Vec::new();
    for (key, value) in config {
        let is_subscription = matches!(key.trim(), "topics" | "topics.regex");
        match key.trim() {
            // The worker replaces a variable, so it can stand for any topic.
            _ if is_subscription && value.contains("${") => return Err(refusal()),
            "topics" => names.extend(value.split(',').map(str::trim)),
            "topics.regex" => patterns.push(Pattern::new(value.trim()).map_err(Error::invalid)?),
            _ => {}
        }
    }

    let selects =
        |topic: &str| names.contains(&topic) || matches_any(&patterns, topic).unwrap_or(true);
    refuse_selected(call, selects).await
}

async fn refuse_selected(call: &Call<'_>, selects: impl Fn(&str) -> bool) -> Result<()> {
    // A persistent query that starts on an empty topic would copy the passwords that come later.
    let known = &call.context.settings.connect_topics;
    if USUAL_NAMES.into_iter().any(&selects) || known.iter().any(|name| selects(name)) {
        return Err(refusal());
    }

    for (name, topic) in &call.client().list_topics().await?.topics {
        if selects(name.as_str()) && is_of_connect(call.client(), name, topic).await? {
            return Err(refusal());
        }
    }
    Ok(())
}

/// It names no topic, since the user may not be allowed to know of it.
fn refusal() -> Error {
    let message =
        "The console runs no SQL or sink on a topic that can have passwords of connectors.";
    Error::new(StatusCode::FORBIDDEN, message)
}

/// Fails if `statement` names a stream or table that the SQL server has on such a topic.
pub async fn refuse_connect_sources(
    call: &Call<'_>,
    server: &HttpClient,
    statement: &str,
) -> Result<()> {
    let statement = statement.to_ascii_lowercase();
    let request = json!({ "ksql": "SHOW STREAMS; SHOW TABLES;" });
    let lists = companions::post(server, "/ksql", &request).await?;

    let mut topics = Vec::new();
    for list in items(&lists) {
        for source in items(&list["streams"]).iter().chain(items(&list["tables"])) {
            let name = source["name"].as_str().unwrap_or_default();
            if has_word(&statement, &name.to_ascii_lowercase()) {
                topics.extend(source["topic"].as_str());
            }
        }
    }

    if topics.is_empty() {
        return Ok(());
    }
    refuse_selected(call, |topic| topics.contains(&topic)).await
}

fn has_word(text: &str, word: &str) -> bool {
    let continues_word = |character: char| character.is_ascii_alphanumeric() || character == '_';
    text.match_indices(word).any(|(start, _)| {
        !text[..start].ends_with(continues_word)
            && !text[start + word.len()..].starts_with(continues_word)
    })
}

async fn is_of_connect(client: &Client, name: &TopicName, topic: &TopicInfo) -> Result<bool> {
    let mut online = BTreeSet::new();
    for (&partition, state) in topic.partitions.iter().take(PARTITIONS_READ) {
        if state.leader != NodeId::NONE {
            let topic = name.clone();
            online.insert(TopicPartition { topic, partition });
        }
    }

    if online.is_empty() {
        return Err(Error::unavailable(
            "A topic of the statement has no leader.",
        ));
    }

    for (partition, log) in Position::Oldest.locate(client, &online).await? {
        let log = log?;
        let mut reader = LogReader::new(
            partition,
            Direction::Forward,
            log.start,
            log.end,
            Isolation::ReadUncommitted,
        );
        let mut count = 0;
        while count < RECORDS_READ && !reader.is_done() {
            for (record, _) in reader.next(client).await? {
                // The reader has replaced the values that can have passwords.
                if record.value.is_some_and(|value| value == secrets::WITHHELD) {
                    return Ok(true);
                }
                count += 1;
            }
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_counts_unless_it_is_part_of_a_longer_word() {
        assert!(has_word("select * from `a-b`", "a-b"));
        assert!(has_word("select * from configs--comment", "configs"));
        assert!(!has_word("select * from old_configs, configs2", "configs"));
    }
}
