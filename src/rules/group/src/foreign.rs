//! Tells which group a record is about, and keeps groups of types that this coordinator does not
//! serve. Their records stay in the log as they are. In memory are only their keys.

use milena_types::{ErrorCode, Instant};
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::consumer_group_current_member_assignment_key::ConsumerGroupCurrentMemberAssignmentKey;
use milena_wire::messages::consumer_group_member_metadata_key::ConsumerGroupMemberMetadataKey;
use milena_wire::messages::consumer_group_metadata_key::ConsumerGroupMetadataKey;
use milena_wire::messages::consumer_group_partition_metadata_key::ConsumerGroupPartitionMetadataKey;
use milena_wire::messages::consumer_group_regular_expression_key::ConsumerGroupRegularExpressionKey;
use milena_wire::messages::consumer_group_target_assignment_member_key::ConsumerGroupTargetAssignmentMemberKey;
use milena_wire::messages::consumer_group_target_assignment_metadata_key::ConsumerGroupTargetAssignmentMetadataKey;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::share_group_current_member_assignment_key::ShareGroupCurrentMemberAssignmentKey;
use milena_wire::messages::share_group_member_metadata_key::ShareGroupMemberMetadataKey;
use milena_wire::messages::share_group_metadata_key::ShareGroupMetadataKey;
use milena_wire::messages::share_group_state_partition_metadata_key::ShareGroupStatePartitionMetadataKey;
use milena_wire::messages::share_group_target_assignment_member_key::ShareGroupTargetAssignmentMemberKey;
use milena_wire::messages::share_group_target_assignment_metadata_key::ShareGroupTargetAssignmentMetadataKey;
use milena_wire::messages::streams_group_current_member_assignment_key::StreamsGroupCurrentMemberAssignmentKey;
use milena_wire::messages::streams_group_member_metadata_key::StreamsGroupMemberMetadataKey;
use milena_wire::messages::streams_group_metadata_key::StreamsGroupMetadataKey;
use milena_wire::messages::streams_group_target_assignment_member_key::StreamsGroupTargetAssignmentMemberKey;
use milena_wire::messages::streams_group_target_assignment_metadata_key::StreamsGroupTargetAssignmentMetadataKey;
use milena_wire::messages::streams_group_topology_key::StreamsGroupTopologyKey;
use milena_wire::{Record as _, Str};

use crate::classic::{NEVER, Subscriptions};
use crate::decision::Decision;
use crate::flat_map::FlatMap;
use crate::membership::{CommitKind, GroupType, Membership};

/// What a record says about a group. In this order, Kafka accepts their tombstones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Subject {
    /// Something else of the group, or of a member.
    Detail,
    /// A member exists.
    Member,
    /// The group exists.
    Group,
}

/// The key of a record, without the group.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Key {
    pub subject: Subject,
    record_type: i16,
    /// The member id or the regular expression; empty in records about the whole group.
    name: Str,
}

/// A record of a group that is not a classic one.
#[derive(Debug)]
pub(crate) struct TypedRecord<'a> {
    pub group_id: &'a Str,
    pub group_type: GroupType,
    pub key: Key,
    pub is_tombstone: bool,
}

/// A group of a type that is not served yet.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Foreign {
    pub group_type: GroupType,
    keys: FlatMap<Key, ()>,
}

impl Foreign {
    pub(crate) fn new(group_type: GroupType) -> Foreign {
        Foreign {
            group_type,
            keys: FlatMap::default(),
        }
    }
}

impl Membership for Foreign {
    fn group_type(&self) -> GroupType {
        self.group_type
    }

