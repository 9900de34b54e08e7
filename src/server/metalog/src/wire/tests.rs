//! Round trips of all messages in all versions, and rejected requests and responses.

use bytes::Bytes;
use milena_quorum::{
    BeginQuorumEpochRequest, Body, Change, ChangeVotersRequest, EndQuorumEpochRequest,
    FetchOutcome, FetchRequest, FetchSnapshotRequest, LogEnd, Request, SnapshotId, VoteRequest,
    Voter,
};
use milena_types::{HighWatermark, Offset};
use milena_wire::Message;
use proptest::prelude::*;

use super::*;
use crate::peers::Reply;

const HERE: Context = Context {
    cluster_id: "AAAAAAAAAAAAAAAAAAAABQ",
    listener: "CONTROLLER",
};
const ELSEWHERE: Context = Context {
    cluster_id: "AAAAAAAAAAAAAAAAAAAABg",
    ..HERE
};

/// Encodes and decodes a message.
fn sent<M: Message>(message: &M, version: i16) -> M {
    let bytes = milena_wire::encode(message, version).expect("the version has all used fields");
    milena_wire::decode(bytes, version).expect("encoded bytes can be decoded")
}

fn replica(id: i32) -> ReplicaKey {
    ReplicaKey {
        id: NodeId(id),
        directory: Uuid::from_entropy(id as u64 + 1, 7),
    }
}

/// The key in versions without directory ids.
fn without_directory(key: ReplicaKey) -> ReplicaKey {
    ReplicaKey {
        directory: Uuid::ZERO,
        ..key
    }
}

fn endpoint(host: &str, port: u16) -> Endpoint {
    Endpoint {
        name: "CONTROLLER".to_owned(),
        host: host.to_owned(),
        port,
    }
}

fn log() -> impl Strategy<Value = LogEnd> {
    (0i64..1 << 40, 0i32..1000).prop_map(|(end, epoch)| LogEnd {
        end: Offset(end),
        epoch: LeaderEpoch(epoch),
    })
}

fn answer(body: Body) -> impl Strategy<Value = Response> {
    let error = prop::sample::select(vec![
        ErrorCode::None,
        ErrorCode::FencedLeaderEpoch,
        ErrorCode::UnknownLeaderEpoch,
        ErrorCode::NotLeaderOrFollower,
    ]);

    (error, 0i32..1000, prop::option::of(1i32..9), any::<u16>()).prop_map(
        move |(error, epoch, leader, port)| Response {
            error,
            epoch: LeaderEpoch(epoch),
            leader: leader.map(NodeId),
            endpoints: leader
                .map(|_| endpoint("kafka.example", port))
                .into_iter()
                .collect(),
            body: body.clone(),
        },
    )
}

