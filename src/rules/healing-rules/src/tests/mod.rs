//! The rules of healing, in examples and in random clusters.

mod lab;

use crate::placement::throttle::{LISTS, RATES};
use milena_machine::{Choose, SplitMix64};
use milena_metadata::ConfigResource;
use milena_types::NodeId;

use self::lab::{Lab, TOPIC};

const NOTHING: [&str; 0] = [];

/// A cluster whose broker 1 has just died, and in which no move ends.
fn after_death(mode: &str, racks: &str, partitions: &[impl AsRef<[i32]>]) -> Lab {
    let mut lab = Lab::new(mode, racks);
    lab.create(TOPIC, partitions);
    lab.run(3);
    lab.copies = false;
    lab.running.remove(&1);
    lab
}

#[test]
fn an_absent_broker_is_replaced_in_its_rack_and_the_next_controller_cleans_up() {
    let mut lab = after_death("act", "abcba", &[[1, 2, 3]]);
    lab.run(29);
    assert_eq!(lab.written, 0);

    lab.run(1);
    assert_eq!(lab.targets(), [[5, 2, 3]]);
    assert!(
        lab.leftovers()
            .contains(&format!("5 {}=50000000", RATES[1]))
    );
    assert_eq!(
        lab.history[0],
        "topic t: healing moves partition 0 from broker 1 to broker 5, because broker 1 stayed \
         away for longer than milena.healing.absence.ms"
    );

    lab.fail_over();
    lab.copies = true;
    lab.run(3);
    assert_eq!(lab.leftovers(), NOTHING);
    assert_eq!(lab.status.problems, []);
}

#[test]
fn short_absences_do_not_add_up() {
    let mut lab = after_death("act", "abca", &[[1, 2, 3]]);
    lab.copies = true;
    for _ in 0..3 {
        lab.run(25);
        lab.running.insert(1);
        lab.pass(1);
        lab.pass(1);
        lab.running.remove(&1);
        lab.pass(2);
    }
    assert_eq!(lab.written, 0);
}

#[test]
fn a_broker_that_always_ends_before_it_has_caught_up_is_replaced() {
    let mut lab = after_death("act", "abca", &[[1, 2, 3]]);
    for _ in 0..3 {
        lab.running.remove(&1);
        lab.pass(12);
        lab.running.insert(1);
        lab.run(1);
    }
    assert_eq!(lab.targets(), [[4, 2, 3]]);
}

#[test]
fn an_absent_broker_with_nothing_to_copy_holds_up_no_other_repair() {
    for stuck in [vec![1], vec![1, 2, 3, 4]] {
        let mut lab = Lab::new("act", "aaaa");
        lab.create("stuck", &[stuck]);
        lab.create(TOPIC, &[[2, 3]]);
        lab.run(3);

        lab.running.retain(|id| *id > 2);
        lab.run(35);
        assert_eq!(lab.count_on(2), 0);
    }
}

#[test]
fn a_move_that_strains_its_target_slows_down_and_goes_on() {
    let rate = |bytes: u64| format!("4 {}={bytes}", RATES[1]);
    let mut lab = after_death("act", "aaaaa", &[[1, 2, 3]]);
    lab.run(30);

    lab.sick.insert(NodeId(4));
    lab.strained.insert(NodeId(4), 8_000_000);
    for _ in 0..100 {
        lab.copied += 1_000;
        lab.run(1);
        assert_eq!(lab.targets(), [[4, 2, 3]]);
    }
    assert!(lab.leftovers().contains(&rate(1_500_000)));

    // At that rate, it no longer gains on its producers.
    lab.run(31);
    assert!(lab.leftovers().contains(&rate(50_000_000)));
}

#[test]
fn old_logs_that_keep_a_broker_empty_are_named() {
    let mut lab = Lab::new("act", "aaaa");
    lab.create(TOPIC, &[[1, 2, 3]; 20]);
    lab.other_files.insert(4, 70);
    lab.strays.insert(4, 15);
    lab.run(40);

    let problems = lab.status.problems.iter().map(|problem| &problem.id);
    assert_eq!(Vec::from_iter(problems), ["new:4", "aside:4"]);
}

