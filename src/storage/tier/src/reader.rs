//! The downloads of one broker: cached indexes and blocks, and read-ahead.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use milena_runtime::sync::Semaphore;
use milena_runtime::{ObjectStore, Runtime, StoreError};

use crate::block::Block;
use crate::cache::{Cache, Cached, Download};
use crate::error::TierError;
use crate::index::{AbortedSearch, BlockKey, RemoteAborted, SegmentIndex};
use crate::keys::{ObjectKind, SegmentKey};
use crate::requests::BlockRequests;

/// The size of a block: what a consumer fetches of a partition by default.
const BLOCK_BYTES: usize = 1 << 20;
/// A small cache has smaller blocks, so that it holds at least this many.
const BLOCKS_MIN: usize = 30;
/// How many blocks are downloaded ahead of a reader, while the cache has room.
const READ_AHEAD: usize = 8;
/// Indexes get one in this many bytes of the cache.
const INDEX_SHARE: usize = 16;
/// The room for an index whose size is not known yet.
const INDEX_BYTES_GUESS: usize = 16 << 10;
/// An offset index is much larger than what is kept of it, so only a few are downloaded at a time.
const INDEX_DOWNLOADS_MAX: usize = 8;
/// The room for the results of searches for aborted transactions. It does not shrink with the cache,
/// because a small cache needs them most.
const SEARCH_BYTES: usize = 1 << 20;

/// Reads segments from a store through one bounded cache. Clones share it.
#[derive(Clone)]
pub struct Reader {
    pub(crate) store: Arc<dyn ObjectStore>,
    indexes: Arc<Cache<SegmentKey, SegmentIndex>>,
    blocks: Arc<Cache<BlockKey, Block>>,
    searches: Arc<Cache<AbortedSearch, RemoteAborted>>,
    requests: BlockRequests,
    index_downloads: Arc<Semaphore>,
    counters: Arc<Counters>,
}

/// What a [`Reader`] has done so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReaderStats {
    /// The bytes in the cache, with those of running downloads.
    pub cached_bytes: usize,
    /// The bytes of batches that were downloaded.
    pub downloaded_bytes: u64,
    /// The downloads that the store failed.
    pub store_errors: u64,
    /// The downloads that were damaged, or in an unsupported format.
    pub damaged: u64,
}

#[derive(Default)]
struct Counters {
    downloaded_bytes: AtomicU64,
    store_errors: AtomicU64,
    damaged: AtomicU64,
}

impl Reader {
    /// A reader whose cache holds at most `cache_bytes`.
    pub fn new(runtime: &Runtime, store: Arc<dyn ObjectStore>, cache_bytes: usize) -> Reader {
        let index_bytes = cache_bytes / INDEX_SHARE;
        Reader {
            store: store.clone(),
            indexes: Arc::new(Cache::new(runtime, index_bytes)),
            blocks: Arc::new(Cache::new(runtime, cache_bytes - index_bytes)),
            searches: Arc::new(Cache::new(runtime, SEARCH_BYTES)),
            requests: BlockRequests::new(runtime, store),
            index_downloads: Arc::new(Semaphore::new(INDEX_DOWNLOADS_MAX)),
            counters: Arc::default(),
        }
    }

    /// The figures for metrics.
    pub fn stats(&self) -> ReaderStats {
        let counters = &self.counters;
        ReaderStats {
            cached_bytes: self.indexes.bytes() + self.blocks.bytes(),
            downloaded_bytes: counters.downloaded_bytes.load(Ordering::Relaxed),
            store_errors: counters.store_errors.load(Ordering::Relaxed),
            damaged: counters.damaged.load(Ordering::Relaxed),
        }
    }

    /// How many bytes one response should take from the cache. They stay there until it is sent.
    pub fn response_bytes_max(&self) -> usize {
        self.blocks.capacity() / READ_AHEAD
    }

    pub(crate) async fn index(&self, key: &SegmentKey) -> Result<Arc<SegmentIndex>, TierError> {
        let download = || self.download_index(key);
        let index = self.indexes.get(key, self.index_room(), download).await;
        self.indexes.release(key);
        index
    }

    /// The room for an index that is being downloaded. If that filled a small cache, each download
    /// would push out the index that another reader comes back for, and that reader would never move.
    fn index_room(&self) -> usize {
        INDEX_BYTES_GUESS.min(self.indexes.capacity() / INDEX_DOWNLOADS_MAX)
    }

