//! Protects the topics that brokers read themselves. Without the records of
//! `__remote_log_metadata` no remote segment can be found, and a false one there deletes data.

use milena_config::{InvalidConfig, StoredConfig};
use milena_security::acl::{Access, Operation};
use milena_tiering::METADATA_TOPIC;
use milena_types::internal_topics::is_internal;

/// The end of the client id with which a broker writes to the metadata topic.
pub(crate) const METADATA_WRITER: &str = "remote-log-writer";

/// Whether a client may write to the metadata topic. Its id only keeps out accidents, such as a
/// mirror of all topics: the records of another cluster would make this one delete its objects.
pub(crate) fn may_write_metadata(access: &Access, client_id: Option<&str>) -> bool {
    client_id.is_some_and(|id| id.ends_with(METADATA_WRITER))
        && access.allows_cluster(Operation::ClusterAction)
}

/// Overrides the settings of the topic `name` that would take records from the brokers.
pub(crate) fn keep_own_records(name: &str, stored: &mut StoredConfig) {
    let StoredConfig { config, problems } = stored;
    let is_metadata = name == METADATA_TOPIC;

    // Brokers replay these topics from their disks alone.
    if config.tiering.is_enabled && (is_metadata || is_internal(name)) {
        config.tiering.is_enabled = false;
        problems.push(InvalidConfig::Conflict(format!("{name} is never tiered")));
    }

    let has_retention = config.retention_ms >= 0 || config.retention_bytes >= 0;
    if is_metadata && (has_retention || config.cleanup_policy.compact) {
        config.retention_ms = -1;
        config.retention_bytes = -1;
        config.cleanup_policy.compact = false;
        let sentence = format!("{name} keeps all its records");
        problems.push(InvalidConfig::Conflict(sentence));
    }
}
