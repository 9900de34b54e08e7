//! Finds out where the records of tiered partitions are. It reads the bucket and the disks by rules
//! of its own, and not the brokers' catalogue. The oracles in `oracle/tier` judge the result.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use milena_batch::Batch;
use milena_log::names::{SegmentFile, base_of};
use milena_metadata::Image;
use milena_types::{LeaderEpoch, Offset};
use milena_world::StoreFaults;

use super::bucket::{ObjectKey, batches_in};
use super::{Cluster, directory_id};
use crate::observation::{
    LocalLog, LocalSegment, StoredSegment, TierLeader, TierMode, TierSettings, TieredPartition,
};
use crate::plan::PlanPartition;
use crate::plan::drills::RECOVER_QUORUM;
use crate::plan::tiering::{COPY_DISABLE, ENABLE, LOCAL_BYTES, LOCAL_MS};

/// The objects of a complete segment.
const SUFFIXES: [&str; 3] = ["log", "indexes", "rsm-manifest"];

/// What is known from earlier looks.
#[derive(Default)]
pub struct TierAudit {
    partitions: BTreeMap<PlanPartition, Known>,
    /// The objects that a broker has deleted, whether they were there or not.
    deleted_keys: BTreeSet<String>,
    /// How often the quorum had been recovered at the last look.
    recoveries: u64,
}

#[derive(Default)]
struct Known {
    /// The size of every batch that was seen, by its last offset and its leader epoch.
    batch_bytes: BTreeMap<(Offset, LeaderEpoch), u64>,
    /// The segments that have objects, by name.
    segments: BTreeMap<String, Objects>,
}

/// The objects of one segment.
#[derive(Default)]
struct Objects {
    start: Offset,
    /// The end of the batches in its log.
    end: Offset,
    suffixes: BTreeSet<String>,
    /// Whether a broker has deleted one of them after all were there.
    is_half_deleted: bool,
    is_stray: bool,
}

impl Objects {
    fn is_complete(&self) -> bool {
        SUFFIXES.iter().all(|kind| self.suffixes.contains(*kind))
    }
}

impl TierAudit {
    /// The state of all partitions that are tiered, or were.
    pub async fn look(&mut self, cluster: &Cluster) -> Vec<TieredPartition> {
        cluster.metadata().with_image(|image| {
            for tp in tiered_partitions(image) {
                self.partitions.entry(tp).or_default();
            }
        });

        // This is the only step that waits. The rest shows a single moment.
        let mut starts = BTreeMap::new();
        for tp in self.partitions.keys() {
            if let Some(start) = leader_and_start(cluster, *tp).await {
                starts.insert(*tp, start);
            }
        }

        self.follow_bucket(cluster);
        self.follow_recoveries(cluster);
        let mut states = Vec::new();
        for (&tp, known) in &mut self.partitions {
            let mut replicas = Vec::new();
            for member in cluster.members() {
                replicas.extend(known.read_replica(&member, tp));
            }

            let leader = starts.get(&tp).and_then(|(node, log_start)| {
                let log = replicas.iter().find(|log| log.node == *node)?;
                Some(TierLeader {
                    log_start: *log_start,
                    bytes: known.bytes_from(*log_start),
                    active_base: log.segments.last()?.base,
                })
            });

            states.push(TieredPartition {
                tp,
                settings: settings_of(cluster, tp),
                leader,
                stored: known.stored(),
                replicas,
                is_at_rest: false,
            });
        }
        states
    }

    fn follow_bucket(&mut self, cluster: &Cluster) {
        for change in cluster.bucket().take_changes() {
            let Some(key) = ObjectKey::parse(&change.key) else {
                continue;
            };

            let known = self.partitions.entry(key.tp).or_default();
            if let Some(real_name) = key.segment.strip_prefix(StoreFaults::MOUNT_POINT) {
                // A broker cannot notice a volume that leaves and returns within one deletion.
                if let Some(objects) = known.segments.get_mut(real_name) {
                    objects.is_stray |= change.content.is_none();
                }
                continue;
            }

            let Some(content) = change.content else {
                known.remove(&key);
                self.deleted_keys.insert(change.key.clone());
                continue;
            };

            let is_stray = self.deleted_keys.contains(&change.key)
                || settings_of(cluster, key.tp).mode == TierMode::Deleted;
            if change.is_late {
                cluster.did("store: a write arrived after its timeout");
            }
            let has_successor = leader_of(cluster, key.tp).is_some_and(|now| now != change.node);
            if key.suffix == "log" && has_successor {
                cluster.did("store: a deposed leader uploaded");
            }
            known.add(&key, content, is_stray);
        }
    }

    /// A recovered quorum cannot tell a topic that was deleted before it from one that it has
    /// forgotten. So it leaves the segments of both, unless their removal has begun.
    fn follow_recoveries(&mut self, cluster: &Cluster) {
        let recoveries = cluster.times_done(RECOVER_QUORUM);
        if recoveries == self.recoveries {
            return;
        }
        self.recoveries = recoveries;

        for (&tp, known) in &mut self.partitions {
            if settings_of(cluster, tp).mode == TierMode::Deleted && !known.segments.is_empty() {
                cluster.did("store: a recovered quorum left the segments of a deleted topic");
                for objects in known.segments.values_mut() {
                    objects.is_stray |= !objects.is_half_deleted;
                }
            }
        }
    }
}

