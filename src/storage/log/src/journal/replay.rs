//! Writes the journal's entries to their segments again, and syncs them. That can be repeated any
//! number of times: while a log has its marker, each byte of an entry is what its segment has there,
//! or had before the crash.

use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::sync::Arc;

use milena_probe::{reachable, sometimes};
use milena_runtime::{Disk, File, Open, io};
use milena_types::{Offset, TopicId};

use super::absent::{self, Whereabouts};
use super::bypassed::{Cause, MissingBatches};
use super::format::{BLOCK, Cursor, Entry, FIRST_GROUP, GROUP_HEAD_LEN, GroupHead, decode_group};
use super::{marker, waiting};
use crate::files::checkpoint::{decode_offsets, read_bytes};
use crate::files::partition_metadata;
use crate::names::{LOG_STARTS, REMOTE_PART, SegmentFile, base_of, join, segment_file};
use crate::{LogError, RecoveryPoints};

/// The size of the reads that search the whole file.
const SEARCH_STEP: u64 = 1 << 20;

/// Reads the groups of one run.
pub(super) struct Groups<'a> {
    pub file: &'a Arc<dyn File>,
    pub length: u64,
    pub run: u64,
    pub next: Cursor,
}

impl Groups<'_> {
    /// The entries of the next group; `None` if it cannot be read.
    async fn next(&mut self) -> io::Result<Option<Vec<Entry>>> {
        for position in [self.next.position, FIRST_GROUP] {
            let mut start = [0; GROUP_HEAD_LEN];
            let len = self.file.read_up_to_at(position, &mut start).await?;
            let Some(head) = GroupHead::peek(&start[..len]) else {
                continue;
            };
            if head.run != self.run || head.sequence != self.next.sequence {
                sometimes!(
                    "journal: a replay met a group of an earlier lap",
                    head.run == self.run && head.sequence < self.next.sequence
                );
                continue;
            }

            let Some(entries) = self.entries_at(position, head).await? else {
                reachable!("journal: a replay met a torn group");
                continue;
            };
            sometimes!(
                "journal: a replay wrapped around",
                position < self.next.position
            );
            self.next = Cursor {
                position: position + head.padded_len(),
                sequence: head.sequence + 1,
            };
            return Ok(Some(entries));
        }

        Ok(None)
    }

    async fn entries_at(&self, position: u64, head: GroupHead) -> io::Result<Option<Vec<Entry>>> {
        if position.saturating_add(u64::from(head.len)) > self.length {
            return Ok(None);
        }

        let mut group = vec![0; head.len as usize];
        self.file.read_exact_at(position, &mut group).await?;
        Ok(decode_group(group.into()))
    }

    /// Whether the next group, which cannot be read, was synced once: any later group says so.
    /// Without such a group, it is the end that a crash leaves.
    pub async fn is_next_damaged(&self) -> io::Result<bool> {
        let mut blocks = vec![0; SEARCH_STEP.min(self.length) as usize];
        for start in (FIRST_GROUP..self.length).step_by(SEARCH_STEP as usize) {
            let len = self.file.read_up_to_at(start, &mut blocks).await?;

            for (index, block) in blocks[..len].chunks(BLOCK as usize).enumerate() {
                let position = start + index as u64 * BLOCK;
                if let Some(head) = GroupHead::peek(block)
                    && head.run == self.run
                    && head.sequence > self.next.sequence
                    && head.synced_below > self.next.sequence
                    && self.entries_at(position, head).await?.is_some()
                {
                    return Ok(true);
                }
            }
        }

        Ok(false)
    }
}

/// A log that the journal names.
#[derive(Default)]
struct NamedLog {
    /// The names of its files.
    files: BTreeSet<String>,
    /// `None` if it is unknown. Then the log will not open, and the marker alone decides.
    topic_id: Option<TopicId>,
    /// Its log start offset. The records below it were deleted on purpose.
    start: Offset,
    /// The segments that must be synced, by base offset.
    segments: BTreeMap<Offset, Arc<dyn File>>,
    missing: MissingBatches,
}

/// A log that the journal names, and that has no folder.
#[derive(Default)]
struct AbsentLog {
    entries: Vec<Entry>,
    /// Its log start offset, unless that line of the checkpoint has moved with it.
    start: Offset,
    /// The number of groups up to the one with its last entry.
    groups: u64,
}

