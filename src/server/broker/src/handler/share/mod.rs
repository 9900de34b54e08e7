//! The requests of share consumers to the leaders of partitions, and what both have in common:
//! permissions and acknowledgements.

pub mod acknowledge;
pub mod fetch;

use std::collections::BTreeMap;

use milena_config::GroupConfig;
use milena_security::acl::{Access, Operation, ResourceType};
use milena_share::partition::Acknowledgement;
use milena_share::session::SessionKey;
use milena_types::{ErrorCode, LeaderEpoch, PartitionIndex, TopicId, TopicIdPartition};

use crate::broker::Broker;
use crate::share::Session;
use crate::share::delivery::{PendingWrite, ShareError};
use crate::snapshot::{Found, Snapshot};

/// The type of acknowledgement that extends a lock (KIP-1222).
const RENEW: i8 = 4;
const RENEW_NOT_ANNOUNCED: &str = "A request that renews locks must set IsRenewAck.";

/// The acknowledgements of a request, by partition.
type Acknowledgements<'a> = BTreeMap<TopicIdPartition, Vec<Acknowledgement<'a>>>;

/// Acknowledgements that were applied or refused.
struct Applied(Vec<(TopicIdPartition, Result<PendingWrite, ShareError>)>);

impl Applied {
    /// The outcome for each partition, once it is durable.
    async fn durable(self) -> BTreeMap<TopicIdPartition, Result<(), ShareError>> {
        let mut outcomes = BTreeMap::new();
        for (partition, applied) in self.0 {
            let outcome = match applied {
                Ok(write) => write.durable().await,
                Err(error) => Err(error),
            };
            outcomes.insert(partition, outcome);
        }
        outcomes
    }
}

/// The member that a request names, if the client may act for it.
fn member(
    snapshot: &Snapshot,
    access: &Access,
    group_id: Option<&str>,
    member_id: Option<&str>,
) -> Result<SessionKey, ErrorCode> {
    if !snapshot.has_share_groups() {
        return Err(ErrorCode::UnsupportedVersion);
    }

    let group = group_id.ok_or(ErrorCode::InvalidRequest)?;
    access.check(Operation::Read, ResourceType::Group, group)?;
    SessionKey::new(group_id, member_id)
}

fn partition_id(topic_id: TopicId, index: i32) -> TopicIdPartition {
    TopicIdPartition {
        topic_id,
        partition: PartitionIndex(index),
    }
}

/// The partition on this broker, if the client may read it.
fn find(snapshot: &Snapshot, access: &Access, id: TopicIdPartition) -> Result<Found, ErrorCode> {
    let topic = snapshot.allowed_topic_of_id(access, Operation::Read, id.topic_id)?;
    snapshot.partition_of(topic, id.partition.get())
}

/// Applies the acknowledgements of each partition. Their writes begin at once.
async fn apply(
    broker: &Broker,
    access: &Access,
    session: &Session,
    acknowledgements: Acknowledgements<'_>,
    may_renew: bool,
) -> Applied {
    let snapshot = broker.snapshot().await;
    let mut applied = Vec::new();
    for (id, batches) in acknowledgements {
        let outcome = match find(&snapshot, access, id) {
            Ok(_) if batches.is_empty() => continue,
            Ok(found) => apply_to(broker, session, found, &batches, may_renew).await,
            Err(code) => Err(code.into()),
        };
        applied.push((id, outcome));
    }
    Applied(applied)
}

async fn apply_to(
    broker: &Broker,
    session: &Session,
    (partition, _): Found,
    batches: &[Acknowledgement<'_>],
    may_renew: bool,
) -> Result<PendingWrite, ShareError> {
    if !may_renew && batches.iter().any(|batch| batch.types.contains(&RENEW)) {
        return Err(ShareError::because(
            ErrorCode::InvalidRequest,
            RENEW_NOT_ANNOUNCED,
        ));
    }
    partition.readable(LeaderEpoch::UNKNOWN).await?;

    // Kafka gives this code too if no member has fetched since the broker became the leader.
    let SessionKey {
        group_id,
        member_id,
    } = &session.key;
    let delivery = broker
        .shares
        .existing_delivery(group_id, partition.id)
        .await;
    let delivery = delivery.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let write = delivery.acknowledge(member_id, batches).await?;

    for batch in batches {
        broker.shares.counters.count_acknowledged(batch);
    }
    Ok(write)
}

/// `share.record.lock.duration.ms` for a response.
fn lock_timeout_ms(config: &GroupConfig) -> i32 {
    i32::try_from(config.share.record_lock_duration.as_millis()).unwrap_or(i32::MAX)
}
