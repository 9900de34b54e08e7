//! What the common rules need of each type of group beside the classic one.
//!
//! Such a group keeps its hard state in a [`Recorded`](crate::recorded::Recorded) value, which
//! changes only by records.

use std::collections::BTreeMap;

use milena_types::{ErrorCode, Instant};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;

use crate::classic::Subscriptions;
use crate::decision::Decision;
use crate::member_view::MemberView;

/// The types of groups beside the classic one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum GroupType {
    Consumer,
    Share,
    Streams,
}

impl GroupType {
    /// Kafka's name of the type, which is also that of its protocol.
    pub(crate) fn name(self) -> &'static str {
        match self {
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

/// How offsets are committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CommitKind {
    /// With this version of OffsetCommit.
    Plain {
        version: i16,
    },
    Transactional,
}

/// The members of a group of one type.
pub(crate) trait Membership {
    fn group_type(&self) -> GroupType;
    /// Kafka's name of the state.
    fn state(&self) -> &'static str;
    fn has_members(&self) -> bool;
    fn member_count(&self) -> usize;
    /// The members by their ids, for the simulator.
    fn member_views(&self) -> BTreeMap<Str, MemberView>;
    /// The group epoch, which rises with each rebalance.
    fn epoch(&self) -> i32;
    /// Takes a record of the log. After a compaction, records come in any order.
    fn load(&mut self, record: &GroupRecord);
    /// Starts the timers when the log is loaded.
    fn activate(&mut self, decision: &mut Decision<'_>);
    /// Removes all members, which must then join again. `reason` follows a member's name.
    fn remove_all_members(&mut self, decision: &mut Decision<'_>, reason: &str);
    /// No deadline of the group is earlier.
    fn next_check(&self) -> Instant;
    /// Does what is due, and moves [`Membership::next_check`] into the future.
    fn expire(&mut self, decision: &mut Decision<'_>);
    /// Checks whether the member in `request` may commit these offsets.
    fn check_commit(
        &self,
        request: &OffsetCommitRequest,
        kind: CommitKind,
    ) -> Result<(), ErrorCode>;
    /// Checks whether a member may read offsets.
    fn check_fetch(&self, member_id: &Str, epoch: i32) -> Result<(), ErrorCode>;
    /// The topics whose offsets must stay.
    fn subscriptions(&self) -> Subscriptions;
    /// The records that delete the group. That of the group itself is the last.
    fn tombstones(&self, group_id: &Str) -> Vec<GroupRecord>;
    /// Checks the invariants. Returns the first contradiction.
    fn check(&self) -> Result<(), String>;
}
