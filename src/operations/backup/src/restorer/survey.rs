//! Goes through the packs before a restore begins: which ones it needs, what they lack, and how old
//! their records are. Usually the list at the beginning of each pack tells that.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use futures_util::StreamExt;
use milena_batch::Batch;
use milena_client::Bytes;
use milena_mirror_rules::OpenTransaction;
use milena_mirror_rules::follow::bridge;
use milena_types::{Offset, Timestamp};

use crate::archive::Archive;
use crate::error::{Error, Result};
use crate::format::{Extent, SavedLog, retention_time};
use crate::packs;

/// Which batches a survey reads, beside those whose age it cannot tell otherwise.
#[derive(Clone, Copy)]
pub(super) struct Depth {
    /// All, so that it finds any damage.
    pub reads_all: bool,
    /// The first and last ones of each log, for the ids of their schemas.
    pub finds_schemas: bool,
}

#[derive(Default)]
pub(crate) struct Survey {
    /// The keys of the needed packs, each with the size of its needed batches.
    pub packs: Vec<(String, u64)>,
    /// By the ids of the saved logs.
    pub(super) logs: BTreeMap<u64, LogSurvey>,
    /// The packs that are missing, cut or changed.
    pub(super) damage: Vec<Error>,
}

#[derive(Default)]
pub(super) struct LogSurvey {
    offsets: Range<i64>,
    position: i64,
    /// Batches before this time have expired. `None` after the first that has not, since retention
    /// stops there.
    expires_before_ms: Option<i64>,
    /// By producer. It is complete only if all batches are read.
    open: BTreeMap<i64, OpenTransaction>,
    /// The number of offsets that have expired.
    pub expired: i64,
    pub bytes: u64,
    pub gaps: Vec<Gap>,
    pub schema_ids: BTreeSet<i64>,
}

/// Offsets that the backup has lost.
#[derive(Clone)]
pub(super) struct Gap {
    pub offsets: Range<i64>,
    /// The first offsets of the transactions that are aborted, since the gap may have their markers.
    pub aborted: Vec<i64>,
    /// The batches that stand in for it.
    pub bridge: Bytes,
}

impl Survey {
    pub(super) async fn take(
        archive: &Archive,
        keys: Vec<String>,
        logs: BTreeMap<u64, LogSurvey>,
        depth: Depth,
    ) -> Result<Survey> {
        let logs = archive.runtime.shared(logs);
        let is_wanted = |extent: &Extent| {
            logs.with_now(|logs| {
                logs.get(&extent.log)
                    .is_some_and(|log| log.wants(extent, depth))
            })
        };

        let mut survey = Survey::default();
        let mut packs = packs::read(archive, keys, &is_wanted);
        while let Some(pack) = packs.next().await.transpose()? {
            let mut needed_bytes = 0;
            for (extent, bytes) in pack.extents {
                let batches = packs::batches(&pack.key, bytes.unwrap_or_default())?;
                let is_needed = logs
                    .with(|logs| {
                        logs.get_mut(&extent.log)
                            .is_some_and(|log| log.add(&extent, &batches, depth))
                    })
                    .await;
                if is_needed {
                    needed_bytes += u64::from(extent.bytes);
                }
            }
            if needed_bytes > 0 {
                survey.packs.push((pack.key, needed_bytes));
            }
            survey.damage.extend(pack.damage);
        }

        survey.logs = logs.with(std::mem::take).await;
        for log in survey
            .logs
            .values_mut()
            .filter(|log| log.position < log.offsets.end)
        {
            // The end of the restore aborts what is open.
            let is_bridged = log.skip_to(log.offsets.end, &[]);
            assert!(is_bridged, "no marker needs room");
        }
        Ok(survey)
    }

    /// The size of all needed batches.
    pub fn bytes(&self) -> u64 {
        self.packs.iter().map(|(_, bytes)| bytes).sum()
    }

    pub fn keys(&self) -> Vec<String> {
        self.packs.iter().map(|(key, _)| key.clone()).collect()
    }
}

