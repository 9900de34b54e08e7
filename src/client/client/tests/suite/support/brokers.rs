//! Two brokers in the same process. They lose replies and answer with errors when a test asks for it.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use milena_client::{Client, ClientConfig};
use milena_rpc::{Call, Limits, Reply, Request, Service, Ticket, serve};
use milena_runtime::{BoxFuture, Runtime, Signal};
use milena_types::{ErrorCode, TopicId};
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::heartbeat_response::HeartbeatResponse;
use milena_wire::messages::init_producer_id_response::InitProducerIdResponse;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::share_group_heartbeat_response::ShareGroupHeartbeatResponse;
use milena_wire::messages::sync_group_request::SyncGroupRequest;
use milena_wire::{ApiKey, Message};
use milena_world::SteppedWorld;

use super::groups::Group;
use super::logs::Log;
use super::membership::Later;

/// The APIs of the brokers, with the newest version of those that are old.
const APIS: [(ApiKey, i16); 21] = [
    (ApiKey::ApiVersions, 3),
    (ApiKey::Metadata, 9),
    (ApiKey::FindCoordinator, 3),
    (ApiKey::ListGroups, 3),
    (ApiKey::DescribeGroups, 5),
    (ApiKey::ConsumerGroupDescribe, -1),
    (ApiKey::DeleteGroups, 2),
    (ApiKey::LeaveGroup, 4),
    (ApiKey::OffsetFetch, 7),
    (ApiKey::OffsetCommit, 8),
    (ApiKey::OffsetDelete, 0),
    (ApiKey::ListOffsets, 6),
    (ApiKey::Fetch, 11),
    (ApiKey::Produce, 8),
    (ApiKey::InitProducerId, 3),
    (ApiKey::CreateTopics, 5),
    (ApiKey::OffsetForLeaderEpoch, 3),
    (ApiKey::JoinGroup, 7),
    (ApiKey::SyncGroup, 5),
    (ApiKey::Heartbeat, 4),
    (ApiKey::ShareGroupHeartbeat, -1),
];

/// What happens to a request.
#[derive(Clone, Copy)]
pub enum Fault {
    /// It is processed, but the connection breaks before the reply.
    LoseReply,
    /// It is not processed, and everything in the reply has this error.
    Answer(ErrorCode),
}

/// The state of both brokers.
#[derive(Default)]
pub struct State {
    pub topics: BTreeMap<String, (TopicId, Vec<Log>)>,
    pub groups: BTreeMap<String, Group>,
    /// The next request of the API has the fault.
    pub faults: VecDeque<(ApiKey, Fault)>,
    /// The node of each request.
    pub asked: BTreeMap<ApiKey, Vec<i32>>,
    /// Whether they have the versions of an old Apache Kafka.
    pub are_old: bool,
    /// Lowers the newest version of some APIs, if the brokers are not old.
    pub newest: BTreeMap<ApiKey, i16>,
    /// The member epoch in each heartbeat of a share consumer.
    pub share_epochs: Vec<i32>,
    /// The node that answers Metadata with `REBOOTSTRAP_REQUIRED`.
    pub retired: Option<i32>,
    /// Whether the next commit stays on its way, unanswered, until `Brokers::deliver_late_commit`.
    pub delays_commit: bool,
    late_commit: Option<OffsetCommitRequest>,
    /// The member whose next JoinGroup is lost. Its connection ends a minute later.
    pub loses_join_of: Option<String>,
    pub(super) created: u64,
}

#[derive(Clone)]
pub struct Brokers {
    pub world: SteppedWorld,
    state: Arc<Mutex<State>>,
    appended: Arc<Signal>,
}

