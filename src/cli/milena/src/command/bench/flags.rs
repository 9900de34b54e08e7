//! The flags of `milena bench`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use milena_bench::{BatchLimit, Options, ReadBack};
use milena_client::Acks;
use milena_terminal::Problem;
use milena_terminal::input::time::parse_duration;

use crate::command::settings;

#[derive(Args)]
pub struct Flags {
    /// How long to measure
    #[arg(long, short = 'd', default_value = "10s", value_parser = parse_duration)]
    duration: Duration,
    /// How long to write before that; may be 0
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_warm_up)]
    warm_up: Duration,
    /// Records a second; latency then counts from the planned time of a request [default: as many
    /// as the cluster takes]
    #[arg(long, value_name = "RECORDS", value_parser = value_parser!(u32).range(1..))]
    rate: Option<u32>,

    /// The size of a record's value, at least 24
    #[arg(long, value_name = "BYTES", default_value_t = 100)]
    record_size: usize,
    /// The size up to which a batch is filled
    #[arg(long, value_name = "BYTES", default_value_t = 16384)]
    batch_size: usize,
    /// The records in a batch, instead of --batch-size
    #[arg(
        long,
        value_name = "N",
        conflicts_with = "batch_size",
        value_parser = value_parser!(u32).range(1..)
    )]
    batch_records: Option<u32>,
    /// The batches in a request, each for another partition
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u16).range(1..))]
    request_batches: u16,
    /// The connections that write to each leader
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = value_parser!(u16).range(1..=4096))]
    connections: u16,
    /// The requests in flight on each connection
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = value_parser!(u16).range(1..=1024))]
    in_flight: u16,
    /// The replicas that must have a record: all, or 1 (the leader)
    #[arg(long, default_value = "all", allow_negative_numbers = true)]
    acks: AcksArgument,

    /// The name of the topic, which must not exist [default: milena-bench- and a random number]
    #[arg(long, value_name = "NAME")]
    topic: Option<String>,
    /// The number of partitions
    #[arg(
        long,
        short = 'p',
        value_name = "N",
        default_value_t = 6,
        value_parser = value_parser!(i32).range(1..=100_000)
    )]
    partitions: i32,
    /// The number of replicas per partition [default: the broker's default.replication.factor]
    #[arg(long, short = 'r', value_name = "N", value_parser = value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// A setting of the topic; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Do not delete the topic afterwards
    #[arg(long)]
    keep: bool,
    /// Write into the existing topic that --topic names, and leave the records there
    #[arg(
        long,
        requires = "topic",
        conflicts_with_all = ["partitions", "replication_factor", "settings"]
    )]
    existing: bool,

    /// When to read the records and check them
    #[arg(long, value_name = "WHEN", default_value = "live")]
    read_back: ReadBackArgument,
    /// With --read-back after: check only the newest records, about this many bytes
    #[arg(long, value_name = "BYTES")]
    check_last: Option<u64>,

    /// The threads of this command; 1 leaves most to a broker on the same machine [default: one per
    /// core]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=1024))]
    pub threads: Option<u16>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// Write a plot of rate and latency to this SVG file
    #[arg(long, value_name = "FILE")]
    pub plot: Option<PathBuf>,
}

/// `acks=0` is missing: it has no acknowledgement to measure, and promises nothing to check.
#[derive(Clone, Copy, ValueEnum)]
enum AcksArgument {
    #[value(name = "all", alias = "-1")]
    All,
    #[value(name = "1")]
    Leader,
}

#[derive(Clone, Copy, ValueEnum)]
enum ReadBackArgument {
    /// While they are written, which also gives the latency of delivery
    Live,
    /// After the run, so that writes are measured alone
    After,
}

impl Flags {
    pub fn options(&self) -> Result<Options, Problem> {
        let batch_limit = match self.batch_records {
            Some(records) => BatchLimit::Records(records as usize),
            None => BatchLimit::Bytes(self.batch_size),
        };
        let acks = match self.acks {
            AcksArgument::All => Acks::All,
            AcksArgument::Leader => Acks::Leader,
        };
        let read_back = match self.read_back {
            ReadBackArgument::Live => ReadBack::Live,
            ReadBackArgument::After => ReadBack::After,
        };

        Ok(Options {
            duration: self.duration,
            warm_up: self.warm_up,
            rate: self.rate,
            record_size: self.record_size,
            batch_limit,
            request_batches: self.request_batches,
            connections: self.connections,
            in_flight: self.in_flight,
            acks,
            topic: self.topic.clone(),
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            settings: settings::pairs(&self.settings)?,
            keep: self.keep,
            existing: self.existing,
            read_back,
            check_last: self.check_last,
        })
    }

    /// Finds a mistyped path before the run, and not after it.
    pub fn check_plot(&self) -> Result<(), Problem> {
        if let Some(plot) = &self.plot
            && let Some(folder) = plot.parent()
            && !folder.as_os_str().is_empty()
            && !folder.is_dir()
        {
            return Err(format!("--plot: {} is not a directory", folder.display()));
        }

        Ok(())
    }
}

fn parse_warm_up(text: &str) -> Result<Duration, String> {
    match text {
        "0" | "0s" | "0ms" => Ok(Duration::ZERO),
        _ => parse_duration(text),
    }
}
