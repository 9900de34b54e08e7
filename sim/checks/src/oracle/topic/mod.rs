//! Oracles of topics that are created, altered and deleted.

pub(super) mod altered;
pub(super) mod reborn;
pub(super) mod settings_asked;
pub(super) mod topic_lost;
pub(super) mod topics_agree;
