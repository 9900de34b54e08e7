//! Oracles of the metadata quorum and its log.

pub(super) mod metadata_agrees;
pub(super) mod metadata_sound;
pub(super) mod one_controller;
pub(super) mod quorum_back;
pub(super) mod quorum_majority;
pub(super) mod vote_kept;
