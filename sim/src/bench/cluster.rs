//! The machines of a benchmark. Unlike the nodes of a plan, its brokers have the product's default
//! settings, and nothing watches or restarts them.

use std::time::Duration;

use milena_config::{ServerConfig, Setting, parse_properties};
use milena_node::{Format, Formatting};
use milena_runtime::Runtime;
use milena_runtime::sync::mpsc;
use milena_world::{DiskControl, DiskPrices, DiskProfile, World, start};

use crate::plan::{CONTROLLER_PORT, PORT, Plan};

const CLUSTER_ID: &str = "milena-simulated-bench";
/// The first brokers are also the controllers.
const CONTROLLERS_MAX: u16 = 3;
/// Syncs and packets take up to one such part longer than they should. Otherwise the brokers would
/// fall into a lockstep that no real cluster keeps.
const JITTER_DIVISOR: u64 = 10;

/// The brokers and their hardware.
pub(crate) struct Machines {
    pub brokers: u16,
    /// The disks of each broker.
    pub disks: u16,
    pub prices: DiskPrices,
    pub round_trip: Duration,
    /// For each pair of machines, in each direction.
    pub link_bytes_per_second: u64,
    pub settings: Vec<Setting>,
}

impl Machines {
    /// Starts the brokers, links them to all machines of `world`, and waits until they serve.
    /// Returns their disks.
    pub(super) async fn boot(&self, world: &World) -> Result<Vec<DiskControl>, String> {
        let (serving, mut reports) = mpsc::unbounded_channel();
        let mut disks = Vec::new();
        for index in 0..self.brokers {
            let node = world.node(&Plan::node_name(index));
            disks.extend((0..self.disks).map(|disk| node.disk(&Plan::disk_path(disk))));

            let config = self.config(index)?;
            let world = world.clone();
            let serving = serving.clone();
            node.boot(start(move |runtime| {
                let world = world.clone();
                let broker = serve(runtime, config.clone(), serving.clone());
                async move {
                    let reason = broker.await;
                    world.fail("bench", format!("broker {} ended: {reason}", index + 1));
                }
            }));
        }

        self.link_all(world);
        for _ in 0..self.brokers {
            reports.recv().await;
        }
        Ok(disks)
    }

    /// From now on `disk` takes its time for the device, and none for the page cache.
    pub(super) fn price(&self, disk: &DiskControl) {
        disk.set_prices(self.prices);
        disk.set_profile(DiskProfile {
            read_ns: (0, 0),
            write_ns: (0, 0),
            sync_ns: (0, self.prices.sync.as_nanos() as u64 / JITTER_DIVISOR),
            ..DiskProfile::default()
        });
    }

    fn link_all(&self, world: &World) {
        let one_way_ns = self.round_trip.as_nanos() as u64 / 2;
        let nodes = world.nodes();
        for from in &nodes {
            for to in nodes.iter().filter(|to| to.index() != from.index()) {
                world.link(from, to, |link| {
                    link.latency_ns = (one_way_ns, one_way_ns + one_way_ns / JITTER_DIVISOR);
                    link.bandwidth = Some(self.link_bytes_per_second);
                });
            }
        }
    }

    fn config(&self, index: u16) -> Result<ServerConfig, String> {
        let host = Plan::node_name(index);
        let mut roles = "broker".to_owned();
        let mut listeners = format!("PLAINTEXT://{host}:{PORT}");
        if index < CONTROLLERS_MAX {
            roles += ",controller";
            listeners += &format!(",CONTROLLER://{host}:{CONTROLLER_PORT}");
        }

        let voter = |index| format!("{}@{}:{CONTROLLER_PORT}", index + 1, Plan::node_name(index));
        let voters: Vec<String> = (0..self.brokers.min(CONTROLLERS_MAX)).map(voter).collect();
        let dirs: Vec<String> = (0..self.disks).map(Plan::disk_path).collect();
        let properties = format!(
            "process.roles={roles}\n\
             node.id={}\n\
             log.dirs={}\n\
             listeners={listeners}\n\
             advertised.listeners=PLAINTEXT://{host}:{PORT}\n\
             controller.quorum.voters={}\n",
            index + 1,
            dirs.join(","),
            voters.join(","),
        );

        let mut settings = parse_properties(&properties, "bench").expect("these are properties");
        settings.extend(self.settings.iter().cloned());
        let (config, warnings) = ServerConfig::new(settings).map_err(|error| error.to_string())?;

        // A mistyped key would make two runs look as if the setting changed nothing.
        match warnings.first() {
            Some(warning) => Err(warning.clone()),
            None => Ok(config),
        }
    }
}

/// Runs a broker, and returns why it has ended.
async fn serve(
    runtime: Runtime,
    config: ServerConfig,
    serving: mpsc::UnboundedSender<()>,
) -> String {
    let formatting = Formatting::of_the_rest(CLUSTER_ID, Format::Configured);
    if let Err(error) = milena_node::format(&runtime, &config, formatting).await {
        return error.to_string();
    }

    match milena_node::Node::start(&runtime, config).await {
        Ok(node) => {
            serving
                .send(())
                .expect("the benchmark waits for every broker");
            node.failed().await
        }
        Err(error) => error.to_string(),
    }
}
