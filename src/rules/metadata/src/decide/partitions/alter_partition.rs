//! AlterPartition (KIP-497): a leader requests another ISR, or reports that it has recovered. The
//! controller must never admit a replica that may lack committed records: a fenced broker, one in a
//! controlled shutdown (KIP-841), or one that restarted since the leader saw it (KIP-903). It must
//! also reject requests that are based on another state of the partition.

use std::collections::BTreeSet;

use milena_probe::{always, sometimes};
use milena_types::{BrokerEpoch, ErrorCode, NodeId, PartitionIndex};
use milena_wire::messages::alter_partition_request::{AlterPartitionRequest, PartitionData};
use milena_wire::messages::alter_partition_response::{
    AlterPartitionResponse, PartitionData as Altered, TopicData,
};
use milena_wire::metadata_record::MetadataRecord;

use super::partition_change::{Change, Election};
use super::reassignment::Assignment;
use crate::apply::{NO_LEADER_CHANGE, changed};
use crate::decide::{Decision, check_broker_epoch};
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{Image, LeaderRecovery, Partition, Topic, online_directory};
use crate::settings::Settings;
use crate::sickness::{Sidelines, is_kept_out};

/// The broker epoch of a replica in old request versions, which do not have it.
const EPOCH_UNKNOWN: BrokerEpoch = BrokerEpoch(-1);

/// The requested change, in any request version.
struct Requested {
    isr: Vec<(NodeId, BrokerEpoch)>,
    leader_recovery: LeaderRecovery,
}

/// Changes each partition that can be changed, independently of the others.
pub(crate) fn alter_partition(
    image: &Image,
    settings: &Settings,
    sidelines: &Sidelines,
    request: &AlterPartitionRequest,
) -> (Decision, AlterPartitionResponse) {
    let leader = NodeId(request.broker_id);
    if let Err(error) = check_broker_epoch(image, leader, BrokerEpoch(request.broker_epoch)) {
        let response = AlterPartitionResponse {
            error_code: error.code.code(),
            ..Default::default()
        };
        return (Decision::nothing(), response);
    }

    let mut decision = Decision::nothing();
    let mut seen = BTreeSet::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let known = image.topic_by_id(topic.topic_id);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for requested in &topic.partitions {
            // The image does not change within a request, so a second change of a partition would
            // use an outdated state.
            let altered = if seen.insert((topic.topic_id, requested.partition_index)) {
                alter(
                    image,
                    settings,
                    sidelines,
                    leader,
                    known,
                    requested,
                    &mut decision,
                )
            } else {
                Err(ErrorCode::InvalidRequest)
            };
            partitions.push(altered.unwrap_or_else(|code| partition_error(requested, code)));
        }

        topics.push(TopicData {
            topic_id: topic.topic_id,
            partitions,
            ..Default::default()
        });
    }

    let response = AlterPartitionResponse {
        topics,
        ..Default::default()
    };
    (decision, response)
}

fn partition_error(requested: &PartitionData, code: ErrorCode) -> Altered {
    Altered {
        partition_index: requested.partition_index,
        error_code: code.code(),
        ..Default::default()
    }
}

fn alter(
    image: &Image,
    settings: &Settings,
    sidelines: &Sidelines,
    leader: NodeId,
    topic: Option<&Topic>,
    data: &PartitionData,
    decision: &mut Decision,
) -> Result<Altered, ErrorCode> {
    let topic = topic.ok_or(ErrorCode::UnknownTopicId)?;
    let index = PartitionIndex(data.partition_index);
    let partition = topic
        .partition(index)
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let requested = check(image, leader, partition, data)?;

    // A sidelined replica joins only an ISR that takes no writes without it.
    let sick = sidelines.seen_by(leader);
    let adds_sidelined = requested.isr.iter().any(|&(replica, _)| {
        !partition.isr.contains(&replica) && is_kept_out(&sick, partition, replica)
    });
    if adds_sidelined
        && partition.isr.len() >= sidelines.replicas_needed(image, topic.name.as_str())
    {
        return Err(ErrorCode::IneligibleReplica);
    }

    // A leader that an operator elected after its log was lost reports its directory only later.
    let acceptable = |replica| {
        image.is_active(replica)
            && (replica == leader || online_directory(image, partition, replica))
    };
    let name = topic.name.as_str();
    let change = Change {
        topic: topic.id,
        index,
        partition,
        assignment: Assignment::of(partition),
        isr: requested.isr.iter().map(|(replica, _)| *replica).collect(),
        unclean_shutdown: None,
        acceptable: &acceptable,
        min_insync_replicas: image.min_insync_replicas(name),
        remember_eligible: image.feature(ELIGIBLE_LEADER_REPLICAS) > 0,
        election: Election::configured(image.unclean_leader_election(name, settings)),
        leader_recovery: requested.leader_recovery,
    };

    let mut after = partition.clone();
    if let Some(record) = change.decide() {
        after = changed(partition, &record);
        always!(
            after.partition_epoch > partition.partition_epoch,
            "C10: {record:?}"
        );
        sometimes!("an ISR grew", after.isr.len() > partition.isr.len());
        sometimes!("an ISR shrank", after.isr.len() < partition.isr.len());

        let elected = record.leader != NO_LEADER_CHANGE && record.leader != leader.get();
        decision
            .records
            .push(MetadataRecord::PartitionChange(record));
        if elected {
            return Err(ErrorCode::NewLeaderElected);
        }
    }

    Ok(Altered {
        partition_index: data.partition_index,
        error_code: ErrorCode::None.code(),
        leader_id: after.leader.unwrap_or(NodeId::NONE).get(),
        leader_epoch: after.leader_epoch.get(),
        isr: after.isr.iter().map(|replica| replica.get()).collect(),
        leader_recovery_state: after.leader_recovery.code(),
        partition_epoch: after.partition_epoch.get(),
        ..Default::default()
    })
}

