//! Random histories: clients in any order, of any behaviour, with failovers. Whatever happens,
//! replaying the log gives the same state, a generation has one assignment, outdated commits change
//! nothing, and a group becomes stable once its members behave.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use milena_types::{ErrorCode, ProducerEpoch, ProducerId, TopicId, TopicName};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use proptest::prelude::*;

use super::{HardState, SETTINGS, World, caller, hard_state, protocols, replay};
use crate::{Record, Reply, Request, Token, Transaction};

/// Longer than any deadline that a misbehaving member can cause.
const CALM: Duration = Duration::from_secs(1200);

#[derive(Clone, Debug)]
enum Step {
    Join {
        client: usize,
        version: i16,
        protocols: usize,
        session: i32,
        rebalance: i32,
    },
    Sync {
        client: usize,
        generation: i32,
    },
    Beat {
        client: usize,
        generation: i32,
    },
    Leave {
        client: usize,
    },
    Commit {
        client: usize,
        generation: i32,
    },
    /// The client forgets everything except its instance id.
    Restart {
        client: usize,
    },
    DeleteGroup,
    DeleteTopic,
    /// An offset in a transaction, or the end of one.
    Transaction {
        producer: i64,
        end: Option<bool>,
    },
    Pass {
        seconds: u64,
    },
    FailOver,
}

fn step() -> impl Strategy<Value = Step> {
    let client = || 0..4usize;

    // mostly the generation that the client knows
    let generation = || prop_oneof![6 => Just(0), 1 => -1..=1];
    prop_oneof![
        6 => (client(), prop::sample::select(vec![0, 3, 4, 9]), 0..3usize, 6..30, 0..40).prop_map(
            |(client, version, protocols, session, rebalance)| Step::Join {
                client, version, protocols, session, rebalance,
            }
        ),
        6 => (client(), generation()).prop_map(|(client, generation)| Step::Sync { client, generation }),
        4 => (client(), generation()).prop_map(|(client, generation)| Step::Beat { client, generation }),
        1 => client().prop_map(|client| Step::Leave { client }),
        3 => (client(), generation()).prop_map(|(client, generation)| Step::Commit { client, generation }),
        1 => client().prop_map(|client| Step::Restart { client }),
        1 => Just(Step::DeleteGroup),
        1 => Just(Step::DeleteTopic),
        2 => (0..2i64, prop::option::of(any::<bool>())).prop_map(
            |(producer, end)| Step::Transaction { producer, end }
        ),
        4 => (0..12u64).prop_map(|seconds| Step::Pass { seconds }),
        1 => Just(Step::FailOver),
    ]
}

/// A client of the group, and what it knows.
#[derive(Clone, Default, Debug)]
struct Client {
    member_id: Str,
    generation: i32,
    /// The members of the generation, if the client leads it.
    led: Vec<Str>,
    needs_sync: bool,
    is_waiting: bool,
    /// What its last SyncGroup request returned.
    assignment: Bytes,
}

struct History {
    world: World,
    clients: Vec<Client>,
    /// The client of each open request, and the generation that it is about.
    requests: BTreeMap<Token, (usize, i32)>,
    /// The assignments of each generation.
    assignments: BTreeMap<i32, Bytes>,
    checked_records: usize,
}

impl History {
    fn new() -> History {
        History {
            world: World::new(SETTINGS),
            clients: vec![Client::default(); 4],
            requests: BTreeMap::new(),
            assignments: BTreeMap::new(),
            checked_records: 0,
        }
    }

    fn send(&mut self, client: usize, generation: i32, request: Request) {
        let token = self.world.send(request);
        self.requests.insert(token, (client, generation));
    }

    fn step(&mut self, step: &Step) {
        match *step {
            Step::Join {
                client,
                version,
                protocols,
                session,
                rebalance,
            } => {
                self.join(client, version, protocols, session, rebalance);
            }
            Step::Sync { client, generation } => self.sync(client, generation),
            Step::Beat { client, generation } => self.beat(client, generation),
            Step::Leave { client } => self.leave(client),
            Step::Commit { client, generation } => self.commit(client, generation),
            Step::Restart { client } => self.clients[client] = Client::default(),
            Step::DeleteGroup => {
                self.world.ask(Request::DeleteGroup(Str::from("g")));
            }
            Step::DeleteTopic => {
                let orders = TopicName::new("orders").unwrap();
                self.world
                    .ask(Request::TopicsDeleted(vec![(orders, TopicId::default())]));
            }
            Step::Transaction { producer, end } => self.transaction(producer, end),
            Step::Pass { seconds } => self.world.pass(Duration::from_secs(seconds)),
            Step::FailOver => {
                self.requests.clear();
                self.clients
                    .iter_mut()
                    .for_each(|client| client.is_waiting = false);
                self.world.fail_over();
            }
        }

        self.read_replies();
        assert_replayed(&self.world);
    }

