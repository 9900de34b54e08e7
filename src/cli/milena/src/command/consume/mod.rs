//! `milena consume`: prints the records of topics, in the order of each partition.

#[cfg(feature = "registry")]
mod decode;
mod group;
mod print;
mod range;
mod share;
mod template;

use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::{Args, value_parser};
use milena_client::{
    Client, ClientError, FetchOptions, Fetched, Isolation, OffsetSpec, PartitionReader, Record,
};
use milena_host::Host;
use milena_runtime::sync::mpsc;
use milena_runtime::{Lane, Runtime};
use milena_terminal::input::http_login::HttpLogin;
use milena_terminal::input::position::{Position, parse_position};
use milena_terminal::input::separator::Separator;
use milena_terminal::{Problem, output};
use milena_types::{ErrorCode, Offset, Timestamp, TopicName, TopicPartition};

use self::print::Printer;
use self::template::Template;
use super::{Bootstrap, contact, partitions};

/// The maximum number of fetched chunks that wait to be printed.
const CHUNKS_MAX: usize = 8;
/// How long the fetches of all partitions together may wait for records. A broker answers the
/// requests of a connection in order, so each idle partition delays the others.
const ROUND_WAIT: Duration = Duration::from_millis(500);
const FETCH_WAIT_MIN: Duration = Duration::from_millis(5);

/// Prints the values of records, one per line.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena consume letters --from beginning --exit
  milena consume letters parcels --last 10 --json
  milena consume letters --from 100 --partition 0 --count 10
  milena consume letters --from 2026-11-05T14:00 --until 2026-11-05T15:00
  milena consume letters --from 15m --format '%d %t[%p]@%o %k: %v\\n'
  milena consume orders --decode                   Avro, Protobuf and JSON Schema as JSON
  milena consume orders -o beginning -e --where \"amount > 100 AND address->city = 'Prague'\" --csv
  milena consume counts -k : --key-as uuid --value-as int
  milena consume letters --group readers           continues where the group stopped
  milena consume jobs --group workers --share      takes records from a queue

Fields of --format:
  %t topic    %p partition    %o offset    %d time in UTC    %T time in milliseconds
  %k key      %K its length, or -1 for null    %k{hex} in hexadecimal    %h headers
  %v value    %V its length, or -1 for null    %v{hex} in hexadecimal    %% a percent sign
  %s and %S are the same as %v and %V. \\n is a line end, \\t a tab, \\xNN any byte.

