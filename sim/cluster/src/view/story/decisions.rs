//! Sentences about what the controller decides.

use std::ops::Range;

use super::draft::{ASIDE, DETAIL, Draft, HINT, ROUTINE, Surprise, TURN, surprise};
use super::line::Shape;
use super::narrator::Narrator;
use super::partitions::Partition;
use super::words::{agree, capital, list, names, offsets, span};
use crate::facts::{LogId, MetadataChange, PartitionChange, Subject};

/// The most settings in the sentence about a new topic.
const SETTINGS_MAX: usize = 6;

impl Narrator<'_> {
    pub(super) fn tell_decision(&mut self, change: &MetadataChange) {
        match change {
            MetadataChange::TopicCreated { .. } => {}
            MetadataChange::TopicDeleted { id } => self.tell_deletion(id),
            MetadataChange::Partition(change) => match self.partitions.all.get(&change.id) {
                Some(known) if !known.assigned.is_empty() => self.tell_change(change),
                _ => self.tell_creation(change),
            },
            MetadataChange::Setting {
                is_of_topic,
                resource,
                key,
                value,
            } => {
                self.tell_setting(*is_of_topic, resource, key, value.as_deref());
            }
            MetadataChange::Fenced(broker) => {
                self.tell_fencing(*broker);
            }
            MetadataChange::Unfenced(broker) => {
                let name = self.node(*broker);
                if self.memory.served.contains(&name) {
                    self.decision(
                        "unfenced",
                        HINT,
                        &format!("The controller lets {name} take part again"),
                    );
                }
            }
            MetadataChange::ShutsDown(broker) => {
                let label = format!(
                    "{} tells the controller that it shuts down",
                    self.node(*broker)
                );
                self.decision("shutdown", TURN, &label);
            }
            MetadataChange::DirectoryFailed(broker) => {
                let label = format!(
                    "{} tells the controller that a log directory has failed",
                    self.node(*broker)
                );
                self.decision("directory", TURN, &label);
            }
        }
    }

    fn decision(&mut self, kind: &'static str, weight: f64, label: &str) -> &mut Draft {
        let draft = self.draft(kind, weight, format!("{label}."));
        // Any node may be the first to read a decision.
        draft.machine.clear();
        draft.row(Shape::Decision, label)
    }

    fn tell_fencing(&mut self, broker: i32) {
        // The same batch has the new leaders first, but the fencing is their reason.
        let now_ns = self.event().at_ns;
        let of_batch = self
            .drafts
            .iter()
            .rev()
            .take_while(|draft| self.time_at(draft.event) == now_ns);
        let first = of_batch
            .filter(|draft| draft.machine.is_empty())
            .last()
            .map_or(self.now, |draft| draft.event);

        let label = format!(
            "The controller fences {}, so that it leads nothing",
            self.node(broker)
        );
        self.decision("fenced", ASIDE, &label).event = first;
    }

    fn tell_creation(&mut self, change: &PartitionChange) {
        if Subject::stored_in(&change.id.name).is_some() {
            return;
        }

        let replicas = change.replicas.as_deref().unwrap_or_default();
        let title = self.partitions.title(&change.id);
        let mut label = format!("{} is created on {}", capital(&title), self.nodes(replicas));
        if let Some(leader) = change.leader.filter(|_| replicas.len() > 1) {
            label += &format!(", and {} leads it", self.node(leader));
        }

        let isr = change
            .isr
            .as_deref()
            .filter(|isr| isr.len() < replicas.len());
        let in_sync = isr.map(|isr| format!("Its ISR has only {}.", self.nodes(isr)));

        let topic = change
            .id
            .name
            .rsplit_once('-')
            .map_or("", |(topic, _)| topic);
        let settings = self
            .memory
            .new_settings
            .get(topic)
            .cloned()
            .unwrap_or_default();
        let draft = self.decision("creation", TURN, &label).of_log(&change.id);
        if let Some(in_sync) = in_sync {
            draft.add(&in_sync);
        }
        if !settings.is_empty() {
            draft.add(&format!(
                "Its topic has {}.",
                list(settings.iter().take(SETTINGS_MAX))
            ));
        }
    }

    fn tell_deletion(&mut self, topic_id: &str) {
        let Some((topic, _)) = self.partitions.topics.iter().find(|(_, id)| id == topic_id) else {
            return;
        };
        let label = format!("The topic {topic} is deleted");
        self.memory.new_settings.remove(topic);

        let logs = self
            .partitions
            .all
            .keys()
            .filter(|log| log.topic_id == topic_id);
        let subjects = logs
            .map(|log| Subject::Partition(log.name.clone()))
            .collect();
        self.decision("deletion", TURN, &label).subjects = subjects;
    }

    fn tell_setting(&mut self, is_of_topic: bool, resource: &str, key: &str, value: Option<&str>) {
        let setting = value.map_or_else(
            || format!("no {key} any more"),
            |value| format!("{key}={value}"),
        );
        if !is_of_topic {
            // The first controller writes the defaults of the cluster.
            if !self.partitions.topics.is_empty() {
                self.decision("setting", ASIDE, &format!("Brokers get {setting}"));
            }
            return;
        }

        // The settings of a new topic come before its partitions.
        let newest = self
            .partitions
            .find(resource, "", 0)
            .map(|log| log.topic_id);
        let logs = self.partitions.all.iter();
        let logs = logs.filter(|(log, partition)| {
            Some(&log.topic_id) == newest.as_ref() && !partition.assigned.is_empty()
        });
        let subjects = Vec::from_iter(logs.map(|(log, _)| Subject::Partition(log.name.clone())));
        if subjects.is_empty() {
            self.memory
                .new_settings
                .entry(resource.to_owned())
                .or_default()
                .push(setting);
        } else {
            self.decision(
                "setting",
                TURN,
                &format!("The topic {resource} gets {setting}"),
            )
            .subjects = subjects;
        }
    }

    fn tell_change(&mut self, change: &PartitionChange) {
        let id = &change.id;
        let partition = &self.partitions.all[id];
        let title = self.partitions.title(id);

        // Most partitions of the internal topics stay empty, and one replica has no choice of leaders.
        let is_unused = Subject::stored_in(&id.name).is_some() && partition.written.is_empty();
        let weight = if partition.assigned.len() == 1 {
            DETAIL
        } else {
            TURN
        };
        if is_unused {
            return;
        }

        let isr = change.isr.as_ref().unwrap_or(&partition.isr);
        let in_sync = match isr.len() {
            0 => "No replica is in sync.".to_owned(),
            1 => format!("Only {} is in sync.", self.nodes(isr)),
            _ => format!("{} are in sync.", self.nodes(isr)),
        };

        match change
            .leader
            .filter(|leader| Some(*leader) != partition.leader)
        {
            Some(..0) => {
                let label = format!("{title} has no leader");
                self.decision("leader", weight, &label)
                    .of_log(id)
                    .add(&in_sync);
            }
            Some(leader) => {
                let is_unclean = change.is_unclean && partition.assigned.len() > 1;
                let how = if is_unclean {
                    " by an unclean election"
                } else {
                    ""
                };
                let name = self.node(leader);
                let surprise = missing_records(partition, &name);

                let label = format!("{name} becomes the leader of {title}{how}");
                let draft = self.decision("leader", weight, &label).of_log(id);
                if let Some((missing, surprise)) = surprise {
                    draft.at(missing).surprise(Some(surprise));
                }
            }
            None => self.tell_change_of_replicas(id, change, &in_sync),
        }
    }

    fn tell_change_of_replicas(&mut self, id: &LogId, change: &PartitionChange, in_sync: &str) {
        let partition = &self.partitions.all[id];
        let title = self.partitions.title(id);
        let isr = change.isr.as_ref().unwrap_or(&partition.isr);
        let only_in = |these: &[i32], those: &[i32]| {
            Vec::from_iter(these.iter().copied().filter(|node| !those.contains(node)))
        };
        let left = only_in(&partition.isr, isr);
        let joined = only_in(isr, &partition.isr);

        let (weight, label) = if let Some(replicas) = change
            .replicas
            .as_ref()
            .filter(|replicas| **replicas != partition.assigned)
        {
            (
                TURN,
                format!("The replicas of {title} are now {}", self.nodes(replicas)),
            )
        } else if !left.is_empty() {
            (
                TURN,
                format!(
                    "{} {} the ISR of {title}",
                    self.nodes(&left),
                    agree(left.len(), "leaves", "leave")
                ),
            )
        } else if !joined.is_empty() {
            (
                ROUTINE,
                format!(
                    "{} {} the ISR of {title}",
                    self.nodes(&joined),
                    agree(joined.len(), "joins", "join")
                ),
            )
        } else {
            return;
        };
        let silence = left
            .iter()
            .find_map(|follower| self.silence(id, &self.node(*follower)));
        let silence = silence.and_then(|sentence| surprise(sentence, "it has stopped fetching"));
        self.decision("isr", weight, &label)
            .of_log(id)
            .add(in_sync)
            .surprise(silence);
    }
}

/// The acknowledged records that the replica on `node` lacks, though it has not deleted them.
fn missing_records(partition: &Partition, node: &str) -> Option<(Range<i64>, Surprise)> {
    // Without the steps of logs, as in a lifetime, nothing is known about replicas.
    if partition.written.is_empty() {
        return None;
    }

    let end = partition
        .replicas
        .get(node)
        .map_or(0, |replica| replica.offsets.end);
    let beyond = partition.acknowledged.range((end, 0)..);
    let missing = Vec::from_iter(beyond.map(|(_, record)| record.clone()));
    if missing.is_empty() {
        return None;
    }

    let what = names(&missing);
    let sentence = format!(
        "It lacks {what}, which {} acknowledged at {}.",
        agree(missing.len(), "was", "were"),
        offsets(&span(&missing))
    );
    Some((
        span(&missing),
        surprise(sentence, format!("it lacks {what}"))?,
    ))
}
