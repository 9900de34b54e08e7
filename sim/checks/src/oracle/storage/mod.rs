//! Oracles of a log's files: what must be durable, and what recovery may trust.

pub(super) mod acknowledged_lost;
pub(super) mod bad_news;
pub(super) mod clean_stop;
pub(super) mod cut_in_silence;
pub(super) mod effects_dropped;
pub(super) mod fsync_before_ack;
pub(super) mod leader_epochs;
pub(super) mod log_shape;
pub(super) mod lost_in_term;
pub(super) mod rest_served;
pub(super) mod stale_journal;
pub(super) mod witness_overclaims;
