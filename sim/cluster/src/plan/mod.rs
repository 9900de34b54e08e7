//! A run as a value: cluster, properties, workload, and faults with their times. A seed draws a
//! plan (`draw/`), and plans are saved as text (`plan_file/`). Only the plan and the random numbers
//! of its seed decide what a run does.

pub mod act;
mod args;
pub mod companions;
mod damage;
pub mod disks;
pub mod drills;
mod error;
pub mod fault;
pub mod groups;
pub mod journal;
pub mod key;
pub mod lifetime;
pub mod limits;
mod machines;
pub mod queues;
pub mod security;
mod set_up;
pub mod steps;
pub mod tiering;
pub mod topics;
pub mod transactions;
pub mod typed;

use std::time::Duration;

pub use act::Act;
use act::reborn;
pub use args::{Args, read_line};
pub use damage::{Damage, DamagedNodes, Exceeded, Redundancy};
pub use error::{PlanError, nearest};
pub use fault::{DataLoss, Fault};
pub use journal::small_journal;
pub use machines::{Machine, Service};
pub use set_up::SetUp;
pub use topics::PlanPartition;
use topics::{ALTERED, COMPACTED, GROUPS, GROUPS_TOPIC, cleaned_partitions};
use typed::words;

/// The name of the first node, which is the only one in most plans.
pub const NODE: &str = "n1";
/// The path of its first disk.
pub const DATA: &str = "data";
/// The port of the client listener.
pub const PORT: u16 = 9092;
/// The port of the controller listener.
pub const CONTROLLER_PORT: u16 = 9093;
/// The port to which an operator moves that listener.
pub const MOVED_CONTROLLER_PORT: u16 = 9193;
/// The port of the broker listener, if a plan has one.
pub(crate) const BROKER_PORT: u16 = 9094;
/// The port at which a served cluster gets the connections of real clients.
pub const OUTSIDE_PORT: u16 = 9095;
/// The port of the `metrics://` listener, if a plan has one.
pub const METRICS_PORT: u16 = 9404;
/// The largest replication factor (`default.replication.factor`).
const REPLICAS_MAX: u16 = 3;
/// How often new records are required in a run: before and after the last restart, and while a node
/// stays down.
pub const PROBES: u16 = 3;

/// Everything that decides a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Plan {
    /// The seed of all random streams.
    pub seed: u64,
    /// How long faults happen, in milliseconds of virtual time. Then everything is repaired and
    /// checked.
    pub safety_ms: u64,
    /// Whether `buggify!` sites may fire.
    pub buggify: bool,
    /// How many of 100 entries into shared state are preceded by a yield.
    pub yield_percent: u32,
    /// The longest time for which a task is preempted instead of such a yield, in microseconds; 0
    /// for never.
    pub preempt_us: u64,
    /// The window of a connection: the unread bytes in each direction after which a writer waits.
    pub window_bytes: u32,
    /// The number of brokers.
    pub nodes: u16,
    /// The number of nodes that are only controllers. With 0, every broker is a controller too.
    pub controllers: u16,
    /// Whether the first voters are formatted into the metadata log (KIP-853). Otherwise they are
    /// in `controller.quorum.voters`.
    pub dynamic_quorum: bool,
    /// The number of log directories of each broker, each on its own disk. The first has the
    /// metadata log.
    pub disks: u16,
    /// Whether a single replica may acknowledge with acks=all: `min.insync.replicas` is 1, which is
    /// Kafka's default. Otherwise it is a majority.
    pub lone_acks: bool,
    /// Whether brokers use a separate listener among themselves.
    pub broker_listener: bool,
    /// Whether clients must log in, and what they may do without ACLs.
    pub security: Security,
    /// The number of client machines.
    pub clients: u16,
    /// Broker properties. Each start of a node takes the next set, and each node begins with
    /// another one.
    pub knobs: Vec<Args>,
    /// The programs that run beside the cluster, on machines of their own.
    pub services: Vec<Service>,
    /// The topics, `t0`, `t1` and so on.
    pub topics: Vec<Topic>,
    /// The producers. Their records have no keys; the act `compact` writes to a compacted topic.
    pub producers: Vec<Producer>,
    /// The consumers.
    pub readers: Vec<Reader>,
    /// Further operations of clients with their times.
    pub acts: Vec<Act>,
    /// The faults with their times.
    pub faults: Vec<Fault>,
    /// How all nodes are restarted after the repair, before everything is read.
    pub last: Last,
}

