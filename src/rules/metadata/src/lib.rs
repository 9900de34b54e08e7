//! The decisions of the active controller, and the image of the cluster that they change. Pure.
//!
//! [`Image`] is *hard* state: brokers, topics, partitions, configurations, features, producer ids,
//! ACLs, credentials and quotas. Only [`Image::apply`] changes it, one metadata record at a time.
//! It makes no decisions and never fails, so all nodes that apply the same records have the same
//! image. Brokers build theirs from committed records.
//!
//! [`Metadata`] is the active controller: an image that may be ahead of the committed records, the
//! brokers' sessions (*soft* state, lost at a failover), and the decision for each request
//! ([`Metadata::decide`](milena_machine::Decide::decide)): the records to log and Kafka's response.
//!
//! Guarantees, with their numbers in `docs/internals/guarantees.md`:
//! - C9: a fenced broker leads no partition, and a partition with an eligible replica has a leader;
//! - C10: each change of a partition raises its partition epoch by one;
//! - C11: the same records give the same image, and replaying [`Image::to_records`] gives an equal
//!   image;
//! - L12: ISR and ELR are disjoint subsets of the replicas, and the leader is in the ISR;
//! - a new incarnation of a broker never leads in a leader epoch in which an earlier incarnation
//!   led;
//! - I3: each block of producer ids is allocated once.
//!
//! This crate must never do I/O, read a clock or draw a random number: time and entropy are
//! parameters. Its only side effects are the audit log, and calls of the [`Loggers`] that it is
//! given.

mod acls;
mod api_error;
mod api_versions;
mod apply;
mod audit;
mod broker_loggers;
mod client_quotas;
mod config_resources;
mod decide;
mod describe_configs;
mod endpoint_type;
mod error_reply;
mod events;
mod feature_needs;
mod features;
mod heartbeat_tags;
mod image;
mod log_ends;
mod mutation_quota;
mod permissions;
pub mod placement;
mod quorum;
mod requester;
mod requests;
mod scram_credentials;
mod sessions;
mod settings;
mod sickness;
mod state;
#[cfg(test)]
mod tests;
mod topic_name;
mod usage;

pub use acls::{acls_disabled, describe_acls};
pub use api_error::ApiError;
pub use api_versions::{add_features, has_valid_software_names};
pub use broker_loggers::{LogLevel, Loggers, NoLoggers, ROOT_LOGGER, alter_loggers};
pub use client_quotas::describe_client_quotas;
pub use config_resources::list_config_resources;
pub use decide::BrokerChange;
pub use describe_configs::{describe_configs, dynamic};
pub use endpoint_type::EndpointType;
pub use events::DecisionEvents;
pub use feature_needs::unmet_feature_needs;
pub use features::{
    CORDONED_SINCE, ELIGIBLE_LEADER_REPLICAS, KRAFT_VERSION, METADATA_VERSION, REPORTS_LOG_ENDS,
    SYNCS_BEFORE_ACK, UNREGISTER_CONTROLLER_SINCE, check_initial_levels, initial_levels,
    levels_of_release, lowest_levels, registered_features, supported_features,
};
pub use image::mirrors::{DEFINITION as MIRROR_DEFINITION, Unreadable};
pub use image::{
    Broker, BrokerFeature, ConfigResource, Controller, Endpoint, Image, LeaderRecovery, Partition,
    Topic, directory, online_directory,
};
pub use log_ends::{LogEnd, LogEnds};
pub use permissions::{check_api, check_config, cluster_operation};
pub use quorum::Quorum;
pub use requester::Requester;
pub use requests::{Reply, Request};
pub use scram_credentials::describe_scram_credentials;
pub use settings::{
    ConfigRules, NoRules, SecuritySettings, Settings, TokenRules, TopicConfigEntry,
};
pub use sickness::{
    BrokerCondition, Comeback, DiskSymptoms, Handover, LeaderClaim, Sickness, Sidelined, Symptoms,
    Verdict, is_kept_out,
};
pub use state::{CommittedReply, Metadata, RequestInput, Token};
pub use topic_name::check_topic_name;
pub use usage::{DiskUsage, Usage};
