//! Operations on topics and their records.

pub(crate) mod admin_requests;
pub(crate) mod alter_configs;
pub(crate) mod compact;
pub(crate) mod create_topic;
pub(crate) mod delete_cleaned;
pub(crate) mod delete_records;
pub(crate) mod interrupt_upkeep;
pub(crate) mod recreate_topic;
pub(crate) mod search_by_time;
