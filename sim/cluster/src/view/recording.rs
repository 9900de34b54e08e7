//! The events of a run, each with its fact.

use std::collections::BTreeMap;

use milena_world::{Event, WorldFact, fact_of};

use crate::facts::ClusterFact;

/// What is known about an event, beside its text.
pub(super) enum Known {
    Nothing,
    World(WorldFact),
    Cluster(Box<ClusterFact>),
}

impl Known {
    pub fn of_cluster(&self) -> Option<&ClusterFact> {
        match self {
            Known::Cluster(fact) => Some(fact),
            _ => None,
        }
    }
}

/// A recorded run.
pub(super) struct Recording<'e> {
    pub events: &'e [Event],
    /// One for each event.
    pub known: Vec<Known>,
    /// The event that has begun each task, by the task's number.
    spawns: BTreeMap<u64, usize>,
}

impl<'e> Recording<'e> {
    pub fn of(events: &'e [Event]) -> Recording<'e> {
        let mut known = Vec::with_capacity(events.len());
        let mut spawns = BTreeMap::new();
        for index in 0..events.len() {
            let of_world = fact_of(events, index);
            if let Some(WorldFact::Spawned { task, .. }) = of_world {
                spawns.insert(task, index);
            }

            let of_cluster = || fact_of(events, index).map(|fact| Known::Cluster(Box::new(fact)));
            let fact = of_world.map(Known::World).or_else(of_cluster);
            known.push(fact.unwrap_or(Known::Nothing));
        }

        Recording {
            events,
            known,
            spawns,
        }
    }

    /// The events that have a fact, each with its index.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (usize, &'e Event, &Known)> {
        let all = self.known.iter().enumerate();
        all.filter(|(_, known)| !matches!(known, Known::Nothing))
            .map(|(index, known)| (index, &self.events[index], known))
    }

    /// The name of the task in which `event` has happened. The driver of the run has none.
    pub fn task_of(&self, event: &Event) -> Option<&str> {
        match &self.known[*self.spawns.get(&event.task)?] {
            Known::World(WorldFact::Spawned { name, .. }) => Some(name),
            _ => None,
        }
    }

    /// The machine on which the task of `event` runs. Marks are noted for the world as a whole.
    pub fn machine_of(&self, event: &'e Event) -> &'e str {
        let spawn = self.spawns.get(&event.task);
        &spawn.map_or(event, |index| &self.events[*index]).node
    }
}
