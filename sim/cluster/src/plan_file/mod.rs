//! Plans as text with one line for each part. A printed plan is read as the same plan. Default
//! values are left out. Lines that begin with `#` are comments.

mod check;
pub mod keys;
mod saved;

use std::fmt;
use std::str::FromStr;

pub use check::NODES_MAX;
use check::Part;
pub use saved::{Broke, SavedPlan};

use crate::catalog;
use crate::plan::{
    Args, Codec, Fault, Last, Made, Mode, Plan, PlanError, Producer, Reader, ReaderKind, Security,
    Service, ServiceKind, Topic, read_line,
};

/// The first line, which has the version of the format.
pub const TITLE: &str = "milena-plan";
/// The version that is written.
pub const FORM: u32 = 2;
/// The oldest version that is read. It has all values, including defaults.
const FORM_OLDEST: u32 = 1;
/// The first words of lines.
pub const WORDS: [&str; 10] = [
    TITLE, "broke", "world", "knobs", "service", "topic", "producer", "reader", "act", "fault",
];

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{TITLE} form={FORM}")?;
        self.write_lines(f)
    }
}

impl fmt::Display for SavedPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{TITLE} form={FORM}")?;
        if let Some(broke) = &self.broke {
            writeln!(f, "broke{}", broke.to_args())?;
        }
        self.plan.write_lines(f)
    }
}

impl FromStr for Plan {
    type Err = PlanError;

    fn from_str(text: &str) -> Result<Plan, PlanError> {
        text.parse().map(|saved: SavedPlan| saved.plan)
    }
}

impl FromStr for SavedPlan {
    type Err = PlanError;

    fn from_str(text: &str) -> Result<SavedPlan, PlanError> {
        let mut saved = SavedPlan {
            plan: Plan::default(),
            broke: None,
        };
        let mut has_title = false;
        let mut last_line = 0;

        // the line of each part, for errors that show only after everything was read
        let mut places = vec![];
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }

            let (word, args) = read_line(line).map_err(|error| error.at(number))?;
            let misplaced = match (has_title, word == TITLE) {
                (true, true) => Some("a second plan begins here"),
                (false, false) => Some("this is not a plan"),
                _ => None,
            };
            if let Some(what) = misplaced {
                return Err(PlanError::new(what)
                    .expected(format!("`{TITLE} form={FORM}`, once, first"))
                    .at(number));
            }
            has_title = true;
            last_line = number;

            let read = saved.read(word, args.clone());
            let explain = |error| keys::with_all_missing(word, &args, error).at(number);
            let Some(part) = read.map_err(explain)? else {
                continue;
            };
            if part == Part::World && places.iter().any(|(placed, _)| *placed == Part::World) {
                return Err(PlanError::new("a plan has only one `world`").at(number));
            }
            places.push((part, number));
        }

        if !has_title {
            return Err(
                PlanError::new("the text has no plan").expected(format!("`{TITLE} form={FORM}`"))
            );
        }

        if let Err((part, error)) = saved.plan.check() {
            let place = places.iter().find(|(placed, _)| *placed == part);
            return Err(error.at(place.map_or(last_line, |(_, number)| *number)));
        }
        Ok(saved)
    }
}

impl SavedPlan {
    /// Takes in one line. Returns the part of the plan that it adds, if any.
    fn read(&mut self, word: &str, mut args: Args) -> Result<Option<Part>, PlanError> {
        let plan = &mut self.plan;
        let part = match word {
            TITLE => {
                let form: u32 = args.take("form")?;
                if !(FORM_OLDEST..=FORM).contains(&form) {
                    let what = format!("form {form} of plans is from another build");
                    return Err(
                        PlanError::new(what).expected(format!("form {FORM_OLDEST} to {FORM}"))
                    );
                }

                args.end(&["form"])?;
                return Ok(None);
            }
            "broke" if self.broke.is_some() => {
                return Err(PlanError::new("a plan has only one `broke`"));
            }
            "broke" => {
                self.broke = Some(Broke::from_args(args)?);
                return Ok(None);
            }
            "world" => {
                plan.read_world(args)?;
                Part::World
            }
            "knobs" => {
                plan.knobs.push(args);
                Part::Knobs(plan.knobs.len() - 1)
            }
            "service" => {
                plan.services.push(Service::from_args(args)?);
                Part::Service(plan.services.len() - 1)
            }
            "topic" => {
                plan.topics.push(Topic::from_args(args)?);
                Part::Topic(plan.topics.len() - 1)
            }
            "producer" => {
                plan.producers.push(Producer::from_args(args)?);
                Part::Producer(plan.producers.len() - 1)
            }
            "reader" => {
                plan.readers.push(Reader::from_args(args)?);
                Part::Reader(plan.readers.len() - 1)
            }
            "act" => {
                plan.acts.push((catalog::linked().read_act)(args)?);
                Part::Act(plan.acts.len() - 1)
            }
            "fault" => {
                plan.faults.push(Fault::from_args(args)?);
                Part::Fault(plan.faults.len() - 1)
            }
            other => {
                return Err(PlanError::new(format!("plans have no `{other}`")).among(other, WORDS));
            }
        };
        Ok(Some(part))
    }
}

