//! Describes the controller's decisions, for readers of a run.

use std::collections::BTreeMap;
use std::fmt::Write;

use milena_types::Uuid;
use milena_wire::metadata_record::MetadataRecord;
use milena_world::{Data, World};

use crate::facts::{self, ClusterFact, NO_LEADER_CHANGE};

/// The names of topics, by id.
#[derive(Default)]
pub(super) struct PartitionChanges(BTreeMap<Uuid, String>);

impl PartitionChanges {
    /// Notes a record of the metadata log that is read for the first time.
    pub(super) fn note(&mut self, record: &MetadataRecord, world: &World) {
        let line = self.report(record);
        if let Some(line) = &line {
            world.note("op", line);
        }

        if world.is_recorded()
            && let Some(change) = facts::change_of(record, &self.0)
        {
            if line.is_none() {
                world.annotate("metadata", || (format!("{change:?}"), Data::Nothing));
            }
            world.describe(|| ClusterFact::Metadata(change));
        }
    }

    /// The text for `record` if it is about a partition: all of a new one, or what changes.
    fn report(&mut self, record: &MetadataRecord) -> Option<String> {
        match record {
            MetadataRecord::Topic(topic) => {
                self.0.insert(topic.topic_id, topic.name.to_string());
                None
            }
            MetadataRecord::Partition(partition) => {
                let topic = self.0.get(&partition.topic_id)?;
                let index = partition.partition_id;
                Some(format!(
                    "decided {topic}-{index}: leader {}, replicas {:?}, isr {:?}",
                    partition.leader, partition.replicas, partition.isr
                ))
            }
            MetadataRecord::PartitionChange(change) => {
                let topic = self.0.get(&change.topic_id)?;
                let mut text = format!("decided {topic}-{}:", change.partition_id);
                if change.leader > NO_LEADER_CHANGE {
                    let _ = write!(text, " leader {}", change.leader);
                }

                let lists = [
                    ("isr", &change.isr),
                    ("eligible", &change.eligible_leader_replicas),
                    ("last known", &change.last_known_elr),
                    ("replicas", &change.replicas),
                    ("adding", &change.adding_replicas),
                    ("removing", &change.removing_replicas),
                ];

                for (name, list) in lists {
                    if let Some(list) = list {
                        let _ = write!(text, " {name} {list:?}");
                    }
                }

                if let Some(directories) = &change.directories {
                    let shown = directories.iter().map(|id| id.to_string()[..4].to_owned());
                    let _ = write!(text, " directories {}", shown.collect::<Vec<_>>().join(","));
                }

                Some(text)
            }
            _ => None,
        }
    }
}
