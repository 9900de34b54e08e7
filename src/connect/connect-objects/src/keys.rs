//! The keys of Confluent's S3 sink.

use milena_connect_api::KeyType::{Boolean, Class, Int, List, Long, Password, String};
use milena_connect_api::{Config, Key, Problem};
use milena_connect_convert::KeptNulls;
use milena_zone::Zone;

/// The keys that Aiven's class has too.
pub const COMMON: &[Key] = &[
    Key::optional(
        "aws.access.key.id",
        String,
        "The access key. Without it, the worker's environment logs in.",
    ),
    Key::optional(
        "aws.secret.access.key",
        Password,
        "The secret of the access key.",
    ),
    Key::optional("avro.codec", String, "The compression of Avro.")
        .one_of(&["null", "deflate", "snappy"])
        .or("null"),
    Key::optional(
        "connect.meta.data",
        Boolean,
        "Whether Avro schemas carry Connect's properties.",
    )
    .or("true"),
    Key::optional(
        "allow.optional.map.keys",
        Boolean,
        "Whether a map with optional string keys is a map in Avro.",
    )
    .or("false"),
    Key::optional(
        "buffer.max.bytes",
        Long,
        "The memory for the records of a task. Above it, objects end early.",
    )
    .at_least(1)
    .or("134217728"),
    Key::optional(
        "s3.send.digest",
        Boolean,
        "Whether each write has a checksum, which Object Lock demands.",
    )
    .or("false"),
    KeptNulls::KEY,
];

/// The other keys that the sink reads.
pub const KEYS: &[Key] = &[
    Key::required("s3.bucket.name", String, "The bucket."),
    Key::optional("s3.region", String, "The region of the bucket.").or("us-west-2"),
    Key::optional(
        "store.url",
        String,
        "The address of a store other than Amazon's.",
    ),
    Key::optional(
        "s3.credentials.provider.class",
        Class,
        "The default chain of providers, or that for environment variables.",
    ),
    Key::optional(
        "s3.path.style.access.enabled",
        Boolean,
        "Whether the bucket is in the path, and not in the host name.",
    )
    .or("true"),
    Key::optional("s3.ssea.name", String, "The encryption by the store.")
        .one_of(&["", "AES256", "aws:kms"]),
    Key::optional("s3.sse.kms.key.id", String, "The key for `aws:kms`."),
    Key::optional(
        "s3.part.size",
        Int,
        "Larger objects are uploaded in parts of this size.",
    )
    .at_least(5 << 20)
    .or("26214400"),
    Key::optional("storage.class", Class, "The kind of store.")
        .one_of(&["io.confluent.connect.s3.storage.S3Storage"]),
    // Formats
    Key::required("format.class", Class, "The format of the objects."),
    Key::optional(
        "s3.compression.type",
        String,
        "The compression of JSON and bytes.",
    )
    .one_of(&["none", "gzip"])
    .or("none"),
    Key::optional(
        "s3.compression.level",
        Int,
        "The level of gzip, up to 9; -1 is its default.",
    )
    .at_least(-1)
    .or("-1"),
    Key::optional("json.decimal.format", String, "How JSON shows decimals.")
        .one_of(&["BASE64", "NUMERIC"])
        .or("BASE64"),
    Key::optional(
        "format.bytearray.extension",
        String,
        "The end of the names of objects with bytes.",
    )
    .or(".bin"),
    Key::optional(
        "format.bytearray.separator",
        String,
        "What follows the bytes of each record; a line feed by default.",
    ),
    Key::optional(
        "enhanced.avro.schema.support",
        Boolean,
        "Whether Avro schemas keep their enums.",
    )
    .or("true"),
    Key::optional("parquet.codec", String, "The compression of Parquet.")
        .one_of(&["none", "uncompressed", "snappy", "gzip"])
        .or("snappy"),
    Key::optional("behavior.on.null.values", String, "What a tombstone does.")
        .one_of(&["fail", "ignore"])
        .or("fail"),
    Key::optional(
        "report.null.values.to.dlq",
        Boolean,
        "Whether ignored tombstones go to the dead letter queue.",
    )
    .or("true"),
    // Names
    Key::optional(
        "topics.dir",
        String,
        "The directory above those of the topics.",
    )
    .or("topics"),
    Key::optional("directory.delim", String, "What separates directories.").or("/"),
    Key::optional(
        "file.delim",
        String,
        "What separates topic, partition and offset in a name.",
    )
    .or("+"),
    Key::optional(
        "filename.offset.zero.pad.width",
        Int,
        "The digits of the offset in a name.",
    )
    .at_least(0)
    .or("10"),
    Key::optional(
        "partitioner.class",
        Class,
        "What chooses the directory of a record.",
    )
    .or("io.confluent.connect.storage.partitioner.DefaultPartitioner"),
    Key::optional(
        "partition.field.name",
        List,
        "The fields of the `FieldPartitioner`.",
    ),
    Key::optional(
        "partition.duration.ms",
        Long,
        "The span of a directory of the `TimeBasedPartitioner`.",
    )
    .or("-1"),
    Key::optional(
        "path.format",
        String,
        "The directories of the `TimeBasedPartitioner`, as a pattern of Joda-Time.",
    ),
    Key::optional("locale", String, "The language of names in `path.format`."),
    Key::optional(
        "timezone",
        String,
        "The zone of directories and of the schedule; UTC by default.",
    ),
    Key::optional(
        "timestamp.extractor",
        String,
        "The time of a record: Wallclock, Record or RecordField.",
    )
    .or("Wallclock"),
    Key::optional("timestamp.field", String, "The field for `RecordField`.").or("timestamp"),
    // Rotation
    Key::required(
        "flush.size",
        Int,
        "The records of a partition that are written together.",
    )
    .at_least(1),
    Key::optional(
        "rotate.interval.ms",
        Long,
        "The longest span of record times in an object.",
    )
    .or("-1"),
    Key::optional(
        "rotate.schedule.interval.ms",
        Long,
        "Objects are written at these intervals from midnight.",
    )
    .or("-1"),
    Key::optional(
        "rotate.file.on.partition.change",
        Boolean,
        "Whether a new directory ends objects, with `rotate.interval.ms`.",
    )
    .or("true"),
    Key::optional(
        "partitioner.max.open.files",
        Int,
        "The most unfinished objects of a partition; -1 for no limit.",
    )
    .at_least(-1)
    .or("-1"),
    Key::optional(
        "schema.compatibility",
        String,
        "With NONE, a change of the schema ends objects.",
    )
    .one_of(&["NONE", "BACKWARD", "FORWARD", "FULL"])
    .or("NONE"),
];

