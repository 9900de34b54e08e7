//! Builds the reply to a request that fails as a whole. The error code stands where a broker would
//! put it: at the top, or with each partition, group or topic of the request.

use bytes::Bytes;
use milena_types::ErrorCode;
use milena_wire::frame::{self, RequestHeader};
use milena_wire::messages::*;
use milena_wire::{ApiKey, Piece, Records, Request, decode_prefix};

/// The APIs whose requests can be failed: those of producers, consumers and their groups.
pub(super) const APIS: [ApiKey; 21] = [
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::SyncGroup,
    ApiKey::CreateTopics,
    ApiKey::InitProducerId,
    ApiKey::AddPartitionsToTxn,
    ApiKey::AddOffsetsToTxn,
    ApiKey::EndTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::ShareFetch,
    ApiKey::ShareAcknowledge,
    ApiKey::StreamsGroupHeartbeat,
];

/// The first version of OffsetFetch with an error for the whole request.
const OFFSET_FETCH_ERROR_SINCE: i16 = 2;
/// The first version of FindCoordinator with several keys.
const SEVERAL_COORDINATORS_SINCE: i16 = 4;
/// The first version of AddPartitionsToTxn that only brokers send.
const ADD_PARTITIONS_OF_BROKERS_SINCE: i16 = 4;

/// The reply with `error`, without its length. `None` if the API is not among [`APIS`], or if
/// `body` is not a request of it.
pub(super) fn failure(header: &RequestHeader, body: Bytes, error: ErrorCode) -> Option<Bytes> {
    let failing = Failing {
        header,
        body,
        error_code: error.code(),
    };

    // These responses have one error code at the top, but no common type.
    macro_rules! at_the_top {
        ($request:ty) => {
            failing.reply(|_: $request, error_code, _| {
                type Response = <$request as Request>::Response;
                Response {
                    error_code,
                    ..Default::default()
                }
            })
        };
    }

    match ApiKey::from_wire(header.api_key)? {
        ApiKey::Produce => failing.reply(produce),
        ApiKey::Fetch => failing.reply(fetch),
        ApiKey::ListOffsets => failing.reply(list_offsets),
        ApiKey::OffsetCommit => failing.reply(offset_commit),
        ApiKey::OffsetFetch => failing.reply(offset_fetch),
        ApiKey::FindCoordinator => failing.reply(find_coordinator),
        ApiKey::CreateTopics => failing.reply(create_topics),
        ApiKey::AddPartitionsToTxn => failing.reply(add_partitions_to_txn),
        ApiKey::TxnOffsetCommit => failing.reply(txn_offset_commit),
        ApiKey::JoinGroup => at_the_top!(join_group_request::JoinGroupRequest),
        ApiKey::Heartbeat => at_the_top!(heartbeat_request::HeartbeatRequest),
        ApiKey::LeaveGroup => at_the_top!(leave_group_request::LeaveGroupRequest),
        ApiKey::SyncGroup => at_the_top!(sync_group_request::SyncGroupRequest),
        ApiKey::InitProducerId => at_the_top!(init_producer_id_request::InitProducerIdRequest),
        ApiKey::AddOffsetsToTxn => at_the_top!(add_offsets_to_txn_request::AddOffsetsToTxnRequest),
        ApiKey::EndTxn => at_the_top!(end_txn_request::EndTxnRequest),
        ApiKey::ShareFetch => at_the_top!(share_fetch_request::ShareFetchRequest),
        ApiKey::ShareAcknowledge => at_the_top!(share_acknowledge_request::ShareAcknowledgeRequest),
        ApiKey::ConsumerGroupHeartbeat => {
            at_the_top!(consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest)
        }
        ApiKey::ShareGroupHeartbeat => {
            at_the_top!(share_group_heartbeat_request::ShareGroupHeartbeatRequest)
        }
        ApiKey::StreamsGroupHeartbeat => {
            at_the_top!(streams_group_heartbeat_request::StreamsGroupHeartbeatRequest)
        }
        _ => None,
    }
}

/// A request that is to fail.
struct Failing<'h> {
    header: &'h RequestHeader,
    body: Bytes,
    error_code: i16,
}

impl Failing<'_> {
    /// Encodes the response that `respond` makes of the request, the error code and the version.
    fn reply<R: Request>(mut self, respond: fn(R, i16, i16) -> R::Response) -> Option<Bytes> {
        let version = self.header.api_version;
        let request = decode_prefix(&mut self.body, version).ok()?;
        let response = respond(request, self.error_code, version);
        let pieces = frame::encode_response(R::KEY, version, self.header.correlation_id, &response);
        without_length(pieces.ok()?)
    }
}

/// The bytes of a frame after its length; `None` if it has a hole.
pub(super) fn without_length(pieces: Vec<Piece>) -> Option<Bytes> {
    let whole = Records::from_pieces(pieces).into_bytes()?;
    Some(whole.slice(frame::LENGTH_BYTES..))
}

