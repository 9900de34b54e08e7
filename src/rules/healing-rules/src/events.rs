//! Reads the history of healing from the changes of its ledger. Every controller does that, so the
//! reasons of moves outlast a failover.

use std::collections::{BTreeMap, BTreeSet};

use crate::placement::Cause;
use milena_history::{EventKind, NewEvent, Subject};
use milena_metadata::Image;
use milena_types::{NodeId, PartitionIndex};

use crate::ledger::{Ledger, move_of, without};
use crate::wording::{self, count, numbered};

/// Follows the committed ledger.
#[derive(Default, Debug)]
pub struct MoveEvents {
    known: Ledger,
}

impl MoveEvents {
    /// The events since the last call, for the topics and brokers that take part.
    pub fn observe(&mut self, image: &Image) -> Vec<NewEvent> {
        let before = std::mem::replace(&mut self.known, Ledger::stored(image));

        // The partitions of a topic that move in the same way are one event.
        let mut of_topics: BTreeMap<(String, String), Vec<PartitionIndex>> = BTreeMap::new();
        let mut of_brokers: BTreeMap<(NodeId, &str, Cause), usize> = BTreeMap::new();
        for (id, own) in &self.known.moves {
            if before.moves.get(id) == Some(own) {
                continue;
            }
            let Some(begun) = move_of(image, *id, &own.to) else {
                continue;
            };

            let sources = without(&begun.from, &begun.to);
            for source in &sources {
                *of_brokers.entry((*source, "from", own.cause)).or_default() += 1;
            }
            for receiver in begun.added() {
                *of_brokers.entry((receiver, "to", own.cause)).or_default() += 1;
            }

            // A move that was planned again can be complete at once.
            let way = if sources.is_empty() {
                format!("to {}", numbered("broker", &begun.to))
            } else {
                format!(
                    "from {} to {}",
                    numbered("broker", sources),
                    numbered("broker", begun.added())
                )
            };
            let how = format!("{way}, because {}", wording::cause(own.cause));
            let topic = begun.partition.topic.to_string();
            of_topics
                .entry((topic, how))
                .or_default()
                .push(id.partition);
        }

        let mut events = Vec::new();
        for ((topic, how), partitions) in of_topics {
            let text = format!("healing moves {} {how}", numbered("partition", partitions));
            events.push(event(Subject::Topic(topic), text));
        }
        for ((id, direction, cause), replicas) in of_brokers {
            let replicas = count(replicas, "replica");
            let cause = wording::cause(cause);
            let text = format!("healing moves {replicas} {direction} broker {id}, because {cause}");
            events.push(event(Subject::Broker(id), text));
        }

        let brokers_of = |ledger: &Ledger| {
            BTreeSet::from_iter(ledger.unfinished.iter().filter_map(|cause| cause.broker()))
        };
        for id in brokers_of(&before).difference(&brokers_of(&self.known)) {
            let text = format!("healing has no more moves for broker {id}");
            events.push(event(Subject::Broker(*id), text));
        }
        events
    }
}

pub(crate) fn event(subject: Subject, text: String) -> NewEvent {
    NewEvent {
        subject,
        kind: EventKind::Other,
        broker: None,
        text,
    }
}
