//! A created topic stays, with the same id, whatever crashes (L8 for metadata).

use std::collections::{BTreeMap, BTreeSet};

use milena_types::TopicId;

use crate::observation::{Observation, OfId, Shown};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "topic-lost",
    promise: "A created topic keeps its id and partitions until it is deleted",
    guarantees: &["L8", "C8"],
    observes: &["TopicMade", "Topics", "Reborn"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(TopicLost::default())
}

#[derive(Default)]
pub(super) struct TopicLost {
    ids: BTreeMap<u16, TopicId>,
    /// When each topic was first shown or reported as created, in ticks.
    since: BTreeMap<u16, u64>,
    /// The most partitions that each topic was shown with.
    partitions: BTreeMap<u16, usize>,
    /// The ids whose deletion was requested, so that they may exist or not.
    deletion_requested: BTreeSet<TopicId>,
}

impl TopicLost {
    /// After its deletion was requested, a topic may have another id.
    fn may_be_another(&mut self, topic: u16) {
        if let Some(id) = self.ids.get(&topic)
            && self.deletion_requested.contains(id)
        {
            self.ids.remove(&topic);
            self.since.remove(&topic);
            self.partitions.remove(&topic);
        }
    }

    fn same(&mut self, topic: u16, id: TopicId) -> Result<(), String> {
        match *self.ids.entry(topic).or_insert(id) {
            before if before == id => Ok(()),
            before => Err(format!("topic t{topic} had id {before} and has {id}")),
        }
    }

    fn shown(&mut self, shown: &Shown, tick: u64) -> Result<(), String> {
        let Shown {
            topic,
            id,
            partitions,
        } = *shown;
        if self.deletion_requested.contains(&id) {
            return Ok(());
        }

        self.may_be_another(topic);
        self.since.entry(topic).or_insert(tick);
        self.same(topic, id)?;

        match *self.partitions.entry(topic).or_insert(partitions) {
            before if before == partitions => Ok(()),
            before => Err(format!(
                "topic t{topic} had {before} partitions and has {partitions}"
            )),
        }
    }
}

impl Oracle for TopicLost {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        match seen {
            Observation::Reborn {
                id,
                what: OfId::DeleteAsked,
                ..
            } => {
                self.deletion_requested.insert(*id);
                Ok(())
            }
            Observation::TopicMade { topic, id } => {
                self.may_be_another(*topic);
                self.since.entry(*topic).or_insert(tick);
                self.same(*topic, *id)
            }
            Observation::Topics { asked, topics } => {
                for (topic, since) in &self.since {
                    let id = self.ids[topic];
                    let must_exist = since <= asked && !self.deletion_requested.contains(&id);
                    if must_exist && !topics.iter().any(|shown| shown.topic == *topic) {
                        return Err(format!("topic t{topic} was made with id {id} and is gone"));
                    }
                }

                topics.iter().try_for_each(|shown| self.shown(shown, tick))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_missing_or_replaced_topic_is_reported() {
        let id = |number| TopicId::from_entropy(number, number);
        let made = Observation::TopicMade {
            topic: 0,
            id: id(1),
        };
        let topics = |topics| Observation::Topics { asked: 1, topics };
        let shown = |topic, id, partitions| Shown {
            topic,
            id,
            partitions,
        };

        assert!(
            fires(&[
                made.clone(),
                topics(vec![shown(0, id(1), 1), shown(1, id(2), 1)])
            ])
            .is_empty()
        );

        assert_eq!(fires(&[made.clone(), topics(vec![])]), ["topic-lost"]);
        assert_eq!(
            fires(&[made.clone(), topics(vec![shown(0, id(3), 1)])]),
            ["topic-lost"]
        );

        let twice = [
            topics(vec![shown(0, id(1), 2)]),
            topics(vec![shown(0, id(1), 1)]),
        ];
        assert_eq!(fires(&twice), ["topic-lost"]);

        let deletion_requested = Observation::Reborn {
            id: id(1),
            asked: 1,
            what: OfId::DeleteAsked,
        };
        assert!(fires(&[made.clone(), deletion_requested.clone(), topics(vec![])]).is_empty());

        assert!(
            fires(&[
                made.clone(),
                deletion_requested.clone(),
                topics(vec![shown(0, id(3), 1)])
            ])
            .is_empty()
        );

        let other = Observation::Reborn {
            id: id(3),
            asked: 1,
            what: OfId::DeleteAsked,
        };
        assert_eq!(
            fires(&[made.clone(), other, topics(vec![])]),
            ["topic-lost"]
        );

        let asked_before = Observation::Topics {
            asked: 0,
            topics: vec![],
        };
        assert!(fires(&[made, asked_before]).is_empty());
    }
}
