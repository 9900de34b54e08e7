//! Requests that wait: produces for their high watermark, fetches for records (Kafka's purgatory).
//!
//! A request waits for some partitions. It checks its condition again whenever one of them changes,
//! and when its deadline passes. One task watches all deadlines. The purgatory knows nothing about
//! the conditions, and must never miss a change between a check and the wait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_probe::{always, buggify, sometimes};
use milena_runtime::sync::Notify;
use milena_runtime::{Lane, Runtime, Shared, select};
use milena_types::{Instant, TopicIdPartition};

/// The deadline of requests that wait without one.
pub(crate) const FOREVER: Instant = Instant(u64::MAX);

/// All requests that wait. Clones share them.
#[derive(Clone)]
pub(crate) struct Purgatory {
    waiting: Shared<Waiting>,
    earlier_deadline: Arc<Notify>,
    runtime: Runtime,
}

#[derive(Default)]
struct Waiting {
    /// The number of the next request.
    next: u64,
    requests: BTreeMap<u64, Request>,
    by_partition: BTreeMap<TopicIdPartition, BTreeSet<u64>>,
    by_deadline: BTreeSet<(Instant, u64)>,
    /// The node is about to stop, so new fetches expire at once.
    rejects_fetches: bool,
}

struct Request {
    partitions: Vec<TopicIdPartition>,
    deadline: Instant,
    is_expired: bool,
    kind: Kind,
    changed: Arc<Notify>,
}

/// What a request waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// New records. It expires when the node stops.
    Fetch,
    /// Progress of replicas. It continues to wait while the node stops.
    Replication,
}

/// A request in the purgatory, which it leaves when this is dropped.
pub(crate) struct WaitingRequest {
    purgatory: Purgatory,
    number: u64,
    changed: Arc<Notify>,
}

/// The deadline passed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Expired;

impl Purgatory {
    /// Starts the task that watches the deadlines.
    pub(crate) fn start(runtime: &Runtime) -> Purgatory {
        let purgatory = Purgatory {
            waiting: runtime.shared(Waiting::default()),
            earlier_deadline: Arc::new(Notify::new()),
            runtime: runtime.clone(),
        };
        let watched = purgatory.clone();
        runtime.spawn(Lane::Data, "purgatory", async move {
            watched.watch_deadlines().await
        });
        purgatory
    }

    /// Adds a request that waits for changes of `partitions` until `deadline`.
    pub(crate) async fn add(
        &self,
        kind: Kind,
        partitions: Vec<TopicIdPartition>,
        deadline: Instant,
    ) -> WaitingRequest {
        let changed = Arc::new(Notify::new());
        let (number, is_next_deadline) = self
            .waiting
            .with(|waiting| waiting.add(kind, partitions, deadline, &changed))
            .await;
        if is_next_deadline {
            self.earlier_deadline.notify_one();
        }

        WaitingRequest {
            purgatory: self.clone(),
            number,
            changed,
        }
    }

    /// Lets all requests that wait for `partition` check their conditions.
    pub(crate) fn check(&self, partition: TopicIdPartition) {
        self.waiting.with_now(|waiting| {
            for number in waiting.by_partition.get(&partition).into_iter().flatten() {
                let request = waiting
                    .requests
                    .get(number)
                    .expect("a request listed for a partition waits");
                request.changed.notify_one();
            }
        });
    }

    /// The number of waiting requests of one kind. A coordinator watches its partition without a
    /// deadline, and does not count.
    pub(crate) fn count(&self, kind: Kind) -> usize {
        self.waiting.with_now(|waiting| {
            let requests = waiting.requests.values();
            requests
                .filter(|request| request.kind == kind && request.deadline != FOREVER)
                .count()
        })
    }

    /// Expires all fetches, and those that come later, because the node is about to stop.
    pub(crate) async fn expire_fetches(&self) {
        self.waiting.with(Waiting::expire_fetches).await;
    }

