//! Streams groups: stories of a few members. The application counts by a new key, so it has a
//! stateless subtopology `0`, a repartition topic, and a stateful subtopology `1`.

use std::collections::BTreeSet;

use milena_types::{ErrorCode, TopicId};
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::streams_group_describe_response::DescribedGroup;
use milena_wire::messages::streams_group_heartbeat_request::{
    Endpoint, KeyValue, StreamsGroupHeartbeatRequest as Beat, Subtopology, TaskIds, TopicInfo,
    Topology,
};
use milena_wire::messages::streams_group_heartbeat_response::{
    self as response, StreamsGroupHeartbeatResponse,
};

use super::*;
use crate::StreamsHeartbeatReply;

mod histories;
mod topologies;

const GROUP: &str = "app";
const SESSION: Duration = Duration::from_secs(45);
const REBALANCE: Duration = Duration::from_secs(20);

type Tasks = BTreeSet<(Str, i32)>;

/// A subtopology with its source, repartition source, sink and changelog topics, each separated by
/// spaces.
fn part(id: &str, [sources, repartitions, sinks, changelogs]: [&str; 4]) -> Subtopology {
    let names = |list: &str| {
        list.split_whitespace()
            .map(Str::copy_from)
            .collect::<Vec<_>>()
    };

    let infos = |list| {
        names(list)
            .into_iter()
            .map(|name| TopicInfo {
                name,
                ..Default::default()
            })
            .collect()
    };

    Subtopology {
        subtopology_id: Str::copy_from(id),
        source_topics: names(sources),
        repartition_source_topics: infos(repartitions),
        repartition_sink_topics: names(sinks),
        state_changelog_topics: infos(changelogs),
        ..Default::default()
    }
}

/// A member as a client sees itself.
#[derive(Clone, Default, Debug)]
struct Thread {
    /// Its first letter is the process.
    id: Str,
    instance: Option<Str>,
    epoch: i32,
    endpoints_epoch: i32,
    active: Tasks,
    standby: Tasks,
    has_lost_reply: bool,
}

impl Thread {
    fn new(id: &str) -> Thread {
        Thread {
            id: Str::copy_from(id),
            endpoints_epoch: -1,
            ..Thread::default()
        }
    }

    fn request(&self) -> Beat {
        let ids = |(subtopology_id, partition)| TaskIds {
            subtopology_id,
            partitions: vec![partition],
            ..Default::default()
        };
        let list = |tasks: &Tasks| Some(tasks.iter().cloned().map(ids).collect());
        let subtopologies = vec![
            part("0", ["words", "", "keyed", ""]),
            part("1", ["", "keyed", "", "counts"]),
        ];

        let process = Str::copy_from(&self.id[..1]);
        Beat {
            group_id: GROUP.into(),
            member_id: self.id.clone(),
            instance_id: self.instance.clone(),
            member_epoch: self.epoch,
            endpoint_information_epoch: self.endpoints_epoch,
            rebalance_timeout_ms: REBALANCE.as_millis() as i32,
            topology: (self.epoch == 0).then(|| Topology {
                subtopologies,
                ..Default::default()
            }),
            user_endpoint: Some(Endpoint {
                host: process.clone(),
                port: 80,
                ..Default::default()
            }),
            process_id: Some(process),
            active_tasks: list(&self.active),
            standby_tasks: list(&self.standby),
            warmup_tasks: Some(Vec::new()),
            ..Default::default()
        }
    }

    fn take(&mut self, response: &StreamsGroupHeartbeatResponse) {
        assert_eq!(response.error_code, 0, "{response:?}");
        self.epoch = response.member_epoch;
        self.endpoints_epoch = response.endpoint_information_epoch;

        let set = |list: &[response::TaskIds]| -> Tasks {
            list.iter()
                .flat_map(|ids| {
                    ids.partitions
                        .iter()
                        .map(|at| (ids.subtopology_id.clone(), *at))
                })
                .collect()
        };

        if let (Some(active), Some(standby)) = (&response.active_tasks, &response.standby_tasks) {
            self.active = set(active);
            self.standby = set(standby);
        }
    }