/// A topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Topic {
    /// The number of partitions; `num.partitions` for a topic that is created automatically.
    pub partitions: u16,
    /// How it is created.
    pub made: Made,
    /// Its configuration.
    pub config: Args,
}

/// A producer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Producer {
    /// The client machine.
    pub client: u16,
    /// The topic.
    pub topic: u16,
    /// `acks` and `enable.idempotence`.
    pub mode: Mode,
    /// `max.in.flight.requests.per.connection`.
    pub in_flight: u16,
    /// `compression.type`.
    pub codec: Codec,
    /// The number of records to send.
    pub records: u64,
    /// The largest value in bytes.
    pub value_bytes: u64,
    /// `batch.size`.
    pub batch_bytes: u64,
    /// `linger.ms`, in microseconds.
    pub linger_us: u64,
    /// The longest pause between two sends, in microseconds.
    pub pause_us: u64,
    /// One of this many sends is followed by a pause.
    pub burst: u64,
    /// `delivery.timeout.ms`.
    pub delivery_ms: u64,
    /// `request.timeout.ms`.
    pub request_ms: u64,
}

/// A consumer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reader {
    /// The client machine.
    pub client: u16,
    /// The topic.
    pub topic: u16,
    /// What it does.
    pub kind: ReaderKind,
    /// `max.partition.fetch.bytes`.
    pub max_bytes: i32,
    /// `fetch.min.bytes`.
    pub min_bytes: i32,
    /// `fetch.max.wait.ms`.
    pub wait_ms: u64,
    /// The longest pause between two requests, in microseconds.
    pub pause_us: u64,
}

words! {
    /// How a topic is created.
    Made {
        /// By CreateTopics.
        Admin = "admin",
        /// By a Metadata request with its name.
        Auto = "auto",
    }
}

words! {
    /// `acks` and `enable.idempotence`.
    Mode {
        /// acks=all, idempotent.
        Idempotent = "idempotent",
        /// acks=all, not idempotent.
        All = "all",
        /// acks=1.
        Leader = "leader",
        /// acks=0, without any acknowledgement.
        NoAcks = "nobody",
    }
}

words! {
    /// `compression.type`.
    Codec {
        /// Not compressed.
        None = "none",
        /// gzip.
        Gzip = "gzip",
        /// snappy.
        Snappy = "snappy",
        /// lz4.
        Lz4 = "lz4",
        /// zstd.
        Zstd = "zstd",
    }
}

words! {
    /// How nodes are restarted before everything is read.
    Last {
        /// Not at all.
        Nothing = "nothing",
        /// By a clean stop.
        Stop = "stop",
        /// By SIGKILL.
        Kill = "kill",
        /// By power loss.
        Power = "power",
    }
}

words! {
    /// Whether the listeners have SASL and the authorizer.
    Security {
        /// They have neither.
        Off = "off",
        /// Only super users may use a resource without ACLs.
        Closed = "closed",
        /// Everybody may use a resource without ACLs: `allow.everyone.if.no.acl.found`.
        Open = "open",
    }
}

words! {
    /// What a consumer does.
    ReaderKind {
        /// Follows the end of each partition.
        Tail = "tail",
        /// Sometimes starts again at a random offset.
        Reread = "reread",
        /// Asks for offsets.
        Offsets = "offsets",
        /// Follows the ends of all partitions together, in fetch sessions.
        Session = "session",
    }
}

words! {
    /// A program that runs beside the cluster.
    ServiceKind {
        /// The Schema Registry.
        Registry = "registry",
        /// Connect workers.
        Connect = "connect",
        /// A Streams application.
        Streams = "streams",
        /// SQL servers.
        Sql = "sql",
        /// The application of a test. Only that test can run the plan.
        App = "app",
    }
}

