//! Reads the metadata log together with every process, and reports to oracles what that process
//! read: batches, snapshots compared with the batches that they replace, leaders, and the resulting
//! metadata.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use milena_metadata::{Image, Partition};
use milena_metalog::{MetaEvent, MetaLog, VotersOrigin};
use milena_probe::audit;
use milena_runtime::{Lane, Runtime};
use milena_types::{LeaderEpoch, NodeId, Offset, PartitionIndex};
use milena_wire::metadata_record::MetadataRecord;
use milena_world::{World, digest};

use super::partition_changes::PartitionChanges;
use super::topic_history::TopicHistory;
use crate::facts::{self, ClusterFact};
use crate::observation::{Observation, OfMetadata, OfVoter};

/// Everything that was read. Clones share it.
#[derive(Clone, Default)]
pub struct MetadataReader(Arc<Mutex<History>>);

#[derive(Default)]
struct History {
    /// By first offset: the last offset, and the records.
    batches: BTreeMap<Offset, (Offset, Vec<MetadataRecord>)>,
    /// By their ends: the snapshots that were read before all of the batches that they replace.
    shortcuts: BTreeMap<Offset, Vec<MetadataRecord>>,
    /// The metadata after all batches that were read so far.
    image: Image,
    changes: PartitionChanges,
    topics: TopicHistory,
}

/// A batch of the metadata log, or a snapshot.
pub struct MetadataPart {
    /// The offset after it.
    pub end: Offset,
    /// Its records, in order.
    pub records: Vec<MetadataRecord>,
    /// Whether it replaces all metadata before it.
    pub is_snapshot: bool,
}

impl MetadataReader {
    /// Reads the same metadata log as `process`, a host and the number of its start, for as long as
    /// it lives.
    pub fn follow(
        &self,
        world: &World,
        runtime: &Runtime,
        metalog: &MetaLog,
        process: (String, u64),
        report: impl Fn(&Observation) + Send + 'static,
    ) {
        let metadata_reader = self.clone();
        let world = world.clone();
        let process = format!("{} {}", process.0, process.1);
        let mut subscription = metalog.subscribe(Offset::ZERO);
        let metalog = metalog.clone();

        // The last epoch in which this process has led.
        let mut led = None;
        runtime.spawn(Lane::Control, "watch", async move {
            while let Some(event) = subscription.next().await {
                note_applied(&event, &metalog, &world);
                metadata_reader.note_new(&event, &world);
                for what in metadata_reader.take_in(&event) {
                    report(&Observation::Metadata {
                        process: process.clone(),
                        what,
                    });
                }

                match event {
                    MetaEvent::Leadership(leadership) if leadership.is_self => {
                        led = Some(leadership.epoch);
                        let epoch = leadership.epoch.get();
                        facts::annotate(
                            &world,
                            "controls",
                            format!("epoch {epoch}"),
                            ClusterFact::Controls(epoch),
                        );
                    }
                    MetaEvent::Committed { epoch, .. } => {
                        let led = led.filter(|led| *led == epoch);
                        if let Some(observation) = committed(&metalog, led) {
                            report(&observation);
                        }
                    }
                    MetaEvent::Leadership(_) | MetaEvent::Snapshot { .. } => {}
                }
            }
        });
    }

    fn lock(&self) -> MutexGuard<'_, History> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes new decisions of the controller.
    fn note_new(&self, event: &MetaEvent, world: &World) {
        let MetaEvent::Committed {
            base_offset,
            records,
            ..
        } = event
        else {
            return;
        };

        let mut history = self.lock();
        if history.batches.contains_key(base_offset) {
            return;
        }

        for record in records {
            history.changes.note(record, world);
        }
    }

    /// Takes an event that a process read. Returns the observations for oracles.
    fn take_in(&self, event: &MetaEvent) -> Vec<OfMetadata> {
        let mut history = self.lock();
        match event {
            MetaEvent::Committed {
                base_offset,
                last_offset,
                epoch,
                records,
                ..
            } => {
                audit!(records, *base_offset);
                let batch = OfMetadata::Batch {
                    base: *base_offset,
                    last: *last_offset,
                    epoch: *epoch,
                    digest: digest(format!("{records:?}").as_bytes()),
                };
                let state = history.add_batch(*base_offset, *last_offset, records);
                std::iter::once(batch).chain(state).collect()
            }
            MetaEvent::Snapshot { id, records, .. } => {
                let restored = Image::restore(records, id.end);
                audit!(&restored, "snapshot");

                // The snapshot can only be checked if all batches that it replaces were read.
                let mut observations = Vec::new();
                if let Some(replayed) = history.image_at(id.end) {
                    observations.push(OfMetadata::Snapshot {
                        end: id.end,
                        is_true: replayed.has_same_state(&restored),
                    });
                }

                if history.image.next_offset() < id.end {
                    history.image = restored;
                    history.shortcuts.insert(id.end, records.clone());
                }
                observations
            }
            MetaEvent::Leadership(leadership) if leadership.is_self => {
                vec![OfMetadata::Leads {
                    epoch: leadership.epoch,
                }]
            }
            MetaEvent::Leadership(_) => Vec::new(),
        }
    }

