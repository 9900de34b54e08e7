//! The limits of a server's connections, and the node's memory budget for requests. This module
//! does not read the configuration.

#![allow(
    clippy::disallowed_types,
    reason = "the lock only finds the semaphore of a user"
)]

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use milena_runtime::sync::{OwnedSemaphorePermit, Semaphore};
use milena_runtime::{BoxFuture, Lane};
use milena_security::Principal;

use crate::{ConnectionDescriptors, ConnectionQuotas, Observer};

/// The limits of one listener. All listeners of a node must share the same [`RequestMemory`].
#[derive(Clone, Debug)]
pub struct Limits {
    /// The maximum size of a request in bytes, without the length field: Kafka's
    /// `socket.request.max.bytes`.
    pub max_frame_bytes: usize,
    /// The memory for all request bodies of the node: Kafka's `queued.max.request.bytes`.
    pub memory: RequestMemory,
    /// The maximum number of connections of this listener: Kafka's `max.connections` with the
    /// listener's prefix.
    pub max_connections: usize,
    /// The maximum number of new connections per second on this listener: Kafka's
    /// `max.connection.creation.rate` with the listener's prefix. `None`: no limit.
    pub max_connection_rate: Option<u32>,
    /// The quotas that the listener shares with others of its node. `None` if it shares none.
    pub quotas: Option<ConnectionQuotas>,
    /// Whether connections are accepted even if other listeners have reached the node's limit, so
    /// that clients cannot keep brokers apart (KIP-402).
    pub is_protected: bool,
    /// The file descriptors that the listener shares with others of its node. `None`: any number.
    pub descriptors: Option<ConnectionDescriptors>,
    /// Whether brokers connect to this listener, and so may use the spare descriptors.
    pub is_for_brokers: bool,
    /// Whether a new connection replaces an idle one if the limit is reached. It does on controller
    /// listeners, so that idle connections never block controllers and brokers.
    pub replaces_idle: bool,
    /// The maximum number of requests in flight per connection. More requests stay in the socket.
    pub max_in_flight_per_connection: usize,
    /// A connection without traffic for this time is closed, unless it waits for this node: Kafka's
    /// `connections.max.idle.ms`.
    pub idle: Duration,
    /// A connection is closed if it sends less than an eighth of a request with claimed memory in
    /// this time.
    pub upload_stall: Duration,
    /// How long an ending connection may take to send its pending replies.
    pub drain: Duration,
    /// The lane of the connections' tasks.
    pub lane: Lane,
    /// Is told of each step of each connection.
    pub observer: Option<Arc<dyn Observer>>,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            max_frame_bytes: 100 * 1024 * 1024,
            memory: RequestMemory::new(RequestMemory::DEFAULT_BYTES),
            max_connections: 10_000,
            max_connection_rate: None,
            quotas: None,
            is_protected: false,
            descriptors: None,
            is_for_brokers: false,
            replaces_idle: false,
            max_in_flight_per_connection: 64,
            idle: Duration::from_secs(600),
            upload_stall: Duration::from_secs(30),
            drain: Duration::from_secs(5),
            lane: Lane::Data,
            observer: None,
        }
    }
}

/// The node's memory budget for request bodies.
///
/// A frame above [`RequestMemory::FREE_BYTES`] claims memory for its full length before its body is
/// read. The claim is released when the last slice of the frame is dropped. (If it were released
/// when the request is sequenced, a handler that keeps the body would exceed the budget unnoticed.
/// Now such a handler delays later requests instead.) Claims are granted in order, so that small
/// ones cannot starve a large one. A frame larger than the budget gets all of it, and is then the
/// only one. Replies need no claim, so a node can always answer.
///
/// One user may claim the whole budget, and all users together one largest frame more. A claim waits
/// in the queue of its user first. So any frame of another user fits beside uploads that stall.
///
/// A length is only announced, and its bytes may never come. So once half of the budget is claimed,
/// a frame that exceeds the read buffer is first *received* into a separate quarter of the budget,
/// step by step, and claims its length when it is complete. If that quarter is full, it claims its
/// length at once. No frame waits for the quarter, so incomplete ones cannot block each other.
///
/// Not counted are the read buffer of each connection, which has at most 64 KiB, and the slices of
/// small frames that handlers keep.
#[derive(Clone, Debug)]
pub struct RequestMemory {
    /// What the user of this handle may still claim.
    permits: Arc<Semaphore>,
    /// What all users may still claim.
    node_permits: Arc<Semaphore>,
    /// What frames without a claim may still receive.
    receiving_permits: Arc<Semaphore>,
    users: Arc<Mutex<Users>>,
    /// The largest claim.
    frame_kib: u32,
}

/// The size of the budget, and what each user may still claim of it.
#[derive(Debug)]
struct Users {
    total_kib: usize,
    permits: BTreeMap<Principal, Arc<Semaphore>>,
}

/// A claim on the budget. Dropping it releases the memory.
#[derive(Debug)]
pub struct MemoryPermit {
    _user: OwnedSemaphorePermit,
    _node: OwnedSemaphorePermit,
}

