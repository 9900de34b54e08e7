//! Compares the symptoms of all brokers, and says what is sick now. Unless a disk takes no writes,
//! what most brokers suffer from is nobody's sickness: moving replicas would not help.
//!
//! **Busy is not sick.** Any disk keeps its callers waiting if it is given enough. So a disk is only
//! compared with disks that were given about as much, or more. Without such a peer, it is busy,
//! unless it suddenly stops.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_types::Instant;

use super::messages::{DiskSymptoms, Sickness, Sidelined, Symptoms};

/// A disk is far slower than another if its calls take so many times as long, and if it has waited
/// so many times as much. When all disks slow down at once, their waits grow together.
const DELAY_FACTOR: u64 = 8;
const WAIT_FACTOR: u64 = 4;
/// So many bytes per second keep no sound disk busy.
pub(super) const LIGHT_LOAD: u64 = 256 << 10;
/// After so long without any progress, a disk needs no peer with a like load to count as slow.
const UNMATCHED_MS: u64 = 6_000;
/// A call that has not ended after this time is more than slow.
const STOPPED_MS: u64 = 10_000;
/// An older report does not show that a peer is well now.
const FRESH: Duration = Duration::from_secs(1);
/// A paused broker is not reached either, but that is a matter for its session. So a link counts as
/// broken only after both ends have sent heartbeats for this long.
const BOTH_ENDS_ALIVE: Duration = Duration::from_millis(1500);

/// The last symptoms of an active broker.
#[derive(Debug)]
pub(super) struct Report {
    pub symptoms: Symptoms,
    pub received: Instant,
    /// Its first heartbeat since some other broker cannot reach it.
    pub unreached_since: Option<Instant>,
}

pub(super) type Reports = BTreeMap<i32, Report>;

/// What is sick now.
pub(super) fn diagnose(reports: &Reports, now: Instant) -> Vec<Sidelined> {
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
        (Sickness::Unreachable, cut_off(reports)),
        (Sickness::Blocked, blocked),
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

/// Whether no records get from `leader` to `follower`, although both send heartbeats.
pub(super) fn is_link_broken(reports: &Reports, follower: i32, leader: i32) -> bool {
    let (Some(fetching), Some(serving)) = (reports.get(&follower), reports.get(&leader)) else {
        return false;
    };

    let both_heard_at = fetching.received.min(serving.received);
    let has_lasted = |since| both_heard_at.since(since) >= BOTH_ENDS_ALIVE;
    fetching.symptoms.unreachable.contains(&leader)
        && serving.unreached_since.is_some_and(has_lasted)
}

/// The brokers whose links to at least two others are broken. One link does not show which of its
/// ends is at fault, so it is left to `replica.lag.time.max.ms`.
fn cut_off(reports: &Reports) -> Vec<i32> {
    let mut lost_peers: BTreeMap<i32, BTreeSet<i32>> = BTreeMap::new();
    for (&follower, report) in reports {
        for &leader in &report.symptoms.unreachable {
            if is_link_broken(reports, follower, leader) {
                lost_peers.entry(follower).or_default().insert(leader);
                lost_peers.entry(leader).or_default().insert(follower);
            }
        }
    }

    lost_peers.retain(|_, peers| peers.len() >= 2);
    lost_peers.into_keys().collect()
}
