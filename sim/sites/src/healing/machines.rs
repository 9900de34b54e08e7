//! The machines of the drill, and the operator who restarts them.

use std::sync::Arc;
use std::time::Duration;

use milena_config::{ServerConfig, parse_properties};
use milena_node::{Format, Formatting};
use milena_runtime::sync::Notify;
use milena_runtime::{BoxFuture, Lane, Runtime, select};
use milena_types::NodeId;
use milena_upkeep::balance::{Progress, Proposal, Watcher};
use milena_upkeep::roll::{self, Restarter};
use milena_upkeep::{Operator, Problem};
use milena_world::{Node, World, start};

use super::audit::Audit;

/// The disk of the partitions.
pub const DATA: &str = "/data";
/// The nodes from 1 to this one are the voters.
pub const VOTERS: i32 = 3;
/// The node that joins later.
pub const NEW: NodeId = NodeId(6);
/// Longer than the faults of a round keep a broker away.
pub const ABSENCE: Duration = Duration::from_secs(20);
/// The throttle of moves, under which a partition takes some seconds.
pub const BYTES_PER_SECOND: u64 = 60_000;

const CLUSTER_ID: &str = "healingAAAAAAAAAAAAAAA";

pub struct Machines {
    world: World,
    /// Each machine, with the signal for its controlled shutdown.
    all: Vec<(Node, Arc<Notify>)>,
    /// `milena.healing.mode`.
    mode: &'static str,
    pub audit: Audit,
}

impl Machines {
    pub fn new(world: &World, mode: &'static str) -> Machines {
        let all = (1..=NEW.get()).map(|id| (world.node(&format!("east{id}")), Arc::default()));
        Machines {
            world: world.clone(),
            all: all.collect(),
            mode,
            audit: Audit::default(),
        }
    }

    pub fn node(&self, id: NodeId) -> Node {
        let (node, _) = &self.all[id.get() as usize - 1];
        node.clone()
    }

    pub fn boot(&self, id: NodeId, rack: i32) {
        let (node, stop) = self.all[id.get() as usize - 1].clone();
        let config = self.config(id, rack);
        let audit = self.audit.clone();
        node.boot(start(move |runtime| {
            serve(runtime, config.clone(), audit.clone(), stop.clone())
        }));
    }

    fn config(&self, id: NodeId, rack: i32) -> ServerConfig {
        let mut roles = "broker".to_owned();
        let mut listeners = format!("PLAINTEXT://east{id}:9092");
        if id.get() <= VOTERS {
            roles += ",controller";
            listeners += &format!(",CONTROLLER://east{id}:9093");
        }

        let text = format!(
            "node.id={id}
             process.roles={roles}
             listeners={listeners}
             controller.quorum.voters=1@east1:9093,2@east2:9093,3@east3:9093
             broker.rack=rack{rack}
             log.dirs={DATA}
             metadata.log.dir=/metadata
             broker.heartbeat.interval.ms=500
             broker.session.timeout.ms=2000
             replica.lag.time.max.ms=3000
             default.replication.factor=3
             min.insync.replicas=2
             log.segment.delete.delay.ms=5000
             log.cleaner.dedupe.buffer.size=2097152
             milena.log.journal.bytes=65536
             milena.healing.mode={}
             milena.healing.absence.ms={}
             milena.healing.bytes.per.second={BYTES_PER_SECOND}",
            self.mode,
            ABSENCE.as_millis()
        );
        let (config, _) = ServerConfig::new(parse_properties(&text, "drill").unwrap()).unwrap();
        config
    }
}

async fn serve(runtime: Runtime, config: ServerConfig, audit: Audit, stop: Arc<Notify>) {
    let formatting = Formatting::of_the_rest(CLUSTER_ID, Format::Configured);
    milena_node::format(&runtime, &config, formatting)
        .await
        .unwrap();
    let node = milena_node::Node::start(&runtime, config).await.unwrap();
    runtime.spawn(Lane::Control, "audit", audit.follow(node.metalog().clone()));

    select! {
        reason = node.failed() => panic!("a node has failed: {reason}"),
        () = stop.notified() => {}
    }

    // Under faults, a stop need not be clean.
    let _ = node.stop().await;
}

impl Restarter for Machines {
    fn restart<'a>(&'a self, node: &'a roll::Node) -> BoxFuture<'a, Result<(), Problem>> {
        Box::pin(async move {
            let (machine, stop) = &self.all[node.id.get() as usize - 1];
            while machine.is_up() {
                stop.notify_waiters();
                self.world.sleep(Duration::from_millis(200)).await;
            }
            machine.restart();
            Ok(())
        })
    }

    fn tell(&self, _event: &str, _node: Option<&roll::Node>, text: &str) {
        self.say(text);
    }
}

impl Operator for Machines {
    fn say(&self, text: &str) {
        self.world.note("op", text);
    }

    fn warn(&self, text: &str) {
        self.say(text);
    }
}

impl Watcher for Machines {
    fn review(&self, proposal: &mut Proposal) {
        self.say(&format!("a balance plans {:?}", proposal.plan.moves));
    }

    fn progress(&self, progress: Progress) {
        self.say(&format!(
            "{} of {} have arrived",
            progress.moved, progress.moves
        ));
    }
}