/// Replays `groups` up to the first one that cannot be read. Durable when it returns. Returns the new
/// lines for the list of lost logs: the logs that lack records, unless another broker has served them
/// since, and the files with entries that wait for their log.
pub(super) async fn replay(
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    other_disks: &[Arc<dyn Disk>],
    groups: &mut Groups<'_>,
) -> io::Result<Vec<String>> {
    let mut logs: BTreeMap<String, NamedLog> = BTreeMap::new();
    let mut absent: BTreeMap<String, AbsentLog> = BTreeMap::new();
    let mut bytes = 0;
    let start_of = |dir: &str| points.log_starts().get(dir).unwrap_or_default();
    while let Some(entries) = groups.next().await? {
        for entry in entries {
            if !logs.contains_key(&entry.dir)
                && !absent.contains_key(&entry.dir)
                && let Some(log) = NamedLog::read(disk, &entry.dir, start_of(&entry.dir)).await?
            {
                logs.insert(entry.dir.clone(), log);
            }

            let is_unsynced = entry.place.end > points.get(&entry.dir);
            if let Some(log) = logs.get_mut(&entry.dir) {
                bytes += log.take(disk, entry, is_unsynced).await?;
            } else {
                let log = absent.entry(entry.dir.clone()).or_default();
                log.start = start_of(&entry.dir);
                log.groups = groups.next.sequence;
                log.entries.extend(is_unsynced.then_some(entry));
            }
        }
    }

    let mut segments = Vec::new();
    let mut cut_short = Vec::new();
    for (dir, mut log) in logs {
        segments.extend(std::mem::take(&mut log.segments).into_values());
        if log.keep_missing(disk, &dir, groups.run).await? {
            cut_short.push(dir);
        }
    }
    for (dir, log) in absent {
        cut_short.extend(follow(disk, other_disks, &dir, &log, groups).await?);
    }
    if segments.is_empty() {
        return Ok(cut_short);
    }

    reachable!("journal: entries were replayed");
    sync_all(disk, &segments).await?;

    tracing::info!(
        directory = disk.path(),
        segments = segments.len(),
        bytes,
        "replayed the journal"
    );
    Ok(cut_short)
}

/// Brings the entries of `log`, which is no longer in `dir` of `disk`, to its new place, or else keeps
/// them. Returns its lines for the list of lost logs. `groups` are read to their end.
async fn follow(
    disk: &Arc<dyn Disk>,
    other_disks: &[Arc<dyn Disk>],
    dir: &str,
    log: &AbsentLog,
    groups: &Groups<'_>,
) -> io::Result<Vec<String>> {
    let entries = &log.entries;
    let run = groups.run;
    let Some(newest) = entries.last() else {
        return Ok(Vec::new());
    };
    let topic_id = newest.place.topic_id;

    // One more group may have been written, and not synced.
    let removed_at = log.groups..=groups.next.sequence + 1;
    match absent::find(disk, other_disks, (dir, topic_id), run, removed_at).await? {
        Whereabouts::Removed => {
            reachable!("journal: it named a log that was deleted");
            return Ok(Vec::new());
        }
        // The error of another disk must not cost this one its start.
        Whereabouts::MovedTo(other) => {
            match replay_on(&other, dir, entries, log.start, run).await {
                Ok(lacks_records) => {
                    return Ok(Vec::from_iter(lacks_records.then(|| dir.to_owned())));
                }
                Err(error) => {
                    tracing::warn!(directory = other.path(), log = dir, %error, "the journal could not be replayed there");
                }
            }
        }
        Whereabouts::Away => {}
    }

    let is_own = |entry: &&Entry| entry.place.topic_id == topic_id;
    let own = Vec::from_iter(entries.iter().filter(is_own));
    let mut missing = MissingBatches::default();
    for entry in &own {
        missing.compare(entry, None).await?;
    }

    let marker = newest.place.marker;
    let Some(records) = missing.keep(disk, dir, marker, Cause::Away).await? else {
        return Ok(Vec::new());
    };
    let mut lines = vec![dir.to_owned()];
    lines.extend(waiting::keep(disk, dir, &records, &own, run).await?);
    Ok(lines)
}

