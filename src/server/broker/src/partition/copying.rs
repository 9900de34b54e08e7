//! Appends of a leader at the offsets of another cluster, and the gate that keeps clients out
//! meanwhile. This does not know where the batches come from.
//!
//! The batches get this leader's epoch, which their checksum does not cover. So elections,
//! followers and tiering treat a copy like any other partition.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use milena_batch::Batch;
use milena_log::producers::is_producer_reset;
use milena_log::{AppendError, Log, LogStep, LogView, OFFSET_MAX};
use milena_metadata::Image;
use milena_mirror_rules::compare::has_same_content;
use milena_mirror_rules::cut_over::PRODUCER_ID_RANGE;
use milena_mirror_rules::{Gate, OpenTransaction, Phase, Position, Truncation};
use milena_probe::{audit, reachable};
use milena_replica::{Acks, Event};
use milena_types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

use super::refusal::Refusal;
use super::refused::Refused;
use super::traffic::Count;
use super::writer::{Change, Writer};
use super::{Partition, State};

/// What mirrors ask of a partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CopyRules {
    gate: Gate,
    truncation: Option<Truncation>,
    /// Whether the user wants a copy to delete records that its source still has.
    has_own_retention: bool,
    /// Whether producers of another cluster may come here, also after their mirror is deleted.
    expects_stragglers: bool,
    /// Whether the restore of a backup is still filling the topic.
    pub(super) is_half_restored: bool,
}

impl CopyRules {
    const NONE: CopyRules = CopyRules {
        gate: Gate::ORDINARY,
        truncation: None,
        has_own_retention: false,
        expects_stragglers: false,
        is_half_restored: false,
    };

    pub(crate) fn of(image: &Image, id: TopicIdPartition) -> CopyRules {
        let state = image.copy_state(id.topic_id, id.partition);
        let mirror = image.mirror_of(id.topic_id);
        CopyRules {
            gate: image.gate(id.topic_id, id.partition),
            truncation: state.ok().and_then(|state| state.truncation),
            has_own_retention: mirror.is_some_and(|mirror| mirror.options.overrides_retention()),
            expects_stragglers: image.supports_mirrors(),
            is_half_restored: image.copy_phase(id.topic_id) == Some(Phase::Restoring),
        }
    }
}

/// The state from which a change of a copy was decided. In any other, the change is refused.
#[derive(Clone, Copy, Debug)]
pub struct Expected {
    /// The epoch in which this broker leads.
    pub epoch: LeaderEpoch,
    /// Who may append.
    pub gate: Gate,
    /// The log end offset.
    pub end: Offset,
}

/// What a replica knows about its topic as a copy.
pub(super) struct CopyState {
    /// They change with the writer locked, and are set before the first leader.
    pub(super) rules: CopyRules,
    /// The log start offset of the source, as far as this replica has seen it.
    source_start: Offset,
}

/// Who may change a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Writers {
    Clients,
    Mirror,
    /// The cut-over is under way.
    Nobody,
}

impl Writers {
    /// Fails unless clients and coordinators may change the log.
    pub(super) fn admit_clients(self) -> Result<(), Refusal> {
        match self {
            Writers::Clients => Ok(()),
            Writers::Mirror => Err(Refusal::ReadOnlyCopy),
            Writers::Nobody => Err(Refusal::CuttingOver),
        }
    }
}

impl CopyState {
    pub(super) const NONE: CopyState = CopyState {
        rules: CopyRules::NONE,
        source_start: Offset::ZERO,
    };

    pub(super) fn writers(&self, view: &LogView) -> Writers {
        match self.rules.gate {
            gate if gate.is_open(view.log_end_offset.offset()) => Writers::Clients,
            Gate::Copying => Writers::Mirror,
            Gate::Opening | Gate::Open(_) => Writers::Nobody,
        }
    }

    /// The batch of an append, if its producer id is from before the cluster had a range of its own.
    /// A producer of another cluster may then have the same one.
    pub(super) fn with_ambiguous_producer(&self, batches: &[Batch]) -> Option<Box<Batch>> {
        let [batch] = batches else { return None };
        let is_ambiguous = (0..PRODUCER_ID_RANGE).contains(&batch.header.producer_id.get())
            && self.rules.expects_stragglers;
        is_ambiguous.then(|| Box::new(batch.clone()))
    }

