//! Sick replicas leave their ISRs and return, and a controller's own pause fences nobody.

use std::collections::BTreeSet;

use super::*;
use crate::{DiskSymptoms, Handover, LeaderClaim, Sickness, Symptoms, Verdict};

const INTERVAL: Duration = Duration::from_millis(500);

/// The state of a broker.
#[derive(Clone, Copy, Debug)]
enum Health {
    Well,
    Full,
    Hung,
    /// The milliseconds of its delay and of its waits.
    Calls(u64, u64),
    /// The megabytes per second that its disk was given, in this state.
    Loaded(u64, &'static Health),
    /// Its disk, which has the metadata log, has just begun to hang.
    Stalled,
    /// It has waited all the time: the milliseconds of its delay, and of its longest earlier wait.
    Saturated(u64, u64),
    Unreadable,
    CannotReach(&'static [i32]),
    MissesMetadata,
    Blocked,
    Paused,
}
use Health::*;

const SLOW: Health = Calls(900, 1_000);
const BUSY: Health = Saturated(500, 700);

fn symptoms(broker: i32, health: Health) -> Symptoms {
    let mut symptoms = Symptoms::default();
    let mut disk = DiskSymptoms {
        directory: directory_of(broker).0,
        ..Default::default()
    };
    match health {
        Well | Paused => {}
        Loaded(megabytes, health) => {
            symptoms = self::symptoms(broker, *health);
            disk = symptoms.disks.remove(0);
            disk.load = megabytes << 20;
        }
        Stalled => {
            symptoms.misses_metadata = true;
            disk.is_hung = true;
            disk.delay_ms = 4_000;
            disk.waited_ms = 4_000;
        }
        Saturated(delay, longest) => {
            disk.is_hung = delay >= 4_000;
            disk.delay_ms = delay;
            disk.waited_ms = 30_000;
            disk.longest_wait_ms = Some(longest);
            disk.load = 10 << 20;
        }
        Unreadable => {
            disk.is_unreadable = true;
            disk.delay_ms = 60_000;
            disk.waited_ms = 60_000;
        }
        Full => disk.is_full = true,
        Hung => {
            disk.is_hung = true;
            disk.delay_ms = 10_000;
            disk.waited_ms = 10_000;
        }
        Calls(delay, waited) => {
            disk.delay_ms = delay;
            disk.waited_ms = waited;
        }
        CannotReach(peers) => symptoms.unreachable = peers.iter().copied().collect(),
        MissesMetadata => symptoms.misses_metadata = true,
        Blocked => symptoms.is_blocked = true,
    }

    symptoms.disks.push(disk);
    symptoms
}

fn agreeing(asked: &BTreeSet<Handover>, mut symptoms: Symptoms) -> Symptoms {
    for &handover in asked {
        symptoms.handovers.insert(Handover {
            is_ready: true,
            ..handover
        });
    }
    symptoms
}

impl World {
    /// Broker 1 leads `t`, which has three replicas and needs two.
    fn of_three() -> World {
        let mut world = World::new();
        for broker in 1..=3 {
            world.start(broker);
        }

        let topic = assigned("t", &[(0, &[1, 2, 3])]);
        world.create(vec![with_config(
            topic,
            &[("min.insync.replicas", Some("2"))],
        )]);
        world
    }

    fn report(&mut self, broker: i32, symptoms: &Symptoms) -> Verdict {
        let mut heartbeat = self.heartbeat(broker);
        heartbeat.unknown_tagged_fields = symptoms.to_tags();
        Verdict::of(&self.beat(heartbeat)).expect("symptoms get a verdict")
    }

    /// Sends heartbeats for `seconds`, in which each broker agrees to its handovers.
    fn live(&mut self, seconds: u64, health: [Health; 3]) {
        for _ in 0..2 * seconds {
            self.pass(INTERVAL);
            for (broker, health) in (1..).zip(health) {
                if matches!(health, Paused) {
                    continue;
                }

                let asked = self.report(broker, &symptoms(broker, health)).handovers;
                if !asked.is_empty() {
                    self.report(broker, &agreeing(&asked, symptoms(broker, health)));
                }
            }
        }
    }

    fn claim(&self, topic: &str) -> LeaderClaim {
        LeaderClaim {
            topic: self.controller.image().topic(topic).unwrap().id.0,
            partition: 0,
            epoch: self.partition(topic, 0).leader_epoch.get(),
        }
    }

    fn leader_and_isr(&self) -> (i32, Vec<i32>) {
        let partition = self.partition("t", 0);
        let isr = partition.isr.iter().map(|replica| replica.get());
        (partition.leader.unwrap().get(), isr.collect())
    }
}

#[test]
fn a_sick_replica_leaves_only_if_enough_others_are_better() {
    let cases: &[([Health; 3], i32, &[i32])] = &[
        ([Full, Well, Well], 2, &[2, 3]),
        ([Well, Well, Full], 1, &[1, 2]),
        ([SLOW, Well, Well], 2, &[2, 3]),
        ([MissesMetadata, Well, Well], 2, &[2, 3]),
        ([Well, CannotReach(&[1]), CannotReach(&[1])], 2, &[2, 3]),
        ([Well, CannotReach(&[1, 3]), Well], 1, &[1, 3]),
        ([Full, SLOW, Well], 3, &[2, 3]),
        ([Hung, SLOW, Well], 2, &[2, 3]),
        ([Well, Well, Blocked], 1, &[1, 2]),
        ([Unreadable, Well, Well], 2, &[2, 3]),
        ([Loaded(10, &SLOW), Loaded(9, &Well), Well], 2, &[2, 3]),
        ([Loaded(10, &Stalled), Loaded(6, &Well), Well], 2, &[2, 3]),
        ([Loaded(10, &Hung), Well, Well], 2, &[2, 3]),
        ([Loaded(10, &Unreadable), Well, Well], 2, &[2, 3]),
        ([Saturated(6_000, 700), Well, Well], 2, &[2, 3]),
        ([Saturated(6_000, 700), BUSY, BUSY], 2, &[2, 3]),
        // It is busy.
        ([Saturated(6_000, 2_000), Well, Well], 1, &[1, 2, 3]),
        ([Saturated(6_000, 2_000), BUSY, BUSY], 1, &[1, 2, 3]),
        ([Loaded(10, &SLOW), Loaded(8, &Well), Well], 1, &[1, 2, 3]),
        ([Loaded(10, &Stalled), Well, Well], 1, &[1, 2, 3]),
        (
            [Loaded(10, &Stalled), Loaded(10, &SLOW), Well],
            1,
            &[1, 2, 3],
        ),
        // One link does not show which end is at fault.
        ([Well, CannotReach(&[1]), Well], 1, &[1, 2, 3]),
        // Nothing would be gained.
        ([Blocked, Blocked, Well], 1, &[1, 2, 3]),
        ([Hung, Hung, Hung], 1, &[1, 2, 3]),
        ([SLOW, SLOW, SLOW], 1, &[1, 2, 3]),
        ([SLOW, SLOW, Well], 1, &[1, 2, 3]),
        (
            [
                CannotReach(&[2, 3]),
                CannotReach(&[1, 3]),
                CannotReach(&[1, 2]),
            ],
            1,
            &[1, 2, 3],
        ),
        // The others have just begun to be slow.
        ([SLOW, Calls(1, 900), Calls(1, 900)], 1, &[1, 2, 3]),
        // One slow call, and a disk that is merely slower.
        ([Calls(1, 5_000), Well, Well], 1, &[1, 2, 3]),
        ([Calls(150, 150), Well, Well], 1, &[1, 2, 3]),
    ];

    for &(health, leader, isr) in cases {
        let mut world = World::of_three();
        world.live(3, health);
        assert_eq!(world.leader_and_isr(), (leader, isr.to_vec()), "{health:?}");

        let verdict = world.report(1, &symptoms(1, health[0]));
        assert_eq!(verdict.sidelined.is_empty(), isr.len() == 3, "{health:?}");
    }
}

#[test]
fn the_last_broken_link_of_a_sidelined_broker_does_not_sideline_its_other_end() {
    let mut world = World::of_three();
    world.live(3, [Well, CannotReach(&[1, 3]), Well]);
    world.live(20, [Well, CannotReach(&[1]), Well]);
    assert_eq!(world.leader_and_isr(), (1, vec![1, 3]));
}

#[test]
fn a_disk_that_receives_a_move_is_busy_until_a_while_after_it() {
    let mut world = World::of_three();
    world.start(4);
    assert_eq!(world.reassign("t", 0, Some(&[1, 2, 4]), true).0, 0);
    let live = |world: &mut World, seconds: u64| {
        for _ in 0..seconds {
            world.live(1, [Loaded(2, &Well); 3]);
            world.report(4, &symptoms(4, Loaded(2, &SLOW)));
        }
    };

    live(&mut world, 30);
    assert_eq!(world.set_isr("t", &[1, 2, 3, 4]), 0);
    live(&mut world, 15);
    assert_eq!(world.leader_and_isr(), (1, vec![1, 2, 4]));
    live(&mut world, 10);
    assert_eq!(world.leader_and_isr(), (1, vec![1, 2]));
}

#[test]
fn a_replica_returns_after_a_probation_that_doubles_with_each_relapse() {
    let mut world = World::of_three();
    for probation in [10, 20, 40] {
        world.live(1, [Well, Well, Full]);
        assert_eq!(world.leader_and_isr(), (1, vec![1, 2]));

        world.live(probation - 1, [Well; 3]);
        assert_eq!(
            world.set_isr("t", &[1, 2, 3]),
            code(ErrorCode::IneligibleReplica)
        );
        world.live(2, [Well; 3]);
        assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);
    }
}

#[test]
fn a_slow_replica_joins_an_isr_that_needs_it_and_leaves_when_another_is_back() {
    let mut world = World::of_three();
    world.live(2, [Well, Well, SLOW]);
    assert_eq!(world.set_isr("t", &[1]), 0);

    assert_eq!(world.set_isr("t", &[1, 3]), 0);
    world.live(2, [Well, Well, SLOW]);
    assert_eq!(world.leader_and_isr(), (1, vec![1, 3]));

    assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);
    world.live(2, [Well, Well, SLOW]);
    assert_eq!(world.leader_and_isr(), (1, vec![1, 2]));
}

