//! Tests of a single replica, next to a simple model of its log and its followers.

use std::sync::Arc;
use std::time::Duration;

use milena_machine::{Now, React};
use milena_types::{
    BrokerEpoch, ErrorCode, HighWatermark, Instant, LeaderEpoch, LogEndOffset, LogStartOffset,
    NodeId, Offset, PartitionEpoch, Timestamp,
};
use proptest::prelude::*;

use crate::{
    AckWait, Acknowledgement, Acks, Action, Altered, EpochEnd, Event, FetchAnswer, FollowerFetch,
    Leadership, OpenedLog, Replica, ReplicaConfig, Verdict,
};

const LOCAL: NodeId = NodeId(1);
const NOW: Now = Now {
    monotonic: Instant(0),
    wall: Timestamp(0),
};
const LAG: Duration = Duration::from_secs(30);
const CONFIG: ReplicaConfig = ReplicaConfig {
    min_insync_replicas: 1,
    durable_acks: true,
    lag_time_max: LAG,
};

fn end(offset: i64) -> LogEndOffset {
    LogEndOffset(Offset(offset))
}

fn watermark(offset: i64) -> HighWatermark {
    HighWatermark(Offset(offset))
}

fn leadership(epoch: i32, partition_epoch: i32, replicas: &[i32], isr: &[i32]) -> Leadership {
    Leadership {
        leader_epoch: LeaderEpoch(epoch),
        partition_epoch: PartitionEpoch(partition_epoch),
        replicas: replicas.iter().copied().map(NodeId).collect(),
        isr: isr.iter().copied().map(NodeId).collect(),
    }
}

fn opened(config: ReplicaConfig, log_end: i64, high_watermark: i64) -> Replica {
    Replica::new(
        LOCAL,
        config,
        OpenedLog {
            log_end: end(log_end),
            high_watermark: watermark(high_watermark),
        },
    )
}

fn send(replica: &mut Replica, event: Event) -> Vec<Action> {
    let mut actions = Vec::new();
    replica.on_event(event, NOW, &mut actions);
    actions
}

/// The log start offset of a follower that has deleted nothing.
const START: LogStartOffset = LogStartOffset(Offset::ZERO);

fn fetched(replica: i32, log_end: i64) -> Event {
    let replica = NodeId(replica);
    let broker_epoch = BrokerEpoch(-1);
    Event::Fetched(FollowerFetch {
        replica,
        broker_epoch,
        log_end: end(log_end),
        received_end: end(log_end),
        log_start: START,
    })
}

fn wait(acks: Acks, epoch: i32, required: i64) -> AckWait {
    AckWait {
        acks,
        leader_epoch: LeaderEpoch(epoch),
        required: end(required),
    }
}

#[test]
fn a_follower_that_is_always_syncing_stays_in_the_isr_and_one_that_hangs_leaves() {
    for is_hung in [false, true] {
        let mut replica = opened(CONFIG, 0, 0);
        let both = leadership(1, 1, &[1, 2], &[1, 2]);
        send(&mut replica, Event::BecomeLeader(both));

        // One record comes each second, and the follower needs three more to sync it.
        let mut actions = Vec::new();
        for second in 4..100 {
            let durable = if is_hung { 0 } else { second - 4 };
            let fetch = FollowerFetch {
                replica: NodeId(2),
                broker_epoch: BrokerEpoch(-1),
                log_end: end(durable),
                received_end: end(second - 1),
                log_start: START,
            };
            let log_end = end(second);
            let monotonic = Instant(0).after(Duration::from_secs(second.unsigned_abs()));
            for event in [
                Event::Appended { log_end },
                Event::Durable { log_end },
                Event::Fetched(fetch),
                Event::CheckFollowerLag,
            ] {
                replica.on_event(event, Now { monotonic, ..NOW }, &mut actions);
            }
            assert_eq!(replica.high_watermark(), watermark(durable));
        }

        let shrinks = |action: &Action| matches!(action, Action::AlterPartition(_));
        assert_eq!(actions.iter().any(shrinks), is_hung);
    }
}