/// Keys that ask for something that the sink cannot do, each with the value that asks for nothing.
pub const UNSUPPORTED: &[(&str, &str)] = &[
    ("store.kafka.keys", "false"),
    ("store.kafka.headers", "false"),
    ("s3.object.tagging", "false"),
    ("s3.acl.canned", "private"),
    ("s3.sse.customer.key", ""),
    ("s3.proxy.url", ""),
    ("s3.wan.mode", "false"),
    ("s3.schema.partition.affix.type", "NONE"),
];

/// Refuses the keys that the sink cannot follow. The messages leave out values, which may be
/// secret.
pub fn unsupported(config: &Config, keys: &[(&str, &str)]) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (key, harmless) in keys {
        let value = config.get(key).unwrap_or_default();
        if !value.is_empty() && !value.eq_ignore_ascii_case(harmless) {
            let message = format!("Milena's S3 sink does not support {key}");
            problems.push(Problem::new(*key, message));
        }
    }
    problems
}

/// Names a key that works, but not as in the original.
pub fn warning(config: &Config) -> Option<&'static str> {
    let compatibility = config.get("schema.compatibility")?;
    (!compatibility.eq_ignore_ascii_case("NONE"))
        .then_some("`schema.compatibility` converts no record: each schema has objects of its own")
}

/// The time zone that `key` names; UTC by default.
pub fn zone(config: &Config, key: &str) -> Result<Zone, Problem> {
    match text(config, key) {
        "" => Ok(Zone::utc()),
        id => Zone::parse(id).ok_or_else(|| invalid(config, key, "No time zone has this name")),
    }
}

/// The value of `key`, or the empty string.
pub fn text<'a>(config: &'a Config, key: &str) -> &'a str {
    config.get(key).unwrap_or_default()
}

/// Whether `key` has `value`, in any case.
pub fn is(config: &Config, key: &str, value: &str) -> bool {
    text(config, key).eq_ignore_ascii_case(value)
}

/// The value of a key with a number, if it is above zero.
pub fn positive(config: &Config, key: &str) -> Option<i64> {
    text(config, key).parse().ok().filter(|number| *number > 0)
}

/// The same as a count, where no number means no limit.
pub fn limit(config: &Config, key: &str) -> usize {
    let number = positive(config, key).and_then(|number| usize::try_from(number).ok());
    number.unwrap_or(usize::MAX)
}

/// Refuses the value of `key`.
pub fn invalid(config: &Config, key: &str, reason: impl std::fmt::Display) -> Problem {
    Problem::invalid(key, text(config, key), reason)
}