pub(super) fn produce(
    request: produce_request::ProduceRequest,
    error_code: i16,
    _: i16,
) -> produce_response::ProduceResponse {
    use produce_response::*;

    let mut response = ProduceResponse::default();
    for topic in request.topic_data {
        let partitions = topic.partition_data.iter();
        let partitions = partitions.map(|partition| PartitionProduceResponse {
            index: partition.index,
            error_code,
            base_offset: -1,
            ..Default::default()
        });
        response.responses.push(TopicProduceResponse {
            name: topic.name,
            topic_id: topic.topic_id,
            partition_responses: partitions.collect(),
            ..Default::default()
        });
    }
    response
}

fn fetch(
    request: fetch_request::FetchRequest,
    error_code: i16,
    _: i16,
) -> fetch_response::FetchResponse {
    use fetch_response::*;

    let mut response = FetchResponse::default();

    // A request of a fetch session names only the partitions whose offsets have changed.
    if request.topics.is_empty() {
        response.error_code = error_code;
    }

    for topic in request.topics {
        let partitions = topic.partitions.iter().map(|partition| PartitionData {
            partition_index: partition.partition,
            error_code,
            high_watermark: -1,
            records: Some(Records::new()),
            ..Default::default()
        });
        response.responses.push(FetchableTopicResponse {
            topic: topic.topic,
            topic_id: topic.topic_id,
            partitions: partitions.collect(),
            ..Default::default()
        });
    }
    response
}

fn list_offsets(
    request: list_offsets_request::ListOffsetsRequest,
    error_code: i16,
    _: i16,
) -> list_offsets_response::ListOffsetsResponse {
    use list_offsets_response::*;

    let mut response = ListOffsetsResponse::default();
    for topic in request.topics {
        let partitions = topic.partitions.iter();
        let partitions = partitions.map(|partition| ListOffsetsPartitionResponse {
            partition_index: partition.partition_index,
            error_code,
            ..Default::default()
        });
        response.topics.push(ListOffsetsTopicResponse {
            name: topic.name,
            partitions: partitions.collect(),
            ..Default::default()
        });
    }
    response
}

fn offset_commit(
    request: offset_commit_request::OffsetCommitRequest,
    error_code: i16,
    _: i16,
) -> offset_commit_response::OffsetCommitResponse {
    use offset_commit_response::*;

    let mut response = OffsetCommitResponse::default();
    for topic in request.topics {
        let partitions = topic.partitions.iter();
        let partitions = partitions.map(|partition| OffsetCommitResponsePartition {
            partition_index: partition.partition_index,
            error_code,
            ..Default::default()
        });
        response.topics.push(OffsetCommitResponseTopic {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions: partitions.collect(),
            ..Default::default()
        });
    }
    response
}

fn offset_fetch(
    request: offset_fetch_request::OffsetFetchRequest,
    error_code: i16,
    version: i16,
) -> offset_fetch_response::OffsetFetchResponse {
    use offset_fetch_response::*;

    let mut response = OffsetFetchResponse::default();
    if version < OFFSET_FETCH_ERROR_SINCE {
        for topic in request.topics.unwrap_or_default() {
            let indexes = topic.partition_indexes.iter();
            let partitions = indexes.map(|index| OffsetFetchResponsePartition {
                partition_index: *index,
                committed_offset: -1,
                error_code,
                ..Default::default()
            });
            response.topics.push(OffsetFetchResponseTopic {
                name: topic.name,
                partitions: partitions.collect(),
                ..Default::default()
            });
        }
    } else if request.groups.is_empty() {
        response.error_code = error_code;
    }

    for group in request.groups {
        response.groups.push(OffsetFetchResponseGroup {
            group_id: group.group_id,
            error_code,
            ..Default::default()
        });
    }
    response
}

fn find_coordinator(
    request: find_coordinator_request::FindCoordinatorRequest,
    error_code: i16,
    version: i16,
) -> find_coordinator_response::FindCoordinatorResponse {
    use find_coordinator_response::*;

    if version < SEVERAL_COORDINATORS_SINCE {
        return FindCoordinatorResponse {
            error_code,
            node_id: -1,
            port: -1,
            ..Default::default()
        };
    }

    let mut response = FindCoordinatorResponse::default();
    for key in request.coordinator_keys {
        response.coordinators.push(Coordinator {
            key,
            error_code,
            node_id: -1,
            port: -1,
            ..Default::default()
        });
    }
    response
}

fn create_topics(
    request: create_topics_request::CreateTopicsRequest,
    error_code: i16,
    _: i16,
) -> create_topics_response::CreateTopicsResponse {
    use create_topics_response::*;

    let mut response = CreateTopicsResponse::default();
    for topic in request.topics {
        response.topics.push(CreatableTopicResult {
            name: topic.name,
            error_code,
            ..Default::default()
        });
    }
    response
}

