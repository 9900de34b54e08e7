//! The condition of a replica: how much of what is committed it has, and whether damage in its log
//! is being repaired. Pure.

use milena_types::DirectoryId;

use crate::partition::read_errors::ReadErrors;

/// All that a replica knows about that, beside the damage that its log knows.
#[derive(Clone, Copy)]
pub(crate) struct Condition {
    pub(crate) completeness: Completeness,
    pub(crate) repair: Repair,
    pub(super) read_errors: ReadErrors,
    /// The directory that this process reported last for this log. The report may still be under
    /// way.
    pub(crate) reported_directory: Option<DirectoryId>,
}

impl Condition {
    pub(super) fn new() -> Condition {
        Condition {
            completeness: Completeness::Behind,
            repair: Repair::Nothing,
            read_errors: ReadErrors::default(),
            reported_directory: None,
        }
    }

    /// Whether reads of the log keep failing.
    pub(super) fn is_unreadable(&self) -> bool {
        self.read_errors.have_lasted()
    }
}

/// How much of what its leader has committed a replica has, as far as this node knows.
///
/// A new replica is `Behind`. One whose log the metadata counts on, but which was gone at the
/// start, begins as `LogLost`. Every append from the leader that reaches the leader's high
/// watermark leads to `CaughtUp`, one that does not leads from `CaughtUp` to `Behind`. A truncation
/// in a damaged part of the log leads to `RecordsLost`, but not from `LogLost`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Completeness {
    /// It had everything when it was fetched for last.
    CaughtUp,
    /// The leader has committed more.
    Behind,
    /// Committed records were truncated together with damaged ones, and were not fetched again yet.
    RecordsLost,
    /// The metadata counts on a log that was gone when this node started, and its replacement does
    /// not have everything yet.
    LogLost,
}

impl Completeness {
    /// Whether the replica lacks committed records.
    pub(crate) fn is_behind(self) -> bool {
        self != Completeness::CaughtUp
    }

    /// Whether it lacks records that it had.
    pub(crate) fn has_lost_records(self) -> bool {
        matches!(self, Completeness::RecordsLost | Completeness::LogLost)
    }

    /// Records from the leader were appended; `reaches_leader`: up to the leader's high watermark.
    pub(crate) fn appended(&mut self, reaches_leader: bool) {
        *self = match *self {
            _ if reaches_leader => Completeness::CaughtUp,
            Completeness::CaughtUp => Completeness::Behind,
            other => other,
        };
    }

    /// The replica leads although its log was lost. What it has now is all that there is.
    pub(crate) fn was_elected(&mut self) {
        if *self == Completeness::LogLost {
            *self = Completeness::CaughtUp;
        }
    }

    /// The log was truncated where it was damaged.
    pub(crate) fn truncated_damage(&mut self) {
        if *self != Completeness::LogLost {
            *self = Completeness::RecordsLost;
        }
    }
}

/// What this node does about damage in a replica's log.
///
/// A leader goes from `Nothing` to `BlocksFollowers` when a follower asks for damaged records, and
/// back when another broker leads. A replica that no broker counts on goes to `BeingReplaced`, and
/// stays there until its log is deleted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Repair {
    /// There is no damage, or it does not matter to other replicas.
    Nothing,
    /// This replica leads, and a follower cannot continue because the records that it needs are
    /// damaged here.
    BlocksFollowers,
    /// The log is being deleted, so that a new one can be filled from the leader. Nothing is
    /// reported about it any more.
    BeingReplaced,
}

impl Repair {
    /// A follower asked for damaged records.
    pub(crate) fn follower_blocked(&mut self) {
        if *self == Repair::Nothing {
            *self = Repair::BlocksFollowers;
        }
    }

    /// Another broker leads.
    pub(crate) fn follows(&mut self) {
        if *self == Repair::BlocksFollowers {
            *self = Repair::Nothing;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_records_stay_lost_until_the_replica_has_caught_up() {
        let mut replica = Completeness::Behind;
        replica.appended(true);
        assert_eq!(replica, Completeness::CaughtUp);
        replica.truncated_damage();
        replica.appended(false);
        assert_eq!(replica, Completeness::RecordsLost);
        replica.appended(true);
        replica.appended(false);
        assert_eq!(replica, Completeness::Behind);
    }

    #[test]
    fn a_lost_log_is_more_than_lost_records() {
        let mut replica = Completeness::LogLost;
        replica.truncated_damage();
        replica.appended(false);
        assert_eq!(replica, Completeness::LogLost);
        replica.appended(true);
        assert!(!replica.is_behind() && !replica.has_lost_records());
    }

    #[test]
    fn a_log_that_is_being_replaced_is_not_used_again() {
        let mut repair = Repair::Nothing;
        repair.follower_blocked();
        assert_eq!(repair, Repair::BlocksFollowers);
        repair.follows();
        assert_eq!(repair, Repair::Nothing);

        let mut replaced = Repair::BeingReplaced;
        replaced.follower_blocked();
        replaced.follows();
        assert_eq!(replaced, Repair::BeingReplaced);
    }
}
