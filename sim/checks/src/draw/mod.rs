//! Draws a plan from a seed by swarm testing: first which fault families it has, about half of
//! them, then how strong each is. Bugs hide if every fault is always present, and also if all are
//! weak. A seed with a [`Focus`] leaves out most of what is not its subject, and a small seed keeps
//! only a few of the families and operations that it has drawn.

mod budget;
mod cascades;
mod companions;
mod consumer_groups;
mod cores;
mod corruption;
mod features;
mod focus;
mod groups;
mod healing;
mod interleaving;
mod limits;
mod lossy_queue;
mod machines;
mod metadata;
mod multitudes;
mod outages;
mod precautions;
mod prices;
mod programs;
mod queues;
mod quiet_group;
mod replication;
mod security;
mod settings;
mod shared_topics;
mod sickness;
mod small;
mod spread;
mod steps;
mod storage;
mod subject;
mod tiering;
mod transactions;

pub use focus::Focus;
pub use small::is_large;

use milena_world::{Ratio, Salt, Stream, WINDOW};

use crate::fault::disk::{folders, lost_journal, replaced_disk, rot_vouched};
use crate::fault::{Chance, FAMILIES, Family, FaultSchedule};
use crate::plan::act::INTERRUPT_UPKEEP;
use crate::plan::journal::{BYTES, ENABLE};
use crate::plan::{
    Act, Args, Codec, DataLoss, Fault, Last, Made, Mode, Plan, Producer, Reader, ReaderKind, Topic,
};
use crate::workload::{OPERATIONS, Work};
use groups::with_groups;
use interleaving::with_interleaving;
use machines::add_machine_faults;
use outages::{OUTAGES_MS, has_long_outages, with_long_outages};
use queues::with_queues;
use small::Scale;
use spread::spread;
use subject::{Records, Subject, keep_few_records};
use transactions::with_transactions;

/// The most partitions that a topic has.
const PARTITIONS_MAX: u64 = 3;
/// The most bytes that a batch has beside its values.
const BATCH_OVERHEAD: u64 = 200;

/// How many seeds go beyond the promises.
const BEYOND: Ratio = Ratio::new(1, 3);
/// How many seeds have topics with retention.
const RETAINED: Ratio = Ratio::new(1, 4);
/// How many seeds have nodes with several log directories.
const SEVERAL_DISKS: Ratio = Ratio::new(1, 4);
/// The same of the small seeds of several nodes that have no steps. Those with steps have one.
const SEVERAL_DISKS_WITHOUT_STEPS: Ratio = Ratio::new(1, 2);
/// How many seeds have nodes that keep only a few files open.
const FEW_OPEN_FILES: Ratio = Ratio::new(1, 4);
/// How many seeds have nodes with a journal.
const JOURNALED: Ratio = Ratio::new(5, 6);
/// The most log directories.
const DISKS_MAX: u64 = 3;
/// The share of fault families that a seed has. A few seeds have few, since other faults could hide
/// a bug.
const DENSITIES: &[Ratio] = &[
    Ratio::new(1, 6),
    Ratio::new(1, 3),
    Ratio::new(1, 2),
    Ratio::new(2, 3),
];

/// How many seeds of a subject have each of its fault families, and each of the others.
const OWN_FAMILY: Ratio = Ratio::new(2, 5);
const OTHER_FAMILY: Ratio = Ratio::new(1, 12);
/// How many seeds of a subject have each family that is aimed at it.
const AIMED_FAMILY: Ratio = Ratio::new(3, 4);
/// How many seeds scrub logs although no fault corrupts them.
const SCRUBBED: Ratio = Ratio::new(1, 5);
/// How often corrupted data is searched on disks.
const SCRUB: &str = "milena.log.scrub.interval.ms";

/// The plan of `seed` with one node.
pub fn draw(seed: u64) -> Plan {
    draw_nodes(seed, 1)
}

/// The plan of `seed` with this number of nodes, and with the seed's own focus.
pub fn draw_nodes(seed: u64, nodes: u16) -> Plan {
    draw_focused(seed, nodes, Focus::of_seed(seed, nodes))
}

