//! DescribeConfigs shows a topic's last alteration, complete, and never a rejected one, also after
//! crashes. After an acknowledgement the client sees its alteration or a later one. That is more
//! than Kafka promises: the broker answers only once it shows the alteration.
//!
//! Keys that are altered together are one register. An alteration is sent once. If it was
//! acknowledged, it took effect between sending and acknowledgement; if its result is unknown, it
//! may take effect at any time after it was sent, and has done so once it is shown. With several
//! brokers, one may not know an alteration that another shows until the cluster has settled, and a
//! repeated request to the controller may take effect twice.

use std::collections::BTreeMap;

use crate::observation::{Keys, Observation, OfConfig};
use crate::oracle::leaders::Leaders;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "altered",
    promise: "A topic's configuration is its last alteration, complete, and never a rejected one",
    guarantees: &["D6", "C8"],
    observes: &["Config", "Settled"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let mut topics = BTreeMap::new();
    for (index, planned) in (0..).zip(&plan.topics) {
        let config = planned.config.iter();
        let topic = Topic {
            initial: config
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
            alterations: Vec::new(),
        };
        topics.insert(Plan::topic_name(index), topic);
    }

    Box::new(Altered {
        brokers: Leaders::of_metadata(plan),
        topics,
    })
}

pub(super) struct Altered {
    brokers: Leaders,
    /// By name.
    topics: BTreeMap<String, Topic>,
}

#[derive(Default)]
struct Topic {
    /// The configuration from its creation.
    initial: BTreeMap<String, String>,
    alterations: Vec<Alteration>,
}

struct Alteration {
    number: u64,
    keys: Keys,
    /// When it was sent, in ticks.
    sent: u64,
    fate: Fate,
    /// When it was shown first.
    shown: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// It may have taken effect, or may do so later.
    Unknown,
    /// It had taken effect by this tick.
    Done(u64),
    Refused,
}

/// The values that `config` has for the keys of `register`.
fn values_of(register: &Keys, config: &BTreeMap<String, String>) -> Keys {
    register
        .keys()
        .map(|key| (key.clone(), config.get(key).cloned()))
        .collect()
}

impl Topic {
    /// The alterations of exactly these keys that were not rejected.
    fn register<'a>(&'a self, keys: &'a Keys) -> impl Iterator<Item = &'a Alteration> {
        self.alterations.iter().filter(move |alteration| {
            alteration.fate != Fate::Refused && alteration.keys.keys().eq(keys.keys())
        })
    }

    /// The initial values of the keys of `register`.
    fn initial(&self, register: &Keys) -> Keys {
        values_of(register, &self.initial)
    }

    /// Whether the alteration done by tick `done` was replaced by one that must be visible to a
    /// request at tick `asked`, because it was shown or acknowledged before.
    fn is_replaced(&self, register: &Keys, done: u64, asked: u64) -> bool {
        let is_known = |later: &Alteration| {
            let was_done = matches!(later.fate, Fate::Done(by) if by <= asked);
            was_done || later.shown.is_some_and(|shown| shown <= asked)
        };
        self.register(register)
            .any(|later| later.sent > done && is_known(later))
    }

    /// The value of each register in `own`.
    fn registers(&self, own: &BTreeMap<String, String>) -> Vec<(Keys, Keys)> {
        self.alterations
            .iter()
            .map(|alteration| (alteration.keys.clone(), values_of(&alteration.keys, own)))
            .collect()
    }

    /// Checks that each register has a value that was set at some time.
    fn was_once(&self, own: &BTreeMap<String, String>) -> Result<(), String> {
        for (register, found) in self.registers(own) {
            let was_set = self
                .register(&register)
                .any(|alteration| alteration.keys == found);
            if !was_set && found != self.initial(&register) {
                return Err(format!("{found:?} is shown, and no alteration has set it"));
            }
        }

        Ok(())
    }

    /// Checks that each register has a value that was current at the tick `asked` or later.
    fn shown(
        &mut self,
        asked: u64,
        own: &BTreeMap<String, String>,
        tick: u64,
    ) -> Result<(), String> {
        for (register, found) in &self.registers(own) {
            let may_be_current = |alteration: &Alteration| match alteration.fate {
                Fate::Done(by) => !self.is_replaced(register, by, asked),
                _ => true,
            };
            let same: Vec<&Alteration> = self
                .register(register)
                .filter(|alteration| alteration.keys == *found)
                .collect();

            let is_initial = *found == self.initial(register);
            let is_still_initial = is_initial && !self.is_replaced(register, 0, asked);
            if !is_still_initial && !same.iter().copied().any(may_be_current) {
                return Err(self.wrong(register, found, asked));
            }

            // a value that only one alteration has set shows that this alteration took effect
            if let [only] = same[..]
                && !is_initial
            {
                let number = only.number;
                let alteration = self.find(number);
                alteration.shown.get_or_insert(tick);
                if alteration.fate == Fate::Unknown {
                    alteration.fate = Fate::Done(tick);
                }
            }
        }

        Ok(())
    }

    fn find(&mut self, number: u64) -> &mut Alteration {
        let alteration = self
            .alterations
            .iter_mut()
            .find(|alteration| alteration.number == number);
        alteration.expect("an alteration is sent before it ends or is shown")
    }

