//! ElectLeaders (KIP-460): an operator elects preferred leaders, or leaders of partitions that have
//! none, even unclean ones. It must never replace a leader by a replica that may lack committed
//! records.

use milena_probe::sometimes;
use milena_types::{ErrorCode, NodeId, PartitionIndex};
use milena_wire::Str;
use milena_wire::messages::elect_leaders_request::ElectLeadersRequest;
use milena_wire::messages::elect_leaders_response::{
    ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::partition_change::{Change, Election};
use super::reassignment::Assignment;
use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{Image, Topic, online_directory};
use crate::sickness::{Fitness, Sidelined, fitness, is_cut_off};

/// A request that needs more elections is rejected as a whole, as in Kafka.
const RECORDS_MAX: usize = 10_000;

/// Kafka's election types.
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

/// Elects leaders for the requested partitions. If the request is for all partitions, the response
/// omits those that need no election.
pub(crate) fn elect_leaders(
    image: &Image,
    sick: &[Sidelined],
    request: &ElectLeadersRequest,
) -> (Decision, ElectLeadersResponse) {
    let election = match request.election_type {
        PREFERRED => Election::Preferred,
        UNCLEAN => Election::Forced,
        _ => {
            return (
                Decision::nothing(),
                error_response(ErrorCode::InvalidRequest),
            );
        }
    };

    let mut decision = Decision::nothing();
    let mut results = Vec::new();
    match &request.topic_partitions {
        Some(requested) => {
            for topic in requested {
                let mut partitions = Vec::new();
                for index in &topic.partitions {
                    let elected = elect_named(image, sick, election, &topic.topic, *index);
                    partitions.push(answer(*index, elected, &mut decision));
                }
                results.push(result(&topic.topic, partitions));
            }
        }
        None => {
            for topic in image.topics() {
                let mut partitions = Vec::new();
                for index in topic.partitions.keys() {
                    let elected = elect(image, sick, election, topic, *index);
                    let is_not_needed = elected
                        .as_ref()
                        .is_err_and(|error| error.code == ErrorCode::ElectionNotNeeded);
                    if !is_not_needed {
                        partitions.push(answer(index.get(), elected, &mut decision));
                    }
                }
                results.push(result(&Str::from(&topic.name), partitions));
            }
        }
    }

    if decision.records.len() > RECORDS_MAX {
        return (
            Decision::nothing(),
            error_response(ErrorCode::PolicyViolation),
        );
    }

    let response = ElectLeadersResponse {
        replica_election_results: results,
        ..Default::default()
    };
    (decision, response)
}

fn error_response(code: ErrorCode) -> ElectLeadersResponse {
    ElectLeadersResponse {
        error_code: code.code(),
        ..Default::default()
    }
}

fn result(topic: &Str, partition_result: Vec<PartitionResult>) -> ReplicaElectionResult {
    ReplicaElectionResult {
        topic: topic.detached(),
        partition_result,
        ..Default::default()
    }
}

/// The result for one partition. Adds the record of a successful election to `decision`.
fn answer(
    partition_id: i32,
    elected: Result<PartitionChangeRecord, ApiError>,
    decision: &mut Decision,
) -> PartitionResult {
    match elected {
        Ok(record) => {
            sometimes!("an operator's election moved a leader");
            decision
                .records
                .push(MetadataRecord::PartitionChange(record));
            PartitionResult {
                partition_id,
                ..Default::default()
            }
        }
        Err(error) => PartitionResult {
            partition_id,
            error_code: error.code.code(),
            error_message: error.text(),
            ..Default::default()
        },
    }
}

fn elect_named(
    image: &Image,
    sick: &[Sidelined],
    election: Election,
    name: &str,
    index: i32,
) -> Result<PartitionChangeRecord, ApiError> {
    let unknown = |message| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    let topic = image
        .topic(name)
        .ok_or_else(|| unknown(format!("No such topic as {name}")))?;
    if topic.partition(PartitionIndex(index)).is_none() {
        return Err(unknown(format!("No such partition as {name}-{index}")));
    }
    elect(image, sick, election, topic, PartitionIndex(index))
}

pub(super) fn elect(
    image: &Image,
    sick: &[Sidelined],
    election: Election,
    topic: &Topic,
    index: PartitionIndex,
) -> Result<PartitionChangeRecord, ApiError> {
    let partition = topic
        .partition(index)
        .expect("the caller checked the partition");
    let not_needed = match election {
        Election::Preferred => partition.leader == partition.replicas.first().copied(),
        Election::Forced | Election::Unclean | Election::Online => partition.leader.is_some(),
    };
    if not_needed {
        return Err(ApiError::new(
            ErrorCode::ElectionNotNeeded,
            "Leader election not needed for topic partition.",
        ));
    }

    // A sick replica that its ISR needs would hand over again at once.
    let is_sick_follower = |replica| {
        partition.leader.is_some_and(|leader| leader != replica)
            && (fitness(sick, partition, replica) != Fitness::Healthy || is_cut_off(sick, replica))
    };
    let is_able = |replica: NodeId| {
        image.is_active(replica)
            && online_directory(image, partition, replica)
            && !is_sick_follower(replica)
    };

    // A broker with a new, empty disk reports no directory while the partition has no leader. An
    // operator may still elect it.
    let is_last_resort =
        election == Election::Forced && !partition.replicas.iter().copied().any(is_able);
    let acceptable =
        |replica: NodeId| is_able(replica) || (is_last_resort && image.is_active(replica));
    let change = Change {
        topic: topic.id,
        index,
        partition,
        assignment: Assignment::of(partition),
        isr: partition.isr.clone(),
        unclean_shutdown: None,
        acceptable: &acceptable,
        min_insync_replicas: image.min_insync_replicas(topic.name.as_str()),
        remember_eligible: image.feature(ELIGIBLE_LEADER_REPLICAS) > 0,
        election,
        leader_recovery: partition.leader_recovery,
    };

    change.decide().ok_or_else(|| match election {
        Election::Preferred => ApiError::new(
            ErrorCode::PreferredLeaderNotAvailable,
            "The preferred leader was not available.",
        ),
        Election::Forced | Election::Unclean | Election::Online => ApiError::new(
            ErrorCode::EligibleLeadersNotAvailable,
            "Eligible topic partition leaders are not available.",
        ),
    })
}
