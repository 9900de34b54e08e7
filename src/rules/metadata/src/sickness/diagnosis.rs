//! Compares the symptoms of all brokers, and says what is sick now. Unless a disk takes no writes,
//! what most brokers suffer from is nobody's sickness: moving replicas would not help.
//!
//! **Busy is not sick.** Any disk keeps its callers waiting if it is given enough. So a disk is only
//! compared with disks that were given about as much, or more. Without such a peer, it is busy,
//! unless it suddenly stops.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::Instant;

use super::messages::{DiskSymptoms, Sickness, Sidelined, Symptoms};

/// A disk is far slower than another if its calls take so many times as long, and if it has waited
/// so many times as much. When all disks slow down at once, their waits grow together.
const DELAY_FACTOR: u64 = 8;
const WAIT_FACTOR: u64 = 4;
/// So many bytes per second keep no sound disk busy.
const LIGHT_LOAD: u64 = 256 << 10;
/// After so long without any progress, a disk needs no peer with a like load to count as slow.
const UNMATCHED_MS: u64 = 6_000;
/// A call that has not ended after this time is more than slow.
const STOPPED_MS: u64 = 10_000;
/// An older report does not show that a peer is well now.
const FRESH: Duration = Duration::from_secs(1);
/// The ends of broken links report them at slightly different times. Blaming a broker for the first
/// report could hit the wrong end.
const LINKS_SETTLE: Duration = Duration::from_secs(1);
/// A paused broker is not reached either, but that is a matter for its session. So a link counts as
/// broken only after both ends have sent heartbeats for this long.
const BOTH_ENDS_ALIVE: Duration = Duration::from_millis(1500);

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

/// What is sick now. `sidelined` is what was found earlier, and has not returned yet.
pub(super) fn diagnose(reports: &Reports, sidelined: &[Sidelined], now: Instant) -> Vec<Sidelined> {
    let mut sick = Vec::new();
    let mut blocked = Vec::new();
    let mut without_metadata = Vec::new();
    for (&broker, Report { symptoms, .. }) in reports {
        let mut is_busy = false;
        for disk in &symptoms.disks {
            match disk_sickness(reports, broker, disk, now) {
                Some(sickness) => sick.push(Sidelined {
                    broker,
                    directory: Some(disk.directory),
                    sickness,
                    may_be_slow: sickness == Sickness::Slow
                        || (sickness == Sickness::Hung && disk.delay_ms < STOPPED_MS),
                }),
                None => is_busy |= disk.is_hung,
            }
        }

        if symptoms.is_blocked {
            blocked.push(broker);
        }
        // The metadata log waits for a busy disk like any other log.
        if symptoms.misses_metadata && !is_busy {
            without_metadata.push(broker);
        }
    }

    // If a broker has several of these, the verdict names the last one.
    let whole_brokers = [
        (Sickness::Blocked, blocked),
        (Sickness::Unreachable, cut_off(reports, sidelined, now)),
        (Sickness::MissesMetadata, without_metadata),
    ];

    for (sickness, brokers) in whole_brokers {
        if brokers.len() * 2 > reports.len() {
            continue;
        }
        for broker in brokers {
            // What follows from a slow disk is no worse than that disk.
            let may_be_slow = sickness != Sickness::Unreachable
                && sick
                    .iter()
                    .any(|disk| disk.broker == broker && disk.may_be_slow);
            sick.push(Sidelined {
                broker,
                directory: None,
                sickness,
                may_be_slow,
            });
        }
    }
    sick
}

fn disk_sickness(
    reports: &Reports,
    broker: i32,
    disk: &DiskSymptoms,
    now: Instant,
) -> Option<Sickness> {
    if disk.is_full {
        return Some(Sickness::Full);
    }
    if !disk.is_strained() {
        return None;
    }

    let hangs = disk.is_hung || disk.is_unreadable;

    // A saturated disk waits all the time, so there a stall can stand out only by its length.
    let dwarfs_waits_of = |other: &DiskSymptoms| {
        other
            .longest_wait_ms
            .is_some_and(|longest| longest <= disk.delay_ms / DELAY_FACTOR)
    };
    let stands_out = hangs && disk.delay_ms >= UNMATCHED_MS && dwarfs_waits_of(disk);

    // Load slows a disk down long before it stops it. So if one stall is most of all waits, a peer
    // with less load is enough, and the busiest disk of a cluster can be found to hang.
    let is_sudden = stands_out || (hangs && disk.delay_ms >= disk.waited_ms / 2);
    let load_needed = if disk.load <= LIGHT_LOAD {
        0
    } else if is_sudden {
        disk.load / 2
    } else {
        disk.load / 10 * 9
    };

    let peers = reports
        .iter()
        .filter(|(id, report)| **id != broker && now.since(report.received) <= FRESH)
        .flat_map(|(_, report)| &report.symptoms.disks)
        .filter(|peer| !peer.is_full);
    let peers = Vec::from_iter(peers);
    let is_better = |peer: &DiskSymptoms| {
        let waits_less =
            peer.waited_ms <= disk.waited_ms / WAIT_FACTOR || (stands_out && dwarfs_waits_of(peer));
        waits_less && peer.delay_ms <= disk.delay_ms / DELAY_FACTOR
    };
    let comparable = || peers.iter().filter(|peer| peer.load >= load_needed);
    let better = comparable().filter(|peer| is_better(peer)).count();
    let alike = comparable().count() - better;

    // It may be working on one huge write, so it keeps the second copies that it has.
    if better + alike == 0 {
        let has_stopped = is_sudden && disk.delay_ms >= UNMATCHED_MS;
        return (has_stopped && peers.iter().any(|peer| is_better(peer))).then_some(Sickness::Slow);
    }

    // A disk that hangs stops its partitions, so a second sick disk must not excuse it.
    if better < alike {
        None
    } else if disk.is_hung {
        Some(Sickness::Hung)
    } else if disk.is_unreadable {
        Some(Sickness::Unreadable)
    } else {
        (better > alike).then_some(Sickness::Slow)
    }
}

/// A few brokers without which no link between a follower and its leader is broken.
fn cut_off(reports: &Reports, sidelined: &[Sidelined], now: Instant) -> Vec<i32> {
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

    // The broker with the most broken links goes first. Of equal ones, it is the one that is sidelined
    // already, because links heal one after the other. Otherwise it is the one that is not reached.
    let mut blamed = Vec::new();
    let mut suspects = 0;
    while !broken.is_empty() {
        let suspicion = |broker: &i32| {
            let outgoing = broken.keys().filter(|(from, _)| from == broker).count();
            let incoming = broken.keys().filter(|(_, to)| to == broker).count();
            let is_sidelined = sidelined
                .iter()
                .any(|case| case.broker == *broker && case.directory.is_none());
            (outgoing + incoming, is_sidelined, Reverse(outgoing))
        };
        let worst = reports.keys().copied().max_by_key(suspicion);
        let worst = worst.expect("both ends of a link have reported");

        let is_own = |&(from, to): &(i32, i32)| from == worst || to == worst;
        if broken
            .iter()
            .any(|(link, broken_for)| is_own(link) && *broken_for >= BOTH_ENDS_ALIVE)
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
