//! Finds out when the next record at an offset was written, for the lag of groups in seconds.
//!
//! The index in memory answers for the recent records of a busy log. Other records are read by one task
//! for each disk, and one for the object store. So a disk that hangs blocks one read, however often the
//! question is repeated, and hides no record on another disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::sync::{Mutex, mpsc};
use milena_runtime::{Lane, OffLane, Runtime, Shared, select};
use milena_security::acl::{Access, Operation};
use milena_types::{DirectoryId, ErrorCode, Instant, LeaderEpoch, Offset, TopicIdPartition};
use milena_wire::record_times::{NextRecord, Position};

use crate::partition::Partition;
use crate::partition::read::Readable;
use crate::snapshot::Snapshot;
use crate::tier::reads::RemoteReads;
use crate::work_budget::WorkBudget;

/// The longest time that the reads for one question may take.
pub(crate) const READING_MAX: Duration = Duration::from_millis(500);
/// By how much an answer from memory may be too early.
const PRECISION_MS: i64 = 1_000;
/// An older estimate is checked by a read. Only markers may follow the offset, and then a reader that
/// has all records would seem to fall ever further behind.
const ESTIMATE_AGE_MAX_MS: u64 = 60_000;
/// Compaction may remove a record, so it is read again after this time.
const REMEMBERED_FOR: Duration = Duration::from_secs(300);
/// The most results of reads that are remembered.
const REMEMBERED_MAX: usize = 100_000;

/// Answers for the partitions that this broker leads.
#[derive(Clone)]
pub(crate) struct RecordTimes {
    runtime: Runtime,
    off_lane: OffLane,
    remote_reads: RemoteReads,
    turns: Shared<BTreeMap<Source, Arc<Mutex<()>>>>,
    /// The results of reads, by the offset at which they began. A deletion moves that offset.
    results: Shared<BTreeMap<(TopicIdPartition, Offset), ReadResult>>,
}

#[derive(Clone, Copy)]
struct ReadResult {
    record: NextRecord,
    /// The high watermark, up to which the read has looked.
    below: Offset,
    read_at: Instant,
}

/// Where a record is read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Disk(DirectoryId),
    Store,
}

/// A record that must be read.
struct Unread {
    /// Its place among the answers.
    number: usize,
    partition: Arc<Partition>,
    readable: Readable,
    from: Offset,
}

impl RecordTimes {
    pub(crate) fn new(
        runtime: &Runtime,
        off_lane: &OffLane,
        remote_reads: &RemoteReads,
    ) -> RecordTimes {
        RecordTimes {
            runtime: runtime.clone(),
            off_lane: off_lane.clone(),
            remote_reads: remote_reads.clone(),
            turns: runtime.shared(BTreeMap::new()),
            results: runtime.shared(BTreeMap::new()),
        }
    }

    /// The next record at each of `positions`. After the time for `reading`, the rest stays unknown. Describe
    /// on the topic is enough, because searches by time tell the same.
    pub(crate) async fn find(
        &self,
        snapshot: &Snapshot,
        access: &Access,
        positions: &[Position],
        reading: Duration,
    ) -> Vec<NextRecord> {
        let mut records = vec![NextRecord::Unknown; positions.len()];
        let mut unread: BTreeMap<Source, Vec<Unread>> = BTreeMap::new();
        let mut budget = WorkBudget::new();
        let now = self.runtime.clock.wall();

        for (number, position) in positions.iter().enumerate() {
            budget.next_partition(&self.runtime).await;
            let Ok((partition, readable)) = led_log(snapshot, access, position).await else {
                continue;
            };

            let from = position.offset.max(readable.view.log_start_offset.offset());
            let estimate = readable.view.estimate_time_of(from, PRECISION_MS);
            let recent = estimate.map(NextRecord::At).filter(|record| {
                record
                    .age_ms(now)
                    .is_some_and(|age| age < ESTIMATE_AGE_MAX_MS)
            });

            let below = readable.high_watermark.offset();
            if from >= below {
                records[number] = NextRecord::Nothing;
            } else if let Some(record) = recent.or_else(|| self.recall(partition.id, from, below)) {
                records[number] = record;
            } else {
                let source = if from < readable.view.local_start() {
                    Source::Store
                } else {
                    Source::Disk(partition.directory_id())
                };
                unread.entry(source).or_default().push(Unread {
                    number,
                    partition,
                    readable,
                    from,
                });
            }
        }
        if unread.is_empty() {
            return records;
        }

        let deadline = self.runtime.clock.now().after(reading.min(READING_MAX));
        let (sender, mut answers) = mpsc::unbounded_channel();
        for (source, all) in unread {
            let reads = self.clone().read_all(source, all, deadline, sender.clone());
            self.runtime.spawn(Lane::Data, "record-times", reads);
        }
        drop(sender);

        let mut too_late = self.runtime.sleep_until(deadline);
        loop {
            select! {
                answer = answers.recv() => match answer {
                    Some((number, record)) => records[number] = record,
                    None => return records,
                },
                () = &mut too_late => return records,
            }
        }
    }

