//! Disk faults during replication: reads that fail or are short, no space, slow and hanging
//! operations, failed writes and syncs. No acknowledged record is lost, and all replicas become
//! equal. Only failed writes take a broker out of service.

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, DiskOp, Ratio, RunResult, Salt, World, run};

use super::member::DATA;
use super::topic_changes::seeds;
use super::{Cluster, LIMIT, settle_and_check};

/// The path prefix of the partitions.
const LOGS: &str = "t-";

/// Injects a temporary fault into the disk of a member, with or without a crash.
async fn strike_disk(cluster: &Cluster) {
    let random = cluster.world.random(Salt::Faults);
    let member = random.pick(&cluster.members);
    let disk = member.node.disk(DATA);

    let often = Ratio::new(1, 3);
    let fault = match random.below(7) {
        0 => Some(DiskFault::rate(DiskOp::Read, DiskEffect::Eio, often)),
        1 => Some(DiskFault::rate(DiskOp::Read, DiskEffect::Short, often)),
        2 => Some(DiskFault::rate(DiskOp::Write, DiskEffect::Enospc, often)),
        3 => Some(DiskFault::rate(
            DiskOp::Sync,
            DiskEffect::Slow(Duration::from_millis(300)),
            often,
        )),
        4 => Some(DiskFault::once(DiskOp::Sync, DiskEffect::Eio)),
        5 => Some(DiskFault::once(DiskOp::Write, DiskEffect::Eio)),
        _ => None,
    };

    match fault {
        Some(fault) => disk.inject(fault.under(LOGS)),
        None => disk.stall(),
    }

    cluster
        .world
        .sleep(Duration::from_millis(200 + random.below(1_500)))
        .await;

    // meanwhile another member leads, and different records are truncated
    let other = random.pick(&cluster.members);
    match random.below(4) {
        0 => other.node.kill(),
        1 => other.node.power_loss(),
        _ => {}
    }

    cluster
        .world
        .sleep(Duration::from_millis(200 + random.below(2_000)))
        .await;
    disk.clear_faults();
    disk.unstall();
    cluster.heal();
    cluster
        .world
        .sleep(Duration::from_millis(random.below(3_000)))
        .await;
}

/// Restarts a broker that ended because of a disk fault.
fn begin_again(cluster: &Cluster) {
    let members = cluster.members.clone();
    let world = cluster.world.clone();
    members.iter().for_each(|member| member.may_end());

    cluster.clients.spawn("supervisor", async move {
        loop {
            world.sleep(Duration::from_millis(100)).await;
            for member in members.iter().filter(|member| member.has_ended()) {
                member.node.power_loss();
                world.sleep(Duration::from_millis(500)).await;
                if !member.node.is_up() {
                    member.boot();
                }
            }
        }
    });
}

fn under_bad_disks(seed: u64) -> RunResult {
    run(seed, LIMIT, move |world: World| async move {
        let cluster = Cluster::start(&world, "").await;
        begin_again(&cluster);
        let left = cluster.produce(300);
        if seed.is_multiple_of(2) {
            cluster.produce_unreliably();
        }

        for _ in 0..8 {
            strike_disk(&cluster).await;
        }
        settle_and_check(&cluster, &left).await;
    })
}

#[test]
fn no_acknowledged_record_is_lost_with_disk_faults() {
    let marks = [
        "a leader became a follower",
        "a follower cut its log",
        "what a leader sent could not be appended",
        "a broker ended as its disk failed",
    ];
    seeds(12, &marks, under_bad_disks);
}
