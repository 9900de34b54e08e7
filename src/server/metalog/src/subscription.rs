//! Subscriptions: committed batches in order, and leadership changes. A subscriber holds only the
//! batches of one read and no queue exists for it, so a slow one affects nothing else. It never
//! passes the high watermark and never skips or repeats a batch.

use std::collections::VecDeque;
use std::sync::Arc;

use milena_batch::Batch;
use milena_log::LogView;
use milena_probe::{always, buggify, sometimes};
use milena_quorum::{Leadership, SnapshotId};
use milena_runtime::{Disk, io};
use milena_types::{LeaderEpoch, Offset, Timestamp};
use milena_wire::metadata_record::MetadataRecord;

use crate::published::{Published, State};
use crate::{MetaLogError, batches, log_reader, names, snapshot};

/// An event of a subscription.
#[derive(Clone, PartialEq, Debug)]
pub enum MetaEvent {
    /// A committed batch with the records of one decision.
    Committed {
        /// The offset of the first of `records`.
        base_offset: Offset,
        /// The last offset of the batch. A control batch has offsets but no `records`.
        last_offset: Offset,
        /// The epoch of the leader that wrote it.
        epoch: LeaderEpoch,
        /// The records, with consecutive offsets from `base_offset`.
        records: Vec<MetadataRecord>,
        /// When it was appended.
        append_time: Timestamp,
    },
    /// The committed state below an offset. It replaces everything that the subscriber has read
    /// before.
    Snapshot {
        /// The snapshot. The next batch starts at its end.
        id: SnapshotId,
        /// The records of the state. They have no offsets.
        records: Vec<MetadataRecord>,
        /// When the last covered record was appended.
        append_time: Timestamp,
    },
    /// The current leadership. A leadership of this node is reported after all events before its
    /// epoch, so that a new leader has processed all earlier committed records.
    Leadership(Leadership),
}

/// A subscriber of the log.
pub struct MetaSubscription {
    published: Arc<Published>,
    disk: Arc<dyn Disk>,
    /// The log directory, for error messages.
    directory: Arc<str>,
    read_bytes_max: usize,
    /// The offset of the next event.
    next: Offset,
    /// Events that were read and not returned yet, in order.
    ready: VecDeque<MetaEvent>,
    /// The last reported leadership.
    reported: Option<Leadership>,
}

/// What a subscriber does next.
enum Step {
    ReportLeadership,
    Read(Arc<LogView>, Offset),
    LoadSnapshot(SnapshotId),
    End,
}

impl MetaSubscription {
    pub(crate) fn new(
        published: Arc<Published>,
        disk: Arc<dyn Disk>,
        directory: Arc<str>,
        from: Offset,
        read_bytes_max: usize,
    ) -> MetaSubscription {
        MetaSubscription {
            published,
            disk,
            directory,
            read_bytes_max,
            next: from,
            ready: VecDeque::new(),
            reported: None,
        }
    }

    /// The offset of the next event.
    pub fn position(&self) -> Offset {
        self.next
    }

    /// Waits for the next event. `None` after the log was closed or failed. Dropping the future
    /// loses no event.
    pub async fn next(&mut self) -> Option<MetaEvent> {
        loop {
            let published = self.published.clone();
            if let Some(leadership) = published.read(|state| self.unreported(state)).await {
                self.reported = Some(leadership);
                return Some(MetaEvent::Leadership(leadership));
            }

            if let Some(event) = self.ready.pop_front() {
                let MetaEvent::Committed {
                    base_offset,
                    last_offset,
                    ..
                } = &event
                else {
                    continue;
                };

                always!(
                    *base_offset == self.next,
                    "the next event starts at {base_offset} instead of {}",
                    self.next
                );
                self.next = last_offset.next();
                return Some(event);
            }

            match published.wait(|state| self.step(state)).await {
                Step::ReportLeadership => {}
                Step::End => return None,
                Step::LoadSnapshot(id) => match self.load(id).await {
                    Ok(Some(event)) => {
                        sometimes!("metalog: a reader started with a snapshot");
                        self.next = id.end;
                        return Some(event);
                    }
                    // The snapshot was deleted, and a newer one is published.
                    Ok(None) => {}
                    Err(cause) => published.fail(cause).await,
                },
                Step::Read(view, below) => match self.read(&view, below).await {
                    Ok(ready) => self.ready = ready,
                    Err(_) if published.read(|state| state.is_deleted(self.next)).await => {
                        sometimes!("metalog: a snapshot replaced the log during a read");
                    }
                    Err(cause) => published.fail(cause).await,
                },
            }
        }
    }

