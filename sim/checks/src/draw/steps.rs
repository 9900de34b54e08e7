//! The seeds whose clients draw single steps. One time scale gives all their timeouts.

use milena_world::{Ratio, Salt, Stream};

use super::settings::add_missing;
use super::subject::Subject;
use super::{Focus, groups, pick, transactions};
use crate::plan::act::STEPS;
use crate::plan::{Act, Args, Plan};
use crate::workload::operation::steps::{self, StepsArgs};

/// How many seeds about groups or transactions have such clients instead of the usual ones.
const OF_SUBJECT: Ratio = Ratio::new(1, 2);
/// How many of the other seeds have them too, unless they use coordinators already.
const OF_OTHERS: Ratio = Ratio::new(1, 4);
/// How many of those have several slow cleaners.
const SLOW_CLEANERS: Ratio = Ratio::new(1, 2);

/// What the seed draws instead of `subject`, if it is such a one. It keeps the faults of its focus.
pub(super) fn instead_of(subject: &Subject, seed: u64, focus: Focus) -> Option<Subject> {
    let draw: fn(&mut Plan) = match focus {
        Focus::Groups => |plan| match is_possible(plan) {
            true => add_clients(plan, steps::Subject::Groups),
            false => (groups::SUBJECT.draw)(plan),
        },
        Focus::Transactions => |plan| match is_possible(plan) {
            true => add_clients(plan, steps::Subject::Transactions),
            false => (transactions::SUBJECT.draw)(plan),
        },
        _ => return None,
    };
    let is_such = Stream::new(seed, Salt::Workload, "steps instead").chance(OF_SUBJECT);
    is_such.then_some(Subject { draw, ..*subject })
}

/// Adds such clients beside the others, if the seed is such a one.
pub(super) fn add_steps(plan: &mut Plan) {
    let is_such = Stream::new(plan.seed, Salt::Workload, "steps too").chance(OF_OTHERS);
    if is_such && is_possible(plan) && !plan.uses_coordinators() {
        add_clients(plan, steps::Subject::Logs);
        add_slow_cleaners(plan);
    }
}

/// The clients delete a compacted topic and create it again. Only a slow cleaning lasts from one to
/// the other, and only a second thread can clean the new topic meanwhile.
fn add_slow_cleaners(plan: &mut Plan) {
    if !Stream::new(plan.seed, Salt::Config, "slow cleaners").chance(SLOW_CLEANERS) {
        return;
    }

    // Seeds about storage have chosen their threads, together with the memory for them.
    let threads = Args::new().with("log.cleaner.threads", 2);
    for knobs in &mut plan.knobs {
        add_missing(knobs, &threads);
        *knobs = std::mem::take(knobs)
            .with("log.cleaner.backoff.ms", 100)
            .with("log.cleaner.io.max.bytes.per.second", 2_000);
    }
}

/// If one of several disks was missing at a start, only an unclean election may give a new topic its
/// leader, and the operator of a run does not know these topics.
fn is_possible(plan: &Plan) -> bool {
    plan.nodes == 1 || plan.disks == 1
}

/// Half of the clients are `mostly` about this subject.
fn add_clients(plan: &mut Plan, mostly: steps::Subject) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, STEPS);
    let scale_ms = pick(random, &[400, 800, 1_600]);

    for number in 0..random.between(3, 5) {
        let any = steps::Subject::ALL[random.below(4) as usize];
        let args = StepsArgs {
            salt: random.below(1_000_000),
            count: (plan.safety_ms * 16 / scale_ms) as u32,
            scale_ms: scale_ms as i32,
            mostly: if number % 2 == 0 { mostly } else { any },
        };
        let client = random.below(plan.clients.into()) as u16;
        plan.acts.push(Act::new(0, client, STEPS, args));
    }

    let mut needed = Args::new()
        .with(
            "group.consumer.assignment.interval.ms",
            pick(random, &[0, scale_ms / 4]),
        )
        .with("group.share.assignment.interval.ms", 0)
        .with(
            "transactional.id.expiration.ms",
            pick(random, &[3 * scale_ms, 604_800_000]),
        );
    for (key, ms) in [
        ("session.timeout.ms", scale_ms),
        ("min.session.timeout.ms", scale_ms),
        ("heartbeat.interval.ms", scale_ms / 4),
        ("min.heartbeat.interval.ms", scale_ms / 4),
    ] {
        needed = needed.with(&format!("group.consumer.{key}"), ms);
    }

    for knobs in &mut plan.knobs {
        *knobs = std::mem::take(knobs).without("max.connections");
        add_missing(knobs, &needed);
    }
}
