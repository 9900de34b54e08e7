//! What clients were told, which must stay true: a created topic exists with its id, a deleted
//! topic never comes back, and a producer id is given out once. A request without a result may have
//! had an effect or not.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use milena_types::TopicId;

use super::Counts;

/// What is known of a topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fate {
    /// Its creation was requested.
    CreateRequested,
    /// It exists, with this id if known.
    Made(Option<TopicId>),
    /// Its deletion was requested.
    DeleteRequested,
    /// It is deleted.
    Deleted,
}

/// The knowledge of all clients. Clones share it.
#[derive(Clone, Default)]
pub(super) struct KnownState(Arc<Mutex<Knowledge>>);

#[derive(Default)]
struct Knowledge {
    topics: BTreeMap<String, Fate>,
    producer_ids: BTreeSet<i64>,
    counts: Counts,
    over: bool,
}

impl KnownState {
    fn lock(&self) -> MutexGuard<'_, Knowledge> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Tells clients to stop.
    pub(super) fn end(&self) {
        self.lock().over = true;
    }

    pub(super) fn is_over(&self) -> bool {
        self.lock().over
    }

    /// A client sent a request or got its reply.
    pub(super) fn learn(&self, topic: &str, fate: Fate) {
        let mut known = self.lock();
        match fate {
            Fate::Made(_) => known.counts.made += 1,
            Fate::Deleted => known.counts.deleted += 1,
            Fate::CreateRequested | Fate::DeleteRequested => {}
        }
        known.topics.insert(topic.to_owned(), fate);
    }

    /// A request ended without a result.
    pub(super) fn unanswered(&self) {
        self.lock().counts.unanswered += 1;
    }

    /// Changes the counts.
    pub(super) fn count(&self, change: impl FnOnce(&mut Counts)) {
        change(&mut self.lock().counts);
    }

    /// A producer got `id`. Returns whether it is new.
    pub(super) fn is_new_producer_id(&self, id: i64) -> bool {
        let mut known = self.lock();
        known.counts.producer_ids += 1;
        known.producer_ids.insert(id)
    }

    /// The existing topics that `client` created, with their ids.
    pub(super) fn made_by(&self, client: &str) -> Vec<(String, TopicId)> {
        let mut made = Vec::new();
        for (name, fate) in &self.lock().topics {
            if let Fate::Made(Some(id)) = fate
                && name.starts_with(client)
            {
                made.push((name.clone(), *id));
            }
        }
        made
    }

    /// How a broker that shows `topics` contradicts what clients were told.
    pub(super) fn contradiction(&self, topics: &BTreeMap<String, TopicId>) -> Option<String> {
        let known = self.lock();
        for (name, fate) in &known.topics {
            let wrong = match (fate, topics.get(name)) {
                (Fate::Made(_), None) => true,
                (Fate::Made(Some(id)), Some(shown)) => id != shown,
                (Fate::Deleted, shown) => shown.is_some(),
                _ => false,
            };
            if wrong {
                return Some(format!(
                    "{name} is {fate:?}, but the broker shows {:?}",
                    topics.get(name)
                ));
            }
        }

        topics
            .keys()
            .find(|name| !known.topics.contains_key(*name))
            .map(|name| format!("{name} was never created"))
    }

    pub(super) fn counts(&self) -> Counts {
        self.lock().counts.clone()
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Uuid;

    use super::*;

    #[test]
    fn a_broker_must_not_contradict_earlier_replies() {
        let known = KnownState::default();
        let id = Uuid::from_entropy(1, 1);
        known.learn("made", Fate::Made(Some(id)));
        known.learn("there", Fate::Made(None));
        known.learn("gone", Fate::Deleted);
        known.learn("asked", Fate::CreateRequested);
        known.learn("doomed", Fate::DeleteRequested);

        let shown = |names: &[(&str, Uuid)]| {
            names
                .iter()
                .map(|(name, id)| ((*name).to_owned(), *id))
                .collect()
        };
        let other = Uuid::from_entropy(2, 2);
        let base = [("made", id), ("there", other)];
        assert_eq!(known.contradiction(&shown(&base)), None);
        assert_eq!(
            known.contradiction(&shown(&[base[0], base[1], ("asked", id), ("doomed", id)])),
            None
        );

        for wrong in [
            &[base[1]][..],
            &[("made", other), base[1]],
            &[base[0]],
            &[base[0], base[1], ("gone", id)],
            &[base[0], base[1], ("stranger", id)],
        ] {
            assert!(known.contradiction(&shown(wrong)).is_some(), "{wrong:?}");
        }
    }

    #[test]
    fn a_producer_id_is_new_once() {
        let known = KnownState::default();
        assert!(known.is_new_producer_id(7) && !known.is_new_producer_id(7));
    }
}
