//! `milena consume`: prints the records of a topic, in the order of each partition.

#[cfg(feature = "registry")]
mod decode;
mod group;

use std::time::Duration;

use clap::Args;
use milena_client::{
    Client, ClientError, FetchOptions, Fetched, Isolation, OffsetSpec, PartitionReader, Record,
};
use milena_host::Host;
use milena_runtime::sync::mpsc;
use milena_runtime::{Lane, Runtime};
use milena_types::{ErrorCode, Offset, PartitionIndex, Timestamp, TopicName};
use serde_json::{Value, json};

#[cfg(feature = "registry")]
use self::decode::Decoder;
use super::Bootstrap;
use crate::input::http_login::HttpLogin;
use crate::input::separator::Separator;
use crate::{Problem, output};

/// The maximum number of fetched chunks that wait to be printed.
const CHUNKS_MAX: usize = 8;

/// Prints the values of records, one per line.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena consume letters --from beginning --exit
  milena consume letters --from 100 --partition 0 --count 10 --json
  milena consume letters --from @1763712000000
  milena consume orders --decode                              Avro, Protobuf and JSON Schema records as JSON
  milena consume letters --group readers --from beginning     continues where the group stopped")]
pub struct Consume {
    /// The topic
    topic: String,
    /// Read only this partition
    #[arg(long, short = 'p')]
    partition: Option<i32>,
    /// Share the partitions with the other consumers of this group, and commit what was printed.
    /// --from counts only where the group has not committed an offset yet
    #[arg(long, short = 'g', conflicts_with = "partition")]
    group: Option<String>,
    /// How the group assigns partitions
    #[arg(
        long,
        value_enum,
        value_name = "PROTOCOL",
        default_value = "classic",
        requires = "group"
    )]
    group_protocol: group::Protocol,
    /// The start position: beginning, end, an offset, or @MILLISECONDS since 1970
    #[arg(long, default_value = "end", value_parser = parse_from)]
    from: From,
    /// Stop after this many records
    #[arg(long, short = 'n')]
    count: Option<u64>,
    /// Stop at the end of the topic as of now
    #[arg(long, short = 'e')]
    exit: bool,
    /// Leave out the records of aborted transactions, and read only up to the first open one
    #[arg(long)]
    read_committed: bool,
    /// Print each record as a JSON object: partition, offset, timestamp, key, value, headers
    #[arg(long)]
    json: bool,
    /// Print the key and TEXT before the value; \t is a tab, \xNN any byte
    #[arg(long, short = 'k', value_name = "TEXT", conflicts_with = "json")]
    key_separator: Option<Separator>,
    /// Print keys and values that have a schema id as JSON
    #[arg(long, short = 'd')]
    decode: bool,
    /// The Schema Registry; implies --decode [default: http://127.0.0.1:8081]
    #[arg(long, short = 'r', value_name = "URL")]
    registry: Option<String>,
    #[command(flatten)]
    login: HttpLogin,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl Consume {
    fn decodes(&self) -> bool {
        self.decode || self.registry.is_some()
    }

    fn isolation(&self) -> Isolation {
        if self.read_committed {
            Isolation::ReadCommitted
        } else {
            Isolation::ReadUncommitted
        }
    }
}

/// The start position.
#[derive(Clone, Copy, PartialEq, Debug)]
enum From {
    Beginning,
    End,
    At(Offset),
    Time(Timestamp),
}

fn parse_from(text: &str) -> Result<From, String> {
    let number = |text: &str| text.parse::<i64>().ok().filter(|number| *number >= 0);
    let from = match text {
        "beginning" => Some(From::Beginning),
        "end" => Some(From::End),
        _ => match text.strip_prefix('@') {
            Some(time) => number(time).map(|time| From::Time(Timestamp(time))),
            None => number(text).map(|offset| From::At(Offset(offset))),
        },
    };
    from.ok_or_else(|| "expected beginning, end, an offset, or @milliseconds".to_owned())
}

type Chunk = Result<(PartitionIndex, Fetched), ClientError>;

/// A partition that is being read.
struct Source {
    client: Client,
    topic: TopicName,
    partition: PartitionIndex,
    reader: PartitionReader,
    /// Whether it is read from the beginning, and no fetch has succeeded yet.
    is_at_beginning: bool,
}

impl Source {
    /// Retention may move the beginning before the first fetch. Later, deleted records are an
    /// error, since the output would have a gap.
    async fn next(&mut self, options: &FetchOptions) -> Result<Fetched, ClientError> {
        loop {
            match self.reader.next(options).await {
                Err(error)
                    if self.is_at_beginning
                        && error.code() == Some(ErrorCode::OffsetOutOfRange) =>
                {
                    let first = self
                        .client
                        .list_offsets(
                            &self.topic,
                            self.partition,
                            OffsetSpec::Earliest,
                            options.isolation,
                        )
                        .await?
                        .offset;
                    if first == self.reader.position() {
                        return Err(error);
                    }
                    self.reader = self.client.reader(&self.topic, self.partition, first);
                }
                fetched => {
                    self.is_at_beginning = false;
                    return fetched;
                }
            }
        }
    }
}