    fn wrong(&self, register: &Keys, found: &Keys, asked: u64) -> String {
        let last = self
            .register(register)
            .filter(|alteration| matches!(alteration.fate, Fate::Done(by) if by <= asked))
            .last();
        let last = match last {
            Some(Alteration { number, keys, .. }) => {
                format!("alteration {number} is the last one known to be done: {keys:?}")
            }
            None => "nothing was altered".to_owned(),
        };
        format!("{found:?} is shown, and {last}")
    }
}

impl Oracle for Altered {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.brokers.observe(seen, tick);
        let Observation::Config { topic: name, what } = seen else {
            return Ok(());
        };

        let topic = self.topics.entry(name.clone()).or_default();
        match what {
            OfConfig::Asked { number, keys } => {
                topic.alterations.push(Alteration {
                    number: *number,
                    keys: keys.clone(),
                    sent: tick,
                    fate: Fate::Unknown,
                    shown: None,
                });
            }
            OfConfig::Acked { .. } if self.brokers.have_settled() => {}
            OfConfig::Acked { number } => {
                let alteration = topic.find(*number);
                // alterations that were shown before were done before
                if alteration.fate == Fate::Unknown {
                    alteration.fate = Fate::Done(tick);
                }
            }
            OfConfig::Refused { number } => topic.find(*number).fate = Fate::Refused,
            OfConfig::Shown { asked, own } if self.brokers.may_be_old(*asked) => {
                return topic
                    .was_once(own)
                    .map_err(|what| format!("topic {name}: {what}"));
            }
            OfConfig::Shown { asked, own } => {
                return topic
                    .shown(*asked, own, tick)
                    .map_err(|what| format!("topic {name}: {what}"));
            }
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn of(what: OfConfig) -> Observation {
        Observation::Config {
            topic: "letters".to_owned(),
            what,
        }
    }

    /// Sets two keys together to `number`; 0 removes them from the topic.
    fn asked(number: u64) -> Observation {
        let value =
            |unit: u64| (!number.is_multiple_of(100)).then(|| (number % 100 * unit).to_string());
        let keys = [
            ("retention.bytes".to_owned(), value(10)),
            ("retention.ms".to_owned(), value(1)),
        ];
        of(OfConfig::Asked {
            number,
            keys: keys.into(),
        })
    }

    fn acked(number: u64) -> Observation {
        of(OfConfig::Acked { number })
    }

    fn refused(number: u64) -> Observation {
        of(OfConfig::Refused { number })
    }

    /// The configuration shown to a request at tick `at`; 0 for unset keys.
    fn shown(at: u64, bytes: u64, ms: u64) -> Observation {
        let pairs = [("retention.bytes", bytes * 10), ("retention.ms", ms)];
        let own = pairs.into_iter().filter(|(_, value)| *value > 0);
        let own = own
            .map(|(key, value)| (key.to_owned(), value.to_string()))
            .collect();
        of(OfConfig::Shown { asked: at, own })
    }

    #[test]
    fn the_last_alteration_or_a_possible_later_one_may_be_shown() {
        let good: &[&[Observation]] = &[
            &[shown(0, 0, 0), asked(1), acked(1), shown(3, 1, 1)],
            &[asked(1), shown(1, 0, 0), shown(1, 1, 1), acked(1)],
            // two at the same time, in either order
            &[asked(1), asked(2), acked(1), acked(2), shown(4, 1, 1)],
            &[asked(1), asked(2), acked(1), acked(2), shown(4, 2, 2)],
            // an alteration without a result may take effect at any time
            &[asked(1), asked(2), acked(2), shown(3, 2, 2), shown(3, 1, 1)],
            // requested before it was done
            &[asked(1), acked(1), asked(2), acked(2), shown(3, 1, 1)],
            &[asked(1), refused(1), shown(2, 0, 0)],
            &[asked(1), acked(1), asked(100), acked(100), shown(4, 0, 0)],
        ];
        for history in good {
            assert!(fires(history).is_empty(), "{history:?}");
        }
    }

    #[test]
    fn a_broker_may_not_know_an_alteration_that_is_acknowledged_after_the_cluster_has_settled() {
        let mut plan = plan();
        plan.nodes = 3;
        let early = [asked(1), acked(1), Observation::Settled, shown(9, 0, 0)];
        assert_eq!(fires_in(&plan, &early), ["altered"]);

        assert!(
            fires_in(
                &plan,
                &[asked(1), Observation::Settled, acked(1), shown(9, 0, 0)]
            )
            .is_empty()
        );
    }

    #[test]
    fn a_lost_returned_partial_or_rejected_alteration_is_reported() {
        let bad: &[&[Observation]] = &[
            &[asked(1), acked(1), shown(2, 0, 0)],
            &[asked(1), acked(1), asked(2), acked(2), shown(4, 1, 1)],
            // it was shown, so it is done
            &[asked(1), acked(1), asked(2), shown(3, 2, 2), shown(4, 1, 1)],
            &[asked(1), acked(1), asked(2), acked(2), shown(4, 1, 2)],
            // a shown alteration stays visible
            &[asked(1), acked(1), shown(2, 1, 1), shown(3, 0, 0)],
            &[
                asked(1),
                acked(1),
                asked(2),
                acked(2),
                shown(4, 2, 2),
                shown(5, 1, 1),
            ],
            &[asked(1), asked(2), shown(2, 2, 1)],
            &[asked(1), refused(1), shown(2, 1, 1)],
            &[asked(1), acked(1), asked(100), acked(100), shown(4, 1, 1)],
            &[asked(1), acked(1), shown(2, 7, 7)],
        ];
        for history in bad {
            assert_eq!(fires(history), ["altered"], "{history:?}");
        }
    }
}
