//! Partitions that a Produce request contains more than once. As in Kafka, only the last one
//! counts, and it is answered once.

use milena_probe::always;
use milena_types::Uuid;
use milena_wire::messages::produce_request::TopicProduceData;

/// The position of a partition in a request: the index of its topic, and its own index in the
/// topic.
pub(super) type Place = (u32, u32);

/// One mention of a partition in a request. Those of the same partition sort in the order of the
/// request.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Mention {
    /// The rank of the topic, and the index of the partition.
    partition: (u32, i32),
    place: Place,
}

/// The positions of partitions that occur again later, in the order of the request. The usual
/// request, with one topic and its partitions in order, needs no allocation.
pub(super) fn superseded(topics: &[TopicProduceData]) -> Vec<Place> {
    let ranks = ranks(topics);
    let mentions = || {
        topics.iter().enumerate().flat_map(|(topic, data)| {
            let rank = ranks.get(topic).copied().unwrap_or(0);
            let partitions = data.partition_data.iter().enumerate();
            partitions.map(move |(position, data)| Mention {
                partition: (rank, data.index),
                place: (topic as u32, position as u32),
            })
        })
    };

    if mentions().is_sorted_by(|first, second| first.partition < second.partition) {
        return Vec::new();
    }

    let mut mentions: Vec<Mention> = mentions().collect();
    mentions.sort_unstable();

    let mut superseded = Vec::new();
    for pair in mentions.windows(2) {
        if pair[0].partition == pair[1].partition {
            always!(pair[0].place < pair[1].place, "the last one counts");
            superseded.push(pair[0].place);
        }
    }
    superseded.sort_unstable();
    superseded
}

/// A number for each topic, equal for equal topics; empty for a single topic. Names can be long, so
/// they are compared once for each topic.
fn ranks(topics: &[TopicProduceData]) -> Vec<u32> {
    fn key(topic: &TopicProduceData) -> (Uuid, &[u8]) {
        (topic.topic_id, topic.name.as_bytes())
    }

    if topics.len() <= 1 {
        return Vec::new();
    }

    let mut order: Vec<u32> = (0..topics.len() as u32).collect();
    order.sort_unstable_by_key(|topic| key(&topics[*topic as usize]));

    let mut ranks = vec![0; topics.len()];
    let mut rank = 0;
    for pair in order.windows(2) {
        let previous = pair[0] as usize;
        let next = pair[1] as usize;
        rank += u32::from(key(&topics[previous]) != key(&topics[next]));
        ranks[next] = rank;
    }

    ranks
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use milena_wire::Str;
    use milena_wire::messages::produce_request::PartitionProduceData;
    use proptest::prelude::*;

    use super::*;

    fn topic(name: &str, id: u8, partitions: &[i32]) -> TopicProduceData {
        let partition = |index: &i32| PartitionProduceData {
            index: *index,
            ..Default::default()
        };
        TopicProduceData {
            name: Str::copy_from(name),
            topic_id: Uuid([id; 16]),
            partition_data: partitions.iter().map(partition).collect(),
            ..Default::default()
        }
    }

    #[test]
    fn partitions_that_occur_once_are_not_superseded() {
        assert_eq!(superseded(&[]), []);
        assert_eq!(superseded(&[topic("a", 0, &[0, 1, 2])]), []);

        assert_eq!(
            superseded(&[
                topic("b", 0, &[2, 0, 1]),
                topic("a", 0, &[0]),
                topic("", 1, &[0])
            ]),
            []
        );
    }

    #[test]
    fn of_ten_thousand_equal_partitions_the_last_one_counts() {
        let one = topic("a", 0, &[0; 10_000]);
        assert_eq!(superseded(std::slice::from_ref(&one)).len(), 9_999);
        let twice = [one, topic("a", 0, &[0])];
        assert_eq!(superseded(&twice).len(), 10_000);
        assert_eq!(superseded(&twice).last(), Some(&(0, 9_999)));
    }

    proptest! {
        #[test]
        fn the_result_is_that_of_a_map(
            topics in prop::collection::vec(
                ("[ab]?", 0..2u8, prop::collection::vec(-1..3, 0..5)),
                0..6,
            )
        ) {
            let topics: Vec<_> =
                topics.iter().map(|(name, id, partitions)| topic(name, *id, partitions)).collect();
            let mut last = BTreeMap::new();
            let mut all = Vec::new();
            for (at, topic) in topics.iter().enumerate() {
                for (nth, data) in topic.partition_data.iter().enumerate() {
                    let place = (at as u32, nth as u32);
                    let key = (topic.topic_id, topic.name.as_str().to_owned(), data.index);
                    last.insert(key, place);
                    all.push(place);
                }
            }
            let left: Vec<Place> = last.into_values().collect();
            all.retain(|place| !left.contains(place));
            prop_assert_eq!(superseded(&topics), all);
        }
    }
}
