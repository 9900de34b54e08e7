//! Requests that wait: fetches for records, others for replicas (Kafka's purgatory). Produces are
//! too frequent for it, and wait in their partitions alone (`waiting_produces`).
//!
//! A request waits for some partitions. It checks its condition again whenever one of them changes,
//! and when its deadline passes. Each partition lists its own [`Waiters`]; the purgatory keeps the
//! deadlines. It does not decide the conditions, and must never miss a change between a check and
//! the wait.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_probe::{always, buggify, sometimes};
use milena_runtime::sync::Notify;
use milena_runtime::{Clock, Lane, PerCore, Runtime, Shared, select};
use milena_types::Instant;

use crate::fetch::waiters::{Kind, Request, Waiters, Watch};

/// The deadline of requests that wait without one.
pub(crate) const FOREVER: Instant = Instant(u64::MAX);

/// All requests that wait. Clones share them.
#[derive(Clone)]
pub(crate) struct Purgatory {
    /// One for each core, so that no lock is taken by all requests.
    shards: PerCore<Arc<Shard>>,
}

/// Some of the requests, with one task that watches their deadlines.
struct Shard {
    waiting: Shared<Waiting>,
    earlier_deadline: Notify,
}

#[derive(Default)]
struct Waiting {
    /// The number of the next request.
    next: u64,
    /// Each request that has not expired.
    by_deadline: BTreeMap<(Instant, u64), Arc<Request>>,
    /// When the task that watches the deadlines looks next. It stays set when its request leaves, as
    /// almost all do in time. So the requests that follow need not wake the task.
    timer_at: Option<Instant>,
    /// The node is about to stop, so new fetches expire at once.
    rejects_fetches: bool,
}

/// The key under which a request is listed.
struct Listing {
    number: u64,
    deadline: Instant,
}

/// The kinds of fetches.
pub(crate) const FETCHES: &[Kind] = &[Kind::ConsumerFetch, Kind::FollowerFetch, Kind::ShareFetch];

/// A request in the purgatory, which it leaves when this is dropped.
pub(crate) struct WaitingRequest {
    shard: Arc<Shard>,
    request: Arc<Request>,
    listing: Listing,
    _watches: Vec<Watch>,
}

/// The deadline passed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Expired;

impl Purgatory {
    /// Starts the tasks that watch the deadlines.
    pub(crate) fn start(runtime: &Runtime) -> Purgatory {
        Purgatory {
            shards: PerCore::new(runtime, || Shard::start(runtime)),
        }
    }

    /// Adds a request that waits for changes of `partitions` until `deadline`.
    pub(crate) async fn add(
        &self,
        kind: Kind,
        partitions: &[&Waiters],
        deadline: Instant,
    ) -> WaitingRequest {
        let request = Request::new(kind);
        let shard = self.shards.here().clone();
        let (listing, is_timer_earlier) = shard
            .waiting
            .with(|waiting| waiting.add(&request, deadline))
            .await;
        if is_timer_earlier {
            shard.earlier_deadline.notify_one();
        }

        let watches = partitions
            .iter()
            .map(|waiters| waiters.add_request(&request))
            .collect();
        WaitingRequest {
            shard,
            request,
            listing,
            _watches: watches,
        }
    }

    /// The number of waiting requests of these kinds. A coordinator watches its partition without a
    /// deadline, and does not count.
    pub(crate) fn count(&self, kinds: &[Kind]) -> usize {
        let mut count = 0;
        for shard in self.shards.iter() {
            count += shard.waiting.with_now(|waiting| {
                let with_deadline = waiting.by_deadline.range(..(FOREVER, 0));
                with_deadline
                    .filter(|(_, request)| kinds.contains(&request.kind))
                    .count()
            });
        }
        count
    }

    /// Expires all fetches, and those that come later, because the node is about to stop.
    pub(crate) async fn expire_fetches(&self) {
        for shard in self.shards.iter() {
            shard.waiting.with(Waiting::expire_fetches).await;
        }
    }
}

impl Shard {
    fn start(runtime: &Runtime) -> Arc<Shard> {
        let shard = Arc::new(Shard {
            waiting: runtime.shared(Waiting::default()),
            earlier_deadline: Notify::new(),
        });

        let watched = shard.clone();
        let clock = runtime.clock.clone();
        runtime.spawn(Lane::Data, "purgatory", async move {
            watched.watch_deadlines(&*clock).await
        });
        shard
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
    /// Lists `request`. Also returns whether the timer was moved to its deadline.
    fn add(&mut self, request: &Arc<Request>, deadline: Instant) -> (Listing, bool) {
        let number = self.next;
        self.next += 1;

        let is_expired = self.rejects_fetches && FETCHES.contains(&request.kind);
        if !is_expired {
            let replaced = self.by_deadline.insert((deadline, number), request.clone());
            always!(replaced.is_none(), "a request's number is used once");
        }

        // a request checks its condition after every wake-up, so one without a reason does no harm
        if is_expired || buggify!("waiting room: a stir for nothing") {
            request.changed.notify_one();
        }

        let listing = Listing { number, deadline };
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

    fn remove(&mut self, listing: &Listing) {
        self.by_deadline.remove(&(listing.deadline, listing.number));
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
        let waiting = &self.shard.waiting;
        let is_timer_earlier = waiting
            .with(|waiting| waiting.advance_deadline(&mut self.listing, deadline))
            .await;
        if is_timer_earlier {
            self.shard.earlier_deadline.notify_one();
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
        let waiting = &self.shard.waiting;
        let is_expired = waiting
            .with(|waiting| waiting.has_expired(&self.listing))
            .await;

        if is_expired { Err(Expired) } else { Ok(()) }
    }
}

impl Drop for WaitingRequest {
    fn drop(&mut self) {
        self.shard
            .waiting
            .with_now(|waiting| waiting.remove(&self.listing));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fetch() -> Arc<Request> {
        Request::new(Kind::FollowerFetch)
    }

    #[test]
    fn requests_that_leave_in_time_share_one_timer() {
        let mut waiting = Waiting::default();
        let (_, is_timer_moved) = waiting.add(&fetch(), FOREVER);
        assert!(!is_timer_moved);

        let (early, is_timer_moved) = waiting.add(&fetch(), Instant(10));
        assert!(is_timer_moved);
        waiting.remove(&early);

        let (late, is_timer_moved) = waiting.add(&fetch(), Instant(20));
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
        let (mut listing, _) = waiting.add(&fetch(), Instant(500));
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
        let (mut listing, _) = waiting.add(&request, Instant(500));
        waiting.advance_deadline(&mut listing, Instant(5));

        waiting.remove(&listing);
        assert_eq!(Arc::strong_count(&request), 1);
    }
}
