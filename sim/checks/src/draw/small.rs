//! Nine seeds in ten are small. One time scale gives the length of such a run, every timeout of its
//! cluster and every outage, so a few seconds have several failovers. Its faults begin once records
//! flow. A small seed costs a fraction of a large one, and its failure is a short story.
//!
//! The tenth seed is large. It has long timeouts, many faults from the first moment on, and the
//! states that only much work reaches.

use milena_world::{Ratio, Salt, Stream};

use super::{Focus, pick};
use crate::fault::draw::draw_family;
use crate::plan::queues::LOSSY;
use crate::plan::{Fault, Last, Mode, Plan};

/// How many seeds are large.
const LARGE: Ratio = Ratio::new(1, 10);
/// How many small seeds of several nodes have only faults that aim at a role.
const STRUCK: Ratio = Ratio::new(1, 3);
/// How many of the others have outages that last long enough for a failover.
const NOTICED: Ratio = Ratio::new(1, 2);
/// How many small seeds keep the last restart that they have drawn.
const RESTARTED: Ratio = Ratio::new(3, 4);

/// The length of the faults, in sessions.
const SESSIONS: u64 = 7;
/// The longest outage, in sessions.
const OUTAGE_SESSIONS: u64 = 4;
/// The time that a node needs for its start.
const START_MS: u64 = 200;
/// How long voters that start together wait for each other to tell their cluster id.
const CLUSTER_CHECK_MS: u64 = 2_000;

/// The most producers, and the range of records that each sends.
const PRODUCERS_MAX: usize = 2;
const RECORDS: (u64, u64) = (25, 60);

/// The timeouts, in percent of a session.
const TIMEOUTS: [(&str, u64); 9] = [
    ("broker.session.timeout.ms", 100),
    ("broker.heartbeat.interval.ms", 30),
    ("replica.lag.time.max.ms", 75),
    ("replica.fetch.wait.max.ms", 35),
    ("replica.fetch.backoff.ms", 10),
    ("controller.quorum.fetch.timeout.ms", 100),
    ("controller.quorum.election.timeout.ms", 40),
    ("controller.quorum.election.backoff.max.ms", 12),
    ("controller.quorum.request.timeout.ms", 75),
];
/// The shortest intervals of background work, in percent of a session.
const INTERVALS: [(&str, u64); 4] = [
    ("log.flush.offset.checkpoint.interval.ms", 50),
    ("log.retention.check.interval.ms", 40),
    ("log.cleaner.backoff.ms", 40),
    ("milena.log.scrub.interval.ms", 200),
];
/// The faults that take a node away, each with the argument that says for how long.
const OUTAGES: [(&str, &str); 5] = [
    ("kill", "down_us"),
    ("power", "down_us"),
    ("stop", "down_us"),
    ("pause", "us"),
    ("node-cut", "us"),
];

/// Whether `seed` draws a large plan, whatever its focus and its number of nodes.
pub fn is_large(seed: u64) -> bool {
    Stream::new(seed, Salt::Config, "size").chance(LARGE)
}

/// The time scale of a small run: the session of a broker.
#[derive(Clone, Copy)]
pub(super) struct Scale {
    session_ms: u64,
}

impl Scale {
    /// `None` if the seed is large.
    pub(super) fn of(seed: u64, focus: Focus) -> Option<Scale> {
        let random = &mut Stream::new(seed, Salt::Config, "time scale");
        let session_ms = if focus.is_companion() {
            // Companions have timeouts of several seconds.
            random.between(1_000, 1_200)
        } else {
            random.between(400, 600)
        };
        (!is_large(seed)).then_some(Scale { session_ms })
    }

    /// For how long faults happen.
    pub(super) fn faults_ms(self) -> u64 {
        SESSIONS * self.session_ms
    }

    fn percent_ms(self, percent: u64) -> u64 {
        self.session_ms * percent / 100
    }

    /// Gives the cluster its timeouts, and keeps its background work in step with them.
    pub(super) fn set_timeouts(self, plan: &mut Plan) {
        for knobs in &mut plan.knobs {
            for (key, percent) in TIMEOUTS {
                *knobs = std::mem::take(knobs).with(key, self.percent_ms(percent));
            }

            for (key, percent) in INTERVALS {
                if let Ok(drawn_ms) = knobs.get::<u64>(key) {
                    let ms = drawn_ms.max(self.percent_ms(percent));
                    *knobs = std::mem::take(knobs).with(key, ms);
                }
            }
        }
    }

