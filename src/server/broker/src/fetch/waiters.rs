//! The requests and fetch sessions that wait for a change of one partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, Shared};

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
        self.wake_some(None);
    }

    /// As [`Waiters::wake_all`], for a change that can complete only requests of one kind.
    pub(crate) fn wake(&self, kind: Kind) {
        self.wake_some(Some(kind));
    }

    fn wake_some(&self, only: Option<Kind>) {
        let mut requests = Vec::new();
        self.0.with_now(|list| {
            list.tell_sessions(only);
            for request in list.requests.values() {
                if request.kind.is_among(only) {
                    requests.push(request.clone());
                }
            }
        });

        // They are woken outside the lock, which they may need as soon as they run.
        for request in requests {
            request.changed.notify_one();
        }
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

    use futures_util::FutureExt;
    use milena_world::SteppedWorld;

    use super::*;

    #[test]
    fn a_sync_wakes_only_the_requests_that_it_can_complete() {
        let world = SteppedWorld::new();
        let runtime = world.runtime();
        let waiters = Waiters::new(&runtime);
        let fetch = Request::new(Kind::FollowerFetch);
        let watch = waiters.add_request(&fetch);
        let is_fetch_woken = || fetch.changed.notified().now_or_never().is_some();

        waiters.wake(Kind::Replication);
        assert!(!is_fetch_woken());

        waiters.wake_all();
        assert!(is_fetch_woken());

        drop(watch);
        waiters.wake_all();
        assert!(!is_fetch_woken());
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
