//! The seeds whose focus is a companion: its instances and their settings, and its users. `machines`
//! draws most faults of the instances.

use milena_world::{Ratio, Salt, Stream};

use super::is_large;
use super::programs::draw_programs;
use super::subject::{Records, Subject};
use crate::plan::companions::{
    CONNECTORS, DELIVERY_TIMEOUT, SCHEMAS, SQL_INPUT, SQL_PROGRAM, SQL_QUERY, STREAMS_INPUT,
    STREAMS_PROGRAM,
};
use crate::plan::transactions::SLOW_MARKERS;
use crate::plan::{Act, Args, Fault, Machine, Plan, Security, Service, ServiceKind};
use crate::workload::companion::is_built;
use crate::workload::operation::transaction::slow_markers::SlowMarkersArgs;

const REGISTRY: Subject = subject(draw_registry);
const CONNECT: Subject = subject(draw_connect);
const STREAMS: Subject = subject(draw_streams);
const SQL: Subject = subject(draw_sql);

/// How many seeds have brokers at which companions must log in.
const SECURED: Ratio = Ratio::new(1, 8);
/// The least time for which faults happen. A companion needs some seconds to begin its work.
const SAFETY_MS_MIN: u64 = 8_000;
/// After this time, a cluster without faults has started and a companion has its topics.
const WARM_UP_US: u64 = 5_000_000;
/// How many clusters have markers that arrive far apart, if their companion uses transactions.
const WITH_SLOW_MARKERS: Ratio = Ratio::new(1, 2);
/// The same of small seeds. It makes their run half as long again.
const SMALL_WITH_SLOW_MARKERS: Ratio = Ratio::new(1, 6);
/// How many seeds of Connect have producers that give up a record within the time of a fault.
const IMPATIENT: Ratio = Ratio::new(1, 2);

/// The queries of SQL. Joins have the most steps, so they are drawn more often.
const QUERIES: [&str; 11] = [
    "filter",
    "aggregate",
    "hopping",
    "session",
    "table-aggregate",
    "lookup",
    "lookup",
    "lookup",
    "stream-join",
    "table-join",
    "table-join",
];

/// The subject of the companion `kind`, unless this build lacks it.
pub(super) fn subject_of(kind: ServiceKind) -> Option<&'static Subject> {
    let subject = match kind {
        ServiceKind::Registry => &REGISTRY,
        ServiceKind::Connect => &CONNECT,
        ServiceKind::Streams => &STREAMS,
        ServiceKind::Sql => &SQL,
        ServiceKind::App => return None,
    };
    is_built(kind).then_some(subject)
}

const fn subject(draw: fn(&mut Plan)) -> Subject {
    Subject {
        usual_nodes: 3,
        least_nodes: 1,
        records: Records::Few,
        operations: &[],
        families: &["kill", "power", "stop", "pause", "between", "disk-error"],
        draw,
    }
}

fn draw_registry(plan: &mut Plan) {
    let mut draw = Draw::new(plan);
    for _ in 0..draw.random.between(2, 4) {
        draw.act(0, SCHEMAS, Args::new());
    }

    let instances = draw.pick(&[2, 2, 3]);
    draw.service(ServiceKind::Registry, instances, Args::new());
}

fn draw_connect(plan: &mut Plan) {
    let mut draw = Draw::new(plan);
    let pause_us = draw.pick(&[1_000_000, 3_000_000, 6_000_000]);
    draw.act(0, CONNECTORS, Args::new().with("pause_us", pause_us));

    let flush_ms = draw.pick(&[500, 2_000, 5_000]);
    let mut settings = Args::new().with("offset.flush.interval.ms", flush_ms);

    // With the default of two minutes, no fault lasts long enough for a send to fail for good.
    if draw.random.chance(IMPATIENT) {
        let delivery_ms = draw.random.between(700, 2_000);
        settings = settings.with(DELIVERY_TIMEOUT, delivery_ms);
        draw.broker_outage(delivery_ms * 1_000);
    }

    let instances = draw.pick(&[2, 3]);
    draw.service(ServiceKind::Connect, instances, settings);
}

