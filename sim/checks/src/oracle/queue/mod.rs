//! Oracles of queues: share groups and their dead letters.

pub(super) mod backoff;
pub(super) mod dead_letters;
pub(super) mod delivery_counts;
pub(super) mod final_states;
#[cfg(test)]
pub(super) mod history;
pub(super) mod job_content;
pub(super) mod key_order;
pub(super) mod ledger;
pub(super) mod one_holder;
pub(super) mod stuck_record;