/// Checks a request with Kafka's errors in Kafka's order.
fn check(
    image: &Image,
    leader: NodeId,
    partition: &Partition,
    data: &PartitionData,
) -> Result<Requested, ErrorCode> {
    // If the leader knows newer epochs than this controller, another controller must have replaced
    // this one.
    if data.leader_epoch > partition.leader_epoch.get()
        || data.partition_epoch > partition.partition_epoch.get()
    {
        return Err(ErrorCode::NotController);
    }
    if data.leader_epoch < partition.leader_epoch.get() {
        sometimes!("an AlterPartition of an earlier leader epoch was refused");
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    if partition.leader != Some(leader) {
        return Err(ErrorCode::InvalidRequest);
    }
    if data.partition_epoch < partition.partition_epoch.get() {
        sometimes!("an AlterPartition of an earlier state was refused");
        return Err(ErrorCode::InvalidUpdateVersion);
    }

    let isr = requested_isr(data);
    let distinct: BTreeSet<NodeId> = isr.iter().map(|(replica, _)| *replica).collect();
    let within = distinct
        .iter()
        .all(|replica| partition.replicas.contains(replica));
    if distinct.len() != isr.len() || !within || !distinct.contains(&leader) {
        return Err(ErrorCode::InvalidRequest);
    }

    let leader_recovery =
        LeaderRecovery::from_code(data.leader_recovery_state).ok_or(ErrorCode::InvalidRequest)?;

    // A recovering leader must be alone in the ISR, and a recovered one cannot go back (KIP-704).
    if leader_recovery == LeaderRecovery::Recovering
        && (isr.len() > 1 || partition.leader_recovery == LeaderRecovery::Recovered)
    {
        return Err(ErrorCode::InvalidRequest);
    }

    for &(replica, epoch) in &isr {
        // A new member must be in the directory that the metadata names. After a restart its broker
        // must first report where it is.
        let is_known =
            partition.isr.contains(&replica) || online_directory(image, partition, replica);
        if !is_eligible(image, replica, epoch) || !is_known {
            sometimes!("a replica was kept out of the ISR by the controller");
            return Err(ErrorCode::IneligibleReplica);
        }
    }

    Ok(Requested {
        isr,
        leader_recovery,
    })
}

/// The requested ISR. Broker epochs exist since version 3.
fn requested_isr(data: &PartitionData) -> Vec<(NodeId, BrokerEpoch)> {
    if data.new_isr_with_epochs.is_empty() {
        return data
            .new_isr
            .iter()
            .map(|replica| (NodeId(*replica), EPOCH_UNKNOWN))
            .collect();
    }

    let with_epochs = data.new_isr_with_epochs.iter();
    with_epochs
        .map(|state| (NodeId(state.broker_id), BrokerEpoch(state.broker_epoch)))
        .collect()
}

/// Whether the replica is active, in the incarnation that the leader saw.
fn is_eligible(image: &Image, replica: NodeId, epoch: BrokerEpoch) -> bool {
    let Some(broker) = image.broker(replica) else {
        return false;
    };
    broker.is_active() && (epoch == EPOCH_UNKNOWN || broker.epoch == epoch)
}
