//! The order in which a start opens logs in the background. Pure.
//!
//! Logs that requests have asked for come first, those of small requests before those of large
//! ones: a follower that fetches 10,000 partitions does not hold up a producer that needs one.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::TopicIdPartition;

/// The rank of a log that no request has asked for.
const NOT_ASKED: usize = usize::MAX;

/// The logs whose opening has not begun.
#[derive(Default)]
pub(crate) struct OpeningQueue {
    /// For each log, the size of the smallest request that has asked for it.
    ranks: BTreeMap<TopicIdPartition, usize>,
    /// The same, lowest rank first.
    order: BTreeSet<(usize, TopicIdPartition)>,
}

impl OpeningQueue {
    /// A queue of the logs of `partitions`.
    pub(crate) fn new(partitions: &BTreeSet<TopicIdPartition>) -> OpeningQueue {
        OpeningQueue {
            ranks: partitions.iter().map(|id| (*id, NOT_ASKED)).collect(),
            order: partitions.iter().map(|id| (NOT_ASKED, *id)).collect(),
        }
    }

    /// Notes that one request needs `partitions`. Those that are not in the queue are ignored.
    pub(crate) fn ask(&mut self, partitions: &[TopicIdPartition]) {
        let new_rank = partitions.len();
        for id in partitions {
            if let Some(rank) = self.ranks.get_mut(id)
                && new_rank < *rank
            {
                self.order.remove(&(*rank, *id));
                self.order.insert((new_rank, *id));
                *rank = new_rank;
            }
        }
    }

    /// Takes the log to open next.
    pub(crate) fn pop(&mut self) -> Option<TopicIdPartition> {
        let (_, id) = self.order.pop_first()?;
        self.ranks.remove(&id);
        Some(id)
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, Uuid};

    use super::*;

    fn id(index: i32) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: Uuid::ONE,
            partition: PartitionIndex(index),
        }
    }

    fn drain(mut queue: OpeningQueue) -> Vec<i32> {
        std::iter::from_fn(|| queue.pop())
            .map(|id| id.partition.get())
            .collect()
    }

    #[test]
    fn small_requests_come_before_large_ones_and_those_before_the_rest() {
        let mut queue = OpeningQueue::new(&(0..6).map(id).collect());
        queue.ask(&[2, 3, 4].map(id));
        queue.ask(&[id(4)]);
        queue.ask(&[2, 3, 4, 5].map(id));
        assert_eq!(drain(queue), [4, 2, 3, 5, 0, 1]);
    }

    #[test]
    fn a_log_is_opened_once_however_often_it_is_asked_for() {
        let mut queue = OpeningQueue::new(&(0..3).map(id).collect());
        assert_eq!(queue.pop(), Some(id(0)));
        queue.ask(&[0, 2, 2, 7].map(id));
        assert_eq!(drain(queue), [2, 1]);
    }
}
