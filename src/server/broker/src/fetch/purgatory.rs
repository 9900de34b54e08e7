//! Requests that wait: produces for their high watermark, fetches for records (Kafka's purgatory).
//!
//! A request waits for some partitions. It checks its condition again whenever one of them changes,
//! and when its deadline passes. One task watches all deadlines. The purgatory does not decide
//! the conditions, and must never miss a change between a check and the wait.

use std::collections::BTreeMap;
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
    /// Each request, by its number, under each of its partitions.
    by_partition: BTreeMap<(TopicIdPartition, u64), Arc<Request>>,
    /// Each request that has not expired.
    by_deadline: BTreeMap<(Instant, u64), Arc<Request>>,
    /// When the task that watches the deadlines looks next. It stays set when its request leaves, as
    /// almost all do in time. So the requests that follow need not wake the task.
    timer_at: Option<Instant>,
    /// The node is about to stop, so new fetches expire at once.
    rejects_fetches: bool,
}

struct Request {
    kind: Kind,
    /// A sync cannot complete it while its partition stays below this offset.
    required: Offset,
    changed: Notify,
}

/// The keys under which a request is listed.
struct Listing {
    number: u64,
    partitions: Vec<TopicIdPartition>,
    deadline: Instant,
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
    request: Arc<Request>,
    listing: Listing,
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
        let request = Request::new(kind, Offset::ZERO);
        self.list(request, partitions, deadline).await
    }

    /// Adds a produce, which is spared the syncs that leave `partition` below `required`.
    pub(crate) async fn add_produce(
        &self,
        partition: TopicIdPartition,
        required: Offset,
        deadline: Instant,
    ) -> WaitingRequest {
        let request = Request::new(Kind::Replication, required);
        self.list(request, vec![partition], deadline).await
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
        let affected = self
            .waiting
            .with_now(|waiting| waiting.affected_by_sync(partition, reached, only));

        // outside the lock, which each of them needs as soon as it runs
        for request in affected {
            request.changed.notify_one();
        }
    }

    /// The number of waiting requests of these kinds. A coordinator watches its partition without a
    /// deadline, and does not count.
    pub(crate) fn count(&self, kinds: &[Kind]) -> usize {
        self.waiting.with_now(|waiting| {
            let with_deadline = waiting.by_deadline.range(..(FOREVER, 0));
            with_deadline
                .filter(|(_, request)| kinds.contains(&request.kind))
                .count()
        })
    }

    /// Expires all fetches, and those that come later, because the node is about to stop.
    pub(crate) async fn expire_fetches(&self) {
        self.waiting.with(Waiting::expire_fetches).await;
    }

    async fn list(
        &self,
        request: Arc<Request>,
        partitions: Vec<TopicIdPartition>,
        deadline: Instant,
    ) -> WaitingRequest {
        let (listing, is_timer_earlier) = self
            .waiting
            .with(|waiting| waiting.add(&request, partitions, deadline))
            .await;
        if is_timer_earlier {
            self.earlier_deadline.notify_one();
        }

        WaitingRequest {
            purgatory: self.clone(),
            request,
            listing,
        }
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

impl Request {
    fn new(kind: Kind, required: Offset) -> Arc<Request> {
        Arc::new(Request {
            kind,
            required,
            changed: Notify::new(),
        })
    }
}

impl Waiting {
    /// Lists `request`. Also returns whether the timer was moved to its deadline.
    fn add(
        &mut self,
        request: &Arc<Request>,
        partitions: Vec<TopicIdPartition>,
        deadline: Instant,
    ) -> (Listing, bool) {
        let number = self.next;
        self.next += 1;

        for &partition in &partitions {
            self.by_partition
                .insert((partition, number), request.clone());
        }

        let is_expired = self.rejects_fetches && FETCHES.contains(&request.kind);
        if !is_expired {
            let replaced = self.by_deadline.insert((deadline, number), request.clone());
            always!(replaced.is_none(), "a request's number is used once");
        }

        // a request checks its condition after every wake-up, so one without a reason does no harm
        if is_expired || buggify!("waiting room: a stir for nothing") {
            request.changed.notify_one();
        }

        let listing = Listing {
            number,
            partitions,
            deadline,
        };
        (listing, self.advance_timer(deadline))
    }

    /// Gives a request an earlier deadline. Returns whether the timer was moved to it.
    fn advance_deadline(&mut self, listing: &mut Listing, deadline: Instant) -> bool {
        if listing.deadline <= deadline {
            return false;
        }
        let Some(request) = self.by_deadline.remove(&(listing.deadline, listing.number)) else {
            return false;
        };

        self.by_deadline.insert((deadline, listing.number), request);
        listing.deadline = deadline;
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

    fn for_partition(&self, partition: TopicIdPartition) -> impl Iterator<Item = &Arc<Request>> {
        self.by_partition
            .range((partition, 0)..=(partition, u64::MAX))
            .map(|(_, request)| request)
    }

    fn affected_by_sync(
        &self,
        partition: TopicIdPartition,
        reached: Offset,
        only: Option<Kind>,
    ) -> Vec<Arc<Request>> {
        self.for_partition(partition)
            .filter(|request| request.required <= reached)
            .filter(|request| only.is_none_or(|kind| request.kind == kind))
            .cloned()
            .collect()
    }

    fn remove(&mut self, listing: &Listing) {
        self.by_deadline.remove(&(listing.deadline, listing.number));
        for &partition in &listing.partitions {
            self.by_partition.remove(&(partition, listing.number));
        }
    }

    fn expire_fetches(&mut self) {
        self.rejects_fetches = true;
        let fetches = self
            .by_deadline
            .extract_if(.., |_, request| FETCHES.contains(&request.kind));
        for (_, fetch) in fetches {
            fetch.changed.notify_one();
        }
    }

    fn has_expired(&self, listing: &Listing) -> bool {
        !self
            .by_deadline
            .contains_key(&(listing.deadline, listing.number))
    }

    fn next_deadline(&self) -> Option<Instant> {
        let &(deadline, _) = self.by_deadline.keys().next()?;
        (deadline != FOREVER).then_some(deadline)
    }

    fn expire(&mut self, now: Instant) {
        while self.next_deadline().is_some_and(|deadline| deadline <= now)
            && let Some((_, request)) = self.by_deadline.pop_first()
        {
            request.changed.notify_one();
            sometimes!("a request waited until its deadline");
        }

        self.timer_at = self.next_deadline();
    }
}

impl WaitingRequest {
    /// Lets the request expire at `deadline`, unless it does so earlier.
    pub(crate) async fn expire_by(&mut self, deadline: Instant) {
        let waiting = &self.purgatory.waiting;
        let is_timer_earlier = waiting
            .with(|waiting| waiting.advance_deadline(&mut self.listing, deadline))
            .await;
        if is_timer_earlier {
            self.purgatory.earlier_deadline.notify_one();
        }
    }

    /// Waits until one of the partitions has changed since the last call, or since the request was
    /// added. Dropping the future misses no change.
    pub(crate) async fn next_change(&self) {
        // `notify_one` leaves a permit if nothing waits for it, so an earlier change is not missed
        self.request.changed.notified().await;
    }

    /// Waits for the next change, and then checks the deadline.
    pub(crate) async fn changed(&self) -> Result<(), Expired> {
        self.next_change().await;
        self.check_deadline().await
    }

    /// Fails if the request has expired.
    pub(crate) async fn check_deadline(&self) -> Result<(), Expired> {
        let waiting = &self.purgatory.waiting;
        let is_expired = waiting
            .with(|waiting| waiting.has_expired(&self.listing))
            .await;

        if is_expired { Err(Expired) } else { Ok(()) }
    }
}

impl Drop for WaitingRequest {
    fn drop(&mut self) {
        self.purgatory
            .waiting
            .with_now(|waiting| waiting.remove(&self.listing));
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, Uuid};

    use super::*;

    fn fetch() -> Arc<Request> {
        Request::new(Kind::FollowerFetch, Offset::ZERO)
    }

    fn partition(index: i32) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: Uuid::ONE,
            partition: PartitionIndex(index),
        }
    }

    #[test]
    fn requests_that_leave_in_time_share_one_timer() {
        let mut waiting = Waiting::default();
        let (_, is_timer_moved) = waiting.add(&fetch(), Vec::new(), FOREVER);
        assert!(!is_timer_moved);

        let (early, is_timer_moved) = waiting.add(&fetch(), Vec::new(), Instant(10));
        assert!(is_timer_moved);
        waiting.remove(&early);

        let (late, is_timer_moved) = waiting.add(&fetch(), Vec::new(), Instant(20));
        assert!(!is_timer_moved);

        waiting.expire(Instant(10));
        assert!(!waiting.has_expired(&late));
        assert_eq!(waiting.timer_at, Some(Instant(20)));

        waiting.expire(Instant(20));
        assert!(waiting.has_expired(&late));
        assert_eq!(waiting.timer_at, None);
    }

    #[test]
    fn a_deadline_only_becomes_earlier() {
        let mut waiting = Waiting::default();
        let (mut listing, _) = waiting.add(&fetch(), Vec::new(), Instant(500));
        assert!(waiting.advance_deadline(&mut listing, Instant(5)));
        assert!(!waiting.advance_deadline(&mut listing, Instant(6)));

        waiting.expire(Instant(5));
        assert!(waiting.has_expired(&listing));
        assert!(!waiting.advance_deadline(&mut listing, Instant(4)));
        assert_eq!(waiting.timer_at, None);
    }

    #[test]
    fn a_request_leaves_nothing_behind() {
        let mut waiting = Waiting::default();
        let request = fetch();
        let partitions = [0, 1, 0].map(partition).to_vec();
        let (mut listing, _) = waiting.add(&request, partitions, Instant(500));
        waiting.advance_deadline(&mut listing, Instant(5));

        waiting.remove(&listing);
        assert_eq!(Arc::strong_count(&request), 1);
    }

    #[test]
    fn a_sync_affects_only_the_requests_that_it_can_complete() {
        let mut waiting = Waiting::default();
        waiting.add(&fetch(), vec![partition(1)], FOREVER);
        for (index, required) in [(0, 1), (1, 5), (1, 6), (2, 2)] {
            let produce = Request::new(Kind::Replication, Offset(required));
            waiting.add(&produce, vec![partition(index)], FOREVER);
        }

        let affected = |only| -> Vec<Offset> {
            let requests = waiting.affected_by_sync(partition(1), Offset(5), only);
            requests.iter().map(|request| request.required).collect()
        };
        assert_eq!(affected(None), [Offset::ZERO, Offset(5)]);
        assert_eq!(affected(Some(Kind::Replication)), [Offset(5)]);
    }
}
