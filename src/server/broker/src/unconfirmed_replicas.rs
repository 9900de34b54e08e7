//! Gathers the log ends that the controller compares before it lets a replica lead whose broker has
//! started without proof of a clean shutdown (decision 0015). It never waits for a disk.

use milena_metadata::{LogEnd, LogEnds};
use milena_runtime::{Runtime, Shared};
use milena_types::{BrokerEpoch, LeaderEpoch, TopicIdPartition};

use crate::registration::Registration;
use crate::snapshot::{Hosted, Snapshot};

/// The replicas of this broker that are [unconfirmed](milena_metadata::Partition::unconfirmed).
pub(crate) struct UnconfirmedReplicas {
    /// Only a registration adds any, so the metadata is searched once for each broker epoch.
    known: Shared<(BrokerEpoch, Vec<TopicIdPartition>)>,
}

impl UnconfirmedReplicas {
    pub(crate) fn new(runtime: &Runtime) -> UnconfirmedReplicas {
        UnconfirmedReplicas {
            known: runtime.shared((BrokerEpoch(-1), Vec::new())),
        }
    }

    /// The ends of the open logs whose partitions have no leader.
    pub(crate) fn log_ends(&self, snapshot: &Snapshot, registration: &Registration) -> LogEnds {
        let mut ends = LogEnds::default();
        for id in self.current(snapshot, registration) {
            if let Some(end) = log_end(snapshot, id) {
                ends.0.insert(id, end);
            }
        }
        ends
    }

    fn current(&self, snapshot: &Snapshot, registration: &Registration) -> Vec<TopicIdPartition> {
        let image = &snapshot.image;
        let node = registration.node_id;
        let epoch = registration.epoch();
        if image
            .broker(node)
            .is_none_or(|broker| broker.epoch != epoch)
        {
            return Vec::new();
        }

        let is_unconfirmed = |id: &TopicIdPartition| {
            let registered = image.partition(id.topic_id, id.partition);
            registered.is_some_and(|registered| registered.unconfirmed().contains(&node))
        };
        self.known.with_now(|(searched_in, ids)| {
            if *searched_in != epoch {
                *searched_in = epoch;
                *ids = image
                    .topics()
                    .flat_map(|topic| topic.partition_ids())
                    .collect();
            }

            ids.retain(is_unconfirmed);
            ids.shrink_to_fit();
            ids.clone()
        })
    }
}

fn log_end(snapshot: &Snapshot, id: TopicIdPartition) -> Option<LogEnd> {
    let registered = snapshot.image.partition(id.topic_id, id.partition)?;
    let Hosted::Online(partition) = snapshot.hosted.get(&id)? else {
        return None;
    };
    if registered.leader.is_some() {
        return None;
    }

    let view = partition.view_now();
    let offset = view.log_end_offset.offset();
    let last_epoch = view.epochs().epoch_at(offset.plus(-1));
    Some(LogEnd {
        leader_epoch: registered.leader_epoch,
        last_epoch: last_epoch.unwrap_or(LeaderEpoch::UNKNOWN),
        offset,
    })
}
