//! EIO for any operation except a sync.

use super::{DEAD_DISK, DISK_ERROR, Op, UNTIL_REPAIR};
use crate::fault::{Chance, Family};
use crate::plan::Args;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "disk-error",
    what: "EIO for any operation except a sync",
    counter: "disk: failed writes",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();

            // writes are the most frequent operation, and the most difficult to handle
            let op = match schedule.random.below(2) {
                0 => Op::Write,
                _ => schedule.pick(Op::ALL),
            };

            // sometimes nothing works any more, like a file system that shut down after its first
            // error
            match schedule.random.below(8) {
                0 => schedule.add(at, "dead-disk", Args::new()),
                choice => {
                    let times = if choice <= 2 { UNTIL_REPAIR } else { 1 };
                    let args = Args::new().with("op", op).with("times", times);
                    schedule.add(at, "disk-error", args);
                }
            }
        }
    },
    kinds: &[DISK_ERROR, DEAD_DISK],
};
