//! The table of Kafka 4.4.0's topic keys, with the broker keys that set their defaults.

use crate::key::Check::{
    Any, AtLeast, Between, BetweenReal, Each, GzipLevel, OneOf, ThrottledReplicas,
};
use crate::key::Default::{Null, Text};
use crate::key::{Key, Kind, key};
use crate::subject_strategy::STRATEGIES;

/// The keys with type, default, check, and the broker keys for their default, in order of names.
pub(super) static KEYS: &[Key] = &[
    key(
        "cleanup.policy",
        Kind::List,
        Text("delete"),
        Each(&["compact", "delete"]),
    )
    .supported(
        "What happens to old records: `delete` removes old segments, `compact` keeps the last \
         value of each key. Both can be given.",
    )
    .broker(&[("log.cleanup.policy", 1)]),
    key("compression.gzip.level", Kind::Int, Text("-1"), GzipLevel)
        .supported(
            "The compression level if `compression.type` is gzip. -1 is the default of zlib.",
        )
        .broker(&[("compression.gzip.level", 1)]),
    key(
        "compression.lz4.level",
        Kind::Int,
        Text("9"),
        Between(1, 17),
    )
    .supported(
        "The compression level if `compression.type` is lz4. 9 selects the fast compressor, as in \
         Kafka. Every other level selects the high-compression one.",
    )
    .broker(&[("compression.lz4.level", 1)]),
    key(
        "compression.type",
        Kind::Text,
        Text("producer"),
        OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]),
    )
    .supported(
        "The codec in which record batches are stored. `producer` stores them as the producer sent \
         them.",
    )
    .broker(&[("compression.type", 1)]),
    key(
        "compression.zstd.level",
        Kind::Int,
        Text("3"),
        Between(-131_072, 22),
    )
    .supported("The compression level if `compression.type` is zstd.")
    .broker(&[("compression.zstd.level", 1)]),
    // Confluent's keys. They count as internal, so that a topic without them is described as in
    // Kafka.
    key(
        "confluent.key.schema.validation",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .internal()
    .supported(
        "Whether the broker refuses records whose key has no schema id that is registered for its \
         subject.",
    ),
    key(
        "confluent.key.subject.name.strategy",
        Kind::Text,
        Text(STRATEGIES[0]),
        OneOf(&STRATEGIES),
    )
    .internal()
    .supported("The subjects against which the schema ids of keys are validated."),
    key(
        "confluent.value.schema.validation",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .internal()
    .supported(
        "Whether the broker refuses records whose value has no schema id that is registered for \
         its subject.",
    ),
    key(
        "confluent.value.subject.name.strategy",
        Kind::Text,
        Text(STRATEGIES[0]),
        OneOf(&STRATEGIES),
    )
    .internal()
    .supported("The subjects against which the schema ids of values are validated."),
    key(
        "delete.retention.ms",
        Kind::Long,
        Text("86400000"),
        AtLeast(0),
    )
    .supported(
        "How long tombstones and transaction markers are kept after the first compaction that read \
         them, in milliseconds.",
    )
    .broker(&[("log.cleaner.delete.retention.ms", 1)]),
    key(
        "errors.deadletterqueue.group.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported("Whether share groups may write their dead letters to this topic."),
    key(
        "file.delete.delay.ms",
        Kind::Long,
        Text("60000"),
        AtLeast(0),
    )
    .supported(
        "How long the files of deleted segments and topics stay on disk under another name, in \
         milliseconds.",
    )
    .broker(&[("log.segment.delete.delay.ms", 1)]),
    key(
        "flush.messages",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(1),
    )
    .milena_default("1")
    .supported(
        "The number of records after which the log is flushed to disk. With 1, the default in \
         Milena, a record is on disk before it is acknowledged.",
    )
    .broker(&[("log.flush.interval.messages", 1)]),
    key(
        "flush.ms",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(0),
    )
    .supported(
        "The longest time that records stay in memory before they are flushed to disk, in \
         milliseconds. Used only if `flush.messages` is not 1. `log.flush.scheduler.interval.ms` \
         does not delay it.",
    )
    .broker(&[
        ("log.flush.interval.ms", 1),
        ("log.flush.scheduler.interval.ms", 1),
    ]),
    key(
        "follower.replication.throttled.replicas",
        Kind::List,
        Text(""),
        ThrottledReplicas,
    )
    .supported(
        "The replicas, as partition:broker, to which follower.replication.throttled.rate applies. \
         * means all.",
    ),
    key("index.interval.bytes", Kind::Int, Text("4096"), AtLeast(0))
        .supported("The number of bytes of records between two entries of an index.")
        .broker(&[("log.index.interval.bytes", 1)]),
    key("internal.segment.bytes", Kind::Int, Null, Any).internal(),
    key(
        "leader.replication.throttled.replicas",
        Kind::List,
        Text(""),
        ThrottledReplicas,
    )
    .supported(
        "The replicas, as partition:broker, to which leader.replication.throttled.rate applies. * \
         means all.",
    ),
    key("local.retention.bytes", Kind::Long, Text("-2"), AtLeast(-2))
    .supported(
        "The size of a tiered partition on disk, in bytes, above which copied segments are \
         deleted there. -2 means retention.bytes, and -1 no limit.",
    )
        .broker(&[("log.local.retention.bytes", 1)]),
    key("local.retention.ms", Kind::Long, Text("-2"), AtLeast(-2))
    .supported(
        "How long the copied segments of a tiered partition stay on disk, in milliseconds. -2 \
         means retention.ms, and -1 no limit.",
    )
        .broker(&[("log.local.retention.ms", 1)]),
    key(
        "max.compaction.lag.ms",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(1),
    )
    .supported(
        "A record that is older than this many milliseconds is compacted, even if \
         min.cleanable.dirty.ratio is not reached.",
    )
    .broker(&[("log.cleaner.max.compaction.lag.ms", 1)]),
    key(
        "max.decompressed.message.bytes",
        Kind::Int,
        Text("2147483639"),
        Between(1, 2_147_483_639),
    )
    .milena_default("268435456")
    .supported(
        "The largest size of a batch's records after decompression, in bytes. Milena applies the \
         limit to the whole batch, not to each record, and never allows more than 268435456 (256 \
         MiB).",
    )
    .broker(&[("max.decompressed.message.bytes", 1)]),
    key("max.message.bytes", Kind::Int, Text("1048588"), AtLeast(0))
        .supported("The largest size of a record batch, in bytes, with its header.")
        .broker(&[("message.max.bytes", 1)]),
    key(
        "message.timestamp.after.max.ms",
        Kind::Long,
        Text("3600000"),
        AtLeast(0),
    )
    .supported("How far a record's timestamp may be ahead of the broker's clock, in milliseconds.")
    .broker(&[("log.message.timestamp.after.max.ms", 1)]),
    key(
        "message.timestamp.before.max.ms",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(0),
    )
    .supported("How far a record's timestamp may be behind the broker's clock, in milliseconds.")
    .broker(&[("log.message.timestamp.before.max.ms", 1)]),
    key(
        "message.timestamp.type",
        Kind::Text,
        Text("CreateTime"),
        OneOf(&["CreateTime", "LogAppendTime"]),
    )
    .supported(
        "Whether a record keeps the timestamp of its producer (CreateTime) or gets the time of the \
         append (LogAppendTime).",
    )
    .broker(&[("log.message.timestamp.type", 1)]),
    key("milena.deletion.protection", Kind::Boolean, Text("false"), Any)
    .internal()
    .supported(
        "Whether requests to delete the topic or its records are refused. Retention and \
         compaction go on.",
    ),
    key("milena.remote.restore.from", Kind::Text, Null, Any)
    .internal()
    .supported(
        "The directory in the object store, NAME-TOPICID, whose segments the topic begins with. \
         `milena topic restore` sets it, and it never changes.",
    ),
    key(
        "min.cleanable.dirty.ratio",
        Kind::Double,
        Text("0.5"),
        BetweenReal(0.0, 1.0),
    )
    .supported(
        "A log is compacted when more than this part of it, between 0 and 1, was written since the \
         last compaction.",
    )
    .broker(&[("log.cleaner.min.cleanable.ratio", 1)]),
    key("min.compaction.lag.ms", Kind::Long, Text("0"), AtLeast(0))
        .supported("A record is not compacted before it is this many milliseconds old.")
        .broker(&[("log.cleaner.min.compaction.lag.ms", 1)]),
    key("min.insync.replicas", Kind::Int, Text("1"), AtLeast(1))
        .supported(
            "The number of replicas that must be in sync for a write with acks=all to be accepted.",
        )
        .broker(&[("min.insync.replicas", 1)]),
    key("preallocate", Kind::Boolean, Text("false"), Any)
        .supported("Whether the file of a new segment is allocated at its full size.")
        .broker(&[("log.preallocate", 1)]),
    key("remote.copy.lag.bytes", Kind::Long, Text("-1"), AtLeast(-1))
    .supported(
        "A closed segment is copied once this many bytes follow it, or remote.copy.lag.ms has \
         passed. 0 means at once, and -1 local.retention.bytes.",
    )
        .broker(&[("log.remote.copy.lag.bytes", 1)]),
    key("remote.copy.lag.ms", Kind::Long, Text("0"), AtLeast(-1))
    .supported(
        "A closed segment is copied once it is this many milliseconds old, or \
         remote.copy.lag.bytes is reached. 0 means at once, and -1 local.retention.ms.",
    )
        .broker(&[("log.remote.copy.lag.ms", 1)]),
    key("remote.log.copy.disable", Kind::Boolean, Text("false"), Any)
    .supported(
        "Whether copying to the object store stops. What is there stays readable.",
    ),
    key(
        "remote.log.delete.on.disable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported(
        "Whether switching remote.storage.enable off deletes the topic's objects. It cannot be \
         switched off otherwise.",
    ),
    key("remote.storage.enable", Kind::Boolean, Text("false"), Any)
    .supported(
        "Whether closed segments are copied to the object store, so that the disk needs to hold \
         only the newest ones.",
    ),
    key("retention.bytes", Kind::Long, Text("-1"), Any)
        .supported(
            "The largest size of a partition, in bytes, before old segments are deleted. -1 means \
             no limit.",
        )
        .broker(&[("log.retention.bytes", 1)]),
    key("retention.ms", Kind::Long, Text("604800000"), AtLeast(-1))
        .supported("How long records are kept, in milliseconds. -1 means no limit.")
        .broker(&[
            ("log.retention.ms", 1),
            ("log.retention.minutes", 60_000),
            ("log.retention.hours", 3_600_000),
        ]),
    key(
        "segment.bytes",
        Kind::Int,
        Text("1073741824"),
        AtLeast(1_048_576),
    )
    .supported("The largest size of a segment file, in bytes.")
    .broker(&[("log.segment.bytes", 1)]),
    key(
        "segment.index.bytes",
        Kind::Int,
        Text("10485760"),
        AtLeast(4),
    )
    .supported(
        "The largest size of an offset index, in bytes. When it is reached, a new segment is \
         started.",
    )
    .broker(&[("log.index.size.max.bytes", 1)]),
    key("segment.jitter.ms", Kind::Long, Text("0"), AtLeast(0))
        .supported(
            "The largest random time, in milliseconds, that is subtracted from `segment.ms`, so \
             that partitions do not all start new segments at once.",
        )
        .broker(&[
            ("log.roll.jitter.ms", 1),
            ("log.roll.jitter.hours", 3_600_000),
        ]),
    key("segment.ms", Kind::Long, Text("604800000"), AtLeast(1))
        .supported(
            "A new segment is started after this many milliseconds, even if the last one is not \
             full.",
        )
        .broker(&[("log.roll.ms", 1), ("log.roll.hours", 3_600_000)]),
    key(
        "unclean.leader.election.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported(
        "Whether a replica that is not in sync can become the leader if no other replica can. \
         Records can be lost.",
    )
    .broker(&[("unclean.leader.election.enable", 1)]),
];