impl Brokers {
    pub fn start() -> Brokers {
        let brokers = Brokers {
            world: SteppedWorld::new(),
            state: Arc::default(),
            appended: Arc::default(),
        };

        for id in [1, 2] {
            let runtime = brokers.world.runtime();
            let listening = runtime.network.listen("node", 9000 + id as u16);
            let listener = brokers.world.run(listening).unwrap();
            let node = Arc::new(Node {
                id,
                brokers: brokers.clone(),
                runtime: runtime.clone(),
            });
            serve(&runtime, "PLAINTEXT", listener, node, Limits::default());
        }

        let runtime = brokers.world.runtime();
        let own = brokers.clone();
        brokers.world.start(async move {
            loop {
                runtime.sleep(Duration::from_millis(500)).await;
                for group in own.state().groups.values_mut() {
                    group.membership.expire(runtime.clock.now());
                }
            }
        });
        brokers
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn client(&self) -> Client {
        let bootstrap = vec!["node:9001".parse().unwrap(), "node:9002".parse().unwrap()];
        let config = ClientConfig {
            allow_auto_create_topics: false,
            ..ClientConfig::default()
        };
        Client::new(&self.world.runtime(), bootstrap, config)
    }

    /// The coordinator gets the commit that was delayed.
    pub fn deliver_late_commit(&self) {
        let mut state = self.state();
        let request = state.late_commit.take().expect("a commit was delayed");
        let node = state.group(&request.group_id).coordinator;
        state.commit(node, &request, None, self.world.runtime().clock.now());
    }

    /// Appends the numbers `values` to a partition, in one batch.
    pub fn append(&self, topic: &str, partition: i32, values: RangeInclusive<u32>) {
        self.state().log(topic, partition).append_numbers(values);
        self.appended.raise();
    }
}

#[derive(Clone)]
struct Node {
    id: i32,
    brokers: Brokers,
    runtime: Runtime,
}

impl Service for Node {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        let (_, old) = APIS.into_iter().find(|(api, _)| *api == key)?;
        let (oldest, newest) = key.versions().into_inner();
        let state = self.brokers.state();
        let newest = if state.are_old {
            old
        } else {
            state.newest.get(&key).copied().unwrap_or(newest)
        };
        (oldest <= newest).then_some(oldest..=newest)
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        let fault = {
            let mut state = self.brokers.state();
            state.asked.entry(request.key).or_default().push(self.id);
            state.faults.pop_front_if(|(key, _)| *key == request.key)
        };

        let call = match fault {
            None => self.answer(&request, None),
            Some((_, Fault::Answer(code))) => self.answer(&request, Some(code)),
            Some((_, Fault::LoseReply)) => {
                drop(self.answer(&request, None));
                Call::ready(close("the reply is lost"))
            }
        };

        if request.key == ApiKey::Produce {
            self.brokers.appended.raise();
        }
        Box::pin(std::future::ready(call))
    }
}

impl Node {
    fn answer(&self, request: &Request, fault: Option<ErrorCode>) -> Call {
        let id = self.id;
        let now = self.runtime.clock.now();
        let state = || self.brokers.state();

        match request.key {
            ApiKey::ApiVersions => Call::ready(Reply::of(request, &self.versions())),
            ApiKey::Metadata => reply(request, |asked| {
                let mut response = state().metadata(asked);
                response.error_code = fault.map_or(0, ErrorCode::code);
                if state().retired == Some(id) {
                    response.error_code = ErrorCode::RebootstrapRequired.code();
                }
                response
            }),
            ApiKey::InitProducerId => {
                let response = InitProducerIdResponse {
                    producer_id: state().asked[&request.key].len() as i64,
                    error_code: fault.map_or(0, ErrorCode::code),
                    ..Default::default()
                };
                Call::ready(Reply::of(request, &response))
            }
            ApiKey::Produce => {
                let asked: ProduceRequest = request.decode().unwrap();
                let response = state().produce(id, &asked, fault);
                Call::ready(match asked.acks {
                    0 => Reply::Nothing,
                    _ => Reply::of(request, &response),
                })
            }
            ApiKey::Fetch => self.fetch_later(request.ticket(), request.decode().unwrap()),
            ApiKey::CreateTopics => reply(request, |asked| state().create_topics(asked)),
            ApiKey::ListOffsets => reply(request, |asked| state().list_offsets(id, asked, fault)),
            ApiKey::OffsetForLeaderEpoch => reply(request, |asked| state().epochs(asked)),
            ApiKey::FindCoordinator => reply(request, |asked| state().find(asked)),
            ApiKey::DescribeGroups => reply(request, |asked| state().describe(id, asked)),
            ApiKey::ConsumerGroupDescribe => {
                reply(request, |asked| state().describe_consumers(id, asked))
            }
            ApiKey::DeleteGroups => reply(request, |asked| state().delete(id, asked, fault)),
            ApiKey::LeaveGroup => reply(request, |asked| state().leave(id, asked)),
            ApiKey::OffsetFetch => reply(request, |asked| state().committed(id, asked)),
            ApiKey::OffsetDelete => reply(request, |asked| state().delete_offsets(id, asked)),
            ApiKey::ListGroups => Call::ready(Reply::of(request, &state().list_groups(id))),
            ApiKey::OffsetCommit if std::mem::take(&mut state().delays_commit) => {
                state().late_commit = Some(request.decode().unwrap());
                Call::ready(close("the commit is delayed"))
            }
            ApiKey::OffsetCommit => reply(request, |asked| state().commit(id, asked, fault, now)),
            ApiKey::JoinGroup => self.join_or_lose(request.ticket(), request.decode().unwrap()),
            ApiKey::SyncGroup => {
                let asked: SyncGroupRequest = request.decode().unwrap();
                match state().coordinated(id, &asked.group_id, fault) {
                    Ok(group) => later(request.ticket(), group.membership.sync(asked, now)),
                    Err(_) => Call::ready(close("not the coordinator")),
                }
            }
            ApiKey::Heartbeat => reply(request, |asked: &HeartbeatRequest| {
                let error_code = match state().coordinated(id, &asked.group_id, fault) {
                    Ok(group) => group.membership.beat(asked, now).code(),
                    Err(code) => code,
                };
                HeartbeatResponse {
                    error_code,
                    ..Default::default()
                }
            }),
            ApiKey::ShareGroupHeartbeat => reply(request, |asked: &ShareGroupHeartbeatRequest| {
                state().share_epochs.push(asked.member_epoch);
                ShareGroupHeartbeatResponse {
                    error_code: fault.map_or(0, ErrorCode::code),
                    member_epoch: 1,
                    heartbeat_interval_ms: 1000,
                    ..Default::default()
                }
            }),
            other => panic!("{other} is not served"),
        }
    }

