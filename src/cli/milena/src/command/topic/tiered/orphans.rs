//! `milena topic orphans`: finds the objects that nothing refers to, and removes them on command.
//!
//! An object may be the only copy of its records, so one is removed only on evidence. Clusters can
//! share a store, and a restored topic reads the objects of a topic that its cluster never had.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use milena_client::Client;
use milena_config::{RESTORE_FROM, RestoreSource};
use milena_runtime::{ObjectInfo, Runtime};
use milena_tier::{ObjectKind, SegmentKey};
use milena_tiering::{Catalogue, Record};
use milena_types::{Timestamp, TopicId, TopicIdPartition, TopicName, Uuid};
use serde_json::json;

use super::catalogues;
use super::store_access::StoreAccess;
use crate::command::Bootstrap;
use crate::input::time::{parse_duration, show_time};
use crate::{Problem, output};

/// The options of `milena topic orphans`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena topic orphans --store-config server.properties              only lists them
  milena topic orphans --store-config server.properties --delete

An orphan is left when an upload arrives after its segment was given up. The objects of other
clusters, and those that a topic was restored from, are never touched.")]
pub struct Orphans {
    /// Delete the objects that are listed without this flag
    #[arg(long)]
    delete: bool,
    /// Leave objects that are younger than this
    #[arg(long, value_name = "DURATION", default_value = "1d", value_parser = parse_duration)]
    min_age: Duration,
    /// Include segments of this cluster's topics of which it has no record at all. If
    /// __remote_log_metadata has lost records, they may be the only copy
    #[arg(long)]
    unrecorded: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    store: StoreAccess,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// What an object is to this cluster.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Verdict {
    /// The metadata lists its segment.
    InUse,
    /// The metadata says that its segment was deleted.
    Orphan,
    /// It belongs to a topic of this cluster, but the metadata has never listed its segment.
    Unrecorded,
    /// A topic was restored from its topic.
    Source,
    /// Another cluster or another program wrote it.
    Foreign,
}

/// What the cluster knows about objects.
#[derive(Default)]
struct References {
    /// The topics that exist, and those that have ever had a segment.
    topics: BTreeSet<TopicId>,
    /// The topics that others were restored from.
    sources: BTreeSet<TopicId>,
    catalogues: BTreeMap<TopicIdPartition, Catalogue>,
    /// The ids of all segments that there have been.
    recorded: BTreeSet<Uuid>,
}

/// Lists the orphans, and deletes them if asked to.
pub async fn run(runtime: &Runtime, options: Orphans) -> Result<(), Problem> {
    let client = options.bootstrap.client(runtime).await?;
    let url = options.store.url(&client).await?;
    let store = options.store.open(runtime, &url)?;

    // The order matters. A broker records a segment before it uploads it, so the metadata that is
    // read afterwards knows every object of the listing.
    let mut objects = store.list("").await.map_err(|error| error.to_string())?;
    let unfinished = store.list_unfinished("").await;
    objects.extend(unfinished.map_err(|error| error.to_string())?);
    objects.retain(|object| !milena_tier::is_own_file(&object.key));
    let references = References::read(&client).await?;

    let now = runtime.clock.wall();
    let mut orphans = Vec::new();
    let mut kept = BTreeMap::<&str, usize>::new();
    for object in objects {
        match options.reason_to_keep(references.verdict(&object.key), &object, now) {
            Some(reason) => *kept.entry(reason).or_default() += 1,
            None => orphans.push(object),
        }
    }

    print(&orphans, options.json);
    for (reason, count) in kept {
        output::progress(format_args!("kept {count} objects {reason}"));
    }

    let count = orphans.len();
    let bytes: u64 = orphans.iter().map(|object| object.size).sum();
    if !options.delete {
        output::progress(format_args!(
            "--delete would remove {count} objects with {bytes} bytes from {url}"
        ));
        return Ok(());
    }

    // Manifests go first: a restore takes every segment that has one for complete.
    orphans.sort_by_key(|object| {
        let kind = SegmentKey::parse(&object.key).map(|(_, kind)| kind);
        kind != Some(ObjectKind::Manifest)
    });
    for object in &orphans {
        let deleted = store.delete(&object.key).await;
        deleted.map_err(|error| format!("deleting {}: {error}", object.key))?;
    }

    output::progress(format_args!(
        "removed {count} objects with {bytes} bytes from {url}"
    ));
    Ok(())
}