impl RequestMemory {
    /// Frames up to this size are not counted.
    pub const FREE_BYTES: usize = 4096;
    /// The default budget.
    pub const DEFAULT_BYTES: u64 = 256 * 1024 * 1024;

    /// A budget of `bytes`, counted in units of 1 KiB, at least one.
    pub fn new(bytes: u64) -> RequestMemory {
        RequestMemory::for_frames(bytes, bytes)
    }

    /// A budget of `bytes` for frames of up to `frame_bytes`.
    pub fn for_frames(bytes: u64, frame_bytes: u64) -> RequestMemory {
        let total_kib = to_kib(bytes) as usize;
        let frame_kib = to_kib(frame_bytes.min(bytes));
        RequestMemory {
            permits: Arc::new(Semaphore::new(total_kib)),
            node_permits: Arc::new(Semaphore::new(total_kib + frame_kib as usize)),
            receiving_permits: Arc::new(Semaphore::new(total_kib / 4)),
            users: Arc::new(Mutex::new(Users {
                total_kib,
                permits: BTreeMap::new(),
            })),
            frame_kib,
        }
    }

    /// The same budget, for the claims of `user`.
    pub(crate) fn for_user(&self, user: &Principal) -> RequestMemory {
        let mut users = self.users();
        if !users.permits.contains_key(user) {
            // Forget the users that have neither a connection nor a claim.
            users
                .permits
                .retain(|_, permits| Arc::strong_count(permits) > 1);
            let permits = Semaphore::new(users.total_kib);
            users.permits.insert(user.clone(), Arc::new(permits));
        }

        RequestMemory {
            permits: users.permits[user].clone(),
            ..self.clone()
        }
    }

    /// Raises the budget of all users to `bytes`. It never shrinks, since claims cannot be taken back.
    pub fn raise_to(&self, bytes: u64) {
        let mut users = self.users();
        let more = (to_kib(bytes) as usize).saturating_sub(users.total_kib);
        users.total_kib += more;

        self.node_permits.add_permits(more);
        self.receiving_permits.add_permits(more / 4);
        for permits in users.permits.values() {
            permits.add_permits(more);
        }
    }

    /// The whole budget in bytes.
    pub fn total_bytes(&self) -> u64 {
        self.users().total_kib as u64 * 1024
    }

    /// The free memory in bytes.
    pub fn free_bytes(&self) -> u64 {
        let available = self.node_permits.available_permits();
        available.saturating_sub(self.frame_kib as usize) as u64 * 1024
    }

    /// Takes room for the next `step` bytes of a frame of `bytes`. `None` if the frame should claim its
    /// length instead: because the budget has plenty of room, or because there is no other.
    pub(crate) fn try_receive(&self, bytes: usize, step: usize) -> Option<OwnedSemaphorePermit> {
        if self.free_bytes() >= self.total_bytes() / 2 + bytes as u64 {
            return None;
        }

        let permits = self.receiving_permits.clone();
        permits.try_acquire_many_owned(to_kib(step as u64)).ok()
    }

    /// Claims `bytes` if they are free and no other claim is waiting.
    pub(crate) fn try_claim(&self, bytes: usize) -> Option<MemoryPermit> {
        let kib = self.kib(bytes);
        Some(MemoryPermit {
            _user: self.permits.clone().try_acquire_many_owned(kib).ok()?,
            _node: self.node_permits.clone().try_acquire_many_owned(kib).ok()?,
        })
    }

    /// Waits until `bytes` are free, and claims them.
    pub(crate) fn claim(&self, bytes: usize) -> BoxFuture<'static, MemoryPermit> {
        let kib = self.kib(bytes);
        let user = self.permits.clone().acquire_many_owned(kib);
        let node = self.node_permits.clone().acquire_many_owned(kib);
        Box::pin(async move {
            MemoryPermit {
                _user: user.await.expect("the budget is never closed"),
                _node: node.await.expect("the budget is never closed"),
            }
        })
    }

    fn kib(&self, bytes: usize) -> u32 {
        to_kib(bytes as u64).min(self.frame_kib)
    }

    fn users(&self) -> MutexGuard<'_, Users> {
        self.users.lock().expect("no holder panics")
    }
}

fn to_kib(bytes: u64) -> u32 {
    u32::try_from(bytes.div_ceil(1024))
        .unwrap_or(u32::MAX)
        .max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_longer_than_the_budget_takes_all_of_it() {
        let memory = RequestMemory::new(64 * 1024);
        let all = memory
            .try_claim(1024 * 1024)
            .expect("nothing else is claimed");
        assert_eq!(memory.free_bytes(), 0);
        assert!(memory.try_claim(5000).is_none());
        drop(all);
        assert_eq!(memory.free_bytes(), 64 * 1024);
    }

    #[test]
    fn claims_are_rounded_up_to_kib() {
        let memory = RequestMemory::new(64 * 1024);
        let _five = memory.try_claim(4097).expect("free");
        assert_eq!(memory.free_bytes(), 59 * 1024);
    }
}
