//! Operations of consumer groups.

pub(super) mod classic_member;
pub(super) mod commit_offsets;
pub(super) mod compact_groups;
pub(super) mod disturb_member;
pub(super) mod group_member;
pub(super) mod heartbeats;