impl Plan {
    fn write_lines(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let usual = Plan::default();
        let world = Args::new()
            .unless("safety_ms", self.safety_ms, usual.safety_ms)
            .unless("buggify", self.buggify, usual.buggify)
            .unless("yield_percent", self.yield_percent, usual.yield_percent)
            .unless("preempt_us", self.preempt_us, usual.preempt_us)
            .unless("window_bytes", self.window_bytes, usual.window_bytes)
            .unless("nodes", self.nodes, usual.nodes)
            .unless("controllers", self.controllers, usual.controllers)
            .unless("dynamic_quorum", self.dynamic_quorum, usual.dynamic_quorum)
            .unless("disks", self.disks, usual.disks)
            .unless("lone_acks", self.lone_acks, usual.lone_acks)
            .unless(
                "broker_listener",
                self.broker_listener,
                usual.broker_listener,
            )
            .unless("security", self.security, usual.security)
            .unless("clients", self.clients, usual.clients)
            .unless("last", self.last, usual.last);
        writeln!(f, "world seed={}{world}", self.seed)?;

        for knobs in &self.knobs {
            writeln!(f, "knobs{knobs}")?;
        }
        for service in &self.services {
            writeln!(
                f,
                "service kind={} instances={}{}",
                service.kind, service.instances, service.args
            )?;
        }
        for topic in &self.topics {
            writeln!(f, "topic{}", topic.to_args())?;
        }
        for producer in &self.producers {
            writeln!(f, "producer{}", producer.to_args())?;
        }
        for reader in &self.readers {
            writeln!(f, "reader{}", reader.to_args())?;
        }
        for act in &self.acts {
            writeln!(
                f,
                "act at_us={} client={} kind={}{}",
                act.at_us, act.client, act.kind, act.args
            )?;
        }
        for fault in &self.faults {
            writeln!(
                f,
                "fault at_us={} kind={}{}",
                fault.at_us, fault.kind, fault.args
            )?;
        }

        Ok(())
    }

    fn read_world(&mut self, mut args: Args) -> Result<(), PlanError> {
        let usual = Plan::default();
        self.seed = args.take("seed")?;
        self.safety_ms = args.take_or("safety_ms", usual.safety_ms)?;
        self.buggify = args.take_or("buggify", usual.buggify)?;
        self.yield_percent = args.take_or("yield_percent", usual.yield_percent)?;
        self.preempt_us = args.take_or("preempt_us", usual.preempt_us)?;
        self.window_bytes = args.take_or("window_bytes", usual.window_bytes)?;
        self.nodes = args.take_or("nodes", usual.nodes)?;
        self.controllers = args.take_or("controllers", usual.controllers)?;
        self.dynamic_quorum = args.take_or("dynamic_quorum", usual.dynamic_quorum)?;
        self.disks = args.take_or("disks", usual.disks)?;
        self.lone_acks = args.take_or("lone_acks", usual.lone_acks)?;
        self.broker_listener = args.take_or("broker_listener", usual.broker_listener)?;
        self.security = args.take_word("security", usual.security, Security::ALL)?;
        self.clients = args.take_or("clients", usual.clients)?;
        self.last = args.take_word("last", usual.last, Last::ALL)?;

        args.end(&[
            "seed",
            "safety_ms",
            "buggify",
            "yield_percent",
            "preempt_us",
            "window_bytes",
            "nodes",
            "controllers",
            "dynamic_quorum",
            "disks",
            "lone_acks",
            "broker_listener",
            "security",
            "clients",
            "last",
        ])
    }
}

impl Service {
    fn from_args(mut args: Args) -> Result<Service, PlanError> {
        // The kind has no default.
        args.get::<String>("kind")?;
        let kind = args.take_word("kind", ServiceKind::Registry, ServiceKind::ALL)?;
        let instances = args.take_or("instances", 1)?;
        Ok(Service {
            kind,
            instances,
            args,
        })
    }
}

impl Topic {
    fn to_args(&self) -> Args {
        let usual = Topic::default();
        let args = self
            .config
            .clone()
            .unless("partitions", self.partitions, usual.partitions);
        args.unless("made", self.made, usual.made)
    }

    fn from_args(mut args: Args) -> Result<Topic, PlanError> {
        let usual = Topic::default();
        let partitions = args.take_or("partitions", usual.partitions)?;
        let made = args.take_word("made", usual.made, Made::ALL)?;
        Ok(Topic {
            partitions,
            made,
            config: args,
        })
    }
}

/// Writes and reads the fields of a line by their names, without default values.
macro_rules! fields {
    ($type:ident: $($word:ident of $words:ident,)* ; $($field:ident,)*) => {
        impl $type {
            fn to_args(&self) -> Args {
                let usual = $type::default();
                Args::new()
                    $(.unless(stringify!($word), self.$word, usual.$word))*
                    $(.unless(stringify!($field), self.$field, usual.$field))*
            }

            fn from_args(mut args: Args) -> Result<$type, PlanError> {
                let usual = $type::default();
                let read = $type {
                    $($word: args.take_word(stringify!($word), usual.$word, $words::ALL)?,)*
                    $($field: args.take_or(stringify!($field), usual.$field)?,)*
                };
                args.end(&[$(stringify!($word),)* $(stringify!($field),)*])?;
                Ok(read)
            }
        }
    };
}

fields! { Producer: mode of Mode, codec of Codec, ;
    client, topic, in_flight, records, value_bytes, batch_bytes, linger_us, pause_us, burst,
    delivery_ms, request_ms,
}
fields! { Reader: kind of ReaderKind, ; client, topic, max_bytes, min_bytes, wait_ms, pause_us, }
