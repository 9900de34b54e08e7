//! The seeds whose clients draw single steps. One time scale gives all their timeouts.

use milena_world::{Ratio, Salt, Stream};

use super::settings::add_missing;
use super::subject::Subject;
use super::{Focus, groups, is_large, pick, queues, transactions};
use crate::plan::act::STEPS;
use crate::plan::{Act, Args, Plan};
use crate::workload::operation::steps::{self, StepsArgs};

/// How many small seeds have such clients, unless they are about security or a companion. That is
/// half of all seeds.
const OF_SMALL: Ratio = Ratio::new(2, 3);
/// How many of those with one node have no fault, so that all their steps get an answer.
const FAULTLESS: Ratio = Ratio::new(1, 4);
/// How many large seeds about a coordinator have such clients instead of the usual ones.
const OF_SUBJECT: Ratio = Ratio::new(1, 2);
/// How many of the other large seeds have them too, unless they use coordinators already.
const OF_OTHERS: Ratio = Ratio::new(1, 4);
/// How many seeds whose steps are about logs have several slow cleaners.
const SLOW_CLEANERS: Ratio = Ratio::new(1, 2);
/// How many seeds with one node give all clients one subject, so that more of their steps meet.
const ONE_SUBJECT: Ratio = Ratio::new(1, 2);

/// Whether the seed is small and has such clients. It then draws nothing that would exclude them.
pub(super) fn is_small_with_steps(seed: u64) -> bool {
    !is_large(seed) && Stream::new(seed, Salt::Workload, "small steps").chance(OF_SMALL)
}

/// Whether the seed has such clients, if `share` of the large seeds have.
fn is_among(seed: u64, share: Ratio) -> bool {
    let random = &mut Stream::new(seed, Salt::Workload, "large steps");
    is_small_with_steps(seed) || (is_large(seed) && random.chance(share))
}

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
        Focus::Queues => |plan| match is_possible(plan) {
            true => add_clients(plan, steps::Subject::Queues),
            false => (queues::SUBJECT.draw)(plan),
        },
        _ => return None,
    };
    is_among(seed, OF_SUBJECT).then_some(Subject { draw, ..*subject })
}

/// Adds such clients beside the others, if the seed is such a one.
pub(super) fn add_steps(plan: &mut Plan, focus: Focus) {
    if !is_among(plan.seed, OF_OTHERS) || !is_possible(plan) || plan.uses_coordinators() {
        return;
    }

    let random = &mut Stream::new(plan.seed, Salt::Workload, "subject of steps");
    let any = steps::Subject::ALL[random.below(4) as usize];
    let is_about_logs = focus != Focus::Unfocused || random.below(4) == 0;
    add_clients(
        plan,
        if is_about_logs {
            steps::Subject::Logs
        } else {
            any
        },
    );

    if plan.nodes == 1 && !is_large(plan.seed) && random.chance(FAULTLESS) {
        plan.faults.clear();
    }
}

/// Gives the subject of the steps its rare settings.
fn add_settings_of(subject: steps::Subject, plan: &mut Plan) {
    let choices: &[(&str, &[u64])] = match subject {
        steps::Subject::Logs | steps::Subject::Topics => return add_slow_cleaners(plan),
        steps::Subject::Groups => &[
            ("offsets.load.buffer.size", &[1, 500, 5_242_880]),
            ("offsets.commit.timeout.ms", &[300, 5_000]),
            ("offsets.topic.compression.codec", &[0, 0, 3]),
        ],
        steps::Subject::Transactions => &[(
            "transaction.state.log.load.buffer.size",
            &[1, 500, 5_242_880],
        )],
        steps::Subject::Queues => &queues::STATE_SETTINGS,
    };

    let random = &mut Stream::new(plan.seed, Salt::Config, "settings of steps");
    let mut settings = Args::new();
    for (key, values) in choices {
        settings = settings.with(key, pick(random, values));
    }
    for knobs in &mut plan.knobs {
        add_missing(knobs, &settings);
    }
}

/// The clients delete a compacted topic and create it again. Only a slow cleaning lasts from one to
/// the other, and only a second thread can clean the new topic meanwhile.
fn add_slow_cleaners(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Config, "slow cleaners");
    if !random.chance(SLOW_CLEANERS) {
        return;
    }

    // Seeds about storage have chosen their threads, together with the memory for them.
    let threads = Args::new().with("log.cleaner.threads", pick(random, &[2, 4]));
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

/// At least half of the clients are `mostly` about this subject.
fn add_clients(plan: &mut Plan, mostly: steps::Subject) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, STEPS);
    let (scales_ms, fewest, most): (&[u64], _, _) = match (is_large(plan.seed), plan.nodes) {
        (true, _) => (&[400, 800, 1_600], 3, 5),
        (false, 1) => (&[400, 600], 3, 4),
        (false, _) => (&[600, 800], 2, 3),
    };
    let scale_ms = pick(random, scales_ms);
    let has_one_subject = plan.nodes == 1
        && Stream::new(plan.seed, Salt::Workload, "one subject").chance(ONE_SUBJECT);

    for number in 0..random.between(fewest, most) {
        let any = steps::Subject::ALL[random.below(4) as usize];
        let args = StepsArgs {
            salt: random.below(1_000_000),
            count: (plan.safety_ms * 16 / scale_ms) as u32,
            scale_ms: scale_ms as i32,
            mostly: if has_one_subject || number % 2 == 0 {
                mostly
            } else {
                any
            },
        };
        let client = random.below(plan.clients.into()) as u16;
        // An operation at time 0 would not wait for the cluster of a small seed.
        plan.acts.push(Act::new(1, client, STEPS, args));
    }
    add_settings_of(mostly, plan);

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

    // The few ids of a small seed meet in one partition of each coordinator.
    if !is_large(plan.seed) {
        for key in [
            "offsets.topic.num.partitions",
            "transaction.state.log.num.partitions",
            "share.coordinator.state.topic.num.partitions",
        ] {
            needed = needed.with(key, pick(random, &[1, 1, 1, 2]));
        }
    }

    for knobs in &mut plan.knobs {
        *knobs = std::mem::take(knobs).without("max.connections");
        add_missing(knobs, &needed);
    }
}
