//! Appends of a leader at the offsets of another cluster, and the gate that keeps clients out
//! meanwhile. This does not know where the batches come from.
//!
//! The batches get this leader's epoch, which their checksum does not cover. So elections,
//! followers and tiering treat a copy like any other partition.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use milena_batch::Batch;
use milena_log::producers::is_producer_reset;
use milena_log::{AppendError, Log, OFFSET_MAX};
use milena_mirror::{Gate, OpenTransaction, Position};
use milena_replica::{Acks, Event};
use milena_types::{ErrorCode, LeaderEpoch, LogEndOffset, Offset};

use super::refused::Refused;
use super::traffic::Count;
use super::{Partition, State};

const READ_ONLY: &str =
    "The topic is a read-only copy until its mirror is promoted or failed over.";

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

impl State {
    /// Fails unless clients and coordinators may change the log.
    pub(super) fn check_gate(&self) -> Result<(), Refused> {
        match self.gate {
            gate if gate.is_open(self.view.log_end_offset.offset()) => Ok(()),
            Gate::Copying => Err(Refused::because(ErrorCode::PolicyViolation, READ_ONLY)),
            // The cut-over is under way, and clients retry this error.
            Gate::Opening | Gate::Open(_) => Err(ErrorCode::NotLeaderOrFollower.into()),
        }
    }
}

impl Partition {
    /// Where the log stands, if this broker leads in `epoch` and `gate` is in effect.
    pub fn copy_position(&self, epoch: LeaderEpoch, gate: Gate) -> Result<Position, Refused> {
        let committed = self.committed_in_epoch(epoch)?.offset();
        self.state.with_now(|state| {
            if state.gate != gate {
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
        let mut writer = self.writer.lock().await;
        let producers = self.log_if(&mut writer, expected)?.producers();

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
        let mut writer = self.writer.lock().await;
        let log = self.log_if(&mut writer, expected)?;
        self.state
            .with_now(|state| state.replica.check_append(Acks::All))?;
        self.check_space()?;

        let is_committed = self.committed_in_epoch(expected.epoch)?.offset() == expected.end;
        let must_wait =
            |index: &usize| is_producer_reset(&batches[*index]) && (*index > 0 || !is_committed);
        let count = (0..batches.len()).find(must_wait).unwrap_or(batches.len());
        let batches = &batches[..count];

        let records = stamped(batches, expected.epoch);
        let bytes = records.len() as u64;
        let start_before = log.log_start_offset();
        let appended = self.append_chunks(log, records, expected.epoch).await;
        if let Err(error @ AppendError::Storage { .. }) = appended {
            return Err(self.refusal(error));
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
        let mut writer = self.writer.lock().await;
        let log = self.log_if(&mut writer, expected)?;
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

    fn log_if<'a>(
        &self,
        writer: &'a mut Option<Log>,
        expected: Expected,
    ) -> Result<&'a mut Log, Refused> {
        let position = self.copy_position(expected.epoch, expected.gate)?;
        match writer {
            Some(log) if position.end == expected.end => Ok(log),
            _ => Err(ErrorCode::NotLeaderOrFollower.into()),
        }
    }

    /// Shows the log to readers and to the core.
    fn show_copied(&self, log: &mut Log, epoch: LeaderEpoch, has_restarted: bool) {
        // The log has dropped this epoch if it has no records yet, but followers ask for it.
        if log.latest_epoch() != Some(epoch) {
            log.assign_epoch(epoch);
        }

        self.state.with_now(|state| {
            state.show(log.view());
            if has_restarted {
                let at = log.log_start_offset().offset();
                state.flush.truncated(LogEndOffset(at));
                self.react(state, Event::Restored { at });
            }
            let appended = Event::Appended {
                log_end: log.log_end_offset(),
            };
            self.react(state, appended);
        });
    }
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
