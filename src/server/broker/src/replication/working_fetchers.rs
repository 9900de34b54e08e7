//! Which fetcher has last heard from each leader.
//!
//! A leader may refuse new connections and keep the open ones, for example behind a changed firewall.
//! With its default of one fetcher for each leader, Kafka's follower needs no further connection. Here
//! a partition on another disk needs a new one. So a fetcher that cannot connect gives its partitions
//! to one that works.

use std::collections::BTreeMap;

use milena_runtime::{Runtime, Shared};
use milena_types::{Instant, NodeId};

use crate::replication::followed_partitions::Inbox;

/// The last answer of each leader to a fetcher of in-sync replicas. Clones share them.
#[derive(Clone)]
pub(crate) struct WorkingFetchers {
    last_answers: Shared<BTreeMap<NodeId, Answer>>,
}

struct Answer {
    fetcher: Inbox,
    at: Instant,
}

impl WorkingFetchers {
    pub(crate) fn new(runtime: &Runtime) -> WorkingFetchers {
        WorkingFetchers {
            last_answers: runtime.shared(BTreeMap::new()),
        }
    }

    /// Notes that `leader` has answered `fetcher`.
    pub(crate) fn note_answer(&self, leader: NodeId, fetcher: &Inbox, at: Instant) {
        let fetcher = fetcher.clone();
        self.last_answers
            .with_now(|answers| answers.insert(leader, Answer { fetcher, at }));
    }

    /// A fetcher that `leader` has answered after `time`.
    pub(crate) fn answered_after(&self, leader: NodeId, time: Instant) -> Option<Inbox> {
        self.last_answers.with_now(|answers| {
            let answer = answers.get(&leader)?;
            (answer.at > time).then(|| answer.fetcher.clone())
        })
    }
}