/// The plan of `seed` with this number of nodes and this focus, which must pass [`Focus::check`].
pub fn draw_focused(seed: u64, nodes: u16, focus: Focus) -> Plan {
    if let Some(plan) = sickness::draw_quiet_cluster(seed, nodes, focus) {
        return plan;
    }

    let scale = Scale::of(seed, focus);
    if let Some(subject) = focus.subject() {
        let with_steps = steps::instead_of(subject, seed, focus);
        let mut plan = draw_subject(
            seed,
            nodes,
            with_steps.as_ref().unwrap_or(subject),
            None,
            scale,
        );
        match focus {
            Focus::Replication => sickness::add_sickness(&mut plan, sickness::OF_REPLICATION),
            Focus::Queues if with_steps.is_none() => lossy_queue::add_lossy_queue(&mut plan),
            _ => {}
        }
        return with_variations(plan, focus, scale);
    }

    let mut plan = draw_of(seed, nodes, None, None, scale);
    if nodes != 1 {
        plan = spread(plan);
    }
    add_machine_faults(&mut plan, None);
    plan = with_long_outages(plan);
    plan = with_interleaving(plan);
    if !steps::is_small_with_steps(seed) {
        plan = with_queues(with_transactions(with_groups(plan)));
    }
    sickness::add_sickness(&mut plan, sickness::OF_UNFOCUSED);
    with_variations(plan, focus, scale)
}

/// Adds what a plan of any subject may have. Each step has its own random streams.
fn with_variations(mut plan: Plan, focus: Focus, scale: Option<Scale>) -> Plan {
    if let Some(scale) = scale {
        // A subject may have chosen timeouts for a long run.
        scale.set_timeouts(&mut plan);
        small::add_strikes(&mut plan);
    }

    corruption::add_corruption(&mut plan, focus);
    features::add_aimed_faults(&mut plan);
    cores::add_cores(&mut plan);

    // Seeds of companions and of security have enough to do. And the operator of a run repairs
    // corruption only in the topics that it knows.
    let is_of_brokers = plan.services.is_empty() && !plan.is_secured();
    let is_corrupted = plan
        .faults
        .iter()
        .any(|fault| fault.data_loss() >= DataLoss::Corruption);
    if is_of_brokers && !is_corrupted {
        settings::add_unsafe_modes(&mut plan);
        shared_topics::share_topics(&mut plan);
        steps::add_steps(&mut plan, focus);
        limits::add_near_limits(&mut plan);
        limits::add_provocations(&mut plan);
        healing::add_healing(&mut plan);
        multitudes::add_multitude(&mut plan);
    }
    // A drill compares its copy with topics and groups that nobody deletes.
    if !is_corrupted && !plan.has_steps() {
        precautions::add_precautions(&mut plan);
    }

    settings::add_settings(&mut plan);
    // A disk that is slow all the time would outlast the timeouts of a small run.
    if scale.is_none() {
        prices::add_prices(&mut plan);
    }

    budget::keep_within_budget(&mut plan);
    if let Some(scale) = scale {
        scale.fit(&mut plan);
    }
    plan.acts.sort_by_key(|act| act.at_us);
    plan.faults.sort_by_key(|fault| fault.at_us);
    plan
}

/// The plan of `seed` with faults of `families` only, all of which it has. The last restart is also
/// limited to them, and no `buggify!` site fires. It shows what these families find alone.
pub fn draw_with(seed: u64, nodes: u16, focus: Focus, families: &[String]) -> Plan {
    let plan = if let Some(subject) = focus.subject() {
        draw_subject(seed, nodes, subject, Some(families), None)
    } else {
        let mut plan = draw_of(seed, nodes, None, Some(families), None);
        if nodes != 1 {
            plan = spread(plan);
        }
        add_machine_faults(&mut plan, Some(families));
        with_queues(with_transactions(with_groups(plan)))
    };

    let has_family = |name: &str| families.iter().any(|family| family == name);
    let last = match plan.last {
        Last::Kill if !has_family("kill") => Last::Nothing,
        Last::Power if !has_family("power") => Last::Nothing,
        Last::Stop if !has_family("stop") => Last::Nothing,
        last => last,
    };
    Plan {
        buggify: false,
        last,
        ..plan
    }
}