A pipe or file gets the exact bytes. A terminal gets control characters as escapes.")]
pub struct Consume {
    /// The topics
    #[arg(required = true)]
    topics: Vec<String>,
    /// Read only this partition
    #[arg(long, short = 'p')]
    partition: Option<i32>,
    /// Share the partitions with the other consumers of this group, and commit what was printed.
    /// --from counts only where the group has not committed an offset yet
    #[arg(long, short = 'g', short_alias = 'G', conflicts_with = "partition")]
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
    /// Use the group as a share group: its members share single records instead of partitions.
    /// Each record is accepted when it was printed
    #[arg(long, requires = "group", conflicts_with_all = ["group_protocol", "exit"])]
    share: bool,
    /// Where to start: beginning (or earliest), end (or latest), an offset, a time such as
    /// 2026-11-05T14:30 (UTC unless it has a zone), an age such as 15m, or @MILLISECONDS since 1970
    /// [default: end, but beginning with --until]
    #[arg(
        long,
        short = 'o',
        visible_alias = "offset",
        value_name = "POSITION",
        value_parser = parse_position,
        allow_hyphen_values = true
    )]
    from: Option<Position>,
    /// Stop before this offset or time, or at the end as of now if that comes first
    #[arg(
        long,
        value_name = "POSITION",
        value_parser = parse_position,
        allow_hyphen_values = true,
        conflicts_with = "group"
    )]
    until: Option<Position>,
    /// Print the last N records of each partition, and stop
    #[arg(
        long,
        value_name = "N",
        value_parser = value_parser!(u32).range(1..),
        conflicts_with_all = ["from", "group"]
    )]
    last: Option<u32>,
    /// After those of --last, wait for new records
    #[arg(long, requires = "last", conflicts_with_all = ["exit", "until"])]
    follow: bool,
    /// Stop after this many records
    #[arg(
        long,
        short = 'n',
        short_alias = 'c',
        alias = "num",
        alias = "max-messages"
    )]
    count: Option<u64>,
    /// Stop at the end of the topic as of now
    #[arg(long, short = 'e')]
    exit: bool,
    /// Leave out the records of aborted transactions, and read only up to the first open one
    #[arg(long)]
    read_committed: bool,
    /// Print each record as a JSON object: partition, offset, timestamp, key, value, headers,
    /// topic if there are several, and delivery_count with --share
    #[arg(long, short_alias = 'J')]
    json: bool,
    /// Print the key and TEXT before the value; \t is a tab, \xNN any byte
    #[arg(
        long,
        short = 'k',
        short_alias = 'K',
        value_name = "TEXT",
        conflicts_with = "json"
    )]
    key_separator: Option<Separator>,
    /// Print each record with a format string, such as '%k: %v\n'; see below
    #[arg(long, short = 'f', conflicts_with_all = ["json", "key_separator"])]
    format: Option<Template>,
    /// Print CSV with a heading; text that a spreadsheet would run as a formula gets a leading '
    #[arg(long, conflicts_with_all = ["json", "key_separator", "format"])]
    csv: bool,
    /// Print only the records for which this condition of SQL holds. Its columns are the fields of
    /// the value, ROWKEY, ROWVAL, ROWHEADERS, ROWTIME, ROWPARTITION and ROWOFFSET
    #[arg(long = "where", value_name = "CONDITION", conflicts_with = "group")]
    condition: Option<String>,
    /// Read keys as text, hex, int, uint, float, timestamp, uuid, internal, protobuf or
    /// protobuf:MESSAGE
    #[arg(long, value_name = "DECODER")]
    key_as: Option<String>,
    /// The same for values
    #[arg(long, value_name = "DECODER")]
    value_as: Option<String>,
    /// The .proto file for the decoder protobuf; alone, it implies --value-as protobuf
    #[arg(long, value_name = "FILE")]
    proto: Option<String>,
    /// Print keys and values that have a schema id, or are in an internal topic, as JSON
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
    fn start(&self) -> Position {
        match (self.from, self.until) {
            (Some(from), _) => from,
            (None, Some(_)) => Position::Beginning,
            (None, None) => Position::End,
        }
    }

    /// Whether the command ends without waiting for new records.
    fn exits(&self) -> bool {
        self.exit || self.until.is_some() || (self.last.is_some() && !self.follow)
    }

    /// Whether `--until` leaves nothing to read, whatever the topics hold.
    fn ends_before_it_starts(&self, now: Timestamp) -> bool {
        match (self.start(), self.until) {
            (Position::At(from), Some(Position::At(until))) => until <= from,
            (Position::Time(from), Some(Position::Time(until))) => {
                until.as_of(now) <= from.as_of(now)
            }
            (Position::End, Some(_)) | (_, Some(Position::Beginning)) => true,
            _ => false,
        }
    }

    fn uses_registry(&self) -> bool {
        self.decode || self.registry.is_some()
    }

    /// Whether an option looks into keys and values.
    fn decodes(&self) -> bool {
        let options = [&self.condition, &self.key_as, &self.value_as, &self.proto];
        self.uses_registry() || self.csv || options.iter().any(|option| option.is_some())
    }

    fn isolation(&self) -> Isolation {
        if self.read_committed {
            Isolation::ReadCommitted
        } else {
            Isolation::ReadUncommitted
        }
    }
}

/// The records of one fetch.
struct Chunk {
    partition: TopicPartition,
    records: Vec<Record>,
    /// Whether these or earlier records may belong to an aborted or open transaction.
    may_be_aborted: bool,
}

