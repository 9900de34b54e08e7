//! C7: a leader with a majority keeps leading, whatever disconnected voters do. A leader without a
//! majority resigns (KIP-996, KAFKA-15489).

use crate::{Change, Event, Quorum};

use super::defect::Defect;
use super::faults::Knobs;
use super::{Simulation, millis};

/// Starts a quorum and waits until it has a leader.
fn with_leader(seed: u64, voters: usize, defect: Option<Defect>) -> (Simulation, usize) {
    let mut simulation = Simulation::new(seed, voters, 0, Knobs::CALM, defect);
    simulation.run(millis(8_000));
    let leader = simulation.leader().expect("liveness: there is a leader");
    (simulation, leader)
}

fn epoch(simulation: &Simulation, node: usize) -> i32 {
    simulation.nodes[node]
        .quorum
        .as_ref()
        .map_or(-1, |quorum| quorum.epoch().get())
}

fn voters(simulation: &Simulation, node: usize) -> usize {
    simulation.nodes[node]
        .quorum
        .as_ref()
        .map_or(0, |quorum| quorum.voters().set.count())
}

/// Disconnects a minority of the voters, but not the leader, in random ways.
fn cut_minority_links(simulation: &mut Simulation, leader: usize, voters: usize) {
    for node in (0..voters)
        .filter(|node| *node != leader)
        .take((voters - 1) / 2)
    {
        match simulation.rng.below(3) {
            // from all nodes, in one or both directions
            0 => simulation.cut_off(node),
            // it receives nothing from the leader
            1 => simulation.network.cut(leader, node),
            // the leader receives nothing from it
            _ => simulation.network.cut(node, leader),
        }
    }
}

/// Disconnects a minority for half a minute, or repeatedly for some seconds, and reconnects it.
fn disconnect_a_minority(seed: u64, voters: usize, defect: Option<Defect>) -> Result<(), String> {
    let (mut simulation, leader) = with_leader(seed, voters, defect);
    let before = epoch(&simulation, leader);

    // without appends, a disconnected voter's log is as long as the others
    let appends = simulation.rng.below(2) == 0;
    let flaps = simulation.rng.below(3) == 0;

    for round in 0..30 {
        match round % 4 {
            0 if flaps || round == 0 => cut_minority_links(&mut simulation, leader, voters),
            3 if flaps => simulation.network.heal(),
            _ => {}
        }

        if appends {
            simulation.client_append();
        }

        let wait = 700 + simulation.rng.below(600);
        simulation.run(millis(wait));
    }

    simulation.network.heal();
    simulation.run(millis(8_000));

    match (simulation.leader(), epoch(&simulation, leader)) {
        (Some(now), epoch) if now == leader && epoch == before => Ok(()),
        (now, epoch) => Err(format!(
            "C7: node {leader} led in epoch {before}, now {now:?} in {epoch}"
        )),
    }
}

#[test]
fn a_disconnected_minority_does_not_depose_the_leader() {
    for seed in 0..150 {
        for voters in [3, 4, 5] {
            disconnect_a_minority(seed, voters, None)
                .unwrap_or_else(|broken| panic!("seed {seed}, {voters} voters: {broken}"));
        }
    }
}

#[test]
fn without_pre_votes_it_does() {
    let broken = (0..20)
        .filter(|seed| disconnect_a_minority(*seed, 3, Some(Defect::GrantAllPreVotes)).is_err());
    let broken = broken.count();
    assert!(broken >= 10, "only {broken} of 20 runs failed");
}

#[test]
fn a_leader_without_a_majority_resigns_and_is_replaced() {
    for seed in 0..100 {
        let (mut simulation, leader) = with_leader(seed, 3, None);
        let before = epoch(&simulation, leader);

        // Its requests still reach the others: without this rule they would keep following it.
        for other in (0..3).filter(|other| *other != leader) {
            simulation.network.cut(other, leader);
        }

        simulation.run(millis(3_100 + 1));
        let leads = |simulation: &Simulation, node: usize| {
            simulation.nodes[node]
                .quorum
                .as_ref()
                .is_some_and(|quorum| quorum.leadership().is_self)
        };
        assert!(
            !leads(&simulation, leader),
            "C7: seed {seed}: it leads without a majority"
        );
        simulation.run(millis(10_000));

        let next = simulation
            .leader()
            .unwrap_or_else(|| panic!("liveness: seed {seed}: no new leader"));
        assert!(
            next != leader && epoch(&simulation, next) > before,
            "seed {seed}"
        );
    }
}

#[test]
fn observers_with_auto_join_become_voters_one_by_one() {
    for seed in 0..20 {
        let knobs = Knobs {
            changes: true,
            joins: true,
            ..Knobs::CALM
        };
        let mut simulation = Simulation::new(seed, 1, 4, knobs, None);
        simulation.run(millis(40_000));

        let leader = simulation.leader().expect("liveness: there is a leader");
        let quorum = simulation.nodes[leader].quorum.as_ref().unwrap();
        assert_eq!(quorum.voters().set.count(), 5, "seed {seed}");
        let described = quorum.describe(simulation.now).expect("the node leads");
        assert_eq!((described.voters.len(), described.observers.len()), (5, 0));

        let end = Some(quorum.log_end().end);
        assert!(
            described
                .voters
                .iter()
                .all(|voter| voter.end == end && voter.caught_up_at.is_some())
        );
        assert_eq!(described.high_watermark.map(|hw| hw.offset()), end);
    }
}

