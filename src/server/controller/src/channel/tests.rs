//! A channel to controllers that hang, support no API, or lose the leadership
//! between a reply and the next request.

use std::future::pending;
use std::ops::RangeInclusive;

use milena_metalog::Stopped;
use milena_rpc::{Call, Limits, Server, Service};
use milena_runtime::BoxFuture;
use milena_security::{Identity, Principal};
use milena_types::{LeaderEpoch, NodeId};
use milena_wire::messages::alter_partition_request::AlterPartitionRequest;
use milena_wire::messages::alter_partition_response::AlterPartitionResponse;
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use milena_wire::messages::broker_registration_response::BrokerRegistrationResponse;
use milena_wire::messages::create_partitions_request::CreatePartitionsRequest;
use milena_wire::messages::create_partitions_response::CreatePartitionsResponse;
use milena_wire::messages::describe_quorum_response::{
    DescribeQuorumResponse, PartitionData, TopicData,
};
use milena_wire::messages::envelope_request::EnvelopeRequest;
use milena_wire::messages::envelope_response::EnvelopeResponse;
use milena_wire::{ApiKey, frame};
use milena_world::SteppedWorld;

use super::*;
use crate::Answer;
use crate::principal_data::decode_identity;

const CONTROLLER: NodeId = NodeId(7);
const PORT: u16 = 9093;
const LIFE: Duration = Duration::from_secs(2);
const PATIENCE: Duration = Duration::from_secs(5);

/// The leader never changes.
struct Leader(Option<NodeId>, bool);

impl LeaderInfo for Leader {
    fn leadership(&self) -> Leadership {
        Leadership {
            epoch: LeaderEpoch(3),
            leader: self.0,
            is_self: self.1,
        }
    }

    fn until_leadership_changes(&self, _: Leadership) -> BoxFuture<'_, Result<(), Stopped>> {
        Box::pin(pending())
    }

    fn leader_endpoints(&self) -> Vec<Endpoint> {
        vec![Endpoint {
            name: "CONTROLLER".to_owned(),
            host: "there".to_owned(),
            port: PORT,
        }]
    }

    fn other_voters(&self) -> Vec<(NodeId, Vec<Endpoint>)> {
        Vec::new()
    }

    fn committed(&self) -> BoxFuture<'_, Option<Offset>> {
        Box::pin(async { None })
    }
}

/// The behaviour of the controller.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Behaviour {
    /// The first connection hangs after ApiVersions.
    FirstHangs,
    /// It supports only ApiVersions.
    SupportsNothing,
    /// It is not the leader at the first DescribeQuorum.
    LosesLeadership,
}

struct FaultyController {
    behaviour: Behaviour,
    describe_requests: Shared<u64>,
}

impl Service for FaultyController {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        let is_supported = match key {
            ApiKey::ApiVersions => true,
            ApiKey::BrokerHeartbeat
            | ApiKey::BrokerRegistration
            | ApiKey::AlterPartition
            | ApiKey::Envelope
            | ApiKey::DescribeQuorum
            | ApiKey::CreatePartitions => self.behaviour != Behaviour::SupportsNothing,
            _ => false,
        };
        is_supported.then(|| key.versions())
    }

    fn call<'a>(&'a self, request: Received) -> BoxFuture<'a, Call> {
        if request.key == ApiKey::ApiVersions {
            let served = ApiKey::ALL
                .iter()
                .filter_map(|key| Some((key, self.supports(*key)?)));
            let version = |(key, versions): (&ApiKey, RangeInclusive<i16>)| ApiVersion {
                api_key: key.code(),
                min_version: *versions.start(),
                max_version: *versions.end(),
                ..Default::default()
            };
            let versions = ApiVersionsResponse {
                api_keys: served.map(version).collect(),
                ..Default::default()
            };
            return Box::pin(std::future::ready(Call::ready(Sent::of(
                &request, &versions,
            ))));
        }

        if self.behaviour == Behaviour::FirstHangs && request.connection.id == 1 {
            return Box::pin(std::future::ready(Call::barrier(Box::pin(pending()))));
        }

        Box::pin(std::future::ready(Call::ready(self.answer(&request))))
    }
}

