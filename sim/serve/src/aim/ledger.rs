//! Counts how often each client has fetched each offset, and keeps which clients belong to which
//! group. A Fetch request names no group, so `client.id` is the only link between the two.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use milena_types::TopicIdPartition;

/// The most entries of a ledger. A client that reads a partition straight through takes two.
pub(super) const ENTRIES_MAX: usize = 100_000;

/// What clients have fetched.
#[derive(Clone, Default, Debug)]
pub(super) struct Ledger {
    /// The deliveries of each partition, by client id.
    deliveries: BTreeMap<TopicIdPartition, BTreeMap<String, Deliveries>>,
    /// The client ids of each group.
    clients: BTreeMap<String, BTreeSet<String>>,
    entries: usize,
    /// Whether something was left out because of [`ENTRIES_MAX`].
    is_incomplete: bool,
}

/// How often each offset was delivered, as the changes of that number along the log.
#[derive(Clone, Default, Debug)]
pub(super) struct Deliveries(BTreeMap<i64, i64>);

impl Ledger {
    /// Notes that `client` was sent these offsets.
    pub(super) fn delivered(
        &mut self,
        client: &str,
        partition: TopicIdPartition,
        offsets: Range<i64>,
    ) {
        if offsets.is_empty() || !self.has_room() {
            return;
        }

        let of_partition = self.deliveries.entry(partition).or_default();
        let deliveries = of_partition.entry(client.to_owned()).or_default();
        self.entries -= deliveries.0.len();
        deliveries.change(offsets.start, 1);
        deliveries.change(offsets.end, -1);
        self.entries += deliveries.0.len();
    }

    /// Notes that `client` has joined `group`, or has committed for it.
    pub(super) fn belongs(&mut self, client: &str, group: &str) {
        if self.is_in(client, group) || !self.has_room() {
            return;
        }

        let clients = self.clients.entry(group.to_owned()).or_default();
        clients.insert(client.to_owned());
        self.entries += 1;
    }

    fn has_room(&mut self) -> bool {
        self.is_incomplete |= self.entries >= ENTRIES_MAX;
        !self.is_incomplete
    }

    pub(super) fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    /// The groups that some client belongs to.
    pub(super) fn groups(&self) -> Vec<String> {
        self.clients.keys().cloned().collect()
    }

    pub(super) fn is_in(&self, client: &str, group: &str) -> bool {
        let clients = self.clients.get(group);
        clients.is_some_and(|clients| clients.contains(client))
    }

    /// The clients of `group` that have fetched from `partition`.
    pub(super) fn readers(&self, group: &str, partition: &TopicIdPartition) -> Vec<&str> {
        let of_partition = self.deliveries.get(partition).into_iter().flatten();
        let clients = of_partition.map(|(client, _)| client.as_str());
        clients.filter(|client| self.is_in(client, group)).collect()
    }

    /// The deliveries to all clients of `group` together.
    pub(super) fn of_group(&self, group: &str, partition: &TopicIdPartition) -> Deliveries {
        let mut sum = Deliveries::default();
        for client in self.readers(group, partition) {
            for (offset, change) in &self.deliveries[partition][client].0 {
                sum.change(*offset, *change);
            }
        }
        sum
    }
}

impl Deliveries {
    fn change(&mut self, offset: i64, by: i64) {
        let change = self.0.entry(offset).or_default();
        *change += by;

        // One delivery begins where another has ended.
        if *change == 0 {
            self.0.remove(&offset);
        }
    }

    /// How often each of `offsets` was delivered. They must ascend.
    pub(super) fn counts(&self, offsets: &[i64]) -> Vec<i64> {
        let mut changes = self.0.iter().peekable();
        let mut count = 0;
        let mut counts = Vec::with_capacity(offsets.len());
        for offset in offsets {
            while let Some((_, change)) = changes.next_if(|(at, _)| *at <= offset) {
                count += change;
            }
            counts.push(count);
        }
        counts
    }
}
