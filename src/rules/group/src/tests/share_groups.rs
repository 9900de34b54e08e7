//! Share groups (KIP-932): members, assignments and the initialization of share state.

mod administration;
mod histories;

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{ErrorCode, TopicId, TopicName, Uuid};
use milena_wire::Str;
use milena_wire::messages::share_group_describe_response::DescribedGroup;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest as Beat;
use milena_wire::messages::share_group_heartbeat_response::ShareGroupHeartbeatResponse;

use super::consumer_groups::result;
use super::{SETTINGS, World, caller, consumer_groups, offsets};
use crate::{Record, Reply, Request, StateAction, StateChange, StateReport};

const JOBS: TopicId = Uuid([1; 16]);
const MAILS: TopicId = Uuid([2; 16]);
const SECOND: Duration = Duration::from_secs(1);

/// A world with the topics `jobs` of two partitions and `mails` of one, in which groups are assigned
/// without delay.
fn world() -> World {
    let mut world = World::new(SETTINGS);
    world.change_cluster(|cluster| {
        cluster.topics.insert("jobs".to_owned(), (JOBS, 2));
        cluster.topics.insert("mails".to_owned(), (MAILS, 1));
        cluster.config.share.assignment_interval = Duration::ZERO;
    });
    world
}

/// A [`world`] in which member `a` has both partitions of `jobs` in epoch 2.
fn world_with_member() -> World {
    let mut world = world();
    world.change_cluster(|cluster| cluster.config.share.assignment_interval = SECOND);
    world.share_step(join("a")).unwrap();
    world.report(&[]);

    world.change_cluster(|cluster| cluster.config.share.assignment_interval = Duration::ZERO);
    assert_eq!(world.share_step(brief("a", 1)), Ok((2, Some(vec![0, 1]))));
    world
}

/// A heartbeat that reports nothing.
fn brief(member: &str, member_epoch: i32) -> Beat {
    Beat {
        group_id: Str::from("g"),
        member_id: Str::copy_from(member),
        member_epoch,
        ..Beat::default()
    }
}

fn subscribe(member: &str, member_epoch: i32, topics: &[&str]) -> Beat {
    Beat {
        subscribed_topic_names: Some(topics.iter().map(|name| Str::copy_from(name)).collect()),
        ..brief(member, member_epoch)
    }
}

fn join(member: &str) -> Beat {
    subscribe(member, 0, &["jobs"])
}

/// The start offset of each partition in `change`; `None` for one that is deleted.
fn start_offsets(change: &StateChange) -> Vec<(i32, Option<i64>)> {
    let mut all = Vec::new();
    for ((_, index), action) in &change.actions {
        all.push(match action {
            StateAction::Initialize { start_offset } => (*index, Some(*start_offset)),
            StateAction::Delete => (*index, None),
        });
    }
    all
}

/// The names of the records, with a minus for tombstones.
fn names(log: &[Record]) -> Vec<String> {
    let mut names = Vec::new();
    for record in log {
        let Record::Plain(record) = record else {
            panic!("{record:?}")
        };
        let is_tombstone = record.encode(0).unwrap().value.is_none();
        let sign = if is_tombstone { "-" } else { "" };
        names.push(record.name().replace("ShareGroup", sign));
    }
    names
}

impl World {
    fn share_response(&mut self, request: Beat) -> ShareGroupHeartbeatResponse {
        let caller = caller("client", 1);
        match self.ask(Request::ShareHeartbeat { caller, request }) {
            Reply::ShareHeartbeat(response) => response,
            other => panic!("{other:?}"),
        }
    }

    /// The epoch and the partitions in the response.
    fn share_step(&mut self, request: Beat) -> Result<(i32, Option<Vec<i32>>), ErrorCode> {
        let response = self.share_response(request);
        result(response.error_code)?;

        let partitions = response.assignment.map(|assignment| {
            let topics = assignment.topic_partitions.into_iter();
            topics.flat_map(|topic| topic.partitions).collect()
        });
        Ok((response.member_epoch, partitions))
    }