fn draw_subject(
    seed: u64,
    nodes: u16,
    subject: &Subject,
    families: Option<&[String]>,
    scale: Option<Scale>,
) -> Plan {
    let mut plan = draw_of(seed, nodes, Some(subject), families, scale);
    if subject.records == Records::Few {
        keep_few_records(&mut plan);
    }
    if nodes != 1 {
        plan = spread(plan);
    }

    (subject.draw)(&mut plan);
    add_machine_faults(&mut plan, families);
    plan.acts.sort_by_key(|act| act.at_us);
    plan.faults.sort_by_key(|fault| fault.at_us);
    plan
}

fn draw_of(
    seed: u64,
    nodes: u16,
    subject: Option<&Subject>,
    families: Option<&[String]>,
    scale: Option<Scale>,
) -> Plan {
    let mut config = Stream::new(seed, Salt::Config, "plan");
    let mut work = Stream::new(seed, Salt::Workload, "plan");
    let mut chance = Stream::new(seed, Salt::Faults, "plan");

    // several nodes need time to detect that one is gone
    let mut safety_ms = work.between(3_000, 15_000) * if nodes > 1 { 2 } else { 1 };
    if subject.is_none() && has_long_outages(seed, nodes) {
        safety_ms = OUTAGES_MS;
    }
    safety_ms = scale.map_or(safety_ms, Scale::faults_ms);

    let clients = work.between(1, 3) as u16;
    let auto_partitions = config.between(1, PARTITIONS_MAX) as u16;
    let mut knobs: Vec<Args> = (0..config.between(1, 3))
        .map(|_| knobs(&mut config, auto_partitions, nodes))
        .collect();
    let value_bytes = pick(&mut work, &[0, 40, 200, 200, 2_000]);
    let batch_bytes = pick(&mut work, &[1, 300, 300, 2_000, 16_384]);

    // a segment has room for a batch of any size that is sent
    let room = value_bytes.max(batch_bytes) + BATCH_OVERHEAD;
    let topics_max = if scale.is_some() { 1 } else { 3 };
    let mut topics: Vec<Topic> = (0..work.between(1, topics_max))
        .map(|_| topic(&mut config, auto_partitions, room))
        .collect();
    deletion(seed, &mut knobs, &mut topics);
    flush_times(seed, &mut topics);

    let count = work.between(1, 4);
    let load = Load {
        clients,
        topics: topics.len() as u64,
        value_bytes,
        batch_bytes,
        safety_ms,
        count,
    };
    let producers = (0..count).map(|_| producer(&mut work, &load)).collect();
    let readers = readers(&mut work, clients, topics.len() as u64);
    compaction(seed, &mut knobs);
    snapshots(seed, &mut knobs);
    open_files(seed, &mut knobs);
    journal(seed, &mut knobs);

    let faults = faults(
        seed,
        &mut chance,
        safety_ms,
        clients,
        nodes,
        subject,
        families,
    );
    let (disks, mut faults) = disks(seed, nodes, faults);
    faults.retain(|fault| fault.is_possible(nodes));
    let acts = acts(seed, safety_ms, clients, subject);
    scrubbing(seed, &mut knobs, &faults, &acts);

    let yields: &[u64] = match scale {
        Some(_) => &[0, 0, 5, 5, 25],
        None => &[0, 5, 25, 60],
    };
    let mut plan = Plan {
        seed,
        safety_ms,
        buggify: config.below(3) > 0,
        yield_percent: pick(&mut config, yields) as u32,
        preempt_us: 0,
        window_bytes: window_bytes(seed),
        nodes,
        controllers: 0,
        dynamic_quorum: false,
        disks,
        lone_acks: false,
        broker_listener: false,
        security: crate::plan::Security::Off,
        clients,
        knobs,
        services: Vec::new(),
        topics,
        producers,
        readers,
        acts,
        faults,
        last: Last::ALL[chance.below(Last::ALL.len() as u64) as usize],
    };

    if let Some(scale) = scale {
        scale.set_timeouts(&mut plan);
        scale.lengthen_outages(&mut plan);
    }
    plan
}

fn pick(random: &mut Stream, values: &[u64]) -> u64 {
    values[random.below(values.len() as u64) as usize]
}

/// The window of connections, with its own random stream. With a small one a client that does not
/// read soon blocks its peer.
fn window_bytes(seed: u64) -> u32 {
    let mut random = Stream::new(seed, Salt::Config, "window");
    let windows = [u64::from(WINDOW), u64::from(WINDOW), 4_096, 500];
    pick(&mut random, &windows) as u32
}