#[test]
fn advice_writes_nothing_and_an_approval_outlasts_a_failover_but_not_its_problem() {
    let mut lab = after_death("advise", "abca", &[[1, 2, 3]; 50]);
    lab.run(40);
    assert_eq!((lab.written, lab.status.problems[0].planned), (0, 50));

    lab.set("milena.healing.approved", "absent:1");
    lab.fail_over();
    lab.copies = true;
    lab.run(40);
    assert_eq!(lab.count_on(4), 50);
    assert_eq!(lab.leftovers(), NOTHING);
}

#[test]
fn if_several_brokers_are_away_a_person_must_accept_each() {
    let mut lab = after_death("act", "aaaaa", &[[1, 2, 3]]);
    lab.running.remove(&2);
    lab.run(40);
    lab.set("milena.healing.approved", "absent:1");
    lab.run(5);
    assert_eq!(lab.written, 0);

    lab.set("milena.healing.approved", &lab.status.approvals().join(","));
    lab.run(1);
    assert_eq!(lab.targets(), [[4, 5, 3]]);
}

#[test]
fn a_move_that_a_person_begins_or_changes_is_left_alone() {
    let mut lab = after_death("act", "aaaaa", &[[1, 2, 3]; 3]);
    lab.pass(30);

    // This one begins while the round is planning.
    let round = lab.plan();
    lab.reassign(0, &[1, 2, 5]);
    lab.carry_out(round);
    lab.reassign(1, &[2, 4, 5]);
    assert_eq!(lab.targets(), [[1, 2, 5], [2, 4, 5], [4, 2, 3]]);

    lab.set("milena.healing.hold", "cancel");
    lab.run(3);
    assert_eq!(lab.targets(), [[1, 2, 5], [2, 4, 5], [2, 3, 1]]);
    assert!(
        lab.leftovers()
            .iter()
            .all(|left| left.contains("ledger=absent:1@"))
    );
}

#[test]
fn a_pause_overtakes_a_round() {
    let mut lab = after_death("act", "aaaa", &[[1, 2, 3]]);
    lab.pass(30);
    let round = lab.plan();
    lab.set("milena.healing.hold", "pause");
    lab.carry_out(round);
    lab.run(3);
    assert_eq!(lab.written, 0);

    lab.set("milena.healing.hold", "");
    lab.run(1);
    assert_eq!(lab.targets(), [[4, 2, 3]]);
}

#[test]
fn a_move_whose_target_dies_is_cordoned_stays_sick_or_fills_gets_another() {
    let troubles: [fn(&mut Lab); 4] = [
        |lab| lab.running.retain(|id| *id != 4),
        |lab| lab.set_for(&ConfigResource::broker(NodeId(4)), "cordoned.log.dirs", "*"),
        |lab| lab.sick.extend([NodeId(4)]),
        |lab| lab.other_files.extend([(4, 95)]),
    ];
    for (number, trouble) in troubles.into_iter().enumerate() {
        let mut lab = after_death("act", "aaaaa", &[[1, 2, 3]]);
        lab.run(30);
        assert_eq!(lab.targets(), [[4, 2, 3]]);

        trouble(&mut lab);
        lab.run(63);
        assert_eq!(
            [1, 4, 5].map(|id| lab.count_on(id)),
            [0, 0, 1],
            "trouble {number}"
        );
    }
}

#[test]
fn a_move_is_not_cancelled_if_only_its_new_replica_has_all_records() {
    let mut lab = after_death("act", "aaaa", &[[1, 2, 3]]);
    lab.run(30);
    lab.set("unclean.leader.election.enable", "true");
    lab.leave_alone_in_sync(4);

    lab.set("milena.healing.hold", "cancel");
    lab.run(2);
    assert_eq!(lab.targets(), [[4, 2, 3]]);
}

#[test]
fn moves_that_stand_still_and_replicas_that_stay_sick_are_reported() {
    let mut lab = after_death("act", "aaaa", &[[1, 2, 3]]);
    lab.run(85);
    assert!(!lab.status.problems[0].is_stalled);
    lab.run(10);
    assert!(lab.status.problems[0].is_stalled);

    lab.sick.insert(NodeId(4));
    lab.run(1);
    assert_eq!(lab.status.problems[1].id, "sick:4");
}

