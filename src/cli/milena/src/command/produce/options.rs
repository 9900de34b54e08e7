//! The options of `milena produce`.

use std::convert::Infallible;
use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use milena_client::{Acks, Compression, Header, ProducerConfig};
use milena_terminal::input::http_login::HttpLogin;
use milena_terminal::input::separator::Separator;

use crate::command::Bootstrap;

/// Sends each line of standard input as a record.
#[derive(Args)]
#[command(after_help = r#"Examples:
  echo hello | milena produce letters --header source=shell
  milena produce letters --key-separator : --compression zstd < letters.txt
  echo ann: | milena produce customers -k : --tombstones      deletes the key ann
  milena produce pictures --file a.png b.png                  one record for each file
  echo '{"id": 7}' | milena produce orders --encode           Avro, Protobuf or JSON Schema
  echo '{"key": "ann", "value": {"id": 7}, "headers": {"v": "2"}}' | milena produce orders --json
  milena consume a --from beginning -e --read-committed --json | milena produce b --json   copies a"#)]
pub struct Produce {
    /// The topic; created if it does not exist and the broker allows that
    pub topic: String,
    /// The partition; by default it depends on the key, or is chosen freely
    #[arg(long, short = 'p', value_parser = value_parser!(i32).range(0..))]
    pub partition: Option<i32>,
    /// The text between key and value in each line; \t is a tab, \xNN any byte
    #[arg(long, short = 'k', short_alias = 'K', value_name = "TEXT")]
    pub key_separator: Option<Separator>,
    /// The key of all records
    #[arg(long, value_name = "TEXT", conflicts_with = "key_separator")]
    pub key: Option<String>,
    /// A header of all records; without = its value is null. May be given several times
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = parse_header)]
    pub headers: Vec<Header>,
    /// Send an empty value as a tombstone (null), which deletes its key from a compacted topic
    #[arg(long, short = 'Z', alias = "tombstone")]
    pub tombstones: bool,
    /// Read each line as a JSON object with a value, and if wanted a key, headers, a partition and
    /// a timestamp, as milena consume --json prints them
    #[arg(long, conflicts_with_all = ["key_separator", "key", "tombstones", "files"])]
    pub json: bool,
    /// Send each of these files as one record, instead of standard input
    #[arg(long = "file", value_name = "FILE", num_args = 1.., conflicts_with = "key_separator")]
    pub files: Vec<String>,
    /// Read values as JSON, and encode them with the latest schema of the subject TOPIC-value
    #[arg(long, short = 'e')]
    encode: bool,
    /// Encode values with this schema instead: SUBJECT, SUBJECT@VERSION or an id
    #[arg(long, value_name = "SCHEMA")]
    value_schema: Option<String>,
    /// Read keys as JSON, and encode them with this schema
    #[arg(long, value_name = "SCHEMA")]
    pub key_schema: Option<String>,
    /// The full name of the values' Protobuf message [default: the first of the schema]
    #[arg(long, value_name = "NAME")]
    pub message: Option<String>,
    /// The Schema Registry; implies --encode, unless --key-schema is given [default:
    /// http://127.0.0.1:8081]
    #[arg(long, short = 'r', value_name = "URL")]
    pub registry: Option<String>,
    /// The replicas that must have a record: all, 1 (the leader) or 0 (none)
    #[arg(long, default_value = "all")]
    acks: AcksArgument,
    /// The compression of batches
    #[arg(long, short = 'z', default_value = "none")]
    compression: Codec,
    /// Allow retries to append records twice or out of order
    #[arg(long)]
    no_idempotence: bool,
    /// The time limit for the acknowledgement of a record
    #[arg(long, value_name = "SECONDS", default_value_t = 120)]
    timeout: u64,
    /// The size limit of a record; the topic's max.message.bytes applies too
    #[arg(
        long,
        value_name = "BYTES",
        default_value_t = 1 << 20,
        value_parser = value_parser!(u32).range(1024..=30 << 20)
    )]
    pub max_bytes: u32,
    #[command(flatten)]
    pub login: HttpLogin,
    #[command(flatten)]
    pub bootstrap: Bootstrap,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum AcksArgument {
    #[value(name = "all", alias = "-1")]
    All,
    #[value(name = "1")]
    Leader,
    #[value(name = "0")]
    None,
}

#[derive(Clone, Copy, ValueEnum)]
enum Codec {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

fn parse_header(text: &str) -> Result<Header, Infallible> {
    let (key, value) = match text.split_once('=') {
        Some((key, value)) => (key, Some(value.to_owned().into())),
        None => (text, None),
    };

    Ok(Header {
        key: key.to_owned().into(),
        value,
    })
}

impl Produce {
    /// Clauses about options that kcat or rpk would read in another way.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some(separator) = &self.key_separator {
            let text = String::from_utf8_lossy(separator.bytes());
            if text.contains(char::is_alphanumeric) {
                warnings.push(format!(
                    "-k cuts each line into key and value at `{text}`; to send that as the key, as \
                     in kcat and rpk, use --key"
                ));
            }
        }

        for header in &self.headers {
            let whole = String::from_utf8_lossy(&header.key);
            if let Some((name, _)) = whole.split_once(':')
                && (header.value.is_none() || whole.contains([' ', '?']))
            {
                warnings.push(format!(
                    "the name of a header is `{whole}`; for one named {name}, write -H {name}=VALUE"
                ));
            }
        }
        warnings
    }

    /// The name of the schema of values, if they are encoded.
    pub fn value_schema(&self) -> Option<String> {
        let is_implied =
            self.message.is_some() || (self.registry.is_some() && self.key_schema.is_none());
        match &self.value_schema {
            None if self.encode || is_implied => Some(format!("{}-value", self.topic)),
            given => given.clone(),
        }
    }

    /// How messages name the line or file with this number, from 1.
    pub fn place(&self, number: usize) -> String {
        match self.files.get(number - 1) {
            Some(path) => path.clone(),
            None => format!("line {number}"),
        }
    }

    /// The settings of the producer.
    pub fn config(&self) -> ProducerConfig {
        let acks = match self.acks {
            AcksArgument::All => Acks::All,
            AcksArgument::Leader => Acks::Leader,
            AcksArgument::None => Acks::None,
        };

        let idempotent = acks == Acks::All && !self.no_idempotence;
        let timeout = Duration::from_secs(self.timeout);
        let defaults = ProducerConfig::default();
        ProducerConfig {
            acks,
            idempotent,
            // without sequences, records keep their order in a retry only with one request at a time
            max_in_flight: if idempotent { 5 } else { 1 },
            compression: match self.compression {
                Codec::None => Compression::None,
                Codec::Gzip => Compression::Gzip,
                Codec::Snappy => Compression::Snappy,
                Codec::Lz4 => Compression::Lz4,
                Codec::Zstd => Compression::Zstd,
            },
            max_request_bytes: self.max_bytes as usize,
            delivery_timeout: timeout,
            max_block: timeout,
            // requests after the delivery timeout are useless
            request_timeout: defaults.request_timeout.min(timeout),
            ..defaults
        }
    }
}
