//! EIO for any operation except a sync.

use super::{DEAD_DISK, DISK_ERROR, Op};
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
                _ => schedule.add(
                    at,
                    "disk-error",
                    Args::new().with("op", op).with("times", 1),
                ),
            }
        }
    },
    kinds: &[DISK_ERROR, DEAD_DISK],
};
