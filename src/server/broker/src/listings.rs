//! Keeps listings from holding up other requests. A listing is a request whose answer grows with
//! the cluster, such as the metadata of all topics.
//!
//! A thousand clients that start together may each ask for 20,000 partitions. On the data lane, a
//! producer would wait for all those answers. So listings are computed outside the lanes, on at
//! most half of the cores. Each kind has its own queue, so a flood of one kind, or one that waits
//! for a disk, does not stop the others.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::sync::{OwnedSemaphorePermit, Semaphore};
use milena_runtime::{OffLane, Runtime, Shared};

/// How long a listing that coordinators compute keeps its turn.
const TURN_MAX: Duration = Duration::from_millis(250);

/// What a listing lists.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Listing {
    AllTopics,
    /// Topics with many partitions. A producer may need them before its next write.
    NamedTopics,
    PagesOfTopics,
    LogDirectories,
    /// Configurations, ACLs, quotas, users and tokens.
    Settings,
    Producers,
    Groups,
    Transactions,
}

/// The queues of listings.
pub(crate) struct Listings {
    runtime: Runtime,
    off_lane: OffLane,
    /// The most listings of one kind that are under way.
    at_once: usize,
    turns: Shared<BTreeMap<Listing, Arc<Semaphore>>>,
}

impl Listings {
    pub(crate) fn new(runtime: &Runtime) -> Listings {
        let at_once = runtime.tasks.parallelism().div_ceil(2);
        Listings {
            runtime: runtime.clone(),
            off_lane: OffLane::with_slots(runtime, at_once),
            at_once,
            turns: runtime.shared(BTreeMap::new()),
        }
    }

    /// Computes `answer` outside the lanes when its turn has come.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        listing: Listing,
        answer: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let _turn = self.turn(listing).await;
        self.off_lane.drive(answer).await
    }

    /// Waits for the `answer` of coordinators when its turn has come, so that listings do not fill the
    /// queues in which commits wait. A late answer waits for replication, and gives up its turn.
    pub(crate) async fn ask<T>(&self, listing: Listing, answer: impl Future<Output = T>) -> T {
        let mut answer = pin!(answer);
        let turn = self.turn(listing).await;
        if let Ok(answered) = self.runtime.timeout(TURN_MAX, &mut answer).await {
            return answered;
        }

        drop(turn);
        answer.await
    }

    async fn turn(&self, listing: Listing) -> OwnedSemaphorePermit {
        let turns = self
            .turns
            .with(|turns| {
                let new = || Arc::new(Semaphore::new(self.at_once));
                turns.entry(listing).or_insert_with(new).clone()
            })
            .await;
        let turn = turns.acquire_owned().await.expect("it is never closed");

        // Requests that have arrived during the previous turn go first.
        self.runtime.tasks.yield_now().await;
        turn
    }
}