    /// Reports the oldest change of share state, which has succeeded except for `failed` topics.
    fn report(&mut self, failed: &[TopicId]) -> StateChange {
        let change = self.state_changes.remove(0);
        let error = ErrorCode::CoordinatorNotAvailable;
        self.ask(Request::ShareStateChanged(StateReport {
            group_id: change.group_id.clone(),
            state_epoch: change.state_epoch,
            failures: failed.iter().map(|topic| (*topic, error)).collect(),
        }));
        change
    }

    fn share_group(&mut self) -> DescribedGroup {
        match self.ask(Request::DescribeShare(Str::from("g"))) {
            Reply::DescribeShare(group) => group,
            other => panic!("{other:?}"),
        }
    }

    fn share_partitions(&mut self) -> BTreeMap<TopicId, Vec<i32>> {
        match self.ask(Request::SharePartitions(Str::from("g"))) {
            Reply::SharePartitions(topics) => topics.into_iter().collect(),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn partitions_are_assigned_only_when_their_state_is_initialized() {
    let mut world = world();
    assert_eq!(world.share_step(join("a")), Ok((2, Some(vec![]))));
    assert_eq!(
        names(&world.log),
        [
            "MemberMetadata",
            "Metadata",
            "StatePartitionMetadata",
            "TargetAssignmentMetadata",
            "CurrentMemberAssignment"
        ]
    );

    let waiting = world.share_response(brief("a", 2));
    assert_eq!(waiting.heartbeat_interval_ms, 500);
    assert_eq!(waiting.assignment, None);
    assert_eq!(world.state_changes.len(), 1);

    let change = world.report(&[]);
    assert_eq!(start_offsets(&change), [(0, Some(-1)), (1, Some(-1))]);
    assert_eq!(world.share_step(brief("a", 2)), Ok((3, Some(vec![0, 1]))));

    let written = world.log.len();
    let quiet = world.share_response(brief("a", 3));
    assert_eq!(
        (quiet.heartbeat_interval_ms, quiet.assignment),
        (5000, None)
    );
    assert_eq!(world.log.len(), written);
}

#[test]
fn after_a_damaged_record_a_share_group_has_no_members() {
    let mut world = world_with_member();
    let last = world.log.len() - 1;
    world.fail_over_without(last..last + 1);
    assert!(world.share_group().members.is_empty());
}

#[test]
fn the_first_assignment_does_not_wait_for_the_assignment_interval() {
    let mut world = world();
    world.change_cluster(|cluster| cluster.config.share.assignment_interval = SECOND);
    world.share_step(join("a")).unwrap();
    world.report(&[]);
    assert_eq!(world.share_step(brief("a", 1)), Ok((2, Some(vec![0, 1]))));

    assert_eq!(world.share_step(join("b")), Ok((2, Some(vec![]))));
    world.pass(SECOND);
    assert_eq!(world.share_step(brief("b", 2)), Ok((3, Some(vec![1]))));
}

#[test]
fn more_members_than_partitions_share_them() {
    let mut world = world_with_member();
    for member in ["b", "c", "d"] {
        world.share_step(join(member)).unwrap();
    }

    let mut all = Vec::new();
    for member in ["a", "b", "c", "d"] {
        let (epoch, partitions) = world.share_step(join(member)).unwrap();
        assert_eq!(epoch, 5);
        all.push(partitions.unwrap());
    }
    assert_eq!(all, [[0], [1], [0], [1]]);
}

#[test]
fn a_dropped_topic_goes_at_once_and_keeps_its_state() {
    let mut world = world_with_member();
    world.change_cluster(|cluster| cluster.config.share.assignment_interval = SECOND);
    let unsubscribe = subscribe("a", 2, &[]);
    assert_eq!(world.share_step(unsubscribe), Ok((2, Some(vec![]))));
    assert_eq!(world.share_partitions()[&JOBS], [0, 1]);
}

#[test]
fn a_deleted_topic_goes_before_the_next_assignment() {
    let mut world = world_with_member();
    world.change_cluster(|cluster| {
        cluster.config.share.assignment_interval = SECOND;
        cluster.topics.remove("jobs");
    });
    let deleted = (TopicName::new("jobs").unwrap(), JOBS);
    world.ask(Request::TopicsDeleted(vec![deleted]));
    assert_eq!(world.share_step(brief("a", 2)), Ok((2, Some(vec![]))));
}

#[test]
fn a_new_epoch_with_the_same_partitions_comes_without_an_assignment() {
    let mut world = world_with_member();
    world.share_step(subscribe("b", 0, &["other"])).unwrap();
    assert_eq!(world.share_step(brief("a", 2)), Ok((3, None)));
}

#[test]
fn a_lost_response_is_made_up_for_and_other_epochs_are_fenced() {
    let mut world = world_with_member();
    assert_eq!(world.share_step(brief("a", 1)), Ok((2, Some(vec![0, 1]))));
    assert_eq!(
        world.share_step(brief("a", 3)),
        Err(ErrorCode::FencedMemberEpoch)
    );
    assert_eq!(world.share_step(join("a")), Ok((2, Some(vec![0, 1]))));

    for epoch in [2, -1] {
        let stranger = world.share_step(brief("x", epoch));
        assert_eq!(stranger, Err(ErrorCode::UnknownMemberId));
    }
}

#[test]
fn members_go_when_they_leave_or_are_silent() {
    let mut world = world_with_member();
    world.share_step(join("b")).unwrap();

    let written = world.log.len();
    assert_eq!(world.share_step(brief("b", -1)), Ok((-1, None)));
    assert_eq!(
        names(&world.log[written..]),
        [
            "Metadata",
            "-CurrentMemberAssignment",
            "-TargetAssignmentMember",
            "-MemberMetadata"
        ]
    );

    // A new coordinator begins the session again.
    world.pass(44 * SECOND);
    world.fail_over();
    world.pass(44 * SECOND);
    assert_eq!(world.share_group().group_state, "Stable");

    world.pass(SECOND);
    let group = world.share_group();
    assert_eq!(group.group_state, "Empty");
    assert_eq!((group.group_epoch, group.assignment_epoch), (5, 5));
}

#[test]
fn an_added_partition_is_consumed_from_its_beginning() {
    let mut world = world_with_member();
    world.change_cluster(|cluster| cluster.topics.get_mut("jobs").unwrap().1 = 3);
    world.pass(SECOND);
    world.share_step(brief("a", 2)).unwrap();

    assert_eq!(start_offsets(&world.report(&[])), [(2, Some(0))]);
    assert_eq!(
        world.share_step(brief("a", 3)),
        Ok((4, Some(vec![0, 1, 2])))
    );
}

#[test]
fn a_failed_topic_is_tried_again_in_a_higher_epoch_and_holds_no_other_back() {
    let mut world = world();
    let both = subscribe("a", 0, &["jobs", "mails"]);
    world.share_step(both).unwrap();
    let first = world.report(&[JOBS]);
    assert_eq!(world.share_step(brief("a", 2)), Ok((3, Some(vec![0]))));
    assert_eq!(world.state_changes, []);

    world.pass(SECOND);
    world.share_step(brief("a", 3)).unwrap();
    let second = world.report(&[]);
    assert!(second.state_epoch > first.state_epoch);
    assert_eq!(start_offsets(&second), [(0, Some(-1)), (1, Some(-1))]);
}

/// Otherwise the second attempt could reset partitions that the member consumes.
#[test]
fn after_a_failover_only_the_report_of_the_new_attempt_counts() {
    let mut world = world();
    world.share_step(join("a")).unwrap();
    world.fail_over();
    world.share_step(brief("a", 2)).unwrap();

    world.report(&[]);
    assert!(world.share_partitions().is_empty());
    world.report(&[]);
    assert_eq!(world.share_partitions()[&JOBS], [0, 1]);
}

#[test]
fn a_deleted_topic_is_forgotten_and_its_successor_is_new() {
    let mut world = world_with_member();
    let successor = Uuid([3; 16]);
    world.change_cluster(|cluster| {
        cluster.topics.insert("jobs".to_owned(), (successor, 1));
    });
    let deleted = (TopicName::new("jobs").unwrap(), JOBS);
    world.ask(Request::TopicsDeleted(vec![deleted]));
    assert!(world.share_partitions().is_empty());

    world.share_step(brief("a", 2)).unwrap();
    assert_eq!(start_offsets(&world.report(&[])), [(0, Some(-1))]);
    assert_eq!(world.share_step(brief("a", 3)), Ok((4, Some(vec![0]))));
}

#[test]
fn a_description_shows_what_members_were_told() {
    let mut world = world_with_member();
    let in_rack = Beat {
        rack_id: Some(Str::from("r1")),
        ..brief("a", 2)
    };
    assert_eq!(world.share_step(in_rack), Ok((2, None)));

    let group = world.share_group();
    assert_eq!(group.assignor_name, "simple");
    let member = &group.members[0];
    assert_eq!(member.rack_id.as_deref(), Some("r1"));
    assert_eq!(member.subscribed_topic_names, ["jobs"]);
    let topic = &member.assignment.topic_partitions[0];
    assert_eq!(
        (&*topic.topic_name, &*topic.partitions),
        ("jobs", &[0, 1][..])
    );
}

#[test]
fn invalid_heartbeats_create_nothing() {
    let long_name = "x".repeat(5 * 1024 * 1024);
    let nameless = Beat {
        group_id: Str::from(" "),
        ..join("a")
    };
    let rackless = Beat {
        rack_id: Some(Str::new()),
        ..join("a")
    };

    let mut world = world();
    for (request, code) in [
        (join(""), ErrorCode::InvalidRequest),
        (join(&"a".repeat(37)), ErrorCode::InvalidRequest),
        (nameless, ErrorCode::InvalidRequest),
        (rackless, ErrorCode::InvalidRequest),
        (brief("a", 0), ErrorCode::InvalidRequest),
        (subscribe("a", 0, &[]), ErrorCode::InvalidRequest),
        (brief("a", -2), ErrorCode::InvalidRequest),
        (brief("a", -1), ErrorCode::GroupIdNotFound),
        (brief("a", 1), ErrorCode::GroupIdNotFound),
        (
            subscribe("a", 0, &[&long_name]),
            ErrorCode::GroupMaxSizeReached,
        ),
    ] {
        assert_eq!(world.share_step(request), Err(code));
        assert!(world.groups.groups.is_empty() && world.log.is_empty());
    }
}

#[test]
fn a_full_group_refuses_only_new_members() {
    let mut world = world_with_member();
    world.change_cluster(|cluster| cluster.config.share.max_size = 1);
    assert_eq!(
        world.share_step(join("b")),
        Err(ErrorCode::GroupMaxSizeReached)
    );
    assert!(world.share_step(subscribe("a", 0, &["mails"])).is_ok());
}

#[test]
fn topics_beyond_the_limit_of_partitions_are_left_out_with_a_warning() {
    let mut world = world();
    world.change_cluster(|cluster| cluster.topics.get_mut("mails").unwrap().1 = 300_000);
    let both = subscribe("a", 0, &["jobs", "mails"]);
    world.share_step(both).unwrap();

    assert_eq!(world.report(&[]).actions.len(), 2);
    assert!(world.notes[1].contains("topic mails and later ones are not assigned"));
}

#[test]
fn share_groups_and_other_groups_refuse_each_other() {
    let mut world = world_with_member();
    world.share_step(brief("a", -1)).unwrap();
    assert_eq!(
        world.step(consumer_groups::join("a")),
        Err(ErrorCode::GroupIdNotFound)
    );

    let mut world = self::world();
    offsets::commit_error(&mut world, offsets::commit(JOBS, 5, ""));
    let response = world.share_response(join("a"));
    assert_eq!(
        response.error_message.as_deref(),
        Some("Group g is not a share group.")
    );
    assert_eq!(world.share_group().error_message, response.error_message);
}