/// How long a heartbeat takes at most without faults, in milliseconds for each node.
const HEARTBEAT_TAKES_MS: u64 = 100;

/// About half of all properties, each with an extreme value.
fn knobs(random: &mut Stream, auto_partitions: u16, nodes: u16) -> Args {
    let heartbeat_ms = pick(random, &[20, 100, 1_000, 2_000]);

    // A heartbeat takes a round trip and a commit. With a shorter session a healthy node would be
    // fenced again and again. A fetch that waits longer than a session for `min_bytes` never gets a
    // reply with records, as in Kafka.
    let session_ms = (heartbeat_ms * pick(random, &[2, 3, 9]))
        .max(heartbeat_ms + HEARTBEAT_TAKES_MS * u64::from(nodes));
    let mut args = Args::new()
        .with("num.partitions", auto_partitions)
        .with("broker.heartbeat.interval.ms", heartbeat_ms)
        .with("broker.session.timeout.ms", session_ms);

    let edges: &[(&str, &[u64])] = &[
        ("log.index.interval.bytes", &[0, 1, 200, 4_096]),
        ("log.index.size.max.bytes", &[60, 120, 1_200]),
        (
            "log.flush.offset.checkpoint.interval.ms",
            &[10, 100, 1_000, 1_000],
        ),
        ("log.roll.ms", &[200, 2_000, 20_000]),
        ("fetch.max.bytes", &[1_024, 10_000, 1_000_000]),
        (
            "max.incremental.fetch.session.cache.slots",
            &[0, 1, 2, 1_000],
        ),
        ("queued.max.request.bytes", &[104_857_600, 120_000_000]),
        ("connections.max.idle.ms", &[500, 5_000]),
        ("max.connections", &[40, 100]),
        // frequent scrubbing can take a quarter of the time of a run
        (
            "milena.log.scrub.interval.ms",
            &[300, 1_000, 1_000, 5_000, 5_000, 5_000, 5_000, 5_000],
        ),
    ];

    for (key, values) in edges {
        if random.below(2) == 0 {
            args = args.with(key, pick(random, values));
        }
    }

    // As in Kafka, the connections of a machine that has lost its power count until they time out.
    if args.has("max.connections") && !args.has("connections.max.idle.ms") {
        args = args.with("connections.max.idle.ms", 5_000);
    }

    args
}

fn topic(random: &mut Stream, auto_partitions: u16, room: u64) -> Topic {
    if random.below(4) == 0 {
        return Topic {
            partitions: auto_partitions,
            made: Made::Auto,
            config: Args::new(),
        };
    }

    let mut config = Args::new();
    if random.below(4) > 0 {
        config = config.with(
            "internal.segment.bytes",
            room + pick(random, &[0, 500, 2_000, 10_000]),
        );
    }

    let edges: &[(&str, &[u64])] = &[
        ("segment.ms", &[100, 1_000, 10_000]),
        ("segment.index.bytes", &[48, 240]),
        ("index.interval.bytes", &[0, 100, 1_000]),
    ];

    for (key, values) in edges {
        if random.below(3) == 0 {
            config = config.with(key, pick(random, values));
        }
    }

    if random.below(4) == 0 {
        config = config.with("message.timestamp.type", "LogAppendTime");
    }

    if random.below(5) == 0 {
        config = config.with("flush.messages", pick(random, &[2, 20, 1_000]));
    }

    Topic {
        partitions: random.between(1, PARTITIONS_MAX) as u16,
        made: Made::Admin,
        config,
    }
}

/// How often the cleaner runs, with its own random stream.
fn compaction(seed: u64, knobs: &mut [Args]) {
    let mut random = Stream::new(seed, Salt::Config, "compaction");
    for knobs in knobs {
        *knobs = std::mem::take(knobs).with(
            "log.cleaner.backoff.ms",
            pick(&mut random, &[100, 100, 700]),
        );

        // with a long interval other events happen between two runs
        if random.below(3) == 0 {
            let rate = pick(&mut random, &[2_000, 20_000]);
            *knobs = std::mem::take(knobs).with("log.cleaner.io.max.bytes.per.second", rate);
        }
    }
}

