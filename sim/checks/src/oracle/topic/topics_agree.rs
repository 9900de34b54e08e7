//! Brokers agree with what clients were told (C8): a created topic exists with its id, a deleted
//! one never comes back, and no topic exists that nobody asked for. The broker that has answered a
//! request shows the change at once, and the others once they have applied the metadata.

use std::collections::BTreeMap;

use milena_types::TopicId;

use crate::observation::{Observation, OfAdmin};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "topics-agree",
    promise: "The broker that has created or deleted a topic shows that at once, and all do in the \
              end",
    guarantees: &["C8"],
    observes: &["Admin"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(TopicsAgree::default())
}

/// What is known of a topic.
#[derive(Clone, Copy, Debug)]
enum Fate {
    /// A request about it has no result, so it may exist or not.
    Open,
    /// It exists, with this id if known.
    Created(Option<TopicId>),
    /// This id is gone. The name may be back, if a broker had sent the creation to the controller
    /// twice and the first copy arrived last.
    Deleted(TopicId),
}

#[derive(Default)]
struct TopicsAgree {
    /// The fate of each topic, and the tick since which it is known.
    fates: BTreeMap<u16, (Fate, u64)>,
}

impl TopicsAgree {
    /// Checks what `broker` shows of `topic` against what was known at the tick `asked`.
    fn check(
        &self,
        broker: &str,
        topic: u16,
        shown: Option<TopicId>,
        asked: u64,
    ) -> Result<(), String> {
        let told = match self.fates.get(&topic) {
            None if shown.is_some() => "was never created".to_owned(),
            Some((_, since)) if *since > asked => return Ok(()),
            Some((Fate::Created(None), _)) if shown.is_none() => "was created".to_owned(),
            Some((Fate::Created(Some(id)), _)) if shown != Some(*id) => {
                format!("was created with id {id}")
            }
            Some((Fate::Deleted(id), _)) if shown == Some(*id) => "was deleted".to_owned(),
            _ => return Ok(()),
        };

        let shows = match shown {
            Some(id) => format!("shows it with id {id}"),
            None => "does not show it".to_owned(),
        };
        Err(format!("topic t{topic} {told}, and {broker} {shows}"))
    }
}

impl Oracle for TopicsAgree {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        let Observation::Admin(what) = seen else {
            return Ok(());
        };

        let (topic, fate) = match what {
            OfAdmin::CreateAsked(topic) | OfAdmin::DeleteAsked(topic, _) => (topic, Fate::Open),
            OfAdmin::Created(topic, id) => (topic, Fate::Created(*id)),
            OfAdmin::Deleted(topic, id) => (topic, Fate::Deleted(*id)),
            OfAdmin::Shown { broker, topic, id } => return self.check(broker, *topic, *id, tick),
            OfAdmin::Listed {
                broker,
                asked,
                topics,
            } => {
                for topic in self.fates.keys().chain(topics.keys()) {
                    self.check(broker, *topic, topics.get(topic).copied(), *asked)?;
                }
                return Ok(());
            }
            OfAdmin::ProducerId(_) => return Ok(()),
        };

        self.fates.insert(*topic, (fate, tick));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn id(number: u64) -> TopicId {
        TopicId::from_entropy(number, number)
    }

    /// The rules that `last` breaks after five replies and requests.
    fn fires_with(last: OfAdmin) -> Vec<&'static str> {
        let history = [
            OfAdmin::Created(1, Some(id(1))),
            OfAdmin::Created(2, None),
            OfAdmin::Deleted(3, id(3)),
            OfAdmin::CreateAsked(4),
            OfAdmin::DeleteAsked(5, id(5)),
            last,
        ];
        fires(&history.map(Observation::Admin))
    }

    fn listed(asked: u64, topics: &[(u16, u64)]) -> OfAdmin {
        let topics = topics.iter().map(|(topic, number)| (*topic, id(*number)));
        OfAdmin::Listed {
            broker: "n1".to_owned(),
            asked,
            topics: topics.collect(),
        }
    }

    #[test]
    fn a_list_that_contradicts_earlier_replies_is_reported() {
        assert!(fires_with(listed(5, &[(1, 1), (2, 2)])).is_empty());
        assert!(fires_with(listed(5, &[(1, 1), (2, 2), (4, 4), (5, 5)])).is_empty());
        assert!(fires_with(listed(1, &[(1, 1), (3, 3)])).is_empty());

        for wrong in [
            &[(2, 2)][..],
            &[(1, 9), (2, 2)],
            &[(1, 1)],
            &[(1, 1), (2, 2), (3, 3)],
            &[(1, 1), (2, 2), (6, 6)],
        ] {
            assert_eq!(fires_with(listed(5, wrong)), ["topics-agree"], "{wrong:?}");
        }
    }

    #[test]
    fn a_broker_that_does_not_show_its_own_reply_is_reported() {
        let shown = |id| OfAdmin::Shown {
            broker: "n1".to_owned(),
            topic: 1,
            id,
        };
        assert!(fires_with(shown(Some(id(1)))).is_empty());
        assert_eq!(fires_with(shown(None)), ["topics-agree"]);
    }
}
