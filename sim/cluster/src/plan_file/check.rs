//! Checks of a whole plan: references between lines, and combinations that are not possible. Every
//! plan that a seed draws passes.

use milena_config::{
    ServerConfig, broker_keys, own_keys, parse_properties, topic_keys, validate_topic_config,
};

use crate::catalog;
use crate::plan::act::VOTERS;
use crate::plan::companions::{SQL_INPUT, SQL_PROGRAM, SQL_QUERY, STREAMS_PROGRAM, service_of};
use crate::plan::tiering::METADATA_TOPIC;
use crate::plan::{
    Act, Args, Fault, Machine, Made, Mode, Plan, PlanError, Producer, Reader, ServiceKind, Topic,
};

/// The longest fault phase.
const SAFETY_MS_MAX: u64 = 3_600_000;
/// The longest preemption of a task. A longer one would be a fault.
const PREEMPT_US_MAX: u64 = 1_000;
/// The most client machines.
const CLIENTS_MAX: u16 = 64;
/// The most nodes.
pub const NODES_MAX: u16 = 9;
/// The most instances of a service.
const INSTANCES_MAX: u16 = 9;
/// The most log directories of a node.
const DISKS_MAX: u16 = 8;
/// The most partitions of a topic.
const PARTITIONS_MAX: u16 = 64;
/// The longest value of a record, in bytes.
const VALUE_BYTES_MAX: u64 = 16 << 20;
/// The most requests that an idempotent producer may have in flight.
const IDEMPOTENT_IN_FLIGHT_MAX: u16 = 5;
/// The largest number in an argument of an operation or a fault: about 12 days in microseconds, or
/// a terabyte.
const NUMBER_MAX: i64 = 1 << 40;
/// Properties that the simulator sets itself.
const OWN_KEYS: [&str; 8] = [
    "process.roles",
    "node.id",
    "log.dir",
    "log.dirs",
    "listeners",
    "advertised.listeners",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
];

/// A line of a plan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Part {
    World,
    Knobs(usize),
    Service(usize),
    Topic(usize),
    Producer(usize),
    Reader(usize),
    Act(usize),
    Fault(usize),
}

fn within<T: PartialOrd + std::fmt::Display>(
    key: &str,
    value: T,
    least: T,
    most: T,
) -> Result<(), PlanError> {
    if value < least || value > most {
        let what = format!("`{key}={value}` is out of range");
        return Err(PlanError::new(what).expected(format!("{least} to {most}")));
    }
    Ok(())
}

/// The error for `key=number`, which names a `what` of which the plan has only `count`.
fn does_not_exist(key: &str, number: i64, what: &str, count: usize) -> PlanError {
    PlanError::new(format!("`{key}={number}` does not exist"))
        .expected(format!("a {what} below {count}"))
}

impl Plan {
    /// Checks that all parts fit together. Returns the first that does not, and why.
    pub(super) fn check(&self) -> Result<(), (Part, PlanError)> {
        self.check_world().map_err(|error| (Part::World, error))?;
        self.check_drill().map_err(|error| (Part::World, error))?;
        self.check_lifetime()
            .map_err(|error| (Part::World, error))?;
        for index in 0..self.services.len() {
            self.check_service(index)
                .map_err(|error| (Part::Service(index), error))?;
        }
        for (index, topic) in self.topics.iter().enumerate() {
            self.check_topic(topic)
                .map_err(|error| (Part::Topic(index), error))?;
        }
        for (index, producer) in self.producers.iter().enumerate() {
            self.check_producer(producer)
                .map_err(|error| (Part::Producer(index), error))?;
        }
        for (index, reader) in self.readers.iter().enumerate() {
            self.check_reader(reader)
                .map_err(|error| (Part::Reader(index), error))?;
        }
        for (index, knobs) in self.knobs.iter().enumerate() {
            self.check_knobs(index, knobs)
                .map_err(|error| (Part::Knobs(index), error))?;
        }
        for (index, act) in self.acts.iter().enumerate() {
            self.check_act_is_used(index)
                .and_then(|()| self.check_act(act))
                .map_err(|error| (Part::Act(index), error))?;
        }
        for (index, fault) in self.faults.iter().enumerate() {
            self.check_line_is_used(fault.round().is_some())
                .and_then(|()| self.check_fault(fault))
                .map_err(|error| (Part::Fault(index), error))?;
        }

        Ok(())
    }

    fn check_service(&self, index: usize) -> Result<(), PlanError> {
        let service = &self.services[index];
        let earlier = &self.services[..index];
        if earlier.iter().any(|other| other.kind == service.kind) {
            let what = format!("a plan has only one service of kind {}", service.kind);
            return Err(PlanError::new(what));
        }
        within("instances", service.instances, 1, INSTANCES_MAX)?;
        (catalog::linked().check_service)(service)
    }

    fn check_topic(&self, topic: &Topic) -> Result<(), PlanError> {
        within("partitions", topic.partitions, 1, PARTITIONS_MAX)?;
        check_topic_config(&topic.config)?;
        if topic.made == Made::Auto {
            self.check_auto(topic.partitions)?;
        }
        Ok(())
    }