#[test]
fn a_sole_replica_commits_only_durable_records() {
    let mut replica = opened(CONFIG, 3, 2);
    assert_eq!(
        replica.check_append(Acks::All),
        Err(ErrorCode::NotLeaderOrFollower)
    );

    let actions = send(
        &mut replica,
        Event::BecomeLeader(leadership(4, 7, &[1], &[1])),
    );

    let epoch = LeaderEpoch(4);
    assert_eq!(
        actions,
        [
            Action::AssignEpochStart {
                leader_epoch: epoch,
                start: end(3)
            },
            Action::AdvanceHighWatermark {
                leader_epoch: epoch,
                high_watermark: watermark(3)
            },
            Action::ReviewWaiters,
        ]
    );

    assert_eq!(replica.check_append(Acks::All), Ok(epoch));
    assert_eq!(send(&mut replica, Event::Appended { log_end: end(8) }), []);

    for acks in [Acks::Leader, Acks::All] {
        assert_eq!(
            replica.acknowledgement(wait(acks, 4, 8)),
            Acknowledgement::Wait
        );
    }

    let actions = send(&mut replica, Event::Durable { log_end: end(6) });
    let advance = Action::AdvanceHighWatermark {
        leader_epoch: epoch,
        high_watermark: watermark(6),
    };
    assert_eq!(actions, [advance, Action::ReviewWaiters]);
    assert_eq!(
        replica.acknowledgement(wait(Acks::All, 4, 6)),
        Acknowledgement::Done(ErrorCode::None)
    );
    assert_eq!(
        replica.acknowledgement(wait(Acks::All, 4, 7)),
        Acknowledgement::Wait
    );
    assert_eq!(
        send(&mut replica, Event::Durable { log_end: end(5) }),
        [],
        "a late report changes nothing"
    );
}

#[test]
fn without_durable_acks_appended_records_count_as_in_kafka() {
    let mut replica = opened(
        ReplicaConfig {
            durable_acks: false,
            ..CONFIG
        },
        0,
        0,
    );

    send(
        &mut replica,
        Event::BecomeLeader(leadership(0, 0, &[1], &[1])),
    );
    send(&mut replica, Event::Appended { log_end: end(5) });
    assert_eq!(replica.high_watermark(), watermark(5));
    assert_eq!(
        replica.acknowledgement(wait(Acks::All, 0, 5)),
        Acknowledgement::Done(ErrorCode::None)
    );
}

#[test]
fn min_insync_replicas_refuses_before_and_after_the_append() {
    let config = ReplicaConfig {
        min_insync_replicas: 2,
        ..CONFIG
    };
    let mut replica = opened(config, 0, 0);
    send(
        &mut replica,
        Event::BecomeLeader(leadership(0, 0, &[1, 2], &[1, 2])),
    );
    send(&mut replica, Event::Appended { log_end: end(2) });
    send(&mut replica, Event::Durable { log_end: end(2) });
    assert_eq!(
        replica.high_watermark(),
        watermark(0),
        "the other replica has not fetched"
    );
    send(&mut replica, fetched(2, 1));
    assert_eq!(replica.high_watermark(), watermark(1));
    send(
        &mut replica,
        Event::BecomeLeader(leadership(0, 1, &[1, 2], &[1])),
    );
    assert_eq!(
        replica.high_watermark(),
        watermark(1),
        "nothing is committed below the minimum"
    );
    assert_eq!(
        replica.check_append(Acks::All),
        Err(ErrorCode::NotEnoughReplicas)
    );
    assert_eq!(replica.check_append(Acks::Leader), Ok(LeaderEpoch(0)));

    let after = Acknowledgement::Done(ErrorCode::NotEnoughReplicasAfterAppend);
    assert_eq!(replica.acknowledgement(wait(Acks::All, 0, 1)), after);
    assert_eq!(
        replica.acknowledgement(wait(Acks::All, 0, 2)),
        Acknowledgement::Wait
    );

    let actions = send(&mut replica, Event::ConfigChanged(CONFIG));
    let advance = Action::AdvanceHighWatermark {
        leader_epoch: LeaderEpoch(0),
        high_watermark: watermark(2),
    };
    assert_eq!(actions, [advance, Action::ReviewWaiters]);
}

