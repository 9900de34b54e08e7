//! AllocateProducerIds (KIP-730): allocates blocks of producer ids to brokers. No id may be in two
//! blocks (I3).

use milena_probe::always;
use milena_types::{BrokerEpoch, ErrorCode, NodeId};
use milena_wire::messages::allocate_producer_ids_request::AllocateProducerIdsRequest;
use milena_wire::messages::allocate_producer_ids_response::AllocateProducerIdsResponse;
use milena_wire::messages::producer_ids_record::ProducerIdsRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::{Decision, check_broker_epoch};
use crate::image::Image;

/// The size of a block.
const BLOCK: i32 = 1000;

/// Allocates the next block. `STALE_BROKER_EPOCH` if the broker has a newer registration;
/// `UNKNOWN_SERVER_ERROR` if no ids are left.
pub(crate) fn allocate_producer_ids(
    image: &Image,
    request: AllocateProducerIdsRequest,
) -> (Decision, AllocateProducerIdsResponse) {
    let start = match next_block(image, &request) {
        Ok(start) => start,
        Err(error) => {
            let response = AllocateProducerIdsResponse {
                error_code: error.code.code(),
                ..Default::default()
            };
            return (Decision::nothing(), response);
        }
    };

    let record = ProducerIdsRecord {
        broker_id: request.broker_id,
        broker_epoch: request.broker_epoch,
        next_producer_id: start + i64::from(BLOCK),
        ..Default::default()
    };
    let response = AllocateProducerIdsResponse {
        producer_id_start: start,
        producer_id_len: BLOCK,
        ..Default::default()
    };
    let decision = Decision::of(vec![MetadataRecord::ProducerIds(record)]);
    (decision, response)
}

fn next_block(image: &Image, request: &AllocateProducerIdsRequest) -> Result<i64, ApiError> {
    check_broker_epoch(
        image,
        NodeId(request.broker_id),
        BrokerEpoch(request.broker_epoch),
    )?;

    let start = image.next_producer_id;
    always!(start >= 0, "the next producer id is negative");
    if start > i64::MAX - i64::from(BLOCK) {
        let message = "Exhausted all producerIds as the next block's end producerId has exceeded \
                       the int64 type limit";
        return Err(ApiError::new(ErrorCode::UnknownServerError, message));
    }

    Ok(start)
}
