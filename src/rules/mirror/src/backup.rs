//! What a backup and a restore ask of a broker beyond Kafka's protocol.

use milena_types::Offset;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::{Str, TaggedField, UnknownTags};
use serde::{Deserialize, Serialize};

use crate::protocol::{decode, encode};

/// The resource type of a [`Hold`] in DescribeConfigs. Any other Kafka refuses it.
pub const HOLD_RESOURCE: i8 = 79;

/// The tag of a [`Placement`]. The number is far from those that Kafka gives out in order.
const PLACEMENT_TAG: u32 = 0x4d01;

/// Keeps the transactions of one broker from committing, while a backup reads where the logs end.
/// The backup chooses the number.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Hold {
    /// New commits wait. The broker answers once all earlier ones have all their markers.
    Begin(u64),
    /// Commits go on. The answer is an error if one has passed since the beginning.
    End(u64),
}

impl Hold {
    /// The request that carries it.
    pub fn to_request(self) -> DescribeConfigsRequest {
        let resource = DescribeConfigsResource {
            resource_type: HOLD_RESOURCE,
            resource_name: Str::from(encode(&self)),
            ..Default::default()
        };
        DescribeConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        }
    }

    /// The hold in `request`, if it is one.
    pub fn from_request(request: &DescribeConfigsRequest) -> Option<Hold> {
        match request.resources.as_slice() {
            [only] if only.resource_type == HOLD_RESOURCE => decode(&only.resource_name),
            _ => None,
        }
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