    /// A fetch may need more indexes than the cache holds, and may time out before it has seen them
    /// all. If the next fetch had to download them again, the consumer would never move. So the
    /// result of a search that needed a download is kept apart from the index.
    pub(crate) async fn aborted(
        &self,
        search: &AbortedSearch,
    ) -> Result<Arc<RemoteAborted>, TierError> {
        if let Some(index) = self.indexes.peek(&search.segment) {
            return Ok(Arc::new(index.find_aborted(search)));
        }

        let download = || self.download_aborted(search);
        let aborted = self.searches.get(search, 0, download).await;
        self.searches.release(search);
        aborted
    }

    /// The block stays in the cache until it is [released](Reader::release).
    pub(crate) async fn block(
        &self,
        index: &Arc<SegmentIndex>,
        number: usize,
    ) -> Result<Arc<Block>, TierError> {
        let bytes = index.blocks[number].len();
        let download = || self.download_block(index, number);
        let key = index.block_key(number);
        self.blocks.get(&key, bytes, download).await
    }

    pub(crate) fn cached_block(&self, index: &SegmentIndex, number: usize) -> Option<Arc<Block>> {
        self.blocks.peek(&index.block_key(number))
    }

    pub(crate) fn release(&self, index: &SegmentIndex, number: usize) {
        self.blocks.release(&index.block_key(number));
    }

    /// Starts to download the blocks from `first` on. Near the end of the segment it continues in
    /// the one that `following` names.
    pub(crate) fn read_ahead(
        &self,
        index: &Arc<SegmentIndex>,
        first: usize,
        following: impl FnOnce() -> Option<SegmentKey>,
    ) {
        let left = self.prefetch(index, first, READ_AHEAD);
        if left == 0 {
            return;
        }
        let Some(key) = following() else {
            return;
        };

        match self.indexes.peek(&key) {
            Some(next) => {
                self.prefetch(&next, 0, left);
            }
            None => {
                let download = || self.download_index(&key);
                self.indexes.prefetch(&key, self.index_room(), download);
            }
        }
    }

    /// Starts up to `count` downloads. Returns how many more the next segment may get.
    fn prefetch(&self, index: &Arc<SegmentIndex>, first: usize, count: usize) -> usize {
        let numbers = first..index.blocks.len().min(first + count);
        for number in numbers.clone() {
            let bytes = index.blocks[number].len();
            let download = || self.download_block(index, number);
            let key = index.block_key(number);
            if !self.blocks.prefetch(&key, bytes, download) {
                return 0;
            }
        }
        count - numbers.len()
    }

    fn download_index(&self, key: &SegmentKey) -> Download<SegmentIndex> {
        let store = self.store.clone();
        let key = key.clone();
        let downloads = self.index_downloads.clone();
        let counters = self.counters.clone();
        let block_bytes = BLOCK_BYTES.min(self.blocks.capacity() / BLOCKS_MIN);

        Box::pin(async move {
            let _permit = downloads.acquire().await;
            let index = SegmentIndex::download(&*store, &key, block_bytes as u64).await;
            index.inspect_err(|error| counters.failed(error))
        })
    }

    fn download_aborted(&self, search: &AbortedSearch) -> Download<RemoteAborted> {
        let reader = self.clone();
        let search = search.clone();

        Box::pin(async move {
            let index = reader.index(&search.segment).await?;
            Ok(index.find_aborted(&search))
        })
    }

    fn download_block(&self, index: &Arc<SegmentIndex>, number: usize) -> Download<Block> {
        let read = self.requests.read(index, number);
        let index = index.clone();
        let counters = self.counters.clone();

        Box::pin(async move {
            let read = read.await.map_err(|error| block_error(&index, error));
            let unchecked = read.inspect_err(|error| counters.failed(error))?;
            let block = Block::checked(&index, number, unchecked);
            if let Some(damage) = &block.damage {
                counters.failed(damage);
            }

            let bytes = block.intact.len() as u64;
            counters
                .downloaded_bytes
                .fetch_add(bytes, Ordering::Relaxed);
            Ok(block)
        })
    }
}

fn block_error(index: &SegmentIndex, error: StoreError) -> TierError {
    let object = index.manifest.segment.key.object(ObjectKind::Log);
    TierError::of_range(&object, error)
}

impl Counters {
    fn failed(&self, error: &TierError) {
        let counter = match error {
            TierError::Store(_) => &self.store_errors,
            _ => &self.damaged,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }
}

impl Cached for SegmentIndex {
    fn bytes(&self) -> Option<usize> {
        Some(SegmentIndex::bytes(self))
    }

    fn is_faulty(&self) -> bool {
        false
    }
}

impl Cached for RemoteAborted {
    fn bytes(&self) -> Option<usize> {
        Some(size_of_val(&*self.found))
    }

    fn is_faulty(&self) -> bool {
        false
    }
}

impl Cached for Block {
    fn bytes(&self) -> Option<usize> {
        None
    }

    fn is_faulty(&self) -> bool {
        self.damage.is_some()
    }
}
