//! Initializes and deletes share state: the group records its intent, the shell asks the share
//! coordinators, and the group records what the shell reports.
//!
//! A request to a share coordinator that has timed out, or whose sender has lost the group, may
//! still arrive. If it initialized a partition that members consume by then, they would start over
//! and could skip records. Each change therefore has a group epoch of its own as its state epoch,
//! and share coordinators refuse a lower one than they have seen. Deletions carry no epoch, so the
//! group lets time pass after one whose fate it does not know.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_probe::{always, reachable, sometimes};
use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::alter_share_group_offsets_response::AlterShareGroupOffsetsResponse;
use milena_wire::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponse;

use super::state_partitions::{RECORD_BYTES_MAX, StatePartitions, topic_bytes};
use super::{Share, record};
use crate::consumer::Partition;
use crate::decision::{Decision, Job, Token};

/// The start offset that lets the leader of the partition choose, by `share.auto.offset.reset`.
pub(super) const NOT_CHOSEN: i64 = -1;

/// The pause after an initialization has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// A change of the share state of a group. The shell must answer it with a [`StateReport`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StateChange {
    /// The group.
    pub group_id: Str,
    /// The state epoch of the partitions that are initialized. It also identifies the change.
    pub state_epoch: i32,
    /// What to do for each partition, which is a topic id with an index.
    pub actions: BTreeMap<(TopicId, i32), StateAction>,
}

/// What to do with the share state of one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StateAction {
    /// Creates or replaces it.
    Initialize {
        /// The first offset to deliver, or -1.
        start_offset: i64,
    },
    /// Deletes it.
    Delete,
}

/// The result of a [`StateChange`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StateReport {
    /// The group.
    pub group_id: Str,
    /// The state epoch of the change.
    pub state_epoch: i32,
    /// The topics for which any action has failed.
    pub failures: Failures,
}

/// An error for each topic that has one.
pub(super) type Failures = BTreeMap<TopicId, ErrorCode>;

/// See [`StateChange::actions`].
pub(super) type Actions = BTreeMap<Partition, StateAction>;

/// A change that waits for its report.
#[derive(Clone, Debug)]
pub(super) struct Running {
    change: StateChange,
    sequel: Sequel,
}

/// The request that waits for a change. A response lacks only the errors of the change.
#[derive(Clone, Debug)]
pub(super) enum Sequel {
    Nothing,
    AlterOffsets(Token, AlterShareGroupOffsetsResponse),
    DeleteOffsets(Token, DeleteShareGroupOffsetsResponse),
    DeleteGroup(Token),
}

impl Share {
    /// The actions for subscribed partitions without share state, as far as there is room.
    pub(super) fn missing_state(&self, decision: &mut Decision<'_>) -> Actions {
        let known = &self.hard.partitions;
        let cluster = decision.cluster;
        let mut bytes = known.bytes();

        let mut actions = Actions::new();
        for name in self.hard.subscribed.keys() {
            let Some(topic) = cluster.topic(name) else {
                continue;
            };
            let missing = known.uninitialized(topic.id, topic.partitions);
            if missing.is_empty() {
                continue;
            }

            // What an earlier attempt has recorded is counted already.
            let recorded = known.initializing.get(&topic.id);
            let recorded = recorded.map_or(0, |topic| topic_bytes(name, topic.partitions.len()));
            bytes += topic_bytes(name, missing.len()).saturating_sub(recorded);
            if bytes > RECORD_BYTES_MAX {
                decision.warn(format_args!(
                    "topic {name} and later ones are not assigned: the group has too many partitions"
                ));
                break;
            }

            // All records of a partition that was added to a consumed topic are new to the group.
            let is_consumed = known.initialized.contains_key(&topic.id);
            let start_offset = if is_consumed { 0 } else { NOT_CHOSEN };
            for index in missing {
                actions.insert((topic.id, index), StateAction::Initialize { start_offset });
            }
        }
        actions
    }