#[test]
fn a_slow_replica_takes_the_place_of_one_that_its_successor_does_not_reach() {
    let mut world = World::of_three();
    world.live(2, [SLOW, Well, Well]);
    assert_eq!(world.leader_and_isr(), (2, vec![2, 3]));

    // The leader may have stopped, and then the follower must succeed it.
    world.live(4, [SLOW, Well, CannotReach(&[2])]);
    assert_eq!(
        world.set_isr("t", &[1, 2, 3]),
        code(ErrorCode::IneligibleReplica)
    );

    let severed = [SLOW, CannotReach(&[3]), CannotReach(&[2])];
    world.live(4, severed);
    assert_eq!(world.leader_and_isr(), (2, vec![2, 3]));
    assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);
    world.live(2, severed);
    assert_eq!(world.leader_and_isr(), (2, vec![1, 2]));

    world.live(1, [SLOW, Well, Well]);
    assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);
    world.live(2, [SLOW, Well, Well]);
    assert_eq!(world.leader_and_isr(), (2, vec![2, 3]));
}

#[test]
fn a_replica_on_probation_takes_the_place_of_one_behind_a_severed_link() {
    let mut world = World::of_three();
    world.live(2, [Full, Well, Well]);
    assert_eq!(world.leader_and_isr(), (2, vec![2, 3]));

    let severed = [Well, CannotReach(&[3]), CannotReach(&[2])];
    world.live(5, severed);
    assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);
    world.live(2, severed);
    assert_eq!(world.leader_and_isr(), (2, vec![1, 2]));
}