    /// Sends a heartbeat and does what it is told. Returns its active tasks, the standbys in
    /// brackets, and the status codes.
    fn beat(&mut self, world: &mut World) -> String {
        let response = send(world, self.request()).response;
        self.take(&response);
        let active = self
            .active
            .iter()
            .map(|(id, partition)| format!("{id}_{partition}"));
        let standby = self
            .standby
            .iter()
            .map(|(id, partition)| format!("({id}_{partition})"));
        let status = response
            .status
            .iter()
            .flatten()
            .map(|status| format!("status {}", status.status_code));
        active
            .chain(standby)
            .chain(status)
            .collect::<Vec<_>>()
            .join(" ")
    }
}

fn send(world: &mut World, request: Beat) -> StreamsHeartbeatReply {
    match world.ask(Request::StreamsHeartbeat {
        caller: caller("c", 0),
        request: Box::new(request),
    }) {
        Reply::StreamsHeartbeat(reply) => reply,
        other => panic!("{other:?}"),
    }
}

fn code(world: &mut World, request: Beat) -> ErrorCode {
    ErrorCode::from_wire(send(world, request).response.error_code).unwrap()
}

fn describe(world: &mut World) -> DescribedGroup {
    match world.ask(Request::StreamsDescribe(GROUP.into())) {
        Reply::StreamsDescribe(group) => *group,
        other => panic!("{other:?}"),
    }
}

fn commit(world: &mut World, thread: &Thread, partition_index: i32) -> ErrorCode {
    let partitions = vec![OffsetCommitRequestPartition {
        partition_index,
        ..Default::default()
    }];

    let request = OffsetCommitRequest {
        group_id: GROUP.into(),
        member_id: thread.id.clone(),
        generation_id_or_member_epoch: thread.epoch,
        topics: vec![OffsetCommitRequestTopic {
            name: "words".into(),
            partitions,
            ..Default::default()
        }],
        ..Default::default()
    };

    match world.ask(Request::OffsetCommit {
        version: 9,
        request,
    }) {
        Reply::OffsetCommit(reply) => {
            ErrorCode::from_wire(reply.topics[0].partitions[0].error_code).unwrap()
        }
        other => panic!("{other:?}"),
    }
}

fn create(world: &mut World, names: &str, partitions: i32) {
    for name in names.split_whitespace() {
        world.change_cluster(|cluster| {
            let id = TopicId::from_entropy(7, cluster.version as u64);
            cluster.topics.insert(name.to_owned(), (id, partitions));
        });
    }
}

/// A cluster that assigns at once, where `topics` have two partitions.
fn world_with(topics: &str) -> World {
    let mut world = World::new(SETTINGS);
    world.change_cluster(|cluster| {
        cluster.config.streams.initial_rebalance_delay = Duration::ZERO;
        cluster.config.streams.assignment_interval = Duration::ZERO;
    });
    create(&mut world, topics, 2);
    world
}

/// Member `a` has all tasks, and `b` has just joined.
fn two_members() -> (World, Thread, Thread) {
    let mut world = world_with("words keyed counts");
    let mut a = Thread::new("a");
    let mut b = Thread::new("b");
    assert_eq!(a.beat(&mut world), "0_0 0_1 1_0 1_1");
    assert_eq!(b.beat(&mut world), "");
    (world, a, b)
}

#[test]
fn after_any_damaged_record_the_members_join_again_and_get_all_tasks() {
    let records = two_members().0.log.len();
    for damaged in 0..records {
        let (mut world, a, _) = two_members();
        world.fail_over_without(damaged..damaged + 1);
        assert_eq!(code(&mut world, a.request()), ErrorCode::UnknownMemberId);
        assert_eq!(Thread::new("c").beat(&mut world), "0_0 0_1 1_0 1_1");
    }
}

