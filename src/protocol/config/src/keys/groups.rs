//! The table of Kafka 4.4.0's broker keys for groups, offsets and share groups.

use crate::key::Check::{Any, AtLeast, Between, Items, OneOfAnyCase, SomeItems, SomeOf};
use crate::key::Default::{Null, Text};
use crate::key::{Key, Kind, key};

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key(
        "errors.deadletterqueue.auto.create.topics.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported("Whether the dead-letter topic of a share group is created if it does not exist."),
    key(
        "errors.deadletterqueue.topic.name.prefix",
        Kind::Text,
        Text("dlq."),
        Any,
    )
    .supported("The names of the dead-letter topics of share groups must start with this."),
    key(
        "group.consumer.assignment.interval.ms",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported(
        "The shortest time between two target assignments of a consumer group, in milliseconds.",
    ),
    key(
        "group.consumer.assignor.offload.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .internal(),
    key(
        "group.consumer.assignors",
        Kind::List,
        Text("uniform,range"),
        SomeItems,
    )
    .supported(
        "The assignors that members of consumer groups can choose: uniform, range. The first is \
         the default. Other classes are ignored.",
    ),
    key(
        "group.consumer.heartbeat.interval.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported("How often the members of a consumer group send heartbeats, in milliseconds."),
    key(
        "group.consumer.max.assignment.interval.ms",
        Kind::Int,
        Text("15000"),
        AtLeast(0),
    )
    .supported("The highest consumer.assignment.interval.ms that a group can have."),
    key(
        "group.consumer.max.heartbeat.interval.ms",
        Kind::Int,
        Text("15000"),
        AtLeast(1),
    )
    .supported("The highest consumer.heartbeat.interval.ms that a group can have."),
    key(
        "group.consumer.max.session.timeout.ms",
        Kind::Int,
        Text("60000"),
        AtLeast(1),
    )
    .supported("The highest consumer.session.timeout.ms that a group can have."),
    key(
        "group.consumer.max.size",
        Kind::Int,
        Text("2147483647"),
        AtLeast(1),
    )
    .supported("The most members of a consumer group."),
    key(
        "group.consumer.migration.policy",
        Kind::Text,
        Text("bidirectional"),
        OneOfAnyCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]),
    )
    .supported(
        "Whether a group with members can change from the classic protocol to the consumer \
         protocol (upgrade), back (downgrade), both (bidirectional) or not at all (disabled).",
    ),
    key(
        "group.consumer.min.assignment.interval.ms",
        Kind::Int,
        Text("0"),
        AtLeast(0),
    )
    .supported("The lowest consumer.assignment.interval.ms that a group can have."),
    key(
        "group.consumer.min.heartbeat.interval.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported("The lowest consumer.heartbeat.interval.ms that a group can have."),
    key(
        "group.consumer.min.session.timeout.ms",
        Kind::Int,
        Text("45000"),
        AtLeast(1),
    )
    .supported("The lowest consumer.session.timeout.ms that a group can have."),
    key(
        "group.consumer.regex.refresh.interval.ms",
        Kind::Int,
        Text("600000"),
        AtLeast(10_000),
    )
    .internal(),
    key(
        "group.consumer.session.timeout.ms",
        Kind::Int,
        Text("45000"),
        AtLeast(1),
    )
    .supported(
        "A member of a consumer group is removed after this many milliseconds without a heartbeat.",
    ),
    key(
        "group.coordinator.append.linger.ms",
        Kind::Int,
        Text("-1"),
        AtLeast(-1),
    ),
    key(
        "group.coordinator.background.threads",
        Kind::Int,
        Text("2"),
        AtLeast(1),
    ),
    key(
        "group.coordinator.cached.buffer.max.bytes",
        Kind::Int,
        Text("1048588"),
        AtLeast(524_288),
    ),
    key(
        "group.coordinator.rebalance.protocols",
        Kind::List,
        Text("classic,consumer,streams"),
        SomeOf(&["consumer", "classic", "share", "streams"]),
    )
    .supported("The group protocols that this broker serves."),
    key(
        "group.coordinator.threads",
        Kind::Int,
        Text("4"),
        AtLeast(1),
    ),
    key(
        "group.initial.rebalance.delay.ms",
        Kind::Int,
        Text("3000"),
        Any,
    )
    .supported(
        "How long a group that was empty waits for further members before it assigns partitions, \
         in milliseconds.",
    ),
    key(
        "group.max.session.timeout.ms",
        Kind::Int,
        Text("1800000"),
        Any,
    )
    .supported(
        "The longest session timeout that a member of a classic group can choose, in milliseconds.",
    ),
    key("group.max.size", Kind::Int, Text("2147483647"), AtLeast(1))
        .supported("The most members of a classic group."),
    key("group.min.session.timeout.ms", Kind::Int, Text("6000"), Any).supported(
        "The shortest session timeout that a member of a classic group can choose, in \
         milliseconds.",
    ),
    key(
        "group.share.assignment.interval.ms",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported(
        "The shortest time between two target assignments of a share group, in milliseconds.",
    ),
    key(
        "group.share.assignor.offload.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .internal(),
    key(
        "group.share.assignors",
        Kind::List,
        Text("simple"),
        SomeItems,
    ),
    key(
        "group.share.delivery.count.limit",
        Kind::Int,
        Text("5"),
        Between(2, 10),
    )
    .supported("How often a share group delivers a record before it gives up."),
    key(
        "group.share.dlq.manager.class.name",
        Kind::Text,
        Text("org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"),
        Any,
    )
    .internal(),
    key(
        "group.share.heartbeat.interval.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported("How often the members of a share group send heartbeats, in milliseconds."),
    key(
        "group.share.initialize.retry.interval.ms",
        Kind::Int,
        Text("30000"),
        AtLeast(1),
    )
    .internal()
    .supported(
        "How long a group coordinator waits before it tries again to create the state of a share \
         partition, in milliseconds.",
    ),
    key(
        "group.share.max.assignment.interval.ms",
        Kind::Int,
        Text("15000"),
        AtLeast(0),
    )
    .supported("The highest share.assignment.interval.ms that a group can have."),
    key(
        "group.share.max.delivery.count.limit",
        Kind::Int,
        Text("10"),
        Between(5, 25),
    )
    .supported("The highest share.delivery.count.limit that a group can have."),
    key(
        "group.share.max.heartbeat.interval.ms",
        Kind::Int,
        Text("15000"),
        AtLeast(1),
    )
    .supported("The highest share.heartbeat.interval.ms that a group can have."),
    key(
        "group.share.max.partition.max.record.locks",
        Kind::Int,
        Text("4000"),
        Between(2000, 10_000),
    )
    .supported("The highest share.partition.max.record.locks that a group can have."),
    key(
        "group.share.max.record.lock.duration.ms",
        Kind::Int,
        Text("60000"),
        Between(30_000, 3_600_000),
    )
    .supported("The highest share.record.lock.duration.ms that a group can have."),
    key(
        "group.share.max.session.timeout.ms",
        Kind::Int,
        Text("60000"),
        AtLeast(1),
    )
    .supported("The highest share.session.timeout.ms that a group can have."),
    key(
        "group.share.max.share.sessions",
        Kind::Int,
        Text("2000"),
        AtLeast(1),
    )
    .supported("The most share sessions on a broker."),
    key(
        "group.share.max.size",
        Kind::Int,
        Text("200"),
        Between(1, 1000),
    )
    .supported("The most members of a share group."),
    key(
        "group.share.min.assignment.interval.ms",
        Kind::Int,
        Text("0"),
        AtLeast(0),
    )
    .supported("The lowest share.assignment.interval.ms that a group can have."),
    key(
        "group.share.min.delivery.count.limit",
        Kind::Int,
        Text("2"),
        Between(2, 5),
    )
    .supported("The lowest share.delivery.count.limit that a group can have."),
    key(
        "group.share.min.heartbeat.interval.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported("The lowest share.heartbeat.interval.ms that a group can have."),
    key(
        "group.share.min.partition.max.record.locks",
        Kind::Int,
        Text("100"),
        Between(100, 2000),
    )
    .supported("The lowest share.partition.max.record.locks that a group can have."),
    key(
        "group.share.min.record.lock.duration.ms",
        Kind::Int,
        Text("15000"),
        Between(1000, 30_000),
    )
    .supported("The lowest share.record.lock.duration.ms that a group can have."),
    key(
        "group.share.min.session.timeout.ms",
        Kind::Int,
        Text("45000"),
        AtLeast(1),
    )
    .supported("The lowest share.session.timeout.ms that a group can have."),
    key(
        "group.share.partition.max.record.locks",
        Kind::Int,
        Text("2000"),
        Between(100, 10_000),
    )
    .supported("The most records of one partition that a share group has in flight."),
    key(
        "group.share.persister.class.name",
        Kind::Text,
        Text("org.apache.kafka.server.share.persister.DefaultStatePersister"),
        Any,
    )
    .internal(),
    key(
        "group.share.record.lock.duration.ms",
        Kind::Int,
        Text("30000"),
        Between(1000, 3_600_000),
    )
    .supported(
        "How long a member of a share group holds a record before others can get it, in \
         milliseconds.",
    ),
    key(
        "group.share.session.timeout.ms",
        Kind::Int,
        Text("45000"),
        AtLeast(1),
    )
    .supported(
        "A member of a share group is removed after this many milliseconds without a heartbeat.",
    ),
    key(
        "group.streams.acceptable.recovery.lag",
        Kind::Long,
        Text("10000"),
        AtLeast(0),
    )
    .internal()
    .supported(
        "The lag, in records, up to which members of a streams group count their state as current.",
    ),
    key(
        "group.streams.assignment.interval.ms",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported(
        "The shortest time between two target assignments of a streams group, in milliseconds.",
    ),
    key(
        "group.streams.assignor.offload.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .internal(),
    key(
        "group.streams.assignors",
        Kind::List,
        Text("sticky"),
        SomeItems,
    ),
    key(
        "group.streams.heartbeat.interval.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported("How often the members of a streams group send heartbeats, in milliseconds."),
    key(
        "group.streams.initial.rebalance.delay.ms",
        Kind::Int,
        Text("3000"),
        AtLeast(0),
    )
    .supported(
        "How long a streams group that was empty waits for further members before it assigns \
         tasks, in milliseconds.",
    ),
    key(
        "group.streams.max.assignment.interval.ms",
        Kind::Int,
        Text("15000"),
        AtLeast(0),
    )
    .supported("The highest streams.assignment.interval.ms that a group can have."),
    key(
        "group.streams.max.heartbeat.interval.ms",
        Kind::Int,
        Text("15000"),
        AtLeast(1),
    )
    .supported("The highest streams.heartbeat.interval.ms that a group can have."),
    key(
        "group.streams.max.session.timeout.ms",
        Kind::Int,
        Text("60000"),
        AtLeast(1),
    )
    .supported("The highest streams.session.timeout.ms that a group can have."),
    key(
        "group.streams.max.size",
        Kind::Int,
        Text("2147483647"),
        AtLeast(1),
    )
    .supported("The most members of a streams group."),
    key(
        "group.streams.max.standby.replicas",
        Kind::Int,
        Text("2"),
        AtLeast(0),
    )
    .supported("The highest streams.num.standby.replicas that a group can have."),
    key(
        "group.streams.max.warmup.replicas",
        Kind::Int,
        Text("20"),
        AtLeast(0),
    )
    .internal(),
    key(
        "group.streams.min.assignment.interval.ms",
        Kind::Int,
        Text("0"),
        AtLeast(0),
    )
    .supported("The lowest streams.assignment.interval.ms that a group can have."),
    key(
        "group.streams.min.heartbeat.interval.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported("The lowest streams.heartbeat.interval.ms that a group can have."),
    key(
        "group.streams.min.session.timeout.ms",
        Kind::Int,
        Text("45000"),
        AtLeast(1),
    )
    .supported("The lowest streams.session.timeout.ms that a group can have."),
    key(
        "group.streams.min.task.offset.interval.ms",
        Kind::Int,
        Text("15000"),
        AtLeast(1),
    )
    .internal()
    .supported("The lowest streams.task.offset.interval.ms that a group can have."),
    key(
        "group.streams.num.standby.replicas",
        Kind::Int,
        Text("0"),
        AtLeast(0),
    )
    .supported("The number of standby replicas of each stateful task of a streams group."),
    key(
        "group.streams.num.warmup.replicas",
        Kind::Int,
        Text("2"),
        AtLeast(0),
    )
    .internal(),
    key(
        "group.streams.rack.aware.assignment.tags",
        Kind::List,
        Text(""),
        Items,
    )
    .supported(
        "The keys of the client tags in which the copies of a task of a streams group should \
         differ.",
    ),
    key(
        "group.streams.session.timeout.ms",
        Kind::Int,
        Text("45000"),
        AtLeast(1),
    )
    .supported(
        "A member of a streams group is removed after this many milliseconds without a heartbeat.",
    ),
    key(
        "group.streams.task.offset.interval.ms",
        Kind::Int,
        Text("60000"),
        AtLeast(1),
    )
    .internal()
    .supported(
        "How often the members of a streams group report the offsets of their tasks, in \
         milliseconds.",
    ),
    key(
        "group.streams.topology.description.plugin.class",
        Kind::Class,
        Null,
        Any,
    ),
    key("offset.metadata.max.bytes", Kind::Int, Text("4096"), Any)
        .supported("The longest text that a client can store with a committed offset, in bytes."),
    key(
        "offsets.commit.timeout.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported(
        "How long a request to a group coordinator waits until the replicas have its records, in \
         milliseconds.",
    ),
    key(
        "offsets.load.buffer.size",
        Kind::Int,
        Text("5242880"),
        AtLeast(1),
    )
    .supported(
        "The number of bytes that a group coordinator reads at once when it loads its groups.",
    ),
    key(
        "offsets.retention.check.interval.ms",
        Kind::Long,
        Text("600000"),
        AtLeast(1),
    )
    .supported(
        "How often a group coordinator looks for offsets that are older than \
         offsets.retention.minutes, in milliseconds.",
    ),
    key(
        "offsets.retention.minutes",
        Kind::Int,
        Text("10080"),
        AtLeast(1),
    )
    .supported(
        "How long committed offsets are kept after their group has lost its last member, in \
         minutes.",
    ),
    key("offsets.topic.compression.codec", Kind::Int, Text("0"), Any).supported(
        "The compression of the topic __consumer_offsets: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.",
    ),
    key(
        "offsets.topic.num.partitions",
        Kind::Int,
        Text("50"),
        AtLeast(1),
    )
    .supported("The number of partitions of the topic __consumer_offsets when it is created."),
    key(
        "offsets.topic.replication.factor",
        Kind::Short,
        Text("3"),
        AtLeast(1),
    )
    .supported(
        "The number of replicas of the topic __consumer_offsets when it is created. Without so \
         many brokers it is not created, and groups do not work. The default is 1 on a node that \
         no other node can join, because it has no listener for controllers.",
    ),
    key(
        "offsets.topic.segment.bytes",
        Kind::Int,
        Text("104857600"),
        AtLeast(1),
    )
    .supported(
        "The largest size of a segment file of the topic __consumer_offsets, in bytes, when it is \
         created.",
    ),
    key(
        "share.coordinator.append.linger.ms",
        Kind::Int,
        Text("-1"),
        AtLeast(-1),
    ),
    key(
        "share.coordinator.cached.buffer.max.bytes",
        Kind::Int,
        Text("1048588"),
        AtLeast(524_288),
    ),
    key(
        "share.coordinator.cold.partition.snapshot.interval.ms",
        Kind::Int,
        Text("300000"),
        AtLeast(1),
    )
    .internal()
    .supported(
        "The state of an idle share partition is written again after this many milliseconds, so \
         that older records can be deleted.",
    ),
    key(
        "share.coordinator.load.buffer.size",
        Kind::Int,
        Text("5242880"),
        AtLeast(1),
    )
    .supported(
        "The number of bytes that a share coordinator reads at once when it loads its state.",
    ),
    key(
        "share.coordinator.snapshot.update.records.per.snapshot",
        Kind::Int,
        Text("500"),
        Between(0, 500),
    )
    .supported("The number of updates of a share partition between two snapshots of its state."),
    key(
        "share.coordinator.state.topic.compression.codec",
        Kind::Int,
        Text("0"),
        Any,
    )
    .supported(
        "The compression of the topic __share_group_state: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 \
         zstd.",
    ),
    key(
        "share.coordinator.state.topic.min.isr",
        Kind::Short,
        Text("2"),
        AtLeast(1),
    )
    .supported(
        "The min.insync.replicas of the topic __share_group_state when it is created. The default \
         is 1 on a node that no other node can join.",
    ),
    key(
        "share.coordinator.state.topic.num.partitions",
        Kind::Int,
        Text("50"),
        AtLeast(1),
    )
    .supported("The number of partitions of the topic __share_group_state when it is created."),
    key(
        "share.coordinator.state.topic.prune.interval.ms",
        Kind::Int,
        Text("300000"),
        AtLeast(1),
    )
    .internal()
    .supported(
        "How often a share coordinator deletes the records that snapshots have replaced, in \
         milliseconds.",
    ),
    key(
        "share.coordinator.state.topic.replication.factor",
        Kind::Short,
        Text("3"),
        AtLeast(1),
    )
    .supported(
        "The number of replicas of the topic __share_group_state when it is created. Without so \
         many brokers it is not created, and share groups do not work. The default is 1 on a node \
         that no other node can join.",
    ),
    key(
        "share.coordinator.state.topic.segment.bytes",
        Kind::Int,
        Text("104857600"),
        AtLeast(1),
    )
    .supported(
        "The largest size of a segment file of the topic __share_group_state, in bytes, when it \
         is created.",
    ),
    key(
        "share.coordinator.threads",
        Kind::Int,
        Text("1"),
        AtLeast(1),
    ),
    key(
        "share.coordinator.write.timeout.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported(
        "How long a request to a share coordinator waits until the replicas have its records, in \
         milliseconds.",
    ),
    key(
        "share.fetch.purgatory.purge.interval.requests",
        Kind::Int,
        Text("1000"),
        Any,
    ),
];
