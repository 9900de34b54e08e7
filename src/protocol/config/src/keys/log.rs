//! The table of Kafka 4.4.0's broker keys for logs, topics and retention.

use crate::key::Check::{
    Any, AtLeast, Between, BetweenReal, Each, GzipLevel, Items, OneOf, SomeItems,
};
use crate::key::Default::{Null, Text};
use crate::key::{Key, Kind, key};

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key(
        "auto.create.topics.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .supported("Whether a metadata request for a topic that does not exist creates the topic."),
    key("compression.gzip.level", Kind::Int, Text("-1"), GzipLevel).supported(
        "The compression level if `compression.type` is gzip. -1 is the default of zlib.",
    ),
    key(
        "compression.lz4.level",
        Kind::Int,
        Text("9"),
        Between(1, 17),
    )
    .supported(
        "The compression level if `compression.type` is lz4. 9 selects the fast compressor, as in \
         Kafka. Every other level selects the high-compression one.",
    ),
    key(
        "compression.type",
        Kind::Text,
        Text("producer"),
        OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]),
    )
    .supported(
        "The codec in which record batches are stored. `producer` stores them as the producer sent \
         them.",
    ),
    key(
        "compression.zstd.level",
        Kind::Int,
        Text("3"),
        Between(-131_072, 22),
    )
    .supported("The compression level if `compression.type` is zstd."),
    key("cordoned.log.dirs", Kind::List, Text(""), Items).supported(
        "Log directories that get no new partitions, written as in log.dirs. * means all of them. \
         This can be changed while a broker runs.",
    ),
    key("default.replication.factor", Kind::Int, Text("1"), Any)
        .supported("The replication factor of a topic that is created without one."),
    key("delete.topic.enable", Kind::Boolean, Text("true"), Any)
        .supported("Whether topics can be deleted."),
    key(
        "log.cleaner.backoff.ms",
        Kind::Long,
        Text("15000"),
        AtLeast(0),
    )
    .supported(
        "How long the cleaner waits, in milliseconds, if no log needs compaction. Milena waits at \
         least 100 ms.",
    ),
    key(
        "log.cleaner.dedupe.buffer.size",
        Kind::Long,
        Text("134217728"),
        Any,
    )
    .supported(
        "The memory for keys during compaction, in bytes. One key takes 24 bytes. A log with more \
         keys is compacted in several passes.",
    ),
    key(
        "log.cleaner.delete.retention.ms",
        Kind::Long,
        Text("86400000"),
        AtLeast(0),
    ),
    key("log.cleaner.enable", Kind::Boolean, Text("true"), Any)
        .supported("Whether topics with `cleanup.policy=compact` are compacted."),
    key(
        "log.cleaner.io.buffer.load.factor",
        Kind::Double,
        Text("0.9"),
        Any,
    )
    .supported(
        "The part of log.cleaner.dedupe.buffer.size that is filled with keys, between 0 and 1.",
    ),
    key(
        "log.cleaner.io.buffer.size",
        Kind::Int,
        Text("524288"),
        AtLeast(0),
    ),
    key(
        "log.cleaner.io.max.bytes.per.second",
        Kind::Double,
        Text("1.7976931348623157E308"),
        Any,
    )
    .supported("The most bytes per second that compaction reads and writes."),
    key(
        "log.cleaner.max.compaction.lag.ms",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(1),
    ),
    key(
        "log.cleaner.min.cleanable.ratio",
        Kind::Double,
        Text("0.5"),
        BetweenReal(0.0, 1.0),
    ),
    key(
        "log.cleaner.min.compaction.lag.ms",
        Kind::Long,
        Text("0"),
        AtLeast(0),
    ),
    key("log.cleaner.threads", Kind::Int, Text("1"), AtLeast(0)).supported(
        "How many partitions are compacted at the same time. Each log directory gets an equal \
         share, rounded up.",
    ),
    key(
        "log.cleanup.policy",
        Kind::List,
        Text("delete"),
        Each(&["compact", "delete"]),
    ),
    key("log.dir", Kind::List, Text("/tmp/kafka-logs"), SomeItems)
        .milena_default("./data")
        .supported("The log directory. Used only if `log.dirs` is not set."),
    key(
        "log.dir.failure.timeout.ms",
        Kind::Long,
        Text("30000"),
        AtLeast(1),
    ),
    key("log.dirs", Kind::List, Null, SomeItems)
        .supported("The log directories, separated by commas."),
    key(
        "log.flush.interval.messages",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(1),
    )
    .milena_default("1")
    .supported(
        "The number of records after which a partition is flushed to disk. With 1, the default in \
         Milena, a record is on disk before it is acknowledged, and one flush serves all requests \
         that wait for it. With any other value, `log.flush.interval.ms` and the operating system \
         decide when to flush, as in Kafka.",
    ),
    key("log.flush.interval.ms", Kind::Long, Null, Any),
    key(
        "log.flush.offset.checkpoint.interval.ms",
        Kind::Int,
        Text("60000"),
        AtLeast(0),
    )
    .supported(
        "How often the recovery points are written, in milliseconds. After a crash, a log is \
         checked only from its recovery point.",
    ),
    key(
        "log.flush.scheduler.interval.ms",
        Kind::Long,
        Text("9223372036854775807"),
        Any,
    ),
    key(
        "log.flush.start.offset.checkpoint.interval.ms",
        Kind::Int,
        Text("60000"),
        AtLeast(0),
    ),
    key(
        "log.index.interval.bytes",
        Kind::Int,
        Text("4096"),
        AtLeast(0),
    )
    .supported("The number of bytes of records between two entries of an index."),
    key(
        "log.index.size.max.bytes",
        Kind::Int,
        Text("10485760"),
        AtLeast(4),
    )
    .supported(
        "The largest size of an offset index, in bytes. When it is reached, a new segment is \
         started.",
    ),
    key(
        "log.initial.task.delay.ms",
        Kind::Long,
        Text("30000"),
        AtLeast(0),
    )
    .supported(
        "The time between the start of a broker and its first retention check, in milliseconds.",
    )
    .internal(),
    key(
        "log.local.retention.bytes",
        Kind::Long,
        Text("-2"),
        AtLeast(-2),
    ),
    key(
        "log.local.retention.ms",
        Kind::Long,
        Text("-2"),
        AtLeast(-2),
    ),
    key(
        "log.message.timestamp.after.max.ms",
        Kind::Long,
        Text("3600000"),
        AtLeast(0),
    )
    .supported("How far a record's timestamp may be ahead of the broker's clock, in milliseconds."),
    key(
        "log.message.timestamp.before.max.ms",
        Kind::Long,
        Text("9223372036854775807"),
        AtLeast(0),
    )
    .supported("How far a record's timestamp may be behind the broker's clock, in milliseconds."),
    key(
        "log.message.timestamp.type",
        Kind::Text,
        Text("CreateTime"),
        OneOf(&["CreateTime", "LogAppendTime"]),
    )
    .supported(
        "Whether a record keeps the timestamp of its producer (CreateTime) or gets the time of the \
         append (LogAppendTime).",
    ),
    key("log.preallocate", Kind::Boolean, Text("false"), Any)
        .supported("Whether the file of a new segment is allocated at its full size."),
    key(
        "log.remote.copy.lag.bytes",
        Kind::Long,
        Text("-1"),
        AtLeast(-1),
    ),
    key("log.remote.copy.lag.ms", Kind::Long, Text("0"), AtLeast(-1)),
    key("log.retention.bytes", Kind::Long, Text("-1"), Any).supported(
        "The largest size of a partition, in bytes, before old segments are deleted. -1 means no \
         limit.",
    ),
    key(
        "log.retention.check.interval.ms",
        Kind::Long,
        Text("300000"),
        AtLeast(1),
    )
    .supported(
        "How often the broker looks for segments that retention allows it to delete, in \
         milliseconds.",
    ),
    key("log.retention.hours", Kind::Int, Text("168"), Any)
        .supported("How long records are kept, in hours. -1 means no limit."),
    key("log.retention.minutes", Kind::Int, Null, Any)
        .supported("How long records are kept, in minutes. Overrides `log.retention.hours`."),
    key("log.retention.ms", Kind::Long, Null, Any).supported(
        "How long records are kept, in milliseconds. -1 means no limit. Overrides \
         `log.retention.minutes`.",
    ),
    key("log.roll.hours", Kind::Int, Text("168"), AtLeast(1)).supported(
        "A new segment is started after this many hours, even if the last one is not full.",
    ),
    key("log.roll.jitter.hours", Kind::Int, Text("0"), AtLeast(0)).supported(
        "The largest random time, in hours, that is subtracted from `log.roll.hours`, so that \
         partitions do not all start new segments at once.",
    ),
    key("log.roll.jitter.ms", Kind::Long, Null, Any).supported(
        "The largest random time, in milliseconds, that is subtracted from `log.roll.ms`. \
         Overrides `log.roll.jitter.hours`.",
    ),
    key("log.roll.ms", Kind::Long, Null, Any).supported(
        "A new segment is started after this many milliseconds, even if the last one is not full. \
         Overrides `log.roll.hours`.",
    ),
    key(
        "log.segment.bytes",
        Kind::Int,
        Text("1073741824"),
        AtLeast(1_048_576),
    )
    .supported("The largest size of a segment file, in bytes."),
    key(
        "log.segment.delete.delay.ms",
        Kind::Long,
        Text("60000"),
        AtLeast(0),
    )
    .supported(
        "How long the files of deleted segments and topics stay on disk under another name, in \
         milliseconds.",
    ),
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
    ),
    key("message.max.bytes", Kind::Int, Text("1048588"), AtLeast(0)).supported(
        "The largest size of a record batch, in bytes, with its header and after compression by \
         the producer.",
    ),
    key("min.insync.replicas", Kind::Int, Text("1"), AtLeast(1)).supported(
        "The number of replicas that must be in sync for a write with acks=all to be accepted.",
    ),
    key("num.partitions", Kind::Int, Text("1"), AtLeast(1))
        .supported("The number of partitions of a topic that is created without one."),
    key(
        "num.recovery.threads.per.data.dir",
        Kind::Int,
        Text("2"),
        AtLeast(1),
    ),
    key(
        "unclean.leader.election.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    ),
    key(
        "unclean.leader.election.interval.ms",
        Kind::Long,
        Text("300000"),
        AtLeast(1),
    )
    .internal()
    .supported(
        "How often, in milliseconds, the controller looks for partitions without a leader whose \
         topics allow unclean leader election.",
    ),
];