    /// The current leadership, if it must be reported now.
    fn unreported(&self, state: &State) -> Option<Leadership> {
        let now = state.leadership;
        if state.has_ended() || self.reported == Some(now) {
            return None;
        }

        // This node's own leadership waits until the subscriber has passed the start of the epoch.
        let is_due = match state.epoch_start {
            Some(start) if now.is_self => self.next > start,
            _ => true,
        };
        is_due.then_some(now)
    }

    /// What to do next; `None` if the subscriber must wait.
    fn step(&self, state: &State) -> Option<Step> {
        if state.has_ended() {
            return Some(Step::End);
        }
        if self.unreported(state).is_some() {
            return Some(Step::ReportLeadership);
        }

        let committed = state.committed();
        let is_deleted = state.is_deleted(self.next);
        let usable_snapshot = state
            .snapshot
            .filter(|id| id.end > self.next && id.end <= committed);
        if let Some(id) = usable_snapshot
            && (is_deleted || self.next == Offset::ZERO)
        {
            return Some(Step::LoadSnapshot(id));
        }
        if is_deleted || committed <= self.next {
            return None;
        }

        Some(Step::Read(state.view.clone(), committed))
    }

    /// Reads the snapshot `id`. `None` if it was deleted.
    async fn load(&self, id: SnapshotId) -> Result<Option<MetaEvent>, MetaLogError> {
        let path = names::checkpoint(id.end, id.epoch);
        match snapshot::files::read(&self.disk, &path, id).await {
            Ok(Ok((_, contents))) => Ok(Some(MetaEvent::Snapshot {
                id,
                records: contents.records,
                append_time: contents.newest,
            })),
            Ok(Err(reason)) => {
                let reason = format!("`{path}`: {reason}");
                Err(MetaLogError::damaged(&self.directory, id.end.get(), reason))
            }
            Err(error) => {
                // A file is deleted only after a newer snapshot is published.
                let is_replaced = |state: &State| state.snapshot != Some(id);
                if error.kind() == io::ErrorKind::NotFound && self.published.read(is_replaced).await
                {
                    return Ok(None);
                }

                let what = format!("reading `{path}`");
                Err(MetaLogError::io(&self.directory, what, &error))
            }
        }
    }

    /// Reads committed batches from `next`.
    async fn read(
        &self,
        view: &LogView,
        below: Offset,
    ) -> Result<VecDeque<MetaEvent>, MetaLogError> {
        let damaged =
            |reason: String| MetaLogError::damaged(&self.directory, self.next.get(), reason);

        // A read may return any number of batches, even a single one.
        let max_bytes = if buggify!("metalog: a small read") {
            1
        } else {
            self.read_bytes_max
        };

        let mut bytes = log_reader::read_batches(view, self.next, below, max_bytes)
            .await
            .map_err(|error| MetaLogError::read(&self.directory, self.next, &error))?;

        let mut ready = VecDeque::new();
        while let Some(batch) =
            Batch::split_first(&mut bytes).map_err(|error| damaged(error.to_string()))?
        {
            let end = batch.header.next_offset();
            if end <= self.next {
                continue;
            }

            batch
                .check_crc()
                .map_err(|error| damaged(error.to_string()))?;

            // No checksum covers the base offset of a batch.
            if end > below {
                return Err(damaged(format!(
                    "a batch ends at {end}, after the high watermark {below}"
                )));
            }

            let event = self
                .event(&batch)
                .map_err(|error| damaged(error.to_string()))?;
            ready.push_back(event);
        }

        if ready.is_empty() {
            return Err(damaged("a committed batch is missing".to_owned()));
        }

        sometimes!("metalog: several batches in one read", ready.len() > 1);
        Ok(ready)
    }

    fn event(&self, batch: &Batch) -> Result<MetaEvent, batches::BadBatch> {
        let header = &batch.header;
        let mut records = if header.attributes.is_control() {
            Vec::new()
        } else {
            batches::read_data(batch)?
        };

        // The first batch may start before `next`.
        let skipped = self.next.since(header.base_offset).max(0);
        records.drain(..(skipped as usize).min(records.len()));

        Ok(MetaEvent::Committed {
            base_offset: header.base_offset.plus(skipped),
            last_offset: header.last_offset(),
            epoch: header.partition_leader_epoch,
            records,
            append_time: header.base_timestamp,
        })
    }
}