fn draw_streams(plan: &mut Plan) {
    let mut draw = Draw::new(plan);
    let has_programs = draw_programs(draw.plan, ServiceKind::Streams);
    let mut settings = draw.streams_settings();
    if !has_programs {
        draw.act(0, STREAMS_INPUT, Args::new().with("pause_us", 1_200_000));
        if draw.random.below(5) < 2 {
            settings = settings.with("processing.guarantee", "at_least_once");
        }
    }

    let instances = draw.pick(&[1, 2, 3, 3]);
    draw.service(ServiceKind::Streams, instances, settings);
}

fn draw_sql(plan: &mut Plan) {
    let mut draw = Draw::new(plan);
    if !draw_programs(draw.plan, ServiceKind::Sql) {
        draw_fixed_queries(&mut draw);
    }

    let settings = draw.streams_settings();
    let instances = draw.pick(&[1, 2, 2]);
    draw.service(ServiceKind::Sql, instances, settings);
}

fn draw_fixed_queries(draw: &mut Draw<'_>) {
    let input = Args::new()
        .with("customers", draw.pick(&[20, 150, 400]))
        .with("backlog", draw.pick(&[0, 30, 150]))
        .with("pause_us", 1_500_000);
    draw.act(0, SQL_INPUT, input);

    // A query that starts later finds a longer backlog.
    for _ in 0..draw.pick(&[1, 1, 2]) {
        let at_us = draw.random.below(draw.plan.safety_ms * 1_000 / 2);
        let query = draw.pick(&QUERIES);
        draw.act(at_us, SQL_QUERY, Args::new().with("query", query));
    }
}

struct Draw<'a> {
    plan: &'a mut Plan,
    random: Stream,
}

