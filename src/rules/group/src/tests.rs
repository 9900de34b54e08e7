//! A small test world: one partition with its log, and a clock. Tests may look at everything; the
//! core gets only requests, records and times.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_machine::{Decide, Now};
use milena_types::{Instant, Offset, Timestamp};
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::heartbeat_response::HeartbeatResponse;
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use milena_wire::{Str, encode};

use crate::classic::Phase;
use crate::group::offsets::Offsets;
use crate::{
    Caller, FixedCluster, Groups, GroupsOutcome, Job, Record, Reply, Request, Settings,
    StateChange, Token,
};

mod administration;
mod any_input;
mod consumer_groups;
mod joining;
mod limits;
mod migration;
mod offsets;
mod random;
mod records;
mod share_groups;
mod static_members;
mod story;
mod streams;
mod timeouts;
mod transactions;
mod typed_groups;
mod unreplicated;

const SETTINGS: Settings = Settings {
    min_session_timeout: Duration::from_secs(6),
    max_session_timeout: Duration::from_secs(1800),
    initial_rebalance_delay: Duration::from_secs(3),
    max_size: usize::MAX,
    offset_metadata_max_bytes: 4096,
    offsets_retention: Duration::from_secs(7 * 24 * 3600),
    offsets_retention_check_interval: Duration::from_secs(600),
};

/// One partition of `__consumer_offsets`.
#[derive(Debug)]
struct World {
    settings: Settings,
    groups: Groups,
    /// Only applies the records, as a broker that loads the log does.
    replayed: Groups,
    cluster: FixedCluster,
    log: Vec<Record>,
    now: Now,
    next_token: Token,
    /// The replies that no test has read yet.
    replies: Vec<(Token, Reply)>,
    notes: Vec<String>,
    /// The changes of share state that no test has reported yet.
    state_changes: Vec<StateChange>,
}

impl World {
    fn new(settings: Settings) -> World {
        World::with_log(settings, Vec::new())
    }

    /// Loads `log`, and begins to serve.
    fn with_log(settings: Settings, log: Vec<Record>) -> World {
        let mut world = World {
            settings,
            groups: Groups::new(settings),
            replayed: Groups::new(settings),
            cluster: FixedCluster::default(),
            log,
            now: Now {
                monotonic: Instant(1_000_000_000),
                wall: Timestamp(1_700_000_000_000),
            },
            next_token: 0,
            replies: Vec::new(),
            notes: Vec::new(),
            state_changes: Vec::new(),
        };
        world.fail_over();
        world
    }

    /// Sends a request and returns its token.
    fn send(&mut self, request: Request) -> Token {
        let token = self.next_token;
        self.next_token += 1;
        let only_writes = Groups::only_writes(&request);
        let before = self.hard_state();
        let outcome = self.groups.decide(token, request, self.now);
        assert!(
            !only_writes || self.hard_state() == before,
            "a request that only writes changed the state"
        );
        self.take(outcome);
        token
    }

    /// Sends a request that is answered at once.
    fn ask(&mut self, request: Request) -> Reply {
        let token = self.send(request);
        let index = self
            .replies
            .iter()
            .position(|(answered, _)| *answered == token);
        self.replies
            .remove(index.expect("the request was answered"))
            .1
    }

    /// Appends a record to the log.
    fn append(&mut self, record: Record) {
        let offset = Offset(self.log.len() as i64);
        self.groups.apply(&record, offset);
        self.replayed.apply(&record, offset);
        self.log.push(record);
    }

    fn take(&mut self, outcome: GroupsOutcome) {
        outcome
            .records
            .into_iter()
            .for_each(|record| self.append(record));
        self.replies.extend(outcome.replies);
        for job in outcome.jobs {
            match job {
                Job::Log(note) => self.notes.push(note.line),
                Job::ChangeShareState(change) => self.state_changes.push(change),
            }
        }
        self.groups.check().unwrap();
        self.groups.compare(&self.replayed).unwrap();
    }

    /// Lets time pass, with everything that is due meanwhile.
    fn pass(&mut self, span: Duration) {
        let end = self.now.monotonic.after(span);
        while let Some(deadline) = self
            .groups
            .next_deadline()
            .filter(|deadline| *deadline <= end)
        {
            self.set_time(deadline.max(self.now.monotonic));
            let outcome = self.groups.expire(self.now);
            let is_done =
                !outcome.records.is_empty() || self.groups.next_deadline() != Some(deadline);
            assert!(is_done, "nothing was due at a deadline");
            self.take(outcome);
        }

        self.set_time(end);
    }

    fn set_time(&mut self, monotonic: Instant) {
        let start = 1_700_000_000_000 - 1000;
        self.now = Now {
            monotonic,
            wall: Timestamp(start + (monotonic.0 / 1_000_000) as i64),
        };
    }

    /// Publishes new metadata.
    fn change_cluster(&mut self, change: impl FnOnce(&mut FixedCluster)) {
        change(&mut self.cluster);
        self.cluster.version += 1;
        self.groups
            .set_cluster(Some(Arc::new(self.cluster.clone())));
    }

