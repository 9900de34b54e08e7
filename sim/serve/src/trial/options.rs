//! What a user chooses about a test, and the cluster that follows from it.

use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use milena_config::{Setting, parse_set};

use super::fault::Fault;
use super::{InputOption, StrikeOption};
use crate::{Extras, ServeOptions, TopicOption};

const COPIES_MAX: u16 = 8;
const PARTITIONS: u16 = 3;

/// The settings of all nodes, unless the user gives others.
const SETTINGS: [&str; 10] = [
    // The input may have been copied from a topic long ago, with its timestamps.
    "log.retention.ms=-1",
    // These spare rounds some waiting.
    "group.consumer.min.heartbeat.interval.ms=500",
    // librdkafka drops its connection if a heartbeat is not answered within the interval.
    "group.consumer.heartbeat.interval.ms=2000",
    "group.streams.min.heartbeat.interval.ms=500",
    "group.streams.heartbeat.interval.ms=500",
    "group.share.min.heartbeat.interval.ms=500",
    "group.share.heartbeat.interval.ms=1000",
    "group.share.assignment.interval.ms=0",
    // No request removes a dead member from a share group.
    "group.share.min.session.timeout.ms=3000",
    "group.share.session.timeout.ms=3000",
];

/// The test of a program.
#[derive(Clone, Default, Debug)]
#[non_exhaustive]
pub struct TestOptions {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// How many copies of it run at once.
    pub copies: u16,
    /// What it is fed.
    pub inputs: Vec<InputOption>,
    /// The schemas of its input, and others that it needs. With any, the cluster has a registry.
    pub schemas: Vec<SchemaOption>,
    /// A shell command that calls the program, and prints a line for each call that was accepted.
    pub drive: Option<String>,
    /// The topics with its results. Without any, those that it writes to.
    pub outputs: Vec<String>,
    /// What must hold for its results.
    pub promises: Vec<Promise>,
    /// The JSON fields and headers that are not compared, or `@key`, `@value` and `@headers`.
    pub ignored: Vec<String>,
    /// A shell command that runs before each round.
    pub setup: Option<String>,
    /// A shell command that prints further results, one on each line.
    pub query: Option<String>,
    /// A shell command that succeeds if the results are right.
    pub check: Option<String>,
    /// The number of rounds; `None`: one for each fault.
    pub rounds: Option<usize>,
    /// The only round to run.
    pub round: Option<usize>,
    /// The only fault to cause. It overrides the other choices of rounds and faults.
    pub strike: Option<StrikeOption>,
    /// The names of the faults to try; none: all.
    pub only: Vec<String>,
    /// The names of the faults to leave out.
    pub skipped: Vec<String>,
    /// Whether rounds follow a finding.
    pub keeps_going: bool,
    /// How long a program that has committed its input must be silent before results are missed.
    pub settle: Duration,
    /// How long a program may make no progress.
    pub patience: Duration,
    /// The port of the first node; 0: free ports.
    pub port: u16,
    /// Further topics, and the partitions of inputs and outputs.
    pub topics: Vec<TopicOption>,
    /// Settings of all nodes.
    pub settings: Vec<Setting>,
    /// The login and the registry.
    pub extras: Extras,
    /// Where logs, pages and the JUnit file go.
    pub folder: PathBuf,
    /// The words that have started the test, to show how a round is repeated.
    pub command_line: Vec<OsString>,
}

/// A schema, as `SUBJECT=FILE`, or as `SUBJECT` if the set-up registers it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SchemaOption {
    /// `TOPIC-key` and `TOPIC-value` encode the input of that topic.
    pub subject: String,
    /// Its ending tells the format.
    pub file: Option<PathBuf>,
}

impl FromStr for SchemaOption {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<SchemaOption, Self::Err> {
        let (subject, file) = match text.split_once('=') {
            Some((subject, file)) => (subject, Some(file.into())),
            None => (text, None),
        };
        if subject.is_empty() {
            return Err("expected a subject and a file, such as orders-value=order.avsc");
        }
        Ok(SchemaOption {
            subject: subject.to_owned(),
            file,
        })
    }
}

/// What a program promises about its results. Each includes the first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Promise {
    /// No result is missing.
    AtLeastOnce,
    /// No result is duplicated or new.
    ExactlyOnce,
    /// The results of each key keep their order.
    Order,
    /// The program stops if input was deleted before it was read.
    NoGaps,
    /// Each input has a result or a dead letter: the program filters nothing.
    EveryInput,
}

