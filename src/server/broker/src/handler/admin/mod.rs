//! The requests of administrators about topics, configurations, security and the cluster. Most
//! changes are forwarded to the controller.

pub mod alter_configs;
pub mod alter_replica_log_dirs;
pub mod alter_security;
pub mod create_partitions;
pub mod create_topics;
pub mod delegation_tokens;
pub mod delete_records;
pub mod delete_topics;
pub mod describe_configs;
pub mod describe_log_dirs;
pub mod describe_metadata;
pub mod elect_leaders;
pub mod pass_on;
pub mod reassignments;
pub mod unregister;
pub mod update_features;
