//! Replicas that return from a crash, or with an older copy of their volume.

use milena_types::{ErrorCode, LeaderEpoch, TopicIdPartition};

use super::*;
use crate::{LogEnd, LogEnds, REPORTS_LOG_ENDS};

impl World {
    /// Three brokers have crashed together. Broker 1 led `t`, and all are eligible.
    fn after_a_crash() -> World {
        let mut world = World::new();
        for broker in 1..=3 {
            world.start_reporting(broker, -1);
        }

        world.create(vec![assigned("t", &[(0, &[1, 2, 3])])]);
        world.pass(2 * SESSION);
        world
    }

    fn start_reporting(&mut self, broker: i32, previous_epoch: i64) -> i64 {
        let mut request = syncing(self.registration(broker, previous_epoch));
        request.features.push(Feature {
            name: Str::from(REPORTS_LOG_ENDS),
            ..Default::default()
        });
        let epoch = self.register(request).broker_epoch;
        assert!(!self.beat(self.heartbeat(broker)).is_fenced);
        epoch
    }

    /// Returns the leader after the report.
    fn report_end(&mut self, broker: i32, (last_epoch, offset): (i32, i64)) -> Option<i32> {
        let id = TopicIdPartition {
            topic_id: self.controller.image().topic("t").unwrap().id,
            partition: PartitionIndex(0),
        };
        let end = LogEnd {
            leader_epoch: self.partition("t", 0).leader_epoch,
            last_epoch: LeaderEpoch(last_epoch),
            offset: Offset(offset),
        };

        let mut heartbeat = self.heartbeat(broker);
        LogEnds(BTreeMap::from([(id, end)])).attach(&mut heartbeat);
        self.beat(heartbeat);
        self.partition("t", 0).leader.map(NodeId::get)
    }
}

#[test]
fn of_two_crashed_replicas_the_one_with_the_longer_log_leads() {
    for (first, second, leader) in [
        ((0, 100), (0, 200), 2),
        ((0, 200), (0, 100), 1),
        ((0, 200), (0, 200), 1),
        ((0, 300), (1, 200), 2),
        ((0, 100), (-1, 200), 2),
    ] {
        let mut world = World::after_a_crash();
        world.start_reporting(1, -1);
        assert_eq!(world.report_end(1, first), None);

        world.start_reporting(2, -1);
        assert_eq!(world.report_end(2, second), Some(leader));
        assert_eq!(world.partition("t", 0).last_known_elr, []);
    }
}

#[test]
fn neither_a_clean_restart_nor_another_controller_confirms_a_replica() {
    let mut world = World::after_a_crash();
    let epoch = world.start_reporting(1, -1);
    world.fail_over();
    world.pass(2 * SESSION);
    world.start_reporting(1, epoch);
    assert_eq!(world.report_end(1, (0, 100)), None);

    // This one was only cut off.
    world.beat(world.heartbeat(3));
    assert_eq!(world.partition("t", 0).leader, Some(NodeId(3)));
}

#[test]
fn the_report_of_an_earlier_process_does_not_count() {
    let mut world = World::after_a_crash();
    world.start_reporting(1, -1);
    world.report_end(1, (0, 200));
    world.pass(2 * SESSION);

    world.start_reporting(1, -1);
    world.start_reporting(2, -1);
    assert_eq!(world.report_end(2, (0, 200)), None);
    assert_eq!(world.report_end(1, (0, 100)), Some(2));
}

#[test]
fn the_last_leader_leads_if_the_others_register_and_then_stay_silent() {
    let mut world = World::after_a_crash();
    for broker in 1..=3 {
        world.start_reporting(broker, -1);
    }

    world.pass(SESSION / 2);
    assert_eq!(world.report_end(1, (0, 100)), None);
    world.pass(SESSION / 2);
    assert_eq!(world.report_end(1, (0, 100)), Some(1));
}

#[test]
fn the_last_leader_waits_longer_for_a_broker_that_sends_heartbeats() {
    let mut world = World::after_a_crash();
    for broker in 1..=3 {
        world.start_reporting(broker, -1);
    }

    world.beat(world.heartbeat(2));
    for half_sessions in 1..=20 {
        world.pass(SESSION / 2);
        world.beat(world.heartbeat(2));
        let expected = (half_sessions == 20).then_some(1);
        assert_eq!(world.report_end(1, (0, 100)), expected);
    }
}

#[test]
fn an_operator_ends_the_wait_with_an_election_or_by_giving_up_the_others() {
    let mut world = World::after_a_crash();
    world.start_reporting(2, -1);
    assert_eq!(world.elect_code(1, "t", 0), 0);
    assert_eq!(world.partition("t", 0).leader, Some(NodeId(2)));
    assert!(is_recovering(world.partition("t", 0)), "it is unclean");

    let mut world = World::after_a_crash();
    world.start_reporting(2, -1);
    world.unregister(1);
    assert_eq!(world.report_end(2, (0, 100)), None);
    world.unregister(3);
    assert_eq!(world.report_end(2, (0, 100)), Some(2));
}

#[test]
fn a_move_is_not_cancelled_in_favour_of_an_unconfirmed_or_unregistered_replica() {
    for is_unregistered in [false, true] {
        let mut world = World::new();
        for broker in 1..=3 {
            world.start_reporting(broker, -1);
        }
        world.create(vec![assigned("t", &[(0, &[1])])]);
        assert_eq!(world.reassign("t", 0, Some(&[2, 3]), true).0, 0);
        assert_eq!(world.set_isr("t", &[1, 2]), 0);

        world.pass(2 * SESSION);
        if is_unregistered {
            world.unregister(1);
        } else {
            world.start_reporting(1, -1);
        }
        let (code, _) = world.reassign("t", 0, None, true);
        assert_eq!(code, ErrorCode::InvalidReplicaAssignment.code());
    }
}

#[test]
fn no_replica_waits_for_a_comparison_that_a_controller_cannot_make() {
    let mut world = World::after_a_crash();
    world.controller_starts(101);
    world.start_reporting(2, -1);
    assert_eq!(world.partition("t", 0).leader, Some(NodeId(2)));
}

#[test]
fn two_followers_wait_a_session_for_a_last_leader_that_is_starting() {
    let mut world = World::after_a_crash();
    for broker in 1..=3 {
        world.start_reporting(broker, -1);
    }

    world.pass(SESSION / 2);
    assert_eq!(world.report_end(2, (0, 100)), None);
    assert_eq!(world.report_end(3, (0, 100)), None);
    world.pass(SESSION / 2);
    assert_eq!(world.report_end(2, (0, 100)), Some(2));
}
