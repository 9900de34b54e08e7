//! Checks whether a cleaning of the neighbouring segments made a `.swap` file. A cleaning never
//! replaces the active segment, never adds a batch, and leaves at least one batch. Finishing a swap
//! deletes segments, so a file must not be trusted for its name alone. This module changes no
//! files.

use std::sync::Arc;

use milena_batch::{BatchHeader, MAGIC};
use milena_probe::reachable;
use milena_runtime::{Disk, Open, io};
use milena_types::Offset;

use super::swap::SWAP;
use crate::names::{DELETED_SUFFIX, SegmentFile, base_of, join, segment_file};
use crate::segment::scan::{Scan, Step};

/// The file names in a log's directory.
pub(super) struct SwapDirectory<'a> {
    /// The log directory's disk.
    pub disk: &'a Arc<dyn Disk>,
    /// The log's directory.
    pub dir: &'a str,
    /// All file names in the directory.
    pub names: &'a [String],
    /// The base offsets of the `.swap` files, ascending.
    pub swaps: &'a [Offset],
    /// Whether the log is compacted, or was before. This is recorded before the first `.swap` is
    /// written.
    pub compacted: bool,
}

/// Iterates over the batch headers of one file.
struct Headers {
    scan: Scan,
    /// The header of the current batch; `None` at the end of the file, and after a fault.
    current: Option<BatchHeader>,
    fault: Option<String>,
}

impl Headers {
    async fn open(disk: &Arc<dyn Disk>, path: &str, base: Offset) -> io::Result<Headers> {
        let file = disk.open(path, Open::Read).await?;
        let len = file.len().await?;
        let scan = Scan::new(file, len, base, None).over(true);
        let mut headers = Headers {
            scan,
            current: None,
            fault: None,
        };
        headers.advance().await?;
        Ok(headers)
    }

    async fn advance(&mut self) -> io::Result<()> {
        self.current = None;
        match self.scan.step().await? {
            Step::Batch { batch, .. } => self.current = Some(batch.header),
            Step::Legacy { header, .. } => self.current = Some(header),
            Step::End => {}
            Step::Fault(fault) => self.fault = Some(fault.reason().to_owned()),
        }
        Ok(())
    }
}

impl SwapDirectory<'_> {
    /// The end offset of the segment in the `.swap` file at `base`, or the reason why no cleaning
    /// can have made it.
    pub async fn check(&self, base: Offset) -> io::Result<Result<Offset, String>> {
        let path = format!("{}{SWAP}", self.path(base));
        let mut swap = Headers::open(self.disk, &path, base).await?;
        while swap.current.is_some() {
            swap.advance().await?;
        }

        // a `.swap` file is synced before it gets its name, so it must be complete
        if let Some(reason) = swap.fault {
            return Ok(Err(format!("it is incomplete: {reason}")));
        }

        let end = swap.scan.next_offset();
        let reason = match self.reject_by_names(base, end) {
            None => self.reject_by_batches(base, end, &path).await?,
            reason => reason,
        };
        if let Some(reason) = reason {
            reachable!("log: a swap file that no cleaning made was rejected");
            return Ok(Err(reason));
        }

        Ok(Ok(end))
    }

    fn path(&self, base: Offset) -> String {
        join(self.dir, &segment_file(base, SegmentFile::Log))
    }

    fn segments(&self) -> impl Iterator<Item = Offset> {
        self.names
            .iter()
            .filter_map(|name| base_of(name, SegmentFile::Log))
    }

    /// The reason why no cleaning can have made a `.swap` file from `base` to `end`, if the file
    /// names show one.
    fn reject_by_names(&self, base: Offset, end: Offset) -> Option<String> {
        if !self.compacted {
            return Some("this log was never compacted".to_owned());
        }

        let name = segment_file(base, SegmentFile::Log);
        let has_source = self
            .names
            .iter()
            .any(|known| known.strip_suffix(DELETED_SUFFIX).unwrap_or(known) == name);

        // Kafka splits a segment whose offsets overflow; then several `.swap` files replace one
        // segment
        let is_first_swap = self.swaps.first().is_none_or(|first| *first == base);
        if !has_source && is_first_swap {
            return Some(format!(
                "there is no segment at {base} that it could replace"
            ));
        }

        let is_followed = self.segments().any(|other| other >= end && other > base);
        if !is_followed {
            return Some(format!(
                "it ends at {end}, but no segment follows, and the active segment is never cleaned"
            ));
        }

        None
    }

    /// Compares the batches in the `.swap` file with those of the segments that still exist. A
    /// damaged segment is compared up to the damage.
    async fn reject_by_batches(
        &self,
        base: Offset,
        end: Offset,
        path: &str,
    ) -> io::Result<Option<String>> {
        let mut swap = Headers::open(self.disk, path, base).await?;
        let mut sources: Vec<Offset> = self
            .segments()
            .filter(|source| *source == base || (base..end).contains(source))
            .collect();
        sources.sort_unstable();

        for source in sources {
            // batches below this offset come from segments that are already deleted
            while swap
                .current
                .is_some_and(|header| header.base_offset < source)
            {
                swap.advance().await?;
            }

            let mut old = Headers::open(self.disk, &self.path(source), source).await?;
            if end == base && old.current.is_some() {
                return Ok(Some(format!(
                    "it has no batches, but the segment at {source} has some"
                )));
            }

            while let (Some(original), Some(cleaned)) = (&old.current, &swap.current) {
                // a wrapper of format v0 or v1 may start at a later offset once Kafka has cleaned it
                if original.magic < MAGIC || cleaned.magic < MAGIC {
                    break;
                }

                let is_same_offset = cleaned.base_offset == original.base_offset;
                let is_added = cleaned.base_offset < original.base_offset;
                if is_added || (is_same_offset && !may_result_from(cleaned, original)) {
                    return Ok(Some(format!(
                        "its batch at {} is not in the segment at {source}",
                        cleaned.base_offset
                    )));
                }

                if is_same_offset {
                    swap.advance().await?;
                }

                old.advance().await?;
            }
        }

        Ok(None)
    }
}

/// Whether cleaning the batch `original` can result in `cleaned`.
fn may_result_from(cleaned: &BatchHeader, original: &BatchHeader) -> bool {
    cleaned.last_offset() == original.last_offset()
        && cleaned.producer_id == original.producer_id
        && cleaned.partition_leader_epoch == original.partition_leader_epoch
}
