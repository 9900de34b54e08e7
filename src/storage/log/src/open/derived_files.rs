//! Writes the files that are derived from batches, for the segments that an opening has read: their
//! indexes, and the snapshots of producers.

use std::sync::Arc;

use milena_runtime::{File, Open, io};
use milena_types::Offset;

use super::rebuild::Findings;
use crate::names::SegmentFile;
use crate::open::Opener;
use crate::segment::index::{self, Entries, IndexFiles};
use crate::segment::txn_index::{AbortedTxn, TxnIndex};
use crate::segment::{Segment, SegmentIndex};
use crate::write::snapshots;

/// The state of a derived file of a segment.
enum DerivedFile {
    /// The file does not exist.
    Missing,
    /// The file has the wrong content.
    Other,
    /// The file has exactly the expected content.
    Same(Arc<dyn File>),
}

impl Opener<'_> {
    /// Rebuilds the derived files of each segment that was read, durably, because they are trusted
    /// from now on.
    pub async fn rebuild_files(&self, found: &mut Findings) -> io::Result<()> {
        let bases: Vec<Offset> = found.segments.iter().map(|segment| segment.base).collect();
        let end = found
            .segments
            .last()
            .map_or(Offset::ZERO, |active| active.end);
        let in_doubt = std::mem::take(&mut found.snapshots_in_doubt);

        // the snapshot at the end of the log is written again, like those at the start of segments,
        // because a readable file may not be on the disk
        if in_doubt.contains(&end) && !bases.contains(&end) {
            found.states.push((end, found.producers.clone()));
        }

        // A later opening would trust the snapshot of a state that has broken an invariant.
        found
            .states
            .retain(|(_, producers)| producers.violation.is_none());

        let rewritten = found.states.iter().map(|(offset, _)| *offset).collect();
        let mut obsolete: Vec<Offset> = in_doubt.difference(&rewritten).copied().collect();
        obsolete.extend(snapshots::strays(&found.snapshots, &bases));
        for offset in obsolete {
            snapshots::remove_at(self.disk, self.dir, offset).await?;
            found.snapshots.remove(&offset);
        }

        // the removal of their snapshots is durable: `sync_kept` synced the names, or the clean
        // shutdown did
        for offset in std::mem::take(&mut found.batches_alone) {
            snapshots::remove_batches(self.disk, self.dir, offset).await?;
        }

        if found.is_adopted_whole() {
            return Ok(());
        }

        let mut derived_files = Vec::new();
        let aborted = std::mem::take(&mut found.aborted);
        let last = found.segments.len() - 1;

        for (number, segment) in found.segments.iter_mut().enumerate().skip(found.adopted) {
            let aborted = aborted
                .get(number - found.adopted)
                .map_or(&[][..], Vec::as_slice);
            self.restore_index(segment, &mut found.indexes).await?;

            if number == last {
                segment.aborted = self.write_aborted(segment, aborted).await?;
            } else if segment.end >= self.recovery_point
                || !self.reuse_files(segment, aborted).await?
            {
                // The aborts come first: the other indexes let the next opening trust the segment.
                segment.aborted = self.write_aborted(segment, aborted).await?;

                // above the recovery point, a readable file may not be on the disk
                let files = IndexFiles::write(self.disk, self.dir, segment.growing()).await?;
                segment.index = SegmentIndex::Files(files);
                found.rebuilt += usize::from(segment.end < self.recovery_point);
            }

            if let SegmentIndex::Files(files) = &segment.index {
                derived_files.extend(files.handles());
            }

            derived_files.extend(segment.aborted.as_ref().map(TxnIndex::handle));
        }

        for (base, producers) in std::mem::take(&mut found.states) {
            if found.snapshots.insert(base) {
                let files = snapshots::write(self.disk, self.dir, base, &producers).await?;
                derived_files.extend(files);
            }
        }

        for result in self.disk.sync_many(&derived_files).await {
            result?;
        }

        self.disk.sync_dir(self.dir).await
    }

    /// Whether the derived files of a rolled segment match its batches. If so, the segment uses
    /// them.
    async fn reuse_files(&self, segment: &mut Segment, aborted: &[AbortedTxn]) -> io::Result<bool> {
        let index = segment.growing().clone();
        let base = segment.base;

        let expected = index::encode_offsets(index.offsets());
        let compared = self
            .compare_file(base, SegmentFile::Index, &expected)
            .await?;
        let DerivedFile::Same(offsets) = compared else {
            return Ok(false);
        };

        let expected = index::encode_times(index.times());
        let compared = self
            .compare_file(base, SegmentFile::TimeIndex, &expected)
            .await?;
        let DerivedFile::Same(times) = compared else {
            return Ok(false);
        };

        let expected: Vec<u8> = aborted.iter().flat_map(AbortedTxn::encode).collect();
        let compared = self
            .compare_file(base, SegmentFile::TxnIndex, &expected)
            .await?;
        match compared {
            DerivedFile::Missing if aborted.is_empty() => {}
            DerivedFile::Same(_) => {
                let adopted = TxnIndex::adopt(self.disk, self.dir, base, segment.end).await?;
                let Ok(adopted) = adopted else {
                    return Ok(false);
                };
                segment.aborted = adopted;
            }
            // an unexpected file counts as wrong too, because the next opening would trust it
            DerivedFile::Missing | DerivedFile::Other => return Ok(false),
        }

        let offsets = Entries::new(offsets, index.offsets().len() as u32);
        let times = Entries::new(times, index.times().len() as u32);
        let files = IndexFiles::adopt(base, offsets, times, index.first_timestamp()).await?;
        segment.index = SegmentIndex::Files(files);
        Ok(true)
    }

    /// Compares a derived file of a segment with its expected content.
    async fn compare_file(
        &self,
        base: Offset,
        kind: SegmentFile,
        expected: &[u8],
    ) -> io::Result<DerivedFile> {
        let file = match self.disk.open(&self.path(base, kind), Open::Read).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(DerivedFile::Missing);
            }
            file => file?,
        };

        // read one more byte to detect a longer file
        let mut content = vec![0; expected.len() + 1];
        let read = file.read_up_to_at(0, &mut content).await?;
        Ok(if content[..read] == *expected {
            DerivedFile::Same(file)
        } else {
            DerivedFile::Other
        })
    }

    /// Writes the transaction index of `segment`, or removes it if it has no entry.
    ///
    /// Up to the recovery point, the next opening does not read a segment that has its indexes. If
    /// this one left an empty file, consumers would get the aborted records. So there the change is
    /// one durable step.
    async fn write_aborted(
        &self,
        segment: &Segment,
        aborted: &[AbortedTxn],
    ) -> io::Result<Option<TxnIndex>> {
        let base = segment.base;
        if aborted.is_empty() {
            let stale = self.compare_file(base, SegmentFile::TxnIndex, &[]).await?;
            if !matches!(stale, DerivedFile::Missing) {
                TxnIndex::remove(self.disk, self.dir, base).await?;
                self.disk.sync_dir(self.dir).await?;
            }
            return Ok(None);
        }

        if segment.end > self.recovery_point {
            let path = self.path(base, SegmentFile::TxnIndex);
            let index = TxnIndex::write_as(self.disk, &path, aborted).await?;
            return Ok(Some(index));
        }

        let index = TxnIndex::replace(self.disk, self.dir, base, aborted).await?;
        self.disk.sync_dir(self.dir).await?;
        Ok(Some(index))
    }
}