    fn check_producer(&self, producer: &Producer) -> Result<(), PlanError> {
        let in_flight_max = if producer.mode == Mode::Idempotent {
            IDEMPOTENT_IN_FLIGHT_MAX
        } else {
            u16::MAX
        };

        self.check_place(producer.client, producer.topic)?;
        within("burst", producer.burst, 1, u64::MAX)?;
        within("in_flight", producer.in_flight, 1, in_flight_max)?;
        within("batch_bytes", producer.batch_bytes, 1, 1 << 30)?;
        within("value_bytes", producer.value_bytes, 0, VALUE_BYTES_MAX)
    }

    fn check_reader(&self, reader: &Reader) -> Result<(), PlanError> {
        self.check_place(reader.client, reader.topic)?;
        within("max_bytes", reader.max_bytes, 1, i32::MAX)?;
        within("min_bytes", reader.min_bytes, 0, i32::MAX)
    }

    fn check_program(&self, act: &Act) -> Result<(), PlanError> {
        // Any other client may be broken forever, and never start its program.
        within("client", act.client, 0, 0)?;

        let id: u8 = act.args.get("id")?;
        let has_id = |other: &&Act| other.kind == act.kind && other.args.get("id") == Ok(id);
        if self.acts.iter().filter(has_id).count() > 1 {
            return Err(PlanError::new(format!("two programs have `id={id}`")));
        }

        let at_least_once = ("processing.guarantee", "at_least_once");
        if act.kind == STREAMS_PROGRAM
            && let Some(service) = self.service(ServiceKind::Streams)
            && service.args.iter().any(|setting| setting == at_least_once)
        {
            let what =
                format!("`kind={STREAMS_PROGRAM}` has no certain result with `at_least_once`");
            return Err(PlanError::new(what).expected("`exactly_once_v2`"));
        }
        Ok(())
    }

    fn check_act(&self, act: &Act) -> Result<(), PlanError> {
        within("client", act.client, 0, self.clients.saturating_sub(1))?;
        within("at_us", act.at_us, 0, self.safety_ms.saturating_mul(1_000))?;
        check_numbers(&act.args)?;

        if let Some(kind) = service_of(&act.kind)
            && self.service(kind).is_none()
        {
            let what = format!("`kind={}` needs a service", act.kind);
            return Err(PlanError::new(what).expected(format!("a line `service kind={kind}`")));
        }

        // Without input, the query would have no sources, and its result would not be checked.
        if act.kind == SQL_QUERY && self.acts.iter().all(|other| other.kind != SQL_INPUT) {
            let what = format!("`kind={SQL_QUERY}` needs input");
            return Err(PlanError::new(what).expected(format!("an `act` with `kind={SQL_INPUT}`")));
        }

        if act.kind == STREAMS_PROGRAM || act.kind == SQL_PROGRAM {
            self.check_program(act)?;
        }

        if act.needs_security() && !self.is_secured() {
            let what = format!("`kind={}` needs a plan with security", act.kind);
            return Err(PlanError::new(what).expected("`security=closed` on the line `world`"));
        }

        if act.kind == VOTERS && self.misses_a_voter() {
            let what =
                format!("`kind={VOTERS}` leaves too few controllers while another one is down");
            return Err(PlanError::new(what).expected("no fault of kind absent"));
        }
        Ok(())
    }

    fn check_world(&self) -> Result<(), PlanError> {
        within("nodes", self.nodes, 1, NODES_MAX)?;
        within("controllers", self.controllers, 0, NODES_MAX)?;
        if self.nodes == 1 && (self.controllers > 0 || self.dynamic_quorum) {
            let what = "`controllers` and `dynamic_quorum` need 2 nodes, and there is one";
            return Err(PlanError::new(what));
        }

        within("disks", self.disks, 1, DISKS_MAX)?;
        within("clients", self.clients, 1, CLIENTS_MAX)?;
        within("yield_percent", self.yield_percent, 0, 100)?;
        within("preempt_us", self.preempt_us, 0, PREEMPT_US_MAX)?;
        within("window_bytes", self.window_bytes, 1, milena_world::WINDOW)?;
        within("safety_ms", self.safety_ms, 1, SAFETY_MS_MAX)
    }

    fn check_place(&self, client: u16, topic: u16) -> Result<(), PlanError> {
        if client >= self.clients {
            return Err(does_not_exist(
                "client",
                client.into(),
                "client",
                self.clients.into(),
            ));
        }
        if usize::from(topic) >= self.topics.len() {
            return Err(does_not_exist(
                "topic",
                topic.into(),
                "topic",
                self.topics.len(),
            ));
        }
        Ok(())
    }

