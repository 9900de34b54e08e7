//! Turns what a round wants into records. The round has seen an earlier image, so each part is
//! checked again. The work here is bounded, because heartbeats wait for it.

use std::collections::{BTreeMap, BTreeSet};

use crate::placement::Cause;
use milena_config::HealingConfig;
use milena_history::{NewEvent, Subject};
use milena_machine::{Decide, Now};
use milena_metadata::{
    ConfigResource, Image, LeaderRecovery, Metadata, Partition, Request, RequestInput,
};
use milena_probe::{always, sometimes};
use milena_types::{NodeId, PartitionEpoch, TopicIdPartition};
use milena_wire::Str;
use milena_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use milena_wire::metadata_record::MetadataRecord;

use crate::events::event;
use crate::ledger::{self, Ledger, OwnMove, move_of, origin};
use crate::survey::may_receive;
use crate::throttle;

/// What one round wants to change.
#[derive(Clone, Debug)]
pub struct Step {
    premises: Premises,
    marked_topics: BTreeSet<String>,
    rate: u64,
    pub(crate) lowered_rates: BTreeMap<NodeId, u64>,
    /// Each change holds only at the partition epoch that the round has seen.
    pub(crate) changes: BTreeMap<TopicIdPartition, (PartitionEpoch, Change)>,
    /// The repairs and the approvals that remain.
    pub(crate) unfinished: BTreeSet<Cause>,
    pub(crate) approved: BTreeSet<String>,
}

#[derive(Clone, Debug)]
pub(crate) enum Change {
    Start(OwnMove),
    Cancel { reason: String },
}

/// What must not change between a round and its step.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Premises {
    /// They include the mode, a hold, the approvals and the ledger.
    settings: BTreeMap<String, String>,
    /// The serving brokers, and whether each may get replicas.
    serving: Vec<(NodeId, bool)>,
}

impl Premises {
    fn of(image: &Image) -> Premises {
        let serving = image.brokers().filter(|broker| broker.is_active());
        let serving = serving.map(|broker| (broker.id, may_receive(image, broker.id)));
        Premises {
            settings: image.cluster_overrides().clone(),
            serving: serving.collect(),
        }
    }
}

impl Step {
    /// The step that only cleans up.
    pub(crate) fn new(image: &Image, config: &HealingConfig) -> Step {
        Step {
            premises: Premises::of(image),
            marked_topics: throttle::marked_topics(image),
            rate: config.bytes_per_second,
            lowered_rates: BTreeMap::new(),
            changes: BTreeMap::new(),
            unfinished: BTreeSet::new(),
            approved: BTreeSet::new(),
        }
    }

    /// The records of this step, which the caller must log and apply as one decision, and the events
    /// for its cancellations.
    pub fn decide(self, metadata: &mut Metadata, now: Now) -> (Vec<MetadataRecord>, Vec<NewEvent>) {
        if self.premises != Premises::of(metadata.image()) {
            return (Vec::new(), Vec::new());
        }

        let mut ledger = Ledger::current(metadata.image());
        ledger.unfinished = self.unfinished;

        let mut reassignments = Vec::new();
        let mut events = Vec::new();
        for (id, (epoch, change)) in self.changes {
            let Some((topic, record)) = reassign(metadata, id, epoch, &change, now) else {
                continue;
            };
            reassignments.push(record);

            // A cancelled move leaves the ledger in the next round, like a complete one.
            match change {
                Change::Start(own) => {
                    sometimes!("healing started a move");
                    ledger.unfinished.insert(own.cause);
                    ledger.moves.insert(id, own);
                }
                Change::Cancel { reason } => {
                    let index = id.partition;
                    let text =
                        format!("healing cancels its move of partition {index}, because {reason}");
                    events.push(event(Subject::Topic(topic), text));
                }
            }
        }

        let image = metadata.image();
        let cluster = ConfigResource::cluster();
        let approved = Vec::from_iter(self.approved).join(",");
        let moves = ledger
            .moves
            .iter()
            .filter_map(|(id, own)| move_of(image, *id, &own.to));
        let moves = Vec::from_iter(moves);

        // Without metadata transactions, a large decision can be cut short. The moves come last,
        // so that none runs without its throttle or without an owner.
        let mut records = throttle::rate_records(image, &moves, self.rate, &self.lowered_rates);
        records.extend(throttle::list_records(image, &moves, &self.marked_topics));
        records.extend(throttle::set(
            image,
            &cluster,
            HealingConfig::APPROVED,
            &approved,
        ));
        records.extend(throttle::set(
            image,
            &cluster,
            ledger::KEY,
            &ledger.to_text(image),
        ));
        records.extend(reassignments);
        (records, events)
    }
}

/// Decides `change` as an operator's request. Returns the name of the topic and the record, or
/// `None` if the change is outdated or refused.
fn reassign(
    metadata: &mut Metadata,
    id: TopicIdPartition,
    epoch: PartitionEpoch,
    change: &Change,
    now: Now,
) -> Option<(String, MetadataRecord)> {
    let image = metadata.image();
    let topic = image.topic_by_id(id.topic_id)?;
    let state = topic.partition(id.partition)?;
    if state.partition_epoch != epoch {
        return None;
    }

    let replicas = match change {
        Change::Start(own) => Some(own.to.iter().map(|broker| broker.get()).collect()),
        Change::Cancel { .. } if can_go_back(image, state) => None,
        Change::Cancel { .. } => return None,
    };
    let name = topic.name.to_string();
    let partition = ReassignablePartition {
        partition_index: id.partition.get(),
        replicas,
        ..Default::default()
    };
    let topic = ReassignableTopic {
        name: Str::copy_from(&name),
        partitions: vec![partition],
        ..Default::default()
    };
    let request = AlterPartitionReassignmentsRequest {
        allow_replication_factor_change: false,
        topics: vec![topic],
        ..Default::default()
    };

    let input = RequestInput {
        request: Request::AlterReassignments(request),
        requester: None,
        entropy: Vec::new(),
        quorum: None,
    };
    let record = metadata.decide(0, input, now).records.pop()?;
    if let MetadataRecord::PartitionChange(change) = &record {
        always!(
            change.leader_recovery_state != LeaderRecovery::Recovering.code(),
            "healing elected a leader of {name} uncleanly"
        );
    }
    Some((name, record))
}

/// Whether a replica from before the move can lead with all records. Otherwise a cancellation would
/// hold an unclean election in a topic that allows those.
fn can_go_back(image: &Image, state: &Partition) -> bool {
    origin(state).into_iter().any(|id| {
        state.isr.contains(&id) && image.is_active(id) && image.has_online_directory(state, id)
    })
}
