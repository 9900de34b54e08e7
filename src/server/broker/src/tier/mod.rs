//! Tiered storage (KIP-405): old segments in an object store. The rules are in `milena_tiering`,
//! and the objects in `milena_tier`.
//!
//! [`Tier`] knows the store and what lies in it (`catalogues`). [`TierTasks`] runs a `round` for
//! each partition from time to time, which makes `changes` to both once it has checked the store's
//! `identity`.

mod catalogues;
mod changes;
mod failures;
mod identity;
mod local_retention;
mod metadata_reader;
mod metrics;
pub(crate) mod own_topics;
pub(crate) mod reads;
pub(crate) mod restore;
mod round;
mod service;
mod tasks;

pub(crate) use failures::StoreCall;
pub(crate) use metrics::TierCount;
pub(crate) use service::{Tier, key_of, open_store};
pub(crate) use tasks::TierTasks;
