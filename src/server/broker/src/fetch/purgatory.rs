//! Requests that wait: produces for their high watermark, fetches for records (Kafka's purgatory).
//!
//! A request waits for some partitions. It checks its condition again whenever one of them changes,
//! and when its deadline passes. One task watches all deadlines. The purgatory does not decide
//! the conditions, and must never miss a change between a check and the wait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_probe::{always, buggify, sometimes};
use milena_runtime::sync::Notify;
use milena_runtime::{Clock, Lane, Runtime, Shared, select};
use milena_types::{Instant, Offset, TopicIdPartition};

/// The deadline of requests that wait without one.
pub(crate) const FOREVER: Instant = Instant(u64::MAX);

/// All requests that wait. Clones share them.
#[derive(Clone)]
pub(crate) struct Purgatory {
    waiting: Shared<Waiting>,
    earlier_deadline: Arc<Notify>,
}

#[derive(Default)]
struct Waiting {
    /// The number of the next request.
    next: u64,
    requests: BTreeMap<u64, Request>,
    by_partition: BTreeMap<TopicIdPartition, BTreeSet<u64>>,
    by_deadline: BTreeSet<(Instant, u64)>,
    /// When the task that watches the deadlines looks next. It stays set when its request leaves, as
    /// almost all do in time. So the requests that follow need not wake the task.
    timer_at: Option<Instant>,
    /// The node is about to stop, so new fetches expire at once.
    rejects_fetches: bool,
}

struct Request {
    partitions: Vec<TopicIdPartition>,
    deadline: Instant,
    is_expired: bool,
    kind: Kind,
    /// A sync cannot complete it while its partition stays below this offset.
    required: Offset,
    changed: Arc<Notify>,
}

/// What a request waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// Committed records. It expires when the node stops.
    ConsumerFetch,
    /// Appended records. It expires when the node stops.
    FollowerFetch,
    /// Records that a member of a share group can lock. It expires when the node stops.
    ShareFetch,
    /// Progress of replicas. It continues to wait while the node stops.
    Replication,
}

/// The kinds of fetches.
pub(crate) const FETCHES: &[Kind] = &[Kind::ConsumerFetch, Kind::FollowerFetch, Kind::ShareFetch];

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
        };
        let watched = purgatory.clone();
        let clock = runtime.clock.clone();
        runtime.spawn(Lane::Data, "purgatory", async move {
            watched.watch_deadlines(&*clock).await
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
        let (number, is_timer_earlier) = self
            .waiting
            .with(|waiting| waiting.add(kind, partitions, deadline, &changed))
            .await;
        if is_timer_earlier {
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
            for request in waiting.for_partition(partition) {
                request.changed.notify_one();
            }
        });
    }

    /// As [`Purgatory::check`], for a change that can complete only requests of one kind.
    pub(crate) fn check_kind(&self, partition: TopicIdPartition, kind: Kind) {
        self.waiting.with_now(|waiting| {
            for request in waiting.for_partition(partition) {
                if request.kind == kind {
                    request.changed.notify_one();
                }
            }
        });
    }

    /// As [`Purgatory::check`], or [`Purgatory::check_kind`] with `only`, after a sync that has brought
    /// `partition` to `reached`. Produces that wait for a later sync are left alone.
    pub(crate) fn check_synced(
        &self,
        partition: TopicIdPartition,
        reached: Offset,
        only: Option<Kind>,
    ) {
        let affected: Vec<Arc<Notify>> = self.waiting.with_now(|waiting| {
            waiting
                .for_partition(partition)
                .filter(|request| request.required <= reached)
                .filter(|request| only.is_none_or(|kind| request.kind == kind))
                .map(|request| request.changed.clone())
                .collect()
        });

        // outside the lock, which each of them needs as soon as it runs
        for changed in affected {
            changed.notify_one();
        }
    }

    /// The number of waiting requests of these kinds. A coordinator watches its partition without a
    /// deadline, and does not count.
    pub(crate) fn count(&self, kinds: &[Kind]) -> usize {
        self.waiting.with_now(|waiting| {
            let requests = waiting.requests.values();
            requests
                .filter(|request| kinds.contains(&request.kind) && request.deadline != FOREVER)
                .count()
        })
    }

    /// Expires all fetches, and those that come later, because the node is about to stop.
    pub(crate) async fn expire_fetches(&self) {
        self.waiting.with(Waiting::expire_fetches).await;
    }

    async fn watch_deadlines(&self, clock: &dyn Clock) {
        loop {
            let Some(deadline) = self.waiting.with(|waiting| waiting.timer_at).await else {
                self.earlier_deadline.notified().await;
                continue;
            };

            let due = clock.sleep_until(deadline);
            select! {
                () = self.earlier_deadline.notified() => {}
                () = due => {
                    let now = clock.now();
                    self.waiting.with(|waiting| waiting.expire(now)).await;
                }
            }
        }
    }
}

