//! Which logs a start opens while the broker already serves. The choice costs one listing of each
//! log directory, and one small read for each log that other replicas depend on.
//!
//! The controller must know of every lost log before it unfences the broker (decision 0018). So a
//! log is deferred only if its opening cannot end with the verdict "lost". All others are opened
//! before the first metadata is published.

use std::collections::{BTreeMap, BTreeSet};

use milena_log::{names, partition_metadata};
use milena_metadata::{Image, Topic};
use milena_runtime::{Entry, EntryKind, Runtime};
use milena_types::internal_topics::is_internal;
use milena_types::{DirectoryId, NodeId, PartitionIndex, TopicIdPartition};

use crate::log_directories::LogDirectories;
use crate::log_directories::log_directory::LogDirectory;
use crate::log_jobs::{LOGS_AT_ONCE, LogJobs};
use crate::placement::log_placement::ReplicaMetadata;

/// The deferred logs, each with the log directory in which it was listed.
pub(crate) type DeferredLogs = BTreeMap<TopicIdPartition, DirectoryId>;

/// The root of a log directory at the start.
pub(crate) struct Listing {
    pub directory: LogDirectory,
    /// The entries that must be examined before the broker serves, sorted by name.
    pub entries: Vec<Entry>,
    /// The names of the deferred logs.
    pub deferred: Vec<String>,
}

/// Lists all log directories. One with a disk error is taken out of service.
pub(crate) async fn list(directories: &LogDirectories) -> Vec<Listing> {
    let mut listings = Vec::new();
    for directory in directories.all() {
        match directory.disk().list("").await {
            Ok(entries) => listings.push(Listing {
                directory: directory.clone(),
                entries,
                deferred: Vec::new(),
            }),
            Err(error) => directory.fail(&format!("listing it failed: {error}")),
        }
    }
    listings
}

/// Chooses the logs of `node` that are deferred, and moves them out of the entries of `listings`.
pub(crate) async fn defer(
    runtime: &Runtime,
    listings: &mut [Listing],
    image: &Image,
    node: NodeId,
) -> DeferredLogs {
    let mut deferred = DeferredLogs::new();

    // Every log that a start has to create in a new directory counts as lost. That can be any log,
    // since the one with its name may turn out to belong to an earlier topic.
    let is_new = |directory: &LogDirectory| directory.role().partitions && directory.is_new();
    if listings.iter().any(|listing| is_new(&listing.directory)) {
        return deferred;
    }

    for number in 0..listings.len() {
        let directory = listings[number].directory.clone();
        if !directory.role().partitions || directory.has_failed() {
            continue;
        }

        let in_doubt = of_doubtful_topic(runtime, &listings[number], image, node).await;
        for entry in std::mem::take(&mut listings[number].entries) {
            match deferrable(&entry, &directory, listings, image, node) {
                Some(id) if !in_doubt.contains(&id) => {
                    deferred.insert(id, directory.id());
                    listings[number].deferred.push(entry.name);
                }
                _ => listings[number].entries.push(entry),
            }
        }
    }

    deferred
}

/// The partitions whose log in `listing` may belong to another topic, so that their own is lost.
/// Only replicas that could lead others are examined: after a restart of one node of a healthy
/// cluster there are none.
async fn of_doubtful_topic(
    runtime: &Runtime,
    listing: &Listing,
    image: &Image,
    node: NodeId,
) -> BTreeSet<TopicIdPartition> {
    let jobs = LogJobs::new(runtime, "read-topic-id", LOGS_AT_ONCE);
    for entry in &listing.entries {
        let Some((topic, id)) = replica_named(image, node, &entry.name) else {
            continue;
        };

        let registered = topic.partition(id.partition).expect("it was found there");
        let is_new = false;
        let replica = ReplicaMetadata::of(registered, node, is_new, |directory| directory);
        if !replica.could_lead_others() {
            continue;
        }

        let disk = listing.directory.disk().clone();
        let dir = entry.name.clone();
        jobs.start(async move {
            let owner = partition_metadata::read(&disk, &dir).await;
            let is_own = owner.is_ok_and(|owner| owner == Some(id.topic_id));
            (!is_own).then_some(id)
        })
        .await;
    }

    jobs.finish().await.into_iter().flatten().collect()
}

/// The partition whose log is `entry` of `directory`, if that log can be deferred.
fn deferrable(
    entry: &Entry,
    directory: &LogDirectory,
    listings: &[Listing],
    image: &Image,
    node: NodeId,
) -> Option<TopicIdPartition> {
    let (topic, id) = replica_named(image, node, &entry.name)?;

    // A broker that lacked some of its coordinators would list too few groups and transactions.
    if entry.kind != EntryKind::Directory || is_internal(topic.name.as_str()) {
        return None;
    }

    // A loss must be known before the broker is unfenced. The log may have been moved by hand.
    let may_know_loss = |any: &Listing| {
        let journal = any.directory.journal();
        journal.has_lost(&entry.name)
            || journal.has_records_for(&entry.name)
            || any.directory.was_missing_before(&entry.name)
    };
    if listings.iter().any(may_know_loss) {
        return None;
    }

    // The current log may be the other one, or may be missing from the other directory.
    let is_known_elsewhere = listings
        .iter()
        .filter(|other| other.directory.id() != directory.id())
        .any(|other| other.knows(&entry.name));
    (!is_known_elsewhere).then_some(id)
}