/// Most seeds take snapshots of the metadata and keep few of them. It has its own random stream.
fn snapshots(seed: u64, knobs: &mut [Args]) {
    let mut random = Stream::new(seed, Salt::Config, "metadata snapshots");
    for knobs in knobs {
        if random.below(3) > 0 {
            let snapshot_bytes = random.between(500, 6_000);
            let retention_bytes = random.between(1, 20_000);
            let snapshot_ms = random.between(0, 20_000);
            let segment_bytes = random.between(8_000, 40_000);
            *knobs = std::mem::take(knobs)
                .with(
                    "metadata.log.max.record.bytes.between.snapshots",
                    snapshot_bytes,
                )
                .with("metadata.max.retention.bytes", retention_bytes)
                .with("metadata.log.max.snapshot.interval.ms", snapshot_ms)
                .with("internal.metadata.log.segment.bytes", segment_bytes);
        }
    }
}

/// In some seeds, nodes may have far fewer files open than they have. It has its own random stream.
fn open_files(seed: u64, knobs: &mut [Args]) {
    let mut random = Stream::new(seed, Salt::Config, "open files");
    if !random.chance(FEW_OPEN_FILES) {
        return;
    }

    for knobs in knobs {
        let files = pick(&mut random, &[4, 4, 8, 32]);
        *knobs = std::mem::take(knobs).with("milena.log.max.open.files", files);
    }
}

/// Most seeds have journals that are so small that they soon grow, wrap around and fill up. It has
/// its own random stream.
fn journal(seed: u64, knobs: &mut [Args]) {
    let mut random = Stream::new(seed, Salt::Config, "journal");
    if !random.chance(JOURNALED) {
        return;
    }

    for (index, knobs) in knobs.iter_mut().enumerate() {
        // a start without the journal must still replay what the one before has left
        if index > 0 && random.below(4) == 0 {
            continue;
        }

        let bytes = pick(&mut random, &[32_768, 50_000, 131_072, 262_144]);
        let commit_bytes = pick(&mut random, &[300, 3_000, 1_048_576, 1_048_576]);
        *knobs = std::mem::take(knobs)
            .with(ENABLE, true)
            .with(BYTES, bytes)
            .with("milena.log.journal.max.commit.bytes", commit_bytes);
    }
}

/// Switches the scrubber off in most seeds in which it can find nothing. It reads every segment
/// after every start, which would take an eighth of a campaign. It has its own random stream.
fn scrubbing(seed: u64, knobs: &mut [Args], faults: &[Fault], acts: &[Act]) {
    let waits_for_scrubber = |act: &Act| {
        act.kind == INTERRUPT_UPKEEP
            && act
                .args
                .iter()
                .any(|argument| argument == ("task", "scrub"))
    };
    if acts.iter().any(waits_for_scrubber) {
        for knobs in knobs {
            *knobs = std::mem::take(knobs).with(SCRUB, 1_000);
        }
        return;
    }

    let may_find_damage = faults
        .iter()
        .any(|fault| fault.data_loss() >= DataLoss::Corruption || fault.kind == "tamper");
    if may_find_damage || Stream::new(seed, Salt::Config, "scrubbing").chance(SCRUBBED) {
        return;
    }

    for knobs in knobs {
        *knobs = std::mem::take(knobs).without(SCRUB).with(SCRUB, -1);
    }
}

/// How long records may stay unsynced in topics that acknowledge them before. It has its own random
/// stream.
fn flush_times(seed: u64, topics: &mut [Topic]) {
    let mut random = Stream::new(seed, Salt::Config, "flush.ms");
    for topic in topics.iter_mut().filter(|topic| !topic.is_durable()) {
        if random.below(2) == 0 {
            let ms = pick(&mut random, &[0, 20, 500, 3_000]);
            topic.config = std::mem::take(&mut topic.config).with("flush.ms", ms);
        }
    }
}

/// When deleted files are removed, and which topics have retention. It has its own random stream.
fn deletion(seed: u64, knobs: &mut [Args], topics: &mut [Topic]) {
    let mut random = Stream::new(seed, Salt::Config, "deletion");
    let delay_ms = pick(&mut random, &[0, 100, 1_000, 60_000]);
    let interval_ms = pick(&mut random, &[20, 100, 1_000]);
    let first_ms = pick(&mut random, &[0, 50, 500]);
    let retained = random.chance(RETAINED);

    for knobs in knobs {
        *knobs = std::mem::take(knobs).with("log.segment.delete.delay.ms", delay_ms);
        if retained {
            *knobs = std::mem::take(knobs)
                .with("log.retention.check.interval.ms", interval_ms)
                .with("log.initial.task.delay.ms", first_ms);
        }
    }

    if !retained {
        return;
    }

    for topic in topics.iter_mut().filter(|topic| topic.made == Made::Admin) {
        let (key, values): (&str, &[u64]) = match random.below(3) {
            0 => ("retention.bytes", &[0, 1_000, 10_000]),
            1 => ("retention.ms", &[100, 1_000, 5_000]),
            _ => continue,
        };
        topic.config = std::mem::take(&mut topic.config).with(key, pick(&mut random, values));
    }
}