impl Default for Plan {
    fn default() -> Plan {
        Plan {
            seed: 0,
            safety_ms: 3_000,
            buggify: false,
            yield_percent: 0,
            preempt_us: 0,
            window_bytes: milena_world::WINDOW,
            nodes: 1,
            controllers: 0,
            dynamic_quorum: false,
            disks: 1,
            lone_acks: false,
            broker_listener: false,
            security: Security::Off,
            clients: 1,
            knobs: Vec::new(),
            services: Vec::new(),
            topics: Vec::new(),
            producers: Vec::new(),
            readers: Vec::new(),
            acts: Vec::new(),
            faults: Vec::new(),
            last: Last::Nothing,
        }
    }
}

impl Default for Topic {
    fn default() -> Topic {
        Topic {
            partitions: 1,
            made: Made::Admin,
            config: Args::new(),
        }
    }
}

impl Default for Producer {
    fn default() -> Producer {
        Producer {
            client: 0,
            topic: 0,
            mode: Mode::Idempotent,
            in_flight: 1,
            codec: Codec::None,
            records: 100,
            value_bytes: 40,
            batch_bytes: 300,
            linger_us: 0,
            pause_us: 10_000,
            burst: 1,
            delivery_ms: 20_000,
            request_ms: 2_000,
        }
    }
}

impl Default for Reader {
    fn default() -> Reader {
        Reader {
            client: 0,
            topic: 0,
            kind: ReaderKind::Tail,
            max_bytes: 10_000,
            min_bytes: 1,
            wait_ms: 20,
            pause_us: 2_000,
        }
    }
}

impl Topic {
    /// Whether records are synced before they are acknowledged: `flush.messages` is 1, the default.
    pub fn is_durable(&self) -> bool {
        let configured = self.config.find::<i64>("flush.messages").ok().flatten();
        configured.unwrap_or(1) == 1
    }

    /// Whether a replica that lacks committed records may become its leader.
    pub fn elects_uncleanly(&self) -> bool {
        self.config
            .get("unclean.leader.election.enable")
            .unwrap_or(false)
    }

    /// Whether retention may delete records during the run.
    pub fn has_retention(&self) -> bool {
        ["retention.ms", "retention.bytes"]
            .iter()
            .any(|key| self.config.get::<i64>(key).is_ok_and(|limit| limit >= 0))
    }
}

impl Plan {
    /// How long faults happen.
    pub fn safety(&self) -> Duration {
        Duration::from_millis(self.safety_ms)
    }

    /// The longest time that any start of a node has for the property `key`, which is in
    /// milliseconds.
    pub fn longest(&self, key: &str, default: Duration) -> Duration {
        let of_start = |knobs: &Args| knobs.get(key).map_or(default, Duration::from_millis);
        self.knobs.iter().map(of_start).max().unwrap_or(default)
    }

    /// `broker.session.timeout.ms`.
    pub fn session(&self) -> Duration {
        self.longest("broker.session.timeout.ms", Duration::from_secs(3))
    }

    /// The name of topic `index`.
    pub fn topic_name(index: u16) -> String {
        match index {
            GROUPS => GROUPS_TOPIC.to_owned(),
            transactions::STATE => transactions::STATE_TOPIC.to_owned(),
            queues::STATE => queues::STATE_TOPIC.to_owned(),
            _ => format!("t{index}"),
        }
    }

    /// The number of the producer that sends new records in `round`, below [`PROBES`].
    pub fn probe(&self, round: u16) -> u16 {
        self.producers.len() as u16 + round
    }

    /// The name of client machine `index`.
    pub fn client_name(index: u16) -> String {
        format!("c{index}")
    }

    /// The rack of node `index` and of client machine `index`.
    pub fn rack(index: u16) -> String {
        format!("rack{index}")
    }

    /// The path of the node's disk `index`.
    pub fn disk_path(index: u16) -> String {
        if index == 0 {
            DATA.to_owned()
        } else {
            format!("{DATA}{}", index + 1)
        }
    }

    /// The name of node `index`, from 0; its `node.id` is one more.
    pub fn node_name(index: u16) -> String {
        format!("n{}", index + 1)
    }

    /// The number of replicas of each partition.
    pub fn replicas(&self) -> u16 {
        self.nodes.min(REPLICAS_MAX)
    }