    fn retention_bound(&self, view: &LogView, at_most: Offset) -> Offset {
        if self.writers(view) == Writers::Clients || self.rules.has_own_retention {
            return at_most;
        }
        let gone_below = self.source_start.max(view.log_start_offset.offset());
        at_most.min(gone_below)
    }
}

impl Partition {
    /// The offset below which retention may delete. A copy keeps what its source may still have:
    /// its settings can be out of date, and it would never fetch those records again. Followers
    /// learn the log start from their leader.
    pub(crate) async fn retention_bound(&self, at_most: Offset) -> Offset {
        let bound = |state: &mut State| state.copy.retention_bound(&state.view, at_most);
        self.state.with(bound).await
    }

    /// Fails unless clients and coordinators may change the log.
    pub(super) async fn check_gate(&self) -> Result<(), Refused> {
        let writers = self.state.with(|state| state.copy.writers(&state.view));
        Ok(writers.await.admit_clients()?)
    }

    /// Where the log stands, if this broker leads in `epoch` and `gate` is in effect.
    pub fn copy_position(&self, epoch: LeaderEpoch, gate: Gate) -> Result<Position, Refused> {
        let committed = self.committed_in_epoch(epoch)?.offset();
        self.state.with_now(|state| {
            if state.copy.rules.gate != gate {
                return Err(ErrorCode::NotLeaderOrFollower.into());
            }
            let start = state.view.log_start_offset.offset();
            Ok(Position {
                start,
                committed: committed.max(start),
                end: state.view.log_end_offset.offset(),
            })
        })
    }

    /// The open transactions, oldest first.
    pub async fn open_transactions(
        &self,
        expected: Expected,
    ) -> Result<Vec<OpenTransaction>, Refused> {
        let log = self.as_mirror(expected).await?;
        let producers = log.producers();

        let mut open = Vec::new();
        for (first, id) in producers.transactions().open().iter() {
            let producer = producers
                .get(*id)
                .expect("an open transaction has a producer");
            open.push(OpenTransaction {
                first_offset: first.get(),
                producer_id: id.get(),
                producer_epoch: producer.epoch().get(),
                coordinator_epoch: producer.coordinator_epoch(),
            });
        }
        Ok(open)
    }

    /// Appends `batches` at their own offsets. It ends before a reset of the producers unless
    /// everything in front of the reset is committed.
    pub async fn append_copied(
        self: &Arc<Partition>,
        expected: Expected,
        batches: &[Batch],
    ) -> Result<(), Refused> {
        let log = &mut *self.as_mirror(expected).await?;
        self.state
            .with(|state| state.replica.check_append(Acks::All))
            .await?;
        self.check_space()?;

        let is_committed = self.committed_in_epoch(expected.epoch)?.offset() == expected.end;
        let must_wait =
            |index: &usize| is_producer_reset(&batches[*index]) && (*index > 0 || !is_committed);
        let count = (0..batches.len()).find(must_wait).unwrap_or(batches.len());
        let batches = &batches[..count];

        let records = stamped(batches, expected.epoch);
        let bytes = records.len() as u64;
        let start_before = log.log_start_offset();
        audit!(&*log, LogStep::Appends(vec![records.clone()]));
        let appended = self.append_chunks(log, records, expected.epoch).await;
        if let Err(error @ AppendError::Storage { .. }) = appended {
            return Err(self.refusal(error).into());
        }

        // After other errors, the first chunks may be in the log.
        let has_restarted = log.log_start_offset() > start_before;
        self.show_copied(log, expected.epoch, has_restarted);
        self.sync_later(log).await;
        appended.map_err(|error| self.refusal(error))?;

        let counts = batches
            .iter()
            .map(|batch| u64::from(batch.header.records_count.unsigned_abs()));
        self.traffic.add(Count::RecordsIn, counts.sum());
        self.traffic.add(Count::BytesIn, bytes);
        Ok(())
    }

    /// Lets an empty log start at `start`, beyond its end.
    pub async fn start_copy_at(&self, expected: Expected, start: Offset) -> Result<(), Refused> {
        let log = &mut *self.as_mirror(expected).await?;
        let is_empty = log.log_start_offset().offset() == expected.end;
        if !is_empty || start <= expected.end || start > OFFSET_MAX {
            return Err(ErrorCode::OffsetOutOfRange.into());
        }

        self.until_synced().await;
        let restarted = log.restart_at(start).await;
        restarted.map_err(|error| self.deletion_failed(&error))?;
        self.show_copied(log, expected.epoch, true);
        Ok(())
    }

