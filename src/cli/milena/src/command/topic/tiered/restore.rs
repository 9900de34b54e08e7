//! `milena topic restore`: creates a topic that begins with the segments of another one.
//!
//! The command reads the manifests to see what there is, and creates the topic with the name of
//! their directory. Its leaders then adopt the segments from their own store. Nothing is copied.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use clap::Args;
use futures_util::{StreamExt, stream};
use milena_client::{Client, Isolation, NewTopic, OffsetSpec};
use milena_config::{RESTORE_FROM, RestoreSource};
use milena_runtime::{ObjectStore, Runtime};
use milena_tier::{list_segments, read_manifest};
use milena_tiering::{RemoteSegment, newest_run};
use milena_types::{Offset, PartitionIndex, TopicName, TopicPartition};

use super::store_access::{StoreAccess, brokers_url};
use crate::command::{Bootstrap, contact, settings};
use crate::input::time::parse_duration;
use crate::{Problem, output};

/// How many manifests are downloaded at once.
const DOWNLOADS: usize = 16;
/// The time between two looks at the leaders.
const PAUSE: Duration = Duration::from_millis(200);

/// The options of `milena topic restore`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena topic restore orders --from s3://bucket/prefix --store-config server.properties
  milena topic restore old-orders --from s3://bucket/prefix/orders-q1Sh-9_ISia_zwGINzRvyQ

