//! Small runs of several nodes. One time scale gives the length of the run, every timeout of the
//! cluster and every outage, so a few seconds have many failovers. In other runs most outages are
//! shorter than any timeout, and nobody notices them.

use milena_world::{Ratio, Salt, Stream};

use super::{Focus, outages, sickness};
use crate::fault::draw::draw_family;
use crate::plan::Plan;

/// How many seeds are small, of those that can be.
const SMALL: Ratio = Ratio::new(1, 2);
/// The length of the faults, in sessions.
const SESSIONS: u64 = 14;

/// The timeouts, in percent of a session.
const TIMEOUTS: [(&str, u64); 9] = [
    ("broker.session.timeout.ms", 100),
    ("broker.heartbeat.interval.ms", 25),
    ("replica.lag.time.max.ms", 75),
    ("replica.fetch.wait.max.ms", 25),
    ("replica.fetch.backoff.ms", 5),
    ("controller.quorum.fetch.timeout.ms", 100),
    ("controller.quorum.election.timeout.ms", 40),
    ("controller.quorum.election.backoff.max.ms", 12),
    ("controller.quorum.request.timeout.ms", 75),
];

/// The time scale of a small run: the session of a broker.
#[derive(Clone, Copy)]
pub(super) struct Scale {
    session_ms: u64,
}

impl Scale {
    /// `None` unless the run of this seed is small.
    pub(super) fn of(seed: u64, nodes: u16, focus: Focus) -> Option<Scale> {
        let is_possible = match focus {
            Focus::Unfocused => {
                !outages::has_long_outages(seed, nodes)
                    && !sickness::is_among(seed, sickness::OF_UNFOCUSED)
            }
            Focus::Replication => !sickness::is_among(seed, sickness::OF_REPLICATION),
            Focus::Groups | Focus::Transactions | Focus::Queues | Focus::Storage => true,
            _ => false,
        };

        let random = &mut Stream::new(seed, Salt::Config, "time scale");
        (nodes >= 3 && is_possible && random.chance(SMALL)).then(|| Scale {
            session_ms: random.between(400, 600),
        })
    }

    pub(super) fn safety_ms(self) -> u64 {
        SESSIONS * self.session_ms
    }

    /// Sets the timeouts, and replaces the faults by ones that aim. Groups may need their clocks to jump.
    pub(super) fn apply(self, plan: &mut Plan) {
        for knobs in &mut plan.knobs {
            for (key, percent) in TIMEOUTS {
                let ms = self.session_ms * percent / 100;
                *knobs = std::mem::take(knobs).without(key).with(key, ms);
            }
        }

        plan.faults.retain(|fault| fault.kind == "clock-jump");
        let random = &mut Stream::new(plan.seed, Salt::Faults, "strikes");
        let strikes = draw_family(plan, "strike", plan.safety_ms * 1_000, random);
        plan.faults.extend(strikes);
        plan.faults.sort_by_key(|fault| fault.at_us);
    }
}