impl Waiting {
    /// The request's number, and whether the timer was moved to its deadline.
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
        let is_expired = self.rejects_fetches && FETCHES.contains(&kind);

        // a request checks its condition after every wake-up, so one without a reason does no harm
        if is_expired || buggify!("waiting room: a stir for nothing") {
            changed.notify_one();
        }

        let request = Request {
            partitions,
            deadline,
            is_expired,
            kind,
            required: Offset::ZERO,
            changed: changed.clone(),
        };

        let replaced = self.requests.insert(number, request);
        always!(replaced.is_none(), "a request's number is used once");

        (number, self.advance_timer(deadline))
    }

    /// Gives a request an earlier deadline. Returns whether the timer was moved to it.
    fn advance_deadline(&mut self, number: u64, deadline: Instant) -> bool {
        let request = self.requests.get_mut(&number).expect("the request waits");
        if request.is_expired || request.deadline <= deadline {
            return false;
        }

        self.by_deadline.remove(&(request.deadline, number));
        self.by_deadline.insert((deadline, number));
        request.deadline = deadline;
        self.advance_timer(deadline)
    }

    /// Moves the timer to `deadline` if that is earlier, and returns whether it was.
    fn advance_timer(&mut self, deadline: Instant) -> bool {
        let is_earlier = deadline < self.timer_at.unwrap_or(FOREVER);
        if is_earlier {
            self.timer_at = Some(deadline);
        }
        is_earlier
    }

    fn for_partition(&self, partition: TopicIdPartition) -> impl Iterator<Item = &Request> {
        let numbers = self.by_partition.get(&partition).into_iter().flatten();
        numbers.map(|number| {
            self.requests
                .get(number)
                .expect("a request listed for a partition waits")
        })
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
            if FETCHES.contains(&request.kind) {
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

        self.timer_at = self.next_deadline();
    }
}

impl WaitingRequest {
    /// Spares the request the syncs that leave its partition below `required`.
    pub(crate) fn ignore_syncs_below(&self, required: Offset) {
        self.purgatory.waiting.with_now(|waiting| {
            let request = waiting.requests.get_mut(&self.number);
            request.expect("the request waits").required = required;
        });
    }

    /// Lets the request expire at `deadline`, unless it does so earlier.
    pub(crate) async fn expire_by(&self, deadline: Instant) {
        let waiting = &self.purgatory.waiting;
        let is_timer_earlier = waiting
            .with(|waiting| waiting.advance_deadline(self.number, deadline))
            .await;
        if is_timer_earlier {
            self.purgatory.earlier_deadline.notify_one();
        }
    }

    /// As [`WaitingRequest::changed`], without a check of the deadline. Dropping the future
    /// misses no change.
    pub(crate) async fn next_change(&self) {
        self.changed.notified().await;
    }

    /// Waits until one of the partitions has changed since the last call, or since the request was
    /// added.
    pub(crate) async fn changed(&self) -> Result<(), Expired> {
        // `notify_one` leaves a permit if nothing waits for it, so an earlier change is not missed
        self.changed.notified().await;
        self.check_deadline().await
    }

    /// Fails if the request has expired.
    pub(crate) async fn check_deadline(&self) -> Result<(), Expired> {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn add(waiting: &mut Waiting, deadline: Instant) -> (u64, bool) {
        waiting.add(Kind::FollowerFetch, Vec::new(), deadline, &Arc::default())
    }

    #[test]
    fn requests_that_leave_in_time_share_one_timer() {
        let mut waiting = Waiting::default();
        assert_eq!(add(&mut waiting, FOREVER), (0, false));
        assert_eq!(add(&mut waiting, Instant(10)), (1, true));
        waiting.remove(1);
        assert_eq!(add(&mut waiting, Instant(20)), (2, false));

        waiting.expire(Instant(10));
        assert!(!waiting.requests[&2].is_expired);
        assert_eq!(waiting.timer_at, Some(Instant(20)));

        waiting.expire(Instant(20));
        assert!(waiting.requests[&2].is_expired);
        assert_eq!(waiting.timer_at, None);
    }

    #[test]
    fn a_deadline_only_becomes_earlier() {
        let mut waiting = Waiting::default();
        let (number, _) = add(&mut waiting, Instant(500));
        assert!(waiting.advance_deadline(number, Instant(5)));
        assert!(!waiting.advance_deadline(number, Instant(6)));

        waiting.expire(Instant(5));
        assert!(waiting.requests[&number].is_expired);
        assert_eq!(waiting.timer_at, None);
    }
}