impl Orphans {
    /// The end of a sentence that begins with "kept 3 objects".
    fn reason_to_keep(
        &self,
        verdict: Verdict,
        object: &ObjectInfo,
        now: Timestamp,
    ) -> Option<&'static str> {
        let age_ms = u128::try_from(now.get().saturating_sub(object.modified_ms));
        let is_old = age_ms.is_ok_and(|age_ms| age_ms >= self.min_age.as_millis());

        match verdict {
            Verdict::InUse => Some("that are in use"),
            Verdict::Source => Some("that a topic was restored from"),
            Verdict::Foreign => Some("that this cluster did not write"),
            Verdict::Unrecorded if !self.unrecorded => {
                Some("of which this cluster has no record; see --unrecorded")
            }
            Verdict::Orphan | Verdict::Unrecorded if is_old => None,
            Verdict::Orphan | Verdict::Unrecorded => Some("that are younger than --min-age"),
        }
    }
}

impl References {
    async fn read(client: &Client) -> Result<References, Problem> {
        let mut references = References::default();
        let cluster = client.list_topics().await;
        let topics = cluster.map_err(|error| error.to_string())?.topics;
        references.topics = topics.values().map(|topic| topic.id).collect();

        // A topic that is being restored has no records yet that name its source.
        let names: Vec<TopicName> = topics.into_keys().collect();
        let settings = client.topic_settings(&names, &[RESTORE_FROM]).await;
        let settings = settings.map_err(|error| error.to_string())?;
        for setting in settings.into_values().flatten() {
            if let Some(Ok(source)) = setting.value.as_deref().map(str::parse::<RestoreSource>) {
                references.sources.insert(source.id);
            }
        }

        catalogues::replay(client, None, |record| references.apply(record)).await?;
        Ok(references)
    }

    fn apply(&mut self, record: Record) {
        if let Record::Segment(segment) = &record {
            self.topics.insert(segment.id.topic_id);
            self.recorded.insert(segment.id.id);
            if let Some(source) = &segment.source {
                self.sources.insert(source.topic_id);
            }
        }

        let partition = record.id().topic_partition();
        self.catalogues.entry(partition).or_default().apply(record);
    }

    fn verdict(&self, key: &str) -> Verdict {
        let Some((segment, _)) = SegmentKey::parse(key) else {
            return Verdict::Foreign;
        };

        let catalogue = self.catalogues.get(&TopicIdPartition {
            topic_id: segment.topic_id,
            partition: segment.partition,
        });
        if self.sources.contains(&segment.topic_id) {
            Verdict::Source
        } else if !self.topics.contains(&segment.topic_id) {
            Verdict::Foreign
        } else if catalogue.is_some_and(|known| known.get(segment.id).is_some()) {
            Verdict::InUse
        } else if self.recorded.contains(&segment.id) {
            Verdict::Orphan
        } else {
            Verdict::Unrecorded
        }
    }
}

fn print(orphans: &[ObjectInfo], json: bool) {
    if json {
        output::json_array(orphans.iter().map(|object| {
            json!({ "key": object.key, "bytes": object.size, "modified": object.modified_ms })
        }));
        return;
    }

    let mut rows = Vec::new();
    for object in orphans {
        rows.push(vec![
            object.key.clone(),
            object.size.to_string(),
            show_time(Timestamp(object.modified_ms)),
        ]);
    }
    output::table(&["KEY", "BYTES", "WRITTEN"], &rows);
}