    /// A partition in the newest metadata that any process has read.
    pub fn partition(&self, topic: &str, index: PartitionIndex) -> Option<Partition> {
        self.lock()
            .image
            .topic(topic)
            .and_then(|topic| topic.partition(index))
            .cloned()
    }

    /// Looks at the newest metadata that any process has read.
    pub fn with_image<T>(&self, look: impl FnOnce(&Image) -> T) -> T {
        look(&self.lock().image)
    }

    /// Whether a topic of this name was ever deleted.
    pub fn was_deleted(&self, topic: &str) -> bool {
        self.with_topics(|topics| topics.deleted.contains(topic))
    }

    pub(super) fn with_topics<T>(&self, look: impl FnOnce(&TopicHistory) -> T) -> T {
        look(&self.lock().topics)
    }

    /// The offset after the last batch that any process has read.
    pub fn end(&self) -> Offset {
        self.lock()
            .batches
            .values()
            .next_back()
            .map_or(Offset::ZERO, |(last, _)| last.next())
    }

    /// The batch that begins at `offset`. If no process has read it, a snapshot that includes it.
    pub fn part_from(&self, offset: Offset) -> Option<MetadataPart> {
        let history = self.lock();
        if let Some((last, records)) = history.batches.get(&offset) {
            return Some(MetadataPart {
                end: last.next(),
                records: records.clone(),
                is_snapshot: false,
            });
        }

        let (end, records) = history.shortcuts.range(offset.next()..).next()?;
        Some(MetadataPart {
            end: *end,
            records: records.clone(),
            is_snapshot: true,
        })
    }
}

/// Tells readers of the run how far a process applies the metadata.
fn note_applied(event: &MetaEvent, metalog: &MetaLog, world: &World) {
    if let MetaEvent::Committed { last_offset, .. } = event
        && world.is_recorded()
    {
        let end = last_offset.next().get();
        let high_watermark = metalog.high_watermark().map(|known| known.offset().get());
        let fact = ClusterFact::Applies {
            end,
            high_watermark,
        };
        facts::annotate(world, "applies", format!("the metadata below {end}"), fact);
    }
}

/// The high watermark and the voters of `metalog`, if the record of these is committed. `led` is an
/// epoch in which it has raised the high watermark as the leader.
fn committed(metalog: &MetaLog, led: Option<LeaderEpoch>) -> Option<Observation> {
    let end = metalog.high_watermark()?.offset();
    let in_force = metalog.voters()?;
    let since = match in_force.origin {
        VotersOrigin::Bootstrap => Offset(-1),
        VotersOrigin::Log(offset) => offset,
    };

    let voters: Vec<NodeId> = in_force.set.iter().map(|voter| voter.key.id).collect();
    if since >= end || voters.is_empty() {
        return None;
    }

    let led = led.filter(|led| *led == metalog.leadership().epoch);
    Some(Observation::Voter {
        node: metalog.node_id(),
        what: OfVoter::Committed {
            end,
            led,
            voters,
            since,
        },
    })
}

impl History {
    /// Takes a batch. Returns the state of the metadata after it if no process has read it before.
    fn add_batch(
        &mut self,
        base: Offset,
        last: Offset,
        records: &[MetadataRecord],
    ) -> Option<OfMetadata> {
        if self.batches.contains_key(&base) {
            return None;
        }

        self.batches.insert(base, (last, records.to_vec()));
        for record in records {
            self.topics.note(record, &self.image);
        }

        // a process that continued from a snapshot may be ahead
        if self.image.next_offset() != base {
            return None;
        }

        apply_batch(&mut self.image, base, last, records);
        if self.image.in_transaction() {
            return None;
        }

        Some(OfMetadata::State {
            end: last.next(),
            problem: self.image.check().err(),
        })
    }