#[test]
fn a_slow_leader_hands_nothing_to_followers_that_do_not_reach_each_other() {
    let mut world = World::of_three();
    world.live(3, [Well, CannotReach(&[3]), CannotReach(&[2])]);
    world.live(3, [SLOW, CannotReach(&[3]), CannotReach(&[2])]);
    assert_eq!(world.leader_and_isr(), (1, vec![1, 2, 3]));

    // A leader that commits nothing has nothing to lose.
    world.live(3, [Full, CannotReach(&[3]), CannotReach(&[2])]);
    assert_eq!(world.leader_and_isr(), (2, vec![2, 3]));
}

#[test]
fn a_replica_on_probation_takes_the_place_of_a_leader_that_has_stopped() {
    let mut world = World::of_three();
    world.live(1, [Well, Well, Full]);
    world.live(5, [Full, Well, Well]);
    assert_eq!(world.leader_and_isr(), (2, vec![1, 2]));

    assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);
    world.live(2, [Full, Well, Well]);
    assert_eq!(world.leader_and_isr(), (2, vec![2, 3]));
}

#[test]
fn a_minimum_that_only_the_brokers_know_counts() {
    for (min_insync_replicas, isr_size) in [(1, 1), (2, 2)] {
        let initial_levels = crate::lowest_levels();
        let mut world = World::with(Settings {
            initial_levels,
            ..settings()
        });

        // A cluster that Kafka has created may have no default in its metadata.
        let mut removal = crate::image::cluster_config("min.insync.replicas", String::new());
        if let MetadataRecord::Config(record) = &mut removal {
            record.value = None;
        }
        world.commit(vec![removal]);

        world.start(1);
        world.start(2);
        world.create(vec![assigned("t", &[(0, &[1, 2])])]);

        world.report(
            2,
            &Symptoms {
                min_insync_replicas,
                ..symptoms(2, Full)
            },
        );
        assert_eq!(world.partition("t", 0).isr.len(), isr_size);
    }
}

