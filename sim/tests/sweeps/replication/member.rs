//! A member of the test cluster: a real broker with its disk, and the tests' controller instead of
//! a quorum. Each member has its own metadata log, which is created again at each start from the
//! controller's decisions.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_broker::{Broker, BrokerConfig, BrokerService, LogDirectories, LogDirectory, Role};
use milena_config::{ServerConfig, parse_properties};
use milena_log::{Committer, RecoveryPoints};
use milena_metalog::{Endpoint, MetaFormat, MetaLog, MetaLogConfig, ReplicaKey, Voter};
use milena_probe::sometimes;
use milena_rpc::{Limits, RequestMemory};
use milena_runtime::{Lane, Runtime};
use milena_types::{HighWatermark, NodeId, Offset, Uuid};
use milena_world::{Node, World, start};

use super::controller::{ControllerLink, TestController};
use super::faulty_leader::{Faulty, FaultyLeader};

pub const PORT: u16 = 9092;
pub const DATA: &str = "/data";
pub const CLUSTER: &str = "AAAAAAAAAAAAAAAAAAAABQ";

/// The configuration of member `id`.
pub fn config(id: i32, knobs: &str) -> ServerConfig {
    let text = format!(
        "process.roles=broker,controller\nnode.id={id}\nlog.dirs={DATA}\n\
         listeners=PLAINTEXT://member{id}:{PORT},CONTROLLER://member{id}:9093\n\
         advertised.listeners=PLAINTEXT://member{id}:{PORT}\n\
         broker.session.timeout.ms=2000\nbroker.heartbeat.interval.ms=300\nreplica.lag.time.max.ms=3000\n\
         replica.fetch.backoff.ms=100\nreplica.socket.timeout.ms=2000\n\
         milena.log.journal.bytes=65536\n{knobs}"
    );
    let settings = parse_properties(&text, "member").expect("properties");
    ServerConfig::new(settings).expect("a configuration").0
}

/// A machine of the cluster.
#[derive(Clone)]
pub struct Member {
    pub id: NodeId,
    pub node: Node,
    /// Its host name in the network.
    host: String,
    /// The directory id of its disk, which stays the same as long as the disk.
    directory: Uuid,
    /// Whether it sends random answers to its followers.
    pub is_faulty: Faulty,
    /// Whether it may end by itself, and whether it did.
    end: Arc<Mutex<(bool, bool)>>,
    world: World,
    controller: TestController,
    config: ServerConfig,
}

impl Member {
    pub fn new(world: &World, controller: &TestController, config: ServerConfig) -> Member {
        let host = format!("member{}", config.node_id);
        Member::on(world, controller, config, host, 7)
    }

    /// Another machine that has the same broker id by mistake, and an empty disk.
    pub fn duplicate(world: &World, controller: &TestController, config: ServerConfig) -> Member {
        let host = format!("duplicate{}", config.node_id);
        Member::on(world, controller, config, host, 9)
    }

    fn on(
        world: &World,
        controller: &TestController,
        config: ServerConfig,
        host: String,
        disk: u64,
    ) -> Member {
        let id = config.node_id;
        Member {
            id,
            node: world.node(&host),
            host,
            directory: Uuid::from_entropy(disk, id.get() as u64),
            is_faulty: Faulty::default(),
            end: Arc::default(),
            world: world.clone(),
            controller: controller.clone(),
            config,
        }
    }

    pub fn boot(&self) {
        let member = self.clone();
        self.node
            .boot(start(move |runtime| member.clone().live(runtime)));
    }

    /// Allows it to end, because its disk will fail.
    pub fn may_end(&self) {
        self.end.lock().expect("unpoisoned").0 = true;
    }

    /// Whether its broker ended since the last call.
    pub fn has_ended(&self) -> bool {
        std::mem::take(&mut self.end.lock().expect("unpoisoned").1)
    }

