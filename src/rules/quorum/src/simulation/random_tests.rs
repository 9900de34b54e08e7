//! Thousands of seeded runs of one to five voters, with and without observers.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::defect::Defect;
use super::faults::Knobs;
use super::{Simulation, Stats, millis};

/// Runs one simulation. `Err` contains the invariant that failed.
pub(super) fn run_one(
    seed: u64,
    voters: usize,
    observers: usize,
    defect: Option<Defect>,
) -> Result<Stats, String> {
    run_one_with(seed, voters, observers, Knobs::drawn(seed), defect)
}

fn run_one_with(
    seed: u64,
    voters: usize,
    observers: usize,
    knobs: Knobs,
    defect: Option<Defect>,
) -> Result<Stats, String> {
    let run = || {
        let mut simulation = Simulation::new(seed, voters, observers, knobs, defect);
        simulation.run_with_faults(millis(25_000));
        simulation.stats
    };
    catch_unwind(AssertUnwindSafe(run)).map_err(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
            .unwrap_or_default()
    })
}

fn campaign(seeds: std::ops::Range<u64>, voters: usize, observers: usize) -> Stats {
    campaign_with(seeds, voters, observers, |_| (false, false))
}

/// `options` returns for a seed whether voters are added and removed, and whether the run starts
/// with an upgrade.
fn campaign_with(
    seeds: std::ops::Range<u64>,
    voters: usize,
    observers: usize,
    options: impl Fn(u64) -> (bool, bool),
) -> Stats {
    let mut all = Stats::default();
    for seed in seeds {
        let (changes, upgrades) = options(seed);
        let knobs = Knobs {
            changes,
            upgrades,
            joins: changes && seed % 2 == 0,
            ..Knobs::drawn(seed)
        };
        let stats = run_one_with(seed, voters, observers, knobs, None).unwrap_or_else(|broken| {
            panic!("seed {seed}, {voters} voters, {observers} observers: {broken}")
        });
        all.events += stats.events;
        all.elections += stats.elections;
        all.crashes += stats.crashes;
        all.lost_bytes += stats.lost_bytes;
        all.truncations += stats.truncations;
        all.snapshots += stats.snapshots;
        all.installed += stats.installed;
        all.changes += stats.changes;
        all.upgrades += stats.upgrades;
        all.committed += stats.committed;
        all.lost_messages += stats.lost_messages;
    }

    all
}

#[test]
fn one_voter_with_faults() {
    let stats = campaign(0..300, 1, 1);
    assert!(
        stats.elections > 300 && stats.crashes > 300 && stats.committed > 300,
        "{stats:?}"
    );
}

#[test]
fn two_voters_with_faults() {
    let stats = campaign(1000..1500, 2, 0);
    // with two voters a majority is both, so no leader ever lacks or exceeds the other's committed
    // log
    assert!(
        stats.elections > 1000 && stats.committed > 2500,
        "{stats:?}"
    );
}

#[test]
fn three_voters_with_faults() {
    let stats = campaign(2000..3000, 3, 0);
    assert!(
        stats.elections > 3000 && stats.truncations > 100 && stats.lost_bytes > 100,
        "{stats:?}"
    );
    assert!(stats.snapshots > 100 && stats.installed > 20, "{stats:?}");
}

#[test]
fn three_voters_and_an_observer_with_faults() {
    let stats = campaign(4000..4500, 3, 1);
    assert!(
        stats.elections > 1000 && stats.truncations > 50,
        "{stats:?}"
    );
}

#[test]
fn four_voters_with_faults() {
    let stats = campaign(5000..5300, 4, 0);
    assert!(stats.elections > 600, "{stats:?}");
}

#[test]
fn five_voters_with_faults() {
    let stats = campaign(6000..6400, 5, 0);
    assert!(stats.elections > 800 && stats.truncations > 50, "{stats:?}");
}

#[test]
fn voters_are_added_and_removed_with_faults() {
    let stats = campaign_with(7000..7600, 3, 2, |_| (true, false));
    assert!(
        stats.elections > 1000 && stats.changes > 300 && stats.installed > 50,
        "{stats:?}"
    );
}

#[test]
fn a_sole_voter_adds_others_with_faults() {
    let stats = campaign_with(8000..8300, 1, 3, |_| (true, false));
    assert!(stats.changes > 100, "{stats:?}");
}

#[test]
fn configured_voters_are_upgraded_with_faults() {
    let stats = campaign_with(9000..9500, 3, 2, |seed| (seed % 4 > 0, true));
    assert!(
        stats.upgrades > 400 && stats.changes > 200 && stats.truncations > 50,
        "{stats:?}"
    );
}

#[test]
fn a_sole_configured_voter_is_upgraded_and_adds_others_with_faults() {
    let stats = campaign_with(9500..9700, 1, 3, |_| (true, true));
    assert!(stats.upgrades > 150 && stats.changes > 100, "{stats:?}");
}

/// Each of these seeds once found a missing rule, or a gap in the simulation.
#[test]
fn seeds_that_once_failed() {
    // a voter removed by an uncommitted set did not become a candidate; a snapshot without voters;
    // a leader known by its id only
    for (seed, voters, observers) in [(7137, 3, 2), (8062, 1, 3), (309_344, 3, 2), (400_822, 1, 4)]
    {
        campaign_with(seed..seed + 1, voters, observers, |_| (true, false));
    }
    // a leader that learns late of its election
    campaign(2923..2924, 3, 0);
}

#[test]
fn a_seed_reproduces_its_run() {
    let twice = [0, 1].map(|_| format!("{:?}", run_one(77, 3, 1, None)));
    assert_eq!(twice[0], twice[1]);
}