#[test]
fn a_broker_that_no_longer_reports_gets_nothing() {
    let mut lab = after_death("act", "aaaa", &[[1, 2, 3]]);
    lab.kafka.insert(4);
    lab.run(40);
    assert_eq!((lab.written, lab.status.unmeasured), (0, vec![4]));
}

#[test]
fn an_approval_replaces_no_broker_whose_moves_were_not_shown() {
    let mut lab = after_death("advise", "aaaaa", &[[1, 3], [2, 3], [3, 4], [4, 5]]);
    lab.running.remove(&2);
    lab.other_files.insert(4, 80);
    lab.run(5);

    lab.set("milena.healing.approved", &lab.status.approvals().join(","));
    lab.run(40);
    assert_eq!([1, 2, 4].map(|id| lab.count_on(id)), [1, 1, 0]);
}

#[test]
fn nothing_moves_for_the_first_rack_or_for_files_that_are_being_deleted() {
    let mut lab = Lab::new("act", "--a");
    lab.create(TOPIC, &[[1, 2], [2, 3], [3, 1]]);
    lab.other_files.insert(1, 90);
    lab.deleted = 20;
    lab.run(40);

    assert_eq!(lab.written, 0);
    assert_eq!(
        Vec::from_iter(lab.status.problems.iter().map(|problem| &problem.id)),
        ["disk:1", "no-rack"]
    );
}

#[test]
fn a_restart_does_not_end_the_filling_of_a_broker() {
    let mut lab = Lab::new("act", "aaaa");
    lab.create(TOPIC, &[[1, 2, 3]; 60]);
    lab.run(32);
    lab.running.remove(&2);
    lab.run(5);
    assert!((23..45).contains(&lab.count_on(4)));

    lab.running.insert(2);
    lab.run(40);
    assert_eq!(lab.count_on(4), 45);
}

#[test]
fn a_partition_without_a_leader_or_without_room_does_not_hold_up_the_others() {
    let mut lab = after_death("act", "aaa", &[[1, 2, 3]; 3]);
    lab.reassign(0, &[1]);
    lab.reassign(2, &[1, 2]);
    lab.kafka.insert(3);
    lab.fail_over();
    lab.run(30);

    assert_eq!(lab.targets(), [vec![1], vec![1, 2, 3], vec![3, 2]]);
    assert_eq!(lab.status.problems[0].obstacles.len(), 2);
    assert_eq!(lab.status.unmeasured, [3]);
}

#[test]
fn moves_in_progress_take_room_and_room_outranks_racks() {
    let mut lab = after_death("act", "abcab", &[[1, 2, 3]; 50]);
    lab.other_files.insert(4, 50);
    lab.run(35);
    lab.copies = true;
    lab.run(5);
    assert_eq!((lab.count_on(1), lab.count_on(4)), (0, 30));
}

#[test]
fn a_disk_is_relieved_from_above_80_to_70_percent() {
    let mut lab = Lab::new("act", "aaa");
    lab.disk_size = 1_000;
    lab.create(TOPIC, &[[[1]; 300], [[2]; 300], [[3]; 300]].concat());
    lab.other_files.insert(1, 500);
    lab.run(5);
    assert_eq!(lab.written, 0);

    // The first moves take it below the limit, and then the controller changes.
    lab.other_files.insert(1, 510);
    lab.run(1);
    lab.fail_over();
    lab.run(40);
    assert_eq!(lab.count_on(1), 190);
    assert_eq!(lab.leftovers(), NOTHING);
}

#[test]
fn racks_and_a_new_broker_wait_until_the_cluster_is_quiet() {
    let mut lab = Lab::new("act", "aab");
    lab.create(TOPIC, &[[1, 2, 3]; 30]);
    lab.run(40);
    lab.add_broker('c');
    lab.add_broker('b');
    lab.run(29);
    assert_eq!(lab.written, 0);

    lab.run(15);
    assert_eq!(
        [1, 2, 3, 4, 5].map(|id| lab.count_on(id)),
        [15, 15, 15, 30, 15]
    );
    assert_eq!(lab.leftovers(), NOTHING);
}