    /// Clients 0 and 1 are static members.
    fn instance_id(client: usize) -> Option<Str> {
        ["i0", "i1"].get(client).map(|id| Str::from(*id))
    }

    fn join(&mut self, client: usize, version: i16, choice: usize, session: i32, rebalance: i32) {
        let names = [&["range"][..], &["range", "sticky"], &["sticky", "range"]][choice];
        let request = JoinGroupRequest {
            group_id: Str::from("g"),
            session_timeout_ms: session * 1000,
            rebalance_timeout_ms: rebalance * 1000,
            member_id: self.clients[client].member_id.clone(),
            group_instance_id: History::instance_id(client),
            protocol_type: Str::from("consumer"),
            protocols: protocols(names, &["orders"]),
            ..JoinGroupRequest::default()
        };

        self.clients[client].is_waiting = true;
        let entropy = [self.world.next_token, 0];
        self.send(
            client,
            0,
            Request::JoinGroup {
                caller: caller("c", version),
                entropy,
                request,
            },
        );
    }

    fn sync(&mut self, client: usize, difference: i32) {
        let known = &self.clients[client];

        // the token makes each assignment unique
        let token = self.world.next_token;
        let assignments = known
            .led
            .iter()
            .map(|member_id| SyncGroupRequestAssignment {
                member_id: member_id.clone(),
                assignment: Bytes::from(token.to_string()),
                ..SyncGroupRequestAssignment::default()
            });

        let generation_id = known.generation + difference;
        let request = SyncGroupRequest {
            group_id: Str::from("g"),
            generation_id,
            member_id: known.member_id.clone(),
            group_instance_id: History::instance_id(client),
            assignments: assignments.collect(),
            ..SyncGroupRequest::default()
        };

        self.clients[client].is_waiting = true;
        self.send(client, generation_id, Request::SyncGroup(request));
    }

    fn beat(&mut self, client: usize, difference: i32) {
        let known = &self.clients[client];
        let request = HeartbeatRequest {
            group_id: Str::from("g"),
            generation_id: known.generation + difference,
            member_id: known.member_id.clone(),
            group_instance_id: History::instance_id(client),
            ..HeartbeatRequest::default()
        };
        self.send(client, 0, Request::Heartbeat(request));
    }

    fn leave(&mut self, client: usize) {
        let identity = MemberIdentity {
            member_id: self.clients[client].member_id.clone(),
            group_instance_id: History::instance_id(client),
            ..MemberIdentity::default()
        };
        let members = vec![identity];
        let request = LeaveGroupRequest {
            group_id: Str::from("g"),
            members,
            ..LeaveGroupRequest::default()
        };
        self.world.ask(Request::LeaveGroup {
            version: 5,
            request,
        });
    }

    /// Commits, and checks that only members of the current generation can.
    fn commit(&mut self, client: usize, difference: i32) {
        let known = &self.clients[client];
        let generation = known.generation + difference;
        let request = OffsetCommitRequest {
            generation_id_or_member_epoch: generation,
            member_id: known.member_id.clone(),
            group_instance_id: History::instance_id(client),
            ..super::offsets::commit(TopicId::default(), 5, "")
        };
        let group = self
            .world
            .groups
            .groups
            .get(&Str::from("g"))
            .map(|group| &group.classic);

        let may_commit = match group {
            None => generation < 0,
            Some(group) if group.is_empty() => generation < 0,
            Some(group) => {
                group.generation == generation
                    && group.members().contains(&known.member_id)
                    && group.state() != "CompletingRebalance"
            }
        };

        let before = self.world.log.len();
        let error = super::offsets::commit_error(&mut self.world, request);
        assert_eq!(
            (error == 0, self.world.log.len() > before),
            (may_commit, may_commit)
        );
    }

    fn transaction(&mut self, producer: i64, end: Option<bool>) {
        let transaction = Transaction {
            producer_id: ProducerId(producer),
            producer_epoch: ProducerEpoch(0),
        };

        let record = match end {
            Some(is_committed) => Record::End {
                transaction,
                is_committed,
                coordinator_epoch: 0,
            },
            None => Record::Transactional(transaction, super::transactions::offset(Some(1))),
        };
        self.world.append(record);
    }