#[test]
fn a_consumer_is_sent_only_to_followers_that_have_the_offset() {
    let mut replica = opened(CONFIG, 0, 0);
    send(
        &mut replica,
        Event::BecomeLeader(leadership(0, 0, &[1, 2, 3, 4], &[1, 2, 3])),
    );
    send(&mut replica, Event::Appended { log_end: end(9) });

    let Event::Fetched(whole) = fetched(2, 9) else {
        unreachable!()
    };

    let deleted = FollowerFetch {
        log_start: LogStartOffset(Offset(5)),
        replica: NodeId(3),
        ..whole
    };
    let out_of_sync = FollowerFetch {
        replica: NodeId(4),
        log_end: end(1),
        ..whole
    };
    for fetch in [whole, deleted, out_of_sync] {
        send(&mut replica, Event::Fetched(fetch));
    }

    let at = |offset: i64| -> Vec<i32> {
        replica
            .in_sync_at(Offset(offset))
            .iter()
            .map(|(id, _)| id.get())
            .collect()
    };

    assert_eq!(
        (at(0), at(4), at(5), at(9)),
        (vec![2], vec![2], vec![2, 3], vec![2, 3])
    );
}

#[test]
fn a_minimum_above_the_replica_count_counts_as_the_replica_count() {
    let mut replica = opened(
        ReplicaConfig {
            min_insync_replicas: 3,
            ..CONFIG
        },
        0,
        0,
    );

    send(
        &mut replica,
        Event::BecomeLeader(leadership(0, 0, &[1], &[1])),
    );
    assert_eq!(replica.check_append(Acks::All), Ok(LeaderEpoch(0)));
}

#[test]
fn regained_leadership_does_not_confirm_earlier_appends() {
    let mut replica = opened(CONFIG, 0, 0);
    send(
        &mut replica,
        Event::BecomeLeader(leadership(1, 0, &[1], &[1])),
    );
    send(&mut replica, Event::Appended { log_end: end(1) });

    assert_eq!(
        send(
            &mut replica,
            Event::Follow {
                leader_epoch: LeaderEpoch(2),
                leader: None
            }
        ),
        [Action::ReviewWaiters]
    );

    let lost = Acknowledgement::Done(ErrorCode::NotLeaderOrFollower);
    assert_eq!(replica.acknowledgement(wait(Acks::All, 1, 1)), lost);
    assert_eq!(
        replica.check_leader(LeaderEpoch(1)),
        Err(ErrorCode::FencedLeaderEpoch)
    );
    assert_eq!(
        replica.check_leader(LeaderEpoch(2)),
        Err(ErrorCode::NotLeaderOrFollower)
    );

    assert_eq!(
        send(
            &mut replica,
            Event::BecomeLeader(leadership(2, 9, &[1], &[1]))
        ),
        [],
        "it was already told that it does not lead in that epoch"
    );

    send(
        &mut replica,
        Event::BecomeLeader(leadership(3, 2, &[1], &[1])),
    );
    send(&mut replica, Event::Durable { log_end: end(1) });
    assert_eq!(replica.acknowledgement(wait(Acks::All, 1, 1)), lost);
    assert_eq!(
        replica.acknowledgement(wait(Acks::All, 3, 1)),
        Acknowledgement::Done(ErrorCode::None)
    );
}