    /// Most drawn outages are over before any timeout. Some seeds let the other nodes notice theirs.
    pub(super) fn lengthen_outages(self, plan: &mut Plan) {
        let random = &mut Stream::new(plan.seed, Salt::Faults, "noticed outages");
        if plan.nodes == 1 || !random.chance(NOTICED) {
            return;
        }

        for fault in &mut plan.faults {
            if let Some((_, key)) = OUTAGES.iter().find(|(kind, _)| *kind == fault.kind) {
                let us = self.percent_ms(random.between(80, 200)) * 1_000;
                fault.args = std::mem::take(&mut fault.args).with(key, us);
            }
        }
    }

    /// Shortens what was drawn to the time scale, and lets it begin once records flow.
    pub(super) fn fit(self, plan: &mut Plan) {
        let longest_us = OUTAGE_SESSIONS * self.session_ms * 1_000;
        if plan.services.is_empty() {
            for fault in &mut plan.faults {
                shorten(fault, longest_us);
            }
        }

        let warm_up_ms = match (plan.nodes, plan.voters().len()) {
            (1, _) => START_MS,
            (_, 1) => START_MS + self.session_ms,
            _ => START_MS + CLUSTER_CHECK_MS + self.percent_ms(50),
        };
        plan.safety_ms += warm_up_ms;
        for fault in &mut plan.faults {
            fault.at_us += warm_up_ms * 1_000;
        }
        // The others set up what the run needs, or pace themselves.
        for act in plan.acts.iter_mut().filter(|act| act.at_us > 0) {
            act.at_us += warm_up_ms * 1_000;
        }

        self.pace_clients(plan);

        if !Stream::new(plan.seed, Salt::Faults, "last restart").chance(RESTARTED) {
            plan.last = Last::Nothing;
        }
    }

    /// Lets few producers write until the faults end, and readers wait for records instead of
    /// asking again and again.
    fn pace_clients(self, plan: &mut Plan) {
        let random = &mut Stream::new(plan.seed, Salt::Workload, "pace");
        plan.producers.truncate(PRODUCERS_MAX);

        // The first one writes steadily, and waits for all replicas.
        let steady = &mut plan.producers[0];
        steady.burst = steady.burst.min(2);
        if matches!(steady.mode, Mode::NoAcks | Mode::Leader) {
            steady.mode = Mode::Idempotent;
        }

        for producer in &mut plan.producers {
            producer.records = random.between(RECORDS.0, RECORDS.1);
            producer.burst = producer.burst.min(8);
            producer.pause_us = plan.safety_ms * 2_000 * producer.burst / producer.records;
            producer.request_ms = self.percent_ms(pick(random, &[100, 100, 400]));
        }

        // A subject adds its own reader last.
        let others = plan.readers.len().saturating_sub(1);
        plan.readers.drain(..others);
        for reader in &mut plan.readers {
            reader.wait_ms = reader.wait_ms.max(self.percent_ms(50));
            reader.pause_us = self.percent_ms(pick(random, &[10, 40, 100])) * 1_000;
        }
    }
}

/// Replaces the faults of some seeds by ones that aim. Groups may need their clocks to jump.
pub(super) fn add_strikes(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Faults, "strikes");
    let has_own_faults = !plan.services.is_empty() || plan.acts.iter().any(|act| act.kind == LOSSY);
    if plan.nodes < 3 || has_own_faults || !random.chance(STRUCK) {
        return;
    }

    plan.faults.retain(|fault| fault.kind == "clock-jump");
    let strikes = draw_family(plan, "strike", plan.safety_ms * 1_000, random);
    plan.faults.extend(strikes);
}

fn shorten(fault: &mut Fault, longest_us: u64) {
    for key in ["us", "down_us", "away_us", "late_us"] {
        if fault.args.get::<u64>(key).is_ok_and(|us| us > longest_us) {
            fault.args = std::mem::take(&mut fault.args).with(key, longest_us);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::draw::draw_nodes;

    #[test]
    fn a_tenth_of_the_seeds_is_large_and_half_of_them_have_steps() {
        let large = (0..1_000).filter(|seed| is_large(*seed)).count();
        assert!((70..130).contains(&large), "{large}");

        for nodes in [1, 3] {
            let plans = (0..360).map(|seed| draw_nodes(seed, nodes));
            let with_steps = plans.filter(Plan::has_steps).count();
            assert!((160..210).contains(&with_steps), "{with_steps}");
        }
    }

    #[test]
    fn a_small_seed_has_few_faults_and_none_at_its_start() {
        for seed in (0..360).filter(|seed| !is_large(*seed)) {
            let plan = draw_nodes(seed, 3);
            let counted = plan
                .faults
                .iter()
                .filter(|fault| fault.kind != "clock-jump");
            let moments = BTreeSet::from_iter(counted.map(|fault| fault.at_us));

            assert!(moments.len() <= 8, "seed {seed}");
            assert!(moments.iter().all(|us| *us >= 600_000), "seed {seed}");
        }
    }
}
