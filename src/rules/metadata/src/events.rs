//! Reads the history of topics and brokers from committed records. Every controller does that, so
//! this part of the history outlasts a failover, and a restart rebuilds it from the last snapshot on.

use std::collections::BTreeMap;

use milena_history::{EventKind, NewEvent, Subject};
use milena_types::{NodeId, PartitionIndex};
use milena_wire::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::image::{Image, LeaderRecovery, Partition};

/// The most partitions that an event names.
const NAMED_MAX: usize = 8;
/// The leader in a record that does not change it.
const SAME_LEADER: i32 = -2;

/// The events of one decision. All partitions of a topic that change in the same way are one event.
#[derive(Default, Debug)]
pub struct DecisionEvents {
    of_brokers: Vec<NewEvent>,
    /// Why replicas of these brokers leave ISRs. That record may come after those of the partitions.
    reasons: BTreeMap<NodeId, &'static str>,
    of_topics: BTreeMap<(String, Change), Partitions>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Change {
    /// Nothing but the ISR has changed, as when a leader asks for that.
    FellBehind(NodeId),
    Left(NodeId),
    Joined(NodeId),
    LeaderLost,
    Elected(NodeId),
    ElectedUncleanly(NodeId),
}

#[derive(Default, Debug)]
struct Partitions {
    first: Vec<i32>,
    count: usize,
}

impl DecisionEvents {
    /// Looks at the next record, before it is applied to `image`.
    pub fn observe(&mut self, image: &Image, record: &MetadataRecord) {
        match record {
            MetadataRecord::PartitionChange(change) => self.observe_partition(image, change),
            MetadataRecord::BrokerRegistrationChange(change) => self.observe_broker(change),
            MetadataRecord::RegisterBroker(record) => {
                let id = NodeId(record.broker_id);
                let known = image.broker(id);
                if known.is_none_or(|known| known.incarnation != record.incarnation_id) {
                    self.add_for_broker(id, EventKind::Registered, "started and registered");
                    self.reasons.insert(id, "it was restarted");
                }
            }
            MetadataRecord::UnregisterBroker(record) => {
                let id = NodeId(record.broker_id);
                self.add_for_broker(id, EventKind::Other, "was unregistered");
                self.reasons.insert(id, "it was unregistered");
            }
            MetadataRecord::AbortTransaction(_) => *self = DecisionEvents::default(),
            _ => {}
        }
    }

    /// The events, once all records of the decision were observed.
    pub fn finish(self) -> Vec<NewEvent> {
        let mut events = self.of_brokers;
        for ((topic, change), partitions) in self.of_topics {
            let (kind, broker, text) = describe(change, &partitions.to_text(), &self.reasons);
            events.push(NewEvent {
                subject: Subject::Topic(topic),
                kind,
                broker,
                text,
            });
        }
        events
    }

    fn observe_broker(&mut self, change: &BrokerRegistrationChangeRecord) {
        let id = NodeId(change.broker_id);
        if change.fenced > 0 {
            self.add_for_broker(id, EventKind::Fenced, "was fenced");
            self.reasons.insert(id, "it was fenced");
        } else if change.fenced < 0 {
            self.add_for_broker(id, EventKind::Unfenced, "was unfenced");
        } else if change.in_controlled_shutdown > 0 {
            self.add_for_broker(id, EventKind::ShuttingDown, "began a controlled shutdown");
            self.reasons.insert(id, "it shut down");
        } else if !change.log_dirs.is_empty() {
            self.reasons.insert(id, "its log directory failed");
        }
    }

    fn add_for_broker(&mut self, id: NodeId, kind: EventKind, what: &str) {
        self.of_brokers.push(NewEvent {
            subject: Subject::Broker(id),
            kind,
            broker: None,
            text: format!("broker {id} {what}"),
        });
    }

    fn observe_partition(&mut self, image: &Image, record: &PartitionChangeRecord) {
        let Some(topic) = image.topic_by_id(record.topic_id) else {
            return;
        };
        let Some(before) = topic.partition(PartitionIndex(record.partition_id)) else {
            return;
        };

        for change in changes(before, record) {
            let key = (topic.name.to_string(), change);
            self.of_topics
                .entry(key)
                .or_default()
                .add(record.partition_id);
        }
    }
}

/// What `record` does to a partition.
fn changes(before: &Partition, record: &PartitionChangeRecord) -> Vec<Change> {
    let mut changes = Vec::new();
    if let Some(after) = &record.isr {
        let changes_only_isr = record.leader == SAME_LEADER
            && record.replicas.is_none()
            && record.directories.is_none();

        for replica in before.isr.iter().filter(|id| !after.contains(&id.get())) {
            if changes_only_isr {
                changes.push(Change::FellBehind(*replica));
            } else {
                changes.push(Change::Left(*replica));
            }
        }

        let joined = after.iter().copied().map(NodeId);
        changes.extend(
            joined
                .filter(|id| !before.isr.contains(id))
                .map(Change::Joined),
        );
    }

    let is_unclean = record.leader_recovery_state == LeaderRecovery::Recovering.code();
    match record.leader {
        SAME_LEADER => {}
        ..0 => changes.push(Change::LeaderLost),
        leader if before.leader == Some(NodeId(leader)) => {}
        leader if is_unclean => changes.push(Change::ElectedUncleanly(NodeId(leader))),
        leader => changes.push(Change::Elected(NodeId(leader))),
    }
    changes
}

fn describe(
    change: Change,
    partitions: &str,
    reasons: &BTreeMap<NodeId, &'static str>,
) -> (EventKind, Option<NodeId>, String) {
    match change {
        Change::FellBehind(id) | Change::Left(id) => {
            let reason = match (reasons.get(&id), change) {
                (Some(reason), _) => format!(", because {reason}"),
                (None, Change::FellBehind(_)) => {
                    ", because it was sick, or behind for replica.lag.time.max.ms".to_owned()
                }
                (None, _) => String::new(),
            };
            let text = format!("broker {id} left the ISR of {partitions}{reason}");
            (EventKind::LeftIsr, Some(id), text)
        }
        Change::Joined(id) => {
            let text = format!("broker {id} joined the ISR of {partitions}");
            (EventKind::Other, Some(id), text)
        }
        Change::LeaderLost => {
            let text = format!("no replica could lead {partitions}");
            (EventKind::LeaderLost, None, text)
        }
        Change::Elected(id) => {
            let text = format!("broker {id} was elected to lead {partitions}");
            (EventKind::Other, Some(id), text)
        }
        Change::ElectedUncleanly(id) => {
            let text = format!("broker {id} was elected to lead {partitions}, out of sync");
            (EventKind::UncleanElection, Some(id), text)
        }
    }
}

impl Partitions {
    fn add(&mut self, index: i32) {
        self.count += 1;
        if self.first.len() < NAMED_MAX {
            self.first.push(index);
        }
    }

    fn to_text(&self) -> String {
        let named: Vec<String> = self.first.iter().map(i32::to_string).collect();
        let named = named.join(", ");
        match self.count {
            1 => format!("partition {named}"),
            count if count <= NAMED_MAX => format!("partitions {named}"),
            count => format!("partitions {named} and {} more", count - NAMED_MAX),
        }
    }
}