#[test]
fn tasks_are_assigned_while_all_topics_exist_and_fit() {
    let mut world = world_with("");
    let mut a = Thread::new("a");
    assert_eq!(a.beat(&mut world), "status 1");
    create(&mut world, "words", 2);
    assert_eq!(a.beat(&mut world), "status 3");
    assert_eq!(describe(&mut world).group_state, "NotReady");
    create(&mut world, "keyed counts", 2);
    assert_eq!(a.beat(&mut world), "0_0 0_1 1_0 1_1");
    assert_eq!(describe(&mut world).group_state, "Stable");
    create(&mut world, "words", 3);
    assert_eq!(a.beat(&mut world), "status 2");
}

#[test]
fn a_task_moves_only_after_its_release_also_across_a_failover() {
    let (mut world, mut a, mut b) = two_members();
    assert_eq!(a.beat(&mut world), "0_0 1_0");
    world.fail_over();
    assert_eq!(b.beat(&mut world), "");
    assert_eq!(describe(&mut world).group_state, "Reconciling");
    assert_eq!(a.beat(&mut world), "0_0 1_0");
    assert_eq!(b.beat(&mut world), "0_1 1_1");

    let records = world.log.len();
    world.fail_over();
    assert_eq!(b.beat(&mut world), "0_1 1_1");
    assert_eq!(
        world.log.len(),
        records,
        "a failover of a stable group writes nothing"
    );
    world.change_cluster(|cluster| cluster.config.streams.num_standby_replicas = 1);
    assert_eq!(a.beat(&mut world), "0_0 1_0 (1_1)");
}

#[test]
fn a_task_changes_its_role_without_leaving_the_member_that_has_its_state() {
    let mut world = world_with("words keyed counts");
    world.change_cluster(|cluster| cluster.config.streams.num_standby_replicas = 1);
    let mut a = Thread::new("a");
    let mut b = Thread::new("b");
    a.beat(&mut world);
    assert_eq!(b.beat(&mut world), "(1_0)");
    assert_eq!(a.beat(&mut world), "0_0 1_0 (1_1)");

    // The task counts as active until `a` reports it as a standby.
    world.fail_over();
    assert_eq!(b.beat(&mut world), "(1_0)");
    assert_eq!(a.beat(&mut world), "0_0 1_0 (1_1)");
    assert_eq!(b.beat(&mut world), "0_1 1_1 (1_0)");

    b.epoch = -1;
    b.beat(&mut world);
    assert_eq!(a.beat(&mut world), "0_0 0_1 1_0 1_1");
}

#[test]
fn a_task_that_has_just_become_a_standby_is_active_again_without_being_closed() {
    let mut world = world_with("words keyed counts");
    world.change_cluster(|cluster| cluster.config.streams.num_standby_replicas = 1);
    let mut a = Thread::new("a");
    let mut b = Thread::new("b");
    a.beat(&mut world);
    b.beat(&mut world);
    assert_eq!(a.beat(&mut world), "0_0 1_0 (1_1)");

    // `b` leaves before `a` has reported the standby.
    b.epoch = -1;
    b.beat(&mut world);
    assert_eq!(a.beat(&mut world), "0_0 1_0 (1_1)");
    assert_eq!(a.beat(&mut world), "0_0 0_1 1_0 1_1");
}

#[test]
fn an_assignment_whose_reply_is_lost_is_sent_again() {
    let (mut world, a, mut b) = two_members();
    send(
        &mut world,
        Beat {
            member_epoch: -1,
            ..a.request()
        },
    );

    send(&mut world, b.request());
    world.fail_over();
    assert_eq!(b.beat(&mut world), "0_0 0_1 1_0 1_1");
}