    /// Begins a new group epoch, and a change in it.
    pub(super) fn change_state(
        &mut self,
        decision: &mut Decision<'_>,
        actions: Actions,
        sequel: Sequel,
    ) {
        always!(
            self.running.is_none(),
            "a share group changes its state once at a time"
        );
        let hash = self.hash(decision);
        self.next_epoch(decision, hash);
        self.settle_if_empty(decision);

        if actions.is_empty() {
            return self.follow_up(decision, sequel, &Failures::new());
        }

        let intended = self.intended(decision, &actions);
        self.write_partitions(decision, &intended);

        let change = StateChange {
            group_id: decision.group_id.clone(),
            state_epoch: self.hard.epoch,
            actions,
        };
        let job = Job::ChangeShareState(change.clone());
        decision.outcome.jobs.push(job);
        self.running = Some(Running { change, sequel });
    }

    /// The partitions of the group while `actions` are carried out.
    pub(super) fn intended(&self, decision: &Decision<'_>, actions: &Actions) -> StatePartitions {
        let mut partitions = self.hard.partitions.clone();
        for (&(topic_id, index), action) in actions {
            let Some(topic) = decision.cluster.topic_by_id(topic_id) else {
                continue;
            };
            match action {
                StateAction::Initialize { .. } => partitions.begin_initializing(topic, index),
                StateAction::Delete => partitions.begin_deleting(topic),
            }
        }
        partitions
    }

    /// Records the result of the running change, and answers the request that waits for it.
    pub(crate) fn state_changed(&mut self, decision: &mut Decision<'_>, report: StateReport) {
        let is_reported = |running: &mut Running| running.change.state_epoch == report.state_epoch;
        let Some(Running { change, sequel }) = self.running.take_if(is_reported) else {
            reachable!("group: share state was reported to a coordinator that had loaded again");
            return;
        };

        // Share coordinators refuse a topic that was deleted, and delete its state themselves.
        let mut failures = report.failures;
        let mut partitions = self.hard.partitions.clone();
        failures.retain(|topic_id, _| partitions.has_topic(*topic_id));

        // A topic counts as a whole. Otherwise the next attempt would take its other partitions for
        // ones that were added later.
        let mut has_failed_deletion = false;
        for ((topic_id, index), action) in change.actions {
            match (action, failures.contains_key(&topic_id)) {
                (StateAction::Initialize { .. }, false) => {
                    partitions.finish_initializing(topic_id, index);
                }
                (StateAction::Initialize { .. }, true) => {}
                (StateAction::Delete, false) => partitions.forget(topic_id),
                (StateAction::Delete, true) => has_failed_deletion = true,
            }
        }
        self.write_partitions(decision, &partitions);

        if let Some((topic_id, code)) = failures.first_key_value() {
            sometimes!("the share state of a group could not be changed");
            decision.warn(format_args!(
                "the share state of topic {topic_id} could not be changed: {code}"
            ));
            self.paused_until = self.paused_until.max(decision.time().after(RETRY_PAUSE));
        }
        if has_failed_deletion {
            self.wait_for_late_deletions(decision);
        }

        self.follow_up(decision, sequel, &failures);
    }

    /// Forgets topics that were deleted. Share coordinators delete their state.
    pub(crate) fn forget_topics(&mut self, decision: &mut Decision<'_>, topic_ids: &[TopicId]) {
        // Every group hears of every deleted topic.
        if !topic_ids.iter().any(|id| self.hard.partitions.mentions(id)) {
            return;
        }

        let mut partitions = self.hard.partitions.clone();
        for topic_id in topic_ids {
            partitions.forget(*topic_id);
        }
        self.write_partitions(decision, &partitions);
    }

    /// Initializes nothing until a deletion that may still be on its way has arrived or is given up.
    pub(super) fn wait_for_late_deletions(&mut self, decision: &Decision<'_>) {
        let pause = decision.config().share.initialize_retry_interval;
        self.paused_until = self.paused_until.max(decision.time().after(pause));
    }

    fn write_partitions(&mut self, decision: &mut Decision<'_>, partitions: &StatePartitions) {
        if self.hard.partitions != *partitions {
            let record = record::state_partitions(decision.group_id, partitions);
            self.hard.write(decision, record);
            self.seen_version = None;
        }
    }
}