    fn state(&self) -> &'static str {
        if self.has_members() {
            "Stable"
        } else {
            "Empty"
        }
    }

    fn has_members(&self) -> bool {
        self.keys.keys().any(|key| key.subject == Subject::Member)
    }

    fn member_count(&self) -> usize {
        let keys = self.keys.keys();
        keys.filter(|key| key.subject == Subject::Member).count()
    }

    fn epoch(&self) -> i32 {
        0
    }

    fn load(&mut self, record: &GroupRecord) {
        let Some(record) = TypedRecord::of(record) else {
            return;
        };

        let mut key = record.key;
        if record.is_tombstone {
            self.keys.remove(&key);
        } else {
            key.name = key.name.detached();
            self.keys.insert(key, ());
        }
    }

    fn activate(&mut self, _: &mut Decision<'_>) {}

    fn next_check(&self) -> Instant {
        NEVER
    }

    fn expire(&mut self, _: &mut Decision<'_>) {}

    /// Members cannot be checked, and must not overwrite what others have committed.
    fn check_commit(&self, _: &OffsetCommitRequest, _: CommitKind) -> Result<(), ErrorCode> {
        Err(ErrorCode::UnknownMemberId)
    }

    fn check_fetch(&self, _: &Str, _: i32) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn subscriptions(&self) -> Subscriptions {
        if self.has_members() {
            Subscriptions::Unknown
        } else {
            Subscriptions::Known(FlatMap::default())
        }
    }

    fn tombstones(&self, group_id: &Str) -> Vec<GroupRecord> {
        self.keys
            .keys()
            .filter_map(|key| key.tombstone(group_id))
            .collect()
    }

    fn check(&self) -> Result<(), String> {
        Ok(())
    }
}

/// Implements both directions between records and keys. A row has the type of the group, the
/// [`Subject`], the record with the type of its key, and the field of the key that is
/// [`Key::name`].
macro_rules! records {
    ($($group_type:ident $subject:ident $record:ident($key:ident $(. $name:ident)?);)*) => {
        impl TypedRecord<'_> {
            /// Reads the key. `None` for records of classic groups and for offsets.
            pub(crate) fn of(record: &GroupRecord) -> Option<TypedRecord<'_>> {
                match record {
                    $(GroupRecord::$record(key, value) => Some(TypedRecord {
                        group_id: &key.group_id,
                        group_type: GroupType::$group_type,
                        key: Key {
                            subject: Subject::$subject,
                            record_type: $key::TYPE,
                            name: Option::<&Str>::None
                                $(.or(Some(&key.$name)))?
                                .cloned()
                                .unwrap_or_default(),
                        },
                        is_tombstone: value.is_none(),
                    }),)*
                    _ => None,
                }
            }
        }

        impl Key {
            /// The record that deletes the one with this key.
            #[allow(clippy::needless_update, reason = "only some keys have tagged fields")]
            fn tombstone(&self, group_id: &Str) -> Option<GroupRecord> {
                let group_id = group_id.clone();
                $(if self.record_type == $key::TYPE {
                    let key = $key { group_id, $($name: self.name.clone(),)? ..$key::default() };
                    return Some(GroupRecord::$record(key, None));
                })*
                None
            }
        }
    };
}

records! {
    Consumer Group  ConsumerGroupMetadata(ConsumerGroupMetadataKey);
    Consumer Detail ConsumerGroupPartitionMetadata(ConsumerGroupPartitionMetadataKey);
    Consumer Member ConsumerGroupMemberMetadata(ConsumerGroupMemberMetadataKey.member_id);
    Consumer Detail ConsumerGroupTargetAssignmentMetadata(ConsumerGroupTargetAssignmentMetadataKey);
    Consumer Detail ConsumerGroupTargetAssignmentMember(
        ConsumerGroupTargetAssignmentMemberKey.member_id
    );
    Consumer Detail ConsumerGroupCurrentMemberAssignment(
        ConsumerGroupCurrentMemberAssignmentKey.member_id
    );
    Consumer Detail ConsumerGroupRegularExpression(
        ConsumerGroupRegularExpressionKey.regular_expression
    );

    Share    Group  ShareGroupMetadata(ShareGroupMetadataKey);
    Share    Member ShareGroupMemberMetadata(ShareGroupMemberMetadataKey.member_id);
    Share    Detail ShareGroupTargetAssignmentMetadata(ShareGroupTargetAssignmentMetadataKey);
    Share    Detail ShareGroupTargetAssignmentMember(ShareGroupTargetAssignmentMemberKey.member_id);
    Share    Detail ShareGroupCurrentMemberAssignment(
        ShareGroupCurrentMemberAssignmentKey.member_id
    );
    Share    Detail ShareGroupStatePartitionMetadata(ShareGroupStatePartitionMetadataKey);

    Streams  Group  StreamsGroupMetadata(StreamsGroupMetadataKey);
    Streams  Member StreamsGroupMemberMetadata(StreamsGroupMemberMetadataKey.member_id);
    Streams  Detail StreamsGroupTargetAssignmentMetadata(StreamsGroupTargetAssignmentMetadataKey);
    Streams  Detail StreamsGroupTargetAssignmentMember(
        StreamsGroupTargetAssignmentMemberKey.member_id
    );
    Streams  Detail StreamsGroupCurrentMemberAssignment(
        StreamsGroupCurrentMemberAssignmentKey.member_id
    );
    Streams  Detail StreamsGroupTopology(StreamsGroupTopologyKey);
}
