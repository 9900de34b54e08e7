//! Operations on topics and their records.

pub(super) mod admin_requests;
pub(super) mod alter_configs;
pub(super) mod compact;
pub(super) mod create_topic;
pub(super) mod delete_cleaned;
pub(super) mod delete_records;
pub(super) mod recreate_topic;
pub(super) mod search_by_time;