#[test]
fn the_throttles_of_users_stay() {
    let mut lab = after_death("act", "aaaa", &[[1, 2, 3]]);
    lab.set_for(&ConfigResource::topic(TOPIC), LISTS[0], "0:2");
    lab.set(RATES[0], "7");
    lab.run(30);
    assert!(
        !lab.leftovers()
            .contains(&format!("2 {}=50000000", RATES[0]))
    );

    lab.set_for(&ConfigResource::broker(NodeId(4)), RATES[1], "9");
    lab.set("milena.healing.mode", "off");
    lab.copies = true;
    lab.run(2);
    assert_eq!(
        lab.leftovers(),
        [
            format!("t {}=0:2", LISTS[0]),
            format!(" {}=7", RATES[0]),
            format!("4 {}=9", RATES[1])
        ]
    );
}

#[test]
fn after_any_trouble_healing_comes_to_rest_with_all_replicas() {
    for seed in 0..60 {
        let mut random = SplitMix64::new(seed);
        let rack = |random: &mut SplitMix64| ['a', 'b', 'c'][random.index(3)];
        let mut lab = Lab::new("act", &String::from_iter((0..5).map(|_| rack(&mut random))));
        lab.set("milena.healing.absence.ms", "4000");

        let replicas = 2 + random.index(2);
        let mut brokers = [1, 2, 3, 4, 5];
        let mut partitions = Vec::new();
        for _ in 0..random.between(1, 30) {
            random.shuffle(&mut brokers);
            partitions.push(brokers[..replicas].to_vec());
        }
        lab.create(TOPIC, &partitions);

        // The first three brokers always have room for everything.
        for _ in 0..12 {
            let id = random.between(1, 5) as i32;
            match random.below(7) {
                0 | 1 => lab.running.retain(|running| *running != id),
                2 => lab.running.extend(1..=5),
                3 => lab
                    .other_files
                    .extend([(id.max(4), random.between(50, 90))]),
                4 => lab.fail_over(),
                5 => lab.copies = !lab.copies,
                _ => lab.add_broker(rack(&mut random)),
            }
            lab.run(random.below(8));
        }

        lab.running.extend(1..=5);
        lab.copies = true;
        lab.run(2);
        lab.running.remove(&5);
        lab.run(30);

        let written = lab.written;
        lab.run(10);
        assert_eq!(lab.written, written, "seed {seed}");
        assert_eq!(lab.leftovers(), NOTHING, "seed {seed}");
        for (partition, first) in lab.partitions().zip(&partitions) {
            assert_eq!(partition.replicas.len(), first.len(), "seed {seed}");
            assert_eq!(partition.isr.len(), first.len(), "seed {seed}");
        }
    }
}

/// With `HEALING_TOPICS=100` this measures a plan for 200,000 partitions.
#[test]
#[allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::disallowed_macros,
    reason = "it prints real times"
)]
fn a_hundred_brokers() {
    let topics: u64 = std::env::var("HEALING_TOPICS").map_or(1, |text| text.parse().unwrap());
    let mut lab = Lab::new("act", &"abc".repeat(33));
    lab.disk_size = 200 * topics;
    lab.copies = false;
    let partitions = (0..2_000).map(|index| [0, 1, 2].map(|replica| (index + replica) % 99 + 1));
    let partitions = Vec::from_iter(partitions);
    for topic in 0..topics {
        lab.create(&format!("t{topic}"), &partitions);
    }
    lab.run(1);

    lab.running.remove(&1);
    lab.other_files.insert(2, 110 * topics);
    lab.add_broker('c');
    lab.pass(30);

    let start = std::time::Instant::now();
    let round = lab.plan();
    let planning = start.elapsed();
    lab.carry_out(round);
    println!(
        "the round: {planning:?}; its step in the controller's task: {:?}",
        start.elapsed() - planning
    );

    for problem in &lab.status.problems {
        println!("{}: {} moves", problem.id, problem.planned);
    }
    assert_eq!(lab.status.problems.len(), 3);
}
