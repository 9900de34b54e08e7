//! The JSON files that name partitions or topics for a tool.

use std::collections::BTreeSet;

use milena_types::{PartitionIndex, TopicName, TopicPartition};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::failure::Outcome;
use crate::command::produce::input;

const FILE_BYTES_MAX: usize = 256 << 20;

#[derive(Deserialize)]
struct Versioned {
    version: Option<i32>,
}

#[derive(Deserialize)]
struct Partitions<T> {
    partitions: Vec<Entry<T>>,
}

#[derive(Deserialize)]
struct Entry<T> {
    topic: String,
    partition: i32,
    #[serde(flatten)]
    rest: T,
}

pub fn read_text(path: &str) -> Outcome<String> {
    let text = input::read_file(path, FILE_BYTES_MAX)
        .and_then(|bytes| milena_text::encoding::decode(&bytes).map_err(|error| error.to_string()));
    Ok(text.map_err(|problem| format!("{path}: {problem}"))?)
}

pub fn read<T: DeserializeOwned>(path: &str) -> Outcome<T> {
    let text = read_text(path)?;
    let invalid = |error: serde_json::Error| format!("{path}: {error}");

    let Versioned { version } = serde_json::from_str(&text).map_err(invalid)?;
    match version {
        None | Some(1) => Ok(serde_json::from_str(&text).map_err(invalid)?),
        Some(other) => Err(format!("Not supported version field value {other}").into()),
    }
}

/// The list `partitions` in order, each with the other fields of its entry.
pub fn entries<T: DeserializeOwned>(path: &str) -> Outcome<Vec<(TopicPartition, T)>> {
    let mut entries = Vec::new();
    for entry in read::<Partitions<T>>(path)?.partitions {
        entries.push((partition(&entry.topic, entry.partition)?, entry.rest));
    }
    entries.sort_by(|left, right| left.0.cmp(&right.0));
    Ok(entries)
}

/// Like [`entries`], but a repeated partition is an error, in which `what` names the file.
pub fn partitions<T: DeserializeOwned>(
    path: &str,
    what: &str,
) -> Outcome<Vec<(TopicPartition, T)>> {
    let entries = entries::<T>(path)?;
    if let Some(twice) = repeated(entries.iter().map(|(partition, _)| partition)) {
        return Err(format!("{what} contains duplicate topic partitions: {twice}").into());
    }
    Ok(entries)
}

pub fn partition(topic: &str, index: i32) -> Outcome<TopicPartition> {
    Ok(TopicPartition {
        topic: TopicName::new(topic).map_err(|error| error.to_string())?,
        partition: PartitionIndex(index),
    })
}

/// The first of `items` that equals an earlier one.
pub fn repeated<T: Ord + Copy>(items: impl IntoIterator<Item = T>) -> Option<T> {
    let mut seen = BTreeSet::new();
    items.into_iter().find(|item| !seen.insert(*item))
}