#[test]
fn a_sick_leader_is_told_why_and_what_it_no_longer_leads() {
    let mut world = World::of_three();
    let claim = world.claim("t");
    let claiming = |health| Symptoms {
        handovers: BTreeSet::from([Handover {
            claim,
            request: 0,
            is_ready: false,
        }]),
        ..symptoms(1, health)
    };
    assert_eq!(world.report(1, &claiming(Well)).deposed, []);

    world.live(1, [Full, Well, Well]);
    let verdict = world.report(1, &claiming(Full));
    assert_eq!(verdict.deposed, [claim]);
    assert_eq!(verdict.sidelined[0].sickness, Sickness::Full);
}

#[test]
fn a_pause_of_the_controller_only_puts_off_the_end_of_sessions() {
    let mut world = World::of_three();
    world.now = world.now.after(2 * SESSION);
    world.controller.was_paused(2 * SESSION, world.now);

    world.pass(SESSION);
    assert_eq!(world.leader_and_isr(), (1, vec![1, 2, 3]));
    world.pass(INTERVAL);
    assert_eq!(world.partition("t", 0).leader, None);
}

#[test]
fn a_paused_leader_is_left_to_its_session() {
    let mut world = World::of_three();
    world.live(1, [Well; 3]);
    world.live(8, [Paused, CannotReach(&[1]), CannotReach(&[1])]);
    world.live(1, [Well, CannotReach(&[1]), CannotReach(&[1])]);
    world.live(3, [Well; 3]);
    assert_eq!(world.leader_and_isr(), (1, vec![1, 2, 3]));
}