impl Promise {
    pub(super) fn name(self) -> &'static str {
        match self {
            Promise::AtLeastOnce => "at-least-once",
            Promise::ExactlyOnce => "exactly-once",
            Promise::Order => "order",
            Promise::NoGaps => "no-gaps",
            Promise::EveryInput => "every-input",
        }
    }
}

impl FromStr for Promise {
    type Err = String;

    fn from_str(name: &str) -> Result<Promise, String> {
        let all = [
            Promise::AtLeastOnce,
            Promise::ExactlyOnce,
            Promise::Order,
            Promise::NoGaps,
            Promise::EveryInput,
        ];
        let found = all.into_iter().find(|promise| promise.name() == name);
        found.ok_or_else(|| format!("expected one of {}", all.map(Promise::name).join(", ")))
    }
}

impl TestOptions {
    pub(super) fn check(&self) -> Result<(), String> {
        if self.command.is_empty() {
            return Err("name the program after `--`".to_owned());
        }
        if !(1..=COPIES_MAX).contains(&self.copies) {
            return Err(format!("--copies must be from 1 to {COPIES_MAX}"));
        }
        if self.copies > 1 && self.port != 0 {
            return Err(
                "--port allows one copy, since copies are told apart by their ports".to_owned(),
            );
        }
        if self.rounds == Some(0) || self.round == Some(0) {
            return Err("rounds are counted from 1".to_owned());
        }
        if self.settle < Duration::from_secs(1) || self.patience / 2 < self.settle {
            return Err(
                "--settle must be at least 1s, and --patience at least twice that".to_owned(),
            );
        }
        if let Some(topic) = self.outputs.iter().find(|topic| self.is_input(topic)) {
            return Err(format!("{topic} cannot be both --input and --output"));
        }
        if let Some(SchemaOption { subject, .. }) = self
            .schemas
            .iter()
            .find(|schema| self.is_input(&schema.subject))
        {
            return Err(format!("--schema takes a subject, such as {subject}-value"));
        }
        if self.drive.is_some() && !self.inputs.is_empty() {
            return Err("give --input or --drive, not both".to_owned());
        }

        for name in self.only.iter().chain(&self.skipped) {
            Fault::named(name)?;
        }
        self.cluster(0).check()
    }

    pub(super) fn is_input(&self, topic: &str) -> bool {
        self.inputs.iter().any(|input| input.topic == topic)
    }

    pub(super) fn partitions_of(&self, name: &str) -> u16 {
        let topic = self.topics.iter().find(|topic| topic.name == name);
        topic.map_or(PARTITIONS, |topic| topic.partitions)
    }

    pub(super) fn cluster(&self, seed: u64) -> ServeOptions {
        let mut topics = self.topics.clone();
        for name in self
            .inputs
            .iter()
            .map(|input| &input.topic)
            .chain(&self.outputs)
        {
            if topics.iter().all(|topic| topic.name != *name) {
                topics.push(TopicOption {
                    name: name.clone(),
                    partitions: PARTITIONS,
                });
            }
        }

        let defaults = SETTINGS.map(|text| parse_set(text).expect("it has a key and a value"));
        ServeOptions {
            nodes: 3,
            disks: 1,
            disk_bytes: 256 << 20,
            seed,
            bind: Ipv4Addr::LOCALHOST.into(),
            advertised_host: Ipv4Addr::LOCALHOST.to_string(),
            port: self.port,
            api_port: 0,
            topics,
            settings: [&defaults[..], &self.settings].concat(),
            draws_faults: false,
        }
    }

    /// The shell command that repeats a strike, or else the whole test.
    pub(super) fn command_line_of(&self, strike: Option<String>) -> String {
        let words = self
            .command_line
            .iter()
            .map(|word| quoted(&word.to_string_lossy()));
        let mut words: Vec<String> = words.collect();
        if let (Some(strike), None) = (strike, &self.strike) {
            let end = words.iter().position(|word| word == "--");
            words.insert(end.unwrap_or(words.len()), format!("--strike {strike}"));
        }
        words.join(" ")
    }
}

/// Whether a shell takes `word` as it is.
pub(super) fn is_plain(word: &str) -> bool {
    let is_harmless = |letter: char| letter.is_alphanumeric() || "-_./:=,@+".contains(letter);
    !word.is_empty() && word.chars().all(is_harmless)
}

fn quoted(word: &str) -> String {
    if is_plain(word) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}
