//! The uncommitted records that a leader has read for one follower, kept for the others. All
//! followers in the ISR ask for the same records within moments, so one copy out of the file serves
//! them all. Whatever is not here is read from the file.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use milena_batch::parse_stored_header;
use milena_metrics::Report;
use milena_types::{NodeId, Offset};

/// The most bytes that all partitions of a node keep.
const BYTES_MAX: usize = 64 << 20;
/// The most reads that one partition keeps, so that a stalled follower does not use up the memory.
const READS_MAX: usize = 8;

/// The bytes in the caches of all partitions. Clones share the count.
#[derive(Clone, Default)]
pub(crate) struct CacheMemory(Arc<AtomicUsize>);

/// The cache of one partition.
#[derive(Default)]
pub(crate) struct FollowerCache {
    reads: Vec<Arc<CachedRead>>,
    /// The offset that each follower asked for last.
    asked: BTreeMap<NodeId, Offset>,
}

/// The batches of one read.
pub(crate) struct CachedRead {
    offsets: Range<Offset>,
    bytes: Bytes,
    memory: CacheMemory,
}

/// Consecutive batches out of the cache.
pub(crate) struct CachedBatches {
    pub pieces: Vec<Bytes>,
    /// The size of all pieces.
    pub len: usize,
    /// The offset after the last batch.
    pub next: Offset,
}

impl CacheMemory {
    pub(crate) fn report_metrics(&self, report: &mut Report) {
        report.add_limit(
            "follower.cache.bytes",
            self.0.load(Ordering::Relaxed),
            BYTES_MAX,
        );
    }
}

impl FollowerCache {
    /// The reads that may serve a fetch of `follower` at `from`.
    pub(crate) fn reads_for(&mut self, follower: NodeId, from: Offset) -> Vec<Arc<CachedRead>> {
        // A follower that asks again may have refused the bytes as damaged. The file may do better.
        if self.asked.insert(follower, from) == Some(from) {
            self.reads.clear();
        }
        self.reads.clone()
    }

    /// Keeps the batches of `offsets`, if there is room.
    pub(crate) fn add(&mut self, offsets: Range<Offset>, bytes: &Bytes, memory: &CacheMemory) {
        if self.reads.len() >= READS_MAX {
            return;
        }

        // The read gives its memory back when it is dropped, here or later.
        let used = memory.0.fetch_add(bytes.len(), Ordering::Relaxed) + bytes.len();
        let read = CachedRead {
            offsets,
            bytes: bytes.clone(),
            memory: memory.clone(),
        };
        if used <= BYTES_MAX {
            self.reads.push(Arc::new(read));
        }
    }

    /// Drops the reads that all followers in the ISR have.
    pub(crate) fn drop_below(&mut self, high_watermark: Offset) {
        self.reads.retain(|read| read.offsets.end > high_watermark);
    }
}

impl CachedBatches {
    /// The batches in `reads` that begin exactly at `from`, have no gap, and fit `limit` bytes.
    pub(crate) fn collect(reads: &[Arc<CachedRead>], from: Offset, limit: usize) -> CachedBatches {
        let mut batches = CachedBatches {
            pieces: Vec::new(),
            len: 0,
            next: from,
        };
        for read in reads {
            if read.offsets.contains(&batches.next) {
                batches.extend(&read.bytes, limit);
            }
        }
        batches
    }

    /// Goes by the headers, because a read that ends before a damaged batch has fewer offsets than
    /// it claims. A follower would take such a gap for the work of compaction.
    fn extend(&mut self, bytes: &Bytes, limit: usize) {
        let mut taken = 0..0;
        while let Ok(header) = parse_stored_header(&bytes[taken.end..]) {
            let size = header.total_len();
            let end = taken.end + size;
            if end > bytes.len() {
                break;
            }

            if taken.is_empty() && header.base_offset < self.next {
                taken = end..end;
            } else if header.base_offset == self.next && self.len + size <= limit {
                taken.end = end;
                self.len += size;
                self.next = header.last_offset().next();
            } else {
                break;
            }
        }

        if !taken.is_empty() {
            self.pieces.push(bytes.slice(taken));
        }
    }
}

impl Drop for CachedRead {
    fn drop(&mut self) {
        self.memory.0.fetch_sub(self.bytes.len(), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use milena_batch::{BatchBuilder, Compression};
    use milena_types::Timestamp;

    use super::*;

    /// One batch for each offset.
    fn batches(offsets: Range<i64>) -> Bytes {
        let mut bytes = Vec::new();
        for offset in offsets {
            let mut batch = BatchBuilder::new(Compression::None);
            batch.append(Timestamp(0), None, Some(&[7; 10]), &[]);
            bytes.extend(batch.build(Offset(offset)));
        }
        bytes.into()
    }

    fn fetch(cache: &mut FollowerCache, from: i64, limit: usize) -> Bytes {
        let reads = cache.reads_for(NodeId(2), Offset(from));
        CachedBatches::collect(&reads, Offset(from), limit)
            .pieces
            .concat()
            .into()
    }

    #[test]
    fn a_follower_gets_whole_batches_without_a_gap_and_only_once() {
        let memory = CacheMemory::default();
        let cache = &mut FollowerCache::default();
        cache.add(Offset(1)..Offset(4), &batches(1..4), &memory);
        // This read has ended before damage.
        cache.add(Offset(4)..Offset(8), &batches(4..6), &memory);
        cache.add(Offset(8)..Offset(9), &batches(8..9), &memory);

        assert!(fetch(cache, 0, 9_000).is_empty());
        assert_eq!(fetch(cache, 1, batches(1..4).len() - 1), batches(1..3));
        assert_eq!(fetch(cache, 2, 9_000), batches(2..6));
        assert!(fetch(cache, 2, 9_000).is_empty());
    }

    #[test]
    fn memory_is_limited_and_returns_when_records_are_committed() {
        let memory = CacheMemory::default();
        let half = Bytes::from(vec![0; BYTES_MAX / 2]);
        let mut cache = FollowerCache::default();
        for offset in 0..3 {
            cache.add(Offset(offset)..Offset(offset + 1), &half, &memory);
        }
        assert_eq!(memory.0.load(Ordering::Relaxed), BYTES_MAX);

        cache.drop_below(Offset(1));
        assert_eq!(memory.0.load(Ordering::Relaxed), half.len());
    }
}
