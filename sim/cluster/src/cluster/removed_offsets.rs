//! Finds the committed offsets that a group coordinator removes, and what its log says about each.
//! It reads the records by rules of its own. The oracle `offset-expiry` judges the result.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_broker::CoordinatorEntry;
use milena_types::Timestamp;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use milena_wire::messages::group_metadata_value::GroupMetadataValue;
use milena_wire::messages::offset_commit_key::OffsetCommitKey;
use milena_wire::messages::offset_commit_value::OffsetCommitValue;
use milena_wire::{Str, decode_prefix};

use crate::observation::OffsetUse;

/// The offsets that `entries` remove.
pub(super) fn removed_by(entries: &[CoordinatorEntry]) -> Vec<OffsetCommitKey> {
    let mut keys = Vec::new();
    for entry in entries {
        if let CoordinatorEntry::Plain(record) = entry
            && record.value.is_none()
            && let Some(GroupRecord::OffsetCommit(key, _)) = decode(entry)
        {
            keys.push(key);
        }
    }
    keys
}

/// The records in `log`, each with whether it is part of a transaction.
pub(super) fn records_in(log: &[CoordinatorEntry]) -> Vec<(GroupRecord, bool)> {
    let mut records = Vec::new();
    for entry in log {
        let is_transactional = matches!(entry, CoordinatorEntry::Transactional(..));
        records.extend(decode(entry).map(|record| (record, is_transactional)));
    }
    records
}

/// How the group uses `offset` after `records`. `None` if it has no such offset.
pub(super) fn use_of(
    offset: &OffsetCommitKey,
    records: &[(GroupRecord, bool)],
) -> Option<OffsetUse> {
    let mut commit: Option<&OffsetCommitValue> = None;
    let mut classic = None;
    let mut members = BTreeMap::new();

    for (record, is_transactional) in records {
        match record {
            GroupRecord::OffsetCommit(key, value) if key == offset => {
                // A transaction may be aborted, so the older of both commits counts.
                let both = commit.into_iter().chain(value);
                commit = if *is_transactional {
                    both.min_by_key(|commit| commit.commit_timestamp)
                } else {
                    value.as_ref()
                };
            }
            GroupRecord::GroupMetadata(key, value) if key.group == offset.group => {
                classic = value.as_ref();
            }
            GroupRecord::ConsumerGroupMemberMetadata(key, value)
                if key.group_id == offset.group =>
            {
                let is_subscribed = value
                    .as_ref()
                    .is_some_and(|member| member.subscribed_topic_names.contains(&offset.topic));
                members.insert(&key.member_id, is_subscribed);
            }
            _ => {}
        }
    }

    members.retain(|_, is_subscribed| *is_subscribed);
    let subscriber = match classic {
        Some(group) => classic_subscriber(group, &offset.topic),
        None => members.into_keys().next(),
    };
    let empty_since = classic
        .filter(|group| group.members.is_empty() && !group.protocol_type.is_empty())
        .and_then(|group| known(group.current_state_timestamp));

    let commit = commit?;
    Some(OffsetUse {
        committed_at: Timestamp(commit.commit_timestamp),
        expires_at: known(commit.expire_timestamp),
        subscriber: subscriber.cloned(),
        empty_since,
    })
}

/// A member of `group` that has subscribed to `topic`.
fn classic_subscriber<'a>(group: &'a GroupMetadataValue, topic: &Str) -> Option<&'a Str> {
    let mut members = group.members.iter();
    let member = members.find(|member| topics_in(&member.subscription).contains(topic))?;
    Some(&member.member_id)
}

/// The topics in a consumer's subscription. They follow its version, and are the same in each.
fn topics_in(subscription: &Bytes) -> Vec<Str> {
    let mut rest = subscription.slice(size_of::<i16>().min(subscription.len())..);
    let decoded = decode_prefix::<ConsumerProtocolSubscription>(&mut rest, 0);
    decoded.map(|all| all.topics).unwrap_or_default()
}

fn decode(entry: &CoordinatorEntry) -> Option<GroupRecord> {
    match entry {
        CoordinatorEntry::Plain(record) | CoordinatorEntry::Transactional(_, record) => {
            GroupRecord::decode(&record.key, record.value.as_ref()).ok()
        }
        CoordinatorEntry::End(..) => None,
    }
}

fn known(ms: i64) -> Option<Timestamp> {
    (ms >= 0).then_some(Timestamp(ms))
}