#[test]
fn an_uninterrupted_leader_confirms_appends_of_earlier_epochs() {
    let mut replica = opened(CONFIG, 0, 0);
    send(
        &mut replica,
        Event::BecomeLeader(leadership(1, 0, &[1], &[1])),
    );
    send(&mut replica, Event::Appended { log_end: end(1) });
    send(
        &mut replica,
        Event::BecomeLeader(leadership(2, 1, &[1], &[1])),
    );
    send(&mut replica, Event::Durable { log_end: end(1) });
    assert_eq!(
        replica.acknowledgement(wait(Acks::All, 1, 1)),
        Acknowledgement::Done(ErrorCode::None)
    );
}

#[test]
fn the_latest_offset_is_unavailable_below_the_epoch_start() {
    let mut replica = opened(CONFIG, 5, 3);
    assert_eq!(
        replica.latest_for_client(),
        Err(ErrorCode::NotLeaderOrFollower)
    );
    send(
        &mut replica,
        Event::BecomeLeader(leadership(1, 0, &[1, 2], &[1, 2])),
    );
    assert_eq!(
        replica.latest_for_client(),
        Err(ErrorCode::OffsetNotAvailable)
    );
    send(&mut replica, fetched(2, 5));
    assert_eq!(replica.latest_for_client(), Ok(watermark(5)));
}

#[test]
fn a_saved_high_watermark_is_capped_at_the_log_end() {
    assert_eq!(opened(CONFIG, 4, 9).high_watermark(), watermark(4));
    assert_eq!(opened(CONFIG, 4, -1).high_watermark(), watermark(0));
}

#[derive(Clone, Debug)]
enum Step {
    Lead { new_epoch: bool, isr: Vec<i32> },
    Stop,
    Append(i64),
    Sync(i64),
    Follow { replica: i32, log_end: i64 },
    Configure(ReplicaConfig),
}

fn config() -> impl Strategy<Value = ReplicaConfig> {
    (1u32..4, any::<bool>()).prop_map(|(min_insync_replicas, durable_acks)| ReplicaConfig {
        min_insync_replicas,
        durable_acks,
        ..CONFIG
    })
}

fn step() -> impl Strategy<Value = Step> {
    let isr = prop::sample::select(vec![vec![1], vec![1, 2], vec![3, 1], vec![1, 2, 3]]);
    prop_oneof![
        2 => (any::<bool>(), isr).prop_map(|(new_epoch, isr)| Step::Lead { new_epoch, isr }),
        1 => Just(Step::Stop),
        4 => (1i64..5).prop_map(Step::Append),
        4 => (0i64..8).prop_map(Step::Sync),
        4 => (2i32..5, 0i64..40).prop_map(|(replica, log_end)| Step::Follow { replica, log_end }),
        1 => config().prop_map(Step::Configure),
    ]
}

/// The expected state, tracked independently of the replica.
struct Simulation {
    replica: Replica,
    epoch: i32,
    partition_epoch: i32,
    log_end: i64,
    durable: i64,
    parked: Vec<AckWait>,
}

impl Simulation {
    fn event(&mut self, step: Step) -> Event {
        match step {
            Step::Lead { new_epoch, isr } => {
                self.epoch += i32::from(new_epoch);
                self.partition_epoch += 1;
                Event::BecomeLeader(leadership(
                    self.epoch,
                    self.partition_epoch,
                    &[1, 2, 3],
                    &isr,
                ))
            }
            Step::Stop => {
                self.epoch += 1;
                Event::Follow {
                    leader_epoch: LeaderEpoch(self.epoch),
                    leader: None,
                }
            }
            Step::Append(count) => {
                if let Ok(leader_epoch) = self.replica.check_append(Acks::All) {
                    self.log_end += count;
                    self.parked.push(AckWait {
                        acks: Acks::All,
                        leader_epoch,
                        required: end(self.log_end),
                    });
                }

                Event::Appended {
                    log_end: end(self.log_end),
                }
            }
            Step::Sync(back) => {
                // syncs may be reported late and out of order
                let reported = (self.log_end - back).max(0);
                self.durable = self.durable.max(reported);
                Event::Durable {
                    log_end: end(reported),
                }
            }
            Step::Follow { replica, log_end } => fetched(replica, log_end),
            Step::Configure(config) => Event::ConfigChanged(config),
        }
    }

