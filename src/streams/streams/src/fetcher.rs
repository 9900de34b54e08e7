//! Fetches partitions ahead of their readers, with one request at a time to each broker. A
//! partition is fetched again only when its reader has taken the last result, so the memory is
//! limited and a slow reader stops no other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_client::{
    Client, ClientError, FetchOptions, FetchedBatches, Isolation, Offset, OffsetSpec,
    TopicPartition,
};
use milena_runtime::sync::Notify;
use milena_runtime::{Lane, Shared};
use milena_types::{ErrorCode, Instant, NodeId};

/// How long a broker may wait for records.
const WAIT_MIN: Duration = Duration::from_millis(5);
const WAIT_MAX: Duration = Duration::from_millis(500);
/// The pause after an error.
const BACKOFF: Duration = Duration::from_millis(100);
/// How long a partition may end before a reader's offset. A leader that was replaced without
/// knowing it has a short log.
const SHORT_LOG_MAX: Duration = Duration::from_secs(120);
/// How long a fetch waits to learn why an offset is out of range.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// The bytes that one fetch asks for in each partition.
const PARTITION_BYTES_MIN: usize = 1 << 10;
const PARTITION_BYTES_MAX: usize = 1 << 20;

/// Reads committed records. Its task ends when it is dropped.
pub(crate) struct Fetcher(Arc<Inner>);

struct Inner {
    client: Client,
    budget: usize,
    slots: Shared<Slots>,
    changed: Notify,
}

#[derive(Default)]
struct Slots {
    by_id: BTreeMap<u64, Slot>,
    next_id: u64,
    /// The brokers with a fetch in flight, and with `None` the request for metadata.
    busy: BTreeSet<Option<NodeId>>,
    is_closed: bool,
}

struct Slot {
    at: TopicPartition,
    offset: Offset,
    /// The end of the partition in the last response.
    end: Option<Offset>,
    ready: Option<Result<FetchedBatches, ClientError>>,
    is_in_flight: bool,
    /// Since when the partition seems to end before `offset`.
    short_since: Option<Instant>,
    /// When it last got a result.
    served: Instant,
    reader: Arc<Notify>,
}

/// A request to send.
struct Fetch {
    ids: Vec<u64>,
    wanted: Vec<(TopicPartition, Offset)>,
    options: FetchOptions,
}

impl Slots {
    /// The next fetch from the leader of the slots `led`, if any of them needs one.
    fn plan(&mut self, mut led: Vec<u64>, budget: usize, now: Instant) -> Option<Fetch> {
        // a reader has one result, the next one waits, and a third is being copied from a response
        let max_bytes =
            (budget / 3 / self.by_id.len().max(1)).clamp(PARTITION_BYTES_MIN, PARTITION_BYTES_MAX);

        // only the first partition with records gets a batch that is larger than that
        led.sort_by_key(|id| self.by_id.get(id).map(|slot| slot.served));
        let mut ids = Vec::new();
        let mut wanted = Vec::new();
        let mut max_wait = WAIT_MAX;
        let mut asked = BTreeSet::new();
        for id in led {
            let Some(slot) = self.by_id.get_mut(&id) else {
                continue;
            };
            if slot.ready.is_some() || slot.is_in_flight || !asked.insert(slot.at.clone()) {
                // it has to wait for this request, and will probably be wanted soon if it was
                // served just now
                max_wait = max_wait.min(now.since(slot.served).max(WAIT_MIN));
                continue;
            }

            if slot.end.is_none() {
                max_wait = Duration::ZERO;
            }

            slot.is_in_flight = true;
            ids.push(id);
            wanted.push((slot.at.clone(), slot.offset));
        }

        let max_bytes = max_bytes as i32;
        let isolation = Isolation::ReadCommitted;
        let options = FetchOptions {
            max_wait,
            min_bytes: 1,
            max_bytes,
            isolation,
        };
        (!ids.is_empty()).then_some(Fetch {
            ids,
            wanted,
            options,
        })
    }
}

impl Slot {
    /// The partition seems to end before the offset. Returns whether to ask again before the reader
    /// is told.
    fn may_wait(&mut self, now: Instant) -> bool {
        if self.short_since.is_none() {
            tracing::warn!(
                "{} ends before offset {}; its leader may have changed",
                self.at,
                self.offset
            );
        }

        now.since(*self.short_since.get_or_insert(now)) < SHORT_LOG_MAX
    }

    /// Takes the result of a fetch. Returns false if it has to be repeated.
    fn answered(
        &mut self,
        result: Option<Result<FetchedBatches, ClientError>>,
        now: Instant,
    ) -> bool {
        self.is_in_flight = false;
        let before = self.end;

        match result {
            None => return false,
            Some(Err(error)) if error.is_retriable() => {
                tracing::debug!("{error}");
                return false;
            }
            Some(Err(error)) => self.ready = Some(Err(error)),
            Some(Ok(fetched)) => {
                self.end = Some(fetched.end_offset);
                self.short_since = None;

                if fetched.next_offset > self.offset {
                    self.offset = fetched.next_offset;
                    self.served = now;
                    self.ready = Some(Ok(fetched));
                }
            }
        }

        if self.ready.is_some() || self.end != before {
            self.reader.notify_one();
        }

        true
    }
}

impl Fetcher {
    /// `budget`: the memory for all its partitions.
    pub(crate) fn start(client: &Client, budget: usize) -> Fetcher {
        let (client, runtime) = (client.with_own_connections(), client.runtime());
        let inner = Arc::new(Inner {
            client,
            budget,
            slots: runtime.shared(Slots::default()),
            changed: Notify::new(),
        });
        runtime.spawn(Lane::Data, "streams-fetch", inner.clone().run());
        Fetcher(inner)
    }

