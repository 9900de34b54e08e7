//! The seeds whose focus is tiered storage. Their topics have segments of a few batches and hardly
//! any local retention, so that most reads and every replica that was away need the store.

use milena_world::{Salt, Stream};

use super::subject::{Records, Subject, calm_knobs};
use super::transactions::add_tiered_transactions;
use crate::plan::fault::{STORE, TIER_STEP};
use crate::plan::tiering::{
    ARCHIVE, BUCKET, CACHE_BYTES, ENABLE, LOCAL_BYTES, LOCAL_MS, METADATA_TOPIC, RESTORE, SWITCH,
    URL,
};
use crate::plan::{Args, DataLoss, Fault, Made, Mode, Plan, Reader, ReaderKind};
use crate::workload::Work;
use crate::workload::operation::tier::archive::{ArchiveArgs, End};
use crate::workload::operation::tier::restore::{ObjectDamage, RestoreArgs};
use crate::workload::operation::tier::switch::{SwitchArgs, Tiering};

/// How many records all producers send together. Each segment costs several requests.
const RECORDS: u64 = 160;
/// The largest value and batch. They fit into the smallest segment.
const VALUE_BYTES: u64 = 200;
const BATCH_BYTES: u64 = 300;

pub(super) const SUBJECT: Subject = Subject {
    usual_nodes: 3,
    least_nodes: 1,
    records: Records::Many,
    operations: &[
        "delete-records",
        "move-directory",
        "reassign",
        "search-by-time",
    ],
    families: &[
        "kill",
        "power",
        "stop",
        "pause",
        "hold-task",
        "between",
        "absent",
        "maintenance",
        "side-file",
        STORE,
        TIER_STEP,
    ],
    draw,
};

fn draw(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "tiering");

    // A run beyond the promises skips the last checks.
    if !plan.is_within_promises() {
        plan.faults
            .retain(|fault| fault.data_loss() < DataLoss::Corruption);
    }

    if random.below(3) == 0 {
        add_tiered_transactions(plan, random);
    }

    let mut acts = std::mem::take(&mut plan.acts);
    let work = &mut Work {
        random,
        duration_us: plan.safety_ms * 1_000,
        clients: plan.clients,
        intensity: 1,
        acts: &mut acts,
    };

    brokers(plan, work);
    for topic in &mut plan.topics {
        topic.made = Made::Admin;
        topic.partitions = topic.partitions.min(2);
        topic.config = topic_config(work);
    }
    clients(plan, work);
    operations(plan, work);
    if plan.nodes > 2 && work.random.below(3) > 0 {
        add_outage(plan, work);
    }
    if work.random.below(2) == 0 {
        add_restore(plan, work);
    }
    plan.acts = acts;
}

/// Restores a topic. Its leader may crash right afterwards, before a follower has learned of it.
fn add_restore(plan: &mut Plan, work: &mut Work<'_>) {
    let args = RestoreArgs {
        number: 1,
        damage: work.pick(ObjectDamage::ALL),
        object: work.random.below(1_000) as usize,
        bit: work.random.below(100_000) as usize,
    };

    // It takes several seconds, and must end while there are faults.
    let place = work.acts.len();
    work.add(RESTORE, args.into());
    work.acts[place].at_us /= 8;

    if work.random.below(2) == 0 {
        let args = Args::new()
            .with("after", "restore")
            .with("how", work.pick(&["kill", "power"]))
            .with("delay_us", work.random.below(20_000))
            .with("us", work.pick(&[50_000, 3_000_000]));
        for node in 0..plan.nodes {
            plan.faults
                .push(Fault::new(0, TIER_STEP, args.clone()).on_node(node));
        }
    }
}

/// Takes a node away until the others have deleted what it lacks. It may crash again while it starts
/// from the store.
fn add_outage(plan: &mut Plan, work: &mut Work<'_>) {
    let node = work.random.below(u64::from(plan.nodes)) as u16;
    let at_us = work.random.below(work.duration_us / 3);
    let down_us = work
        .random
        .between(work.duration_us / 4, work.duration_us / 2);
    let stop = Fault::new(at_us, "stop", Args::new().with("down_us", down_us));
    plan.faults.push(stop.on_node(node));

    if work.random.below(2) == 0 {
        let args = Args::new()
            .with("after", work.pick(&["download", "download", "restart"]))
            .with("how", work.pick(&["kill", "power"]))
            .with("delay_us", work.random.below(20_000))
            .with("us", 50_000);
        plan.faults
            .push(Fault::new(at_us, TIER_STEP, args).on_node(node));
    }
}