    /// Checks every acknowledgement: no confirmed record can be lost.
    fn check_acknowledgements(&mut self) {
        let replica = &self.replica;
        let durable = self.durable;

        self.parked
            .retain(|wait| match replica.acknowledgement(*wait) {
                Acknowledgement::Wait => true,
                Acknowledgement::Done(ErrorCode::None) => {
                    let leadership = replica.leadership().expect("only a leader confirms");
                    let min = (replica.config().min_insync_replicas as usize)
                        .min(leadership.replicas.len());
                    assert!(leadership.isr.len() >= min, "L13");
                    assert!(wait.required.offset() <= replica.high_watermark().offset());
                    false
                }
                Acknowledgement::Done(_) => false,
            });

        assert_eq!(replica.durable_end(), end(durable));
    }
}

proptest! {
    #[test]
    fn the_high_watermark_only_rises_and_covers_replicated_records(
        first in config(),
        steps in prop::collection::vec(step(), 1..80),
    ) {
        let replica = opened(first, 0, 0);
        let mut simulation =
            Simulation { replica, epoch: 0, partition_epoch: 0, log_end: 0, durable: 0, parked: Vec::new() };
        for step in steps {
            let before = simulation.replica.high_watermark();
            let waiting: Vec<_> = simulation.parked.iter().map(|wait| simulation.replica.acknowledgement(*wait)).collect();
            let parked = simulation.parked.clone();
            let event = simulation.event(step);
            let actions = send(&mut simulation.replica, event);
            let after = simulation.replica.high_watermark();
            prop_assert!(after >= before);
            let advanced = actions.iter().any(|action| {
                matches!(action, Action::AdvanceHighWatermark { high_watermark, .. } if *high_watermark == after)
            });
            prop_assert_eq!(advanced, after > before);
            if after > before && simulation.replica.config().durable_acks {
                prop_assert!(after.offset() <= Offset(simulation.durable));
            }
            // when the answer for a waiting request changed, the replica must ask for a review
            let changed = parked.iter().zip(&waiting).any(|(wait, old)| simulation.replica.acknowledgement(*wait) != *old);
            prop_assert!(!changed || actions.contains(&Action::ReviewWaiters));
            simulation.check_acknowledgements();
        }
    }
}

fn active(brokers: &[(i32, i64)]) -> Event {
    let active = brokers
        .iter()
        .map(|(node, epoch)| (NodeId(*node), BrokerEpoch(*epoch)));
    Event::BrokersChanged(Arc::new(active.collect()))
}

fn fetched_as(replica: i32, broker_epoch: i64, log_end: i64) -> Event {
    let replica = NodeId(replica);
    let broker_epoch = BrokerEpoch(broker_epoch);
    Event::Fetched(FollowerFetch {
        replica,
        broker_epoch,
        log_end: end(log_end),
        received_end: end(log_end),
        log_start: START,
    })
}

fn proposed_isr(actions: &[Action]) -> Option<Vec<(i32, i64)>> {
    actions.iter().find_map(|action| match action {
        Action::AlterPartition(alteration) => Some(
            alteration
                .isr
                .iter()
                .map(|(node, epoch)| (node.get(), epoch.get()))
                .collect(),
        ),
        _ => None,
    })
}

/// A leader alone in the ISR, with two more replicas and 5 records in its log.
fn leader_alone_in_isr() -> Replica {
    let mut replica = opened(CONFIG, 5, 0);
    send(&mut replica, active(&[(1, 10), (2, 20), (3, 30)]));
    send(
        &mut replica,
        Event::BecomeLeader(leadership(1, 1, &[1, 2, 3], &[1])),
    );
    replica
}

