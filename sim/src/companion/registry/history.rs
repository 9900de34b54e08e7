//! What the registry has told clients, and the checks on it.

use std::collections::{BTreeMap, BTreeSet};

use milena_world::World;
use serde::Deserialize;

use crate::companion::Counts;

/// A version of a subject, as the registry returns it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Deserialize)]
pub(super) struct Version {
    #[serde(default)]
    pub(super) subject: String,
    version: i32,
    pub(super) id: i32,
    schema: String,
}

pub(super) struct History {
    world: World,
    /// Every id that was ever shown, also of schemas that are deleted now.
    schemas: BTreeMap<i32, String>,
    /// Acknowledged versions that no client deletes.
    kept: BTreeSet<Version>,
    /// Subjects whose permanent deletion was acknowledged.
    pub(super) deleted: BTreeSet<String>,
    pub(super) counts: Counts,
}

impl History {
    pub(super) fn new(world: &World) -> History {
        History {
            world: world.clone(),
            schemas: BTreeMap::new(),
            kept: BTreeSet::new(),
            deleted: BTreeSet::new(),
            counts: Counts::new(),
        }
    }

    pub(super) fn count(&mut self, event: &'static str) {
        *self.counts.entry(event).or_default() += 1;
    }

    pub(super) fn highest_id(&self) -> i32 {
        self.schemas.keys().next_back().copied().unwrap_or(0)
    }

    /// An id never names two schemas.
    pub(super) fn shown(&mut self, id: i32, schema: &str) {
        let first = self.schemas.entry(id).or_insert_with(|| schema.to_owned());
        if first != schema {
            self.world
                .fail("registry-id", format!("id {id} names {first} and {schema}"));
        }
    }

    /// No id is handed out before the topic is read to its end: the id of a new schema is above
    /// `floor`, the highest one that was shown before the schema was first sent.
    pub(super) fn registered(&mut self, version: &Version, floor: i32, is_kept: bool) {
        if version.id <= floor {
            self.world.fail(
                "registry-read-to-end",
                format!("{version:?} is new, but id {floor} was in use"),
            );
        }

        self.shown(version.id, &version.schema);
        if is_kept {
            self.kept.insert(version.clone());
        }
        self.count("registered");
    }

    /// An acknowledged schema is never lost, and neither a retry nor compaction adds a version.
    pub(super) fn listed(&mut self, instance: &str, all: &BTreeSet<Version>) {
        if let Some(lost) = self.kept.difference(all).next() {
            self.world.fail(
                "registry-lost",
                format!("{instance} lacks the acknowledged {lost:?}"),
            );
        }

        let mut seen = BTreeSet::new();
        for version in all {
            self.shown(version.id, &version.schema);
            if !seen.insert(&version.schema) || self.deleted.contains(&version.subject) {
                self.world.fail(
                    "registry-extra",
                    format!("{instance} has {version:?} twice, or after its deletion"),
                );
            }
        }
    }
}
