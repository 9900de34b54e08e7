//! `milena topic restore`: creates a topic that begins with the segments of another one.

use std::time::Duration;

use clap::Args;
use milena_backup::restore::{Plan, TopicOptions, stored_topics};
use milena_client::Client;
use milena_config::RestoreSource;
use milena_runtime::{ObjectStore, Runtime};
use milena_terminal::input::time::parse_duration;
use milena_terminal::{Problem, output};

use super::store_access::{StoreAccess, brokers_url};
use crate::command::{Bootstrap, contact, settings};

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

/// Restores the topic, and waits until it can be read.
pub async fn run(runtime: &Runtime, options: Restore) -> Result<(), Problem> {
    let (url, source) = split_url(&options.from);
    let store = options.store.open(runtime, url)?;
    let source = match source {
        Some(source) => source,
        None => find_source(&*store, options.name.as_deref()).await?,
    };

    let topic = TopicOptions {
        name: options.name,
        partitions: options.partitions,
        replication_factor: options.replication_factor,
        settings: settings::pairs(&options.settings)?,
    };
    let plan = Plan::make(&*store, &source, topic).await?;
    print(&plan);
    if options.dry_run {
        warn(&plan);
        return Ok(());
    }

    let name = plan.name()?;
    let client = options.bootstrap.client(runtime).await?;
    check_store(&client, url, &source).await?;
    let restoring = plan.create_topic(&client).await?;
    warn(&plan);

    let adoption = restoring.until_adopted();
    let adoption = contact::wait_for(runtime, "the leaders to adopt the segments", adoption);
    if runtime.timeout(options.timeout, adoption).await.is_err() {
        return Err(format!(
            "{name} was created, but its leaders have not adopted all segments yet; their logs say \
             why, and milena topic describe shows how far they are"
        ));
    }

    for partition in restoring.unconfirmed_starts().await {
        output::problem(format_args!(
            "warning: the leader of {partition} does not confirm the start offset above; retention \
             may have moved it, and milena topic describe shows where it is"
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
    let all = stored_topics(store).await?;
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

fn print(plan: &Plan) {
    let mut rows = Vec::new();
    for (partition, found) in plan.partitions() {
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
fn warn(plan: &Plan) {
    for warning in plan.warnings() {
        output::problem(format_args!("warning: {warning}"));
    }

    output::problem(format_args!(
        "note: the store has no schemas. If the records refer to a Schema Registry, import their \
         schemas with the old ids before you register any other, or they may be decoded wrongly"
    ));
}

async fn check_store(client: &Client, url: &str, source: &RestoreSource) -> Result<(), Problem> {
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
    Ok(())
}