impl Listing {
    /// Whether the directory has an entry `dir` that is not deferred.
    pub(crate) fn has(&self, dir: &str) -> bool {
        let listed = self
            .entries
            .binary_search_by(|entry| entry.name.as_str().cmp(dir));
        listed.is_ok()
    }

    /// Whether the directory has such an entry, or a checkpoint names one.
    fn knows(&self, dir: &str) -> bool {
        self.has(dir) || self.directory.is_in_checkpoints(dir)
    }
}

/// The partition with a replica on `node` whose log has the name `dir`, and its topic.
pub(crate) fn replica_named<'a>(
    image: &'a Image,
    node: NodeId,
    dir: &str,
) -> Option<(&'a Topic, TopicIdPartition)> {
    let (name, index) = dir.rsplit_once('-')?;
    let topic = image.topic(name)?;
    let partition = PartitionIndex(index.parse().ok()?);

    // `orders-01` parses like `orders-1`
    let is_exact = names::log_dir(&topic.name, partition) == dir;
    let is_here = topic.partition(partition)?.replicas.contains(&node);
    let id = TopicIdPartition {
        topic_id: topic.id,
        partition,
    };
    (is_exact && is_here).then_some((topic, id))
}

#[cfg(test)]
mod tests {
    use milena_config::ServerConfig;
    use milena_log::RecoveryPoints;
    use milena_types::{Offset, TopicId, Uuid};
    use milena_wire::Str;
    use milena_wire::messages::partition_record::PartitionRecord;
    use milena_wire::messages::topic_record::TopicRecord;
    use milena_wire::metadata_record::MetadataRecord;
    use milena_world::{CrashDisk, block_on};

    use super::*;
    use crate::log_directories::log_directory::Role;

    const TOPIC: TopicId = Uuid([7; 16]);
    const EARLIER_TOPIC: TopicId = Uuid([8; 16]);
    const DIRECTORY: DirectoryId = Uuid([9; 16]);

    /// Metadata with the one partition `orders-0`.
    fn image(replicas: &[i32], isr: &[i32], elr: &[i32]) -> Image {
        let records = [
            MetadataRecord::Topic(TopicRecord {
                name: Str::from("orders"),
                topic_id: TOPIC,
                ..Default::default()
            }),
            MetadataRecord::Partition(PartitionRecord {
                topic_id: TOPIC,
                partition_id: 0,
                replicas: replicas.to_vec(),
                isr: isr.to_vec(),
                eligible_leader_replicas: Some(elr.to_vec()),
                leader: isr.first().copied().unwrap_or(NodeId::NONE.get()),
                ..Default::default()
            }),
        ];
        Image::restore(&records, Offset(2))
    }

    /// Whether node 1 defers `orders-0` if its `partition.metadata` has the content `id_file`.
    fn is_deferred(image: &Image, id_file: Option<&str>) -> bool {
        let disk = CrashDisk::new(1);
        let runtime = disk.runtime();
        let mounted = disk.mount();
        block_on(mounted.create_dir("orders-0")).unwrap();
        disk.plant(names::HIGH_WATERMARKS, b"0\n1\norders 0 0\n");
        if let Some(content) = id_file {
            disk.plant("orders-0/partition.metadata", content.as_bytes());
        }

        block_on(async {
            let role = Role {
                metadata: true,
                partitions: true,
            };
            let points = RecoveryPoints::load(&runtime, &mounted).await.unwrap();
            let journal = ServerConfig::default().journal;
            let directory =
                LogDirectory::open(&runtime, DIRECTORY, role, points, journal, 0, Vec::new())
                    .await
                    .unwrap();
            let directories = LogDirectories::new(&runtime, vec![directory], Vec::new());

            let mut listings = list(&directories).await;
            let deferred = defer(&runtime, &mut listings, image, NodeId(1)).await;
            assert_eq!(listings[0].has("orders-0"), deferred.is_empty());
            !deferred.is_empty()
        })
    }

    #[test]
    fn a_replica_that_could_lead_others_defers_only_a_log_with_its_topic_id() {
        let own = partition_metadata::encode(TOPIC);
        let earlier = partition_metadata::encode(EARLIER_TOPIC);

        for (case, image, could_lead_others) in [
            ("leader", image(&[1, 2], &[1], &[]), true),
            ("in the ISR", image(&[1, 2], &[2, 1], &[]), true),
            ("in the ELR", image(&[1, 2], &[], &[1]), true),
            ("out of sync", image(&[1, 2], &[2], &[]), false),
            ("only replica", image(&[1], &[1], &[]), false),
        ] {
            assert!(is_deferred(&image, Some(&own)), "{case}");

            for doubtful in [Some(earlier.as_str()), Some("damaged"), Some(""), None] {
                assert_eq!(
                    is_deferred(&image, doubtful),
                    !could_lead_others,
                    "{case}, {doubtful:?}"
                );
            }
        }
    }
}
