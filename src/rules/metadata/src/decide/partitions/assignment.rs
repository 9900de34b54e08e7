//! The partitions of a new topic, with replicas that the client or the placement chooses. An ISR
//! must never contain a broker that is not active.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::always;
use milena_types::{DirectoryId, ErrorCode, LeaderEpoch, NodeId, PartitionEpoch};
use milena_wire::messages::create_topics_request::CreatableTopic;

use crate::api_error::ApiError;
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{Image, LeaderRecovery, Partition, directory};
use crate::placement::{self, Usable};
use crate::settings::Settings;
use crate::sickness::Sidelines;

/// The partitions that `topic` requests, with Kafka's errors in Kafka's order.
pub(crate) fn new_partitions(
    image: &Image,
    settings: &Settings,
    sidelines: &Sidelines,
    topic: &CreatableTopic,
    seed: u64,
) -> Result<Vec<Partition>, ApiError> {
    if !topic.assignments.is_empty() {
        return as_assigned(image, topic);
    }
    if topic.replication_factor < -1 || topic.replication_factor == 0 {
        let message = "Replication factor must be larger than 0, or -1 to use the default value.";
        return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message));
    }
    if topic.num_partitions < -1 || topic.num_partitions == 0 {
        let message = "Number of partitions was set to an invalid non-positive value.";
        return Err(ApiError::new(ErrorCode::InvalidPartitions, message));
    }

    let partitions = partition_count(settings, topic);
    let replicas = match topic.replication_factor {
        -1 => settings.default_replication_factor,
        requested => requested,
    };
    placed_partitions(image, sidelines, partitions, replicas as usize, seed)
}

/// Places `partitions` new partitions with `replicas` replicas each.
pub(crate) fn placed_partitions(
    image: &Image,
    sidelines: &Sidelines,
    partitions: usize,
    replicas: usize,
    seed: u64,
) -> Result<Vec<Partition>, ApiError> {
    let usable: Vec<Usable> = image
        .brokers()
        .filter(|broker| broker.takes_partitions() && !broker.in_controlled_shutdown)
        .filter(|broker| !image.is_cordoned(broker.id))
        .map(Usable::of)
        .collect();
    let usable = avoiding_sick(usable, sidelines, replicas);

    let mut placed = Vec::new();
    for brokers in placement::place(&usable, partitions, replicas, seed)? {
        let Some(partition) = new_partition(image, brokers) else {
            let message = format!(
                "Unable to replicate the partition {replicas} time(s): All brokers are currently \
                 fenced or in controlled shutdown."
            );
            return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message));
        };
        placed.push(partition);
    }
    Ok(placed)
}

/// Leaves out the sidelined brokers. If a partition needs them for its number of `replicas` or of
/// racks, they only come last and do not lead, like brokers that are down.
fn avoiding_sick(mut usable: Vec<Usable>, sidelines: &Sidelines, replicas: usize) -> Vec<Usable> {
    let mut others = usable.clone();
    others.retain(|broker| !sidelines.contains(broker.id));
    let running = others.iter().filter(|broker| !broker.fenced).count();

    let racks =
        |brokers: &[Usable]| BTreeSet::from_iter(brokers.iter().map(|broker| &broker.rack)).len();
    if running >= replicas && racks(&others) >= racks(&usable).min(replicas) {
        return others;
    }

    for broker in &mut usable {
        broker.fenced |= running > 0 && sidelines.contains(broker.id);
    }
    usable
}

/// How many partitions `topic` requests, by count or by assignment; 0 if the count is invalid.
pub(crate) fn partition_count(settings: &Settings, topic: &CreatableTopic) -> usize {
    match (topic.assignments.len(), topic.num_partitions) {
        (0, -1) => settings.default_partitions as usize,
        (0, requested) => usize::try_from(requested).unwrap_or(0),
        (assigned, _) => assigned,
    }
}

/// The partitions of a topic whose replicas the client has assigned.
fn as_assigned(image: &Image, topic: &CreatableTopic) -> Result<Vec<Partition>, ApiError> {
    let invalid_request = |message: &str| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    if topic.replication_factor != -1 {
        return invalid_request(
            "A manual partition assignment was specified, but replication factor was not set \
             to -1.",
        );
    }
    if topic.num_partitions != -1 {
        return invalid_request(
            "A manual partition assignment was specified, but numPartitions was not set to -1.",
        );
    }

    let mut partitions = BTreeMap::new();
    let mut replication_factor = None;
    for assignment in &topic.assignments {
        let index = assignment.partition_index;
        if partitions.contains_key(&index) {
            return Err(invalid(format!(
                "Found multiple manual partition assignments for partition {index}"
            )));
        }

        let replicas: Vec<NodeId> = assignment.broker_ids.iter().copied().map(NodeId).collect();
        let count = replicas.len();
        let partition = assigned_partition(image, index, replicas, replication_factor)?;
        partitions.insert(index, partition);
        replication_factor = Some(count);
    }

    let is_consecutive = (0..)
        .zip(partitions.keys())
        .all(|(expected, index)| expected == *index);
    if !is_consecutive {
        return Err(invalid(
            "partitions should be a consecutive 0-based integer sequence",
        ));
    }

    Ok(partitions.into_values().collect())
}