impl Known {
    fn add(&mut self, key: &ObjectKey<'_>, content: Bytes, is_stray: bool) {
        let batches = match key.suffix {
            "log" => batches_in(content),
            _ => Vec::new(),
        };
        self.note_sizes(&batches);

        let objects = self.segments.entry(key.segment.to_owned()).or_default();
        objects.start = key.start;
        objects.suffixes.insert(key.suffix.to_owned());
        objects.is_stray |= is_stray;
        if let Some(last) = batches.last() {
            objects.end = last.header.next_offset();
        }
    }

    fn remove(&mut self, key: &ObjectKey<'_>) {
        if let Some(objects) = self.segments.get_mut(key.segment) {
            let was_complete = objects.is_complete();
            objects.is_half_deleted |= objects.suffixes.remove(key.suffix) && was_complete;
            if objects.suffixes.is_empty() {
                self.segments.remove(key.segment);
            }
        }
    }

    fn note_sizes(&mut self, batches: &[Batch]) {
        for Batch { header, bytes, .. } in batches {
            let last = Offset(header.next_offset().get() - 1);
            let place = (last, header.partition_leader_epoch);
            self.batch_bytes.insert(place, bytes.len() as u64);
        }
    }

    fn bytes_from(&self, start: Offset) -> u64 {
        let batches = self.batch_bytes.range((start, LeaderEpoch(i32::MIN))..);
        batches.map(|(_, bytes)| bytes).sum()
    }

    fn stored(&self) -> Vec<StoredSegment> {
        let mut stored = Vec::new();
        for (name, objects) in &self.segments {
            stored.push(StoredSegment {
                name: name.clone(),
                start: objects.start,
                end: objects.is_complete().then_some(objects.end),
                is_stray: objects.is_stray,
            });
        }
        stored
    }

    /// The segments of `tp` on `member`, if it has the partition in service.
    fn read_replica(&mut self, member: &Cluster, tp: PlanPartition) -> Option<LocalLog> {
        let snapshot = member.broker()?.snapshot_now();
        let (partition, _) = snapshot.by_name(&tp.topic_name(), tp.index().get()).ok()?;
        let directory = Some(partition.directory_id());
        let disk = member
            .disks()
            .find(|disk| directory_id(disk) == directory)?;

        let prefix = format!("{tp}/");
        let mut segments = Vec::new();
        for path in disk.files() {
            let name = path.strip_prefix(&prefix).unwrap_or_default();
            let Some(base) = base_of(name, SegmentFile::Log) else {
                continue;
            };

            let content = Bytes::from(super::journal::with_tail(&disk, &path).unwrap_or_default());
            let bytes = content.len() as u64;
            self.note_sizes(&batches_in(content));
            segments.push(LocalSegment { base, bytes });
        }

        let node = member.node.name();
        (!segments.is_empty()).then_some(LocalLog { node, segments })
    }
}

fn tiered_partitions(image: &Image) -> Vec<PlanPartition> {
    let mut partitions = Vec::new();
    for topic in image.topics() {
        let name = topic.name.as_str();
        let number = name.strip_prefix('t').and_then(|rest| rest.parse().ok());
        if let Some(number) = number
            && image.topic_overrides(name).contains_key(ENABLE)
        {
            partitions.extend(topic.partitions.keys().map(|index| PlanPartition {
                topic: number,
                partition: index.get() as u16,
            }));
        }
    }
    partitions
}

fn settings_of(cluster: &Cluster, tp: PlanPartition) -> TierSettings {
    let name = tp.topic_name();
    cluster.metadata().with_image(|image| {
        let own = image.topic_overrides(&name);
        let is_set = |key: &str| own.get(key).is_some_and(|value| value == "true");
        let limit = |key: &str| own.get(key).and_then(|value| value.parse().ok());

        let mode = if image.topic(&name).is_none() {
            TierMode::Deleted
        } else if !is_set(ENABLE) {
            TierMode::Off
        } else if is_set(COPY_DISABLE) {
            TierMode::ReadOnly
        } else {
            TierMode::Copying
        };

        TierSettings {
            mode,
            total_bytes: limit("retention.bytes"),
            local_bytes: limit(LOCAL_BYTES),
            local_ms: limit(LOCAL_MS),
        }
    })
}

fn leader_of(cluster: &Cluster, tp: PlanPartition) -> Option<String> {
    cluster.leading_member(tp).map(|member| member.node.name())
}

/// The name of the leader of `tp` and its log start, if it serves.
async fn leader_and_start(cluster: &Cluster, tp: PlanPartition) -> Option<(String, Offset)> {
    let leader = cluster.leading_member(tp)?;
    let snapshot = leader.broker()?.snapshot_now();
    let (partition, _) = snapshot.by_name(&tp.topic_name(), tp.index().get()).ok()?;
    let readable = partition.readable(LeaderEpoch(-1)).await.ok()?;
    Some((leader.node.name(), readable.view.log_start_offset.offset()))
}