/// Replays `entries` into the log that was moved to `dir` of `disk`, durably. It began at `old_start` in
/// its old place. Returns whether it lacks records.
pub(super) async fn replay_on(
    disk: &Arc<dyn Disk>,
    dir: &str,
    entries: &[Entry],
    old_start: Offset,
    run: u64,
) -> io::Result<bool> {
    // That directory deals with a damaged checkpoint when it is opened.
    let checkpoint = read_bytes(disk, LOG_STARTS).await?.unwrap_or_default();
    let starts = decode_offsets(&String::from_utf8_lossy(&checkpoint)).unwrap_or_default();
    let start = old_start.max(starts.get(dir).copied().unwrap_or_default());

    let found = NamedLog::read(disk, dir, start).await?;
    let mut log = found.ok_or(io::ErrorKind::NotFound)?;
    // Only some files may have been moved, or the log was opened there without this journal.
    let is_unmarked = !log.files.iter().any(|name| marker::is_marker_file(name));
    let last_marker = entries.last().map(|entry| entry.place.marker);
    for entry in entries {
        if is_unmarked && last_marker == Some(entry.place.marker) {
            log.look_for(disk, entry, false).await?;
        } else {
            log.take(disk, entry.clone(), true).await?;
        }
    }

    let segments = Vec::from_iter(log.segments.values().cloned());
    sync_all(disk, &segments).await?;
    log.keep_missing(disk, dir, run).await
}

async fn sync_all(disk: &Arc<dyn Disk>, segments: &[Arc<dyn File>]) -> io::Result<()> {
    if segments.is_empty() {
        return Ok(());
    }
    disk.sync_many(segments).await.into_iter().collect()
}

impl NamedLog {
    /// `None` if there is no such folder, or if its files have been taken out.
    async fn read(disk: &Arc<dyn Disk>, dir: &str, start: Offset) -> io::Result<Option<NamedLog>> {
        let entries = match disk.list(dir).await {
            Ok(entries) if entries.is_empty() => return Ok(None),
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };

        let topic_id = match partition_metadata::read(disk, dir).await {
            Ok(topic_id) => topic_id,
            Err(LogError::Io { error, .. }) => return Err(error),
            Err(_) => None,
        };

        Ok(Some(NamedLog {
            files: entries.into_iter().map(|entry| entry.name).collect(),
            topic_id,
            start,
            ..NamedLog::default()
        }))
    }

    /// Replays `entry` as far as that is needed and possible. Returns the bytes that were written.
    async fn take(
        &mut self,
        disk: &Arc<dyn Disk>,
        entry: Entry,
        is_unsynced: bool,
    ) -> io::Result<usize> {
        // The recovery point of a bypassed log may cover other records with the same offsets.
        if self.was_bypassed(&entry) {
            self.look_for(disk, &entry, is_unsynced).await?;
        } else if is_unsynced {
            return self.apply(disk, entry).await;
        }
        Ok(0)
    }

    /// Keeps the batches that the log cannot get back. Returns whether it must not lead for that.
    async fn keep_missing(self, disk: &Arc<dyn Disk>, dir: &str, run: u64) -> io::Result<bool> {
        // Without the guard, Kafka has run on this log, and the replicas have agreed on their records
        // since. With the guard, this replica must not lead the others.
        let kept = self.missing.keep(disk, dir, run, Cause::Changed).await?;
        Ok(kept.is_some() && self.files.contains(marker::GUARD))
    }

    /// Whether the marker of `entry` is gone, and its witness is not.
    fn was_bypassed(&self, entry: &Entry) -> bool {
        let number = entry.place.marker;
        !self.files.contains(&marker::name(number))
            && self.files.contains(&marker::witness_name(number))
    }

