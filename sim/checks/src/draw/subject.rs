//! What a focus changes in the plans of its seeds.

use crate::plan::{Args, Made, Mode, Plan, Producer, Reader, Topic};

/// How many records the producer beside a subject sends.
const FEW_RECORDS: u64 = 30;
/// Properties whose drawn values keep nodes busy with their logs.
const BUSY_KNOBS: [&str; 4] = [
    "log.flush.offset.checkpoint.interval.ms",
    "log.retention.check.interval.ms",
    "log.roll.ms",
    "max.connections",
];
/// The shortest interval of heartbeats beside a subject, and a session that fits it.
const HEARTBEAT: (&str, u64) = ("broker.heartbeat.interval.ms", 100);
const SESSION: (&str, u64) = ("broker.session.timeout.ms", 1_000);

/// What the seeds of a focus draw.
pub(super) struct Subject {
    /// The size of its clusters, unless another one is asked for.
    pub usual_nodes: u16,
    /// The size of the smallest cluster in which it can run.
    pub least_nodes: u16,
    /// Whether records are its subject, or only run beside it.
    pub records: Records,
    /// The operations that draw themselves in half of its seeds. No other operation does.
    pub operations: &'static [&'static str],
    /// The fault families that its seeds have most often. The others are rare.
    pub families: &'static [&'static str],
    /// Adds the subject's own topics, clients, settings and faults. It gets a complete plan whose
    /// faults have their nodes. Operations and faults are sorted afterwards.
    pub draw: fn(&mut Plan),
}

/// How much plain producers and consumers do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Records {
    /// One producer and one consumer use one partition now and then. No fault goes beyond the
    /// promises, since such a run skips the last checks.
    Few,
    /// As much as in a seed without a focus.
    Many,
}

/// Replaces the plan's topics, producers and consumers by the least that shows that brokers work.
pub(super) fn keep_few_records(plan: &mut Plan) {
    plan.topics = vec![Topic {
        partitions: 1,
        made: Made::Admin,
        config: Args::new(),
    }];
    plan.producers = vec![Producer {
        mode: Mode::Idempotent,
        records: FEW_RECORDS,
        pause_us: plan.safety_ms * 2_000 / FEW_RECORDS,
        ..Producer::default()
    }];
    plan.readers = vec![Reader {
        wait_ms: 500,
        pause_us: 200_000,
        ..Reader::default()
    }];
    calm_knobs(plan);
}

/// Leaves out the settings that keep nodes busy with other things than the subject.
pub(super) fn calm_knobs(plan: &mut Plan) {
    for knobs in &mut plan.knobs {
        for key in BUSY_KNOBS {
            *knobs = std::mem::take(knobs).without(key);
        }

        if knobs
            .get::<u64>(HEARTBEAT.0)
            .is_ok_and(|ms| ms < HEARTBEAT.1)
        {
            for (key, value) in [HEARTBEAT, SESSION] {
                *knobs = std::mem::take(knobs).without(key).with(key, value);
            }
        }
    }
}
