//! Compares the symptoms of all brokers, and says what is sick now. Unless a disk takes no writes,
//! what most brokers suffer from is nobody's sickness: moving replicas would not help.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::Instant;

use super::messages::{Sickness, Sidelined, Symptoms};

/// A disk whose probes are faster than this is never slow.
const SLOW_MS_MIN: u64 = 200;
/// A disk is slow if its best probe takes this many times as long as the worst of a usual peer.
/// When all disks slow down at once, each has a bad probe long before any has only bad ones.
const SLOW_FACTOR: u64 = 8;
/// An older report does not show that a peer is well now.
const FRESH: Duration = Duration::from_secs(1);
/// The ends of broken links report them at slightly different times. Blaming a broker for the first
/// report could hit the wrong end.
const LINKS_SETTLE: Duration = Duration::from_secs(1);
/// A paused broker is not reached either, but that is a matter for its session. So a link counts as
/// broken only after both ends have sent heartbeats for this long.
const BOTH_ENDS_ALIVE: Duration = Duration::from_millis(1500);
/// A leader that is replaced loses what it has acknowledged alone. So such a broker gets this much
/// time for its links to heal.
const LONE_LEADER_PATIENCE: Duration = Duration::from_secs(12);

/// The last symptoms of an active broker.
#[derive(Debug)]
pub(super) struct Report {
    pub symptoms: Symptoms,
    pub received: Instant,
    /// When the list of unreachable brokers last changed.
    pub links_changed: Instant,
    /// Its first heartbeat since some other broker cannot reach it.
    pub unreached_since: Option<Instant>,
}

pub(super) type Reports = BTreeMap<i32, Report>;

pub(super) fn diagnose(reports: &Reports, now: Instant) -> Vec<Sidelined> {
    let mut sick = sick_disks(reports, now);

    let brokers_with = |has_symptom: fn(&Symptoms) -> bool| {
        let affected = reports
            .iter()
            .filter(|(_, report)| has_symptom(&report.symptoms));
        Vec::from_iter(affected.map(|(broker, _)| *broker))
    };
    // If a broker has several of these, the verdict names the last one.
    let whole_brokers = [
        (
            Sickness::Blocked,
            brokers_with(|symptoms| symptoms.is_blocked),
        ),
        (Sickness::Unreachable, cut_off(reports, now)),
        (
            Sickness::MissesMetadata,
            brokers_with(|symptoms| symptoms.misses_metadata),
        ),
    ];

    for (sickness, brokers) in whole_brokers {
        if brokers.len() * 2 > reports.len() {
            continue;
        }
        for broker in brokers {
            sick.push(Sidelined {
                broker,
                directory: None,
                sickness,
            });
        }
    }
    sick
}

fn sick_disks(reports: &Reports, now: Instant) -> Vec<Sidelined> {
    let mut sick = Vec::new();
    for (&broker, report) in reports {
        for disk in &report.symptoms.disks {
            let is_far_slower = disk.fastest_ms >= SLOW_MS_MIN
                && usual_probe_ms(reports, broker, disk.is_hung, now)
                    .is_some_and(|usual| disk.fastest_ms / SLOW_FACTOR >= usual);

            let sickness = if disk.is_full {
                Sickness::Full
            } else if !is_far_slower {
                continue;
            } else if disk.is_hung {
                Sickness::Hung
            } else {
                Sickness::Slow
            };
            sick.push(Sidelined {
                broker,
                directory: Some(disk.directory),
                sickness,
            });
        }
    }
    sick
}

/// The median of the slowest probes on the disks of all brokers but `except`.
fn usual_probe_ms(reports: &Reports, except: i32, is_hung: bool, now: Instant) -> Option<u64> {
    let mut times = Vec::new();
    for (&broker, report) in reports {
        if broker != except && now.since(report.received) <= FRESH {
            let probed = report.symptoms.disks.iter().filter(|disk| !disk.is_full);
            times.extend(probed.map(|disk| disk.slowest_ms));
        }
    }

    // Of two middle values, a hung disk is compared with the better one: it stops its partitions,
    // so a second sick disk must not excuse it.
    let middle = times.len().saturating_sub(usize::from(is_hung)) / 2;
    times.sort_unstable();
    times.get(middle).copied()
}

/// A few brokers without which no link between a follower and its leader is broken.
fn cut_off(reports: &Reports, now: Instant) -> Vec<i32> {
    let mut broken = BTreeMap::new();
    for (&follower, report) in reports {
        for &leader in &report.symptoms.unreachable {
            if now.since(report.links_changed) < LINKS_SETTLE {
                return Vec::new();
            }

            if let Some(other_end) = reports.get(&leader)
                && let Some(since) = other_end.unreached_since
            {
                let broken_for = report.received.min(other_end.received).since(since);
                broken.insert((follower, leader), broken_for);
            }
        }
    }

    // The broker with the most broken links goes first. Of equal ones, the one that is not reached.
    let mut blamed = Vec::new();
    let mut suspects = 0;
    while !broken.is_empty() {
        let suspicion = |broker: &i32| {
            let outgoing = broken.keys().filter(|(from, _)| from == broker).count();
            let incoming = broken.keys().filter(|(_, to)| to == broker).count();
            (outgoing + incoming, Reverse(outgoing))
        };
        let worst = reports.keys().copied().max_by_key(suspicion);
        let worst = worst.expect("both ends of a link have reported");

        let patience = if reports[&worst].symptoms.acknowledges_alone {
            LONE_LEADER_PATIENCE
        } else {
            BOTH_ENDS_ALIVE
        };
        let is_own = |&(from, to): &(i32, i32)| from == worst || to == worst;
        if broken
            .iter()
            .any(|(link, broken_for)| is_own(link) && *broken_for >= patience)
        {
            blamed.push(worst);
        }
        broken.retain(|link, _| !is_own(link));
        suspects += 1;
    }

    // If most brokers are cut off, the one whose time is up first is no worse than the others.
    if suspects * 2 > reports.len() {
        return Vec::new();
    }
    blamed
}
