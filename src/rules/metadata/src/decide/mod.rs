//! The controller's decisions, one per file. Each gets the image and a request, and returns records
//! and a response. It changes only soft state; the image changes when the records are applied.

mod brokers;
mod cluster;
pub(crate) mod configs;
mod mirrors;
mod partitions;
mod security;
mod topics;

use milena_machine::{EventKind, Note, Subject};
use milena_types::{BrokerEpoch, ErrorCode, NodeId};
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::image::{Broker, Image};

pub(crate) use brokers::heartbeat::{fence_expired, heartbeat};
pub(crate) use brokers::register_broker::register_broker;
pub(crate) use brokers::unregister_broker::unregister_broker;
pub(crate) use cluster::activate::activate;
pub(crate) use cluster::producer_ids::allocate_producer_ids;
pub(crate) use cluster::register_controller::register_controller;
pub(crate) use cluster::unregister_controller::unregister_controller;
pub(crate) use cluster::update_features::{answer as features_updated, update_features};
pub(crate) use configs::alter_configs::{alter_configs, answer as altered};
pub use configs::broker_changes::BrokerChange;
pub(crate) use configs::replace_configs::{answer as replaced, replace_configs};
pub(crate) use partitions::alter_partition::alter_partition;
pub(crate) use partitions::alter_reassignments::alter_reassignments;
pub(crate) use partitions::assign_directories::assign_directories;
pub(crate) use partitions::balance::{ELECTIONS_MAX, balance_leaders};
pub(crate) use partitions::compare_logs::LogComparison;
pub(crate) use partitions::elect_leaders::elect_leaders;
pub(crate) use partitions::list_reassignments::list_reassignments;
pub(crate) use partitions::sideline::judge_symptoms;
pub(crate) use partitions::unclean_election::{elect_uncleanly, may_allow_unclean};
pub(crate) use security::acls::{create_acls, created as acl_created, delete_acls, failed_filter};
pub(crate) use security::client_quotas::{alter_client_quotas, answer as quota_altered};
pub(crate) use security::scram_credentials::{
    alter_scram_credentials, answer as credential_altered,
};
pub(crate) use security::tokens::{
    REMOVALS_MAX, TokenIndex, Tokens, remove_expired_tokens, token_response,
};
pub(crate) use topics::create_partitions::{answer as partitions_created, create_partitions};
pub(crate) use topics::create_topics::{create_topics, failed_topic};
pub(crate) use topics::delete_topics::delete_topics;

/// A client's request that needs more records is rejected as a whole, as in Kafka.
const RECORDS_MAX: usize = 10_000;

fn too_many_records() -> ApiError {
    ApiError::new(
        ErrorCode::PolicyViolation,
        "Unable to perform excessively large batch operation.",
    )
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
        Decision {
            records,
            notes: Vec::new(),
        }
    }

    /// Adds a log message.
    pub(crate) fn note(&mut self, line: String) {
        self.notes.push(Note {
            line,
            is_warning: false,
            event: None,
            event_text: None,
        });
    }

    /// Adds a log message that also goes into the history of `broker`.
    pub(crate) fn record(&mut self, broker: NodeId, kind: EventKind, line: String) {
        self.notes.push(Note {
            line,
            is_warning: false,
            event: Some((Subject::Broker(broker), kind)),
            event_text: None,
        });
    }

    /// Adds the records and messages of `other`, which must be about other things.
    pub(crate) fn join(&mut self, other: Decision) {
        self.records.extend(other.records);
        self.notes.extend(other.notes);
    }

    /// Adds a warning: an operator must act.
    pub(crate) fn warn(&mut self, line: String) {
        self.notes.push(Note {
            line,
            is_warning: true,
            event: None,
            event_text: None,
        });
    }
}

/// The broker that sent a request. `STALE_BROKER_EPOCH` unless `epoch` is that of its current
/// registration.
pub(crate) fn check_broker_epoch(
    image: &Image,
    id: NodeId,
    epoch: BrokerEpoch,
) -> Result<&Broker, ApiError> {
    let Some(broker) = image.broker(id) else {
        let message = format!("No broker registration found for broker id {id}");
        return Err(ApiError::new(ErrorCode::StaleBrokerEpoch, message));
    };

    if broker.epoch != epoch {
        milena_probe::sometimes!("a broker sent a stale epoch");
        let message = format!(
            "Expected broker epoch {}, but got broker epoch {epoch}",
            broker.epoch
        );
        return Err(ApiError::new(ErrorCode::StaleBrokerEpoch, message));
    }

    Ok(broker)
}
