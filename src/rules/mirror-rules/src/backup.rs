//! What a backup and a restore ask of a broker beyond Kafka's protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use milena_types::Offset;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use milena_wire::{Str, TaggedField, UnknownTags};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::protocol::{decode, pieces};

/// The resource type of a [`BackupRequest`] in DescribeConfigs. Any other Kafka refuses it.
pub const BACKUP_RESOURCE: i8 = 79;

/// The tag of a [`Placement`]. The number is far from those that Kafka gives out in order.
const PLACEMENT_TAG: u32 = 0x4d01;
/// The tag of the keys of a [`ScramLogin`].
const LOGIN_TAG: u32 = 0x4d10;

/// High watermarks, by topic and partition.
pub type Ends = BTreeMap<String, BTreeMap<i32, i64>>;

/// What a backup asks of one broker. Decision 0040 explains the order.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupRequest {
    /// Asks for a [`Bookmark`] in each partition of `__consumer_offsets` that the broker leads.
    Bookmarks,
    /// Has the broker find [`Ends`] at which no transaction is half committed. It sends the next three
    /// requests itself, so no commit waits for a distant backup.
    Cut {
        /// All live brokers.
        brokers: BTreeSet<i32>,
        /// The topics, in the order in which their ends are read.
        turns: Vec<BTreeSet<String>>,
    },
    /// Begins the hold with this number: new commits wait. The broker answers once all earlier ones
    /// have all their markers.
    Begin(u64),
    /// Asks for the [`Ends`] of the partitions of these topics that the broker leads.
    Ends(BTreeSet<String>),
    /// Commits go on. The answer is an error if one has passed since the beginning.
    End(u64),
    /// Asks for each [`OffsetChange`] between a bookmark and an end, by partition.
    OffsetChanges(BTreeMap<i32, (Bookmark, i64)>),
    /// Asks for each [`ScramLogin`].
    Logins,
}

/// Where a partition of `__consumer_offsets` stood before a backup read its groups.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Bookmark {
    /// The epoch of its leader.
    pub leader_epoch: i32,
    /// Its log end offset.
    pub end: i64,
    /// The first offsets of its open transactions.
    pub open: Vec<i64>,
}

/// The commit or the deletion of a group's offset.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OffsetChange {
    /// The id of the group.
    pub group: String,
    /// The topic that it reads.
    pub topic: String,
    /// The index of the partition.
    pub partition: i32,
    /// The offset and its metadata. `None`: it was deleted.
    pub committed: Option<(i64, String)>,
}

/// What a cluster stores of a password. Nobody can log in with it, but it lets one test guesses.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramLogin {
    /// The name of the user.
    pub user: String,
    /// Kafka's code of the mechanism.
    pub mechanism: i8,
    /// The rounds of PBKDF2.
    pub iterations: i32,
    /// The salt.
    pub salt: Vec<u8>,
    /// The stored key, followed by the server key.
    pub keys: Vec<u8>,
}

impl BackupRequest {
    /// The request that carries it. Its JSON begins in the name, and goes on in the keys.
    pub fn to_request(&self) -> DescribeConfigsRequest {
        let mut pieces = pieces(self).into_iter().map(|(_, piece)| piece);
        let resource = DescribeConfigsResource {
            resource_type: BACKUP_RESOURCE,
            resource_name: pieces.next().unwrap_or_default(),
            configuration_keys: Some(pieces.collect()),
            ..Default::default()
        };
        DescribeConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        }
    }

    /// What `request` asks, if it comes from a backup.
    pub fn from_request(request: &DescribeConfigsRequest) -> Option<BackupRequest> {
        match request.resources.as_slice() {
            [only] if only.resource_type == BACKUP_RESOURCE => {
                let mut text = only.resource_name.to_string();
                text.extend(only.configuration_keys.iter().flatten().map(Str::as_str));
                decode(&text)
            }
            _ => None,
        }
    }
}

/// The result that carries `answer` to a [`BackupRequest`].
pub fn to_result(answer: &impl Serialize) -> DescribeConfigsResult {
    let entries = pieces(answer)
        .into_iter()
        .map(|(name, value)| DescribeConfigsResourceResult {
            name,
            value: Some(value),
            ..Default::default()
        });
    DescribeConfigsResult {
        resource_type: BACKUP_RESOURCE,
        error_message: None,
        configs: entries.collect(),
        ..Default::default()
    }
}

/// The answer in `result`. Earlier releases answer a hold without any entry.
pub fn from_result<T: DeserializeOwned>(result: &DescribeConfigsResult) -> Option<T> {
    let pieces = result
        .configs
        .iter()
        .filter_map(|entry| entry.value.as_deref());
    let text: String = pieces.collect();
    decode(if text.is_empty() { "null" } else { &text })
}

impl ScramLogin {
    /// In AlterUserScramCredentials, these tagged fields take the place of the salted password.
    pub fn to_tags(&self) -> UnknownTags {
        UnknownTags::from(vec![TaggedField {
            tag: LOGIN_TAG,
            data: self.keys.clone().into(),
        }])
    }

    /// The keys among `tags`.
    pub fn keys_in(tags: &UnknownTags) -> Option<&[u8]> {
        let field = tags.iter().find(|field| field.tag == LOGIN_TAG)?;
        Some(&field.data)
    }
}

impl fmt::Debug for ScramLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramLogin")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

/// In a partition of a Produce request: the batches come from a backup, and keep their offsets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Placement {
    /// The log start offset of the restored partition.
    pub start: Offset,
    /// The offset up to which earlier requests have filled the log. Compacted batches have gaps, so
    /// their own offsets would not show that records are missing before them.
    pub after: Offset,
}

impl Placement {
    /// The tagged fields that carry it.
    pub fn to_tags(self) -> UnknownTags {
        let offsets = [self.start, self.after].map(|offset| offset.get().to_be_bytes());
        UnknownTags::from(vec![TaggedField {
            tag: PLACEMENT_TAG,
            data: offsets.concat().into(),
        }])
    }

    /// The placement among `tags`.
    pub fn from_tags(tags: &UnknownTags) -> Option<Placement> {
        let field = tags.iter().find(|field| field.tag == PLACEMENT_TAG)?;
        let (start, after) = field.data.split_first_chunk()?;
        Some(Placement {
            start: Offset(i64::from_be_bytes(*start)),
            after: Offset(i64::from_be_bytes(after.try_into().ok()?)),
        })
    }
}
