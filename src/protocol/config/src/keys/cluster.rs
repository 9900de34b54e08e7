//! The table of Kafka 4.4.0's broker keys for the node, the quorum, replication, metrics, and
//! everything that has no table of its own.

use crate::key::Check::{Any, AtLeast, Items, SomeItems, SomeOf};
use crate::key::Default::{Null, Required, Text};
use crate::key::{Key, Kind, key};

/// Consumers read from the leader.
pub(crate) const LEADER_SELECTOR: &str = "org.apache.kafka.common.replica.LeaderSelector";
/// Consumers read from a replica in their rack (KIP-392).
pub(crate) const RACK_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key("alter.config.policy.class.name", Kind::Class, Null, Any),
    key(
        "alter.log.dirs.replication.quota.window.num",
        Kind::Int,
        Text("11"),
        AtLeast(1),
    ),
    key(
        "alter.log.dirs.replication.quota.window.size.seconds",
        Kind::Int,
        Text("1"),
        AtLeast(1),
    ),
    key(
        "auto.leader.rebalance.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .supported(
        "Whether leadership returns to a partition's preferred replica when that replica is in \
         sync again.",
    ),
    key("broker.heartbeat.interval.ms", Kind::Int, Text("2000"), Any)
        .milena_default("500")
        .supported(
            "The time between two heartbeats of a broker to the controller, in milliseconds.",
        ),
    key("broker.id", Kind::Int, Text("-1"), Any).supported("The older name of `node.id`."),
    key("broker.rack", Kind::Text, Null, Any).supported("The rack of this broker."),
    key("broker.session.timeout.ms", Kind::Int, Text("9000"), Any).supported(
        "The controller fences a broker that has sent no heartbeat for this many milliseconds.",
    ),
    key("client.quota.callback.class", Kind::Class, Null, Any),
    key("config.providers", Kind::List, Text(""), Items).supported(
        "Names of configuration providers. A value ${provider:[path:]key} is replaced by what the \
         provider returns. config.providers.NAME.class is Kafka's EnvVarConfigProvider, \
         FileConfigProvider or DirectoryConfigProvider.",
    ),
    key(
        "controlled.shutdown.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .supported(
        "Whether a broker moves the leadership of its partitions to other brokers before it stops.",
    ),
    key("controller.listener.names", Kind::List, Required, SomeItems)
        .milena_default("CONTROLLER")
        .supported(
            "Names of the controllers' listeners. Brokers and controllers connect to the first \
             one. A node that is the only voter of its quorum needs none.",
        ),
    key(
        "controller.performance.always.log.threshold.ms",
        Kind::Long,
        Text("2000"),
        AtLeast(0),
    )
    .internal(),
    key(
        "controller.performance.sample.period.ms",
        Kind::Long,
        Text("60000"),
        AtLeast(100),
    )
    .internal(),
    key(
        "controller.quorum.append.linger.ms",
        Kind::Int,
        Text("25"),
        AtLeast(0),
    ),
    key(
        "controller.quorum.auto.join.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported("Whether a controller that is not a voter adds itself to the voters (KIP-1186)."),
    key(
        "controller.quorum.bootstrap.servers",
        Kind::List,
        Text(""),
        Any,
    )
    .supported(
        "Addresses of controllers' listeners, as host:port, at which a node finds the quorum.",
    ),
    key(
        "controller.quorum.election.backoff.max.ms",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported(
        "The longest time, in milliseconds, that a preferred successor of a resigned leader waits \
         before it starts an election.",
    ),
    key(
        "controller.quorum.election.timeout.ms",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported(
        "A voter without a leader starts an election after this many milliseconds, plus a random \
         time of up to as much again.",
    ),
    key(
        "controller.quorum.fetch.max.bytes",
        Kind::Int,
        Text("1048576"),
        AtLeast(1),
    )
    .supported(
        "The largest number of bytes of the metadata log that a replica fetches in one request.",
    ),
    key(
        "controller.quorum.fetch.snapshot.max.bytes",
        Kind::Int,
        Text("1048576"),
        AtLeast(1),
    ),
    key(
        "controller.quorum.fetch.timeout.ms",
        Kind::Int,
        Text("2000"),
        AtLeast(0),
    )
    .supported(
        "A voter that could not fetch from the leader for this many milliseconds starts an \
         election.",
    ),
    key(
        "controller.quorum.request.timeout.ms",
        Kind::Int,
        Text("2000"),
        AtLeast(0),
    )
    .supported("How long a node waits for a controller's response, in milliseconds."),
    key(
        "controller.quorum.retry.backoff.ms",
        Kind::Int,
        Text("20"),
        AtLeast(0),
    )
    .supported("The pause after a failed request to a controller, in milliseconds."),
    key("controller.quorum.voters", Kind::List, Text(""), Any).supported(
        "The voters, as id@host:port. Used only if the metadata log does not hold them \
         (`kraft.version` 0).",
    ),
    key(
        "controller.quota.window.num",
        Kind::Int,
        Text("11"),
        AtLeast(1),
    )
    .supported("The number of samples over which the quota of controller mutations is measured."),
    key(
        "controller.quota.window.size.seconds",
        Kind::Int,
        Text("1"),
        AtLeast(1),
    )
    .supported("The length of one sample of the quota of controller mutations."),
    key(
        "controller.socket.timeout.ms",
        Kind::Int,
        Text("30000"),
        Any,
    ),
    key("create.topic.policy.class.name", Kind::Class, Null, Any),
    key(
        "delete.records.purgatory.purge.interval.requests",
        Kind::Int,
        Text("1"),
        Any,
    ),
    key(
        "initial.broker.registration.timeout.ms",
        Kind::Int,
        Text("60000"),
        Any,
    )
    .supported(
        "A broker that could not register with the controller for this many milliseconds stops.",
    ),
    key(
        "internal.metadata.delete.delay.millis",
        Kind::Long,
        Text("60000"),
        Any,
    )
    .internal(),
    key("internal.metadata.log.segment.bytes", Kind::Int, Null, Any)
        .internal()
        .supported(
            "The largest size of a segment of the metadata log, in bytes. It allows smaller \
             segments than metadata.log.segment.bytes.",
        ),
    key(
        "internal.metadata.max.batch.size.in.bytes",
        Kind::Int,
        Text("8388608"),
        Any,
    )
    .internal(),
    key(
        "kafka.metrics.polling.interval.secs",
        Kind::Int,
        Text("10"),
        AtLeast(1),
    ),
    key("kafka.metrics.reporters", Kind::List, Text(""), Items),
    key(
        "leader.imbalance.check.interval.seconds",
        Kind::Long,
        Text("300"),
        AtLeast(1),
    )
    .supported(
        "How often, in seconds, the controller checks whether partitions are led by their \
         preferred replicas.",
    ),
    key("metadata.log.dir", Kind::Text, Null, Any)
        .supported("The directory of the metadata log. If not set, the first log directory."),
    key(
        "metadata.log.max.record.bytes.between.snapshots",
        Kind::Long,
        Text("20971520"),
        AtLeast(1),
    )
    .supported("A snapshot of the metadata is written after this many bytes of new records."),
    key(
        "metadata.log.max.snapshot.interval.ms",
        Kind::Long,
        Text("3600000"),
        AtLeast(0),
    )
    .supported(
        "A snapshot of the metadata is written after this many milliseconds if there are new \
         records. 0 disables this.",
    ),
    key(
        "metadata.log.segment.bytes",
        Kind::Int,
        Text("1073741824"),
        AtLeast(8_388_608),
    )
    .supported("The largest size of a segment of the metadata log, in bytes."),
    key(
        "metadata.log.segment.ms",
        Kind::Long,
        Text("604800000"),
        Any,
    )
    .supported("A new segment of the metadata log is started after this many milliseconds."),
    key(
        "metadata.max.idle.interval.ms",
        Kind::Int,
        Text("500"),
        AtLeast(0),
    )
    .milena_default("0")
    .supported(
        "How often the active controller writes an empty record, in milliseconds, so that the \
         metadata log of an idle cluster advances. 0 disables this.",
    ),
    key(
        "metadata.max.retention.bytes",
        Kind::Long,
        Text("104857600"),
        Any,
    )
    .supported(
        "The largest total size of the metadata log and its snapshots, in bytes, before old ones \
         are deleted. -1 means no limit.",
    ),
    key(
        "metadata.max.retention.ms",
        Kind::Long,
        Text("604800000"),
        Any,
    )
    .supported(
        "How long an old snapshot of the metadata is kept, in milliseconds. The newest one is \
         always kept. -1 means no limit.",
    ),
    key(
        "metric.reporters",
        Kind::List,
        Text("org.apache.kafka.common.metrics.JmxReporter"),
        Items,
    ),
    key("metrics.num.samples", Kind::Int, Text("2"), AtLeast(1)),
    key("metrics.recording.level", Kind::Text, Text("INFO"), Any),
    key(
        "metrics.sample.window.ms",
        Kind::Long,
        Text("30000"),
        AtLeast(1),
    ),
    key("node.id", Kind::Int, Required, AtLeast(0))
        .milena_default("1")
        .supported(
            "The id of this node. It is unique in the cluster, among brokers and controllers.",
        ),
    key("num.replica.alter.log.dirs.threads", Kind::Int, Null, Any),
    key("num.replica.fetchers", Kind::Int, Text("1"), AtLeast(1)).supported(
        "The least number of fetchers for the partitions of each leader. Each fetcher has its own \
         connection.",
    ),
    key(
        "process.roles",
        Kind::List,
        Required,
        SomeOf(&["broker", "controller"]),
    )
    .milena_default("broker,controller")
    .supported("The roles of this node: `broker`, `controller`, or both."),
    key("quota.window.num", Kind::Int, Text("11"), AtLeast(1))
        .supported("The number of samples over which quotas of clients are measured."),
    key(
        "quota.window.size.seconds",
        Kind::Int,
        Text("1"),
        AtLeast(1),
    )
    .supported("The length of one sample of the quotas of clients."),
    key(
        "replica.fetch.backoff.ms",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported(
        "How long a follower pauses the fetching of a partition after an error, in milliseconds.",
    ),
    key(
        "replica.fetch.max.bytes",
        Kind::Int,
        Text("1048576"),
        AtLeast(0),
    )
    .supported(
        "The number of bytes that a follower fetches of one partition in one request. A larger \
         batch is returned alone.",
    ),
    key("replica.fetch.min.bytes", Kind::Int, Text("1"), Any).supported(
        "The leader answers a follower's fetch when it has this many bytes, or after \
         replica.fetch.wait.max.ms.",
    ),
    key(
        "replica.fetch.response.max.bytes",
        Kind::Int,
        Text("10485760"),
        AtLeast(0),
    )
    .supported("The largest number of bytes that a follower fetches in one request."),
    key("replica.fetch.wait.max.ms", Kind::Int, Text("500"), Any).supported(
        "The longest time that a leader waits for new records before it answers a follower's \
         fetch, in milliseconds.",
    ),
    key(
        "replica.high.watermark.checkpoint.interval.ms",
        Kind::Long,
        Text("5000"),
        Any,
    ),
    key("replica.lag.time.max.ms", Kind::Long, Text("30000"), Any).supported(
        "A follower that has not been caught up with its leader for this many milliseconds is \
         removed from the ISR.",
    ),
    key("replica.selector.class", Kind::Text, Null, Any).supported(
        "The replica that consumers read from. The default is the leader. With \
         org.apache.kafka.common.replica.RackAwareReplicaSelector it is a replica in the rack that \
         the consumer gives in client.rack.",
    ),
    key(
        "replica.socket.receive.buffer.bytes",
        Kind::Int,
        Text("65536"),
        Any,
    ),
    key("replica.socket.timeout.ms", Kind::Int, Text("30000"), Any).supported(
        "How long a follower waits for a response of its leader, in milliseconds, in addition to \
         replica.fetch.wait.max.ms.",
    ),
    key(
        "replication.quota.window.num",
        Kind::Int,
        Text("11"),
        AtLeast(1),
    ),
    key(
        "replication.quota.window.size.seconds",
        Kind::Int,
        Text("1"),
        AtLeast(1),
    ),
    key(
        "server.max.startup.time.ms",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(0),
    )
    .internal(),
    key(
        "telemetry.max.bytes",
        Kind::Int,
        Text("1048576"),
        AtLeast(1),
    )
    .supported("The largest push of a client's metrics, as it is sent."),
    key(
        "unstable.api.versions.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .internal(),
    key(
        "unstable.feature.versions.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .internal(),
];