    /// Lets the clients learn from the replies.
    fn read_replies(&mut self) {
        self.read_records();
        for (token, reply) in std::mem::take(&mut self.world.replies) {
            // requests before a failover were refused by the shell
            let Some((index, generation)) = self.requests.remove(&token) else {
                panic!("{token} was answered twice: {reply:?}")
            };

            let client = &mut self.clients[index];
            let error = match &reply {
                Reply::JoinGroup(response) => response.error_code,
                Reply::SyncGroup(response) => response.error_code,
                Reply::Heartbeat(response) => response.error_code,
                other => panic!("{other:?}"),
            };

            match reply {
                Reply::JoinGroup(response) => {
                    client.is_waiting = false;
                    client.needs_sync = error == 0;
                    if !response.member_id.is_empty() {
                        client.member_id = response.member_id;
                    }

                    if error == 0 {
                        client.generation = response.generation_id;
                        client.led = response
                            .members
                            .into_iter()
                            .map(|member| member.member_id)
                            .collect();
                    }
                }
                Reply::SyncGroup(response) => {
                    client.is_waiting = false;
                    client.needs_sync = false;

                    if error == 0 {
                        let first = self
                            .assignments
                            .entry(generation)
                            .or_insert(response.assignment.clone());
                        // members that the leader did not know get nothing
                        assert!(response.assignment.is_empty() || response.assignment == *first);
                        client.assignment = response.assignment;
                    }
                }
                _ => {}
            }

            match ErrorCode::from_wire(error).unwrap() {
                ErrorCode::None | ErrorCode::MemberIdRequired => {}
                ErrorCode::RebalanceInProgress => client.generation = -1,
                _ => *client = Client::default(),
            }
        }
    }

    /// Checks that no generation follows a later one.
    fn read_records(&mut self) {
        for record in &self.world.log[self.checked_records..] {
            match record {
                Record::Plain(GroupRecord::GroupMetadata(_, None)) => self.assignments.clear(),
                Record::Plain(GroupRecord::GroupMetadata(_, Some(value))) => {
                    let newest = self.assignments.keys().next_back();
                    assert!(
                        newest.is_none_or(|newest| *newest <= value.generation),
                        "the generation fell"
                    );
                }
                _ => {}
            }
        }

        self.checked_records = self.world.log.len();
    }

    /// All clients behave well for some time.
    fn calm_down(&mut self) {
        for _ in 0..CALM.as_secs() {
            self.world.pass(Duration::from_secs(1));
            self.read_replies();

            for client in 0..self.clients.len() {
                let known = &self.clients[client];
                if known.is_waiting {
                    continue;
                }

                match (known.generation, known.needs_sync) {
                    // after a failover, the group knows only the selected protocol, so the clients
                    // support both
                    (..1, _) => self.join(client, 9, 1, 10, 20),
                    (_, true) => self.sync(client, 0),
                    (_, false) => self.beat(client, 0),
                }
                self.read_replies();
            }
        }
    }
}

/// Checks that the log contains the state, except for groups that rebalance.
fn assert_replayed(world: &World) {
    let live = world.hard_state();
    let replayed = hard_state(&replay(world.settings, &world.log));
    let changes = |live: &HardState, replayed: &HardState| {
        live.iter().any(
            |(group_id, (members, foreign, offsets))| match replayed.get(group_id) {
                Some(other) => {
                    (members.is_some() && *members != other.0)
                        || *foreign != other.1
                        || *offsets != other.2
                }
                None => members.is_some() || foreign.is_some() || !offsets.is_empty(),
            },
        )
    };

    let is_lost = replayed.keys().any(|group_id| !live.contains_key(group_id));
    assert!(
        !changes(&live, &replayed) && !is_lost,
        "{live:#?}\nreplayed: {replayed:#?}"
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn every_history_leads_to_a_stable_group(steps in prop::collection::vec(step(), 0..120)) {
        let mut history = History::new();
        for step in &steps {
            history.step(step);
        }
        history.calm_down();
        assert_replayed(&history.world);
        let group = &history.world.groups.groups[&Str::from("g")].classic;
        prop_assert_eq!((group.state(), group.members().len()), ("Stable", history.clients.len()));
        let assignment = &history.clients[0].assignment;
        prop_assert!(!assignment.is_empty());
        prop_assert!(history.clients.iter().all(|client| client.assignment == *assignment));
    }
}
