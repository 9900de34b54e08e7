//! Changes the partitions of a broker that is fenced, unfenced, shut down, restarted or
//! unregistered, or whose directory failed.

use milena_probe::{always, sometimes};
use milena_types::{DirectoryId, NodeId};
use milena_wire::metadata_record::MetadataRecord;

use super::partition_change::{Change, Election};
use super::reassignment::Assignment;
use crate::apply::NO_LEADER_CHANGE;
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{Image, Partition, online_directory};
use crate::settings::Settings;

/// An event that changes the partitions of brokers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Event<'a> {
    /// These brokers are fenced, shut down or unregistered: they leave their ISRs and lead nothing.
    /// All of them are handled together, because a broker that left alone would not be eligible for
    /// partitions that the remaining ones could continue without it.
    Inactive(&'a [NodeId]),
    /// A broker is unfenced: it may become the leader of partitions without one.
    Unfenced(NodeId),
    /// Another incarnation of a broker registered. The broker leaves its ISRs. It stays in the ELR
    /// only if it still has all records that it acknowledged (KIP-966).
    Restarted(NodeId, Retained<'a>),
    /// A log directory of a broker failed: its replicas there leave their ISRs (KIP-858).
    DirectoryFailed(NodeId, DirectoryId),
}

/// The data that a restarted broker still has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Retained<'a> {
    /// The directories that still have their contents.
    pub directories: &'a [DirectoryId],
    /// How many of the acknowledged records they contain.
    pub records: Records,
    /// Whether the broker will report where its logs end. One of an earlier release does not.
    pub reports_log_ends: bool,
}

/// How many of its acknowledged records a restarted broker still has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Records {
    /// All, after an orderly shutdown.
    All,
    /// Those of topics whose records are synced before they are acknowledged.
    Synced,
    /// Unknown.
    Unknown,
}

impl Retained<'_> {
    /// Whether the replica in `directory` has all records that it acknowledged.
    fn has_all_records(&self, directory: Option<DirectoryId>, syncs_before_ack: bool) -> bool {
        // A missing directory may come back with all committed records. Until then the replica
        // cannot lead, and it loses its eligibility when its broker reports another directory. If
        // the topic does not sync before it acknowledges, only the last leader is worth waiting
        // for.
        let has_directory = directory.is_some_and(|directory| {
            let may_return = syncs_before_ack && !directory.is_reserved();
            self.directories.contains(&directory) || may_return
        });

        let has_records = match self.records {
            Records::All => true,
            Records::Synced => syncs_before_ack,
            Records::Unknown => false,
        };
        has_directory && has_records
    }
}

/// The records for all partitions that `event` changes.
pub(crate) fn partition_changes(
    image: &Image,
    settings: &Settings,
    event: Event<'_>,
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for topic in image.topics.values() {
        let unclean_election = image.unclean_leader_election(topic.name.as_str(), settings);
        let min_insync_replicas = image.min_insync_replicas(topic.name.as_str());
        let syncs_before_ack = image.syncs_before_ack(topic.name.as_str());

        for (index, partition) in &topic.partitions {
            if !is_affected(event, partition) {
                continue;
            }

            let mut isr = partition.isr.clone();
            isr.retain(|replica| !leaves_isr(event, *replica));

            let unclean_shutdown = match event {
                Event::Restarted(broker, retained) => {
                    let has_all =
                        retained.has_all_records(partition.directory_of(broker), syncs_before_ack);
                    sometimes!(
                        "a crashed broker with synced logs stayed eligible",
                        has_all && retained.records == Records::Synced
                    );
                    (!has_all).then_some(broker)
                }
                Event::Inactive(_) | Event::Unfenced(_) | Event::DirectoryFailed(..) => None,
            };

            let acceptable = |replica| {
                may_lead(image, event, replica) && online_directory(image, partition, replica)
            };
            let change = Change {
                topic: topic.id,
                index: *index,
                partition,
                assignment: Assignment::of(partition),
                isr,
                unclean_shutdown,
                acceptable: &acceptable,
                min_insync_replicas,
                remember_eligible: image.feature(ELIGIBLE_LEADER_REPLICAS) > 0,
                election: Election::configured(unclean_election),
                leader_recovery: partition.leader_recovery,
            };
            let record = change.decide_with(unconfirmed_after(event, partition));

            let must_step_down = partition
                .leader
                .is_some_and(|leader| leaves_isr(event, leader));
            let changes_leader = record
                .as_ref()
                .is_some_and(|record| record.leader != NO_LEADER_CHANGE);
            always!(
                !must_step_down || changes_leader,
                "{}-{index} keeps its leader after {event:?}",
                topic.name
            );
            records.extend(record.map(MetadataRecord::PartitionChange));
        }
    }

    records
}

/// The replicas that are [unconfirmed](Partition::unconfirmed) after `event`, if they are eligible.
fn unconfirmed_after(event: Event<'_>, partition: &Partition) -> Vec<NodeId> {
    let mut unconfirmed = partition.unconfirmed();
    if let Event::Restarted(broker, retained) = event {
        if !retained.reports_log_ends {
            unconfirmed.retain(|replica| *replica != broker);
        } else if retained.records != Records::All && !unconfirmed.contains(&broker) {
            unconfirmed.push(broker);
        }
    }
    unconfirmed
}

/// Whether `replica` leaves the ISR of the partitions that `event` affects.
fn leaves_isr(event: Event<'_>, replica: NodeId) -> bool {
    match event {
        Event::Inactive(brokers) => brokers.contains(&replica),
        Event::Restarted(broker, _) | Event::DirectoryFailed(broker, _) => broker == replica,
        Event::Unfenced(_) => false,
    }
}

fn is_affected(event: Event<'_>, partition: &Partition) -> bool {
    match event {
        Event::Inactive(brokers) => brokers.iter().any(|broker| partition.isr.contains(broker)),
        Event::Unfenced(_) => partition.leader.is_none(),
        Event::DirectoryFailed(broker, directory) => {
            partition.isr.contains(&broker) && partition.directory_of(broker) == Some(directory)
        }
        Event::Restarted(broker, _) => {
            partition.isr.contains(&broker) || partition.elr.contains(&broker)
        }
    }
}

/// Whether `replica` may lead after `event`. The image shows the state before it.
fn may_lead(image: &Image, event: Event<'_>, replica: NodeId) -> bool {
    match event {
        Event::Unfenced(broker) if broker == replica => true,
        _ => !leaves_isr(event, replica) && image.is_active(replica),
    }
}
