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
use milena_probe::reachable;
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
    /// The brokers with a fetch in flight.
    busy: BTreeSet<NodeId>,
    /// A request for metadata is in flight, or the pause after it lasts.
    is_refreshing: bool,
    is_closed: bool,
}

/// The state of one `Feed`.
struct Slot {
    partition: TopicPartition,
    offset: Offset,
    /// The end of the partition in the last response.
    end: Option<Offset>,
    /// The result that the reader has not taken yet.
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
    /// The next fetch for the slots `led`, which have the same leader, if any of them needs one.
    fn plan(&mut self, mut led: Vec<u64>, budget: usize, now: Instant) -> Option<Fetch> {
        // A reader has one result, the next one waits, and a third is being copied from a response.
        let max_bytes =
            (budget / 3 / self.by_id.len().max(1)).clamp(PARTITION_BYTES_MIN, PARTITION_BYTES_MAX);

        // Only the first partition with records gets a batch that is larger than that. So the one
        // that has waited longest comes first.
        led.sort_by_key(|id| self.by_id.get(id).map(|slot| slot.served));

        let mut ids = Vec::new();
        let mut wanted = Vec::new();
        let mut max_wait = WAIT_MAX;
        let mut included = BTreeSet::new();
        for id in led {
            let Some(slot) = self.by_id.get_mut(&id) else {
                continue;
            };

            // A request can name a partition only once.
            let is_occupied = slot.ready.is_some() || slot.is_in_flight;
            if is_occupied || !included.insert(slot.partition.clone()) {
                // This slot has to wait for the request, and will probably be wanted soon if it was
                // served just now.
                max_wait = max_wait.min(now.since(slot.served).max(WAIT_MIN));
                continue;
            }

            // A new reader should learn the end of its partition at once.
            if slot.end.is_none() {
                max_wait = Duration::ZERO;
            }

            slot.is_in_flight = true;
            ids.push(id);
            wanted.push((slot.partition.clone(), slot.offset));
        }

        if ids.is_empty() {
            return None;
        }

        let options = FetchOptions {
            max_wait,
            min_bytes: 1,
            max_bytes: max_bytes as i32,
            isolation: Isolation::ReadCommitted,
        };
        Some(Fetch {
            ids,
            wanted,
            options,
        })
    }
}

impl Slot {
    /// Notes that the partition seems to end before the offset. Returns whether to fetch again
    /// instead of telling the reader.
    fn on_short_log(&mut self, now: Instant) -> bool {
        if self.short_since.is_none() {
            reachable!("streams: a partition ends before the offset of its reader");
            tracing::warn!(
                "{} ends before offset {}; its leader may have changed",
                self.partition,
                self.offset
            );
        }

        let short_since = *self.short_since.get_or_insert(now);
        now.since(short_since) < SHORT_LOG_MAX
    }

    /// Takes the result of a fetch, if there is one. Returns false if the fetch has to be repeated.
    fn accept_result(
        &mut self,
        result: Option<Result<FetchedBatches, ClientError>>,
        now: Instant,
    ) -> bool {
        self.is_in_flight = false;
        let previous_end = self.end;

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

        if self.ready.is_some() || self.end != previous_end {
            self.reader.notify_one();
        }

        true
    }
}

impl Fetcher {
    /// `budget`: the memory for all its partitions.
    pub(crate) fn start(client: &Client, budget: usize) -> Fetcher {
        let runtime = client.runtime();
        let inner = Arc::new(Inner {
            client: client.with_own_connections(),
            budget,
            slots: runtime.shared(Slots::default()),
            changed: Notify::new(),
        });
        runtime.spawn(Lane::Data, "streams-fetch", inner.clone().run());
        Fetcher(inner)
    }

