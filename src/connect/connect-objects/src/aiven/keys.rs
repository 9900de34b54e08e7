//! The keys of Aiven's S3 sink.

use milena_connect_api::KeyType::{Boolean, Class, Int, List, Password, String};
use milena_connect_api::{Config, Key};

use crate::format::Compression;
use crate::keys::{is, text};

pub const TYPE: &str = "format.output.type";
pub const FIELDS: &str = "format.output.fields";
pub const COMPRESSION: &str = "file.compression.type";
pub const TEMPLATE: &str = "file.name.template";
pub const PREFIX: &str = "aws.s3.prefix";

const COMPRESSIONS: &[&str] = &["none", "gzip", "snappy", "zstd"];
const TIME_SOURCES: &[&str] = &["wallclock", "event"];
const FORMER: &str = "The former name of another key.";

pub const KEYS: &[Key] = &[
    Key::optional("aws.s3.bucket.name", String, "The bucket."),
    Key::optional("aws.s3.region", String, "Its region; us-east-1 by default."),
    Key::optional("aws.s3.endpoint", String, "A store other than Amazon's."),
    Key::optional("aws.credentials.provider", Class, "Where keys come from."),
    Key::optional("aws.s3.sse.algorithm", String, "The store's encryption.")
        .one_of(&["AES256", "aws:kms"]),
    Key::optional("aws.s3.part.size.bytes", Int, "The size of a part.")
        .at_least(1)
        .or("5242880"),
    // Formats
    Key::optional(TYPE, String, "The format of the objects.")
        .one_of(&["csv", "json", "jsonl", "avro", "parquet"])
        .or("csv"),
    Key::optional(FIELDS, List, "The parts of a record; the value by default."),
    Key::optional(
        "format.output.fields.value.encoding",
        String,
        "How CSV shows values.",
    )
    .one_of(&["base64", "none"])
    .or("base64"),
    Key::optional(
        "format.output.envelope",
        Boolean,
        "Whether a single field is written under its name.",
    )
    .or("true"),
    Key::optional(COMPRESSION, String, "By default gzip, or none for Parquet.")
        .one_of(COMPRESSIONS),
    Key::optional(
        "enhanced.avro.schema.support",
        Boolean,
        "Whether Avro schemas keep their enums.",
    )
    .or("false"),
    // Names
    Key::optional(TEMPLATE, String, "The keys of the objects."),
    Key::optional(
        "file.name.timestamp.timezone",
        String,
        "The template's zone.",
    ),
    Key::optional("file.name.timestamp.source", String, "The template's time.")
        .one_of(TIME_SOURCES),
    Key::optional(PREFIX, String, "The start of keys, in place of a template."),
    Key::optional("timestamp.timezone", String, "The prefix's zone."),
    Key::optional("timestamp.source", String, "The prefix's time.").one_of(TIME_SOURCES),
    // Rotation
    Key::optional(
        "file.max.records",
        Int,
        "The most records of an object; 0 for no limit.",
    )
    .at_least(0)
    .or("0"),
    Key::optional(
        "offset.flush.interval.ms",
        Int,
        "The time between writes; the worker's by default.",
    )
    .at_least(1),
    // Former names
    Key::optional("aws_access_key_id", Password, FORMER),
    Key::optional("aws_secret_access_key", Password, FORMER),
    Key::optional("aws_s3_bucket", String, FORMER),
    Key::optional("aws_s3_endpoint", String, FORMER),
    Key::optional("aws_s3_region", String, FORMER),
    Key::optional("aws_s3_prefix", String, FORMER),
    Key::optional("output_fields", List, FORMER),
    Key::optional("output_compression", String, FORMER).one_of(COMPRESSIONS),
];

/// Each key with its former name, and with the value that it has if both are missing.
const RENAMED: [(&str, &str, Option<&str>); 8] = [
    ("aws.access.key.id", "aws_access_key_id", None),
    ("aws.secret.access.key", "aws_secret_access_key", None),
    ("aws.s3.bucket.name", "aws_s3_bucket", None),
    ("aws.s3.endpoint", "aws_s3_endpoint", None),
    ("aws.s3.region", "aws_s3_region", Some("us-east-1")),
    (PREFIX, "aws_s3_prefix", None),
    (FIELDS, "output_fields", Some("value")),
    (COMPRESSION, "output_compression", None),
];

/// Keys that ask for something that the sink cannot do, each with the value that asks for nothing.
pub const UNSUPPORTED: &[(&str, &str)] = &[
    ("aws.sts.role.arn", ""),
    ("connect.parquet.avro.write-old-list-structure", "false"),
    ("connect.parquet.crypto.factory.class", ""),
];

/// `config` with each value under the current name of its key.
pub fn complete(config: &Config) -> Config {
    let mut complete = config.clone();
    for (key, former, default) in RENAMED {
        if let Some(value) = config.get(key).or(config.get(former)).or(default) {
            complete.0.insert(key.to_owned(), value.to_owned());
        }
    }

    // Aiven's sink has no key for this, and puts the bucket into the path of an endpoint.
    complete
        .0
        .insert("s3.path.style.access.enabled".to_owned(), "true".to_owned());
    complete
}

pub fn compression(config: &Config) -> Compression {
    match text(config, COMPRESSION).to_ascii_lowercase().as_str() {
        "" if is(config, TYPE, "parquet") => Compression::None,
        "none" => Compression::None,
        "snappy" => Compression::Snappy,
        "zstd" => Compression::Zstd,
        _ => Compression::Gzip(flate2::Compression::default()),
    }
}

/// Names a key that another one overrules.
pub fn warning(config: &Config) -> Option<&'static str> {
    let has_both = config.get(PREFIX).is_some() && config.get(TEMPLATE).is_some();
    has_both.then_some("`file.name.template` has no effect: `aws.s3.prefix` is set")
}
