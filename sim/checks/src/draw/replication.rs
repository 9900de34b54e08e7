//! The seeds whose focus is replication: more partitions, whose leaders and replicas change often.

use milena_world::{Ratio, Salt, Stream};

use super::cascades::add_cascades;
use super::pick;
use super::subject::{Records, Subject};
use crate::fault::FaultSchedule;
use crate::fault::disk::old_disk;
use crate::plan::act::{MOVE_DIRECTORY, REASSIGN};
use crate::plan::{Made, Mode, Plan};

/// How many seeds have a disk that goes back in time.
const OLD_DISKS: Ratio = Ratio::new(1, 8);

pub(super) const SUBJECT: Subject = Subject {
    usual_nodes: 3,
    least_nodes: 2,
    records: Records::Many,
    operations: &["reassign", "delete-records", "recreate-topic"],
    families: &[
        "kill",
        "power",
        "stop",
        "pause",
        "hold-task",
        "hang-power",
        "slow-disk",
        "between",
        "relay",
        "absent",
        "late-isr-change",
        "maintenance",
    ],
    draw,
};

fn draw(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "replication");

    // every node leads some partitions and follows others
    if plan.topics[0].made == Made::Admin {
        plan.topics[0].partitions = random.between(3, 6) as u16;
    }

    // records that are not acknowledged prove nothing about replicas
    for producer in &mut plan.producers {
        if producer.mode == Mode::NoAcks {
            producer.mode = Mode::All;
        }
    }

    // a follower that is cut off leaves the ISR while the fault lasts
    let lag_ms = pick(random, &[2_000, 2_000, 5_000]);
    for knobs in &mut plan.knobs {
        *knobs = std::mem::take(knobs).with("replica.lag.time.max.ms", lag_ms);
    }

    // with small fetches a follower catches up in many steps, between which anything can happen
    for (key, values) in [
        ("replica.fetch.max.bytes", [1, 1, 1_000, 1_048_576]),
        (
            "replica.fetch.response.max.bytes",
            [4_000, 10_485_760, 10_485_760, 10_485_760],
        ),
    ] {
        let bytes = pick(random, &values);
        for knobs in &mut plan.knobs {
            *knobs = std::mem::take(knobs).with(key, bytes);
        }
    }

    add_cascades(plan);
    add_old_disk(plan);
}

/// Replaces the faults of the brokers in some seeds. A second broken replica could leave none to
/// compare the old one with.
fn add_old_disk(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Faults, "old disks");
    if plan.min_insync_replicas() < 2 || !random.chance(OLD_DISKS) {
        return;
    }

    // A second copy of a log that has moved since would need an operator.
    plan.acts
        .retain(|act| ![REASSIGN, MOVE_DIRECTORY].contains(&act.kind.as_str()));

    plan.faults.clear();
    (old_disk::FAMILY.draw)(&mut FaultSchedule {
        random,
        duration_us: plan.safety_ms * 1_000,
        clients: plan.clients,
        nodes: plan.nodes,
        intensity: 1,
        faults: &mut plan.faults,
    });
}
