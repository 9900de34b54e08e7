//! Operations of consumer groups.

pub(crate) mod alter_groups;
pub(crate) mod compact_groups;
pub(crate) mod disturb_member;
pub(crate) mod group_member;