fn add_partitions_to_txn(
    request: add_partitions_to_txn_request::AddPartitionsToTxnRequest,
    error_code: i16,
    version: i16,
) -> add_partitions_to_txn_response::AddPartitionsToTxnResponse {
    use add_partitions_to_txn_response::*;

    let mut response = AddPartitionsToTxnResponse::default();
    if version >= ADD_PARTITIONS_OF_BROKERS_SINCE {
        response.error_code = error_code;
    }

    for topic in request.v3_and_below_topics {
        let indexes = topic.partitions.iter();
        let partitions = indexes.map(|index| AddPartitionsToTxnPartitionResult {
            partition_index: *index,
            partition_error_code: error_code,
            ..Default::default()
        });
        let result = AddPartitionsToTxnTopicResult {
            name: topic.name,
            results_by_partition: partitions.collect(),
            ..Default::default()
        };
        response.results_by_topic_v3_and_below.push(result);
    }
    response
}

fn txn_offset_commit(
    request: txn_offset_commit_request::TxnOffsetCommitRequest,
    error_code: i16,
    _: i16,
) -> txn_offset_commit_response::TxnOffsetCommitResponse {
    use txn_offset_commit_response::*;

    let mut response = TxnOffsetCommitResponse::default();
    for topic in request.topics {
        let partitions = topic.partitions.iter();
        let partitions = partitions.map(|partition| TxnOffsetCommitResponsePartition {
            partition_index: partition.partition_index,
            error_code,
            ..Default::default()
        });
        response.topics.push(TxnOffsetCommitResponseTopic {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions: partitions.collect(),
            ..Default::default()
        });
    }
    response
}

#[cfg(test)]
mod tests {
    use milena_wire::{Message, MessageVisitor, encode, every_message};

    use super::*;
    use milena_sim_cluster::observation::errors_in;

    const ERROR: ErrorCode = ErrorCode::RequestTimedOut;

    fn header(api: ApiKey, version: i16) -> RequestHeader {
        RequestHeader {
            api_key: api.code(),
            api_version: version,
            correlation_id: 7,
            client_id: None,
        }
    }

    /// Fails `request` in each of `versions`, and expects the error in the reply.
    fn assert_fails<R: Request>(request: &R, versions: impl Iterator<Item = i16>) {
        for version in versions {
            let body = encode(request, version).unwrap();
            let mut reply = failure(&header(R::KEY, version), body, ERROR).unwrap();

            let correlation_id = frame::decode_response_header(&mut reply, R::KEY, version);
            assert_eq!(correlation_id.unwrap(), 7);
            let response: R::Response = milena_wire::decode(reply, version).unwrap();
            let errors = errors_in(R::KEY, version, &response);
            assert_eq!(errors, [ERROR], "{} v{version}", R::KEY);
        }
    }

    #[test]
    fn each_version_of_the_listed_apis_has_a_reply() {
        struct Requests(usize);

        impl MessageVisitor for Requests {
            fn visit<M: Message>(&mut self) {
                let name = M::NAME.strip_suffix("Request");
                let Some(api) = APIS.into_iter().find(|api| Some(api.name()) == name) else {
                    return;
                };

                self.0 += 1;
                for version in api.versions() {
                    let body = encode(&M::default(), version).unwrap();
                    let reply = failure(&header(api, version), body, ERROR);
                    assert!(reply.is_some(), "{api} v{version}");
                }
            }
        }

        let mut requests = Requests(0);
        every_message(&mut requests);
        assert_eq!(requests.0, APIS.len());
    }

    /// A request with one topic that has one partition.
    macro_rules! with_a_partition {
        ($request:ty, $topics:ident, $partitions:ident) => {{
            let mut request = <$request>::default();
            request.$topics.push(Default::default());
            request.$topics[0].$partitions.push(Default::default());
            request
        }};
    }

    #[test]
    fn partitions_get_the_error_in_each_version() {
        use add_partitions_to_txn_request::AddPartitionsToTxnRequest;
        use txn_offset_commit_request::TxnOffsetCommitRequest;

        let produce =
            with_a_partition!(produce_request::ProduceRequest, topic_data, partition_data);
        assert_fails(&produce, ApiKey::Produce.versions());
        let fetch = with_a_partition!(fetch_request::FetchRequest, topics, partitions);
        assert_fails(&fetch, ApiKey::Fetch.versions());
        let list = with_a_partition!(list_offsets_request::ListOffsetsRequest, topics, partitions);
        assert_fails(&list, ApiKey::ListOffsets.versions());

        let commit = with_a_partition!(
            offset_commit_request::OffsetCommitRequest,
            topics,
            partitions
        );
        assert_fails(&commit, ApiKey::OffsetCommit.versions());
        let commit = with_a_partition!(TxnOffsetCommitRequest, topics, partitions);
        assert_fails(&commit, ApiKey::TxnOffsetCommit.versions());
        let add = with_a_partition!(AddPartitionsToTxnRequest, v3_and_below_topics, partitions);
        assert_fails(&add, 0..ADD_PARTITIONS_OF_BROKERS_SINCE);
    }

    #[test]
    fn bytes_that_are_no_request_have_no_reply() {
        let garbage = Bytes::from_static(&[0xff]);
        assert_eq!(failure(&header(ApiKey::EndTxn, 3), garbage, ERROR), None);
    }
}
