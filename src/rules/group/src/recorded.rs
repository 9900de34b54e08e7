//! The hard state of a consumer, streams or share group, which only records can change.
//!
//! One heartbeat may add a member, raise the group epoch, compute the targets and move the member
//! towards its own. Each step reads what the steps before it have written, so the records cannot
//! wait until the decision is over. [`Recorded::write`] applies each at once, with the function
//! that loading uses. A coordinator that takes over then has the state of its predecessor.
//!
//! A type of group keeps what its records say, and the indexes that follow from that, in one
//! [`HardState`] value. Deadlines and caches are soft state, and stay outside of it.

use std::ops::Deref;

use milena_probe::Digest;
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;

use crate::Record;
use crate::decision::Decision;

/// What the records of a group add up to. The default is a group without records.
pub(crate) trait HardState: Default + PartialEq {
    /// Takes a record of the group. After a compaction, records come in any order, and the states
    /// in between may never have existed.
    fn apply(&mut self, record: &GroupRecord);

    /// Adds the epochs and the members of `group` to `digest`.
    fn add_to(&self, digest: &mut Digest, group: &Str);
}

/// A hard state that all rules can read. It hands out no `&mut`, and cannot be made from a state,
/// so no rule can change it without a record.
#[derive(Clone, PartialEq, Default, Debug)]
pub(crate) struct Recorded<S>(S);

impl<S: HardState> Recorded<S> {
    /// Takes a record that is in the log.
    pub(crate) fn load(&mut self, record: &GroupRecord) {
        self.0.apply(record);
    }

    /// Takes a new record, and adds it to the outcome of `decision`.
    pub(crate) fn write(&mut self, decision: &mut Decision<'_>, record: GroupRecord) {
        self.load(&record);
        decision.outcome.records.push(Record::Plain(record));
    }
}

impl<S> Deref for Recorded<S> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.0
    }
}
