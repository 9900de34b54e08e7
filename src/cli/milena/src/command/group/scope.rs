//! Topics and partitions as arguments: `orders`, `orders:0,1` or `orders:0-3`.

use std::collections::BTreeSet;
use std::str::FromStr;

use milena_client::Client;
use milena_terminal::Problem;
use milena_types::{PartitionIndex, TopicName, TopicPartition};

/// The maximum number of partitions of a topic, so that a typing error does not fill the memory.
const PARTITIONS_MAX: i32 = 1_000_000;

/// A topic, and which of its partitions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scope {
    topic: TopicName,
    /// Empty: all.
    partitions: BTreeSet<PartitionIndex>,
}

impl Scope {
    /// The topic, unless only some of its partitions are named.
    pub fn whole_topic(&self) -> Option<&TopicName> {
        self.partitions.is_empty().then_some(&self.topic)
    }
}

impl FromStr for Scope {
    type Err = String;

    fn from_str(text: &str) -> Result<Scope, String> {
        let (topic, list) = match text.split_once(':') {
            Some((topic, list)) => (topic, Some(list)),
            None => (text, None),
        };
        let topic = TopicName::new(topic).map_err(|error| error.to_string())?;

        let mut partitions = BTreeSet::new();
        for range in list.into_iter().flat_map(|list| list.split(',')) {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let number = |text: &str| {
                text.trim()
                    .parse()
                    .ok()
                    .filter(|index| (0..PARTITIONS_MAX).contains(index))
            };
            let (Some(first), Some(last)) = (number(first), number(last)) else {
                return Err(format!(
                    "`{range}` is not a partition: expected for example {topic}:0,1 or {topic}:0-3"
                ));
            };
            if first > last {
                return Err(format!("the partitions {range} are in the wrong order"));
            }

            partitions.extend((first..=last).map(PartitionIndex));
        }

        Ok(Scope { topic, partitions })
    }
}

/// The partitions in `scopes`. Fails if one of them does not exist.
pub async fn partitions(
    client: &Client,
    scopes: &[Scope],
) -> Result<BTreeSet<TopicPartition>, Problem> {
    let topics: BTreeSet<TopicName> = scopes.iter().map(|scope| scope.topic.clone()).collect();
    let topics: Vec<TopicName> = topics.into_iter().collect();
    let cluster = client
        .describe_topics(&topics)
        .await
        .map_err(|error| error.to_string())?;

    let mut selected = BTreeSet::new();
    for Scope { topic, partitions } in scopes {
        let known = cluster
            .topics
            .get(topic)
            .map(|info| &info.partitions)
            .ok_or_else(|| format!("no topic {topic}"))?;
        if let Some(missing) = partitions.iter().find(|index| !known.contains_key(*index)) {
            return Err(format!(
                "{topic} has {} partitions, numbered from 0, but no partition {missing}",
                known.len()
            ));
        }

        for index in known.keys() {
            if partitions.is_empty() || partitions.contains(index) {
                selected.insert(TopicPartition {
                    topic: topic.clone(),
                    partition: *index,
                });
            }
        }
    }

    Ok(selected)
}

/// Writes partitions in the same form, with topics separated by spaces.
pub fn show<'a>(partitions: impl IntoIterator<Item = &'a TopicPartition>) -> String {
    let sorted: BTreeSet<&TopicPartition> = partitions.into_iter().collect();
    let sorted: Vec<&TopicPartition> = sorted.into_iter().collect();
    let follows = |previous: &&TopicPartition, next: &&TopicPartition| {
        previous.topic == next.topic
            && previous.partition.get().checked_add(1) == Some(next.partition.get())
    };

    let mut shown = String::new();
    let mut topic: Option<&TopicName> = None;
    for range in sorted.chunk_by(follows) {
        let first = range[0];
        let last = range[range.len() - 1];

        match topic {
            Some(topic) if *topic == first.topic => shown.push(','),
            Some(_) => shown.push_str(&format!(" {}:", first.topic)),
            None => shown.push_str(&format!("{}:", first.topic)),
        }

        topic = Some(&first.topic);
        shown.push_str(&match range.len() {
            1 => first.partition.to_string(),
            2 => format!("{},{}", first.partition, last.partition),
            _ => format!("{}-{}", first.partition, last.partition),
        });
    }

    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_parsed_and_shown() {
        let parse = |text: &str| -> String {
            let scope: Scope = text.parse().unwrap();
            let at = |partition: &PartitionIndex| TopicPartition {
                topic: scope.topic.clone(),
                partition: *partition,
            };
            show(&scope.partitions.iter().map(at).collect::<Vec<_>>())
        };
        assert_eq!(parse("orders:2,1,0,5,7,8"), "orders:0-2,5,7,8");
        assert_eq!(parse("orders:0-3,2-5"), "orders:0-5");
        assert_eq!(
            "orders".parse::<Scope>().unwrap().partitions,
            BTreeSet::new()
        );

        for bad in [
            "",
            "orders:",
            "orders:x",
            "orders:-1",
            "orders:3-1",
            "orders:0,",
            "or ders",
            "o:0-99999999",
        ] {
            assert!(bad.parse::<Scope>().is_err(), "{bad}");
        }

        let at = |topic: &str, index| TopicPartition {
            topic: TopicName::new(topic).unwrap(),
            partition: PartitionIndex(index),
        };
        assert_eq!(show(&[at("b", 1), at("a", 0), at("b", 0)]), "a:0 b:0,1");
        assert_eq!(show(&[]), "");
    }
}