proptest! {
    #[test]
    fn vote_round_trip(
        (id, epoch, log, pre_vote) in (0i32..9, 0i32..1000, log(), any::<bool>()),
        voter in prop::option::of(0i32..9),
        response in prop::bool::ANY.prop_flat_map(|granted| answer(Body::Vote { granted })),
    ) {
        let wanted = VoteRequest {
            voter: voter.map(replica),
            candidate: replica(id),
            epoch: LeaderEpoch(epoch),
            log,
            pre_vote,
        };
        for version in 0..=2 {
            let mut wanted = wanted.clone();
            wanted.pre_vote &= version >= vote::PRE_VOTE_SINCE;
            let request = sent(&vote::request_to_wire(HERE, version, &wanted), version);
            if version < 1 {
                wanted.voter = None; wanted.candidate = without_directory(wanted.candidate);
            }
            prop_assert_eq!(vote::request_from_wire(HERE, &request), Ok(Request::Vote(wanted)));
            prop_assert_eq!(vote::request_from_wire(ELSEWHERE, &request), Err(ErrorCode::InconsistentClusterId));
            let received = vote::response_from_wire(HERE, &sent(&vote::response_to_wire(HERE, version, &response), version)).unwrap();
            let granted = response.body == Body::Vote { granted: true } && !response.error.is_error();
            let mut expected = Response { body: Body::Vote { granted }, ..response.clone() };
            if version < 1 {
                expected.endpoints.clear();
            }
            prop_assert_eq!(received, expected);
        }
    }

    #[test]
    fn begin_and_end_epoch_round_trip(
        (leader, voter, epoch) in (0i32..9, 0i32..9, 0i32..1000),
        preferred in prop::collection::vec(0i32..9, 0..4),
        response in answer(Body::BeginQuorumEpoch),
    ) {
        let endpoints = vec![endpoint("a.example", 9093), Endpoint { name: "OTHER".to_owned(), ..endpoint("b", 1) }];
        for version in 0..=1 {
            let mut begin = BeginQuorumEpochRequest {
                voter: Some(replica(voter)),
                epoch: LeaderEpoch(epoch),
                leader: NodeId(leader),
                endpoints: endpoints.clone(),
            };
            let mut end = EndQuorumEpochRequest {
                epoch: LeaderEpoch(epoch),
                leader: NodeId(leader),
                preferred: preferred.iter().copied().map(replica).collect(),
                endpoints: endpoints.clone(),
            };
            let begin_request = sent(&begin_epoch::request_to_wire(HERE, version, &begin), version);
            let end_request = sent(&end_epoch::request_to_wire(HERE, version, &end), version);
            if version < 1 {
                begin.voter = None; begin.endpoints = Vec::new();
                end.endpoints.clear();
                end.preferred = end.preferred.into_iter().map(without_directory).collect();
            }
            prop_assert_eq!(begin_epoch::request_from_wire(HERE, &begin_request), Ok(Request::BeginQuorumEpoch(begin)));
            prop_assert_eq!(end_epoch::request_from_wire(HERE, &end_request), Ok(Request::EndQuorumEpoch(end)));
            prop_assert!(begin_epoch::request_from_wire(ELSEWHERE, &begin_request).is_err());
            prop_assert!(end_epoch::request_from_wire(ELSEWHERE, &end_request).is_err());
            let mut expected = response.clone();
            if version < 1 {
                expected.endpoints.clear();
            }
            let received = sent(&begin_epoch::response_to_wire(HERE, version, &response), version);
            prop_assert_eq!(begin_epoch::response_from_wire(HERE, &received), Ok(expected.clone()));
            let ended = Response { body: Body::EndQuorumEpoch, ..response.clone() };
            let received = sent(&end_epoch::response_to_wire(HERE, version, &ended), version);
            prop_assert_eq!(
                end_epoch::response_from_wire(HERE, &received),
                Ok(Response { body: Body::EndQuorumEpoch, ..expected })
            );
        }
    }

    #[test]
    fn fetch_round_trip(
        (id, epoch, log, may_wait) in (-1i32..9, 0i32..1000, log(), any::<bool>()),
        known in prop::option::of(-1i64..1 << 40),
        outcome in prop_oneof![
            Just(FetchOutcome::Nothing),
            Just(FetchOutcome::Records { base: Offset(0), end: Offset(0) }),
            log().prop_map(FetchOutcome::Diverging),
            log().prop_map(|LogEnd { end, epoch }| FetchOutcome::Snapshot(SnapshotId { end, epoch })),
        ],
        received in prop::option::of(0i64..1 << 40),
        response in answer(Body::ChangeVoters),
    ) {
        let limits = fetch::FetchLimits { max_wait_ms: 500, max_bytes: 8 << 20 };
        for version in 12..=18 {
            let mut wanted = FetchRequest {
                replica: ReplicaKey { id: NodeId(id), ..replica(id.max(0)) },
                epoch: LeaderEpoch(epoch),
                log,
                high_watermark: known.map(Offset),
                may_wait,
            };
            let request = sent(&fetch::request_to_wire(HERE, version, &wanted, limits), version);
            if version < 17 {
                wanted.replica.directory = Uuid::ZERO;
            }
            if version < 18 {
                wanted.high_watermark = None;
            }
            prop_assert_eq!(fetch::request_from_wire(HERE, version, &request), Ok(Request::Fetch(wanted)));
            prop_assert_eq!(fetch::request_from_wire(ELSEWHERE, version, &request), Err(ErrorCode::InconsistentClusterId));

            let is_error = response.error.is_error();
            let body = Body::Fetch { high_watermark: received.map(|received| HighWatermark(Offset(received))), outcome };
            let records = match outcome {
                FetchOutcome::Records { .. } if !is_error => Bytes::from_static(b"batches"),
                _ => Bytes::new(),
            };
            let reply = Reply { response: Response { body, ..response.clone() }, records };
            let received = sent(&fetch::response_to_wire(HERE, version, reply.clone(), Offset(3)), version);
            // Kafka's replicas ignore an answer about another topic.
            prop_assert_eq!(&received.responses[0].topic, &request.topics[0].topic);
            prop_assert_eq!(received.responses[0].topic_id, request.topics[0].topic_id);
            let mut expected = reply;
            if is_error {
                expected.response.body = Body::Fetch { high_watermark: None, outcome: FetchOutcome::Nothing };
            }
            if version < 16 {
                expected.response.endpoints.clear();
            }
            prop_assert_eq!(fetch::response_from_wire(HERE, received), Ok(expected));
        }
    }

    #[test]
    fn fetch_snapshot_round_trip(
        (id, epoch, log, position) in (0i32..9, 0i32..1000, log(), 0u64..1 << 40),
        (size, bytes) in (0u64..1 << 40, prop::collection::vec(any::<u8>(), 0..40)),
        response in answer(Body::ChangeVoters),
    ) {
        for version in 0..=1 {
            let snapshot = SnapshotId { end: log.end, epoch: log.epoch };
            let mut wanted =
                FetchSnapshotRequest { replica: replica(id), epoch: LeaderEpoch(epoch), id: snapshot, position };
            let request = sent(&fetch_snapshot::request_to_wire(HERE, version, &wanted, 1 << 20), version);
            if version < 1 {
                wanted.replica = without_directory(wanted.replica);
            }
            prop_assert_eq!(fetch_snapshot::request_from_wire(HERE, &request), Ok(Request::FetchSnapshot(wanted)));
            prop_assert!(fetch_snapshot::request_from_wire(ELSEWHERE, &request).is_err());
            if response.error.is_error() {
                continue;
            }
            let body = Body::FetchSnapshot { id: snapshot, size, position, bytes: bytes.len() as u64 };
            let records = Bytes::from(bytes.clone());
            let mut reply = Reply { response: Response { body, ..response.clone() }, records };
            let received = sent(&fetch_snapshot::response_to_wire(HERE, version, reply.clone()), version);
            if version < 1 {
                reply.response.endpoints.clear();
            }
            prop_assert_eq!(fetch_snapshot::response_from_wire(HERE, received), Ok(reply));
        }
    }

    #[test]
    fn voter_change_round_trip(
        (id, epoch, versions, waits) in (0i32..9, 0i32..1000, (0i16..2, 1i16..3), any::<bool>()),
        response in answer(Body::ChangeVoters),
    ) {
        let voter =
            Voter { key: replica(id), endpoints: vec![endpoint("c.example", 9)], kraft_versions: versions };
        let wanted = |change, epoch, ack_when_committed| ChangeVotersRequest { change, epoch, ack_when_committed };
        let add = wanted(Change::Add(voter.clone()), None, waits);
        let voters::WireRequest::Add(request) = voters::request_to_wire(HERE, &add, 1000) else { panic!("it adds") };
        for version in 0..=1 {
            let mut add = add.clone();
            // version 0 always waits for the commit
            if version < 1 && !waits {
                continue;
            }
            add.ack_when_committed = waits;
            let request = sent(&request, version);
            prop_assert_eq!(voters::add_from_wire(HERE, &request, versions), Ok(Request::ChangeVoters(add)));
            prop_assert!(voters::add_from_wire(ELSEWHERE, &request, versions).is_err());
        }
        let remove = wanted(Change::Remove(replica(id)), None, true);
        let voters::WireRequest::Remove(request) = voters::request_to_wire(HERE, &remove, 1000) else { panic!("it removes") };
        let request = sent(&request, 0);
        prop_assert_eq!(voters::remove_from_wire(HERE, &request), Ok(Request::ChangeVoters(remove)));
        prop_assert!(voters::remove_from_wire(ELSEWHERE, &request).is_err());
        let update = wanted(Change::Update(voter), Some(LeaderEpoch(epoch)), false);
        let voters::WireRequest::Update(request) = voters::request_to_wire(HERE, &update, 1000) else { panic!("it updates") };
        let request = sent(&request, 0);
        prop_assert_eq!(voters::update_from_wire(HERE, &request), Ok(Request::ChangeVoters(update)));
        prop_assert!(voters::update_from_wire(ELSEWHERE, &request).is_err());
        let received = sent(&voters::update_response_to_wire(HERE, &response), 0);
        prop_assert_eq!(voters::update_response_from_wire(HERE, &received), response);
    }
}