The brokers must have this store as their milena.remote.storage.url. The topic reads the objects
where they are, and never deletes them. It keeps its records until you give it a retention.")]
pub struct Restore {
    /// The topic's name [default: the one that it had]
    name: Option<String>,
    /// The store, or the directory of one topic in it
    #[arg(long, value_name = "URL")]
    from: String,
    /// The number of partitions, if the last ones have nothing in the store
    #[arg(long, short = 'p')]
    partitions: Option<i32>,
    /// The number of replicas per partition; by default the broker's default.replication.factor
    #[arg(long, short = 'r', default_value_t = -1, allow_negative_numbers = true)]
    replication_factor: i16,
    /// A setting of the topic; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Only show what would be restored; this needs no cluster
    #[arg(long)]
    dry_run: bool,
    /// How long to wait for the leaders to adopt the segments
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    timeout: Duration,
    #[command(flatten)]
    store: StoreAccess,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// What the store has of one partition.
struct Found {
    /// The newest offsets without a gap, which are restored.
    offsets: Range<Offset>,
    segments: usize,
    bytes: u64,
    /// The first offset that the store has, which may lie before a gap.
    oldest: Offset,
}

type Partitions = BTreeMap<PartitionIndex, Found>;

/// Restores the topic, and waits until it can be read.
pub async fn run(runtime: &Runtime, options: Restore) -> Result<(), Problem> {
    let (url, source) = split_url(&options.from);
    let store = options.store.open(runtime, url)?;
    let source = match source {
        Some(source) => source,
        None => find_source(&*store, options.name.as_deref()).await?,
    };

    let found = survey(&*store, &source).await?;
    let topic = options.new_topic(&source, &found)?;
    print(&found);
    if options.dry_run {
        return Ok(());
    }

    let name = TopicName::new(&topic.name).map_err(|error| error.to_string())?;
    let client = options.bootstrap.client(runtime).await?;
    check_cluster(&client, url, &source).await?;
    let created = client.create_topics(&[topic]).await;
    for created in created.map_err(|error| error.to_string())? {
        created.result.map_err(|error| format!("{name}: {error}"))?;
    }

    let adoption = until_adopted(&client, &name, &found);
    let adoption = contact::wait_for(runtime, "the leaders to adopt the segments", adoption);
    if runtime.timeout(options.timeout, adoption).await.is_err() {
        return Err(format!(
            "{name} was created, but its leaders have not adopted all segments yet; their logs say \
             why, and milena topic describe shows how far they are"
        ));
    }

    output::line(format_args!("restored {name} from {url}/{source}"));
    Ok(())
}

/// The URL of the store, and the topic if `from` ends with the directory of one.
fn split_url(from: &str) -> (&str, Option<RestoreSource>) {
    let from = from.trim_end_matches('/');
    if let Some((store, directory)) = from.rsplit_once('/')
        && !store.ends_with('/')
        && let Ok(source) = directory.parse()
    {
        return (store, Some(source));
    }
    (from, None)
}

/// The only topic in the store that has this name. A topic that was created again has a new id.
async fn find_source(
    store: &dyn ObjectStore,
    name: Option<&str>,
) -> Result<RestoreSource, Problem> {
    let directories = store.directories("").await;
    let all: Vec<RestoreSource> = directories
        .map_err(|error| error.to_string())?
        .iter()
        .filter_map(|directory| directory.parse().ok())
        .collect();
    if all.is_empty() {
        return Err("the store has no topics; check the URL of --from".to_owned());
    }

    let matching: Vec<RestoreSource> = all
        .iter()
        .filter(|source| name.is_none_or(|name| source.topic.as_str() == name))
        .cloned()
        .collect();
    let (problem, choices) = match matching.as_slice() {
        [only] => return Ok(only.clone()),
        [] => ("the store has no topic of this name", &all),
        _ => ("the store has several such topics", &matching),
    };

    for source in choices {
        output::progress(source);
    }
    Err(format!(
        "{problem}; append one of the directories above to the URL of --from"
    ))
}

/// Reads all manifests of the topic. One that cannot be read is an error, since its segment may be
/// the newest.
async fn survey(store: &dyn ObjectStore, source: &RestoreSource) -> Result<Partitions, Problem> {
    let keys = list_segments(store, &source.to_string()).await;
    let keys = keys.map_err(|error| error.to_string())?;

    let mut segments = BTreeMap::<PartitionIndex, Vec<RemoteSegment>>::new();
    let mut downloads = stream::iter(&keys)
        .map(|key| read_manifest(store, key))
        .buffered(DOWNLOADS);
    while let Some(manifest) = downloads.next().await {
        let segment = manifest
            .map_err(|error| error.to_string())?
            .remote_segment();
        segments
            .entry(segment.id.partition)
            .or_default()
            .push(segment);
    }

    let mut partitions = Partitions::new();
    for (partition, segments) in segments {
        partitions.extend(Found::among(segments).map(|found| (partition, found)));
    }
    Ok(partitions)
}

impl Found {
    fn among(segments: Vec<RemoteSegment>) -> Option<Found> {
        let oldest = segments.iter().map(|segment| segment.start).min()?;
        let newest_first = newest_run(segments, None);
        let sizes = newest_first.iter().map(|segment| u64::from(segment.size));

        Some(Found {
            offsets: newest_first.last()?.start..newest_first.first()?.end,
            segments: newest_first.len(),
            bytes: sizes.sum(),
            oldest,
        })
    }
}

impl Restore {
    fn new_topic(&self, source: &RestoreSource, found: &Partitions) -> Result<NewTopic, Problem> {
        let Some(last) = found.keys().next_back() else {
            return Err(format!("the store has no complete segment of {source}"));
        };

        let needed = last.get().saturating_add(1);
        let partitions = self.partitions.unwrap_or(needed);
        if partitions < needed {
            return Err(format!("{source} has at least {needed} partitions"));
        }

        // The store does not know the topic's retention, and the brokers' might drop old records.
        let mut configs = BTreeMap::from([
            ("cleanup.policy".to_owned(), "delete".to_owned()),
            ("retention.bytes".to_owned(), "-1".to_owned()),
            ("retention.ms".to_owned(), "-1".to_owned()),
        ]);
        configs.extend(settings::pairs(&self.settings)?);
        configs.insert("remote.storage.enable".to_owned(), "true".to_owned());
        configs.insert(RESTORE_FROM.to_owned(), source.to_string());

        let name = self.name.as_deref().unwrap_or(source.topic.as_str());
        let mut topic = NewTopic::new(name, partitions, self.replication_factor);
        topic.configs = configs.into_iter().collect();
        Ok(topic)
    }
}

fn print(partitions: &Partitions) {
    let mut rows = Vec::new();
    for (partition, found) in partitions {
        rows.push(vec![
            partition.to_string(),
            found.offsets.start.to_string(),
            found.offsets.end.to_string(),
            found.segments.to_string(),
            found.bytes.to_string(),
        ]);
    }
    output::table(&["PARTITION", "START", "END", "SEGMENTS", "BYTES"], &rows);

    for (partition, found) in partitions {
        let Found {
            oldest, offsets, ..
        } = found;
        if *oldest < offsets.start {
            output::problem(format_args!(
                "warning: partition {partition} has a gap before offset {}, so the older segments \
                 from offset {oldest} on are left out",
                offsets.start
            ));
        }
    }
}

async fn check_cluster(client: &Client, url: &str, source: &RestoreSource) -> Result<(), Problem> {
    if let Some(theirs) = brokers_url(client).await?
        && theirs.trim_end_matches('/') != url
    {
        return Err(format!(
            "brokers restore only from their own store, which is {theirs}; copy the directory \
             {source} there, or start them with milena.remote.storage.url={url}"
        ));
    }

    let cluster = client.list_topics().await;
    let topics = cluster.map_err(|error| error.to_string())?.topics;
    if topics.values().any(|topic| topic.id == source.id) {
        return Err(format!(
            "{} still exists in this cluster, and its retention would delete the objects",
            source.topic
        ));
    }
    Ok(())
}

/// Returns when each partition has reached the end of its segments.
async fn until_adopted(client: &Client, topic: &TopicName, found: &Partitions) {
    let mut waiting = BTreeSet::from_iter(found.keys().map(|partition| TopicPartition {
        topic: topic.clone(),
        partition: *partition,
    }));

    loop {
        // Errors are expected while the leaders open the partitions.
        let ends =
            client.partition_offsets(&waiting, OffsetSpec::Latest, Isolation::ReadUncommitted);
        for (partition, end) in ends.await.unwrap_or_default() {
            let expected = found[&partition.partition].offsets.end;
            if end.is_ok_and(|end| end.offset >= expected) {
                waiting.remove(&partition);
            }
        }

        if waiting.is_empty() {
            return;
        }
        client.runtime().sleep(PAUSE).await;
    }
}
