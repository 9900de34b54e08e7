//! Reads partitions for followers: all records up to the end of the log, copied into memory.

use milena_types::{BrokerEpoch, ErrorCode, LogStartOffset, NodeId, Offset};
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::fetch_response::PartitionData;

use super::results::{FetchResults, PartitionRead, ReadLimit, blank, diverging_epoch};
use crate::fetch::session_partitions::PartitionFetch;
use crate::partition::Partition;
use crate::replication::leader::FollowerRequest;

/// Lower than the epoch of any registration.
const NOT_REGISTERED: BrokerEpoch = BrokerEpoch(0);

/// A follower that fetches.
pub(super) struct Follower {
    pub id: NodeId,
    pub broker_epoch: BrokerEpoch,
}

impl Follower {
    /// The follower that sent `fetch`; `None` for a consumer.
    pub(super) fn of(fetch: &FetchRequest) -> Option<Follower> {
        // Version 15 has the broker epoch (KIP-903), so a follower without one is not registered.
        let state = &fetch.replica_state;
        if state.replica_id >= 0 {
            return Some(Follower {
                id: NodeId(state.replica_id),
                broker_epoch: BrokerEpoch(state.replica_epoch).max(NOT_REGISTERED),
            });
        }

        if fetch.replica_id >= 0 {
            return Some(Follower {
                id: NodeId(fetch.replica_id),
                broker_epoch: BrokerEpoch(-1),
            });
        }

        None
    }

    /// Reads `partition`.
    pub(super) async fn read(
        &self,
        partition: &Partition,
        params: &PartitionFetch,
        limit: ReadLimit,
        results: &mut FetchResults,
    ) -> Result<PartitionRead, ErrorCode> {
        let bytes = usize::try_from(params.max_bytes)
            .unwrap_or(0)
            .min(limit.bytes);

        let request = FollowerRequest {
            replica: self.id,
            broker_epoch: self.broker_epoch,
            leader_epoch: params.leader_epoch,
            last_fetched: params.last_fetched,
            from: params.from,
            log_start: LogStartOffset(params.log_start),
        };
        let answer = partition
            .serve_follower(request, bytes, limit.at_least_one_batch)
            .await?;
        let high_watermark = answer.high_watermark.offset().get();

        // A follower that sends its high watermark gets a higher one soon (KIP-1166), unless it is
        // throttled: it would fetch again at once.
        let known = params.high_watermark;
        let is_outdated = known >= Offset::ZERO && known.get() < high_watermark;
        results.has_newer_watermark |= is_outdated && !answer.is_throttled;
        results.has_more |= answer.more || answer.diverging.is_some();

        let data = PartitionData {
            high_watermark,
            last_stable_offset: high_watermark,
            log_start_offset: answer.log_start.offset().get(),
            diverging_epoch: diverging_epoch(answer.diverging),
            records: Some(results.add_pieces(answer.records)),
            ..blank(params)
        };
        Ok(PartitionRead {
            data,
            is_idle: answer.is_idle,
        })
    }
}