/// Prints records until the command should stop, or forever.
pub async fn run(host: &Host, consume: Consume) -> Result<(), Problem> {
    let topic = TopicName::new(&consume.topic).map_err(|error| error.to_string())?;
    match &consume.group {
        Some(group) => group::run(host, &consume, &topic, group).await,
        None => run_alone(&host.runtime(), consume, topic).await,
    }
}

async fn run_alone(runtime: &Runtime, consume: Consume, topic: TopicName) -> Result<(), Problem> {
    let mut printer = Printer::new(runtime, &consume)?;
    let client = consume.bootstrap.client(runtime).await?;
    let partitions = partitions(&client, &topic, consume.partition).await?;

    let (sender, mut chunks) = mpsc::channel(CHUNKS_MAX);
    for partition in partitions {
        let (reader, end) = begin(&client, &topic, partition, &consume).await?;
        let source = Source {
            client: client.clone(),
            topic: topic.clone(),
            partition,
            reader,
            is_at_beginning: consume.from == From::Beginning,
        };

        runtime.spawn(
            Lane::Data,
            "consume",
            read(source, end, consume.isolation(), sender.clone()),
        );
    }
    drop(sender);

    let mut left = consume.count.unwrap_or(u64::MAX);
    while let Some(chunk) = chunks.recv().await {
        let (partition, fetched) = chunk.map_err(|error| error.to_string())?;
        for record in &fetched.records {
            if left == 0 || !printer.print(partition, record).await? {
                return Ok(());
            }
            left -= 1;
        }

        if !output::flush() || left == 0 {
            return Ok(());
        }
    }

    Ok(())
}

async fn partitions(
    client: &Client,
    topic: &TopicName,
    only: Option<i32>,
) -> Result<Vec<PartitionIndex>, Problem> {
    let cluster = client
        .describe_topics(std::slice::from_ref(topic))
        .await
        .map_err(|error| error.to_string())?;
    let existing: Vec<PartitionIndex> = cluster
        .topics
        .get(topic)
        .map(|topic| topic.partitions.keys().copied().collect())
        .unwrap_or_default();

    match only.map(PartitionIndex) {
        None => Ok(existing),
        Some(only) if existing.contains(&only) => Ok(vec![only]),
        Some(only) => Err(format!(
            "{topic} has {} partitions, numbered from 0, but no partition {only}",
            existing.len()
        )),
    }
}

/// A reader at the start position, and the offset where it stops, if any.
async fn begin(
    client: &Client,
    topic: &TopicName,
    partition: PartitionIndex,
    consume: &Consume,
) -> Result<(PartitionReader, Option<Offset>), Problem> {
    let find = async |spec| {
        let found = client
            .list_offsets(topic, partition, spec, consume.isolation())
            .await;
        found.map_err(|error| error.to_string())
    };

    let latest = find(OffsetSpec::Latest).await?.offset;
    let first = match consume.from {
        From::Beginning => find(OffsetSpec::Earliest).await?.offset,
        From::End => latest,
        From::At(offset) => {
            let earliest = find(OffsetSpec::Earliest).await?.offset;
            if offset < earliest {
                return Err(format!(
                    "{topic}-{partition} starts at offset {earliest}: offset {offset} was deleted"
                ));
            }

            // with read_committed, an offset may exist behind an open transaction
            if offset > latest && !consume.read_committed {
                return Err(format!(
                    "{topic}-{partition} ends at offset {latest}: offset {offset} does not exist \
                     yet"
                ));
            }

            offset
        }
        From::Time(time) => {
            // The offset is negative if all records are older.
            let offset = find(OffsetSpec::At(time)).await?.offset;
            if offset.get() < 0 { latest } else { offset }
        }
    };

    Ok((
        client.reader(topic, partition, first),
        consume.exit.then_some(latest),
    ))
}

/// Reads one partition until `end`, or until the receiver is dropped.
async fn read(
    mut source: Source,
    end: Option<Offset>,
    isolation: Isolation,
    sender: mpsc::Sender<Chunk>,
) {
    let options = FetchOptions {
        max_wait: Duration::from_millis(500),
        isolation,
        ..FetchOptions::default()
    };

    while end.is_none_or(|end| source.reader.position() < end) {
        let fetched = source.next(&options).await;
        let failed = fetched.is_err();
        let chunk = fetched.map(|mut fetched| {
            fetched
                .records
                .retain(|record| end.is_none_or(|end| record.offset < end));
            (source.partition, fetched)
        });
        if sender.send(chunk).await.is_err() || failed {
            return;
        }
    }
}

