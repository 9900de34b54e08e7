//! Uses the resume points of a segment that must be read. `write::resume_points` has the rules.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::reachable;
use milena_runtime::io;
use milena_types::Offset;

use crate::files::checkpoint::read_bytes_up_to;
use crate::files::remove_if_present;
use crate::names::{join, resume_point_file};
use crate::open::Opener;
use crate::producers::Producers;
use crate::resume_point::ResumePoint;
use crate::segment::{Segment, SegmentIndex};
use crate::write::resume_points::last_batch;
use crate::write::snapshots::SNAPSHOT_MAX;
use crate::{OFFSET_MAX, ReadError};

/// What the resume points of a segment say.
#[derive(Default)]
pub(super) struct Resumption {
    /// The state at which reading can start.
    pub start: Option<(ResumePoint, Producers)>,
    /// The producers that had not expired at later offsets.
    pub unexpired: BTreeMap<Offset, Producers>,
}

impl Opener<'_> {
    /// Reads those of the resume `points` that belong to `segment`, which is still empty, and removes
    /// the ones that are of no use. `next`: the base offset of the next segment.
    pub(super) async fn resumption(
        &self,
        segment: &Segment,
        next: Option<Offset>,
        points: &mut BTreeSet<Offset>,
    ) -> io::Result<Resumption> {
        let mut resumption = Resumption::default();
        let offsets = segment.base..=next.unwrap_or(OFFSET_MAX);
        let may_be_cleaned = self.config.compacted && next.is_some();

        for end in points.clone().into_iter().rev() {
            if !offsets.contains(&end) {
                continue;
            }

            let path = join(self.dir, &resume_point_file(end));
            match self.read_resume_point(&path).await? {
                // A point between two segments may belong to either.
                Some((point, _)) if point.index.base() != segment.base => {}
                Some((point, producers)) if point.end == end && fits(&point, segment).await? => {
                    let has_all_epochs = point.log_start <= self.start.max(segment.base);
                    let is_synced = end <= self.recovery_point;
                    if is_synced && has_all_epochs && !may_be_cleaned && point.size > 0 {
                        reachable!("log: a segment was read from a resume point on");
                        resumption.start = Some((point, producers));
                        break;
                    }
                    resumption.unexpired.insert(end, producers);
                }
                _ if self.only_inspects() => {}
                _ => {
                    tracing::info!(path, "the resume point is torn or outdated, and is removed");
                    remove_if_present(self.disk, &path).await?;
                    points.remove(&end);
                }
            }
        }
        Ok(resumption)
    }

    async fn read_resume_point(&self, path: &str) -> io::Result<Option<(ResumePoint, Producers)>> {
        let bytes = match read_bytes_up_to(self.disk, path, SNAPSHOT_MAX).await {
            Err(error) if error.kind() != io::ErrorKind::InvalidData => return Err(error),
            bytes => bytes.ok().flatten().unwrap_or_default(),
        };
        Ok(ResumePoint::decode(
            &bytes,
            self.config.index_interval_bytes,
            self.now,
        ))
    }
}

/// `segment` as it was at `point`.
pub(super) fn segment_at(point: &ResumePoint, segment: &Segment) -> Segment {
    Segment {
        end: point.end,
        size: point.size,
        has_holes: point.has_holes,
        index: SegmentIndex::Growing(point.index.clone()),
        ..segment.clone()
    }
}

/// Whether the file of `segment` has the last batch of `point`.
async fn fits(point: &ResumePoint, segment: &Segment) -> io::Result<bool> {
    if segment.file.len().await? < u64::from(point.size) {
        return Ok(false);
    }

    match last_batch(&segment_at(point, segment)).await {
        Ok(last) => Ok(last == point.last_batch),
        Err(ReadError::Io(error)) => Err(error),
        Err(_) => Ok(false),
    }
}