/// The number of log directories, and which of them each fault affects, with its own random stream.
/// Either all faults affect the same one, or each any of them, since one fault may reveal the
/// damage of another.
fn disks(seed: u64, nodes: u16, faults: Vec<Fault>) -> (u16, Vec<Fault>) {
    let mut random = Stream::new(seed, Salt::Faults, "disks");
    let share = match (steps::is_small_with_steps(seed), nodes) {
        (true, 2..) => return (1, faults),
        (false, 2..) if !is_large(seed) => SEVERAL_DISKS_WITHOUT_STEPS,
        _ => SEVERAL_DISKS,
    };
    if !random.chance(share) {
        return (1, faults);
    }

    let disks = random.between(2, DISKS_MAX);
    let only = if random.below(2) == 0 {
        Some(random.below(disks))
    } else {
        None
    };

    let mut assigned = Vec::new();
    for fault in faults {
        let any = random.below(disks);
        assigned.push(fault.on_disk(only.unwrap_or(any) as u16));
    }
    (disks as u16, assigned)
}

/// Settings that all producers share.
struct Load {
    clients: u16,
    topics: u64,
    value_bytes: u64,
    batch_bytes: u64,
    safety_ms: u64,
    count: u64,
}

fn producer(random: &mut Stream, load: &Load) -> Producer {
    let mode = Mode::ALL[random.below(Mode::ALL.len() as u64) as usize];
    let records = random.between(20, 800 / load.count);

    // sends fill the fault phase: one pause after `burst` sends, which lasts half of the longest
    // pause on average
    let burst = pick(random, &[1, 1, 4, 30]);
    let pause_us = load.safety_ms * 1_000 * burst * 2 / records * pick(random, &[1, 2, 3]) / 3;

    Producer {
        client: random.below(u64::from(load.clients)) as u16,
        topic: random.below(load.topics) as u16,
        mode,
        in_flight: pick(random, &[1, 1, 2, 5]) as u16,
        codec: Codec::ALL[random.below(Codec::ALL.len() as u64) as usize],
        records,
        value_bytes: load.value_bytes,
        batch_bytes: pick(random, &[1, load.batch_bytes, load.batch_bytes]),
        linger_us: pick(random, &[0, 1_000, 20_000]),
        pause_us,
        burst,
        delivery_ms: pick(random, &[3_000, 20_000, 60_000]),
        request_ms: pick(random, &[500, 2_000, 10_000]),
    }
}

fn readers(random: &mut Stream, clients: u16, topics: u64) -> Vec<Reader> {
    let mut readers = Vec::new();
    for _ in 0..random.between(1, 4) {
        let max_bytes = pick(random, &[1, 500, 10_000, 1_000_000]) as i32;
        readers.push(Reader {
            client: random.below(u64::from(clients)) as u16,
            topic: random.below(topics) as u16,
            kind: ReaderKind::ALL[random.below(ReaderKind::ALL.len() as u64) as usize],
            max_bytes,
            // a consumer that asks for as much as it accepts always waits, since the next batch may
            // not fit
            min_bytes: (pick(random, &[1, 1, 1_000]) as i32)
                .min(max_bytes / 10)
                .max(1),
            wait_ms: pick(random, &[0, 20, 500]),
            pause_us: pick(random, &[2_000, 50_000, 1_000_000]),
        });
    }

    readers
}

