//! The queues of a seed: their settings, the lives of their workers, and the settings of share
//! coordinators. All of it has one random stream and is added to a complete plan, so that other
//! seeds stay as they are.

use milena_world::{Ratio, Salt, Stream};

use super::is_large;
use super::subject::{Records, Subject};
use crate::plan::queues::{
    ADMIN, Cleanup, GROWING, Isolation, JobSource, Letters, Order, QUEUE, QueueArgs, STATE_MIN_ISR,
    STATE_PARTITIONS, STATE_REPLICAS, WORKER,
};
use crate::plan::{Act, Args, DataLoss, Fault, Plan};
use crate::workload::Work;
use crate::workload::operation::queue::admin::QueueAdminArgs;
use crate::workload::operation::queue::growing::GrowingArgs;
use crate::workload::operation::queue::worker::{End, Mode, WorkerArgs};

/// How many of the seeds without consumer groups and transactions have a queue. With both, a run
/// would take too long.
const QUEUES: Ratio = Ratio::new(1, 4);
/// How many seeds of the subject have a topic that gets more partitions.
const GROWTH: Ratio = Ratio::new(1, 3);
/// How many clusters of the subject lose their share coordinators for a long time.
const LONG_OUTAGES: Ratio = Ratio::new(1, 4);
/// That time. A leader tries for 10 s to store its state.
const OUTAGE_US: u64 = 12_000_000;
/// The most processes of one worker, one after the other.
const LIVES_MAX: u64 = 3;

/// The settings of share coordinators, with the values that seeds give them.
pub(super) const STATE_SETTINGS: [(&str, &[u64]); 6] = [
    ("share.coordinator.load.buffer.size", &[1, 500, 5_242_880]),
    ("share.coordinator.write.timeout.ms", &[300, 5_000, 5_000]),
    (
        "share.coordinator.snapshot.update.records.per.snapshot",
        &[0, 3, 20, 500],
    ),
    (
        "share.coordinator.cold.partition.snapshot.interval.ms",
        &[500, 2_000, 300_000],
    ),
    (
        "share.coordinator.state.topic.prune.interval.ms",
        &[300, 2_000, 300_000],
    ),
    (
        "share.coordinator.state.topic.compression.codec",
        &[0, 0, 3],
    ),
];

/// How much the queues of a seed have to do.
struct Size {
    /// The most queues.
    queues: u64,
    /// The most workers of a queue.
    workers: u64,
    /// The numbers of jobs that a queue may have.
    jobs: &'static [u64],
}

/// In a seed without a focus, and in every small one.
const SMALL: Size = Size {
    queues: 1,
    workers: 2,
    jobs: &[30, 60],
};
/// In a large seed about queues. The most jobs need more locks than a group may have.
const LARGE: Size = Size {
    queues: 2,
    workers: 4,
    jobs: &[30, 60, 120, 250],
};

pub(super) const SUBJECT: Subject = Subject {
    usual_nodes: 1,
    least_nodes: 1,
    records: Records::Few,
    operations: &[],
    families: &[
        "kill",
        "power",
        "stop",
        "pause",
        "hold-task",
        "cut",
        "reset",
        "hold",
        "between",
        "absent",
        "share-leader",
        "share-coordinator",
        "share-group-coordinator",
    ],
    draw: draw_subject,
};

/// Adds the queue of the plan's seed, if it has one.
pub(super) fn with_queues(mut plan: Plan) -> Plan {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "queues");

    // Corrupted partitions are repaired only where an operator looks for them.
    let is_corrupted = |fault: &Fault| fault.data_loss() >= DataLoss::Corruption;
    let is_busy = plan.has_groups() || plan.has_transactions();
    if is_busy || plan.faults.iter().any(is_corrupted) || !random.chance(QUEUES) {
        return plan;
    }

    add_queues(&mut plan, random, &SMALL);
    plan
}

fn draw_subject(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "queues");
    let size = if is_large(plan.seed) { LARGE } else { SMALL };
    add_queues(plan, random, &size);

    let has_time = plan.safety_ms * 1_000 > OUTAGE_US + 2_000_000;
    if plan.nodes > 1 && has_time && random.chance(LONG_OUTAGES) {
        add_long_outage(plan, random);
    }

    if random.chance(GROWTH) {
        let pause_us = plan.safety_ms * 1_000 / random.between(8, 30);
        let growing = Act::new(0, 0, GROWING, GrowingArgs { pause_us });
        plan.acts.insert(0, growing);
    }
}

/// Adds a queue beside the clients of another subject.
pub(super) fn add_small_queue(plan: &mut Plan, random: &mut Stream) {
    add_queues(plan, random, &SMALL);
}

