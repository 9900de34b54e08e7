//! The controller's decisions, one per file. Each gets the image and a request, and returns records and a
//! response. It changes only soft state; the image changes when the records are applied.

mod acls;
mod activate;
mod alter_configs;
mod alter_partition;
mod alter_reassignments;
mod assign_directories;
mod assignment;
mod balance;
mod client_quotas;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod elect_leaders;
mod heartbeat;
mod leadership;
mod list_reassignments;
mod partition_change;
mod producer_ids;
mod reassignment;
mod register_broker;
mod register_controller;
mod replace_configs;
mod scram_credentials;
mod simultaneous_crash;
mod tokens;
mod unclean_election;
mod unregister_broker;
mod unregister_controller;
mod update_features;

use milena_machine::Note;
use milena_types::{BrokerEpoch, ErrorCode, NodeId};
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::image::{Broker, Image};

pub(crate) use acls::{create_acls, created as acl_created, delete_acls, failed_filter};
pub(crate) use activate::activate;
pub(crate) use alter_configs::{alter_configs, answer as altered};
pub(crate) use alter_partition::alter_partition;
pub(crate) use alter_reassignments::alter_reassignments;
pub(crate) use assign_directories::assign_directories;
pub(crate) use balance::{ELECTIONS_MAX, balance_leaders};
pub(crate) use client_quotas::{alter_client_quotas, answer as quota_altered};
pub(crate) use create_partitions::{answer as partitions_created, create_partitions};
pub(crate) use create_topics::{create_topics, failed_topic};
pub(crate) use delete_topics::delete_topics;
pub(crate) use elect_leaders::elect_leaders;
pub(crate) use heartbeat::{fence_expired, heartbeat};
pub(crate) use list_reassignments::list_reassignments;
pub(crate) use producer_ids::allocate_producer_ids;
pub(crate) use register_broker::register_broker;
pub(crate) use register_controller::register_controller;
pub(crate) use replace_configs::{answer as replaced, replace_configs};
pub(crate) use scram_credentials::{alter_scram_credentials, answer as credential_altered};
pub(crate) use tokens::{REMOVALS_MAX, TokenIndex, Tokens, remove_expired_tokens, token_response};
pub(crate) use unclean_election::{elect_uncleanly, may_allow_unclean};
pub(crate) use unregister_broker::unregister_broker;
pub(crate) use unregister_controller::unregister_controller;
pub(crate) use update_features::{answer as features_updated, update_features};

/// A client's request that needs more records is rejected as a whole, as in Kafka.
const RECORDS_MAX: usize = 10_000;

fn too_many_records() -> ApiError {
    ApiError::new(ErrorCode::PolicyViolation, "Unable to perform excessively large batch operation.")
}

/// The records and log messages of a decision.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Decision {
    /// The records of one batch.
    pub records: Vec<MetadataRecord>,
    /// The log messages.
    pub notes: Vec<Note>,
}

impl Decision {
    /// A decision that changes nothing.
    pub(crate) fn nothing() -> Decision {
        Decision::default()
    }

    /// A decision without log messages.
    pub(crate) fn of(records: Vec<MetadataRecord>) -> Decision {
        Decision { records, notes: Vec::new() }
    }

    /// Adds a log message.
    pub(crate) fn note(&mut self, line: String) {
        self.notes.push(Note { line, is_warning: false });
    }

    /// Adds the records and messages of `other`, which must be about other things.
    pub(crate) fn join(&mut self, other: Decision) {
        self.records.extend(other.records);
        self.notes.extend(other.notes);
    }

    /// Adds a warning: an operator must act.
    pub(crate) fn warn(&mut self, line: String) {
        self.notes.push(Note { line, is_warning: true });
    }
}

/// The broker that sent a request. `STALE_BROKER_EPOCH` unless `epoch` is that of its current registration.
pub(crate) fn check_broker_epoch(image: &Image, id: NodeId, epoch: BrokerEpoch) -> Result<&Broker, ApiError> {
    let Some(broker) = image.broker(id) else {
        let message = format!("No broker registration found for broker id {id}");
        return Err(ApiError::new(ErrorCode::StaleBrokerEpoch, message));
    };
    if broker.epoch != epoch {
        milena_probe::sometimes!("a broker sent a stale epoch");
        let message = format!("Expected broker epoch {}, but got broker epoch {epoch}", broker.epoch);
        return Err(ApiError::new(ErrorCode::StaleBrokerEpoch, message));
    }
    Ok(broker)
}
