//! FindCoordinator: the broker that coordinates a group, a transactional id or a share partition.
//! The first request for a type of key creates the topic of its coordinators, and waits for it.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

use milena_metadata::Image;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_share::state::ShareKey;
use milena_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use milena_types::{ErrorCode, NodeId, TopicName};
use milena_wire::Str;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse};

use super::metadata::leader;
use super::undecodable;
use crate::broker::Broker;
use crate::coordinators::topic_coordinators::partition_of;

/// The first version with several keys (KIP-699).
const BATCHED_SINCE: i16 = 4;
/// The first version with coordinators of share partitions (KIP-932).
const SHARE_SINCE: i16 = 6;

/// The most keys in one request. Each takes at least two bytes in the request and a hundred in the
/// response.
const KEYS_MAX: usize = 10_000;

const NO_LEADER: &str = "The partition of the coordinator has no leader.";
const INVALID: &str = "The coordinator's type or key is invalid.";

const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;

/// The metadata for one request.
struct View<'a> {
    image: &'a Image,
    /// The listener that the client uses.
    listener: &'a str,
    access: &'a Access,
    /// Why the topic of the coordinators was not created; empty if that was not tried.
    missing_reason: &'a str,
    key_type: i8,
    version: i16,
}

/// Where a client reaches a coordinator.
struct Address {
    node_id: NodeId,
    host: Str,
    port: i32,
}

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: FindCoordinatorRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    if body.coordinator_keys.len() > KEYS_MAX {
        let named = body.coordinator_keys.len();
        let reason = format!(
            "a FindCoordinator request names {named} keys, and {KEYS_MAX} is the most it may"
        );
        return Reply::Close { reason }.ready();
    }

    let broker = broker.clone();
    let access = access.clone();
    Box::pin(async move {
        let keys = if request.version >= BATCHED_SINCE {
            &body.coordinator_keys[..]
        } else {
            slice::from_ref(&body.key)
        };
        let is_allowed = |key: &Str| match body.key_type {
            SHARE => {
                is_valid(SHARE, key, request.version)
                    && access.allows_cluster(Operation::ClusterAction)
            }
            key_type => access.allows(Operation::Describe, resource_of(key_type), key),
        };
        let may_create =
            (access.is_open() && body.key_type != SHARE) || keys.iter().any(is_allowed);

        // a client without any permission creates nothing
        let missing_reason = match topic_of(body.key_type) {
            Some(topic) if may_create => create_topic(&broker, topic).await,
            _ => String::new(),
        };

        let snapshot = broker.snapshot().await;
        let view = View {
            image: &snapshot.image,
            listener: &request.connection.listener,
            access: &access,
            missing_reason: &missing_reason,
            key_type: body.key_type,
            version: request.version,
        };
        Reply::of(&request, &view.answer(&body))
    })
}

/// The topic of the coordinators for keys of this type.
fn topic_of(key_type: i8) -> Option<&'static str> {
    match key_type {
        GROUP => Some(CONSUMER_OFFSETS),
        TRANSACTION => Some(TRANSACTION_STATE),
        SHARE => Some(SHARE_GROUP_STATE),
        _ => None,
    }
}

/// The resource that a key of a group or a transaction names.
fn resource_of(key_type: i8) -> ResourceType {
    if key_type == GROUP {
        ResourceType::Group
    } else {
        ResourceType::TransactionalId
    }
}

/// Creates the `topic` of coordinators if it does not exist, and waits for it. Returns the message
/// for the client in case the topic is still missing then.
async fn create_topic(broker: &Broker, topic: &str) -> String {
    let exists = broker.snapshot().await.image.topic(topic).is_some();
    if exists && !broker.metadata.is_opening() {
        return String::new();
    }

    let name = TopicName::new(topic).expect("it is a valid name");
    let names = BTreeSet::from([name.clone()]);
    if !exists {
        broker.auto_topic_creation.begin(None, &names).await;
    }

    // A new topic is in the metadata before its logs exist, and its coordinators with them.
    broker.auto_topic_creation.until_ended(&names).await;
    let refusal = broker.auto_topic_creation.refusal(&name).await;
    refusal.unwrap_or_else(|| format!("topic {topic} does not exist yet"))
}