#[test]
fn an_isr_change_contains_the_broker_epochs_of_the_fetches() {
    let mut replica = leader_alone_in_isr();
    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(2, 20, 4))),
        None,
        "it lacks committed records"
    );
    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(2, 19, 5))),
        None,
        "an earlier incarnation (KIP-903)"
    );
    assert_eq!(
        replica.check_follower(LeaderEpoch(1), NodeId(2), BrokerEpoch(19)),
        Err(ErrorCode::NotLeaderOrFollower)
    );
    assert_eq!(
        replica.check_follower(LeaderEpoch(1), NodeId(4), BrokerEpoch(1)),
        Err(ErrorCode::UnknownLeaderEpoch)
    );
    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(2, 20, 5))),
        Some(vec![(1, 10), (2, 20)])
    );
    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(3, 30, 5))),
        None,
        "one change at a time"
    );
    send(&mut replica, active(&[(1, 10), (2, 20)]));

    let isr = vec![NodeId(1), NodeId(2)];
    let altered = Altered {
        leader_epoch: LeaderEpoch(1),
        partition_epoch: PartitionEpoch(2),
        isr,
    };

    send(
        &mut replica,
        Event::Altered {
            asked_on: PartitionEpoch(1),
            outcome: Ok(altered),
        },
    );

    assert_eq!(replica.leadership().map(|now| now.isr.len()), Some(2));
    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(3, 30, 5))),
        None,
        "broker 3 is not active (KIP-841)"
    );
}

#[test]
fn a_repeated_isr_change_keeps_its_broker_epochs() {
    let mut replica = leader_alone_in_isr();
    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(2, 20, 5))),
        Some(vec![(1, 10), (2, 20)])
    );

    // replica 2 lost its disk and registered again
    send(&mut replica, active(&[(1, 10), (2, 21)]));
    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(2, 21, 0))),
        None
    );

    let unknown = Event::Altered {
        asked_on: PartitionEpoch(1),
        outcome: Err(ErrorCode::RequestTimedOut),
    };
    assert_eq!(
        proposed_isr(&send(&mut replica, unknown)),
        Some(vec![(1, 10), (2, 20)]),
        "the controller rejects the old broker epoch"
    );
}

#[test]
fn a_lost_request_for_a_broker_that_has_registered_again_is_given_up_at_once() {
    let mut replica = leader_alone_in_isr();
    let answer = |code| Event::Altered {
        asked_on: PartitionEpoch(1),
        outcome: Err(code),
    };
    send(&mut replica, fetched_as(2, 20, 5));
    send(&mut replica, answer(ErrorCode::RequestTimedOut));
    let mut answer_to_rejection = |registered: i64| {
        send(&mut replica, active(&[(1, 10), (2, registered)]));
        proposed_isr(&send(&mut replica, answer(ErrorCode::IneligibleReplica)))
    };
    let repeated = Some(vec![(1, 10), (2, 20)]);
    assert_eq!(
        answer_to_rejection(20),
        repeated,
        "the lost copy may arrive"
    );
    assert_eq!(answer_to_rejection(21), repeated, "it may have arrived");
    assert_eq!(answer_to_rejection(21), None);

    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(2, 21, 5))),
        Some(vec![(1, 10), (2, 21)])
    );
}

#[test]
fn a_follower_that_the_controller_refuses_does_not_hold_back_the_high_watermark() {
    let mut replica = leader_alone_in_isr();
    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(2, 20, 5))),
        Some(vec![(1, 10), (2, 20)])
    );
    send(&mut replica, Event::Appended { log_end: end(8) });
    send(&mut replica, Event::Durable { log_end: end(8) });
    assert_eq!(
        replica.acknowledgement(wait(Acks::All, 1, 8)),
        Acknowledgement::Wait
    );

    // its log directory has failed, but its broker stays active
    send(
        &mut replica,
        Event::Altered {
            asked_on: PartitionEpoch(1),
            outcome: Err(ErrorCode::IneligibleReplica),
        },
    );

    assert_eq!(
        replica.acknowledgement(wait(Acks::All, 1, 8)),
        Acknowledgement::Done(ErrorCode::None)
    );
    assert_eq!(
        proposed_isr(&send(&mut replica, fetched_as(2, 20, 8))),
        Some(vec![(1, 10), (2, 20)])
    );
}

