//! `bench`: rate and latency of a simulated cluster.

use std::time::Duration;

use clap::{Args, value_parser};
use milena_bench::{BatchLimit, Options, ReadBack};
use milena_client::Acks;
use milena_config::Setting;
use milena_sim_checks::lifetime;
use milena_sim_cluster::span::span;
use milena_world::DiskPrices;
use serde_json::json;

use super::Problem;
use super::serve::setting;
use crate::bench::{Experiment, Machines};
use crate::plan::disks::DiskKind;
use crate::plan_file::NODES_MAX;

const MEGABYTE: u64 = 1_000_000;
const TIME_MAX: Duration = Duration::from_secs(3_600);
/// How many of the tasks that have slowed down most `--lifetime` prints.
const SLOWEST_SHOWN: usize = 15;

const EXAMPLES: &str = "\
Examples:
  cargo sim bench --disk spinning                    as much as one broker takes
  cargo sim bench --nodes 3 --rate 20000             the latency of three replicas at 20 MB/s
  cargo sim bench -p 200 --rate 50000 --pause 100ms  does it recover from a pause of its disk?";

/// Measure rate and latency on simulated hardware, in virtual time
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Bench {
    /// How long to measure.
    #[arg(long, short = 'd', value_name = "TIME", default_value = "2s", value_parser = time)]
    duration: Duration,
    /// How long to write before that.
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = time)]
    warm_up: Duration,
    /// Pause one disk for so long, and fail if the run then stays slow.
    #[arg(long, value_name = "TIME", requires = "rate", value_parser = time)]
    pause: Option<Duration>,
    /// The seed of the schedule and of jitter.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Fail if all disks together hold more. Disks are in memory.
    #[arg(long, value_name = "MB", default_value_t = 2_000)]
    data_mb: u32,
    /// Instead, measure the real CPU time of requests before and after the history of a lifetime.
    #[arg(long, conflicts_with_all = ["duration", "warm_up", "pause", "LoadFlags"])]
    lifetime: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten, next_help_heading = "Cluster")]
    cluster: ClusterFlags,
    #[command(flatten, next_help_heading = "Load")]
    load: LoadFlags,
}

#[derive(Args)]
struct ClusterFlags {
    /// The number of brokers.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u16).range(1..=100))]
    nodes: u16,
    /// The number of disks of each broker.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u16).range(1..=32))]
    disks: u16,
    /// The kind of disk: nvme, cloud or spinning. The next four options change its prices.
    #[arg(long, value_name = "KIND", default_value = "cloud", value_parser = disk_kind)]
    disk: DiskKind,
    /// The time to sync one file, such as 1500us.
    #[arg(long, value_name = "TIME", value_parser = time)]
    sync: Option<Duration>,
    /// The writes and syncs that a disk works on at once.
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=1024))]
    queue_depth: Option<u16>,
    /// The operations a second of a disk.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    iops: Option<u32>,
    /// The megabytes a second of a disk.
    #[arg(long, value_name = "MB", value_parser = value_parser!(u32).range(1..))]
    disk_rate: Option<u32>,
    /// The files of a group that a broker syncs at once [default: as the real one].
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=1024))]
    syncs_at_once: Option<u16>,
    /// The round trip between two machines.
    #[arg(long, value_name = "TIME", default_value = "500us", value_parser = time)]
    round_trip: Duration,
    /// The megabytes a second from one machine to another.
    #[arg(long, value_name = "MB", default_value_t = 1_250, value_parser = value_parser!(u32).range(1..))]
    link_rate: u32,
    /// A setting of all brokers. May be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    settings: Vec<Setting>,
}

#[derive(Args)]
struct LoadFlags {
    /// Records a second [default: as many as the cluster takes].
    #[arg(long, value_name = "RECORDS", value_parser = value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// The number of partitions.
    #[arg(long, short = 'p', value_name = "N", default_value_t = 6)]
    #[arg(value_parser = value_parser!(i32).range(1..=100_000))]
    partitions: i32,
    /// The replicas of each partition [default: 3, or all brokers if there are fewer].
    #[arg(long, short = 'r', value_name = "N", value_parser = value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// The size of a record's value, at least 24.
    #[arg(long, value_name = "BYTES", default_value_t = 1_000)]
    record_size: usize,
    /// The records in a batch.
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = value_parser!(u16).range(1..))]
    batch_records: u16,
    /// The batches in a request, each for another partition.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u16).range(1..))]
    request_batches: u16,
    /// The connections that write to each leader.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u16).range(1..=4096))]
    connections: u16,
    /// The requests in flight on each connection.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = value_parser!(u16).range(1..=1024))]
    in_flight: u16,
    /// Read while writing, and measure delivery too.
    #[arg(long)]
    read_live: bool,
    /// Also measure a writer of single records to another topic.
    #[arg(long)]
    small_writer: bool,
}

