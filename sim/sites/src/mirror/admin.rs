//! What the owners of topics, groups and ACLs do. Each call is repeated until it succeeds.

use std::collections::BTreeMap;

use milena_client::{
    AclBinding, AclFilter, CommittedOffset, CommittedOffsets, Configured, Operation, PatternType,
    Permission, Producer, ProducerConfig, ProducerRecord, ResourceType,
};
use milena_mirror_requests::control;
use milena_mirror_rules::protocol::Command;
use milena_mirror_rules::{Options, Phase};
use milena_types::{ErrorCode, Offset, TopicPartition};

use super::lab::{Lab, NAME, say};
use crate::site::Site;

pub const QUEUE: &str = "workers";

pub async fn pause(lab: &Lab) {
    let command = async || control::enter(&lab.west.client, NAME, Phase::Paused).await;
    lab.west.eventually("pausing", command).await;
}

pub async fn resume(lab: &Lab, accepts_loss: bool) {
    let command = async || milena_mirror_admin::resume(&lab.west.client, NAME, accepts_loss).await;
    for partition in lab.west.eventually("resuming", command).await {
        say(&format!("accepted the loss in {partition}"));
    }
}

pub async fn alter(lab: &Lab, options: Options) {
    let command =
        async || control::send(&lab.west.client, NAME, Command::Configure(options.clone())).await;
    lab.west.eventually("altering", command).await;
}

pub async fn set(site: &Site, topic: &str, key: &str, value: &str) {
    site.set(Configured::Topic(topic), key, value).await;
}

/// Writes as a new idempotent producer. Without a value the record is a tombstone.
pub async fn write(site: &Site, at: &TopicPartition, key: &str, value: Option<&str>) {
    let producer = Producer::new(&site.client, ProducerConfig::default());
    site.eventually("writing", async || {
        let mut record = ProducerRecord::new(at.topic.clone(), "").key(key.to_owned());
        record.value = value.map(|value| value.to_owned().into());
        producer.send(record).await?.await
    })
    .await;
    producer.close().await;
}

/// Moves a group, or the [`QUEUE`].
pub async fn commit(site: &Site, group: &str, at: &TopicPartition, offset: Offset) {
    let starts = BTreeMap::from([(at.clone(), offset)]);
    let offsets = CommittedOffsets::from([(at.clone(), CommittedOffset::new(offset))]);
    site.eventually("committing", async || {
        let mut refused = match group {
            QUEUE => site.client.alter_share_offsets(group, &starts).await?,
            _ => site.client.alter_offsets(group, &offsets).await?,
        };
        refused.pop().map_or(Ok(()), |(_, error)| Err(error))
    })
    .await;
}

pub async fn committed(site: &Site, group: &str, at: &TopicPartition) -> Option<Offset> {
    site.eventually("fetching offsets", async || {
        let found = if group == QUEUE {
            let offsets = site
                .client
                .share_offsets(&[group])
                .await?
                .remove(group)
                .unwrap();
            offsets.map(|offsets| offsets.get(at)?.start)
        } else {
            let offsets = site.offsets_of(group).await;
            offsets.map(|offsets| Some(offsets.get(at)?.offset))
        };
        match found {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(None),
            found => found,
        }
    })
    .await
}

pub async fn delete_group(site: &Site, group: &str) {
    site.eventually("deleting a group", async || {
        site.client.delete_groups(&[group]).await
    })
    .await;
}

/// An ACL about reading the topics that begin with `prefix`.
pub fn reading(permission: Permission, user: &str, prefix: &str) -> AclBinding {
    AclBinding {
        resource_type: ResourceType::Topic,
        name: prefix.to_owned(),
        pattern_type: PatternType::Prefixed,
        principal: format!("User:{user}"),
        host: "*".to_owned(),
        operation: Operation::Read,
        permission,
    }
}

pub async fn create_acl(site: &Site, acl: AclBinding) {
    let acls = [acl];
    site.eventually("creating an ACL", async || {
        site.client.create_acls(&acls).await
    })
    .await;
}

pub async fn delete_acls(site: &Site) {
    site.eventually("deleting ACLs", async || {
        site.client.delete_acls(&[AclFilter::ANY]).await
    })
    .await;
}

/// All ACLs, sorted.
pub async fn acls(site: &Site) -> Vec<AclBinding> {
    let list = async || site.client.describe_acls(&AclFilter::ANY).await;
    let mut acls = site.eventually("listing ACLs", list).await;
    acls.sort();
    acls
}

pub async fn may_read(site: &Site, user: &str, topic: &str) -> bool {
    let mut acls = acls(site).await;
    acls.retain(|acl| acl.principal == format!("User:{user}") && acl.applies_to(topic));
    !acls.is_empty() && acls.iter().all(|acl| acl.permission == Permission::Allow)
}