    fn versions(&self) -> ApiVersionsResponse {
        let api = |(key, _): (ApiKey, i16)| {
            let (min_version, max_version) = self.supports(key)?.into_inner();
            Some(ApiVersion {
                api_key: key.code(),
                min_version,
                max_version,
                ..Default::default()
            })
        };

        ApiVersionsResponse {
            api_keys: APIS.into_iter().filter_map(api).collect(),
            ..Default::default()
        }
    }

    /// Waits for records up to the client's limit.
    fn fetch_later(&self, ticket: Ticket, request: FetchRequest) -> Call {
        let node = self.clone();
        Call::barrier(Box::pin(async move {
            let fetch = || node.brokers.state().fetch(node.id, &request);
            let news = node.brokers.appended.until(|| fetch().is_some());
            let max = Duration::from_millis(request.max_wait_ms as u64);
            let _ = node.runtime.timeout(max, news).await;
            Reply::of(ticket, &fetch().unwrap_or_default())
        }))
    }

    fn join_or_lose(&self, ticket: Ticket, request: JoinGroupRequest) -> Call {
        let mut state = self.brokers.state();
        if state.group(&request.group_id).coordinator != self.id {
            return Call::ready(close("not the coordinator"));
        }

        let lost = state.loses_join_of.take_if(|id| **id == *request.member_id);
        if lost.is_none() {
            let membership = &mut state.group(&request.group_id).membership;
            return later(ticket, membership.join(request, self.runtime.clock.now()));
        }

        let runtime = self.runtime.clone();
        Call::barrier(Box::pin(async move {
            runtime.sleep(Duration::from_secs(60)).await;
            close("the request was lost")
        }))
    }
}

fn reply<Q: milena_wire::Request, A: Message>(
    request: &Request,
    answer: impl FnOnce(&Q) -> A,
) -> Call {
    Call::ready(Reply::of(request, &answer(&request.decode().unwrap())))
}

fn close(reason: &str) -> Reply {
    Reply::Close {
        reason: reason.to_owned(),
    }
}

/// The reply to a member, once the coordinator has it.
fn later<T: Message + Send + 'static>(ticket: Ticket, reply: Later<T>) -> Call {
    Call::barrier(Box::pin(async move {
        match reply.await {
            Ok(reply) => Reply::of(ticket, &reply),
            Err(_) => close("the member was removed"),
        }
    }))
}