    /// Starts to read `partition` from `offset`. `reader` is notified of news.
    pub(crate) fn open(
        &self,
        partition: TopicPartition,
        offset: Offset,
        reader: &Arc<Notify>,
    ) -> Feed {
        let slot = Slot {
            partition,
            offset,
            end: None,
            ready: None,
            is_in_flight: false,
            short_since: None,
            served: self.0.client.runtime().clock.now(),
            reader: reader.clone(),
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
        while !self.slots.with(|slots| slots.is_closed).await {
            let mut ids = Vec::new();
            let mut partitions = Vec::new();
            self.slots
                .with(|slots| {
                    for (id, slot) in &slots.by_id {
                        ids.push(*id);
                        partitions.push(slot.partition.clone());
                    }
                })
                .await;

            let (leaders, is_stale) = self.client.leaders(&partitions).await;
            let mut by_leader: BTreeMap<NodeId, Vec<u64>> = BTreeMap::new();
            for (id, partition) in ids.into_iter().zip(&partitions) {
                if let Some(leader) = leaders.get(partition) {
                    by_leader.entry(*leader).or_default().push(id);
                }
            }

            for (node, led) in by_leader {
                let planned = self
                    .slots
                    .with(|slots| {
                        if slots.busy.contains(&node) {
                            return None;
                        }
                        let fetch = slots.plan(led, self.budget, runtime.clock.now())?;
                        slots.busy.insert(node);
                        Some(fetch)
                    })
                    .await;

                if let Some(fetch) = planned {
                    let request = self.clone().fetch(node, fetch);
                    runtime.spawn(Lane::Data, "streams-fetch-request", request);
                }
            }

            let begin_refresh = |slots: &mut Slots| {
                let was_idle = !slots.is_refreshing;
                slots.is_refreshing = true;
                was_idle
            };
            if is_stale && self.slots.with(begin_refresh).await {
                let refresh = self.clone().refresh(partitions);
                runtime.spawn(Lane::Data, "streams-fetch-metadata", refresh);
            }

            self.changed.notified().await;
        }
    }

    async fn fetch(self: Arc<Inner>, node: NodeId, fetch: Fetch) {
        let mut response = self
            .client
            .fetch_batches(node, &fetch.wanted, &fetch.options)
            .await;

        let mut has_failed = false;
        let mut has_records = false;
        for (id, (partition, offset)) in fetch.ids.iter().zip(&fetch.wanted) {
            let mut result = match &mut response {
                Ok(results) => results.remove(partition),
                Err(error) => Some(Err(error.clone())),
            };

            // An offset that is out of range and was not deleted lies beyond the end of the log.
            let is_out_of_range = match &result {
                Some(Err(error)) => error.code() == Some(ErrorCode::OffsetOutOfRange),
                _ => false,
            };
            let is_short = is_out_of_range && !self.was_deleted(partition, *offset).await;

            let now = self.client.runtime().clock.now();
            self.slots
                .with(|slots| {
                    let Some(slot) = slots.by_id.get_mut(id) else {
                        return;
                    };
                    if is_short && slot.on_short_log(now) {
                        // Without a result, the fetch is repeated.
                        result = None;
                    }
                    has_failed |= !slot.accept_result(result, now);
                    has_records |= slot.ready.is_some();
                })
                .await;
        }

        if has_failed && !has_records {
            self.client.runtime().sleep(BACKOFF).await;
        }

        self.change(|slots| slots.busy.remove(&node));
    }

    /// Whether `offset` is known to be below the start of the partition. Also looks for a new
    /// leader.
    async fn was_deleted(&self, input: &TopicPartition, offset: Offset) -> bool {
        let lookup = async {
            self.client
                .refresh_metadata(std::slice::from_ref(input))
                .await?;
            self.client
                .list_offsets(
                    &input.topic,
                    input.partition,
                    OffsetSpec::Earliest,
                    Isolation::ReadUncommitted,
                )
                .await
        };

        let Ok(listed) = self.client.runtime().timeout(LOOKUP_TIMEOUT, lookup).await else {
            return false;
        };
        listed.is_ok_and(|start| offset < start.offset)
    }

    async fn refresh(self: Arc<Inner>, partitions: Vec<TopicPartition>) {
        if let Err(error) = self.client.refresh_metadata(&partitions).await {
            tracing::debug!("{error}");
        }
        self.changed.notify_one();
        self.client.runtime().sleep(BACKOFF).await;
        self.change(|slots| slots.is_refreshing = false);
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
