//! Keeps the accepted connections of a node within their share of the process's file descriptors.
//!
//! When the share of clients is used up, new connections are closed and the others stay. Brokers may
//! use the same listener as clients, and nothing tells them apart before their first request. So
//! there a new connection gets one of a few spare descriptors *on trial*, and keeps it only if the
//! first request has a broker's client id. Anyone can send such an id, so the connection must also
//! have a broker's rights.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_probe::sometimes;
use milena_runtime::{Runtime, Shared, Signal};
use milena_wire::frame::decode_request_header;

use crate::latch::Latch;

/// How long a connection on trial may take to log in and send its first request.
const TRIAL_TIME: Duration = Duration::from_secs(2);
/// How long to wait for the descriptor of a trial that was ended to make room.
const RELEASE_TIMEOUT: Duration = Duration::from_millis(100);

/// How many descriptors connections may have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DescriptorShare {
    /// The limit of the whole process, for messages.
    pub process: usize,
    /// For anyone.
    pub clients: usize,
    /// For brokers, once those for anyone are used up.
    pub spare: usize,
}

/// How many descriptors connections have, and how many connections got none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DescriptorUse {
    /// Of those for anyone.
    pub clients: usize,
    /// Of the spare ones.
    pub spare: usize,
    /// The connections that were turned away so far.
    pub refused: u64,
}

/// Counts the descriptors of several listeners, which must share this value.
#[derive(Clone)]
pub struct ConnectionDescriptors {
    share: Arc<dyn Fn() -> DescriptorShare + Send + Sync>,
    used: Shared<DescriptorUse>,
    /// Raised when a spare descriptor is released.
    released: Arc<Signal>,
}

/// The descriptor of one connection, which is released when this is dropped.
pub(crate) struct Descriptor {
    all: ConnectionDescriptors,
    /// Set if the connection got one of the spare descriptors that are reserved for brokers.
    pub(crate) trial: Option<Trial>,
}

/// Tracks whether a connection may keep a spare descriptor. For example, a follower that connects
/// while clients hold all other descriptors gets a spare one. It keeps that descriptor only if its
/// first request shows within `TRIAL_TIME` that it is a broker. Clones refer to the same trial.
#[derive(Clone)]
pub(crate) struct Trial {
    /// Set when the connection has shown a broker's client id and a broker's rights.
    passed: Latch,
    /// Set when the connection has ended, or must end.
    over: Latch,
}

/// Gives descriptors to the connections of one listener.
pub(crate) struct DescriptorGate {
    runtime: Runtime,
    all: ConnectionDescriptors,
    is_for_brokers: bool,
    /// The trials that may still be undecided, oldest first.
    trials: VecDeque<Trial>,
}

impl ConnectionDescriptors {
    /// `share` is asked for each connection, since the process's limit can change.
    pub fn new(
        runtime: &Runtime,
        share: Arc<dyn Fn() -> DescriptorShare + Send + Sync>,
    ) -> ConnectionDescriptors {
        ConnectionDescriptors {
            share,
            used: runtime.shared(DescriptorUse::default()),
            released: Arc::default(),
        }
    }

    /// The numbers at this moment.
    pub fn used(&self) -> DescriptorUse {
        self.used.with_now(|used| *used)
    }

    /// Takes one of the `share` that `count` selects, if one is left.
    fn take(&self, count: fn(&mut DescriptorUse) -> &mut usize, share: usize) -> bool {
        self.used.with_now(|used| {
            let count = count(used);
            let is_free = *count < share;
            *count += usize::from(is_free);
            is_free
        })
    }

    fn count_refusal(&self) {
        sometimes!("a client was turned away for lack of descriptors");
        self.used.with_now(|used| used.refused += 1);
    }
}

impl DescriptorGate {
    pub(crate) fn new(
        runtime: &Runtime,
        all: ConnectionDescriptors,
        is_for_brokers: bool,
    ) -> DescriptorGate {
        DescriptorGate {
            runtime: runtime.clone(),
            all,
            is_for_brokers,
            trials: VecDeque::new(),
        }
    }

    pub(crate) fn share(&self) -> DescriptorShare {
        (self.all.share)()
    }

    /// A descriptor for a new connection; `None` if the connection must be closed.
    pub(crate) async fn admit(&mut self) -> Option<Descriptor> {
        let share = self.share();
        let mut trial = None;
        if !self.all.take(|used| &mut used.clients, share.clients) {
            if !self.is_for_brokers || !self.take_spare(share.spare).await {
                self.all.count_refusal();
                return None;
            }

            trial = Some(Trial {
                passed: Latch::new(),
                over: Latch::new(),
            });
            self.trials.extend(trial.clone());
        }

        let all = self.all.clone();
        Some(Descriptor { all, trial })
    }

    /// Takes a spare descriptor, if need be from the oldest trial. Otherwise connections that send
    /// nothing could keep brokers out.
    async fn take_spare(&mut self, spare: usize) -> bool {
        self.trials
            .retain(|trial| !trial.passed.is_set() && !trial.over.is_set());

        let all = &self.all;
        let take = || all.take(|used| &mut used.spare, spare);
        if take() {
            return true;
        }
        let Some(oldest) = self.trials.pop_front() else {
            return false;
        };

        oldest.over.set();
        let taken = all.released.until(take);
        self.runtime.timeout(RELEASE_TIMEOUT, taken).await.is_ok()
    }
}

impl Trial {
    /// Whether the connection may go on with the request in `frame`.
    pub(crate) fn allows(&self, frame: &Bytes, has_broker_rights: impl FnOnce() -> bool) -> bool {
        if !self.passed.is_set() && is_of_broker(frame) && has_broker_rights() {
            sometimes!("a broker connected to a node that turns clients away");
            self.passed.set();
        }
        self.passed.is_set()
    }

    /// Waits until the trial is decided. Returns whether the connection may stay.
    pub(crate) async fn outcome(&self, runtime: &Runtime) -> bool {
        milena_runtime::select! {
            () = self.over.wait() => false,
            () = self.passed.wait() => true,
            () = runtime.sleep(TRIAL_TIME) => false,
        }
    }
}

/// The requests of Milena's and of Kafka's brokers have client ids such as `broker-1-fetcher`.
fn is_of_broker(frame: &Bytes) -> bool {
    let Ok(header) = decode_request_header(&mut frame.clone()) else {
        return false;
    };

    let client_id = header.client_id.as_deref().unwrap_or_default();
    let node = client_id
        .strip_prefix("broker-")
        .and_then(|rest| rest.split_once('-'));
    node.is_some_and(|(node, _)| node.parse::<u32>().is_ok())
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        let Some(trial) = &self.trial else {
            return self.all.used.with_now(|used| used.clients -= 1);
        };

        trial.over.set();
        if !trial.passed.is_set() {
            self.all.count_refusal();
        }
        self.all.used.with_now(|used| used.spare -= 1);
        self.all.released.raise();
    }
}

impl fmt::Display for DescriptorShare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} connections are open, all that the limit of {} open files leaves for clients; \
             raise that limit (`ulimit -n`, LimitNOFILE)",
            self.clients, self.process
        )
    }
}

impl fmt::Debug for ConnectionDescriptors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.used().fmt(f)
    }
}