    async fn watch_deadlines(&self) {
        loop {
            let Some(deadline) = self.waiting.with(|waiting| waiting.next_deadline()).await else {
                self.earlier_deadline.notified().await;
                continue;
            };

            let due = self.runtime.sleep_until(deadline);
            select! {
                () = self.earlier_deadline.notified() => {}
                () = due => {
                    let now = self.runtime.clock.now();
                    self.waiting.with(|waiting| waiting.expire(now)).await;
                }
            }
        }
    }
}

impl Waiting {
    /// The request's number, and whether its deadline is now the next one.
    fn add(
        &mut self,
        kind: Kind,
        partitions: Vec<TopicIdPartition>,
        deadline: Instant,
        changed: &Arc<Notify>,
    ) -> (u64, bool) {
        let number = self.next;
        self.next += 1;

        for partition in &partitions {
            self.by_partition
                .entry(*partition)
                .or_default()
                .insert(number);
        }

        self.by_deadline.insert((deadline, number));
        let is_expired = self.rejects_fetches && kind == Kind::Fetch;

        // a request checks its condition after every wake-up, so one without a reason does no harm
        if is_expired || buggify!("waiting room: a stir for nothing") {
            changed.notify_one();
        }

        let request = Request {
            partitions,
            deadline,
            is_expired,
            kind,
            changed: changed.clone(),
        };

        let replaced = self.requests.insert(number, request);
        always!(replaced.is_none(), "a request's number is used once");

        let is_next_deadline = self.by_deadline.first() == Some(&(deadline, number));
        (number, is_next_deadline)
    }

    fn remove(&mut self, number: u64) {
        let Some(request) = self.requests.remove(&number) else {
            unreachable!("request {number} leaves twice");
        };

        self.by_deadline.remove(&(request.deadline, number));
        for partition in request.partitions {
            // a request can name a partition twice, so this entry may be gone already
            if let Some(numbers) = self.by_partition.get_mut(&partition) {
                numbers.remove(&number);
                if numbers.is_empty() {
                    self.by_partition.remove(&partition);
                }
            }
        }

        always!(
            self.by_deadline.len() <= self.requests.len(),
            "a deadline belongs to no request"
        );
    }

    fn expire_fetches(&mut self) {
        self.rejects_fetches = true;
        for request in self.requests.values_mut() {
            if request.kind == Kind::Fetch {
                request.is_expired = true;
                request.changed.notify_one();
            }
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        let &(deadline, _) = self.by_deadline.first()?;
        (deadline != FOREVER).then_some(deadline)
    }

    fn expire(&mut self, now: Instant) {
        while let Some(&(deadline, number)) = self.by_deadline.first()
            && deadline <= now
        {
            self.by_deadline.pop_first();
            let request = self
                .requests
                .get_mut(&number)
                .expect("a request with a deadline waits");
            request.is_expired = true;
            request.changed.notify_one();
            sometimes!("a request waited until its deadline");
        }
    }
}

impl WaitingRequest {
    /// As [`WaitingRequest::changed`], for a request that never expires. Dropping the future misses
    /// no change.
    pub(crate) async fn next_change(&self) {
        self.changed.notified().await;
    }

    /// Waits until one of the partitions has changed since the last call, or since the request was
    /// added.
    pub(crate) async fn changed(&self) -> Result<(), Expired> {
        // `notify_one` leaves a permit if nothing waits for it, so an earlier change is not missed
        self.changed.notified().await;

        let is_expired = self
            .purgatory
            .waiting
            .with(|waiting| {
                waiting
                    .requests
                    .get(&self.number)
                    .is_none_or(|request| request.is_expired)
            })
            .await;

        if is_expired { Err(Expired) } else { Ok(()) }
    }
}

impl Drop for WaitingRequest {
    fn drop(&mut self) {
        self.purgatory
            .waiting
            .with_now(|waiting| waiting.remove(self.number));
    }
}
