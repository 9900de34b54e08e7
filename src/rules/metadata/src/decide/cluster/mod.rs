//! Decisions about the cluster as a whole: its first records, its controllers, its features and
//! producer ids.

pub(super) mod activate;
pub(super) mod producer_ids;
pub(super) mod register_controller;
pub(super) mod unregister_controller;
pub(super) mod update_features;