/// The operations of clients beside producing and consuming. Each is in every third large seed, or
/// in half of those of a subject that names it, and has its own random stream. Small seeds have fewer.
fn acts(seed: u64, safety_ms: u64, clients: u16, subject: Option<&Subject>) -> Vec<Act> {
    let (of_unfocused, of_subject) = if is_large(seed) {
        (Ratio::new(1, 3), Ratio::new(1, 2))
    } else {
        (Ratio::new(1, 12), Ratio::new(1, 3))
    };

    let mut acts = Vec::new();
    for operation in OPERATIONS {
        let mut random = Stream::new(seed, Salt::Workload, operation.name);
        let is_there = match subject {
            None => random.chance(of_unfocused),
            Some(subject) => {
                subject.operations.contains(&operation.name) && random.chance(of_subject)
            }
        };

        if is_there {
            let intensity = pick(&mut random, intensities(seed));
            (operation.draw)(&mut Work {
                random: &mut random,
                duration_us: safety_ms * 1_000,
                clients,
                intensity,
                acts: &mut acts,
            });
        }
    }

    acts.sort_by_key(|act| act.at_us);
    acts
}

/// About how often a family or an operation occurs in a seed that has it.
fn intensities(seed: u64) -> &'static [u64] {
    if is_large(seed) {
        &[1, 2, 4, 8]
    } else {
        &[1, 2, 4]
    }
}

/// The family with which a seed goes beyond the promises.
fn beyond(random: &mut Stream, nodes: u16) -> &'static str {
    // several nodes only survive corruption below the recovery point. At the end of a log it looks
    // like a torn tail, and a node that begins with such a log may be elected
    let survivable = [replaced_disk::NAME, rot_vouched::NAME, lost_journal::NAME];
    let is_possible = |name: &str| match name {
        // A single node would begin the log anew, like a replaced disk.
        folders::REMOVED_NAME => nodes > 1,
        _ => nodes == 1 || survivable.contains(&name),
    };
    let weight = |family: &Family| match family.chance {
        Chance::Beyond(weight) if is_possible(family.name) => weight,
        _ => 0,
    };

    let mut left = random.below(FAMILIES.iter().copied().map(weight).sum());
    for family in FAMILIES {
        if left < weight(family) {
            return family.name;
        }
        left -= weight(family);
    }
    unreachable!("weights add up")
}

/// The faults of a seed. First it is drawn whether the seed goes beyond the promises and how many
/// families it has. Each family has its own random stream, so that a new family does not change the
/// others. `only` limits the faults to these families.
fn faults(
    seed: u64,
    random: &mut Stream,
    safety_ms: u64,
    clients: u16,
    nodes: u16,
    subject: Option<&Subject>,
    only: Option<&[String]>,
) -> Vec<Fault> {
    let may_go_beyond = subject.is_none_or(|subject| subject.records == Records::Many)
        && !steps::is_small_with_steps(seed);
    let beyond = if may_go_beyond && random.chance(BEYOND) {
        Some(beyond(random, nodes))
    } else {
        None
    };
    let density = DENSITIES[random.below(DENSITIES.len() as u64) as usize];

    let mut beyond_promises = Vec::new();
    let mut families = Vec::new();
    for family in FAMILIES {
        let mut random = Stream::new(seed, Salt::Faults, family.name);
        let is_own = subject.is_some_and(|subject| subject.families.contains(&family.name));
        let share = match subject {
            None => density,
            Some(_) if is_own => OWN_FAMILY,
            Some(_) => OTHER_FAMILY,
        };
        let is_there = match (only, family.chance) {
            (_, Chance::Between) if nodes == 1 => false,
            (Some(only), _) => only.iter().any(|name| name == family.name),
            (None, Chance::Between | Chance::Usual) => random.chance(share),
            (None, Chance::Aimed) => is_own && random.chance(AIMED_FAMILY),
            (None, Chance::Beyond(_)) => beyond == Some(family.name),
        };

        if !is_there {
            continue;
        }

        let mut faults = Vec::new();
        let intensity = pick(&mut random, intensities(seed));
        (family.draw)(&mut FaultSchedule {
            random: &mut random,
            duration_us: safety_ms * 1_000,
            clients,
            nodes,
            intensity,
            faults: &mut faults,
        });
        if beyond == Some(family.name) {
            beyond_promises = faults;
        } else {
            families.push(faults);
        }
    }

    let mut faults = if is_large(seed) || only.is_some() {
        [beyond_promises, families.concat()].concat()
    } else {
        let random = &mut Stream::new(seed, Salt::Faults, "few families");
        budget::few_families(beyond_promises, families, random)
    };
    faults.sort_by_key(|fault| fault.at_us);
    faults
}