#[test]
fn a_leader_is_replaced_only_after_it_has_agreed() {
    let mut world = World::of_three();
    let mut own = symptoms(1, Full);
    for _ in 0..40 {
        world.live(1, [Paused, Well, Well]);
        own.handovers = world.report(1, &own).handovers;
    }
    assert_eq!(world.leader_and_isr(), (1, vec![1, 2, 3]));

    // The answer to the deciding heartbeat must not look like a withdrawal.
    let asked = own.handovers;
    let claim = asked.first().expect("a handover is asked for").claim;
    let ready = agreeing(&asked, symptoms(1, Full));
    assert_eq!(world.report(1, &ready).handovers, asked);
    assert_eq!(world.leader_and_isr(), (2, vec![2, 3]));
    assert_eq!(world.report(1, &ready).deposed, [claim]);
}

#[test]
fn the_preferred_leader_does_not_return_while_the_present_one_is_cut_off() {
    let mut world = World::of_three();
    world.live(1, [Full, Well, Well]);
    world.live(15, [Well; 3]);
    assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);

    // Broker 2 does not agree to its handover.
    for _ in 0..BALANCE.as_secs() {
        world.live(1, [CannotReach(&[2]), Paused, CannotReach(&[2])]);
        world.report(2, &symptoms(2, Well));
    }
    assert_eq!(world.leader_and_isr().0, 2);

    world.live(BALANCE.as_secs() + 15, [Well; 3]);
    assert_eq!(world.leader_and_isr().0, 1);
}

#[test]
fn a_leader_of_an_earlier_release_cannot_agree_and_stays() {
    for acknowledges_alone in [true, false] {
        let mut world = World::of_three();
        let own = Symptoms {
            acknowledges_alone: Some(acknowledges_alone),
            ..symptoms(1, Full)
        };
        for _ in 0..40 {
            world.live(1, [Paused, Well, Well]);
            world.report(1, &own);
        }
        assert_eq!(world.leader_and_isr().0, 1);
    }
}

#[test]
fn a_late_agreement_to_a_withdrawn_request_replaces_no_leader() {
    let mut world = World::of_three();
    world.live(1, [Well; 3]);
    let asked = world.report(1, &symptoms(1, Full)).handovers;
    assert_eq!(asked.len(), 1);

    for _ in 0..15 {
        world.live(1, [Paused, Well, Well]);
        world.report(1, &symptoms(1, Well));
    }
    assert!(world.report(1, &symptoms(1, Well)).handovers.is_empty());

    for _ in 0..2 {
        world.report(1, &agreeing(&asked, symptoms(1, Full)));
    }
    assert_eq!(world.leader_and_isr(), (1, vec![1, 2, 3]));
}

#[test]
fn a_broker_that_nobody_reaches_stays_in_the_isrs_in_which_it_gets_records() {
    let mut world = World::of_three();
    world.create(vec![assigned("followed", &[(0, &[2, 1, 3])])]);
    let before = world.partition("followed", 0).clone();

    world.live(4, [Well, CannotReach(&[1]), CannotReach(&[1])]);
    assert_eq!(world.leader_and_isr(), (2, vec![2, 3]));

    // It may catch up with its successor, and leads again only after its probation.
    assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);
    world.live(6, [Well; 3]);
    assert_eq!(world.leader_and_isr(), (2, vec![1, 2, 3]));
    assert_eq!(world.partition("followed", 0).isr, before.isr);
    assert_eq!(
        world.elect_code(0, "t", 0),
        code(ErrorCode::PreferredLeaderNotAvailable)
    );
}

#[test]
fn a_leader_that_is_cut_off_hands_over_so_that_a_third_replica_can_catch_up() {
    let mut world = World::of_three();
    world.live(1, [Well, Well, SLOW]);
    world.live(4, [Well, CannotReach(&[1]), CannotReach(&[1])]);
    assert_eq!(world.leader_and_isr(), (2, vec![1, 2]));
    assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);
}

