//! The share partitions of one partition of `__share_group_state`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use milena_machine::{Decide, Now, Outcome};
use milena_probe::sometimes;
use milena_types::{Instant, Offset, PartitionIndex, Timestamp, TopicId};
use milena_wire::share_record::ShareRecord;

use super::entry::{Effect, Entry, invalid, tombstone};
use super::terms::{Answer, Operation, ShareKey, StateError, StoredState};

/// A decision of [`ShareStates`].
pub type StatesOutcome = Outcome<ShareRecord, u64, Answer, Job>;

/// The settings of a share coordinator.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The number of updates of a share partition between two snapshots.
    pub updates_per_snapshot: usize,
    /// How often share partitions without a recent snapshot get one. Not zero.
    pub cold_snapshot_interval: Duration,
    /// How often the log is pruned. Not zero.
    pub prune_interval: Duration,
}

/// A request to a share coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// An operation on a share partition. The shell has checked that its partition exists.
    Operate(ShareKey, Operation),
    /// These topics no longer exist. It has no reply.
    TopicsDeleted(BTreeSet<TopicId>),
}

/// Work for the shell.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Job {
    /// Delete the records of the log before this offset.
    Prune(Offset),
    /// Send [`Request::TopicsDeleted`] for those of these topics that do not exist. This finds the
    /// topics that were deleted while the partition had no coordinator.
    CheckTopics(BTreeSet<TopicId>),
    /// Tell operators that the partition has lost the records at these offsets, and that the group
    /// has gone back for the new ones.
    ReportLoss(ShareKey, Range<i64>),
}

/// The core of a share coordinator.
#[derive(Clone, Debug)]
pub struct ShareStates {
    settings: Settings,
    entries: BTreeMap<ShareKey, Entry>,
    /// The offset after the last record.
    end: Offset,
    /// Soft state. The share partitions that were read or written since their initialization.
    in_use: BTreeSet<ShareKey>,
    /// Soft state. `None` while the log is replayed.
    schedule: Option<Schedule>,
}

#[derive(Clone, Copy, Debug)]
struct Schedule {
    prune_at: Instant,
    snapshot_at: Instant,
    /// The end of the log after the last round of snapshots. A snapshot before it is cold at the
    /// next round.
    cold_before: Offset,
}

impl ShareStates {
    /// No share partitions yet.
    pub fn new(settings: Settings) -> ShareStates {
        ShareStates {
            settings,
            entries: BTreeMap::new(),
            end: Offset::ZERO,
            in_use: BTreeSet::new(),
            schedule: None,
        }
    }

    /// Starts the timers, once the log is replayed.
    pub fn activate(&mut self, now: Now) {
        self.schedule = Some(Schedule {
            prune_at: now.monotonic.after(self.settings.prune_interval),
            snapshot_at: now.monotonic.after(self.settings.cold_snapshot_interval),
            cold_before: self.end,
        });
    }

    /// The number of share partitions.
    pub fn share_partitions(&self) -> usize {
        self.entries.len()
    }

    /// Checks that `replayed` has the same hard state. Fails with the first difference.
    pub fn compare(&self, replayed: &ShareStates) -> Result<(), String> {
        for key in self.entries.keys().chain(replayed.entries.keys()) {
            let ours = self.entries.get(key);
            let theirs = replayed.entries.get(key);
            if ours != theirs {
                return Err(format!("{key} is {ours:?}, and {theirs:?} in the log"));
            }
        }
        Ok(())
    }

    fn operate(
        &self,
        key: &ShareKey,
        operation: &Operation,
        now: Timestamp,
    ) -> Result<Effect, StateError> {
        let entry = self.entries.get(key);
        let initialized =
            || entry.ok_or_else(|| invalid("The share partition is not initialized."));
        let updates_max = self.settings.updates_per_snapshot;

        match *operation {
            Operation::Initialize {
                state_epoch,
                start_offset,
                leader_epoch,
            } => {
                let is_in_use = self.in_use.contains(key);
                let record = Entry::initialize(
                    entry,
                    is_in_use,
                    key,
                    state_epoch,
                    start_offset,
                    leader_epoch,
                    now,
                )?;
                Ok(Effect::writing(record))
            }
            Operation::Read {
                leader_epoch,
                ref log_epochs,
            } => initialized()?.read(key, leader_epoch, log_epochs, updates_max, now),
            Operation::Write(ref write) => {
                let record = initialized()?.write(key, write, updates_max, now)?;
                Ok(Effect::writing(Some(record)))
            }
            Operation::Delete => Ok(Effect::writing(entry.map(|_| tombstone(key)))),
            Operation::Summary => {
                let summary = entry.map(|entry| StoredState {
                    batches: Vec::new(),
                    ..entry.state
                });
                Ok(Effect::answering(summary.unwrap_or_default()))
            }
        }
    }