/// The settings of tiering, equal on all nodes.
fn brokers(plan: &mut Plan, work: &mut Work<'_>) {
    let choices: [(&str, &[u64]); 10] = [
        (CACHE_BYTES, &[65_536, 65_536, 67_108_864]),
        ("remote.log.manager.task.interval.ms", &[100, 300, 1_000]),
        ("remote.log.manager.copier.thread.pool.size", &[1, 10]),
        ("remote.fetch.max.wait.ms", &[20, 500]),
        ("log.retention.check.interval.ms", &[200, 500, 1_000]),
        ("log.initial.task.delay.ms", &[0, 50, 500]),
        ("replica.lag.time.max.ms", &[2_000, 5_000]),
        (&format!("{METADATA_TOPIC}.num.partitions"), &[1, 1, 3]),
        (
            &format!("{METADATA_TOPIC}.replication.factor"),
            &[plan.replicas().into()],
        ),
        (
            &format!("{METADATA_TOPIC}.min.isr"),
            &[plan.min_insync_replicas().into()],
        ),
    ];

    let mut settings = Args::new()
        .with(URL, format!("s3://{BUCKET}/cluster"))
        .with(
            "follower.fetch.last.tiered.offset.enable",
            work.pick(&[false, true]),
        );
    for (key, values) in choices {
        settings = settings.with(key, work.pick(values));
    }

    calm_knobs(plan);
    for knobs in &mut plan.knobs {
        for (key, value) in settings.iter() {
            *knobs = std::mem::take(knobs).with(key, value);
        }
    }
}

fn topic_config(work: &mut Work<'_>) -> Args {
    let mut config = Args::new()
        .with(ENABLE, true)
        .with("internal.segment.bytes", work.pick(&[600, 1_000, 2_500]))
        .with("index.interval.bytes", work.pick(&[0, 300, 4_096]));

    config = match work.random.below(2) {
        0 => config.with(LOCAL_BYTES, work.pick(&[1, 1, 1_500])),
        _ => config.with(LOCAL_MS, work.pick(&[100, 500, 2_000])),
    };

    // With segments of different ages, each leader rolls at other offsets.
    if work.random.below(2) == 0 {
        config = config.with("segment.ms", work.pick(&[700, 2_000]));
    }

    match work.random.below(5) {
        0 | 1 => config.with("retention.bytes", work.pick(&[1_500, 3_000, 6_000])),
        2 => config.with("retention.ms", work.pick(&[3_000, 8_000])),
        _ => config,
    }
}

/// Makes the producers write less, and adds a consumer that reads old records.
fn clients(plan: &mut Plan, work: &mut Work<'_>) {
    let records = RECORDS / plan.producers.len() as u64;
    for producer in &mut plan.producers {
        producer.records = records;
        producer.burst = producer.burst.min(4);
        producer.pause_us = work.duration_us * producer.burst * 2 / records;
        producer.value_bytes = VALUE_BYTES;
        producer.batch_bytes = producer.batch_bytes.min(BATCH_BYTES);
        if producer.mode == Mode::NoAcks {
            producer.mode = Mode::Idempotent;
        }
    }

    plan.readers.truncate(2);
    plan.readers.push(Reader {
        topic: plan.producers[0].topic,
        kind: ReaderKind::Reread,
        max_bytes: work.pick(&[1, 500, 10_000]),
        ..Reader::default()
    });
    for reader in &mut plan.readers {
        reader.pause_us = reader.pause_us.max(300_000);
        reader.wait_ms = work.pick(&[20, 500]);
    }
}

fn operations(plan: &Plan, work: &mut Work<'_>) {
    if work.random.below(3) == 0 {
        let topic = work.random.below(plan.topics.len() as u64) as usize;
        let to = if plan.topics[topic].has_retention() {
            work.pick(&[Tiering::Off, Tiering::Off, Tiering::ReadOnly])
        } else {
            Tiering::ReadOnly
        };
        let args = SwitchArgs {
            topic: topic as u16,
            to,
            back_us: work.pick(&[0, 50_000, 3_000_000]),
        };
        work.add(SWITCH, args.into());
    }

    if work.random.below(2) == 0 {
        // A partition with one replica does not survive the loss of a disk.
        let may_lose_disk = |fault: &Fault| fault.data_loss() >= DataLoss::Corruption;
        let end = if plan.nodes < 3 || plan.faults.iter().any(may_lose_disk) {
            work.pick(&[End::Keep, End::Delete])
        } else {
            work.pick(&[End::Keep, End::Delete, End::Leaderless])
        };
        let args = ArchiveArgs {
            number: 0,
            readers: work.pick(&[0, 0, 24]),
            ahead_ms: work.pick(&[0, 1_800_000]),
            us: work.random.below(work.duration_us / 4),
            end,
        };

        let place = work.acts.len();
        work.add(ARCHIVE, args.into());
        work.acts[place].at_us /= 2;
    }
}
