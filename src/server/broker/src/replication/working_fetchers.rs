//! Which fetcher has last heard from each leader.
//!
//! A leader may refuse or ignore new connections and keep the open ones, for example behind a changed firewall.
//! With its default of one fetcher for each leader, Kafka's follower needs no further connection. Here
//! a partition on another disk needs a new one. So a fetcher that cannot connect gives its partitions
//! to one that works.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_runtime::{Runtime, Shared};
use milena_types::{Instant, NodeId};

use crate::replication::followed_partitions::Inbox;

/// How long a new connection may take while an open one works. That leaves time before the requests
/// of producers expire.
const CONNECT_PATIENCE: Duration = Duration::from_millis(1_500);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The last answer of each leader to a fetcher of in-sync replicas. Clones share them.
#[derive(Clone)]
pub(crate) struct WorkingFetchers {
    runtime: Runtime,
    last_answers: Shared<BTreeMap<NodeId, Answer>>,
}

struct Answer {
    fetcher: Inbox,
    at: Instant,
    /// When the connection got its first answer.
    first_at: Instant,
}

impl WorkingFetchers {
    pub(crate) fn new(runtime: &Runtime) -> WorkingFetchers {
        WorkingFetchers {
            runtime: runtime.clone(),
            last_answers: runtime.shared(BTreeMap::new()),
        }
    }

    /// Notes that `leader` has answered `fetcher`, on a connection that has worked since `first_at`.
    pub(crate) fn note_answer(
        &self,
        leader: NodeId,
        fetcher: &Inbox,
        first_at: Instant,
        at: Instant,
    ) {
        let answer = Answer {
            fetcher: fetcher.clone(),
            at,
            first_at,
        };
        self.last_answers
            .with_now(|answers| answers.insert(leader, answer));
    }

    /// Waits until `leader` has had enough time for an attempt to connect that `began`, and still answers
    /// on an older connection. A newer one may only have been faster at the end of an outage.
    pub(crate) async fn until_attempt_is_ignored(&self, leader: NodeId, began: Instant) {
        let shows_it = |answer: &Answer| {
            answer.first_at <= began && answer.at.since(began) >= CONNECT_PATIENCE
        };

        self.runtime.sleep(CONNECT_PATIENCE).await;
        loop {
            self.runtime.sleep(CHECK_INTERVAL).await;
            let is_ignored = self
                .last_answers
                .with(|answers| answers.get(&leader).is_some_and(shows_it))
                .await;
            if is_ignored {
                return;
            }
        }
    }

    /// A fetcher that `leader` has answered after `time`.
    pub(crate) fn answered_after(&self, leader: NodeId, time: Instant) -> Option<Inbox> {
        self.last_answers.with_now(|answers| {
            let answer = answers.get(&leader)?;
            (answer.at > time).then(|| answer.fetcher.clone())
        })
    }
}
