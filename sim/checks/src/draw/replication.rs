//! The seeds whose focus is replication: more partitions, whose leaders and replicas change often.

use milena_world::{Salt, Stream};

use super::cascades::add_cascades;
use super::pick;
use super::subject::{Records, Subject};
use crate::plan::{Made, Mode, Plan};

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
}