#[test]
fn a_sole_voter_keeps_leading_when_a_voter_is_added() {
    for seed in 0..20 {
        let mut simulation = Simulation::new(
            seed,
            1,
            1,
            Knobs {
                changes: true,
                ..Knobs::CALM
            },
            None,
        );

        // longer than the check-quorum timeout
        simulation.run(millis(8_000));
        let leader = simulation.leader().expect("liveness: there is a leader");
        let before = epoch(&simulation, leader);
        simulation.change_voters(leader, Change::Add(Simulation::member(1)));
        simulation.run(millis(2_000));
        assert_eq!(
            (simulation.leader(), epoch(&simulation, leader)),
            (Some(leader), before),
            "C7: seed {seed}"
        );
        assert_eq!(voters(&simulation, leader), 2, "seed {seed}");
    }
}

#[test]
fn a_voter_is_not_removed_if_no_live_majority_remains() {
    for seed in 0..20 {
        let mut simulation = Simulation::new(
            seed,
            3,
            0,
            Knobs {
                changes: true,
                ..Knobs::CALM
            },
            None,
        );
        simulation.run(millis(8_000));

        let leader = simulation.leader().expect("liveness: there is a leader");
        let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
        let lost = others[0];
        let other = others[1];
        for node in [leader, other] {
            simulation.network.cut(lost, node);
            simulation.network.cut(node, lost);
        }

        simulation.run(millis(10_000));
        let remove = |node| Change::Remove(Simulation::member(node).key);
        simulation.change_voters(leader, remove(other));
        simulation.run(millis(3_000));
        assert_eq!(
            voters(&simulation, leader),
            3,
            "seed {seed}: the two remaining voters could not commit"
        );
        simulation.change_voters(leader, remove(lost));
        simulation.run(millis(3_000));
        assert_eq!(voters(&simulation, leader), 2, "seed {seed}");
        assert_eq!(simulation.leader(), Some(leader), "seed {seed}");
    }
}

#[test]
fn a_voter_is_not_removed_right_after_the_others_crashed() {
    for seed in 0..20 {
        let mut simulation = Simulation::new(
            seed,
            3,
            0,
            Knobs {
                changes: true,
                ..Knobs::CALM
            },
            None,
        );
        simulation.run(millis(8_000));

        let leader = simulation.leader().expect("liveness: there is a leader");
        let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
        others.iter().for_each(|node| simulation.crash(*node));
        simulation.change_voters(leader, Change::Remove(Simulation::member(others[0]).key));
        simulation.run(millis(1_000));
        assert_eq!(
            voters(&simulation, leader),
            3,
            "seed {seed}: voter {} may never return",
            others[1]
        );
    }
}

#[test]
fn a_leader_that_shuts_down_is_replaced_at_once() {
    for seed in 0..100 {
        let (mut simulation, leader) = with_leader(seed, 3, None);
        simulation.event(leader, Event::Resign);
        simulation.run(millis(200));
        let resigned = simulation.nodes[leader]
            .quorum
            .as_ref()
            .is_some_and(Quorum::has_handed_over);
        assert!(resigned, "seed {seed}: the other voters were not notified");
        simulation.crash(leader);
        simulation.run(millis(300));

        let next = simulation
            .leader()
            .unwrap_or_else(|| panic!("liveness: seed {seed}: no new leader within half a second"));
        assert_ne!(next, leader);
    }
}

#[test]
fn a_leader_whose_process_ends_is_replaced_within_a_second() {
    let mut slow = 0;
    for seed in 0..100 {
        let (mut simulation, leader) = with_leader(seed, 3, None);
        simulation.crash(leader);
        simulation.run(millis(600));
        slow += u32::from(simulation.leader().is_none());
        simulation.run(millis(6_000));
        assert!(
            simulation.leader().is_some_and(|next| next != leader),
            "liveness: seed {seed}: no new leader"
        );
    }

    assert!(
        slow <= 5,
        "the election took too long in {slow} of 100 runs"
    );
}

#[test]
fn a_leader_whose_disk_hangs_is_replaced() {
    for seed in 0..20 {
        let (mut simulation, leader) = with_leader(seed, 3, None);
        simulation.nodes[leader].disk.delay = millis(3_600_000);
        simulation.client_append();
        simulation.run(millis(6_000));

        let next = simulation.leader();
        assert!(next.is_some_and(|next| next != leader), "seed {seed}");
    }
}

#[test]
fn voters_whose_disks_are_slower_than_an_election_elect_a_leader_and_keep_it() {
    for seed in 0..20 {
        let mut simulation = Simulation::new(seed, 3, 0, Knobs::CALM, None);
        for node in &mut simulation.nodes {
            node.disk.delay = millis(1_800);
        }
        simulation.run(millis(120_000));

        let leader = simulation.leader();
        let leader = leader.unwrap_or_else(|| panic!("seed {seed}: no leader"));
        let before = epoch(&simulation, leader);
        for _ in 0..10 {
            simulation.client_append();
            simulation.run(millis(3_000));
        }
        assert_eq!(epoch(&simulation, leader), before, "seed {seed}");
    }
}
