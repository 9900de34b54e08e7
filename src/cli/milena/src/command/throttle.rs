//! Sets and removes the throttle of moves (KIP-73), and keeps the throttles that users have set.
//!
//! A throttle has two parts: rates for all brokers, and for each topic lists of the replicas to
//! which they apply. Our entries of a list follow a mark, an entry for a partition that cannot
//! exist. So a later command can remove what an interrupted one has left, and nothing else.

use std::collections::BTreeMap;

use milena_client::{Client, ConfigChange, ConfigSetting, Configured};
use milena_maintenance::PlannedMove;
use milena_types::{ErrorCode, TopicName};

use crate::Problem;

/// The topic settings that select the throttled replicas, on the sending and on the receiving side.
const LISTS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];
/// The broker settings with their rates.
const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];

/// The mark if the rates are ours too.
const MARK_WITH_RATES: &str = "2147483647:1";
/// The mark if the rates are a user's.
const MARK: &str = "2147483647:0";
/// The list that selects all replicas. It takes no further entries.
const ALL: &str = "*";

/// The throttle of some moves.
pub struct Throttle {
    /// Our entries for both lists of each topic, as partition:broker.
    entries: BTreeMap<TopicName, [Vec<String>; 2]>,
    /// Bytes per second; `None` if the cluster has a user's rates, or if nothing is copied.
    rate: Option<u64>,
}

/// A rate that is set for all brokers.
pub struct ClusterRate(ConfigSetting);

impl Throttle {
    /// The throttle of those `moves` that copy data.
    pub fn new(moves: &[PlannedMove], rate: Option<u64>) -> Throttle {
        let mut entries: BTreeMap<TopicName, [Vec<String>; 2]> = BTreeMap::new();
        for planned in moves.iter().filter(|planned| planned.added().count() > 0) {
            let index = planned.partition.partition;
            let topic = planned.partition.topic.clone();
            let [senders, receivers] = entries.entry(topic).or_default();
            senders.extend(planned.from.iter().map(|id| format!("{index}:{id}")));
            receivers.extend(planned.added().map(|id| format!("{index}:{id}")));
        }

        // Without entries, rates would throttle nothing of ours, and no mark would tell of them.
        let rate = rate.filter(|_| !entries.is_empty());
        Throttle { entries, rate }
    }

    /// Sets the lists before the rates, so that the mark is there first. A list of all replicas
    /// cannot take it.
    pub async fn set(&self, client: &Client) -> Result<(), Problem> {
        let mark = if self.rate.is_some() {
            MARK_WITH_RATES
        } else {
            MARK
        };

        let topics: Vec<TopicName> = self.entries.keys().cloned().collect();
        for (topic, lists) in read_lists(client, &topics).await? {
            let Some(entries) = self.entries.get(&topic) else {
                continue;
            };

            let mut changes = Vec::new();
            for ((key, list), ours) in LISTS.into_iter().zip(&lists).zip(entries) {
                changes.push(change(key, with_ours(list, mark, ours)));
            }
            alter(client, Configured::Topic(topic.as_str()), &changes).await?;
        }

        if let Some(rate) = self.rate {
            let rates = RATES.map(|key| change(key, rate.to_string()));
            alter(client, Configured::Brokers, &rates).await?;
        }
        Ok(())
    }

    /// Removes what [`Throttle::set`] has set, or a part of it.
    pub async fn remove(&self, client: &Client) -> Result<(), Problem> {
        if self.rate.is_some() {
            remove_rates(client).await?;
        }

        // The broker that answers may not know of our entries yet, so all lists are written.
        let topics: Vec<TopicName> = self.entries.keys().cloned().collect();
        for (topic, lists) in read_lists(client, &topics).await? {
            remove_entries(client, &topic, &lists).await?;
        }
        Ok(())
    }
}