    /// Lets retention delete what the source has deleted.
    pub fn note_source_start(&self, start: Offset) {
        self.state.with_now(|state| state.copy.source_start = start);
    }

    /// Where this replica must cut its log before it leads as `event` says.
    pub(super) fn tail_to_cut(&self, rules: &CopyRules, event: &Event) -> Option<Offset> {
        let truncation = rules.truncation?;
        let Event::BecomeLeader(leadership) = event else {
            return None;
        };

        self.state.with_now(|state| {
            let end = state.view.log_end_offset.offset();
            let is_new_epoch = leadership.leader_epoch > state.replica.leader_epoch();
            let is_due = truncation.is_due(end, state.view.epoch_at(end.plus(-1)));
            (is_new_epoch && is_due).then_some(Offset(truncation.from))
        })
    }

    /// Resigns, and removes the records from `from` on. After a failure the replica leads with its
    /// tail, and `milena mirror reverse` gives up.
    pub(super) async fn cut_tail(&self, log: &mut Log, from: Offset) {
        self.state
            .with(|state| {
                let leader_epoch = state.replica.leader_epoch();
                self.react(
                    state,
                    Event::Follow {
                        leader_epoch,
                        leader: None,
                    },
                );
            })
            .await;

        self.until_synced().await;
        if self.directory().has_failed() {
            return;
        }
        if let Err(error) = log.truncate_to(from).await {
            tracing::error!(partition = %self.name, %error, "the tail was not cut");
            self.deletion_failed(&error);
            return;
        }

        reachable!("mirror: a leader cut the tail of an old source");
        tracing::info!(partition = %self.name, %from, "the saved tail is cut for a reversal");
        self.publish(log, Change::Truncated).await;
    }

    /// The writer, if the replica is as `expected`.
    async fn as_mirror(&self, expected: Expected) -> Result<Writer, Refused> {
        let writer = self.for_upkeep().await?;
        let position = self.copy_position(expected.epoch, expected.gate)?;
        if position.end != expected.end {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        Ok(writer)
    }

    /// Shows the log to readers and to the core.
    fn show_copied(&self, log: &mut Log, epoch: LeaderEpoch, has_restarted: bool) {
        // The log has dropped this epoch if it has no records yet, but followers ask for it.
        if log.latest_epoch() != Some(epoch) {
            log.assign_epoch(epoch);
        }

        self.state.with_now(|state| {
            if has_restarted {
                self.publish_in(state, log, Change::Skipped(log.log_start_offset().offset()));
            }
            self.publish_in(state, log, Change::Appended);
        });
    }
}

/// Fails if `batch` has the sequence of the batch at `offset`, but other records. To acknowledge it
/// as a duplicate would drop them. A batch that is deleted or compacted cannot be compared.
pub(super) async fn check_duplicate(
    view: &LogView,
    batch: &Batch,
    offset: Offset,
) -> Result<(), Refusal> {
    if offset < view.local_start() {
        return Ok(());
    }

    let unreadable = Refusal::UnreadableOriginal;
    let slice = view
        .read(offset, 1, view.log_end_offset.offset(), true)
        .await
        .map_err(|error| unreadable(error.code()))?;
    let mut bytes = slice
        .bytes()
        .await
        .map_err(|_| unreadable(ErrorCode::KafkaStorageError))?;

    if let Some(stored) = Batch::split_first(&mut bytes).map_err(Refusal::InvalidBatch)?
        && stored.header.base_offset == offset
        && stored.header.records_count == batch.header.records_count
        && !has_same_content(&stored, batch).map_err(Refusal::InvalidBatch)?
    {
        reachable!("mirror: two producers had the same id");
        return Err(Refusal::SharedProducerId);
    }
    Ok(())
}

fn stamped(batches: &[Batch], epoch: LeaderEpoch) -> Bytes {
    let mut records = BytesMut::with_capacity(batches.iter().map(|batch| batch.bytes.len()).sum());
    for batch in batches {
        for piece in batch.placed_at(batch.header.base_offset, epoch) {
            records.extend_from_slice(&piece);
        }
    }
    records.freeze()
}