    /// Another broker takes over: it has the log, and no soft state.
    fn fail_over(&mut self) {
        self.groups = replay(self.settings, &self.log);
        self.replayed = self.groups.clone();
        self.change_cluster(|_| {});
        let outcome = self.groups.activate(self.now);
        self.take(outcome);
    }

    /// As [`World::fail_over`], but the records at `damaged` cannot be read.
    fn fail_over_without(&mut self, damaged: Range<usize>) {
        self.log.drain(damaged);
        self.groups = replay(self.settings, &self.log);
        self.groups.note_gap();
        self.replayed = self.groups.clone();
        self.change_cluster(|_| {});
        let outcome = self.groups.activate(self.now);
        self.take(outcome);
    }

    /// What the records add up to, except for groups that rebalance.
    fn hard_state(&self) -> HardState {
        hard_state(&self.groups)
    }
}

/// The groups after all records of `log`.
fn replay(settings: Settings, log: &[Record]) -> Groups {
    let mut groups = Groups::new(settings);
    for (offset, record) in (0..).zip(log) {
        groups.apply(record, Offset(offset));
    }
    groups
}

/// Each group: what the log says about its members, the keys of its other type, and its offsets.
type HardState = BTreeMap<Str, (Option<String>, Option<Vec<GroupRecord>>, Offsets)>;

fn hard_state(groups: &Groups) -> HardState {
    let recorded = groups.groups.values().filter(|group| {
        group.classic.is_recorded || group.typed.is_some() || !group.offsets.is_empty()
    });
    let groups = recorded.map(|group| {
        let classic = &group.classic;
        let is_settled = matches!(classic.phase, Phase::Empty | Phase::Stable { .. });

        let members = classic.members().iter().map(|(member_id, member)| {
            let subscription = member
                .metadata(&classic.protocol.clone().unwrap_or_default())
                .cloned();
            let timeouts = (member.session_timeout, member.rebalance_timeout);
            let client = (&member.client_id, &member.client_host, &member.instance_id);
            format!(
                "{member_id} {client:?} {timeouts:?} {subscription:?} {:?}",
                member.assignment
            )
        });

        let described = format!(
            "{:?} {:?} {:?}: {:?}",
            (classic.generation, &classic.since),
            (&classic.protocol_type, &classic.protocol),
            classic.leader,
            members.collect::<Vec<_>>()
        );

        let described = (is_settled && classic.is_recorded).then_some(described);
        (
            group.id.clone(),
            (
                described,
                group
                    .typed
                    .as_ref()
                    .map(|typed| typed.tombstones(&group.id)),
                group.offsets.clone(),
            ),
        )
    });
    groups.collect()
}

fn caller(client_id: &str, version: i16) -> Caller {
    let client_id = Str::copy_from(client_id);
    let client_host = Str::from("/10.0.0.1");
    Caller {
        version,
        client_id,
        client_host,
        client: None,
    }
}

/// The protocols of a consumer that subscribes to `topics`.
fn protocols(names: &[&str], topics: &[&str]) -> Vec<JoinGroupRequestProtocol> {
    let topics = topics.iter().map(|topic| Str::copy_from(topic)).collect();
    let subscription = ConsumerProtocolSubscription {
        topics,
        ..ConsumerProtocolSubscription::default()
    };
    let metadata = Bytes::from([&[0, 0][..], &encode(&subscription, 0).unwrap()].concat());
    let protocol = |name: &&str| JoinGroupRequestProtocol {
        name: Str::copy_from(name),
        metadata: metadata.clone(),
        ..JoinGroupRequestProtocol::default()
    };
    names.iter().map(protocol).collect()
}

/// Creates a group with one member, which consumes `orders`. Returns its id.
fn member_of(world: &mut World, group_id: &str, protocol_type: &str) -> Str {
    let group_id = Str::copy_from(group_id);
    world.send(Request::JoinGroup {
        caller: caller("a", 3),
        entropy: [0, 0],
        request: JoinGroupRequest {
            group_id: group_id.clone(),
            session_timeout_ms: 1_800_000,
            protocol_type: Str::copy_from(protocol_type),
            protocols: protocols(&["range"], &["orders"]),
            ..JoinGroupRequest::default()
        },
    });

    world.pass(SETTINGS.initial_rebalance_delay);
    let Some((_, Reply::JoinGroup(joined))) = world.replies.pop() else {
        panic!("the member did not join")
    };

    let member_id = joined.member_id;
    let assignment = SyncGroupRequestAssignment {
        member_id: member_id.clone(),
        assignment: Bytes::from_static(b"P0"),
        ..SyncGroupRequestAssignment::default()
    };

    world.ask(Request::SyncGroup(SyncGroupRequest {
        group_id,
        generation_id: joined.generation_id,
        member_id: member_id.clone(),
        assignments: vec![assignment],
        ..SyncGroupRequest::default()
    }));

    member_id
}

/// Sends a heartbeat in generation 1, which must succeed.
fn beat(world: &mut World, group_id: &str, member_id: &Str) {
    let request = HeartbeatRequest {
        group_id: Str::copy_from(group_id),
        generation_id: 1,
        member_id: member_id.clone(),
        ..HeartbeatRequest::default()
    };
    assert_eq!(
        world.ask(Request::Heartbeat(request)),
        Reply::Heartbeat(HeartbeatResponse::default())
    );
}