#[test]
fn an_assignment_is_repeated_until_the_member_reports_it() {
    let (mut world, mut a, mut b) = two_members();
    a.beat(&mut world);
    a.beat(&mut world);

    // This reply is lost, and the epoch does not show it.
    assert_eq!(send(&mut world, b.request()).response.member_epoch, b.epoch);
    assert_eq!(b.beat(&mut world), "0_1 1_1");
    assert_eq!(send(&mut world, b.request()).response.active_tasks, None);
}

#[test]
fn new_rack_tags_raise_the_epoch_and_missing_ones_are_reported_from_version_1() {
    let mut world = world_with("words keyed counts");
    let mut a = Thread::new("a");
    a.beat(&mut world);
    world.change_cluster(|cluster| cluster.config.streams.rack_aware_tags = vec!["zone".into()]);

    let zone = KeyValue {
        key: "zone".into(),
        value: "east".into(),
        ..Default::default()
    };
    for (version, client_tags, expected) in [
        (0, None, (3, vec![])),
        (1, None, (3, vec![6])),
        (1, Some(vec![zone]), (4, vec![])),
    ] {
        let Reply::StreamsHeartbeat(reply) = world.ask(Request::StreamsHeartbeat {
            caller: caller("c", version),
            request: Box::new(Beat {
                client_tags,
                ..a.request()
            }),
        }) else {
            panic!("another reply")
        };

        a.take(&reply.response);
        let statuses = reply.response.status.iter().flatten();
        let codes: Vec<i8> = statuses.map(|status| status.status_code).collect();
        assert_eq!((a.epoch, codes), expected);
    }
}

#[test]
fn an_old_epoch_commits_only_for_tasks_that_the_member_has_kept() {
    let (mut world, mut a, b) = two_members();
    a.beat(&mut world);
    let old = a.clone();
    assert_eq!(commit(&mut world, &old, 1), ErrorCode::None);
    a.beat(&mut world);
    assert_eq!(commit(&mut world, &old, 1), ErrorCode::StaleMemberEpoch);

    assert_eq!(
        code(
            &mut world,
            Thread {
                epoch: -1,
                ..b.clone()
            }
            .request()
        ),
        ErrorCode::None
    );

    assert_eq!(a.beat(&mut world), "0_0 0_1 1_0 1_1");
    world.fail_over();
    assert_eq!(
        [0, 1].map(|at| commit(&mut world, &old, at)),
        [ErrorCode::None, ErrorCode::StaleMemberEpoch]
    );
    assert_eq!(commit(&mut world, &b, 1), ErrorCode::UnknownMemberId);
    assert_eq!(
        code(&mut world, old.request()),
        ErrorCode::FencedMemberEpoch
    );
}

#[test]
fn silent_members_and_those_that_keep_revoked_tasks_are_removed() {
    let (mut world, a, mut b) = two_members();
    for _ in 0..2 {
        assert_eq!(code(&mut world, a.request()), ErrorCode::None);
        world.pass(REBALANCE / 2);
    }

    assert_eq!(code(&mut world, a.request()), ErrorCode::UnknownMemberId);
    assert_eq!(b.beat(&mut world), "0_0 0_1 1_0 1_1");
    world.fail_over();
    world.pass(SESSION);

    let group = describe(&mut world);
    assert_eq!(
        (&*group.group_state, group.assignment_epoch),
        ("Empty", group.group_epoch)
    );
}

#[test]
fn the_first_assignment_waits_for_more_members_and_later_ones_for_the_interval() {
    let mut world = World::new(SETTINGS);
    let mut a = Thread::new("a");
    let mut b = Thread::new("b");
    create(&mut world, "words keyed counts", 2);
    assert_eq!(
        [a.beat(&mut world), b.beat(&mut world)],
        ["status 5", "status 5"]
    );
    assert_eq!(describe(&mut world).group_state, "Assigning");
    world.pass(Duration::from_secs(3));
    assert_eq!(
        [a.beat(&mut world), b.beat(&mut world)],
        ["0_0 1_0", "0_1 1_1"]
    );
    assert_eq!(Thread::new("c").beat(&mut world), "status 5");
}

