//! The requests and fetch sessions that wait for a change of one partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_replica::{AckWait, Acks};
use milena_runtime::sync::{Notify, oneshot};
use milena_runtime::{Lane, Runtime, Shared};
use milena_types::{Instant, Offset};

use crate::fetch::changes::Changes;
use crate::fetch::waiting_produces::{Produce, WaitingProduces};

/// All that wait for one partition. Clones share them.
#[derive(Clone)]
pub(crate) struct Waiters(Shared<List>);

/// A place among the waiters of a partition, which is given up when this is dropped.
pub(crate) struct Watch {
    waiters: Waiters,
    number: u64,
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

/// A request in the purgatory.
pub(super) struct Request {
    pub kind: Kind,
    pub changed: Notify,
}

#[derive(Default)]
struct List {
    /// The number of the next waiter.
    next: u64,
    requests: BTreeMap<u64, Arc<Request>>,
    sessions: BTreeMap<u64, Session>,
    produces: WaitingProduces,
}

struct Session {
    kind: Kind,
    changes: Arc<Changes<u64>>,
    /// The session's key for this partition.
    key: u64,
}

impl Waiters {
    pub(crate) fn new(runtime: &Runtime) -> Waiters {
        Waiters(runtime.shared(List::default()))
    }

    /// Lets all waiters check their conditions.
    pub(crate) fn wake_all(&self) {
        self.wake_some(None, |_| true);
    }

    /// As [`Waiters::wake_all`], for a change that can complete only requests of one kind.
    pub(crate) fn wake(&self, kind: Kind) {
        self.wake_some(Some(kind), |_| kind == Kind::Replication);
    }

    /// Wakes all waiters when the partition has `reached` an offset, or `only` one kind
    /// if the high watermark has not moved. Produces that need more than that are left alone.
    pub(crate) fn wake_up_to(&self, reached: Offset, only: Option<Kind>) {
        self.wake_some(only, |wait| {
            wait.required.offset() <= reached && (only.is_none() || wait.acks != Acks::All)
        });
    }

    fn wake_some(&self, only: Option<Kind>, may_be_complete: impl Fn(AckWait) -> bool) {
        let mut requests = Vec::new();
        let produces = self.0.with_now(|list| {
            list.tell_sessions(only);
            for request in list.requests.values() {
                if request.kind.is_among(only) {
                    requests.push(request.clone());
                }
            }
            list.produces.take(may_be_complete)
        });

        // They are woken outside the lock, which they may need as soon as they run.
        drop(produces);
        for request in requests {
            request.changed.notify_one();
        }
    }

    /// Adds a produce. The channel closes once `wait` may be complete, or `deadline` has passed.
    pub(crate) fn add_produce(
        &self,
        runtime: &Runtime,
        wait: AckWait,
        deadline: Instant,
    ) -> oneshot::Receiver<()> {
        let (request, woken) = oneshot::channel();
        let produce = Produce {
            wait,
            deadline,
            request,
        };

        let now = runtime.clock.now();
        if let Some(at) = self.0.with_now(|list| list.produces.add(produce, now)) {
            self.expire_produces_from(runtime, at);
        }
        woken
    }

    fn expire_produces_from(&self, runtime: &Runtime, first: Instant) {
        let list = self.0.clone();
        let clock = runtime.clock.clone();
        runtime.spawn(Lane::Data, "produce-deadlines", async move {
            let mut next = Some(first);
            while let Some(at) = next {
                clock.sleep_until(at).await;
                next = list
                    .with(|list| list.produces.expire(at, clock.now()))
                    .await;
            }
        });
    }

    /// The number of produces that wait.
    pub(crate) fn produces(&self) -> usize {
        self.0.with_now(|list| list.produces.count())
    }

    /// Makes the partition due in all fetch sessions, and leaves the requests alone.
    pub(crate) fn tell_sessions(&self) {
        self.0.with_now(|list| list.tell_sessions(None));
    }

    /// Wakes `request` at every change.
    pub(super) fn add_request(&self, request: &Arc<Request>) -> Watch {
        self.add(|list, number| {
            list.requests.insert(number, request.clone());
        })
    }

    /// Adds `key` to `changes` at the next change, and only then. A session asks again when it reads
    /// the partition, so the sessions that clients have abandoned do not slow down appends.
    pub(super) fn add_session(&self, kind: Kind, changes: &Arc<Changes<u64>>, key: u64) -> Watch {
        let changes = changes.clone();
        self.add(|list, number| {
            list.sessions.insert(number, Session { kind, changes, key });
        })
    }

