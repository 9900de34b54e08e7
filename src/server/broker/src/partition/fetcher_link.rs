//! Which fetcher fetches for a follower.
//!
//! A partition that is assigned to another fetcher stays with the old one until the new one claims
//! it. The new one may be waiting for an answer for `replica.fetch.wait.max.ms`, and producers would
//! wait with it if nobody fetched meanwhile. A late answer to the old fetcher is stale, or has the
//! records that the new one asks for.

use std::sync::Arc;

use milena_types::TopicIdPartition;

use crate::fetch::changes::Changes;

/// The partitions that a fetcher must look at. It also identifies that fetcher.
pub(crate) type FetcherChanges = Arc<Changes<TopicIdPartition>>;

/// The fetcher of one partition.
pub(crate) struct FetcherLink {
    pub(super) partition: TopicIdPartition,
    assigned: Option<FetcherChanges>,
    active: Option<FetcherChanges>,
}

impl FetcherLink {
    pub(crate) fn new(partition: TopicIdPartition) -> FetcherLink {
        FetcherLink {
            partition,
            assigned: None,
            active: None,
        }
    }

    /// Lets `fetcher` claim the partition. Returns whether that is new.
    pub(crate) fn assign(&mut self, fetcher: &FetcherChanges) -> bool {
        let is_new = !is_same(&self.assigned, fetcher);
        self.assigned = Some(fetcher.clone());
        is_new
    }

    /// Assigns the partition to `to`, unless new metadata has taken it from `from` meanwhile. Returns
    /// whether `to` has got it now.
    pub(crate) fn pass(&mut self, from: &FetcherChanges, to: &FetcherChanges) -> bool {
        is_same(&self.assigned, from) && self.assign(to)
    }

    /// Takes the partition from all fetchers.
    pub(crate) fn release(&mut self) {
        self.notify();
        self.assigned = None;
        self.active = None;
    }

    /// Hands the partition over if it is assigned to `fetcher`. Returns whether `fetcher` has it.
    pub(crate) fn claim(&mut self, fetcher: &FetcherChanges) -> bool {
        if is_same(&self.assigned, fetcher) && !self.is_active(fetcher) {
            self.notify();
            self.active = Some(fetcher.clone());
        }
        self.is_active(fetcher)
    }

    /// Whether `fetcher` has the partition.
    pub(crate) fn is_active(&self, fetcher: &FetcherChanges) -> bool {
        is_same(&self.active, fetcher)
    }

    /// Makes the active fetcher look at the partition again.
    pub(crate) fn notify(&self) {
        if let Some(fetcher) = &self.active {
            fetcher.add(self.partition);
        }
    }
}

fn is_same(known: &Option<FetcherChanges>, fetcher: &FetcherChanges) -> bool {
    known
        .as_ref()
        .is_some_and(|known| Arc::ptr_eq(known, fetcher))
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, Uuid};
    use milena_world::SteppedWorld;

    use super::*;

    #[test]
    fn the_old_fetcher_goes_on_until_the_new_one_claims_the_partition() {
        let world = SteppedWorld::new();
        let [old, new] = [(); 2].map(|()| Arc::new(Changes::new(&world.runtime())));
        let id = TopicIdPartition {
            topic_id: Uuid::ONE,
            partition: PartitionIndex(0),
        };
        let mut link = FetcherLink::new(id);
        assert!(link.assign(&old) && link.claim(&old));

        assert!(link.assign(&new) && !link.assign(&new));
        assert!(link.claim(&old) && old.take().is_empty());

        assert!(link.claim(&new));
        assert!(old.take().contains(&id) && !link.claim(&old));

        link.release();
        assert!(new.take().contains(&id) && !link.claim(&new));
    }

    #[test]
    fn a_fetcher_passes_on_only_what_is_still_assigned_to_it() {
        let world = SteppedWorld::new();
        let [own, sibling, of_new_leader] =
            [(); 3].map(|()| Arc::new(Changes::new(&world.runtime())));
        let mut link = FetcherLink::new(TopicIdPartition {
            topic_id: Uuid::ONE,
            partition: PartitionIndex(0),
        });
        assert!(link.assign(&own) && link.claim(&own));
        assert!(link.pass(&own, &sibling) && link.claim(&sibling));

        assert!(link.assign(&of_new_leader));
        assert!(!link.pass(&sibling, &own));
        assert!(link.claim(&of_new_leader));
    }
}