#[test]
fn a_static_member_gets_its_tasks_back_without_a_rebalance() {
    let mut world = world_with("words keyed counts");
    let [mut first, mut second] = ["a1", "a2"].map(|id| Thread {
        instance: Some("i".into()),
        ..Thread::new(id)
    });
    first.beat(&mut world);
    assert_eq!(
        code(&mut world, second.request()),
        ErrorCode::UnreleasedInstanceId
    );

    assert_eq!(
        code(
            &mut world,
            Thread {
                epoch: -2,
                ..first.clone()
            }
            .request()
        ),
        ErrorCode::None
    );

    world.fail_over();
    assert_eq!(second.beat(&mut world), "0_0 0_1 1_0 1_1");
    assert_eq!(second.epoch, first.epoch);
    assert_eq!(
        code(&mut world, first.request()),
        ErrorCode::FencedInstanceId
    );
}

#[test]
fn a_static_member_that_returns_in_another_process_waits_for_the_standbys_there() {
    let mut world = world_with("words keyed counts");
    world.change_cluster(|cluster| cluster.config.streams.num_standby_replicas = 1);
    let [mut first, mut moved] = ["a1", "b2"].map(|id| Thread {
        instance: Some("i".into()),
        ..Thread::new(id)
    });
    let mut other = Thread::new("b1");
    for _ in 0..4 {
        first.beat(&mut world);
        other.beat(&mut world);
    }
    assert_eq!(first.beat(&mut world), "0_0 1_0 (1_1)");
    assert_eq!(other.beat(&mut world), "0_1 1_1 (1_0)");

    first.epoch = -2;
    assert_eq!(code(&mut world, first.request()), ErrorCode::None);
    assert_eq!(moved.beat(&mut world), "0_0");

    for _ in 0..2 {
        assert_eq!(other.beat(&mut world), "0_1 1_1");
    }
    assert_eq!(moved.beat(&mut world), "0_0 1_0");
}

#[test]
fn only_a_member_without_tasks_is_told_that_the_assignment_is_delayed() {
    let mut world = world_with("words keyed counts");
    world.change_cluster(|cluster| {
        cluster.config.streams.assignment_interval = Duration::from_secs(1);
    });

    let mut running = Thread::new("a");
    assert_eq!(running.beat(&mut world), "0_0 0_1 1_0 1_1");
    assert_eq!(Thread::new("b").beat(&mut world), "status 5");
    assert_eq!(running.beat(&mut world), "0_0 0_1 1_0 1_1");
}

#[test]
fn a_request_to_shut_down_lasts_until_the_group_is_empty() {
    let (mut world, a, mut b) = two_members();
    send(
        &mut world,
        Beat {
            member_epoch: -1,
            shutdown_application: true,
            ..a.request()
        },
    );

    assert_eq!(b.beat(&mut world), "0_0 0_1 1_0 1_1 status 4");
    world.pass(SESSION);

    let repeated = Beat {
        member_epoch: -1,
        shutdown_application: true,
        ..a.request()
    };
    assert_eq!(code(&mut world, repeated), ErrorCode::UnknownMemberId);
    assert_eq!(Thread::new("c").beat(&mut world), "0_0 0_1 1_0 1_1");
}

