//! Starts a follower's log after a segment in the object store, because the leader no longer has
//! the records before it on its disk (KIP-405). Steps:
//! 1. ask the leader where its local log starts, and for the epoch of the record before that;
//! 2. find the segment with that record, and ask the leader whether all of it is in its log;
//! 3. download the leader epochs and the producer snapshot at the segment's end;
//! 4. empty the log and continue it there.
//!
//! Kafka empties the log before it downloads. Here a store that is away changes nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_probe::{reachable, sometimes};
use milena_replica::{EpochEnd, NextFetch, epoch_before};
use milena_rpc::RpcError;
use milena_runtime::{Lane, Runtime, Shared};
use milena_tier::{TierError, read_end_state};
use milena_tiering::{Catalogue, RemoteSegment};
use milena_types::{LeaderEpoch, Offset, TopicIdPartition};

use crate::partition::Partition;
use crate::partition::fetcher_link::FetcherChanges;
use crate::replication::leader_offsets::{EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, LeaderOffsets};
use crate::tier::restore::end_state_of;
use crate::tier::{StoreCall, Tier, TierCount, key_of};

/// The most downloads of one fetcher at a time.
const DOWNLOADS_MAX: usize = 16;

/// The starts of one fetcher. Each download has its own task, so that a slow store does not delay
/// the other partitions of the fetcher.
pub(crate) struct TieredStarts {
    runtime: Runtime,
    tier: Option<Tier>,
    downloading: Shared<BTreeSet<TopicIdPartition>>,
    /// Wakes the fetcher.
    ended: FetcherChanges,
}

impl TieredStarts {
    pub(crate) fn new(
        runtime: &Runtime,
        tier: Option<Tier>,
        ended: FetcherChanges,
    ) -> TieredStarts {
        TieredStarts {
            runtime: runtime.clone(),
            tier,
            downloading: runtime.shared(BTreeSet::new()),
            ended,
        }
    }

    /// Whether `partition` waits for a download, and need not be fetched.
    pub(crate) fn is_downloading(&self, partition: TopicIdPartition) -> bool {
        self.downloading
            .with_now(|downloading| downloading.contains(&partition))
    }

    /// Begins to move the log of `partition` behind a segment: with `at_last_tiered` the newest one
    /// (KIP-1023). If that is not possible yet, the leader refuses the next fetch too.
    pub(crate) async fn begin(
        &self,
        partition: &Arc<Partition>,
        leader: &LeaderOffsets<'_>,
        at_last_tiered: bool,
    ) -> Result<(), RpcError> {
        let Some(tier) = &self.tier else {
            tracing::warn!(
                partition = %partition.name,
                "this replica needs records from the object store, but the broker has no store"
            );
            return Ok(());
        };
        if self.downloading.with(|downloading| downloading.len()).await >= DOWNLOADS_MAX {
            return Ok(());
        }
        let Some(catalogue) = tier.known_catalogue(partition.id) else {
            self.catch_up(tier, partition.id);
            return Ok(());
        };

        let mut segment = None;
        if !at_last_tiered {
            segment = before_local_start(leader, &catalogue).await?;
        }
        if segment.is_none() {
            // After an unclean election, the first choice may end with records of another log.
            segment = last_tiered(leader, &catalogue).await?;
        }
        let Some(segment) = segment else {
            self.catch_up(tier, partition.id);
            return Ok(());
        };

        // The log start is asked last. If it has passed the segment meanwhile, the leader had
        // already forgotten the epochs that the answers above rest on.
        if let Some((log_start, _)) = leader.list(EARLIEST).await?
            && log_start < segment.end
        {
            let start = start_after(
                tier.clone(),
                partition.clone(),
                leader.fetch,
                segment,
                log_start,
            );
            self.spawn(partition.id, start);
        }
        Ok(())
    }

    /// Asks for the newest segments, which this broker may not know yet.
    fn catch_up(&self, tier: &Tier, partition: TopicIdPartition) {
        let tier = tier.clone();
        self.spawn(partition, async move {
            // after an error, the next attempt asks again
            let _ = tier.catch_up(partition).await;
        });
    }

    fn spawn(&self, partition: TopicIdPartition, job: impl Future<Output = ()> + Send + 'static) {
        let downloading = self.downloading.clone();
        let ended = self.ended.clone();
        downloading.with_now(|downloading| downloading.insert(partition));

        self.runtime.spawn(Lane::Data, "tiered-start", async move {
            job.await;
            downloading
                .with(|downloading| downloading.remove(&partition))
                .await;
            ended.add(partition);
        });
    }
}

/// Downloads the state at the end of `segment`, and continues the log of `partition` there.
async fn start_after(
    tier: Tier,
    partition: Arc<Partition>,
    fetch: NextFetch,
    segment: Arc<RemoteSegment>,
    log_start: Offset,
) {
    let topic = &partition.name.topic;
    tier.count(topic, TierCount::StateRequests, 1);

    let state = match read_end_state(&**tier.store(), &key_of(&segment)).await {
        Ok(state) => end_state_of(&segment, state),
        Err(error) => {
            tier.count(topic, TierCount::StateErrors, 1);
            if let TierError::Store(error) = &error {
                tier.store_failed(StoreCall::Read, error);
            }
            tracing::warn!(
                partition = %partition.name,
                %error,
                "this replica cannot start from the object store yet"
            );
            return;
        }
    };

    reachable!("tier: a follower has downloaded its state");
    partition
        .restart_from_tier(fetch, log_start, segment.end, state)
        .await;
}

/// The segment with the last record before the leader's local log.
async fn before_local_start(
    leader: &LeaderOffsets<'_>,
    catalogue: &Catalogue,
) -> Result<Option<Arc<RemoteSegment>>, RpcError> {
    let Some((local_start, epoch)) = leader.list(EARLIEST_LOCAL).await? else {
        return Ok(None);
    };

    let mut earlier = None;
    if epoch.get() > 0 {
        earlier = leader.epoch_end(LeaderEpoch(epoch.get() - 1)).await?;
        if earlier.is_none() {
            return Ok(None);
        }
    }

    let epoch = epoch_before(local_start, epoch, earlier);
    shared_segment(leader, catalogue, local_start.plus(-1), epoch).await
}

/// The newest segment of the leader's log.
async fn last_tiered(
    leader: &LeaderOffsets<'_>,
    catalogue: &Catalogue,
) -> Result<Option<Arc<RemoteSegment>>, RpcError> {
    match leader.list(LATEST_TIERED).await? {
        Some((offset, epoch)) => shared_segment(leader, catalogue, offset, epoch).await,
        None => Ok(None),
    }
}

/// A segment with the record at `offset` in `epoch`, if the leader's log has all of its records.
async fn shared_segment(
    leader: &LeaderOffsets<'_>,
    catalogue: &Catalogue,
    offset: Offset,
    epoch: LeaderEpoch,
) -> Result<Option<Arc<RemoteSegment>>, RpcError> {
    let Some(segment) = catalogue.find_in_epoch(epoch, offset) else {
        return Ok(None);
    };
    let Some((last_epoch, _)) = segment.epochs.last() else {
        return Ok(None);
    };

    let in_log = leader.epoch_end(*last_epoch).await?;
    let is_shared =
        in_log.is_some_and(|EpochEnd { epoch, end }| epoch == *last_epoch && end >= segment.end);
    sometimes!(
        "tier: a follower passed over a segment of another log",
        in_log.is_some() && !is_shared
    );
    Ok(is_shared.then(|| segment.clone()))
}
