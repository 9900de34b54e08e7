//! Sets and removes the throttle of moves (KIP-73), and keeps the throttles that users have set.
//!
//! A throttle has two parts: rates for all brokers, and for each topic lists of the replicas to
//! which they apply. We mark our share of both, so that a later command can remove what an
//! interrupted one has left, and nothing else.

mod owner;
mod rates;

use std::collections::BTreeMap;

use milena_client::{Client, ConfigChange, Configured};
use milena_healing_rules::placement::PlannedMove;
use milena_healing_rules::placement::throttle::{
    LISTS, Marks, START_WITH_RATES, entries_for, entries_of,
};
use milena_types::{ErrorCode, TopicName};

use crate::error::Error;
pub use owner::while_in_use;
use rates::{ClusterRate, Rates};

/// The throttle of some moves.
pub struct Throttle {
    /// Our entries for both lists of each topic, as partition:broker.
    entries: BTreeMap<TopicName, [Vec<String>; 2]>,
    /// Bytes per second; `None` if the cluster has a user's rates, or if nothing is copied.
    rate: Option<u64>,
}

impl Throttle {
    /// The throttle of those `moves` that copy data.
    pub fn new(moves: &[PlannedMove], rate: Option<u64>) -> Throttle {
        let entries = entries_for(moves);

        // Without entries, rates would throttle nothing of ours.
        let rate = rate.filter(|_| !entries.is_empty());
        Throttle { entries, rate }
    }

    /// Sets the lists and the rates.
    pub async fn set(&self, client: &Client) -> Result<(), Error> {
        let topics: Vec<TopicName> = self.entries.keys().cloned().collect();
        for (topic, lists) in read_lists(client, &topics).await? {
            let Some(entries) = self.entries.get(&topic) else {
                continue;
            };

            let mut changes = Vec::new();
            for ((key, list), ours) in LISTS.into_iter().zip(&lists).zip(entries) {
                changes.push(change(key, Marks::COMMAND.replace(list, ours)));
            }
            alter(client, Configured::Topic(topic.as_str()), &changes).await?;
        }

        if let Some(rate) = self.rate {
            let changes = Rates::read(client).await?.to_set(rate);
            alter(client, Configured::Brokers, &changes).await?;
        }
        Ok(())
    }

    /// Removes what [`Throttle::set`] has set, or a part of it.
    pub async fn remove(&self, client: &Client) -> Result<(), Error> {
        if self.rate.is_some() {
            let changes = Rates::read(client).await?.to_remove(self.rate);
            alter(client, Configured::Brokers, &changes).await?;
        }

        // The broker that answers may not know of our entries yet, so all lists are written.
        let topics: Vec<TopicName> = self.entries.keys().cloned().collect();
        for (topic, lists) in read_lists(client, &topics).await? {
            remove_entries(client, &topic, &lists).await?;
        }
        Ok(())
    }
}

/// Whether there is a throttle of a command that still runs.
pub async fn is_in_use(client: &Client) -> Result<bool, Error> {
    let has_entries = read_all_lists(client).await?.values().any(has_ours);
    if !has_entries && !Rates::read(client).await?.has_ours() {
        return Ok(false);
    }
    owner::answers(client).await
}

/// Removes the rates and the entries that an interrupted command has left.
/// Returns a rate that stays because it is a user's.
pub async fn remove_leftovers(client: &Client) -> Result<Option<ClusterRate>, Error> {
    let all_lists = read_all_lists(client).await?;
    let mut rates = Rates::read(client).await?;
    if all_lists
        .values()
        .any(|lists| has_entry(lists, START_WITH_RATES))
    {
        rates.claim_all();
    }

    if rates.has_ours() {
        alter(client, Configured::Brokers, &rates.to_remove(None)).await?;
    }
    for (topic, lists) in &all_lists {
        if has_ours(lists) {
            remove_entries(client, topic, lists).await?;
        }
    }
    Ok(rates.of_user())
}

/// One of the rates that are set for all brokers, if there is any.
pub async fn cluster_rate(client: &Client) -> Result<Option<ClusterRate>, Error> {
    Ok(Rates::read(client).await?.first())
}

async fn read_all_lists(client: &Client) -> Result<BTreeMap<TopicName, [String; 2]>, Error> {
    let cluster = client.list_topics().await?;
    let topics: Vec<TopicName> = cluster.topics.into_keys().collect();
    read_lists(client, &topics).await
}

/// Both lists of each topic that exists.
async fn read_lists(
    client: &Client,
    topics: &[TopicName],
) -> Result<BTreeMap<TopicName, [String; 2]>, Error> {
    let described = client.topic_settings(topics, &LISTS).await?;

    let mut all = BTreeMap::new();
    for (topic, settings) in described {
        let lists = LISTS.map(|key| {
            let setting = settings.iter().find(|setting| setting.name == key);
            let value = setting.and_then(|setting| setting.value.clone());
            value.unwrap_or_default()
        });
        all.insert(topic, lists);
    }
    Ok(all)
}

async fn remove_entries(
    client: &Client,
    topic: &TopicName,
    lists: &[String; 2],
) -> Result<(), Error> {
    let mut changes = Vec::new();
    for (key, list) in LISTS.into_iter().zip(lists) {
        changes.push(change(key, Marks::COMMAND.replace(list, &[])));
    }
    alter(client, Configured::Topic(topic.as_str()), &changes).await
}

/// A topic that was deleted in the meantime needs no change.
async fn alter(client: &Client, of: Configured<'_>, changes: &[ConfigChange]) -> Result<(), Error> {
    match client.alter(of, changes).await {
        Err(error) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
            Err(Error::Client(error))
        }
        _ => Ok(()),
    }
}

fn change(key: &str, value: String) -> ConfigChange {
    if value.is_empty() {
        ConfigChange::Unset(key.to_owned())
    } else {
        ConfigChange::Set(key.to_owned(), value)
    }
}

fn has_entry(lists: &[String; 2], wanted: &str) -> bool {
    let mut entries = lists.iter().flat_map(|list| entries_of(list));
    entries.any(|entry| entry == wanted)
}

fn has_ours(lists: &[String; 2]) -> bool {
    lists.iter().any(|list| Marks::COMMAND.are_in(list))
}

#[cfg(test)]
mod tests {
    use milena_types::{NodeId, PartitionIndex, TopicPartition};

    use super::*;

    #[test]
    fn sending_and_receiving_replicas_are_throttled() {
        let planned = |index, from: [i32; 2], to: [i32; 2]| PlannedMove {
            partition: TopicPartition {
                topic: TopicName::new("t").unwrap(),
                partition: PartitionIndex(index),
            },
            from: from.map(NodeId).into(),
            to: to.map(NodeId).into(),
            bytes: 0,
        };
        let moves = [planned(0, [1, 2], [3, 2]), planned(1, [1, 2], [2, 1])];

        let [senders, receivers] = &Throttle::new(&moves, None).entries["t"];
        assert_eq!(senders, &["0:1", "0:2"]);
        assert_eq!(receivers, &["0:3"]);

        assert_eq!(Throttle::new(&moves, Some(9)).rate, Some(9));
        assert_eq!(Throttle::new(&moves[1..], Some(9)).rate, None);
    }
}