    async fn live(self, runtime: Runtime) {
        let listener = runtime
            .network
            .listen(&self.host, PORT)
            .await
            .expect("its own port");
        let metalog = self.metalog(&runtime).await;
        let first = metalog
            .high_watermark()
            .map(HighWatermark::offset)
            .expect("a sole voter commits its epoch");
        self.controller.begin(first);

        let mut known = 0;
        self.feed(&metalog, &mut known).await;
        let disk = runtime.storage.mount(DATA).await.expect("its disk");
        let points = RecoveryPoints::load(&runtime, &disk)
            .await
            .expect("its recovery points");
        let role = Role {
            metadata: true,
            partitions: true,
        };
        let journal = self.config.journal;
        let directory =
            LogDirectory::open(&runtime, self.directory, role, disk, points, journal).await;
        // The replay of the journal writes to the logs, so a fault there fails the start.
        let directory = match directory {
            Ok(directory) => directory,
            Err(error) => return self.ended(&error.to_string()).await,
        };
        let directories = LogDirectories::new(&runtime, vec![directory], Vec::new());

        let feeding = metalog.clone();
        let feeder = self.clone();
        let clock = runtime.clone();
        runtime.spawn(Lane::Control, "feed", async move {
            loop {
                clock
                    .sleep(Duration::from_millis(1 + clock.random_below(20)))
                    .await;
                feeder.feed(&feeding, &mut known).await;
            }
        });

        let config = BrokerConfig {
            server: self.config.clone(),
            cluster_id: CLUSTER.to_owned(),
            advertised: self.config.advertised_listeners.clone(),
            inter_broker: Default::default(),
            loggers: Arc::new(milena_metadata::NoLoggers),
            shutdown_patience: Duration::from_secs(5),
            checkpoint_interval: Duration::from_secs(1),
        };

        let way = ControllerLink {
            controller: self.controller.clone(),
            node: self.id,
            runtime: runtime.clone(),
        };
        let broker = Broker::start(&runtime, config, directories, Arc::new(way), &metalog).await;
        let broker = match broker {
            Ok(broker) => broker,
            Err(reason) => return self.ended(&reason).await,
        };
        self.world.note("serves", self.id);

        let limits = Limits {
            memory: RequestMemory::new(64 << 20),
            ..Limits::default()
        };
        let honest = BrokerService(broker.clone());
        let service = Arc::new(FaultyLeader {
            honest,
            runtime: runtime.clone(),
            is_faulty: self.is_faulty.clone(),
        });
        let _server = milena_rpc::serve(&runtime, "PLAINTEXT", listener, service, limits);
        let reason = broker.failed().await;
        self.ended(&reason).await;
    }

    /// The process is gone once the test is told; until then it must not be served.
    async fn ended(&self, reason: &str) {
        if !self.end.lock().expect("unpoisoned").0 {
            return self
                .world
                .fail("member", format!("member {} ended: {reason}", self.id));
        }

        sometimes!("a broker ended as its disk failed");
        self.end.lock().expect("unpoisoned").1 = true;
        std::future::pending().await
    }

    /// Creates its own empty metadata log.
    async fn metalog(&self, runtime: &Runtime) -> MetaLog {
        let path = format!("/metadata-{}", self.node.incarnation());
        let disk = runtime
            .storage
            .mount(&path)
            .await
            .expect("a disk for metadata");
        let key = ReplicaKey {
            id: self.id,
            directory: Uuid::from_entropy(8, self.id.get() as u64),
        };
        let endpoint = Endpoint {
            name: "CONTROLLER".to_owned(),
            host: "localhost".to_owned(),
            port: 9093,
        };
        let voter = Voter {
            key,
            endpoints: vec![endpoint],
            kraft_versions: (0, 1),
        };

        let format = MetaFormat {
            node_id: self.id,
            cluster_id: CLUSTER.to_owned(),
            directory_id: key.directory,
            voters: vec![voter],
            bootstrap_records: Vec::new(),
        };
        milena_metalog::format(runtime, &disk, format)
            .await
            .expect("a new disk");

        let points = RecoveryPoints::load(runtime, &disk)
            .await
            .expect("nothing in it");
        let committer = Committer::start(runtime, Lane::Control, disk.clone());
        let config = MetaLogConfig::new(self.id, key.directory);
        let metalog = MetaLog::start(runtime, &disk, &points, committer, config).await;
        let metalog = metalog.expect("a sole voter");
        metalog.until_leader().await.expect("a sole voter leads");
        while metalog.high_watermark().is_none() {
            runtime.sleep(Duration::from_millis(1)).await;
        }

        metalog
    }

    /// Appends new decisions at the same offsets as the controller has them.
    async fn feed(&self, metalog: &MetaLog, known: &mut usize) {
        let epoch = metalog.leadership().epoch;
        for (base, records) in self.controller.batches(*known) {
            let last = base.plus(records.len() as i64 - 1);
            let appended: Offset = metalog
                .append(epoch, records)
                .await
                .expect("a sole voter appends");
            assert_eq!(appended, last, "each log has it at the same offset");
            metalog
                .committed_to(appended)
                .await
                .expect("a sole voter commits");
            *known += 1;
        }
    }
}
