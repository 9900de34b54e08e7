//! How clients command mirrors and ask about them: with IncrementalAlterConfigs and DescribeConfigs
//! for a resource type that any other Kafka refuses. Commands and reports are JSON, in as many
//! entries as their length needs.

use milena_wire::Str;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::definition::{Mirror, Options, Phase};
use crate::login::Login;
use crate::report::BrokerReport;
use crate::state::{LastKnown, Origin, PartitionState};

/// The feature that the first mirror turns on. Nodes without mirrors can then no longer register.
pub const FEATURE: &str = "milena.mirror.version";

/// The level of [`FEATURE`] that the first wave or truncation turns on. A node with level 1 would
/// take a promoted topic for a copy, and keep a tail.
pub const WAVES_LEVEL: i16 = 2;

/// The resource type of mirrors. Kafka's own types are powers of two.
pub const RESOURCE: i8 = 77;

/// In CreateTopics, this key with an [`Origin`] makes the topic a copy. It is no setting.
pub const ORIGIN_KEY: &str = "milena.mirror.origin";

/// The end of the client id with which brokers copy the offsets of groups.
pub const COPIER_CLIENT_ID: &str = "milena-mirror-copier";

/// The length of one entry, well below the limit of a string on the wire.
const PIECE_BYTES: usize = 16 << 10;

/// A change of one mirror. Each may be sent again if its answer was lost.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// Creates the mirror.
    Create(Box<Mirror>, Login),
    /// Replaces its options.
    Configure(Options),
    /// Replaces the servers of its source together with the login, so that stored secrets never go
    /// to a new address.
    Connect(Vec<String>, Login),
    /// Changes its phase.
    Enter(Phase),
    /// Changes the phase of only the copies with these ids.
    EnterWave(Vec<String>, Phase),
    /// Has the partitions of the copy with this id end at these offsets, by their indexes.
    Truncate(String, Vec<(i32, i64)>),
    /// Replaces what is stored about its lag and its problems.
    Remember(LastKnown),
    /// Makes the existing topic with this id a copy.
    Adopt(String, Origin),
    /// Changes the state of partitions.
    Update(Vec<Update>),
    /// Notes that the mirror creates these ACLs.
    OwnAcls(Vec<String>),
    /// Notes that the mirror has deleted these ACLs.
    DisownAcls(Vec<String>),
    /// Deletes the mirror, which must have no read-only topics.
    Delete,
}

/// A change of the state of a partition. It is ignored if the leader or the state has changed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Update {
    /// The id of the copy.
    pub topic_id: String,
    /// The index of the partition.
    pub partition: i32,
    /// The epoch of its leader.
    pub leader_epoch: i32,
    /// The state from which the change was decided.
    pub before: PartitionState,
    /// The new state.
    pub after: PartitionState,
}

impl Command {
    /// The request that carries this command for `mirror`.
    pub fn to_request(&self, mirror: &str) -> IncrementalAlterConfigsRequest {
        let configs = pieces(self)
            .into_iter()
            .map(|(name, value)| AlterableConfig {
                name,
                value: Some(value),
                ..Default::default()
            });
        let resource = AlterConfigsResource {
            resource_type: RESOURCE,
            resource_name: Str::copy_from(mirror),
            configs: configs.collect(),
            ..Default::default()
        };
        IncrementalAlterConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        }
    }

    /// The command in `resource`.
    pub fn from_resource(resource: &AlterConfigsResource) -> Option<Command> {
        let pieces = resource
            .configs
            .iter()
            .filter_map(|entry| entry.value.as_deref());
        decode(&pieces.collect::<String>())
    }
}

impl BrokerReport {
    /// The request that asks a broker for its report.
    pub fn request() -> DescribeConfigsRequest {
        let resource = DescribeConfigsResource {
            resource_type: RESOURCE,
            ..Default::default()
        };
        DescribeConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        }
    }

    /// Whether `request` asks for a report.
    pub fn is_requested(request: &DescribeConfigsRequest) -> bool {
        matches!(request.resources.as_slice(), [only] if only.resource_type == RESOURCE)
    }

    /// The entries that carry this report.
    pub fn to_entries(&self) -> Vec<DescribeConfigsResourceResult> {
        let entries = pieces(self)
            .into_iter()
            .map(|(name, value)| DescribeConfigsResourceResult {
                name,
                value: Some(value),
                ..Default::default()
            });
        entries.collect()
    }

    /// The report in `result`.
    pub fn from_result(result: &DescribeConfigsResult) -> Option<BrokerReport> {
        let pieces = result
            .configs
            .iter()
            .filter_map(|entry| entry.value.as_deref());
        decode(&pieces.collect::<String>())
    }
}

/// A value of this crate as it is sent and stored.
pub fn encode(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("all keys are strings")
}

/// The value in `text`. There is no reason for a failure, since it could quote a secret.
pub fn decode<T: DeserializeOwned>(text: &str) -> Option<T> {
    serde_json::from_str(text).ok()
}

/// The numbered pieces of `value`.
pub(crate) fn pieces(value: &impl Serialize) -> Vec<(Str, Str)> {
    let text = encode(value);
    let mut rest = text.as_str();
    let mut pieces = Vec::new();
    while !rest.is_empty() {
        let (piece, after) = rest.split_at(rest.floor_char_boundary(PIECE_BYTES));
        pieces.push((Str::from(pieces.len().to_string()), Str::copy_from(piece)));
        rest = after;
    }
    pieces
}