    /// Notes the batches of `entry` that the log lacks and cannot get back, unless retention has
    /// deleted their segment.
    async fn look_for(
        &mut self,
        disk: &Arc<dyn Disk>,
        entry: &Entry,
        is_unsynced: bool,
    ) -> io::Result<()> {
        // Kafka's retention leaves no trace in the checkpoint, but Kafka cannot pass the guard.
        let may_have_run_kafka = !self.files.contains(marker::GUARD);
        if self.has_deleted(entry) || (may_have_run_kafka && self.precedes_all_segments(entry)) {
            return Ok(());
        }

        // The batches that are there may only be cached, so the segment is synced too.
        let base = entry.place.segment;
        let name = segment_file(base, SegmentFile::Log);
        if self.files.contains(&name) && !self.segments.contains_key(&base) {
            let file = disk.open(&join(&entry.dir, &name), Open::Write).await?;
            self.segments.insert(base, file);
        }

        let segment = self.segments.get(&base);
        if let Some(segment) = segment.filter(|_| is_unsynced && self.may_be_untouched(base))
            && has_room_for(segment, entry).await?
        {
            reachable!("journal: it completed a log that had only lost its marker");
            let position = u64::from(entry.place.position);
            return segment
                .write_at(position, std::slice::from_ref(&entry.bytes))
                .await;
        }
        self.missing.compare(entry, segment).await
    }

    /// Whether someone may only have removed the marker, as operators remove `*.deleted` from full
    /// disks. Kafka cannot pass the guard, and no cleaner changes the last segment, at `base`.
    fn may_be_untouched(&self, base: Offset) -> bool {
        self.files.contains(marker::GUARD)
            && self.last_segment() == Some(base)
            && self.missing.is_empty()
    }

    fn precedes_all_segments(&self, entry: &Entry) -> bool {
        let mut names = self.files.iter();
        let first_segment = names.find_map(|name| base_of(name, SegmentFile::Log));
        first_segment.is_some_and(|first| first >= entry.place.end)
    }

    /// Whether the node itself has deleted the segment of `entry`. It raises the log start first,
    /// except where it drops the oldest segments of a tiered log because the store has them.
    fn has_deleted(&self, entry: &Entry) -> bool {
        entry.place.end <= self.start
            || (self.files.contains(REMOTE_PART) && self.precedes_all_segments(entry))
    }

    fn last_segment(&self) -> Option<Offset> {
        let names = self.files.iter();
        names
            .filter_map(|name| base_of(name, SegmentFile::Log))
            .max()
    }

    /// Writes the bytes of `entry` to their place, if they still belong there. Returns how many.
    async fn apply(&mut self, disk: &Arc<dyn Disk>, entry: Entry) -> io::Result<usize> {
        let Entry { dir, place, bytes } = &entry;

        let is_same_topic = self.topic_id.is_none_or(|id| id == place.topic_id);
        if !is_same_topic || !self.files.contains(&marker::name(place.marker)) {
            reachable!("journal: it named a log that has changed since");
            return Ok(0);
        }

        let name = segment_file(place.segment, SegmentFile::Log);
        if !self.files.contains(&name) {
            if !self.has_deleted(&entry) {
                self.missing.compare(&entry, None).await?;
            }
            return Ok(0);
        }

        let segment = match self.segments.entry(place.segment) {
            btree_map::Entry::Occupied(known) => known.into_mut(),
            btree_map::Entry::Vacant(unknown) => {
                tracing::debug!(
                    log = dir,
                    segment = %place.segment,
                    position = place.position,
                    leader_epoch = %place.leader_epoch,
                    "replaying the journal"
                );
                unknown.insert(disk.open(&join(dir, &name), Open::Write).await?)
            }
        };

        // Bytes that can be read there are written too: after a failed sync they are only cached.
        let len = bytes.len();
        let position = u64::from(place.position);
        segment
            .write_at(position, std::slice::from_ref(bytes))
            .await?;
        Ok(len)
    }
}

/// Whether `segment` can take `entry` without a gap, over zeroes and the entry's own bytes. A
/// release without a journal ignores the guard, and may have written other records there.
async fn has_room_for(segment: &Arc<dyn File>, entry: &Entry) -> io::Result<bool> {
    let position = u64::from(entry.place.position);
    let mut stored = vec![0; entry.bytes.len()];
    segment.read_up_to_at(position, &mut stored).await?;

    let mut pairs = stored.iter().zip(&entry.bytes);
    let is_free = pairs.all(|(stored, own)| *stored == 0 || stored == own);
    Ok(is_free && position <= segment.len().await?)
}
