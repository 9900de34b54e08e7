//! A classic group in which little happens, beside the busy groups of a seed. In those, members
//! come and go so often that a timeout seldom runs out before the next rebalance begins it again,
//! and the group is seldom empty.
//!
//! The members of the quiet group come in waves. One of a wave may stall, and the next wave comes
//! only when that is over. So the group goes through all its states again and again.

use milena_world::{Salt, Stream};

use crate::plan::act::CLASSIC_MEMBER;
use crate::plan::{Act, Plan};
use crate::workload::operation::steps::stories::{ClassicMemberArgs, Stall};

/// The most waves.
const WAVES_MAX: u64 = 6;
/// How many sessions a stall lasts. `zombies` allows two rebalance timeouts, of two sessions each.
const STALL_SESSIONS: u64 = 6;
/// How many sessions a member needs without a stall.
const STAY_SESSIONS: u64 = 3;
/// The longest time for which the group is empty between two waves.
const GAP_MAX_US: u64 = 1_000_000;
/// The steps before which the first member of a wave stalls.
const STALLS: [Stall; 7] = [
    Stall::Never,
    Stall::Never,
    Stall::Join,
    Stall::Sync,
    Stall::Rejoin,
    Stall::Commit,
    Stall::Leave,
];

pub(super) fn add_quiet_group(plan: &mut Plan) {
    let mut random = Stream::new(plan.seed, Salt::Workload, "quiet group");

    // Sessions are short, so that a stall fits between two crashes of the coordinator.
    let session_ms = random.between(100, 300);
    let session_us = session_ms * 1_000;
    let stall_us = STALL_SESSIONS * session_us;

    let end_us = plan.safety_ms * 1_000;
    let mut at_us = 0;
    let mut member = 0;
    for _ in 0..WAVES_MAX {
        at_us += random.below(GAP_MAX_US);
        if at_us >= end_us {
            return;
        }

        // The member that stalls is alone, the leader or a follower.
        let stall = STALLS[random.below(STALLS.len() as u64) as usize];
        let size = random.between(1, 2) as usize;
        for step in [stall, Stall::Never].into_iter().take(size) {
            member += 1;
            let is_static = random.below(4) == 0;
            let args = ClassicMemberArgs {
                group: 0,
                member,
                topic: 0,
                topics: 1,
                session_ms,
                instance: if is_static { member } else { 0 },
                beats: random.below(3) > 0,
                quiet: true,
                us: stall_us,
                assignor: "range",
                stall: step,
            };
            let at_us = end_us.min(at_us + random.below(session_us / 2));
            plan.acts.push(Act::new(at_us, 0, CLASSIC_MEMBER, args));
        }

        at_us += STAY_SESSIONS * session_us;
        if stall != Stall::Never {
            at_us += stall_us;
        }
    }
}