#[test]
fn endpoints_are_sent_when_they_change_with_one_entry_for_each_process() {
    let mut world = world_with("words keyed counts");
    let mut one = Thread::new("a1");
    let mut two = Thread::new("a2");
    for _ in 0..3 {
        one.beat(&mut world);
        two.beat(&mut world);
    }

    assert_eq!(
        send(&mut world, two.request())
            .response
            .partitions_by_user_endpoint,
        None
    );

    let endpoints = send(&mut world, one.request())
        .response
        .partitions_by_user_endpoint
        .unwrap();
    let read = endpoints
        .iter()
        .flat_map(|endpoint| &endpoint.active_partitions);
    let read: Vec<String> = read
        .map(|topic| format!("{} {:?}", topic.topic, topic.partitions))
        .collect();
    assert_eq!(read, ["words [0, 1]", "keyed [0, 1]"]);
}

#[test]
fn an_empty_group_changes_between_classic_and_streams_and_keeps_its_offsets() {
    let mut world = world_with("words keyed counts");
    let mut a = Thread::new("a");
    a.beat(&mut world);
    commit(&mut world, &a, 0);
    world.pass(SESSION);
    member_of(&mut world, GROUP, "consumer");
    assert_eq!(
        code(&mut world, Thread::new("b").request()),
        ErrorCode::GroupIdNotFound
    );
    world.pass(SETTINGS.max_session_timeout);
    assert_eq!(Thread::new("b").beat(&mut world), "0_0 0_1 1_0 1_1");
    world.fail_over();
    assert_eq!(describe(&mut world).members.len(), 1);
    assert!(!world.groups.groups[GROUP].offsets.is_empty());
}

#[test]
fn bad_heartbeats_get_kafkas_codes_and_write_nothing() {
    use ErrorCode::{
        FencedMemberEpoch, GroupIdNotFound, GroupMaxSizeReached, InvalidRequest, UnknownMemberId,
    };

    let (mut world, a, _) = two_members();
    world.change_cluster(|cluster| cluster.config.streams.max_size = 2);
    let join = || Thread::new("a").request();
    let stay = || a.request();
    let other = Topology {
        subtopologies: vec![part("0", ["words", "", "", ""])],
        ..Default::default()
    };
    let records = world.log.len();

    for (request, expected) in [
        (
            Beat {
                member_id: " ".into(),
                ..join()
            },
            InvalidRequest,
        ),
        (
            Beat {
                member_id: "m".repeat(256).into(),
                ..join()
            },
            InvalidRequest,
        ),
        (
            Beat {
                group_id: "".into(),
                ..join()
            },
            InvalidRequest,
        ),
        (
            Beat {
                rebalance_timeout_ms: -1,
                ..join()
            },
            InvalidRequest,
        ),
        (
            Beat {
                topology: None,
                ..join()
            },
            InvalidRequest,
        ),
        (
            Beat {
                topology: Some(other),
                ..join()
            },
            InvalidRequest,
        ),
        (
            Beat {
                active_tasks: stay().active_tasks,
                ..join()
            },
            InvalidRequest,
        ),
        (
            Beat {
                member_id: "c".into(),
                ..join()
            },
            GroupMaxSizeReached,
        ),
        (
            Beat {
                topology: join().topology,
                ..stay()
            },
            InvalidRequest,
        ),
        (
            Beat {
                standby_tasks: None,
                ..stay()
            },
            InvalidRequest,
        ),
        (
            Beat {
                member_epoch: -2,
                ..stay()
            },
            InvalidRequest,
        ),
        (
            Beat {
                member_epoch: -3,
                ..stay()
            },
            InvalidRequest,
        ),
        (
            Beat {
                member_epoch: 99,
                ..stay()
            },
            FencedMemberEpoch,
        ),
        (
            Beat {
                member_id: "c".into(),
                ..stay()
            },
            UnknownMemberId,
        ),
        (
            Beat {
                group_id: "other".into(),
                ..stay()
            },
            GroupIdNotFound,
        ),
        (
            Thread {
                active: [("0".into(), 2)].into(),
                ..a.clone()
            }
            .request(),
            InvalidRequest,
        ),
    ] {
        assert_eq!(code(&mut world, request.clone()), expected, "{request:?}");
    }

    assert_eq!(world.log.len(), records);
}
