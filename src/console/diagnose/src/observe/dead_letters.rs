//! The dead letters that no group has read. Sending them back moves the offsets of a group too.

use std::collections::{BTreeMap, BTreeSet};

use milena_admin::dead_letters::{Letter, Waiting, first_record, is_dead_letter_topic};
use milena_client::{Client, ClientError, GroupFilter};
use milena_types::TopicPartition;

use super::observer::{Observer, topics_of};
use crate::Right;
use crate::rules::dead_letters::Unread;

/// Looks at the dead-letter topics among `partitions`, whose leaders answer.
pub(crate) async fn unread(
    observer: &Observer,
    partitions: &BTreeSet<TopicPartition>,
) -> Vec<Unread> {
    let mut topics = topics_of(partitions);
    topics.retain(|topic| is_dead_letter_topic(topic));
    if topics.is_empty() {
        return Vec::new();
    }

    let readable = observer.allowed(Right::ReadTopic, topics.clone()).await;
    for topic in topics.difference(&readable) {
        observer.note_unknown(format!(
            "the dead letters in {topic}: the user lacks a permission"
        ));
    }
    let mut partitions = partitions.clone();
    partitions.retain(|partition| readable.contains(partition.topic.as_str()));

    let looking = Box::pin(unread_offsets(&observer.client, &partitions));
    let offsets = observer.attempt("the dead letters", looking).await;

    let mut found: BTreeMap<_, Unread> = BTreeMap::new();
    for (partition, range) in offsets.unwrap_or_default() {
        let topic = partition.topic.clone();
        let offsets = range.end.since(range.start);
        if let Some(unread) = found.get_mut(&topic) {
            unread.offsets = unread.offsets.saturating_add(offsets);
            continue;
        }

        // The offsets may hold nothing but markers and aborted records.
        let what = format!("the dead letters in {topic}");
        let reading = first_record(&observer.client, &partition, range.start);
        if let Some(Some(record)) = observer.attempt(&what, reading).await {
            let first = Letter::of(&record);
            found.insert(
                topic.clone(),
                Unread {
                    topic,
                    offsets,
                    first,
                },
            );
        }
    }
    found.into_values().collect()
}

async fn unread_offsets(
    client: &Client,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<Waiting, ClientError> {
    let mut unread = milena_admin::dead_letters::stored(client, partitions).await?;
    if unread.is_empty() {
        return Ok(unread);
    }

    let groups = client.list_groups(&GroupFilter::default()).await?;
    let ids = Vec::from_iter(groups.into_iter().map(|group| group.id));
    for committed in client
        .committed_offsets(&ids)
        .await?
        .into_values()
        .flatten()
    {
        milena_admin::dead_letters::skip_committed(&mut unread, &committed);
    }
    Ok(unread)
}
