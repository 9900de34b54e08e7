//! Replication between brokers: the fetchers of followers, changes of the ISR, and the repair of
//! replicas. What leaders and followers do with their logs is in `partition/`.

mod alarm;
mod answer_appends;
pub(crate) mod fetch_backoff;
pub(crate) mod fetch_order;
pub(crate) mod fetch_requests;
pub(crate) mod fetcher;
pub(crate) mod fetchers;
pub(crate) mod followed_partitions;
pub(crate) mod isr_changes;
pub(crate) mod lag_checks;
pub(crate) mod leader_addresses;
pub(crate) mod leader_offsets;
pub(crate) mod replica_repair;
mod syncing_answers;
pub(crate) mod tiered_start;
pub(crate) mod working_fetchers;