    fn add(&self, insert: impl FnOnce(&mut List, u64)) -> Watch {
        let number = self.0.with_now(|list| {
            let number = list.next;
            list.next += 1;
            insert(list, number);
            number
        });
        Watch {
            waiters: self.clone(),
            number,
        }
    }
}

impl List {
    /// This runs under the lock of the list. Otherwise a second thread could find a session neither
    /// here nor told, and acknowledge a record that the session's next fetch then skips.
    fn tell_sessions(&mut self, only: Option<Kind>) {
        let affected = self
            .sessions
            .extract_if(.., |_, session| session.kind.is_among(only));
        for (_, session) in affected {
            session.changes.add(session.key);
        }
    }
}

impl Kind {
    /// Whether it is the `only` kind, if there is one.
    fn is_among(self, only: Option<Kind>) -> bool {
        only.is_none_or(|only| only == self)
    }
}

impl Request {
    pub(super) fn new(kind: Kind) -> Arc<Request> {
        Arc::new(Request {
            kind,
            changed: Notify::new(),
        })
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.waiters.0.with_now(|list| {
            list.requests.remove(&self.number);
            list.sessions.remove(&self.number);
        });
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::task::{Context, Wake, Waker};
    use std::time::Duration;

    use futures_util::FutureExt;
    use milena_types::{LeaderEpoch, LogEndOffset};
    use milena_world::SteppedWorld;

    use super::*;
    use crate::fetch::purgatory::FOREVER;

    fn wait(acks: Acks, required: i64) -> AckWait {
        AckWait {
            acks,
            leader_epoch: LeaderEpoch(0),
            required: LogEndOffset(Offset(required)),
        }
    }

    fn is_woken(produce: &mut oneshot::Receiver<()>) -> bool {
        produce.try_recv() == Err(oneshot::error::TryRecvError::Closed)
    }

    #[test]
    fn a_sync_wakes_only_the_requests_that_it_can_complete() {
        let world = SteppedWorld::new();
        let runtime = world.runtime();
        let waiters = Waiters::new(&runtime);
        let fetch = Request::new(Kind::FollowerFetch);
        let watch = waiters.add_request(&fetch);
        let is_fetch_woken = || fetch.changed.notified().now_or_never().is_some();
        let mut produces = [
            wait(Acks::Leader, 5),
            wait(Acks::All, 5),
            wait(Acks::Leader, 6),
        ]
        .map(|wait| waiters.add_produce(&runtime, wait, FOREVER));

        waiters.wake_up_to(Offset(5), Some(Kind::Replication));
        assert_eq!(produces.each_mut().map(is_woken), [true, false, false]);
        assert!(!is_fetch_woken());

        waiters.wake_up_to(Offset(5), None);
        assert_eq!(produces.each_mut().map(is_woken), [true, true, false]);
        assert!(is_fetch_woken());

        drop(watch);
        waiters.wake_all();
        assert!(!is_fetch_woken());
    }

    #[test]
    fn produces_share_a_timer_and_each_expires_at_its_deadline() {
        let world = SteppedWorld::new();
        let runtime = world.runtime();
        let waiters = Waiters::new(&runtime);
        let spawned = world.spawned();
        let mut produces = [20, 30, 100, 10].map(|seconds| {
            let deadline = runtime.clock.now().after(Duration::from_secs(seconds));
            waiters.add_produce(&runtime, wait(Acks::All, 1), deadline)
        });
        world.settle();
        assert_eq!(
            world.spawned() - spawned,
            2,
            "only an earlier deadline needs a timer"
        );

        for (seconds, expected) in [
            (11, [false, false, false, true]),
            (10, [true, false, false, true]),
            (78, [true, true, false, true]),
            (2, [true; 4]),
        ] {
            world.advance(Duration::from_secs(seconds));
            assert_eq!(produces.each_mut().map(is_woken), expected);
        }
    }

    /// Stands for a client that fetches as soon as its produce is answered.
    struct FetchWhenWoken {
        changes: Arc<Changes<u64>>,
        due: Shared<BTreeSet<u64>>,
    }

    impl Wake for FetchWhenWoken {
        fn wake(self: Arc<Self>) {
            self.due.with_now(|due| *due = self.changes.take());
        }
    }

    #[test]
    fn a_session_knows_of_a_change_before_a_produce_is_woken() {
        let world = SteppedWorld::new();
        let runtime = world.runtime();
        let waiters = Waiters::new(&runtime);
        let client = Arc::new(FetchWhenWoken {
            changes: Arc::new(Changes::new(&runtime)),
            due: runtime.shared(BTreeSet::new()),
        });
        let _session = waiters.add_session(Kind::ConsumerFetch, &client.changes, 7);

        let mut answer = waiters.add_produce(&runtime, wait(Acks::All, 1), FOREVER);
        let waker = Waker::from(client.clone());
        let polled = answer.poll_unpin(&mut Context::from_waker(&waker));
        assert!(polled.is_pending());

        waiters.wake_all();
        assert_eq!(client.due.with_now(std::mem::take), BTreeSet::from([7]));
    }

    #[test]
    fn a_session_is_told_of_one_change_of_its_kind() {
        let world = SteppedWorld::new();
        let runtime = world.runtime();
        let waiters = Waiters::new(&runtime);
        let changes = Arc::new(Changes::new(&runtime));
        let _watch = waiters.add_session(Kind::ConsumerFetch, &changes, 7);
        drop(waiters.add_session(Kind::ConsumerFetch, &changes, 8));

        waiters.wake(Kind::FollowerFetch);
        assert!(changes.take().is_empty());
        waiters.wake_all();
        assert_eq!(changes.take(), BTreeSet::from([7]));
        waiters.wake_all();
        assert!(changes.take().is_empty());
    }
}