pub(super) fn bench(bench: &Bench) -> Result<bool, Problem> {
    if bench.lifetime {
        return bench_lifetime(bench);
    }
    if bench.duration.is_zero() {
        return Err("--duration must not be zero".into());
    }

    let experiment = Experiment {
        seed: bench.seed,
        machines: bench.cluster.machines(),
        load: bench.options(),
        has_small_writer: bench.load.small_writer,
        pause: bench.pause,
        data_bytes_max: u64::from(bench.data_mb) * MEGABYTE,
    };
    let outcome = experiment.run()?;

    if bench.json {
        say!("{}", outcome.to_json());
    } else {
        say!("Simulated, in virtual time and without CPU limits.\n\n{outcome}");
    }
    outcome.verdict()?;
    Ok(true)
}

fn bench_lifetime(bench: &Bench) -> Result<bool, Problem> {
    let nodes = bench.cluster.nodes;
    if nodes > NODES_MAX {
        return Err(format!("a lifetime has at most {NODES_MAX} nodes").into());
    }
    let measured = lifetime::measure_cpu(lifetime::draw(bench.seed, nodes))?;

    if bench.json {
        let rows = measured.iter().map(|growth| {
            json!({
                "step": growth.step,
                "task": growth.task,
                "cpu_us": growth.times.map(|time| time.as_micros() as u64),
                "response_bytes": growth.response_bytes,
            })
        });
        say!("{}", json!({ "steps": Vec::from_iter(rows) }));
        return Ok(true);
    }

    say!("Real CPU time on this machine, in a new cluster and after its history.\n");
    for growth in measured.iter().take(SLOWEST_SHOWN) {
        let [before, after] = growth.times.map(|time| time.as_micros());
        let [bytes_before, bytes_after] = growth.response_bytes;
        say!(
            "{before:>7} -> {after:>7} µs  `{}` for {}, with a response of {bytes_before} -> \
             {bytes_after} bytes",
            growth.task,
            growth.step
        );
    }
    Ok(true)
}

impl Bench {
    fn options(&self) -> Options {
        let load = &self.load;
        let usual_replicas = self.cluster.nodes.min(3).cast_signed();
        let read_back = if load.read_live {
            ReadBack::Live
        } else {
            ReadBack::After
        };

        Options {
            duration: self.duration,
            warm_up: self.warm_up,
            rate: load.rate,
            record_size: load.record_size,
            batch_limit: BatchLimit::Records(load.batch_records.into()),
            request_batches: load.request_batches,
            connections: load.connections,
            in_flight: load.in_flight,
            acks: Acks::All,
            topic: Some("load".to_owned()),
            partitions: load.partitions,
            replication_factor: Some(load.replication_factor.unwrap_or(usual_replicas)),
            settings: Vec::new(),
            keep: true,
            existing: false,
            read_back,
            check_last: None,
        }
    }
}

impl ClusterFlags {
    fn machines(&self) -> Machines {
        Machines {
            brokers: self.nodes,
            disks: self.disks,
            prices: self.prices(),
            round_trip: self.round_trip,
            link_bytes_per_second: u64::from(self.link_rate) * MEGABYTE,
            settings: self.settings.clone(),
        }
    }

    fn prices(&self) -> DiskPrices {
        let mut prices = self.disk.prices();
        if let Some(sync) = self.sync {
            prices.sync = sync;
        }
        if let Some(depth) = self.queue_depth {
            prices.queue_depth = depth;
        }
        if let Some(files) = self.syncs_at_once {
            prices.syncs_at_once = files;
        }
        if let Some(iops) = self.iops {
            prices.operations_per_second = iops.into();
        }
        if let Some(rate) = self.disk_rate {
            prices.bytes_per_second = u64::from(rate) * MEGABYTE;
        }
        prices
    }
}

fn disk_kind(text: &str) -> Result<DiskKind, &'static str> {
    text.parse().map_err(|_| "expected nvme, cloud or spinning")
}

fn time(text: &str) -> Result<Duration, &'static str> {
    let time = match text.strip_suffix("us") {
        Some(micros) => micros.parse().ok().map(Duration::from_micros),
        None => span(text),
    };
    time.filter(|time| *time <= TIME_MAX)
        .ok_or("expected a time of at most 1h, such as 1500us, 100ms or 2s")
}