impl View<'_> {
    fn answer(&self, body: &FindCoordinatorRequest) -> FindCoordinatorResponse {
        if self.version >= BATCHED_SINCE {
            let coordinators = body
                .coordinator_keys
                .iter()
                .map(|key| self.find(key))
                .collect();
            return FindCoordinatorResponse {
                coordinators,
                ..Default::default()
            };
        }

        let coordinator = self.find(&body.key);
        FindCoordinatorResponse {
            error_code: coordinator.error_code,
            error_message: coordinator.error_message,
            node_id: coordinator.node_id,
            host: coordinator.host,
            port: coordinator.port,
            ..Default::default()
        }
    }

    fn find(&self, key: &Str) -> Coordinator {
        match self.address(key) {
            Ok(address) => Coordinator {
                key: key.detached(),
                node_id: address.node_id.get(),
                host: address.host,
                port: address.port,
                error_code: ErrorCode::None.code(),
                error_message: None,
                ..Default::default()
            },
            Err((code, message)) => Coordinator {
                key: key.detached(),
                node_id: NodeId::NONE.get(),
                host: Str::new(),
                port: -1,
                error_code: code.code(),
                error_message: Some(Str::copy_from(message)),
                ..Default::default()
            },
        }
    }

    /// The coordinator of `key`, or an error code with its message.
    fn address(&self, key: &str) -> Result<Address, (ErrorCode, &str)> {
        let allowed = match self.key_type {
            GROUP | TRANSACTION => {
                self.access
                    .check(Operation::Describe, resource_of(self.key_type), key)
            }
            SHARE if self.version >= SHARE_SINCE => {
                self.access.check_cluster(Operation::ClusterAction)
            }
            _ => Ok(()),
        };
        allowed.map_err(|code| (code, denial_message(code, self.version)))?;
        if !is_valid(self.key_type, key, self.version) {
            return Err((ErrorCode::InvalidRequest, INVALID));
        }

        let unavailable = |reason| (ErrorCode::CoordinatorNotAvailable, reason);
        let topic = topic_of(self.key_type).ok_or((ErrorCode::InvalidRequest, INVALID))?;
        let topic = self
            .image
            .topic(topic)
            .ok_or(unavailable(self.missing_reason))?;
        let partition = topic
            .partition(partition_of(key, topic))
            .ok_or(unavailable(NO_LEADER))?;

        let leader = leader(self.image, partition, self.listener);
        let endpoint = self
            .image
            .broker(leader)
            .and_then(|broker| broker.endpoint(self.listener))
            .ok_or(unavailable(NO_LEADER))?;
        Ok(Address {
            node_id: leader,
            host: Str::copy_from(&endpoint.host),
            port: endpoint.port.into(),
        })
    }
}

/// Kafka's message, which is empty for one key of a batch.
fn denial_message(code: ErrorCode, version: i16) -> &'static str {
    match code {
        ErrorCode::ClusterAuthorizationFailed => "Cluster authorization failed.",
        _ if version >= BATCHED_SINCE => "",
        ErrorCode::GroupAuthorizationFailed => "Group authorization failed.",
        _ => "Transactional Id authorization failed.",
    }
}

fn is_valid(key_type: i8, key: &str, version: i16) -> bool {
    match key_type {
        GROUP | TRANSACTION => true,
        SHARE => version >= SHARE_SINCE && ShareKey::parse(key).is_some(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn code(key_type: i8, key: &'static str, version: i16) -> i16 {
        let key = Str::from(key);
        let is_batched = version >= BATCHED_SINCE;
        let body = FindCoordinatorRequest {
            key: if is_batched {
                Str::default()
            } else {
                key.clone()
            },
            coordinator_keys: if is_batched { vec![key] } else { Vec::new() },
            key_type,
            ..Default::default()
        };

        let image = Image::new();
        let view = View {
            image: &image,
            access: &Access::OPEN,
            listener: "PLAINTEXT",
            missing_reason: "",
            key_type,
            version,
        };
        let answer = view.answer(&body);
        answer
            .coordinators
            .first()
            .map_or(answer.error_code, |coordinator| coordinator.error_code)
    }

    #[test]
    fn without_topics_valid_keys_have_no_coordinator_and_invalid_ones_are_rejected() {
        let none = ErrorCode::CoordinatorNotAvailable.code();
        let invalid = ErrorCode::InvalidRequest.code();

        for version in 0..=6 {
            assert_eq!(code(GROUP, "g", version), none, "version {version}");
            assert_eq!(code(TRANSACTION, "t", version), none, "version {version}");
            assert_eq!(code(3, "x", version), invalid, "version {version}");
            let share = code(SHARE, "a:b:AAAAAAAAAAAAAAAAAAAABQ:0", version);
            assert_eq!(
                share,
                if version < SHARE_SINCE { invalid } else { none },
                "version {version}"
            );
        }

        for key in [
            "g",
            "g:0",
            ":AAAAAAAAAAAAAAAAAAAABQ:0",
            "g:x:0",
            "g:AAAAAAAAAAAAAAAAAAAABQ:x",
        ] {
            assert_eq!(code(SHARE, key, 6), invalid, "{key}");
        }
    }
}