    fn note_use(&mut self, key: &ShareKey, operation: &Operation, has_record: bool) {
        match operation {
            Operation::Read { .. } | Operation::Write(_) if !self.in_use.contains(key) => {
                // The stored key does not keep the request's buffer alive.
                let stored = self.entries.get_key_value(key);
                self.in_use.extend(stored.map(|(key, _)| key.clone()));
            }
            Operation::Initialize { .. } if has_record => {
                self.in_use.remove(key);
            }
            _ => {}
        }
    }

    fn delete_topics(&self, topics: &BTreeSet<TopicId>) -> Vec<ShareRecord> {
        let records: Vec<ShareRecord> = self
            .entries
            .keys()
            .filter(|key| topics.contains(&key.topic_id))
            .map(tombstone)
            .collect();
        sometimes!(
            "share state: the state of a deleted topic was deleted",
            !records.is_empty()
        );
        records
    }

    /// A replay can start at this offset.
    fn oldest_needed(&self) -> Offset {
        let snapshots = self.entries.values().map(|entry| entry.snapshot_offset);
        snapshots.min().unwrap_or(self.end)
    }

    /// New snapshots of the share partitions whose old ones keep the log from being pruned.
    fn cold_snapshots(&self, cold_before: Offset, now: Timestamp) -> Vec<ShareRecord> {
        // Unless they free more records than they take, an idle log would be rewritten forever.
        let kept_records = self.end.get() - self.oldest_needed().get();
        if kept_records <= 2 * self.entries.len() as i64 {
            return Vec::new();
        }

        let mut records = Vec::new();
        for (key, entry) in &self.entries {
            if entry.snapshot_offset < cold_before {
                sometimes!("share state: an idle share partition got a snapshot");
                records.push(entry.snapshot(key, now));
            }
        }
        records
    }

    fn periodic_jobs(&self) -> Vec<Job> {
        let mut jobs = Vec::new();
        let oldest_needed = self.oldest_needed();
        if oldest_needed > Offset::ZERO {
            jobs.push(Job::Prune(oldest_needed));
        }
        if !self.entries.is_empty() {
            let topics = self.entries.keys().map(|key| key.topic_id).collect();
            jobs.push(Job::CheckTopics(topics));
        }
        jobs
    }
}

impl Decide for ShareStates {
    type Request = Request;
    type Reply = Answer;
    type Record = ShareRecord;
    type Token = u64;
    type Job = Job;

    fn decide(&mut self, token: u64, request: Request, now: Now) -> StatesOutcome {
        match request {
            Request::Operate(key, operation) => match self.operate(&key, &operation, now.wall) {
                Ok(Effect {
                    record,
                    state,
                    lost,
                }) => {
                    self.note_use(&key, &operation, record.is_some());
                    let report = lost.map(|offsets| Job::ReportLoss(key, offsets));
                    Outcome {
                        records: record.into_iter().collect(),
                        jobs: report.into_iter().collect(),
                        ..Outcome::reply(token, Ok(state))
                    }
                }
                Err(error) => Outcome::reply(token, Err(error)),
            },
            Request::TopicsDeleted(topics) => Outcome {
                records: self.delete_topics(&topics),
                ..Outcome::nothing()
            },
        }
    }

    /// Does one thing at a time, so that a pruning sees the snapshots that were due with it.
    fn expire(&mut self, now: Now) -> StatesOutcome {
        let mut outcome = Outcome::nothing();
        let Some(mut schedule) = self.schedule else {
            return outcome;
        };

        if schedule.snapshot_at <= now.monotonic {
            outcome.records = self.cold_snapshots(schedule.cold_before, now.wall);
            schedule.cold_before = self.end.plus(outcome.records.len() as i64);
            schedule.snapshot_at = now.monotonic.after(self.settings.cold_snapshot_interval);
        }

        if schedule.prune_at <= now.monotonic && outcome.records.is_empty() {
            // The jobs start when the log is committed up to here, so no snapshot that they rely
            // on can be lost.
            outcome.jobs = self.periodic_jobs();
            schedule.prune_at = now.monotonic.after(self.settings.prune_interval);
        }

        self.schedule = Some(schedule);
        outcome
    }

    fn apply(&mut self, record: &ShareRecord, offset: Offset) {
        self.end = offset.next();
        match record {
            ShareRecord::ShareSnapshot(key, value) => {
                let key = ShareKey {
                    group_id: key.group_id.detached(),
                    topic_id: key.topic_id,
                    partition: PartitionIndex(key.partition),
                };
                match value {
                    Some(value) => {
                        self.entries.insert(key, Entry::of_snapshot(value, offset));
                    }
                    None => {
                        self.entries.remove(&key);
                        self.in_use.remove(&key);
                    }
                }
            }
            ShareRecord::ShareUpdate(key, value) => {
                let key = ShareKey {
                    group_id: key.group_id.clone(),
                    topic_id: key.topic_id,
                    partition: PartitionIndex(key.partition),
                };

                // If the snapshot before an update was pruned, a newer one or a tombstone follows.
                if let Some(entry) = self.entries.get_mut(&key)
                    && let Some(value) = value
                {
                    entry.apply_update(value);
                }
            }
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        let schedule = self.schedule?;
        Some(schedule.prune_at.min(schedule.snapshot_at))
    }
}