impl Draw<'_> {
    /// Begins with what the brokers of every companion have.
    fn new(plan: &mut Plan) -> Draw<'_> {
        let random = Stream::new(plan.seed, Salt::Workload, "companion");
        let mut draw = Draw { plan, random };
        draw.plan.safety_ms = draw.plan.safety_ms.max(SAFETY_MS_MIN);
        if draw.random.chance(SECURED) {
            draw.plan.security = Security::Closed;
        }

        // Companions keep their state in compacted topics. The cleaner skips the active segment.
        let roll_ms = draw.pick(&[3_000, 10_000]);
        for knobs in &mut draw.plan.knobs {
            *knobs = std::mem::take(knobs)
                .with("log.roll.ms", roll_ms)
                .with("log.cleaner.backoff.ms", 2_000)
                .with("log.cleaner.min.cleanable.ratio", "0.01");
        }

        // A broker that loses its disk before it has registered stays away until the repair. No
        // topic can be created without it, so the companion would have no work while faults happen.
        let end_us = draw.plan.safety_ms * 1_000;
        for fault in &mut draw.plan.faults {
            if fault.needs_restart() && fault.at_us < WARM_UP_US {
                fault.at_us = end_us.min(fault.at_us + WARM_UP_US);
            }
        }
        draw
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.random.below(items.len() as u64) as usize]
    }

    /// Adds an operation on the first client machine, which is never broken forever.
    fn act(&mut self, at_us: u64, kind: &str, args: impl Into<Args>) {
        self.plan.acts.push(Act::new(at_us, 0, kind, args));
    }

    /// The memory is so small that state goes to the disk, and that a backlog takes many commits.
    fn streams_settings(&mut self) -> Args {
        // Generated programs have more stores and records. With the memory of the fixed ones, a
        // seed can take minutes.
        let is_program = |act: &&Act| act.kind == STREAMS_PROGRAM || act.kind == SQL_PROGRAM;
        let scale = 1 + 2 * self.plan.acts.iter().filter(is_program).count();

        let threads: usize = self.pick(&[1, 1, 1, 2]);
        let memory_bytes = scale * threads * self.pick::<usize>(&[16 << 10, 16 << 10, 64 << 10]);
        let mut settings = Args::new()
            .with("num.stream.threads", threads)
            .with("memory.max.bytes", memory_bytes)
            .with("statestore.cache.max.bytes", self.pick(&[0, 1 << 20]))
            .with("num.standby.replicas", self.pick(&[0, 1]));

        for (key, least_ms, most_ms) in [
            ("commit.interval.ms", 100, 1_500),
            ("transaction.timeout.ms", 3_000, 6_000),
            ("state.save.interval.ms", 500, 8_000),
            ("repartition.purge.interval.ms", 1_000, 8_000),
            ("state.cleanup.delay.ms", 0, 20_000),
        ] {
            settings = settings.with(key, self.random.between(least_ms, most_ms));
        }
        settings
    }

    /// Adds the service, and long outages of its machines.
    fn service(&mut self, kind: ServiceKind, instances: u16, args: Args) {
        let instances = if is_large(self.plan.seed) {
            instances
        } else {
            instances.min(2)
        };
        let service = Service {
            kind,
            instances,
            args,
        };
        for machine in service.machines() {
            self.outage(machine);
        }

        let uses_transactions = kind != ServiceKind::Registry;
        let share = if is_large(self.plan.seed) {
            WITH_SLOW_MARKERS
        } else {
            SMALL_WITH_SLOW_MARKERS
        };
        if uses_transactions && self.plan.nodes > 1 && self.random.chance(share) {
            let machines: Vec<Machine> = service.machines().collect();
            let machine = self.pick(&machines);
            self.slow_markers(machine);
        }
        self.plan.services.push(service);
    }

    /// Keeps transactions half ended for longer than a session. Meanwhile `machine` crashes, so
    /// that its successor has to start from such a transaction.
    fn slow_markers(&mut self, machine: Machine) {
        let span_us = self.random.between(6_000_000, 9_000_000);
        let least_ms = (WARM_UP_US + span_us).div_ceil(1_000);
        self.plan.safety_ms = self.plan.safety_ms.max(least_ms);

        let latest_us = self.plan.safety_ms * 1_000 - span_us;
        let at_us = self.random.between(WARM_UP_US, latest_us);
        self.act(at_us, SLOW_MARKERS, SlowMarkersArgs { us: span_us });

        let crash_us = at_us + self.random.between(1_000_000, 2_500_000);
        let kind = self.pick(&["kill", "power"]);
        let down_us = self.pick(&[10_000, 500_000, span_us]);
        let crash = Fault::new(crash_us, kind, Args::new().with("down_us", down_us));
        self.plan.faults.push(crash.on_machine(machine));
    }

    /// Takes a broker away for longer than `least_us`, when the companion has begun its work.
    fn broker_outage(&mut self, least_us: u64) {
        let span_us = least_us + self.random.between(200_000, 1_500_000);
        let at_us = self
            .random
            .between(WARM_UP_US / 2, self.plan.safety_ms * 1_000 - span_us);
        let node = self.random.below(self.plan.nodes.into()) as u16;

        let (kind, key) = self.pick(&[("kill", "down_us"), ("pause", "us")]);
        let fault = Fault::new(at_us, kind, Args::new().with(key, span_us));
        self.plan.faults.push(fault.on_node(node));
    }

    /// Most faults of the families are short. In half of the cases, this adds one that outlasts a
    /// session, so that the instance comes back with tasks that others have taken over.
    fn outage(&mut self, machine: Machine) {
        let at_us = self.random.below(self.plan.safety_ms * 1_000);
        let args = Args::new().with("us", self.random.between(2_500_000, 7_000_000));

        let fault = match self.random.below(4) {
            0 => Fault::new(at_us, "pause", args),
            1 => {
                let way = self.pick(&["both", "in", "out"]);
                Fault::new(at_us, "node-cut", args.with("other", -1).with("way", way))
            }
            _ => return,
        };
        self.plan.faults.push(fault.on_machine(machine));
    }
}
