//! The request handlers, one file for each API. They translate between requests and the other modules, and contain no
//! rules of their own.

pub mod add_offsets_to_txn;
pub mod add_partitions_to_txn;
pub mod alter_configs;
pub mod alter_replica_log_dirs;
pub mod alter_security;
pub mod api_versions;
pub mod consumer_group_describe;
pub mod consumer_group_heartbeat;
pub mod create_partitions;
pub mod create_topics;
pub mod delegation_tokens;
pub mod delete_groups;
pub mod delete_records;
pub mod delete_topics;
pub mod describe_cluster;
pub mod describe_configs;
pub mod describe_groups;
pub mod describe_log_dirs;
pub mod describe_metadata;
pub mod describe_producers;
pub mod describe_topic_partitions;
pub mod describe_transactions;
pub mod elect_leaders;
pub mod end_txn;
pub mod fetch;
mod fetch_consumer;
mod fetch_follower;
mod fetch_results;
pub mod find_coordinator;
mod groups;
pub mod heartbeat;
pub mod init_producer_id;
pub mod join_group;
mod leader_hints;
pub mod leave_group;
pub mod list_groups;
pub mod list_offsets;
pub mod list_transactions;
pub mod metadata;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod offset_for_leader_epoch;
pub mod pass_on;
pub mod produce;
mod produce_answer;
mod produce_duplicates;
mod produce_transactions;
pub mod reassignments;
pub mod sasl;
pub mod streams_group_describe;
pub mod streams_group_heartbeat;
pub mod sync_group;
mod transactions;
pub mod txn_offset_commit;
pub mod unregister;
pub mod update_features;
pub mod write_txn_markers;

use milena_rpc::{Reply, ReplyFuture};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::ErrorCode;
use milena_wire::DecodeError;

/// Whether the client may have `topic` created for it. Only a denial is logged; the controller logs the creation.
fn check_creation(access: &Access, topic: &str) -> Result<(), ErrorCode> {
    if access.allows_cluster(Operation::Create)
        || access.allows(Operation::Create, ResourceType::Topic, topic)
    {
        return Ok(());
    }
    access.check(Operation::Create, ResourceType::Topic, topic)
}

/// Closes the connection after a request that cannot be decoded, as in Kafka.
fn undecodable(error: &DecodeError) -> ReplyFuture {
    Reply::Close { reason: error.to_string() }.ready()
}