    /// A topic that is created automatically has as many partitions as the node's configuration
    /// says, at every start.
    fn check_auto(&self, partitions: u16) -> Result<(), PlanError> {
        let usual = [Args::new()];
        let all_knobs = if self.knobs.is_empty() {
            &usual
        } else {
            self.knobs.as_slice()
        };

        for knobs in all_knobs {
            let count: u16 = knobs.get("num.partitions").unwrap_or(1);
            if count != partitions {
                return Err(PlanError::new(format!(
                    "a topic that is created automatically cannot have partitions={partitions} \
                     with num.partitions={count}"
                )));
            }
        }
        Ok(())
    }

    fn check_knobs(&self, index: usize, knobs: &Args) -> Result<(), PlanError> {
        let known_keys = || broker_keys().chain(own_keys()).map(|known| known.name());
        for (key, _) in knobs.iter() {
            if OWN_KEYS.contains(&key) {
                return Err(PlanError::new(format!("`{key}` is set by the simulator")));
            }
            if key == "log.flush.interval.messages" {
                let what = format!("`{key}` is only allowed for a topic");
                return Err(PlanError::new(what).expected("`flush.messages` on a topic's line"));
            }

            if !key.starts_with(METADATA_TOPIC) && !known_keys().any(|known| known == key) {
                let what = format!("`{key}` is not a broker property");
                return Err(PlanError::new(what).among(key, known_keys()));
            }
        }

        let text = self.properties(0, index as u64);
        match parse_properties(&text, "knobs").and_then(ServerConfig::new) {
            Ok(_) => Ok(()),
            Err(error) => Err(PlanError::new(format!("invalid properties: {error}"))),
        }
    }

    /// Checks that the machine of `fault` exists, and that the run can go on after the fault.
    fn check_machine(&self, fault: &Fault) -> Result<(), PlanError> {
        let machine = fault.machine();
        if matches!(machine, Machine::Node(_)) {
            // Its number is checked with the other numbers.
            return Ok(());
        }

        if !self.machines().any(|known| known == machine) {
            let names: Vec<String> = self.machines().map(|known| known.to_string()).collect();
            let error = PlanError::new(format!("`machine={machine}` does not exist"));
            return Err(error.among(&machine.to_string(), names.iter().map(String::as_str)));
        }

        // Nothing would start the clients of a machine again, and they have no disk.
        if matches!(machine, Machine::Client(_)) && fault.kind != "pause" {
            let what = format!("`kind={}` cannot strike a machine of clients", fault.kind);
            let expected = "`pause`, or a fault with `client=`, such as `outcast`";
            return Err(PlanError::new(what).expected(expected));
        }
        Ok(())
    }

    fn check_fault(&self, fault: &Fault) -> Result<(), PlanError> {
        if fault.at_us > self.safety_ms.saturating_mul(1_000) {
            let what = format!(
                "`at_us={}` is later than safety_ms={}, when all faults are repaired",
                fault.at_us, self.safety_ms
            );
            return Err(PlanError::new(what));
        }

        self.check_machine(fault)?;
        // The sites of a drill have sizes of their own, and its numbers wrap around.
        let is_of_drill = fault.round().is_some();
        let is_of_node = matches!(fault.machine(), Machine::Node(_));
        if self.nodes == 1 && is_of_node && !is_of_drill && fault.is_between_nodes() {
            return Err(PlanError::new(format!(
                "`{}` needs 2 nodes, and there is one",
                fault.kind
            )));
        }

        for (key, value) in fault.args.iter() {
            let Ok(number) = value.parse::<i64>() else {
                continue;
            };

            let referred = match key {
                "client" => Some(("client", self.clients)),
                "node" | "other" => Some(("node", self.node_count())),
                "disk" => Some(("disk", self.disks_of(fault.machine()))),
                _ => None,
            };
            if let Some((what, count)) = referred
                && number >= i64::from(count)
                && !is_of_drill
            {
                return Err(does_not_exist(key, number, what, count.into()));
            }

            match key {
                "client" | "ms" => within(key, number, -NUMBER_MAX, NUMBER_MAX)?,
                "other" | "api" => within(key, number, -1, NUMBER_MAX)?,
                "ppm" => within(
                    key,
                    number,
                    -milena_world::DRIFT_PPM_MAX,
                    milena_world::DRIFT_PPM_MAX,
                )?,
                key if key.ends_with("percent") => within(key, number, 0, 100)?,
                key => within(key, number, 0, NUMBER_MAX)?,
            }
        }

        Ok(())
    }
}

fn check_numbers(args: &Args) -> Result<(), PlanError> {
    for (key, value) in args.iter() {
        let Ok(number) = value.parse::<i64>() else {
            continue;
        };
        within(key, number, 0, NUMBER_MAX)?;
    }
    Ok(())
}

fn check_topic_config(config: &Args) -> Result<(), PlanError> {
    for (key, value) in config.iter() {
        if !topic_keys().any(|known| known.name() == key) {
            let names = topic_keys()
                .map(|known| known.name())
                .chain(["partitions", "made"]);
            return Err(PlanError::new(format!("topics have no `{key}`")).among(key, names));
        }

        let valid = validate_topic_config(key, value);
        valid.map_err(|error| PlanError::new(format!("`{key}={value}`: {error}")))?;
    }

    Ok(())
}