    /// Starts to read `at` from `offset`. `reader` is notified of news.
    pub(crate) fn open(&self, at: TopicPartition, offset: Offset, reader: &Arc<Notify>) -> Feed {
        let reader = reader.clone();
        let served = self.0.client.runtime().clock.now();
        let slot = Slot {
            at,
            offset,
            end: None,
            ready: None,
            is_in_flight: false,
            short_since: None,
            served,
            reader,
        };

        let id = self.0.change(|slots| {
            slots.next_id += 1;
            slots.by_id.insert(slots.next_id, slot);
            slots.next_id
        });
        Feed {
            inner: self.0.clone(),
            id,
        }
    }
}

impl Drop for Fetcher {
    fn drop(&mut self) {
        self.0.change(|slots| slots.is_closed = true);
    }
}

impl Inner {
    fn change<R>(&self, change: impl FnOnce(&mut Slots) -> R) -> R {
        let result = self.slots.with_now(change);
        self.changed.notify_one();
        result
    }

    async fn run(self: Arc<Inner>) {
        let runtime = self.client.runtime();
        while !self.slots.with_now(|slots| slots.is_closed) {
            let (ids, partitions): (Vec<u64>, Vec<TopicPartition>) = self.slots.with_now(|slots| {
                slots
                    .by_id
                    .iter()
                    .map(|(id, slot)| (*id, slot.at.clone()))
                    .unzip()
            });

            let (leaders, is_stale) = self.client.leaders(&partitions).await;
            let mut by_leader: BTreeMap<NodeId, Vec<u64>> = BTreeMap::new();
            for (id, leader) in ids
                .into_iter()
                .zip(&partitions)
                .filter_map(|(id, at)| Some((id, leaders.get(at)?)))
            {
                by_leader.entry(*leader).or_default().push(id);
            }

            for (node, led) in by_leader {
                let planned = self.slots.with_now(|slots| {
                    let is_free = !slots.busy.contains(&Some(node));
                    let fetch = is_free
                        .then(|| slots.plan(led, self.budget, runtime.clock.now()))
                        .flatten()?;
                    slots.busy.insert(Some(node));
                    Some(fetch)
                });

                if let Some(fetch) = planned {
                    runtime.spawn(
                        Lane::Data,
                        "streams-fetch-request",
                        self.clone().fetch(node, fetch),
                    );
                }
            }

            if is_stale && self.slots.with_now(|slots| slots.busy.insert(None)) {
                runtime.spawn(
                    Lane::Data,
                    "streams-fetch-metadata",
                    self.clone().refresh(partitions),
                );
            }

            self.changed.notified().await;
        }
    }

    async fn fetch(
        self: Arc<Inner>,
        node: NodeId,
        Fetch {
            ids,
            wanted,
            options,
        }: Fetch,
    ) {
        let mut response = self.client.fetch_batches(node, &wanted, &options).await;
        let mut has_failed = false;
        let mut has_records = false;
        for (id, (at, offset)) in ids.iter().zip(&wanted) {
            let result = response
                .as_mut()
                .map_or_else(|error| Some(Err(error.clone())), |all| all.remove(at));
            let is_out_of_range = matches!(&result, Some(Err(error)) if error.code() == Some(ErrorCode::OffsetOutOfRange));
            let is_short = is_out_of_range && !self.was_deleted(at, *offset).await;
            let now = self.client.runtime().clock.now();
            self.slots.with_now(|slots| {
                if let Some(slot) = slots.by_id.get_mut(id) {
                    let result = result.filter(|_| !(is_short && slot.may_wait(now)));
                    has_failed |= !slot.answered(result, now);
                    has_records |= slot.ready.is_some();
                }
            });
        }

        if has_failed && !has_records {
            self.client.runtime().sleep(BACKOFF).await;
        }

        self.change(|slots| slots.busy.remove(&Some(node)));
    }

    /// Whether `offset` is known to be below the start of the partition. Also looks for a new
    /// leader.
    async fn was_deleted(&self, at: &TopicPartition, offset: Offset) -> bool {
        let start = async {
            self.client
                .refresh_metadata(std::slice::from_ref(at))
                .await?;

            self.client
                .list_offsets(
                    &at.topic,
                    at.partition,
                    OffsetSpec::Earliest,
                    Isolation::ReadUncommitted,
                )
                .await
        };
        matches!(self.client.runtime().timeout(LOOKUP_TIMEOUT, start).await, Ok(Ok(start)) if offset < start.offset)
    }

    async fn refresh(self: Arc<Inner>, partitions: Vec<TopicPartition>) {
        if let Err(error) = self.client.refresh_metadata(&partitions).await {
            tracing::debug!("{error}");
        }
        self.changed.notify_one();
        self.client.runtime().sleep(BACKOFF).await;
        self.change(|slots| slots.busy.remove(&None));
    }
}

/// The fetched records of one partition.
pub(crate) struct Feed {
    inner: Arc<Inner>,
    id: u64,
}

impl Feed {
    /// The next result, if there is one. An error is not temporary.
    pub(crate) fn take(&self) -> Option<Result<FetchedBatches, ClientError>> {
        let ready = self
            .inner
            .slots
            .with_now(|slots| slots.by_id.get_mut(&self.id)?.ready.take())?;
        self.inner.changed.notify_one();
        Some(ready)
    }

    /// The offset up to which the partition could be read at the last fetch.
    pub(crate) fn end(&self) -> Option<Offset> {
        self.inner
            .slots
            .with_now(|slots| slots.by_id.get(&self.id)?.end)
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.inner.change(|slots| slots.by_id.remove(&self.id));
    }
}