/// Removes the throttle that an interrupted command has left on any of `topics`. Returns whether
/// that included the rates.
pub async fn remove_leftovers(client: &Client, topics: &[TopicName]) -> Result<bool, Problem> {
    let has = |lists: &[String; 2], mark: &str| {
        let mut all = lists.iter().flat_map(|list| entries_of(list));
        all.any(|entry| entry == mark)
    };

    let all_lists = read_lists(client, topics).await?;
    let has_rates = all_lists.values().any(|lists| has(lists, MARK_WITH_RATES));
    if has_rates {
        remove_rates(client).await?;
    }

    for (topic, lists) in &all_lists {
        if has(lists, MARK_WITH_RATES) || has(lists, MARK) {
            remove_entries(client, topic, lists).await?;
        }
    }
    Ok(has_rates)
}

/// One of the rates that are set for all brokers, if there is any.
pub async fn cluster_rate(client: &Client) -> Result<Option<ClusterRate>, Problem> {
    let settings = client
        .settings(Configured::Brokers)
        .await
        .map_err(|error| error.to_string())?;
    let mut rates = settings
        .into_iter()
        .filter(|setting| RATES.contains(&setting.name.as_str()));
    Ok(rates.next().map(ClusterRate))
}

impl ClusterRate {
    /// Why no other rate can be set.
    pub fn conflict(&self) -> Problem {
        format!(
            "{self}, perhaps for another move: wait until that is complete, or remove the setting \
             with milena cluster alter --unset {}",
            self.0.name
        )
    }
}

impl std::fmt::Display for ClusterRate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let value = self.0.value.as_deref().unwrap_or("set");
        write!(f, "{} is already {value}", self.0.name)
    }
}

/// Both lists of each topic that exists.
async fn read_lists(
    client: &Client,
    topics: &[TopicName],
) -> Result<BTreeMap<TopicName, [String; 2]>, Problem> {
    let described = client
        .topic_settings(topics, &LISTS)
        .await
        .map_err(|error| error.to_string())?;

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

async fn remove_rates(client: &Client) -> Result<(), Problem> {
    let changes = RATES.map(|key| ConfigChange::Unset(key.to_owned()));
    alter(client, Configured::Brokers, &changes).await
}

async fn remove_entries(
    client: &Client,
    topic: &TopicName,
    lists: &[String; 2],
) -> Result<(), Problem> {
    let mut changes = Vec::new();
    for (key, list) in LISTS.into_iter().zip(lists) {
        changes.push(change(key, users_entries(list).join(",")));
    }
    alter(client, Configured::Topic(topic.as_str()), &changes).await
}

/// A topic that was deleted in the meantime needs no change.
async fn alter(
    client: &Client,
    of: Configured<'_>,
    changes: &[ConfigChange],
) -> Result<(), Problem> {
    match client.alter(of, changes).await {
        Err(error) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
            Err(error.to_string())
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

fn entries_of(list: &str) -> impl Iterator<Item = &str> {
    let entries = list.split(',').map(str::trim);
    entries.filter(|entry| !entry.is_empty())
}

/// The entries of `list` before our mark.
fn users_entries(list: &str) -> Vec<&str> {
    entries_of(list)
        .take_while(|entry| ![MARK, MARK_WITH_RATES].contains(entry))
        .collect()
}

/// The user's part of `list`, then `mark` and `ours`.
fn with_ours(list: &str, mark: &str, ours: &[String]) -> String {
    let users = users_entries(list);
    if users == [ALL] {
        return ALL.to_owned();
    }

    let mut entries = users.clone();
    entries.push(mark);
    let ours = ours.iter().map(String::as_str);
    entries.extend(ours.filter(|entry| !users.contains(entry)));
    entries.join(",")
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

    #[test]
    fn the_entries_of_a_user_are_kept() {
        let ours = ["0:1".to_owned(), "0:2".to_owned()];
        for (users, both) in [
            ("", "2147483647:0,0:1,0:2"),
            ("7:1,0:2", "7:1,0:2,2147483647:0,0:1"),
            ("*", "*"),
        ] {
            assert_eq!(with_ours(users, MARK, &ours), both);
            assert_eq!(with_ours(both, MARK, &ours), both);
            assert_eq!(users_entries(both).join(","), users);
        }
    }
}