#[test]
fn other_topics_and_partitions_are_rejected() {
    let vote = VoteRequest {
        voter: None,
        candidate: replica(1),
        epoch: LeaderEpoch(1),
        log: LogEnd {
            end: Offset(0),
            epoch: LeaderEpoch(0),
        },
        pre_vote: false,
    };
    let good = vote::request_to_wire(HERE, 1, &vote);
    assert!(vote::request_from_wire(HERE, &good).is_ok());
    let mut topic = good.clone();
    let mut partition = good.clone();
    let mut twice = good.clone();
    let mut none = good.clone();
    topic.topics[0].topic_name = Str::from("orders");
    partition.topics[0].partitions[0].partition_index = 1;
    twice.topics.push(good.topics[0].clone());
    none.topics[0].partitions.clear();
    for bad in [topic, partition, twice, none] {
        assert_eq!(
            vote::request_from_wire(HERE, &bad),
            Err(ErrorCode::InvalidRequest)
        );
    }
    let mut without_cluster = good;
    without_cluster.cluster_id = None;
    assert!(
        vote::request_from_wire(HERE, &without_cluster).is_ok(),
        "a request without a cluster id is for this cluster"
    );

    let fetch = FetchRequest {
        replica: replica(1),
        epoch: LeaderEpoch(1),
        log: LogEnd {
            end: Offset(0),
            epoch: LeaderEpoch(0),
        },
        high_watermark: None,
        may_wait: true,
    };
    let limits = fetch::FetchLimits {
        max_wait_ms: 500,
        max_bytes: 1,
    };
    let mut other = fetch::request_to_wire(HERE, 17, &fetch, limits);
    other.topics[0].topic_id = Uuid::from_entropy(1, 2);
    assert_eq!(
        fetch::request_from_wire(HERE, 17, &other),
        Err(ErrorCode::UnknownTopicId)
    );
    let mut negative_wait = fetch::request_to_wire(HERE, 17, &fetch, limits);
    negative_wait.max_wait_ms = -1;
    assert_eq!(
        fetch::request_from_wire(HERE, 17, &negative_wait),
        Err(ErrorCode::InvalidRequest)
    );
}