    /// `min.insync.replicas`: an acknowledged record is on at least this many disks.
    pub fn min_insync_replicas(&self) -> u16 {
        if self.lone_acks {
            1
        } else {
            self.replicas().div_ceil(2)
        }
    }

    /// Whether the log in `dir` may have gaps between offsets, because it is compacted.
    pub(crate) fn may_have_holes(&self, dir: &str) -> bool {
        let is_recreated_compacted = |(partition, is_compacted): (PlanPartition, bool)| {
            is_compacted && partition.to_string() == dir
        };
        dir == COMPACTED.to_string()
            || dir.strip_suffix("-0") == Some(ALTERED)
            || dir.starts_with(GROUPS_TOPIC)
            || dir.starts_with(drills::BACKUPS_TOPIC)
            || companions::is_of_companion(dir)
            || dir.starts_with(transactions::STATE_TOPIC)
            || dir.starts_with(topics::OF_STEPS[0])
            || dir == transactions::KEYED.to_string()
            || self.is_compacted_queue(dir)
            || cleaned_partitions().any(|partition| partition.to_string() == dir)
            || self
                .acts
                .iter()
                .filter_map(reborn)
                .any(is_recreated_compacted)
    }

    /// The properties of node `node` at its start `start`, both counted from 0.
    pub fn properties(&self, node: u16, start: u64) -> String {
        self.properties_on(&self.host_names(), node, start)
    }

    /// As [`Plan::properties`], for nodes with the names `hosts`.
    pub(crate) fn properties_on(&self, hosts: &[String], node: u16, start: u64) -> String {
        let disks = self.disks_of(Machine::Node(node));
        let dirs: Vec<String> = (0..disks).map(Plan::disk_path).collect();
        let dirs = dirs.join(",");
        let host = &hosts[usize::from(node)];
        let id = node + 1;

        // A listener without a host is advertised with the machine's host name.
        let broker_listener = if self.broker_listener {
            format!(",BROKERS://:{BROKER_PORT}")
        } else {
            String::new()
        };
        let for_clients = format!("PLAINTEXT://{host}:{PORT}");
        let for_nodes = format!("CONTROLLER://{host}:{CONTROLLER_PORT}");
        let is_broker = node < self.nodes;
        let (roles, listeners) = if !is_broker {
            ("controller", for_nodes)
        } else if self.controllers > 0 {
            ("broker", format!("{for_clients}{broker_listener}"))
        } else {
            let all = format!("{for_clients},{for_nodes}{broker_listener}");
            ("broker,controller", all)
        };

        let mut text = format!(
            "process.roles={roles}\n\
             node.id={id}\n\
             log.dirs={dirs}\n\
             listeners={listeners}\n"
        );
        if is_broker {
            text.push_str(&format!(
                "advertised.listeners={for_clients}{broker_listener}\n"
            ));
        }
        if is_broker && self.broker_listener {
            text.push_str(
                "inter.broker.listener.name=BROKERS\n\
                 listener.security.protocol.map=\
                 PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT\n",
            );
        }

        if self.is_monitored() {
            text.push_str(&format!("http.listeners=metrics://{host}:{METRICS_PORT}\n"));
        }

        if self.nodes > 1 {
            text.push_str(&format!(
                "{}\n\
                 default.replication.factor={}\n\
                 min.insync.replicas={}\n\
                 broker.rack={}\n\
                 replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector\n",
                self.quorum_property(hosts),
                self.replicas(),
                self.min_insync_replicas(),
                Plan::rack(node),
            ));
        }

        text.push_str(&small_journal(false));
        text.push_str(&self.security_properties());

        // Each start takes the next set of knobs, if the plan has any.
        let set = (start + u64::from(node)).checked_rem(self.knobs.len() as u64);
        let knobs = set.map(|set| &self.knobs[set as usize]);
        for (key, value) in knobs.into_iter().flat_map(Args::iter) {
            text.push_str(&format!("{key}={value}\n"));
        }

        text.push_str(&self.group_properties(knobs));
        self.with_queue_properties(self.with_transaction_properties(text))
    }
}