    /// Ends when nobody waits for its `answers` any more.
    async fn read_all(
        self,
        source: Source,
        all: Vec<Unread>,
        deadline: Instant,
        answers: mpsc::UnboundedSender<(usize, NextRecord)>,
    ) {
        let turn = self
            .turns
            .with(|turns| turns.entry(source).or_default().clone())
            .await;
        let _turn = select! {
            turn = turn.lock() => turn,
            () = self.runtime.sleep_until(deadline) => return,
        };

        let mut budget = WorkBudget::new();
        for unread in all {
            budget.next_partition(&self.runtime).await;
            let record = self.read(&unread).await.unwrap_or_else(|code| {
                tracing::debug!(partition = %unread.partition.name, ?code, "no time of a record");
                NextRecord::Unknown
            });
            self.remember(&unread, record);
            if answers.send((unread.number, record)).is_err() {
                return;
            }
        }
    }

    fn recall(&self, id: TopicIdPartition, from: Offset, below: Offset) -> Option<NextRecord> {
        let result = self.results.with_now(|all| all.get(&(id, from)).copied())?;
        let is_recent = self.runtime.clock.now().since(result.read_at) < REMEMBERED_FOR;
        let may_have_new_record = result.record == NextRecord::Nothing && result.below != below;
        (is_recent && !may_have_new_record).then_some(result.record)
    }

    fn remember(&self, unread: &Unread, record: NextRecord) {
        if record == NextRecord::Unknown {
            return;
        }

        let result = ReadResult {
            record,
            below: unread.readable.high_watermark.offset(),
            read_at: self.runtime.clock.now(),
        };
        self.results.with_now(|all| {
            // Groups that move leave results behind. Those that are still needed are read again.
            if all.len() >= REMEMBERED_MAX {
                all.clear();
            }
            all.insert((unread.partition.id, unread.from), result);
        });
    }

    async fn read(&self, unread: &Unread) -> Result<NextRecord, ErrorCode> {
        let view = &unread.readable.view;
        let below = unread.readable.high_watermark.offset();

        let time = if unread.from < view.local_start() {
            let log = self.remote_reads.open(&unread.partition, view).await?;
            log.time_of_next_record(unread.from, below).await?
        } else {
            let found = view.time_of_next_record(&self.off_lane, unread.from, below);
            found.await.map_err(|error| error.code())?
        };

        Ok(match time {
            Some(time) if time.get() >= 0 => NextRecord::At(time),
            Some(_) => NextRecord::Unknown,
            None => NextRecord::Nothing,
        })
    }
}

/// The log of `position`, if this broker leads it and knows what is committed.
async fn led_log(
    snapshot: &Snapshot,
    access: &Access,
    position: &Position,
) -> Result<(Arc<Partition>, Readable), ErrorCode> {
    let topic = snapshot.allowed_topic_named(access, Operation::Describe, &position.topic)?;
    let (partition, _) = snapshot.partition_of(topic, position.partition.get())?;
    partition.latest().await?;
    let readable = partition.readable(LeaderEpoch::UNKNOWN).await?;
    Ok((Arc::clone(&partition), readable))
}