#[test]
fn a_lagging_follower_counts_until_the_controller_removes_it() {
    let mut replica = opened(CONFIG, 5, 0);
    send(&mut replica, active(&[(1, 10), (2, 20)]));
    send(
        &mut replica,
        Event::BecomeLeader(leadership(1, 1, &[1, 2], &[1, 2])),
    );

    let at = |seconds: u64| Now {
        monotonic: NOW.monotonic.after(Duration::from_secs(seconds)),
        ..NOW
    };
    let check_lag = |replica: &mut Replica, seconds| {
        let mut actions = Vec::new();
        replica.on_event(Event::CheckFollowerLag, at(seconds), &mut actions);
        actions
    };
    assert_eq!(replica.lag_deadline(), Some(at(30).monotonic));
    assert_eq!(
        check_lag(&mut replica, 30),
        [],
        "a follower has the full lag time for its first fetch"
    );
    assert_eq!(
        proposed_isr(&check_lag(&mut replica, 31)),
        Some(vec![(1, 10)])
    );
    assert_eq!(
        replica.high_watermark(),
        watermark(0),
        "2 may still be in sync (KIP-497)"
    );

    let unknown = Event::Altered {
        asked_on: PartitionEpoch(1),
        outcome: Err(ErrorCode::RequestTimedOut),
    };
    assert_eq!(
        proposed_isr(&send(&mut replica, unknown)),
        Some(vec![(1, 10)]),
        "asked again"
    );
    assert_eq!(replica.high_watermark(), watermark(0));
    send(
        &mut replica,
        Event::BecomeLeader(leadership(1, 2, &[1, 2], &[1])),
    );
    assert_eq!(
        replica.high_watermark(),
        watermark(5),
        "the metadata settles the change"
    );

    let late = Event::Altered {
        asked_on: PartitionEpoch(1),
        outcome: Err(ErrorCode::InvalidUpdateVersion),
    };
    assert_eq!(send(&mut replica, late), []);
}

#[test]
fn a_follower_fetches_from_its_durable_end_and_ignores_outdated_answers() {
    let mut replica = opened(CONFIG, 5, 3);
    assert_eq!(replica.next_fetch(), None);

    let leader = Some(NodeId(2));
    let actions = send(
        &mut replica,
        Event::Follow {
            leader_epoch: LeaderEpoch(4),
            leader,
        },
    );
    assert_eq!(actions, [Action::ReviewFetch]);

    let first = replica.next_fetch().expect("the replica follows a leader");
    assert_eq!((first.leader, first.from), (NodeId(2), Offset(5)));
    let fine = FetchAnswer {
        error: ErrorCode::None,
        diverging: None,
    };
    assert_eq!(replica.check_answer(first, fine), Verdict::Append);
    send(&mut replica, Event::Appended { log_end: end(8) });

    let said = Event::LeaderHighWatermark {
        leader_epoch: LeaderEpoch(4),
        high_watermark: watermark(7),
    };
    send(&mut replica, said);
    assert_eq!(
        (replica.next_fetch(), replica.high_watermark()),
        (None, watermark(5)),
        "not on the disk yet"
    );
    send(&mut replica, Event::Durable { log_end: end(8) });
    assert_eq!(replica.next_fetch().map(|next| next.from), Some(Offset(8)));
    assert_eq!(replica.high_watermark(), watermark(7));
    assert_eq!(replica.check_answer(first, fine), Verdict::Stale);

    let second = replica.next_fetch().expect("the replica follows a leader");
    let differs = EpochEnd {
        epoch: LeaderEpoch(3),
        end: Offset(6),
    };
    let diverging = FetchAnswer {
        diverging: Some(differs),
        ..fine
    };
    assert_eq!(
        replica.check_answer(second, diverging),
        Verdict::Diverges(differs)
    );
    send(&mut replica, Event::Truncated { log_end: end(6) });
    assert_eq!(
        replica.high_watermark(),
        watermark(6),
        "after an unclean election the high watermark may fall"
    );

    for (error, verdict) in [
        (ErrorCode::OffsetOutOfRange, Verdict::OutOfRange),
        (ErrorCode::OffsetMovedToTieredStorage, Verdict::MovedToTier),
        (ErrorCode::FencedLeaderEpoch, Verdict::Retry),
        (ErrorCode::KafkaStorageError, Verdict::Retry),
    ] {
        let next = replica.next_fetch().expect("the replica follows a leader");
        assert_eq!(
            replica.check_answer(
                next,
                FetchAnswer {
                    error,
                    diverging: None
                }
            ),
            verdict
        );
    }

    send(&mut replica, Event::LogReset { at: Offset(20) });
    assert_eq!(
        (replica.log_end(), replica.high_watermark()),
        (end(20), watermark(20))
    );
}

