//! Runs the load of `milena bench` on simulated brokers with priced disks. All times are virtual, and
//! computing takes none.

mod cluster;
mod outcome;

use std::time::Duration;

use milena_bench::{BatchLimit, Benchmark, Controls, Options, Problem, Report, Topic};
use milena_client::{Client, ClientConfig};
use milena_runtime::sync::{Notify, oneshot};
use milena_runtime::{Lane, Runtime};
use milena_sim_cluster::run::detail;
use milena_world::{DiskControl, DiskUsage, Failure, Ratio, World, run_with};

pub(crate) use cluster::Machines;
use outcome::DiskRates;
pub(crate) use outcome::Outcome;

use crate::plan::{NODE, PORT};

/// The virtual time for starting the cluster and for reading back.
const SPARE_TIME: Duration = Duration::from_secs(600);
/// The size to which Linux lets a socket's send buffer grow.
const WINDOW_BYTES: u32 = 4 << 20;
/// The records a second of the small writer.
const SMALL_RATE: u32 = 200;
/// How long followers get to create their logs and to start fetching.
const SETTLING_TIME: Duration = Duration::from_secs(1);
const DATA_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Everything that decides a run.
pub(crate) struct Experiment {
    pub seed: u64,
    pub machines: Machines,
    pub load: Options,
    /// Whether single records go to another topic beside the load.
    pub has_small_writer: bool,
    /// For how long the first disk does nothing, after a third of the measured time.
    pub pause: Option<Duration>,
    /// The run fails if all disks together hold more, because they are in memory.
    pub data_bytes_max: u64,
}

impl Experiment {
    pub(crate) fn run(self) -> Result<Outcome, Problem> {
        if self
            .pause
            .is_some_and(|pause| pause > self.load.duration / 4)
        {
            return Err("--pause can be a quarter of --duration at most".to_owned());
        }

        let limit = self.load.warm_up + self.load.duration + SPARE_TIME;
        let options = milena_world::Options {
            buggify: false,
            interleave: Ratio::ZERO,
            window_bytes: WINDOW_BYTES,
            ..milena_world::Options::new(self.seed, limit)
        };
        let result = run_with(options, |world| async move {
            let clients = world.node("clients");
            clients.boot_idle();
            let outcome = clients.run(|runtime| self.conduct(world, runtime)).await;
            outcome.expect("nothing kills the clients")
        });

        match &result.failure {
            Some(failure @ Failure::Oracle { .. }) => Err(detail(failure)),
            Some(failure) => Err(failure.to_string()),
            None => result.expect(),
        }
    }

    async fn conduct(self, world: World, runtime: Runtime) -> Result<Outcome, Problem> {
        let warm_up = self.load.warm_up;
        let duration = self.load.duration;

        let disks = self.machines.boot(&world).await?;
        let watch = limit_data(world.clone(), disks.clone(), self.data_bytes_max);
        runtime.spawn(Lane::Data, "bench-data", watch);

        let mut small_writer = None;
        if self.has_small_writer {
            small_writer = Some(Writer::prepare(&runtime, small_load(&self.load)).await?);
        }
        let writer = Writer::prepare(&runtime, self.load).await?;
        world.sleep(SETTLING_TIME).await;

        // Only now, so that the creation of many logs on a slow disk does not reach into the run.
        for disk in &disks {
            self.machines.price(disk);
        }
        let load = writer.start();
        let small_load = small_writer.map(Writer::start);

        world.sleep(warm_up).await;
        let before: Vec<DiskUsage> = disks.iter().map(DiskControl::usage).collect();
        world.sleep(duration / 3).await;
        if let Some(pause) = self.pause {
            disks[0].pause(pause);
        }
        world.sleep(duration - duration / 3).await;
        let after: Vec<DiskUsage> = disks.iter().map(DiskControl::usage).collect();

        let mut outcome = Outcome {
            load: load.await?,
            small_writer: None,
            disk: DiskRates::between(&before, &after, duration),
            had_pause: self.pause.is_some(),
        };
        if let Some(small_load) = small_load {
            outcome.small_writer = Some(small_load.await?);
        }
        Ok(outcome)
    }
}

/// A load whose topic is ready.
struct Writer {
    client: Client,
    benchmark: Benchmark,
    topic: Topic,
}

impl Writer {
    async fn prepare(runtime: &Runtime, load: Options) -> Result<Writer, Problem> {
        let address = format!("{NODE}:{PORT}")
            .parse()
            .expect("this is an address");
        let client = Client::new(runtime, vec![address], ClientConfig::default());

        let benchmark = Benchmark::new(runtime, load)?;
        let topic = benchmark.choose_topic(&client).await?;
        topic.create(&client).await?;
        topic.until_served(&client).await?;

        Ok(Writer {
            client,
            benchmark,
            topic,
        })
    }

    /// Starts the warm-up at once.
    fn start(self) -> impl Future<Output = Result<Report, Problem>> {
        let Writer {
            client,
            benchmark,
            topic,
        } = self;
        let (sender, report) = oneshot::channel();

        let runtime = client.runtime().clone();
        runtime.spawn(Lane::Data, "bench", async move {
            let config = ClientConfig::default();
            let interrupts = Notify::new();
            let controls = Controls {
                progress: |_| {},
                interrupts: &interrupts,
                precise_sleep: None,
            };
            let measured = benchmark.measure(&client, &config, &topic, controls).await;

            // Nobody waits if the other load has failed.
            let _ = sender.send(measured);
        });

        async move { report.await.expect("nothing aborts the task") }
    }
}

fn small_load(load: &Options) -> Options {
    Options {
        rate: Some(SMALL_RATE),
        record_size: 100,
        batch_limit: BatchLimit::Records(1),
        request_batches: 1,
        connections: 1,
        in_flight: 5,
        topic: Some("small".to_owned()),
        partitions: 1,
        settings: Vec::new(),
        ..*load
    }
}

/// Fails the run before its disks use up the memory.
async fn limit_data(world: World, disks: Vec<DiskControl>, bytes_max: u64) {
    while disks.iter().map(DiskControl::used).sum::<u64>() <= bytes_max {
        world.sleep(DATA_CHECK_INTERVAL).await;
    }

    let message = format!(
        "the disks, which are in memory, hold more than {} MB; lower --rate or --duration, or raise \
         --data-mb",
        bytes_max / 1_000_000
    );
    world.fail("bench", message);
}