/// A partition that is being read.
struct Source {
    client: Client,
    partition: TopicPartition,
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
                    let TopicPartition { topic, partition } = &self.partition;
                    let first = self
                        .client
                        .list_offsets(topic, *partition, OffsetSpec::Earliest, options.isolation)
                        .await?
                        .offset;
                    if first == self.reader.position() {
                        return Err(error);
                    }
                    self.reader = self.client.reader(topic, *partition, first);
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
    let runtime = host.runtime();
    let topics = partitions::topic_names(&consume.topics)?;
    if consume.ends_before_it_starts(runtime.clock.wall()) {
        return Err("--until must be later than --from".to_owned());
    }

    match &consume.group {
        Some(group) if consume.share => share::run(host, &consume, &topics, group).await,
        Some(group) => group::run(host, &consume, &topics, group).await,
        None => run_alone(&runtime, &consume, &topics).await,
    }
}

async fn run_alone(
    runtime: &Runtime,
    consume: &Consume,
    topics: &[TopicName],
) -> Result<(), Problem> {
    let mut printer = Printer::new(runtime, consume)?;
    let client = consume.bootstrap.client(runtime).await?;
    let cluster = partitions::describe(&client, topics).await?;

    // All ranges are found before the first fetch, behind which the questions would wait.
    let mut ranges = Vec::new();
    for partition in partitions::select(&cluster, consume.partition)? {
        let range = range::find(&client, &partition, consume);
        let what = format!("the offsets of {partition}");
        let range = contact::wait_for(runtime, &what, range).await?;
        ranges.push((partition, range));
    }

    let readers = u32::try_from(ranges.len()).unwrap_or(u32::MAX).max(1);
    let options = FetchOptions {
        max_wait: (ROUND_WAIT / readers).max(FETCH_WAIT_MIN),
        isolation: consume.isolation(),
        ..FetchOptions::default()
    };

    let (sender, mut chunks) = mpsc::channel(CHUNKS_MAX);
    for (partition, range) in ranges {
        let source = Source {
            client: client.clone(),
            reader: client.reader(&partition.topic, partition.partition, range.first),
            partition,
            is_at_beginning: consume.start() == Position::Beginning || consume.last.is_some(),
        };

        let reading = read(source, range.end, options.clone(), sender.clone());
        runtime.spawn(Lane::Data, "consume", reading);
    }
    drop(sender);

    let has_default_start = consume.from.is_none() && consume.last.is_none();
    if has_default_start && !consume.exits() && io::stderr().is_terminal() {
        output::problem("waiting for new records; --from beginning or --last N shows older ones");
    }

    let count = consume.count.unwrap_or(u64::MAX);
    while let Some(chunk) = chunks.recv().await {
        let chunk = chunk.map_err(|error| error.to_string())?;
        if chunk.may_be_aborted {
            printer.warn_of_uncommitted(&chunk.partition.topic);
        }

        for record in &chunk.records {
            if printer.printed == count {
                break;
            }
            if !printer.print(&chunk.partition, record).await? {
                return Ok(());
            }
        }

        if !output::flush_data()? || printer.printed == count {
            break;
        }
    }

    printer.finish();
    if consume.exit && consume.last.is_none() && consume.start() == Position::End {
        output::problem(
            "--exit has started at the end, so it prints nothing; add --from beginning or --last N",
        );
    }
    Ok(())
}

/// Reads one partition until `end`, or until the receiver is dropped.
async fn read(
    mut source: Source,
    end: Option<Offset>,
    options: FetchOptions,
    sender: mpsc::Sender<Result<Chunk, ClientError>>,
) {
    while end.is_none_or(|end| source.reader.position() < end) {
        let fetched = source.next(&options).await;
        let failed = fetched.is_err();
        let chunk = fetched.map(|mut fetched| {
            fetched
                .records
                .retain(|record| end.is_none_or(|end| record.offset < end));
            Chunk {
                partition: source.partition.clone(),
                records: fetched.records,
                may_be_aborted: source.reader.has_met_uncommitted(),
            }
        });
        if sender.send(chunk).await.is_err() || failed {
            return;
        }
    }
}
