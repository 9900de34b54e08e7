//! Lets consecutive blocks of a segment share one request.
//!
//! A store spends more on a request than on the bytes of a block, and a cloud charges for each. But
//! larger blocks would not fit the cache with many readers. So a request asks for a run of blocks.
//! The download of one block takes its bytes from the response, and hands the rest to the download
//! of the next. Until that starts, the network holds the store back.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_probe::reachable;
use milena_runtime::sync::oneshot;
use milena_runtime::{BoxFuture, Lane, ObjectBody, ObjectStore, Runtime, Shared, StoreResult};
use milena_types::Instant;

use crate::index::{BlockKey, SegmentIndex};
use crate::keys::ObjectKind;

/// The most blocks in one request.
const RUN_BLOCKS: usize = 32;
/// The most responses that wait for their next block. Each has a connection and its buffers. Further
/// readers send a request for each block.
const WAITING_MAX: usize = 64;
/// A response is closed if nobody has wanted its next block for this long.
const IDLE_MAX: Duration = Duration::from_secs(2);

/// The rest of a response, or the reason why the store gave none.
type Rest = StoreResult<Box<dyn ObjectBody>>;

/// The requests for the blocks of one store. Clones share them.
#[derive(Clone)]
pub(crate) struct BlockRequests {
    runtime: Runtime,
    store: Arc<dyn ObjectStore>,
    responses: Shared<Responses>,
}

#[derive(Default)]
struct Responses {
    /// By the block with which they go on.
    waiting: BTreeMap<BlockKey, Waiting>,
    /// Whether [`BlockRequests::close_idle`] runs.
    is_watched: bool,
}

struct Waiting {
    /// Ready once the block before has been read.
    rest: oneshot::Receiver<Rest>,
    since: Instant,
}

/// Where the bytes of a block come from.
struct Source {
    object: String,
    /// What a new request asks for. It starts with the block.
    range: Range<u64>,
    block_len: usize,
    earlier: Option<Waiting>,
}

impl BlockRequests {
    pub(crate) fn new(runtime: &Runtime, store: Arc<dyn ObjectStore>) -> BlockRequests {
        BlockRequests {
            runtime: runtime.clone(),
            store,
            responses: runtime.shared(Responses::default()),
        }
    }

    /// The unchecked bytes of a block. The call itself takes the block's place in a response, so the
    /// futures of consecutive blocks may start in any order.
    pub(crate) fn read(
        &self,
        index: &SegmentIndex,
        number: usize,
    ) -> BoxFuture<'static, StoreResult<Bytes>> {
        let earlier = self.take(&index.block_key(number));

        let next_key = index.block_key(number + 1);
        let run_end = index
            .blocks
            .len()
            .min((number + 1).next_multiple_of(RUN_BLOCKS));
        let next = if number + 1 < run_end {
            self.offer(&next_key)
        } else {
            None
        };

        let block = &index.blocks[number];
        let last = if next.is_some() { run_end - 1 } else { number };
        let source = Source {
            object: index.manifest.segment.key.object(ObjectKind::Log),
            range: block.range.start..index.blocks[last].range.end,
            block_len: block.len(),
            earlier,
        };

        let requests = self.clone();
        Box::pin(async move {
            let (bytes, rest) = match source.read(&*requests.store).await {
                Ok((bytes, rest)) => (Ok(bytes), Ok(rest)),
                Err(error) => {
                    // Only a download that waits already fails with this one. A later one asks anew.
                    requests.take(&next_key);
                    (Err(error.clone()), Err(error))
                }
            };

            if let Some(next) = next {
                // Without a receiver, this closes the response.
                let _ = next.send(rest);
            }
            bytes
        })
    }

    fn take(&self, key: &BlockKey) -> Option<Waiting> {
        self.responses
            .with_now(|responses| responses.waiting.remove(key))
    }

    /// Announces a response that will go on with the block `key`. `None` if too many wait.
    fn offer(&self, key: &BlockKey) -> Option<oneshot::Sender<Rest>> {
        let (sender, rest) = oneshot::channel();
        let since = self.runtime.clock.now();
        let was_watched = self.responses.with_now(|responses| {
            if responses.waiting.len() >= WAITING_MAX {
                return None;
            }
            responses
                .waiting
                .insert(key.clone(), Waiting { rest, since });
            Some(std::mem::replace(&mut responses.is_watched, true))
        })?;

        if !was_watched {
            let task = self.clone().close_idle();
            self.runtime.spawn(Lane::Data, "tier-responses", task);
        }
        Some(sender)
    }

    /// Closes the responses whose readers have stopped, until none is left.
    async fn close_idle(self) {
        loop {
            self.runtime.sleep(IDLE_MAX / 2).await;

            let now = self.runtime.clock.now();
            let has_waiting = self
                .responses
                .with(|responses| {
                    let waiting = &mut responses.waiting;
                    waiting.retain(|_, response| now.since(response.since) < IDLE_MAX);
                    responses.is_watched = !waiting.is_empty();
                    responses.is_watched
                })
                .await;
            if !has_waiting {
                return;
            }
        }
    }
}

impl Source {
    /// The bytes of the block, and the rest of their response.
    async fn read(self, store: &dyn ObjectStore) -> StoreResult<(Bytes, Box<dyn ObjectBody>)> {
        if let Some(earlier) = self.earlier
            && let Ok(rest) = earlier.rest.await
        {
            let mut body = rest?;
            if let Ok(bytes) = body.read(self.block_len).await {
                reachable!("tier: a block shared the request of the one before");
                return Ok((bytes, body));
            }
            // A response that is read slowly times out, although the store is well.
        }

        let mut body = store.get_in_steps(&self.object, self.range).await?;
        let bytes = body.read(self.block_len).await?;
        Ok((bytes, body))
    }
}