impl LogSurvey {
    pub fn new(log: &SavedLog, expires_before_ms: Option<i64>) -> LogSurvey {
        LogSurvey {
            offsets: log.start..log.end,
            position: log.start,
            expires_before_ms,
            ..LogSurvey::default()
        }
    }

    fn wants(&self, extent: &Extent, depth: Depth) -> bool {
        let has_unknown_age = self.expires_before_ms.is_some_and(|limit_ms| {
            extent
                .times_ms
                .is_none_or(|(oldest_ms, newest_ms)| oldest_ms < limit_ms && limit_ms <= newest_ms)
        });
        extent.to > self.position
            && (depth.reads_all
                || has_unknown_age
                || (depth.finds_schemas && self.is_at_edge(extent)))
    }

    fn is_at_edge(&self, extent: &Extent) -> bool {
        extent.from <= self.offsets.start || extent.to >= self.offsets.end
    }

    /// Takes the next extent, with its `batches` if they were wanted. Returns whether it is restored.
    fn add(&mut self, extent: &Extent, batches: &[Batch], depth: Depth) -> bool {
        if extent.to <= self.position || self.position >= self.offsets.end {
            return false;
        }
        // A gap grows until it has an offset for each marker.
        if extent.from > self.position {
            let open = Vec::from_iter(self.open.values().cloned());
            if !self.skip_to(extent.from, &open) {
                return false;
            }
        }

        if batches.is_empty() {
            self.age(extent.times_ms.map(|(_, newest_ms)| newest_ms), extent.to);
        }
        for batch in batches {
            self.age(retention_time(batch), batch.header.next_offset().get());
            if depth.reads_all {
                self.follow_transactions(batch);
            }
            if depth.finds_schemas && self.is_at_edge(extent) {
                let records = packs::records(batch).unwrap_or_default();
                let fields = records
                    .iter()
                    .flat_map(|record| [&record.key, &record.value]);
                self.schema_ids
                    .extend(fields.flatten().filter_map(|bytes| schema_id(bytes)));
            }
        }

        self.position = extent.to;
        self.bytes += u64::from(extent.bytes);
        true
    }

    /// Notes that the records up to `end` have this time.
    fn age(&mut self, time_ms: Option<i64>, end: i64) {
        match (time_ms, self.expires_before_ms) {
            _ if end <= self.offsets.start => {}
            (Some(time_ms), Some(limit_ms)) if time_ms < limit_ms => {
                self.expired = end - self.offsets.start
            }
            (Some(_), _) => self.expires_before_ms = None,
            (None, _) => {}
        }
    }

    fn follow_transactions(&mut self, Batch { header, .. }: &Batch) {
        let producer_id = header.producer_id.get();
        if header.attributes.is_control() {
            self.open.remove(&producer_id);
        } else if header.attributes.is_transactional() {
            self.open.entry(producer_id).or_insert(OpenTransaction {
                first_offset: header.base_offset.get(),
                producer_id,
                producer_epoch: header.producer_epoch.get(),
                coordinator_epoch: -1,
            });
        }
    }

    /// Gives up the offsets up to `end`, unless they are too few for the markers that abort `open`.
    fn skip_to(&mut self, end: i64, open: &[OpenTransaction]) -> bool {
        let Ok(batches) = bridge(Offset(self.position)..Offset(end), open, Timestamp::NONE) else {
            return false;
        };
        self.gaps.push(Gap {
            offsets: self.position..end,
            aborted: std::mem::take(&mut self.open)
                .into_values()
                .map(|open| open.first_offset)
                .collect(),
            bridge: batches.into_iter().flat_map(|batch| batch.bytes).collect(),
        });
        self.position = end;
        true
    }
}

/// A serialiser for a registry writes a zero, and then the id.
fn schema_id(bytes: &[u8]) -> Option<i64> {
    let id = bytes.strip_prefix(&[0])?.first_chunk()?;
    Some(i32::from_be_bytes(*id).into())
}
