//! Reads partitions for followers: all records up to the end of the log, copied into memory.

use milena_metadata::{Image, Sidelined, is_kept_out};
use milena_types::{BrokerEpoch, ErrorCode, LogStartOffset, NodeId, Offset};
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::fetch_response::PartitionData;

use super::results::{FetchResults, PartitionRead, ReadLimit, blank, diverging_epoch};
use crate::fetch::ahead_tags;
use crate::fetch::session_partitions::PartitionFetch;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::partition::leader::FollowerRequest;

/// Lower than the epoch of any registration.
const NOT_REGISTERED: BrokerEpoch = BrokerEpoch(0);

/// A follower that fetches.
pub(super) struct Follower {
    pub id: NodeId,
    pub broker_epoch: BrokerEpoch,
    /// Whether it asks if it may fetch while it syncs.
    pub can_fetch_ahead: bool,
    /// What the controller keeps out of ISRs.
    pub sidelined: Vec<Sidelined>,
}

impl Follower {
    /// The follower that sent `fetch`; `None` for a consumer.
    pub(super) fn of(fetch: &FetchRequest, metadata: &MetadataView) -> Option<Follower> {
        // Version 15 has the broker epoch (KIP-903), so a follower without one is not registered.
        let state = &fetch.replica_state;
        let (id, broker_epoch) = if state.replica_id >= 0 {
            let epoch = BrokerEpoch(state.replica_epoch).max(NOT_REGISTERED);
            (NodeId(state.replica_id), epoch)
        } else if fetch.replica_id >= 0 {
            (NodeId(fetch.replica_id), BrokerEpoch(-1))
        } else {
            return None;
        };

        Some(Follower {
            id,
            broker_epoch,
            can_fetch_ahead: ahead_tags::has_support(&fetch.unknown_tagged_fields),
            sidelined: metadata.sidelined(),
        })
    }

    /// What this follower asks of `partition`.
    pub(super) fn request(
        &self,
        image: &Image,
        partition: &Partition,
        params: &PartitionFetch,
    ) -> FollowerRequest {
        let is_sidelined = !self.sidelined.is_empty()
            && image
                .partition(partition.id.topic_id, partition.id.partition)
                .is_some_and(|registered| is_kept_out(&self.sidelined, registered, self.id));

        FollowerRequest {
            replica: self.id,
            broker_epoch: self.broker_epoch,
            leader_epoch: params.leader_epoch,
            last_fetched: params.last_fetched,
            from: params.from.max(params.received_end),
            acknowledged: params.from,
            log_start: LogStartOffset(params.log_start),
            is_sidelined,
        }
    }

    /// Reads `partition`.
    pub(super) async fn read(
        &self,
        image: &Image,
        partition: &Partition,
        params: &PartitionFetch,
        limit: ReadLimit,
        results: &mut FetchResults,
    ) -> Result<PartitionRead, ErrorCode> {
        let bytes = usize::try_from(params.max_bytes)
            .unwrap_or(0)
            .min(limit.bytes);

        let request = self.request(image, partition, params);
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
