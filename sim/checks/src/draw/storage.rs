//! The seeds whose focus is storage: logs that are rolled, cleaned, cut and moved on failing disks.

use milena_world::{Ratio, Salt, Stream};

use super::pick;
use super::subject::{Records, Subject};
use super::transactions::add_bulk_transactions;
use crate::plan::{Made, Plan};

/// How many seeds have large transactions on a compacted topic.
const BULK_TRANSACTIONS: Ratio = Ratio::new(1, 3);
/// The least memory for keys that a cleaner accepts.
const KEY_MEMORY_MIN: u64 = (1 << 20) + 1;

pub(super) const SUBJECT: Subject = Subject {
    usual_nodes: 1,
    least_nodes: 1,
    records: Records::Many,
    operations: &[
        "alter-configs",
        "compact",
        "delete-cleaned",
        "delete-records",
        "interrupt-upkeep",
        "move-directory",
        "recreate-topic",
        "search-by-time",
    ],
    families: &[
        "kill",
        "power",
        "stop-power",
        "hang-power",
        "disk-error",
        "failed-sync",
        "short-reads",
        "full-disk",
        "slow-disk",
        "hold-task",
        "one-file",
        "few-descriptors",
        "journal",
        "tamper",
    ],
    draw,
};

fn draw(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "storage");

    // more logs share the journal, the open files and each commit
    if plan.topics[0].made == Made::Admin {
        plan.topics[0].partitions = random.between(2, 8) as u16;
    }

    let cleaners = &mut Stream::new(plan.seed, Salt::Config, "cleaners");
    let threads = pick(cleaners, &[1, 2, 4]);

    // at a load factor of 0.01 about 300 keys fit, and a log with more takes several passes
    for knobs in &mut plan.knobs {
        let load_percent = pick(random, &[1, 1, 1, 90]);
        let load_factor = format!("0.{load_percent:02}");
        *knobs = std::mem::take(knobs)
            .with("log.cleaner.threads", threads)
            .with("log.cleaner.dedupe.buffer.size", threads * KEY_MEMORY_MIN)
            .with("log.cleaner.io.buffer.load.factor", load_factor);
    }

    if random.chance(BULK_TRANSACTIONS) {
        add_bulk_transactions(plan);
    }
}