impl FaultyController {
    fn answer(&self, request: &Received) -> Sent {
        match request.key {
            ApiKey::BrokerHeartbeat => Sent::of(request, &BrokerHeartbeatResponse::default()),
            ApiKey::BrokerRegistration => Sent::of(request, &BrokerRegistrationResponse::default()),
            ApiKey::AlterPartition => Sent::of(request, &AlterPartitionResponse::default()),
            ApiKey::Envelope => {
                let envelope: EnvelopeRequest = request.decode().expect("the channel encoded it");
                let mut data = envelope.request_data;
                let header =
                    frame::decode_request_header(&mut data).expect("the channel encoded it");

                assert_eq!(
                    envelope
                        .request_principal
                        .as_ref()
                        .and_then(decode_identity),
                    Some(ann())
                );

                assert_eq!(envelope.client_host_address[..], [10, 0, 0, 1]);
                assert_eq!(
                    (header.client_id.as_deref(), header.api_version),
                    (Some("app"), 2)
                );

                let inner = Received {
                    key: ApiKey::CreatePartitions,
                    version: header.api_version,
                    correlation_id: header.correlation_id,
                    ..request.clone()
                };
                let Sent::Send(response) = Sent::of(&inner, &CreatePartitionsResponse::default())
                else {
                    panic!("the response is sent");
                };

                let mut whole = bytes::BytesMut::new();
                for piece in response.pieces {
                    let milena_rpc::ResponsePiece::Bytes(bytes) = piece else {
                        panic!("it is a file")
                    };
                    whole.extend_from_slice(&bytes);
                }

                let response_data = Some(whole.freeze().slice(4..));
                Sent::of(
                    request,
                    &EnvelopeResponse {
                        response_data,
                        ..Default::default()
                    },
                )
            }
            ApiKey::DescribeQuorum => {
                let count = self.describe_requests.with_now(|count| {
                    *count += 1;
                    *count
                });
                let (error_code, high_watermark) = match count {
                    1 => (ErrorCode::NotLeaderOrFollower.code(), -1),
                    _ => (0, 42),
                };
                let partition = PartitionData {
                    error_code,
                    high_watermark,
                    ..Default::default()
                };
                let topic = TopicData {
                    partitions: vec![partition],
                    ..Default::default()
                };

                Sent::of(
                    request,
                    &DescribeQuorumResponse {
                        topics: vec![topic],
                        ..Default::default()
                    },
                )
            }
            other => panic!("{other:?}"),
        }
    }
}

/// Sends a request over a channel to a controller with this behaviour. Returns the result and the
/// time it took.
fn send(behaviour: Behaviour, request: Request) -> (Result<CommittedReply, Unreachable>, Duration) {
    let world = SteppedWorld::new();
    let here = world.runtime();
    let controller = world.world().node("there");
    controller.boot_idle();
    let there = controller.runtime().expect("it is up");

    world.run(async {
        let listener = there
            .network
            .listen("there", PORT)
            .await
            .expect("the port is free");
        let service = Arc::new(FaultyController {
            behaviour,
            describe_requests: there.shared(0),
        });
        let _server: Server =
            milena_rpc::serve(&there, "CONTROLLER", listener, service, Limits::default());
        let channel = Channel::with(
            &here,
            config(),
            Arc::new(Leader(Some(CONTROLLER), false)),
            None,
        );
        let start = here.now().monotonic;
        let client = Requester {
            identity: ann(),
            address: [10, 0, 0, 1].into(),
            client_id: "app".to_owned(),
            version: 2,
        };
        let client = is_forwarded(request.key()).then_some(client);
        let result = channel.send(request, client, PATIENCE).await;
        (result, here.now().monotonic.since(start))
    })
}

fn config() -> ChannelConfig {
    ChannelConfig {
        listener: "CONTROLLER".to_owned(),
        client_id: "node-1".to_owned(),
        connect_timeout: Duration::from_secs(10),
        request_timeout: Duration::from_secs(4),
        registration_timeout: LIFE,
        security: ClientSecurity::default(),
    }
}

fn ann() -> Identity {
    Identity::of(Principal::user("ann"))
}

fn heartbeat() -> Request {
    Request::Heartbeat(BrokerHeartbeatRequest::default())
}

#[test]
fn a_registration_soon_replaces_a_dead_connection() {
    let registration = Request::RegisterBroker(Default::default());
    let (answered, took) = send(Behaviour::FirstHangs, registration);
    assert!(
        matches!(
            answered,
            Ok(CommittedReply {
                reply: Reply::RegisterBroker(_),
                ..
            })
        ),
        "{answered:?}"
    );

    assert!(took < LIFE + Duration::from_secs(1), "{took:?}");
}

#[test]
fn a_leader_learns_that_its_isr_change_was_not_answered() {
    let request = Request::AlterPartition(AlterPartitionRequest::default());
    let (answered, _) = send(Behaviour::FirstHangs, request);
    assert_eq!(answered, Err(Unreachable::Late));
}

#[test]
fn a_permanent_error_is_not_retried() {
    let (answered, took) = send(Behaviour::SupportsNothing, heartbeat());
    assert_eq!(answered, Err(Unreachable::Final));
    assert!(took < Duration::from_millis(40), "{took:?}");
}

#[test]
fn the_high_watermark_is_requested_until_a_leader_knows_it() {
    let (answered, took) = send(
        Behaviour::LosesLeadership,
        Request::CreatePartitions(CreatePartitionsRequest::default()),
    );
    let answered = answered.expect("the request succeeds");
    assert_eq!((answered.visible_at, took < PATIENCE), (Offset(42), true));
}

/// A controller whose disk hangs.
struct Hung;

impl LocalController for Hung {
    fn decide(&self, _: Request, _: Option<Requester>) -> BoxFuture<'_, Answer> {
        Box::pin(pending())
    }

    fn outcome(&self, _: Received) -> BoxFuture<'_, Outcome> {
        Box::pin(pending())
    }
}

#[test]
fn the_local_controller_has_the_same_deadline() {
    let world = SteppedWorld::new();
    let runtime = world.runtime();
    let channel = Channel::with(
        &runtime,
        config(),
        Arc::new(Leader(Some(NodeId(1)), true)),
        Some(Arc::new(Hung)),
    );
    let answered =
        world.run(runtime.timeout(2 * PATIENCE, channel.send(heartbeat(), None, PATIENCE)));
    assert_eq!(
        answered.expect("the channel gives up"),
        Err(Unreachable::Late)
    );
}