fn add_queues(plan: &mut Plan, random: &mut Stream, size: &Size) {
    let work = &mut Work {
        random,
        duration_us: plan.safety_ms * 1_000,
        clients: plan.clients,
        intensity: 1,
        acts: &mut plan.acts,
    };

    let first = work.random.below(2);
    for number in first..first + work.random.between(1, size.queues) {
        queue(work, number, size);
        for _ in 0..work.random.between(1, size.workers) {
            lives(work, number);
        }
    }

    if work.random.below(2) == 0 {
        let pause_us = work.duration_us / work.pick(&[8, 20]);
        let at_us = work.random.below(work.duration_us / 4);
        let args = QueueAdminArgs { pause_us };
        work.acts.push(Act::new(at_us, 0, ADMIN, args));
    }

    let settings = settings(work);
    for knobs in &mut plan.knobs {
        *knobs = std::mem::take(knobs).without("max.connections");
        for (key, value) in settings.iter() {
            *knobs = std::mem::take(knobs).with(key, value);
        }
    }

    plan.acts.sort_by_key(|act| act.at_us);
}

fn queue(work: &mut Work<'_>, number: u64, size: &Size) {
    let jobs = work.pick(size.jobs);
    let burst = work.pick(&[1, 5, 5, 30, jobs / 2]);
    let source = work.pick(JobSource::ALL);
    let isolation = match source {
        JobSource::Plain => Isolation::Uncommitted,
        JobSource::Transactions => work.pick(&[
            Isolation::Committed,
            Isolation::Committed,
            Isolation::Uncommitted,
        ]),
    };

    let args = QueueArgs {
        queue: number,
        partitions: work.pick(&[1, 1, 2, 3]),
        jobs,
        keys: work.pick(&[1, 3, 10, 50]),
        burst,
        pause_us: work.duration_us * burst / jobs,
        lock_ms: work.pick(&[1_000, 1_000, 2_000]),
        limit: work.pick(&[2, 3, 5, 10]),
        backoff_ms: work.pick(&[0, 0, 20, 300]),
        order: work.pick(Order::ALL),
        letters: work.pick(Letters::ALL),
        source,
        isolation,
        cleanup: work.pick(&[
            Cleanup::None,
            Cleanup::None,
            Cleanup::Compact,
            Cleanup::Delete,
        ]),
    };

    // The first client is never broken for ever.
    work.acts.push(Act::new(0, 0, QUEUE, args));
}

/// The processes of one worker. The last one may stay to the end of the run.
fn lives(work: &mut Work<'_>, queue: u64) {
    let worker = WorkerArgs {
        queue,
        records: work.pick(&[1, 3, 20, 500]),
        mode: work.pick(Mode::ALL),
        work_us: work.pick(&[0, 1_000, 30_000]),
        trouble_percent: work.pick(&[0, 10, 30, 60]),
        us: 0,
        end: End::None,
    };

    let mut at_us = work.random.below(work.duration_us / 3);
    for _ in 0..LIVES_MAX {
        let us = work.random.between(200_000, work.duration_us / 2);
        let end = work.pick(&[
            End::None,
            End::None,
            End::Close,
            End::Drop,
            End::Kill,
            End::Power,
            End::Frozen,
            End::Cut,
        ]);
        let client = work.random.below(u64::from(work.clients)) as u16;
        let args = WorkerArgs { us, end, ..worker };
        work.acts.push(Act::new(at_us, client, WORKER, args));

        at_us += us + work.random.between(0, 2_000_000);
        if end == End::None || at_us >= work.duration_us {
            return;
        }
    }
}

/// The settings of the coordinators, equal on all nodes.
fn settings(work: &mut Work<'_>) -> Args {
    let of_groups: [(&str, &[u64]); 4] = [
        (STATE_PARTITIONS, &[1, 2, 3]),
        ("group.share.session.timeout.ms", &[1_000, 3_000]),
        ("group.share.assignment.interval.ms", &[0, 0, 300]),
        ("group.share.partition.max.record.locks", &[100, 100, 2_000]),
    ];

    let mut settings = Args::new();
    for (key, values) in of_groups.into_iter().chain(STATE_SETTINGS) {
        settings = settings.with(key, work.pick(values));
    }
    settings
}

/// Gives the state of share groups a single replica, and takes a node away. The leaders on the other
/// nodes then deliver records whose state they cannot store.
fn add_long_outage(plan: &mut Plan, random: &mut Stream) {
    for knobs in &mut plan.knobs {
        *knobs = std::mem::take(knobs)
            .with(STATE_REPLICAS, 1)
            .with(STATE_MIN_ISR, 1);
    }

    let at_us = random.between(2_000_000, plan.safety_ms * 1_000 - OUTAGE_US);
    let node = random.below(u64::from(plan.nodes)) as u16;
    let kill = Fault::new(at_us, "kill", Args::new().with("down_us", OUTAGE_US));
    plan.faults.push(kill.on_node(node));
}