    /// The metadata of the whole log below `end`; `None` if not all of its batches were read.
    fn image_at(&self, end: Offset) -> Option<Image> {
        let mut image = Image::new();
        for (base, (last, records)) in self.batches.range(..end) {
            if *base != image.next_offset() {
                return None;
            }
            apply_batch(&mut image, *base, *last, records);
        }

        (image.next_offset() == end && !image.in_transaction()).then_some(image)
    }
}

fn apply_batch(image: &mut Image, base: Offset, last: Offset, records: &[MetadataRecord]) {
    for (offset, record) in (base.get()..).zip(records) {
        image.apply(record, Offset(offset));
    }
    image.skip_to(last.next());
}

#[cfg(test)]
mod tests {
    use milena_metalog::{Leadership, SnapshotId};
    use milena_types::{Timestamp, Uuid};
    use milena_wire::Str;
    use milena_wire::messages::topic_record::TopicRecord;

    use super::*;

    fn topic(name: &str) -> MetadataRecord {
        let topic_id = Uuid::from_entropy(1, name.len() as u64);
        MetadataRecord::Topic(TopicRecord {
            name: Str::copy_from(name),
            topic_id,
            ..Default::default()
        })
    }

    fn batch(base: i64, records: Vec<MetadataRecord>) -> MetaEvent {
        MetaEvent::Committed {
            base_offset: Offset(base),
            last_offset: Offset(base + records.len() as i64 - 1),
            epoch: LeaderEpoch(1),
            records,
            append_time: Timestamp(0),
        }
    }

    fn snapshot(end: i64, records: Vec<MetadataRecord>) -> MetaEvent {
        let id = SnapshotId {
            end: Offset(end),
            epoch: LeaderEpoch(1),
        };
        MetaEvent::Snapshot {
            id,
            records,
            append_time: Timestamp(0),
        }
    }

    #[test]
    fn every_batch_is_reported_and_each_state_once() {
        let metadata_reader = MetadataReader::default();
        let [
            OfMetadata::Batch { digest: first, .. },
            OfMetadata::State { end, problem },
        ] = &metadata_reader.take_in(&batch(0, vec![topic("a")]))[..]
        else {
            panic!("a batch and a state")
        };

        assert_eq!(*end, Offset(1));

        // half of the records of a new topic
        assert!(
            problem
                .as_ref()
                .is_some_and(|problem| problem.contains("no partitions")),
            "{problem:?}"
        );

        let again = metadata_reader.take_in(&batch(0, vec![topic("a")]));
        assert!(
            matches!(&again[..], [OfMetadata::Batch { digest, .. }] if digest == first),
            "{again:?}"
        );

        let other = metadata_reader.take_in(&batch(0, vec![topic("bb")]));
        assert!(
            matches!(&other[..], [OfMetadata::Batch { digest, .. }] if digest != first),
            "{other:?}"
        );
    }

    #[test]
    fn a_snapshot_is_compared_with_the_batches_that_it_replaces() {
        let metadata_reader = MetadataReader::default();
        metadata_reader.take_in(&batch(0, vec![topic("a")]));
        metadata_reader.take_in(&batch(1, vec![topic("bb"), topic("ccc")]));
        let all = || vec![topic("a"), topic("bb"), topic("ccc")];
        let reported = |end, is_true| {
            vec![OfMetadata::Snapshot {
                end: Offset(end),
                is_true,
            }]
        };
        assert_eq!(
            metadata_reader.take_in(&snapshot(3, all())),
            reported(3, true)
        );
        assert_eq!(
            metadata_reader.take_in(&snapshot(1, all())),
            reported(1, false),
            "it has later records"
        );
        assert_eq!(
            metadata_reader.take_in(&snapshot(3, vec![topic("a")])),
            reported(3, false),
            "it lacks a record"
        );
        assert_eq!(
            metadata_reader.take_in(&snapshot(9, Vec::new())),
            [],
            "not all batches were read"
        );
    }

    #[test]
    fn only_a_leader_reports_leadership() {
        let metadata_reader = MetadataReader::default();
        let leads = |is_self| {
            let epoch = LeaderEpoch(3);
            let leader = Some(NodeId(1));
            metadata_reader.take_in(&MetaEvent::Leadership(Leadership {
                epoch,
                leader,
                is_self,
            }))
        };

        assert_eq!(
            leads(true),
            [OfMetadata::Leads {
                epoch: LeaderEpoch(3)
            }]
        );
        assert_eq!(leads(false), []);
    }
}
