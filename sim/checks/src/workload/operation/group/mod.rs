//! Operations of consumer groups.

pub(crate) mod alter_groups;
pub(crate) mod classic_member;
pub(crate) mod commit_offsets;
pub(crate) mod compact_groups;
pub(crate) mod disturb_member;
pub(crate) mod group_member;
pub(crate) mod heartbeats;
