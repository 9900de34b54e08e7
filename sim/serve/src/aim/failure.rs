//! Builds the reply to a request that fails as a whole. The error code stands where a broker would
//! put it: at the top, or with each partition, group or topic of the request.

use bytes::Bytes;
use milena_types::ErrorCode;
use milena_wire::frame::{self, RequestHeader};
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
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

    // These responses have the same topics and partitions as their requests, but no common type.
    macro_rules! at_each_partition {
        ($request:ty $(, $topic_id:ident)?) => {
            failing.reply(|request: $request, error_code, _| {
                let mut response = <$request as Request>::Response::default();
                for asked in request.topics {
                    let topic = push_default(&mut response.topics);
                    topic.name = asked.name;
                    $(topic.$topic_id = asked.$topic_id;)?
                    for asked in asked.partitions {
                        let partition = push_default(&mut topic.partitions);
                        partition.partition_index = asked.partition_index;
                        partition.error_code = error_code;
                    }
                }
                response
            })
        };
    }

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
        ApiKey::ListOffsets => at_each_partition!(ListOffsetsRequest),
        ApiKey::OffsetCommit => at_each_partition!(OffsetCommitRequest, topic_id),
        ApiKey::OffsetFetch => failing.reply(offset_fetch),
        ApiKey::FindCoordinator => failing.reply(find_coordinator),
        ApiKey::CreateTopics => failing.reply(create_topics),
        ApiKey::AddPartitionsToTxn => failing.reply(add_partitions_to_txn),
        ApiKey::TxnOffsetCommit => at_each_partition!(TxnOffsetCommitRequest, topic_id),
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

fn push_default<T: Default>(list: &mut Vec<T>) -> &mut T {
    list.push(T::default());
    list.last_mut().expect("just added")
}

pub(super) fn produce(
    request: produce_request::ProduceRequest,
    error_code: i16,
    _: i16,
) -> produce_response::ProduceResponse {
    use produce_response::*;

    let mut response = ProduceResponse::default();
    for asked in request.topic_data {
        let topic = push_default(&mut response.responses);
        topic.name = asked.name;
        topic.topic_id = asked.topic_id;
        for asked in asked.partition_data {
            let partition = push_default(&mut topic.partition_responses);
            partition.index = asked.index;
            partition.error_code = error_code;
            partition.base_offset = -1;
        }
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

    for asked in request.topics {
        let topic = push_default(&mut response.responses);
        topic.topic = asked.topic;
        topic.topic_id = asked.topic_id;
        for asked in asked.partitions {
            let partition = push_default(&mut topic.partitions);
            partition.partition_index = asked.partition;
            partition.error_code = error_code;
            partition.high_watermark = -1;
            partition.records = Some(Records::new());
        }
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
        for asked in request.topics.unwrap_or_default() {
            let topic = push_default(&mut response.topics);
            topic.name = asked.name;
            for index in asked.partition_indexes {
                let partition = push_default(&mut topic.partitions);
                partition.partition_index = index;
                partition.committed_offset = -1;
                partition.error_code = error_code;
            }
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

    for asked in request.v3_and_below_topics {
        let topic = push_default(&mut response.results_by_topic_v3_and_below);
        topic.name = asked.name;
        for index in asked.partitions {
            let partition = push_default(&mut topic.results_by_partition);
            partition.partition_index = index;
            partition.partition_error_code = error_code;
        }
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

        let produce =
            with_a_partition!(produce_request::ProduceRequest, topic_data, partition_data);
        assert_fails(&produce, ApiKey::Produce.versions());
        let fetch = with_a_partition!(fetch_request::FetchRequest, topics, partitions);
        assert_fails(&fetch, ApiKey::Fetch.versions());
        let list = with_a_partition!(ListOffsetsRequest, topics, partitions);
        assert_fails(&list, ApiKey::ListOffsets.versions());

        let commit = with_a_partition!(OffsetCommitRequest, topics, partitions);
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
