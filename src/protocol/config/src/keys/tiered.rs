//! The table of Kafka 4.4.0's broker keys for tiered storage.

use crate::key::Check::{Any, AtLeast, BetweenReal, NonEmpty};
use crate::key::Default::{Null, Text};
use crate::key::{Key, Kind, key};

/// Kafka's default for where the metadata of remote segments is kept.
const TOPIC_BASED_MANAGER: &str =
    "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager";

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key(
        "follower.fetch.last.tiered.offset.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported(
        "Whether an empty follower of a tiered partition starts after the last tiered offset, \
         and not at the leader's first local one.",
    ),
    key(
        "remote.fetch.max.wait.ms",
        Kind::Int,
        Text("500"),
        AtLeast(1),
    )
    .supported("The longest time that a fetch waits for the object store, in milliseconds."),
    key(
        "remote.list.offsets.request.timeout.ms",
        Kind::Long,
        Text("30000"),
        AtLeast(1),
    )
    .supported(
        "The longest time that ListOffsets waits for the object store, in milliseconds, if the \
         request has no timeout.",
    ),
    key(
        "remote.log.index.file.cache.total.size.bytes",
        Kind::Long,
        Text("1073741824"),
        AtLeast(1),
    ),
    key(
        "remote.log.index.file.cache.ttl.ms",
        Kind::Long,
        Text("900000"),
        AtLeast(-1),
    )
    .internal(),
    key(
        "remote.log.manager.copier.thread.pool.size",
        Kind::Int,
        Text("10"),
        AtLeast(1),
    )
    .supported(
        "The most segments that a broker copies to the object store at once. A change takes \
         effect at the next start.",
    ),
    key(
        "remote.log.manager.copy.max.bytes.per.second",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(1),
    )
    .supported("The most bytes per second that a broker copies to the object store."),
    key(
        "remote.log.manager.copy.quota.window.num",
        Kind::Int,
        Text("11"),
        AtLeast(1),
    ),
    key(
        "remote.log.manager.copy.quota.window.size.seconds",
        Kind::Int,
        Text("1"),
        AtLeast(1),
    ),
    key(
        "remote.log.manager.expiration.thread.pool.size",
        Kind::Int,
        Text("10"),
        AtLeast(1),
    ),
    key(
        "remote.log.manager.fetch.max.bytes.per.second",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(1),
    )
    .supported(
        "The most bytes per second that a broker reads from the object store for consumers.",
    ),
    key(
        "remote.log.manager.fetch.quota.window.num",
        Kind::Int,
        Text("11"),
        AtLeast(1),
    ),
    key(
        "remote.log.manager.fetch.quota.window.size.seconds",
        Kind::Int,
        Text("1"),
        AtLeast(1),
    ),
    key(
        "remote.log.manager.follower.thread.pool.size",
        Kind::Int,
        Text("2"),
        AtLeast(1),
    ),
    key(
        "remote.log.manager.task.interval.ms",
        Kind::Long,
        Text("30000"),
        AtLeast(1),
    )
    .supported(
        "How often a leader looks for segments to copy to the object store or to delete there, \
         in milliseconds.",
    ),
    key(
        "remote.log.manager.task.retry.backoff.max.ms",
        Kind::Long,
        Text("30000"),
        AtLeast(1),
    )
    .supported("The longest pause after a failure of the object store, in milliseconds.")
    .internal(),
    key(
        "remote.log.manager.task.retry.backoff.ms",
        Kind::Long,
        Text("500"),
        AtLeast(1),
    )
    .supported("The first pause after a failure of the object store, in milliseconds.")
    .internal(),
    key(
        "remote.log.manager.task.retry.jitter",
        Kind::Double,
        Text("0.2"),
        BetweenReal(0.0, 0.5),
    )
    .internal(),
    key(
        "remote.log.manager.thread.pool.size",
        Kind::Int,
        Text("2"),
        AtLeast(1),
    ),
    key(
        "remote.log.metadata.custom.metadata.max.bytes",
        Kind::Int,
        Text("128"),
        AtLeast(0),
    ),
    key(
        "remote.log.metadata.manager.class.name",
        Kind::Text,
        Text(TOPIC_BASED_MANAGER),
        NonEmpty,
    ),
    key(
        "remote.log.metadata.manager.class.path",
        Kind::Text,
        Null,
        Any,
    ),
    key(
        "remote.log.metadata.manager.impl.prefix",
        Kind::Text,
        Text("rlmm.config."),
        NonEmpty,
    ),
    key(
        "remote.log.metadata.manager.listener.name",
        Kind::Text,
        Null,
        NonEmpty,
    ),
    key(
        "remote.log.reader.max.pending.tasks",
        Kind::Int,
        Text("100"),
        AtLeast(1),
    ),
    key(
        "remote.log.reader.threads",
        Kind::Int,
        Text("10"),
        AtLeast(1),
    ),
    key(
        "remote.log.storage.manager.class.name",
        Kind::Text,
        Null,
        NonEmpty,
    )
    .supported(
        "Not needed. Only Aiven's io.aiven.kafka.tieredstorage.RemoteStorageManager is \
         accepted, whose settings Milena understands.",
    ),
    key(
        "remote.log.storage.manager.class.path",
        Kind::Text,
        Null,
        Any,
    ),
    key(
        "remote.log.storage.manager.impl.prefix",
        Kind::Text,
        Text("rsm.config."),
        NonEmpty,
    ),
    key(
        "remote.log.storage.system.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported(
        "Whether topics can use tiered storage. If it is not set, milena.remote.storage.url \
         switches it on. Controllers need one of the two as well.",
    ),
];
