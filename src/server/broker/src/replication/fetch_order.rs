//! The order of the partitions in a fetch request: those that got records last come last, as in
//! Kafka. A leader fills its response in this order, so a partition that is always last could
//! starve, and a batch that is larger than the limit is only sent for the first partition.

use std::collections::BTreeMap;

use milena_types::TopicIdPartition;

/// The order in which partitions got records.
#[derive(Debug, Default)]
pub(crate) struct FetchOrder {
    last_records: BTreeMap<TopicIdPartition, u64>,
    count: u64,
}

impl FetchOrder {
    /// Notes that `partition` got records.
    pub(crate) fn got_records(&mut self, partition: TopicIdPartition) {
        self.count += 1;
        self.last_records.insert(partition, self.count);
    }

    /// Sorts `all`: first those that never got records, then those that waited longest. Forgets all
    /// other partitions.
    pub(crate) fn sort<T>(&mut self, all: &mut [T], id: impl Fn(&T) -> TopicIdPartition) {
        let mut last_records = BTreeMap::new();
        for partition in all.iter().map(&id) {
            if let Some(&turn) = self.last_records.get(&partition) {
                last_records.insert(partition, turn);
            }
        }

        self.last_records = last_records;
        all.sort_by_key(|item| self.last_records.get(&id(item)).copied().unwrap_or(0));
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, Uuid};
    use proptest::prelude::*;

    use super::*;

    fn id(index: usize) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: Uuid::ONE,
            partition: PartitionIndex(index as i32),
        }
    }

    /// The response of a leader: batches in the order of the request, as long as they fit; the
    /// first one in any case.
    fn answer(asked: &[usize], batch: &[usize], budget: usize) -> Vec<usize> {
        let mut left = budget;
        let mut served = Vec::new();
        for index in asked {
            if batch[*index] <= left || served.is_empty() {
                left = left.saturating_sub(batch[*index]);
                served.push(*index);
            }
        }
        served
    }

    proptest! {
        #[test]
        fn every_partition_gets_records_within_as_many_responses_as_there_are_partitions(
            batch in prop::collection::vec(1usize..200, 1..12), budget in 0usize..300,
        ) {
            let mut order = FetchOrder::default();
            let mut waited = vec![0; batch.len()];
            for _ in 0..60 {
                let mut asked: Vec<usize> = (0..batch.len()).collect();
                order.sort(&mut asked, |index| id(*index));
                waited.iter_mut().for_each(|rounds| *rounds += 1);
                for index in answer(&asked, &batch, budget) {
                    order.got_records(id(index));
                    waited[index] = 0;
                }
                prop_assert!(waited.iter().all(|rounds| *rounds < batch.len()), "{:?}", waited);
            }
        }
    }

    #[test]
    fn partitions_that_are_not_followed_any_more_are_forgotten() {
        let mut order = FetchOrder::default();
        (0..3).for_each(|index| order.got_records(id(index)));
        let mut asked = [2, 0];
        order.sort(&mut asked, |index| id(*index));
        assert_eq!((asked, order.last_records.len()), ([0, 2], 2));
    }
}