#[test]
fn a_leader_that_has_stopped_and_is_alone_in_its_isr_hands_over_to_an_eligible_replica() {
    let cases = [
        ([Well, CannotReach(&[1]), CannotReach(&[1])], 2),
        ([Hung, Well, Well], 2),
        // The others can catch up with it first.
        ([SLOW, Well, Well], 1),
    ];

    for (health, leader) in cases {
        let mut world = World::of_three();
        assert_eq!(world.set_isr("t", &[1]), 0);
        world.live(20, health);
        assert_eq!(world.leader_and_isr(), (leader, vec![leader]), "{health:?}");
    }
}

#[test]
fn a_broker_in_a_crash_loop_is_sick_until_it_has_caught_up() {
    let mut world = World::of_three();
    for expected in [None, None, Some(Sickness::Restarting)] {
        world.live(SESSION.as_secs() + 1, [Well, Well, Paused]);
        world.start(3);
        let verdict = world.report(3, &symptoms(3, Well));
        assert_eq!(
            verdict.restarting.first().map(|case| case.sickness),
            expected
        );
    }

    assert_eq!(world.set_isr("t", &[1, 2, 3]), 0);
    assert_eq!(world.report(3, &symptoms(3, Well)).restarting, []);
}

#[test]
fn a_slow_replica_is_better_than_no_second_one() {
    let mut world = World::of_three();
    world.create(vec![assigned("pair", &[(0, &[1, 3])])]);
    world.live(3, [Well, Well, SLOW]);
    assert_eq!(world.partition("pair", 0).isr, [NodeId(1), NodeId(3)]);

    assert_eq!(world.set_isr("pair", &[1]), 0);
    assert_eq!(world.set_isr("pair", &[1, 3]), 0);
}

#[test]
fn a_slow_leader_of_two_replicas_hands_over_and_stays_in_sync() {
    let mut world = World::of_three();
    let topic = assigned("pair", &[(0, &[1, 3])]);
    world.create(vec![with_config(
        topic,
        &[("min.insync.replicas", Some("1"))],
    )]);

    world.live(3, [SLOW, Well, Well]);
    assert_eq!(world.partition("pair", 0).leader, Some(NodeId(3)));
    assert_eq!(world.partition("pair", 0).isr, [NodeId(1), NodeId(3)]);

    assert_eq!(
        world.elect_code(0, "pair", 0),
        code(ErrorCode::PreferredLeaderNotAvailable)
    );
}

#[test]
fn the_second_copy_leaves_only_when_it_is_more_than_slow() {
    for (health, isr_size) in [
        (Stalled, 2),
        (Unreadable, 2),
        (Loaded(10, &Hung), 2),
        (Hung, 1),
    ] {
        let mut world = World::of_three();
        world.create(vec![assigned("pair", &[(0, &[1, 3])])]);
        world.live(3, [health, Well, Well]);

        let partition = world.partition("pair", 0);
        assert_eq!(partition.leader, Some(NodeId(3)), "{health:?}");
        assert_eq!(partition.isr.len(), isr_size, "{health:?}");
    }
}

#[test]
fn a_sick_broker_gets_only_the_new_replicas_that_need_it_and_leads_none() {
    for replication_factor in 1..=3 {
        let mut world = World::of_three();
        world.live(1, [Well, Well, Full]);

        let mut topic = assigned("new", &[]);
        topic.num_partitions = 6;
        topic.replication_factor = replication_factor;
        world.create(vec![topic]);

        for index in 0..6 {
            let partition = world.partition("new", index);
            assert_ne!(partition.leader, Some(NodeId(3)));
            assert_eq!(
                partition.replicas.contains(&NodeId(3)),
                replication_factor == 3
            );
        }
    }
}
