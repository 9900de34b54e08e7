//! The table of Kafka 4.4.0's keys of single groups, with the broker keys that set their defaults.
//! The keys of share groups for order by key and for back-off are Milena's own.

use crate::key::Check::{Any, AtLeast, Items, OffsetReset, OneOf};
use crate::key::Default::Text;
use crate::key::{Key, Kind, key};

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key(
        "consumer.assignment.interval.ms",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported(
        "The shortest time between two target assignments of a consumer group, in milliseconds.",
    )
    .broker(&[("group.consumer.assignment.interval.ms", 1)]),
    key(
        "consumer.assignor.offload.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .internal()
    .broker(&[("group.consumer.assignor.offload.enable", 1)]),
    key(
        "consumer.heartbeat.interval.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported("How often the members of a consumer group send heartbeats, in milliseconds.")
    .broker(&[("group.consumer.heartbeat.interval.ms", 1)]),
    key(
        "consumer.session.timeout.ms",
        Kind::Int,
        Text("45000"),
        AtLeast(1),
    )
    .supported(
        "A member of a consumer group is removed after this many milliseconds without a heartbeat.",
    )
    .broker(&[("group.consumer.session.timeout.ms", 1)]),
    key(
        "errors.deadletterqueue.copy.record.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported("Whether a dead letter of a share group has the key and the value of its record."),
    key(
        "errors.deadletterqueue.topic.name",
        Kind::Text,
        Text(""),
        Any,
    )
    .supported(
        "The topic that gets a dead letter for each record that a share group rejects or gives \
         up. If it is empty, there are no dead letters.",
    ),
    key(
        "share.assignment.interval.ms",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported(
        "The shortest time between two target assignments of a share group, in milliseconds.",
    )
    .broker(&[("group.share.assignment.interval.ms", 1)]),
    key(
        "share.assignor.offload.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .internal()
    .broker(&[("group.share.assignor.offload.enable", 1)]),
    key(
        "share.auto.offset.reset",
        Kind::Text,
        Text("latest"),
        OffsetReset,
    )
    .supported(
        "Where a share group starts to read a partition: earliest, latest, or a duration before \
         now such as by_duration:P1DT12H.",
    ),
    key(
        "share.delivery.count.limit",
        Kind::Int,
        Text("5"),
        AtLeast(2),
    )
    .supported("How often a share group delivers a record before it gives up.")
    .broker(&[("group.share.delivery.count.limit", 1)]),
    key(
        "share.heartbeat.interval.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported("How often the members of a share group send heartbeats, in milliseconds.")
    .broker(&[("group.share.heartbeat.interval.ms", 1)]),
    key(
        "share.isolation.level",
        Kind::Text,
        Text("read_uncommitted"),
        OneOf(&["read_committed", "read_uncommitted"]),
    )
    .supported(
        "With read_committed, a share group gets no records of open or aborted transactions.",
    ),
    key(
        "share.key.ordering.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported(
        "Whether a share group gets a record only when all earlier records of the partition with \
         its key are finished. Only Milena has this key.",
    ),
    key(
        "share.partition.max.record.locks",
        Kind::Int,
        Text("2000"),
        AtLeast(100),
    )
    .supported("The most records of one partition that a share group has in flight.")
    .broker(&[("group.share.partition.max.record.locks", 1)]),
    key(
        "share.record.lock.duration.ms",
        Kind::Int,
        Text("30000"),
        AtLeast(1000),
    )
    .supported(
        "How long a member of a share group holds a record before others can get it, in \
         milliseconds.",
    )
    .broker(&[("group.share.record.lock.duration.ms", 1)]),
    key(
        "share.renew.acknowledge.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .supported("Whether the members of a share group can renew the locks of their records."),
    key(
        "share.retry.backoff.max.ms",
        Kind::Int,
        Text("60000"),
        AtLeast(0),
    )
    .supported(
        "The longest that share.retry.backoff.ms grows, in milliseconds. Only Milena has this \
         key.",
    ),
    key("share.retry.backoff.ms", Kind::Int, Text("0"), AtLeast(0)).supported(
        "How long a released record waits for its second delivery, in milliseconds. The time \
         doubles with each further delivery. Only Milena has this key.",
    ),
    key(
        "share.session.timeout.ms",
        Kind::Int,
        Text("45000"),
        AtLeast(1),
    )
    .supported(
        "A member of a share group is removed after this many milliseconds without a heartbeat.",
    )
    .broker(&[("group.share.session.timeout.ms", 1)]),
    key(
        "streams.acceptable.recovery.lag",
        Kind::Long,
        Text("10000"),
        AtLeast(0),
    )
    .internal()
    .broker(&[("group.streams.acceptable.recovery.lag", 1)]),
    key(
        "streams.assignment.interval.ms",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported(
        "The shortest time between two target assignments of a streams group, in milliseconds.",
    )
    .broker(&[("group.streams.assignment.interval.ms", 1)]),
    key("streams.assignor.name", Kind::Text, Text("sticky"), Any),
    key(
        "streams.assignor.offload.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .internal()
    .broker(&[("group.streams.assignor.offload.enable", 1)]),
    key(
        "streams.heartbeat.interval.ms",
        Kind::Int,
        Text("5000"),
        AtLeast(1),
    )
    .supported("How often the members of a streams group send heartbeats, in milliseconds.")
    .broker(&[("group.streams.heartbeat.interval.ms", 1)]),
    key(
        "streams.initial.rebalance.delay.ms",
        Kind::Int,
        Text("3000"),
        AtLeast(0),
    )
    .supported(
        "How long a streams group that was empty waits for further members before it assigns \
         tasks, in milliseconds.",
    )
    .broker(&[("group.streams.initial.rebalance.delay.ms", 1)]),
    key(
        "streams.num.standby.replicas",
        Kind::Int,
        Text("0"),
        AtLeast(0),
    )
    .supported("The number of standby replicas of each stateful task of a streams group.")
    .broker(&[("group.streams.num.standby.replicas", 1)]),
    key(
        "streams.num.warmup.replicas",
        Kind::Int,
        Text("2"),
        AtLeast(0),
    )
    .internal()
    .broker(&[("group.streams.num.warmup.replicas", 1)]),
    key(
        "streams.rack.aware.assignment.tags",
        Kind::List,
        Text(""),
        Items,
    )
    .supported(
        "The keys of the client tags in which the copies of a task of a streams group should \
         differ.",
    )
    .broker(&[("group.streams.rack.aware.assignment.tags", 1)]),
    key(
        "streams.session.timeout.ms",
        Kind::Int,
        Text("45000"),
        AtLeast(1),
    )
    .supported(
        "A member of a streams group is removed after this many milliseconds without a heartbeat.",
    )
    .broker(&[("group.streams.session.timeout.ms", 1)]),
    key(
        "streams.task.offset.interval.ms",
        Kind::Int,
        Text("60000"),
        AtLeast(1),
    )
    .internal()
    .broker(&[("group.streams.task.offset.interval.ms", 1)]),
];
