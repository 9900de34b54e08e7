//! A log on a disk. A crash loses some or all of the unsynced records.

use milena_types::{LeaderEpoch, Offset};

use crate::EpochEnd;

/// A record with the epoch of the leader that appended it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Record {
    pub epoch: LeaderEpoch,
    pub value: u64,
}

#[derive(Clone, Default, Debug)]
pub(super) struct Disk {
    pub records: Vec<Record>,
    /// Everything below this offset survives a crash.
    pub durable: i64,
    /// The start offset of each leader epoch.
    starts: Vec<(LeaderEpoch, i64)>,
}

impl Disk {
    pub(super) fn end(&self) -> i64 {
        self.records.len() as i64
    }

    pub(super) fn append(&mut self, record: Record) {
        self.assign(record.epoch, self.end());
        self.records.push(record);
    }

    /// Works like the log's epoch cache.
    pub(super) fn assign(&mut self, epoch: LeaderEpoch, start: i64) {
        if self.starts.last().is_some_and(|(last, _)| *last >= epoch) {
            return;
        }
        self.starts.retain(|(_, other)| *other < start);
        self.starts.push((epoch, start));
    }

    pub(super) fn end_for(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        if epoch.get() < 0 {
            return None;
        }

        if self.starts.last().is_some_and(|(last, _)| *last == epoch) {
            return Some(EpochEnd {
                epoch,
                end: Offset(self.end()),
            });
        }

        let newer = self.starts.partition_point(|(other, _)| *other <= epoch);
        let until = self.starts.get(newer)?.1;
        let known = if newer == 0 {
            epoch
        } else {
            self.starts[newer - 1].0
        };
        Some(EpochEnd {
            epoch: known,
            end: Offset(until),
        })
    }

    /// The newest known epoch, even if it has no records; -1 if there is none.
    pub(super) fn last_epoch(&self) -> LeaderEpoch {
        self.starts
            .last()
            .map_or(LeaderEpoch::UNKNOWN, |(epoch, _)| *epoch)
    }

    /// Also removes epochs that start at or after the new end, including those without records.
    pub(super) fn truncate(&mut self, to: i64) {
        self.records.truncate(to as usize);
        self.starts.retain(|(_, start)| *start < to);
        self.durable = self.durable.min(to);
    }

    /// The process ends, and `kept` of the unsynced records happen to be on disk. The next process
    /// syncs the log and finds only the epochs that have records.
    pub(super) fn crash(&mut self, kept: i64) {
        self.records.truncate((self.durable + kept) as usize);
        self.durable = self.end();
        self.starts.clear();
        for offset in 0..self.records.len() {
            self.assign(self.records[offset].epoch, offset as i64);
        }
    }
}