#[test]
fn rejected_and_incomplete_responses_are_errors() {
    let refused = vote::response_from_wire(
        HERE,
        &vote::error_response(ErrorCode::InconsistentClusterId),
    )
    .unwrap_err();
    assert_eq!(
        refused,
        ResponseError::Rejected(ErrorCode::InconsistentClusterId)
    );
    assert!(
        refused
            .to_string()
            .contains("controller.quorum.bootstrap.servers"),
        "{refused}"
    );
    assert!(
        vote::response_from_wire(HERE, &Default::default()).is_err(),
        "a response without a partition is invalid"
    );

    let body = Body::Fetch {
        high_watermark: None,
        outcome: FetchOutcome::Diverging(LogEnd {
            end: Offset(4),
            epoch: LeaderEpoch(2),
        }),
    };

    let error = ErrorCode::None;
    let epoch = LeaderEpoch(3);
    let response = Response {
        error,
        epoch,
        leader: None,
        endpoints: Vec::new(),
        body,
    };

    let mut half = fetch::response_to_wire(
        HERE,
        17,
        Reply {
            response,
            records: Bytes::new(),
        },
        Offset(0),
    );
    half.responses[0].partitions[0].diverging_epoch.end_offset = -1;
    assert!(matches!(
        fetch::response_from_wire(HERE, half),
        Err(ResponseError::Invalid(_))
    ));
}
