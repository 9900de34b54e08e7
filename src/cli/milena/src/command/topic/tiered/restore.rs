//! `milena topic restore`: creates a topic that begins with the segments of another one.
//!
//! The command reads the manifests to see what there is, and creates the topic with the name of
//! their directory. Its leaders then adopt the segments from their own store. Nothing is copied.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use milena_client::{Client, Isolation, NewTopic, OffsetSpec};
use milena_config::{RESTORE_FROM, RestoreSource};
use milena_runtime::{ObjectStore, Runtime};
use milena_tier::{Restorable, SegmentKey, TierError, restorable};
use milena_tiering::Source;
use milena_types::{Offset, PartitionIndex, TopicName, TopicPartition};

use super::store_access::{StoreAccess, brokers_url};
use crate::command::{Bootstrap, contact, settings};
use crate::input::time::parse_duration;
use crate::{Problem, output};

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

/// What the store has of a topic.
#[derive(Default)]
struct Survey {
    restorable: Partitions,
    /// For each partition with any object, the base offset of the last one.
    last_bases: BTreeMap<PartitionIndex, Offset>,
}

type Partitions = BTreeMap<PartitionIndex, Restorable>;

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
    print(&found.restorable);
    if options.dry_run {
        warn(&found);
        return Ok(());
    }

    let name = TopicName::new(&topic.name).map_err(|error| error.to_string())?;
    let client = options.bootstrap.client(runtime).await?;
    check_cluster(&client, url, &source).await?;
    let created = client.create_topics(&[topic]).await;
    for created in created.map_err(|error| error.to_string())? {
        created.result.map_err(|error| format!("{name}: {error}"))?;
    }
    warn(&found);

    let adoption = until_adopted(&client, &name, &found.restorable);
    let adoption = contact::wait_for(runtime, "the leaders to adopt the segments", adoption);
    if runtime.timeout(options.timeout, adoption).await.is_err() {
        return Err(format!(
            "{name} was created, but its leaders have not adopted all segments yet; their logs say \
             why, and milena topic describe shows how far they are"
        ));
    }

    check_starts(&client, &name, &found.restorable).await;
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

async fn survey(store: &dyn ObjectStore, source: &RestoreSource) -> Result<Survey, Problem> {
    let mut survey = Survey::default();
    let objects = store.list(&source.to_string()).await;
    for object in objects.map_err(|error| error.to_string())? {
        if let Some((key, _)) = SegmentKey::parse(&object.key) {
            let last_base = survey.last_bases.entry(key.partition).or_default();
            *last_base = key.start.max(*last_base);
        }
    }

    let source = Source {
        topic: source.topic.clone(),
        topic_id: source.id,
    };
    for &partition in survey.last_bases.keys() {
        let found = restorable(store, &source, partition, None).await;
        if let Some(found) = found.map_err(|error| explain(&error))? {
            survey.restorable.insert(partition, found);
        }
    }
    Ok(survey)
}

fn explain(error: &TierError) -> Problem {
    if matches!(error, TierError::Damaged { .. }) || error.is_not_found() {
        return format!("{error}; to restore without this segment, move its .rsm-manifest away");
    }
    error.to_string()
}

impl Restore {
    fn new_topic(&self, source: &RestoreSource, found: &Survey) -> Result<NewTopic, Problem> {
        let last = found.last_bases.keys().next_back();
        let Some(last) = last.filter(|_| !found.restorable.is_empty()) else {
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
        let sizes = found.segments.iter().map(|segment| u64::from(segment.size));
        rows.push(vec![
            partition.to_string(),
            found.offsets.start.to_string(),
            found.offsets.end.to_string(),
            found.segments.len().to_string(),
            sizes.sum::<u64>().to_string(),
        ]);
    }
    output::table(&["PARTITION", "START", "END", "SEGMENTS", "BYTES"], &rows);
}

/// Says what does not come back.
fn warn(survey: &Survey) {
    for (partition, last_base) in &survey.last_bases {
        let Some(found) = survey.restorable.get(partition) else {
            output::problem(format_args!(
                "warning: partition {partition} has no complete segment, and starts empty"
            ));
            continue;
        };

        if let Some(oldest) = found.left_out_from {
            output::problem(format_args!(
                "warning: partition {partition} has a gap before offset {}, so the older segments \
                 from offset {oldest} on are left out",
                found.offsets.start
            ));
        }
        if *last_base >= found.offsets.end {
            output::problem(format_args!(
                "warning: partition {partition} ends at offset {}; its later objects have no \
                 manifest, or an unclean election has replaced their records",
                found.offsets.end
            ));
        }
    }

    output::problem(format_args!(
        "note: the store has no schemas. If the records refer to a Schema Registry, import their \
         schemas with the old ids before you register any other, or they may be decoded wrongly"
    ));
}

async fn check_cluster(client: &Client, url: &str, source: &RestoreSource) -> Result<(), Problem> {
    // This only gives a better message, so it must not need more rights than the restore does.
    let theirs = brokers_url(client).await.unwrap_or_else(|problem| {
        output::progress(format_args!(
            "cannot check that {url} is the brokers' store: {problem}"
        ));
        None
    });
    if let Some(theirs) = theirs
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
    let mut waiting = partitions_of(topic, found);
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

/// Warns of partitions that do not start where the table has said.
async fn check_starts(client: &Client, topic: &TopicName, found: &Partitions) {
    let mut unconfirmed = partitions_of(topic, found);
    let starts = client.partition_offsets(
        &unconfirmed,
        OffsetSpec::Earliest,
        Isolation::ReadUncommitted,
    );
    for (partition, start) in starts.await.unwrap_or_default() {
        let expected = found[&partition.partition].offsets.start;
        if start.is_ok_and(|start| start.offset <= expected) {
            unconfirmed.remove(&partition);
        }
    }

    for partition in unconfirmed {
        output::problem(format_args!(
            "warning: the leader of {partition} does not confirm the start offset above; retention \
             may have moved it, and milena topic describe shows where it is"
        ));
    }
}

fn partitions_of(topic: &TopicName, found: &Partitions) -> BTreeSet<TopicPartition> {
    BTreeSet::from_iter(found.keys().map(|partition| TopicPartition {
        topic: topic.clone(),
        partition: *partition,
    }))
}
