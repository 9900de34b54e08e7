//! One machine of the drill: its configuration, its node, and the operator's commands on it.

use std::sync::Arc;

use futures_util::future::{Either, select};
use milena_config::{ServerConfig, parse_properties};
use milena_node::{Format, Formatting, InitialController, StoppedNode};
use milena_recovery::{Plan, Survey, apply};
use milena_runtime::Runtime;
use milena_types::{NodeId, Uuid};
use milena_world::{DiskOp, Node, start};

use crate::context::Context;

/// The disk of the partitions.
pub const DATA: &str = "/data";
/// The disk of the metadata log.
pub const METADATA: &str = "/metadata";

const CLUSTER_ID: &str = "recoveredAAAAAAAAAAAAA";

#[derive(Clone)]
pub struct Machine {
    pub id: u8,
    pub node: Node,
    pub is_broker: bool,
    /// The port of its controller, if it has one.
    pub port: Option<u16>,
    /// The line of its configuration that names the controllers.
    pub quorum: String,
}

impl Machine {
    pub fn controller_address(&self) -> Option<String> {
        Some(format!("{}:{}", self.node.name(), self.port?))
    }

    pub fn as_initial_controller(&self) -> Option<InitialController> {
        Some(InitialController {
            id: NodeId(self.id.into()),
            endpoint: self.config().advertised_controllers.pop()?.endpoint,
            directory: Uuid([self.id; 16]),
        })
    }

    fn config(&self) -> ServerConfig {
        let mut roles = Vec::new();
        let mut listeners = Vec::new();
        if self.is_broker {
            roles.push("broker");
            listeners.push(format!("PLAINTEXT://{}:9092", self.node.name()));
        }
        if let Some(address) = self.controller_address() {
            roles.push("controller");
            listeners.push(format!("CONTROLLER://{address}"));
        }

        let text = format!(
            "node.id={}
             process.roles={}
             listeners={}
             {}
             log.dirs={DATA}
             metadata.log.dir={METADATA}
             metadata.log.max.record.bytes.between.snapshots=4096
             broker.heartbeat.interval.ms=500
             broker.session.timeout.ms=2000
             replica.lag.time.max.ms=3000
             default.replication.factor=3
             min.insync.replicas=2
             offsets.topic.num.partitions=1
             offsets.topic.replication.factor=3
             log.cleaner.dedupe.buffer.size=2097152
             milena.log.journal.bytes=262144",
            self.id,
            roles.join(","),
            listeners.join(","),
            self.quorum
        );
        ServerConfig::new(parse_properties(&text, "drill").unwrap())
            .unwrap()
            .0
    }

    pub async fn format(&self, first: Format) {
        let config = self.config();
        let formatting = Formatting::of_the_rest(CLUSTER_ID, first);
        self.node.boot_idle();
        let command = |runtime| async move {
            milena_node::format(&runtime, &config, formatting)
                .await
                .unwrap()
        };
        self.node.run(command).await;
        self.node.kill();
    }

    /// Starts its node, whose process may end only because its quorum was replaced.
    pub fn serve(&self) {
        let config = self.config();
        self.node.boot(start(move |runtime| {
            let config = config.clone();
            async move {
                let reason = match milena_node::Node::start(&runtime, config).await {
                    Ok(node) => node.failed().await,
                    Err(error) => error.to_string(),
                };
                assert!(
                    reason.contains("has replaced"),
                    "a node has failed: {reason}"
                );
            }
        }));
    }

    pub async fn survey(&self, context: &Context) -> Survey {
        let command = |runtime: Runtime, config| async move {
            let node = StoppedNode::open(&runtime, config).await.unwrap();
            Survey::take(&node).await.unwrap().encode()
        };
        Survey::decode(&self.interrupted(context, DATA, command).await).unwrap()
    }

    pub async fn apply(&self, context: &Context, plan: &Arc<Plan>) {
        let command = |runtime: Runtime, config| {
            let plan = plan.clone();
            async move {
                let node = StoppedNode::open(&runtime, config).await.unwrap();
                apply(&node, &plan).await.unwrap();
            }
        };
        self.interrupted(context, METADATA, command).await;
    }

    /// Repeats `command` until no crash at an operation of `disk` interrupts it.
    async fn interrupted<T, Work>(
        &self,
        context: &Context,
        disk: &str,
        command: impl Fn(Runtime, ServerConfig) -> Work,
    ) -> T
    where
        T: Send + 'static,
        Work: Future<Output = T> + Send + 'static,
    {
        let disk = self.node.disk(disk);
        let mut operations = 6;
        loop {
            self.node.boot_idle();
            let kind = [DiskOp::Name, DiskOp::Sync, DiskOp::SyncDir][context.draw(3) as usize];
            let crash = Box::pin(disk.operated(kind, 1 + context.draw(operations)));
            let work = Box::pin(self.node.run(|runtime| command(runtime, self.config())));
            let first = select(work, crash).await;

            self.crash(context);
            if let Either::Left((Some(result), _)) = first {
                return result;
            }
            context.did("recovery: repeated a command");
            operations += 3;
        }
    }

    pub fn crash(&self, context: &Context) {
        match context.draw(2) {
            0 => self.node.kill(),
            _ => self.node.power_loss(),
        }
    }

    /// The files of a disk, with their contents.
    pub fn files(&self, disk: &str) -> Vec<(String, Vec<u8>)> {
        let disk = self.node.disk(disk);
        let with_contents = |path: String| disk.contents(&path).map(|bytes| (path, bytes));
        disk.files().into_iter().filter_map(with_contents).collect()
    }

    /// Whether it has a snapshot of the metadata, with which a recovered log begins.
    pub fn has_snapshot(&self) -> bool {
        let names = self
            .node
            .disk(METADATA)
            .durable_names("__cluster_metadata-0");
        names.iter().any(|name| name.ends_with(".checkpoint"))
    }

    pub fn restore_metadata(&self, files: &[(String, Vec<u8>)]) {
        let disk = self.node.disk(METADATA);
        disk.replace();
        for (path, bytes) in files {
            disk.write_durable(path, bytes);
        }
    }
}