#[test]
fn a_sidelined_follower_is_not_waited_for_unless_the_isr_needs_it() {
    for (min_insync_replicas, is_needed) in [(1, false), (2, true)] {
        let config = ReplicaConfig {
            min_insync_replicas,
            ..CONFIG
        };
        let mut replica = opened(config, 3, 3);
        let active = [(LOCAL, BrokerEpoch(5)), (NodeId(2), BrokerEpoch(6))];
        send(&mut replica, Event::BrokersChanged(Arc::new(active.into())));
        send(
            &mut replica,
            Event::BecomeLeader(leadership(4, 7, &[1, 2], &[1])),
        );

        let Event::Fetched(fetch) = fetched(2, 3) else {
            unreachable!()
        };
        send(&mut replica, Event::SidelinedFetched(fetch));
        assert_eq!(replica.may_be_in_sync(NodeId(2)), is_needed);
        assert_eq!(replica.low_watermark(START), Ok(START));

        send(&mut replica, Event::Appended { log_end: end(8) });
        send(&mut replica, Event::Durable { log_end: end(8) });
        assert_eq!(replica.high_watermark() == watermark(3), is_needed);
    }
}

#[test]
fn a_follower_that_holds_up_a_handover_leaves_if_the_others_are_enough() {
    let proposal = |min_insync_replicas, second_end, seconds_later| {
        let config = ReplicaConfig {
            min_insync_replicas,
            ..CONFIG
        };
        let mut replica = opened(config, 5, 0);
        let all = leadership(1, 1, &[1, 2, 3], &[1, 2, 3]);
        send(&mut replica, Event::BecomeLeader(all));
        send(&mut replica, fetched(2, second_end));
        send(&mut replica, fetched(3, 2));

        let stuck = Event::HandoverIsStuck {
            end: Offset(5),
            patience: Duration::from_secs(4),
        };
        let monotonic = NOW.monotonic.after(Duration::from_secs(seconds_later));
        let mut actions = Vec::new();
        replica.on_event(stuck, Now { monotonic, ..NOW }, &mut actions);

        let isr = proposed_isr(&actions)?;
        Some(Vec::from_iter(isr.into_iter().map(|(member, _)| member)))
    };

    assert_eq!(proposal(2, 5, 5), Some(vec![1, 2]));
    assert_eq!(proposal(2, 5, 3), None, "the follower is only busy");
    assert_eq!(proposal(3, 5, 5), None, "writes would be refused");
    assert_eq!(proposal(1, 4, 5), None, "no follower could take over");
}
