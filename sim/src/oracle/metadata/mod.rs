//! Oracles of the metadata quorum and its log.

pub(super) mod metadata_agrees;
pub(super) mod metadata_sound;
pub(super) mod one_controller;
pub(super) mod quorum_back;
pub(super) mod quorum_majority;
pub(super) mod vote_kept;

use super::{Oracle, Rule};

/// The oracles of the metadata log, for runs without a plan.
pub(crate) fn of_metadata() -> Vec<(Rule, Box<dyn Oracle>)> {
    vec![
        (
            one_controller::RULE,
            Box::new(one_controller::OneController::default()),
        ),
        (vote_kept::RULE, Box::new(vote_kept::VoteKept::default())),
        (
            quorum_majority::RULE,
            Box::new(quorum_majority::QuorumMajority::default()),
        ),
        (
            metadata_agrees::RULE,
            Box::new(metadata_agrees::MetadataAgrees::default()),
        ),
        (
            metadata_sound::RULE,
            Box::new(metadata_sound::MetadataSound),
        ),
    ]
}
