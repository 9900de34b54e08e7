//! Reassignments are started, completed, cancelled and listed, with Kafka's error codes for invalid
//! requests.

use milena_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use milena_wire::messages::list_partition_reassignments_request::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};
use milena_wire::messages::list_partition_reassignments_response::OngoingPartitionReassignment;

use super::*;

impl World {
    /// Reassigns a partition to `brokers`, or cancels its reassignment. Returns error code and
    /// message.
    pub(super) fn reassign(
        &mut self,
        name: &str,
        index: i32,
        brokers: Option<&[i32]>,
        may_resize: bool,
    ) -> (i16, Option<String>) {
        let partition = ReassignablePartition {
            partition_index: index,
            replicas: brokers.map(<[i32]>::to_vec),
            ..Default::default()
        };
        let topic = ReassignableTopic {
            name: Str::copy_from(name),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = AlterPartitionReassignmentsRequest {
            allow_replication_factor_change: may_resize,
            topics: vec![topic],
            ..Default::default()
        };

        match self.ask(Request::AlterReassignments(request)) {
            Reply::AlterReassignments(mut response) => {
                assert_eq!(
                    (
                        response.error_code,
                        response.allow_replication_factor_change
                    ),
                    (0, may_resize)
                );

                let one = response.responses.remove(0).partitions.remove(0);
                (
                    one.error_code,
                    one.error_message.map(|message| message.to_string()),
                )
            }
            other => panic!("{other:?}"),
        }
    }

    fn reassignments(&mut self, named: Option<(&str, i32)>) -> Vec<OngoingPartitionReassignment> {
        let topics = named.map(|(name, index)| {
            vec![ListPartitionReassignmentsTopics {
                name: Str::copy_from(name),
                partition_indexes: vec![index],
                ..Default::default()
            }]
        });

        match self.ask(Request::ListReassignments(
            ListPartitionReassignmentsRequest {
                topics,
                ..Default::default()
            },
        )) {
            Reply::ListReassignments(response) => response
                .topics
                .into_iter()
                .flat_map(|topic| topic.partitions)
                .collect(),
            other => panic!("{other:?}"),
        }
    }

    /// The leader of the topic's first partition requests this ISR.
    fn in_sync(&mut self, name: &str, isr: &[i32]) -> i16 {
        let leader = self
            .partition(name, 0)
            .leader
            .expect("the partition has a leader")
            .get();
        let data = self.isr_request(name, 0, isr);
        let request = self.alteration(leader, name, data);
        self.alter_partition(request).topics[0].partitions[0].error_code
    }
}

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Four brokers, and a topic `t` with replicas on the first two.
fn four() -> World {
    let mut world = World::new();
    for broker in 1..=4 {
        world.start(broker);
    }

    world.create(vec![with_config(
        assigned("t", &[(0, &[1, 2])]),
        &[("min.insync.replicas", Some("2"))],
    )]);
    world
}

#[test]
fn a_reassignment_completes_when_the_new_replicas_are_in_sync() {
    let mut world = four();
    assert_eq!(world.reassign("t", 0, Some(&[3, 4]), true), (0, None));
    let started = world.partition("t", 0).clone();
    assert_eq!(
        (&started.replicas, &started.adding),
        (&nodes(&[3, 4, 1, 2]), &nodes(&[3, 4]))
    );
    assert_eq!(
        (started.leader, started.leader_epoch.get()),
        (Some(NodeId(1)), 0),
        "no replica was removed, so the leader epoch stays"
    );
    assert_eq!(started.directory_of(NodeId(3)), Some(directory_of(3)));
    let listed = world.reassignments(None);
    assert_eq!(
        (
            listed.len(),
            &listed[0].adding_replicas,
            &listed[0].removing_replicas
        ),
        (1, &vec![3, 4], &vec![1, 2])
    );
    assert_eq!(world.reassignments(Some(("t", 0))), listed);
    assert_eq!(world.reassignments(Some(("t", 1))), []);

    assert_eq!(world.in_sync("t", &[1, 2, 3]), 0);
    assert!(
        world.partition("t", 0).is_reassigning(),
        "4 has not caught up"
    );
    // the requesting leader is removed itself
    assert_eq!(
        world.in_sync("t", &[1, 2, 3, 4]),
        code(ErrorCode::NewLeaderElected)
    );
    let done = world.partition("t", 0).clone();
    assert_eq!(
        (&done.replicas, &done.isr, done.leader),
        (&nodes(&[3, 4]), &nodes(&[3, 4]), Some(NodeId(3)))
    );
    assert!(!done.is_reassigning() && done.leader_epoch > started.leader_epoch);
    assert_eq!(world.reassignments(None), []);
}

#[test]
fn a_new_order_of_replicas_takes_effect_at_once_and_keeps_the_leader() {
    let mut world = four();
    assert_eq!(world.reassign("t", 0, Some(&[2, 1]), false), (0, None));
    let partition = world.partition("t", 0);
    assert_eq!(
        (&partition.replicas, partition.leader),
        (&nodes(&[2, 1]), Some(NodeId(1)))
    );
    assert!(!partition.is_reassigning());
    world.take_fresh();
    assert_eq!(world.reassign("t", 0, Some(&[2, 1]), false), (0, None));
    assert_eq!(world.take_fresh(), [], "a repeated request changes nothing");
}

#[test]
fn a_leader_that_stays_gets_a_new_epoch_when_replicas_are_removed() {
    let mut world = four();
    world.reassign("t", 0, Some(&[1, 3]), true);
    assert_eq!(world.in_sync("t", &[1, 2, 3]), 0);
    let done = world.partition("t", 0);
    assert_eq!(
        (&done.replicas, done.leader, done.leader_epoch.get()),
        (&nodes(&[1, 3]), Some(NodeId(1)), 1)
    );
}

#[test]
fn a_reassignment_can_be_cancelled_while_an_old_replica_is_in_sync() {
    let mut world = four();
    let none = code(ErrorCode::NoReassignmentInProgress);
    assert_eq!(world.reassign("t", 0, None, true).0, none);
    world.reassign("t", 0, Some(&[1, 3]), true);
    assert_eq!(world.reassign("t", 0, None, true), (0, None));
    let partition = world.partition("t", 0);
    assert_eq!(
        (&partition.replicas, partition.is_reassigning()),
        (&nodes(&[1, 2]), false)
    );

    // 2 is behind, and the newly acknowledged records are on 1 and 3
    world.reassign("t", 0, Some(&[1, 3, 4]), true);
    assert_eq!(world.in_sync("t", &[1, 3]), 0);
    assert_eq!(world.reassign("t", 0, None, true), (0, None));
    assert_eq!(world.partition("t", 0).replicas, nodes(&[1, 2]));
}

#[test]
fn a_changed_reassignment_can_be_cancelled_completely() {
    let mut world = four();
    world.reassign("t", 0, Some(&[3, 4]), true);
    world.take_fresh();
    assert_eq!(world.reassign("t", 0, Some(&[3, 4]), true), (0, None));
    assert_eq!(world.take_fresh(), []);

    // a replica of the first target does not stay after the second one
    world.reassign("t", 0, Some(&[3, 1]), true);
    assert_eq!(world.partition("t", 0).replicas, nodes(&[3, 1, 2]));
    assert_eq!(world.reassign("t", 0, None, true), (0, None));
    assert_eq!(world.partition("t", 0).replicas, nodes(&[1, 2]));
}

#[test]
fn a_changed_reassignment_keeps_the_only_replica_with_all_records() {
    for has_crashed in [false, true] {
        let mut world = four();
        world.create(vec![assigned("u", &[(0, &[1])])]);
        world.reassign("u", 0, Some(&[2, 3]), true);
        assert_eq!(world.in_sync("u", &[1, 2]), 0);

        // 2 takes records alone, and then goes down as well.
        for broker in [1, 2] {
            world.beat(BrokerHeartbeatRequest {
                want_fence: true,
                ..world.heartbeat(broker)
            });
        }
        if has_crashed {
            world.pass(2 * SESSION);
            let restarted = world.registration(2, -1);
            assert_eq!(world.register(restarted).error_code, 0);
        }

        assert_eq!(world.reassign("u", 0, Some(&[1, 4]), true), (0, None));
        assert_eq!(world.partition("u", 0).replicas, nodes(&[1, 4, 2]));
        world.beat(world.heartbeat(2));
        assert_eq!(world.partition("u", 0).leader, Some(NodeId(2)));
    }
}

#[test]
fn a_replica_that_is_being_added_is_elected_only_by_an_operator() {
    let mut world = World::new();
    for broker in 1..=3 {
        world.start(broker);
    }

    let unclean = [("unclean.leader.election.enable", Some("true"))];
    world.create(vec![with_config(assigned("t", &[(0, &[1])]), &unclean)]);
    world.reassign("t", 0, Some(&[3]), true);
    let beat = BrokerHeartbeatRequest {
        want_fence: true,
        ..world.heartbeat(1)
    };
    world.beat(beat);
    assert_eq!(world.partition("t", 0).leader, None, "3 has no records yet");
    world.elect(1, Some(("t", 0)));
    assert_eq!(world.partition("t", 0).leader, Some(NodeId(3)));
}

#[test]
fn a_reassignment_does_not_complete_without_a_replica_that_can_lead() {
    let mut world = four();
    world.reassign("t", 0, Some(&[3]), true);

    // broker 3 now has another disk: the replica can follow, but counts only after the broker
    // reported its directory
    let incarnation_id = world
        .controller
        .image()
        .broker(NodeId(3))
        .expect("registered")
        .incarnation;
    let request = BrokerRegistrationRequest {
        incarnation_id,
        log_dirs: vec![directory_of(9)],
        ..world.registration(3, -1)
    };
    assert_eq!(world.register(request).error_code, 0);

    let beat = world.heartbeat(3);
    world.beat(beat);
    assert_eq!(
        world.in_sync("t", &[1, 2, 3]),
        code(ErrorCode::IneligibleReplica)
    );

    let partition = world.partition("t", 0);
    assert!(
        partition.is_reassigning() && partition.leader == Some(NodeId(1)),
        "{partition:?}"
    );
}

#[test]
fn the_last_in_sync_replica_is_not_removed_by_a_cancellation() {
    let mut world = World::new();
    for broker in 1..=4 {
        world.start(broker);
    }

    world.create(vec![assigned("t", &[(0, &[1, 2])])]);
    world.reassign("t", 0, Some(&[3, 4]), true);
    assert_eq!(world.in_sync("t", &[1, 2, 3]), 0);

    for stopped in [1, 2] {
        let beat = BrokerHeartbeatRequest {
            want_fence: true,
            ..world.heartbeat(stopped)
        };
        world.beat(beat);
    }

    assert_eq!(world.partition("t", 0).isr, nodes(&[3]));
    let (error, message) = world.reassign("t", 0, None, true);
    assert_eq!(
        error,
        code(ErrorCode::InvalidReplicaAssignment),
        "{message:?}"
    );
    assert!(
        message
            .expect("the error has a message")
            .contains("unclean leader election")
    );
}

#[test]
fn invalid_reassignments_are_rejected() {
    let mut world = four();
    let mut rejected = |name, index, brokers: &[i32], may_resize, expected: ErrorCode| {
        let (got, message) = world.reassign(name, index, Some(brokers), may_resize);
        assert_eq!(
            got,
            code(expected),
            "{name}-{index} to {brokers:?}: {message:?}"
        );
        message.expect("the error has a message")
    };
    rejected("u", 0, &[1], true, ErrorCode::UnknownTopicOrPartition);
    rejected("t", 7, &[1], true, ErrorCode::UnknownTopicOrPartition);
    rejected("t", 0, &[], true, ErrorCode::InvalidReplicaAssignment);
    rejected("t", 0, &[1, 1], true, ErrorCode::InvalidReplicaAssignment);
    rejected("t", 0, &[1, 9], true, ErrorCode::InvalidReplicaAssignment);

    let message = rejected(
        "t",
        0,
        &[1, 3, 4],
        false,
        ErrorCode::InvalidReplicationFactor,
    );
    assert_eq!(message, "The replication factor is changed from 2 to 3");
}
