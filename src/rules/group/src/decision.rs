//! One decision about one group: its circumstances, and the outcome that it adds to.

use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use milena_config::GroupConfig;
use milena_machine::{EventKind, Note, Now, Outcome, Subject};
use milena_types::Instant;
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::group_metadata_key::GroupMetadataKey;
use milena_wire::messages::group_metadata_value::GroupMetadataValue;
use milena_wire::messages::offset_commit_key::OffsetCommitKey;
use milena_wire::messages::offset_commit_value::OffsetCommitValue;

use crate::text::Quoted;
use crate::{Cluster, Record, Reply, Settings, StateChange};

/// Identifies a request until its reply is sent.
pub type Token = u64;

/// The outcome of a decision of [`Groups`](crate::Groups).
pub type GroupsOutcome = Outcome<Record, Token, Reply, Job>;

/// Work for the shell, once the records of its decision are committed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Job {
    /// Tells operators something.
    Log(Note),
    /// Asks share coordinators.
    ChangeShareState(StateChange),
}

/// A decision about one group.
pub(crate) struct Decision<'a> {
    pub group_id: &'a Str,
    pub settings: &'a Settings,
    pub cluster: &'a dyn Cluster,
    pub now: Now,
    pub outcome: &'a mut GroupsOutcome,
}

impl Decision<'_> {
    /// The monotonic time.
    pub(crate) fn time(&self) -> Instant {
        self.now.monotonic
    }

    /// The settings of the group as a consumer, share or streams group.
    pub(crate) fn config(&self) -> Arc<GroupConfig> {
        self.cluster.group_config(self.group_id)
    }

    /// Whether less than `span` has passed since a time in a record. A time in the future is from
    /// the clock of another broker, and holds nothing back.
    pub(crate) fn is_recent(&self, timestamp_ms: i64, span: Duration) -> bool {
        let age = u64::try_from(self.now.wall.get().saturating_sub(timestamp_ms));
        age.is_ok_and(|age| Duration::from_millis(age) < span)
    }

    pub(crate) fn reply(&mut self, token: Token, reply: Reply) {
        self.outcome.replies.push((token, reply));
    }

    /// Writes the record of the classic group, or deletes it. Like offsets, it is applied when the
    /// decision is over. Other types of groups write through `Recorded`.
    pub(crate) fn write_classic(&mut self, value: Option<GroupMetadataValue>) {
        let key = GroupMetadataKey {
            group: self.group_id.clone(),
        };
        let record = GroupRecord::GroupMetadata(key, value);
        self.outcome.records.push(Record::Plain(record));
    }

    /// Writes an offset of the group, or deletes it.
    pub(crate) fn write_offset(&mut self, key: OffsetCommitKey, value: Option<OffsetCommitValue>) {
        let record = GroupRecord::OffsetCommit(key, value);
        self.outcome.records.push(Record::Plain(record));
    }

    /// Tells operators what happened to the group, in the log and in its history. Whoever may
    /// describe the group can read that, so `what` must not name a topic.
    pub(crate) fn record(&mut self, kind: EventKind, what: Arguments<'_>) {
        self.add_note(what, false, Some(kind));
    }

    /// Records that the group rebalances although no member has come, gone or changed.
    pub(crate) fn record_change_of_topics(&mut self) {
        let what = format_args!("its topics or their partitions changed");
        self.record(EventKind::RebalanceCause, what);
    }

    /// Like [`Decision::record`], for an event that no rule looks for.
    pub(crate) fn note(&mut self, what: Arguments<'_>) {
        self.record(EventKind::Other, what);
    }

    /// Tells operators something in the log alone.
    pub(crate) fn log(&mut self, what: Arguments<'_>) {
        self.add_note(what, false, None);
    }

    /// Tells operators of a problem of the group, in the log alone.
    pub(crate) fn warn(&mut self, what: Arguments<'_>) {
        self.add_note(what, true, None);
    }

    fn add_note(&mut self, what: Arguments<'_>, is_warning: bool, kind: Option<EventKind>) {
        let note = Note {
            line: format!("group {}: {what}", Quoted(self.group_id)),
            is_warning,
            event: kind.map(|kind| (Subject::Group(self.group_id.to_string()), kind)),
            event_text: kind.map(|_| what.to_string()),
        };
        self.outcome.jobs.push(Job::Log(note));
    }
}