/// A new partition on the brokers that the client names. Their number must equal
/// `replication_factor`, if that is given.
pub(crate) fn assigned_partition(
    image: &Image,
    index: i32,
    brokers: Vec<NodeId>,
    replication_factor: Option<usize>,
) -> Result<Partition, ApiError> {
    check_assignment(image, &brokers, &[], replication_factor)?;
    new_partition(image, brokers).ok_or_else(|| {
        invalid(format!(
            "All brokers specified in the manual partition assignment for partition {index} are \
             fenced or in controlled shutdown."
        ))
    })
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidReplicaAssignment, message)
}

/// Checks the brokers that a client names. A cordon keeps out all but the `current` replicas.
pub(super) fn check_assignment(
    image: &Image,
    brokers: &[NodeId],
    current: &[NodeId],
    replication_factor: Option<usize>,
) -> Result<(), ApiError> {
    if brokers.is_empty() {
        return Err(invalid(
            "The manual partition assignment includes an empty replica list.",
        ));
    }

    let distinct: BTreeSet<NodeId> = brokers.iter().copied().collect();
    for id in &distinct {
        let Some(broker) = image.broker(*id) else {
            return Err(invalid(format!(
                "The manual partition assignment includes broker {id}, but no such broker is \
                 registered."
            )));
        };

        let is_cordoned = !broker.takes_partitions() || image.is_cordoned(*id);
        if is_cordoned && !current.contains(id) {
            return Err(invalid(format!(
                "The manual partition assignment includes broker {id}, but all its log directories \
                 are cordoned."
            )));
        }
        if brokers.iter().filter(|other| *other == id).count() > 1 {
            return Err(invalid(format!(
                "The manual partition assignment includes the broker {id} more than once."
            )));
        }
    }

    if let Some(before) = replication_factor
        && before != brokers.len()
    {
        return Err(invalid(format!(
            "The manual partition assignment includes a partition with {} replica(s), but this is \
             not consistent with previous partitions, which have {before} replica(s).",
            brokers.len()
        )));
    }

    Ok(())
}

/// A new partition on `replicas`. All active brokers are in the ISR. `None` if there are none.
fn new_partition(image: &Image, replicas: Vec<NodeId>) -> Option<Partition> {
    always!(!replicas.is_empty(), "a partition has at least one replica");
    let isr: Vec<NodeId> = replicas
        .iter()
        .copied()
        .filter(|replica| image.is_active(*replica))
        .collect();

    let leader = *isr.first()?;
    Some(Partition {
        directories: replicas
            .iter()
            .map(|replica| directory_on(image, *replica))
            .collect(),
        replicas,
        isr,
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        removing: Vec::new(),
        adding: Vec::new(),
        leader: Some(leader),
        leader_recovery: LeaderRecovery::Recovered,
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
    })
}

/// Adds the replicas outside the ISR to the ELR of new `partitions` if fewer than
/// `min_insync_replicas` are active: nothing can be committed in that state, so they lack nothing
/// (KIP-966). Kafka waits for the replicas that were active, which may be lost.
pub(crate) fn fill_elr(image: &Image, min_insync_replicas: usize, partitions: &mut [Partition]) {
    if image.feature(ELIGIBLE_LEADER_REPLICAS) == 0 {
        return;
    }

    for partition in partitions {
        if partition.isr.len() < min_insync_replicas.min(partition.replicas.len()) {
            let others = partition
                .replicas
                .iter()
                .filter(|replica| !partition.isr.contains(replica));
            partition.elr = others.copied().collect();
            partition.elr.sort_unstable();
        }
    }
}

/// The directory of a new replica. A broker with several directories chooses one later (KIP-858).
pub(super) fn directory_on(image: &Image, broker: NodeId) -> DirectoryId {
    let Some(broker) = image.broker(broker) else {
        return directory::UNASSIGNED;
    };
    match broker.log_dirs[..] {
        [] => directory::MIGRATING,
        [only] => only,
        _ => directory::UNASSIGNED,
    }
}
