//! The requests and fetch sessions that wait for a change of one partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, Shared};
use milena_types::Offset;

use crate::fetch::changes::Changes;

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
    /// A sync cannot complete it while its partition stays below this offset.
    required: Offset,
    pub changed: Notify,
}

#[derive(Default)]
struct List {
    /// The number of the next waiter.
    next: u64,
    requests: BTreeMap<u64, Arc<Request>>,
    sessions: BTreeMap<u64, Session>,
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
        self.wake_up_to(Offset(i64::MAX), None);
    }

    /// As [`Waiters::wake_all`], for a change that can complete only requests of one kind.
    pub(crate) fn wake(&self, kind: Kind) {
        self.wake_up_to(Offset(i64::MAX), Some(kind));
    }

    /// Wakes all waiters, or `only` one kind, after a sync that has brought the partition to
    /// `reached`. Produces that wait for a later sync are left alone.
    pub(crate) fn wake_up_to(&self, reached: Offset, only: Option<Kind>) {
        let mut requests = Vec::new();
        self.0.with_now(|list| {
            list.tell_sessions(only);
            for request in list.requests.values() {
                if request.kind.is_among(only) && request.required <= reached {
                    requests.push(request.clone());
                }
            }
        });

        // They are woken outside the lock, which each of them needs as soon as it runs.
        for request in requests {
            request.changed.notify_one();
        }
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
    pub(super) fn new(kind: Kind, required: Offset) -> Arc<Request> {
        Arc::new(Request {
            kind,
            required,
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

    use futures_util::FutureExt;
    use milena_world::SteppedWorld;

    use super::*;

    #[test]
    fn a_sync_wakes_only_the_requests_that_it_can_complete() {
        let world = SteppedWorld::new();
        let waiters = Waiters::new(&world.runtime());
        let requests = [
            Request::new(Kind::FollowerFetch, Offset::ZERO),
            Request::new(Kind::Replication, Offset(5)),
            Request::new(Kind::Replication, Offset(6)),
        ];
        let watches = requests
            .each_ref()
            .map(|request| waiters.add_request(request));

        let is_woken = |request: &Arc<Request>| request.changed.notified().now_or_never().is_some();
        let woken = |only| {
            waiters.wake_up_to(Offset(5), only);
            requests.each_ref().map(is_woken)
        };
        assert_eq!(woken(None), [true, true, false]);
        assert_eq!(woken(Some(Kind::Replication)), [false, true, false]);

        drop(watches);
        assert_eq!(woken(None), [false; 3]);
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

        let produce = Request::new(Kind::Replication, Offset(1));
        let _request = waiters.add_request(&produce);
        let waker = Waker::from(client.clone());
        let mut answer = Box::pin(produce.changed.notified());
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