/// Prints records as the options say.
struct Printer<'a> {
    consume: &'a Consume,
    #[cfg(feature = "registry")]
    decoder: Option<Decoder>,
}

/// A key or value that has a schema.
struct Decoded {
    json: String,
    /// `id` or `guid`: how the record names the schema.
    id_kind: &'static str,
    /// That name, as JSON.
    id: Value,
}

impl<'a> Printer<'a> {
    #[cfg(feature = "registry")]
    fn new(runtime: &Runtime, consume: &'a Consume) -> Result<Printer<'a>, Problem> {
        let decoder = if consume.decodes() {
            Some(Decoder::new(runtime, consume)?)
        } else {
            None
        };
        Ok(Printer { consume, decoder })
    }

    #[cfg(not(feature = "registry"))]
    fn new(_runtime: &Runtime, consume: &'a Consume) -> Result<Printer<'a>, Problem> {
        if consume.decodes() {
            return Err(format!("--decode: {}", crate::missing_feature("registry")));
        }
        Ok(Printer { consume })
    }

    /// Prints one record. Returns false if standard output is closed.
    async fn print(&mut self, partition: PartitionIndex, record: &Record) -> Result<bool, Problem> {
        let Consume {
            json,
            key_separator,
            ..
        } = self.consume;

        #[cfg(feature = "registry")]
        let [key, value] = match &mut self.decoder {
            Some(decoder) => {
                decoder
                    .key_and_value(partition, record, *json || key_separator.is_some())
                    .await?
            }
            None => [None, None],
        };
        #[cfg(not(feature = "registry"))]
        let [key, value]: [Option<Decoded>; 2] = [None, None];

        if *json {
            let line = with_decoded(describe(partition, record), key, value);
            return Ok(output::line(line));
        }

        let key = bytes_to_print(key.as_ref(), record.key.as_deref());
        let value = bytes_to_print(value.as_ref(), record.value.as_deref());
        Ok(match key_separator {
            Some(separator) => output::bytes(&[key, separator.bytes(), value, b"\n"]),
            None => output::bytes(&[value, b"\n"]),
        })
    }
}

fn bytes_to_print<'a>(decoded: Option<&'a Decoded>, raw: Option<&'a [u8]>) -> &'a [u8] {
    match decoded {
        Some(decoded) => decoded.json.as_bytes(),
        None => raw.unwrap_or_default(),
    }
}

/// Inserts the decoded parts as text, because a `Value` would round their decimals and sort their
/// fields.
fn with_decoded(mut record: Value, key: Option<Decoded>, value: Option<Decoded>) -> String {
    let mut more = String::new();
    for (name, decoded) in [("key", key), ("value", value)] {
        if let Some(Decoded { json, id_kind, id }) = decoded
            && let Value::Object(fields) = &mut record
        {
            fields.remove(name);
            more += &format!(r#","{name}":{json},"{name}_schema_{id_kind}":{id}"#);
        }
    }

    let mut text = record.to_string();
    text.insert_str(text.len() - 1, &more);
    text
}

/// Text as a string, other data in hexadecimal.
fn shown(bytes: &[u8]) -> Value {
    match std::str::from_utf8(bytes) {
        Ok(text) => json!(text),
        Err(_) => {
            let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            json!({ "hex": hex })
        }
    }
}

fn describe(partition: PartitionIndex, record: &Record) -> Value {
    let text = |bytes: &Option<bytes::Bytes>| bytes.as_deref().map(shown);
    let headers = record
        .headers
        .iter()
        .map(|header| json!({ "key": shown(&header.key), "value": text(&header.value) }));

    json!({
        "partition": partition.get(),
        "offset": record.offset.get(),
        "timestamp": record.timestamp.get(),
        "key": text(&record.key),
        "value": text(&record.value),
        "headers": headers.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_data_is_shown_in_hexadecimal() {
        assert_eq!(shown("Dürst".as_bytes()), json!("Dürst"));
        assert_eq!(shown(&[0xc3, 0x28]), json!({ "hex": "c328" }));
    }

    #[test]
    fn start_positions_are_parsed() {
        assert_eq!(parse_from("beginning"), Ok(From::Beginning));
        assert_eq!(parse_from("17"), Ok(From::At(Offset(17))));
        assert_eq!(parse_from("@17"), Ok(From::Time(Timestamp(17))));
        for bad in ["", "-1", "@", "start", "@x"] {
            assert!(parse_from(bad).is_err(), "{bad}");
        }
    }
}
