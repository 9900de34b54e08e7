//! The committed state of one store as a value: its tables in memory, its runs, and what is due to
//! be saved. Pure.

use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use milena_probe::{expensive, reachable};
use milena_types::Instant;

use super::manifest::{Manifest, Position};
use super::merge::{self, Merge};
use super::run::Run;
use super::table::{Entry, Table, is_expired};
use crate::Role;

/// A store is saved when a restart would replay this many records, most of which were replaced
/// since.
const REPLAY_MAX: usize = 250_000;

/// Newer layers hide older ones: first `table`, then `saving`, then the runs in order.
#[derive(Default)]
pub(super) struct Layers {
    pub(super) table: Table,
    /// The table that is being written as a run.
    pub(super) saving: Option<Arc<Table>>,
    pub(super) runs: Arc<[Arc<Run>]>,
    /// All committed records of the changelog before this point are in the layers.
    pub(super) position: Position,
    /// The same for the runs alone.
    saved: Position,
    /// Segments below this one may be dropped.
    pub(super) expired: u64,
    /// How often the store was emptied. A save or merge that started before that is void.
    pub(super) generation: u64,
    /// Since when the table has changes, and how many.
    unsaved: Option<(Instant, usize)>,
    /// Runs that the manifest on the disk may still list.
    garbage: Vec<u64>,
    pub(super) is_manifest_stale: bool,
    pub(super) is_damaged: bool,
    /// What the store is used for, if it is.
    pub(super) role: Option<Role>,
    pub(super) unused_since: Instant,
    /// How far it is behind its changelog.
    pub(super) lag: u64,
}

/// The input of a save.
pub(super) struct Frozen {
    pub(super) table: Arc<Table>,
    pub(super) expired: u64,
    position: Position,
    generation: u64,
}

impl Layers {
    pub(super) fn new(position: Position, runs: Vec<Arc<Run>>, now: Instant) -> Layers {
        Layers {
            runs: runs.into(),
            saved: position.clone(),
            position,
            unused_since: now,
            ..Layers::default()
        }
    }

    /// The memory of the tables.
    pub(super) fn memory(&self) -> usize {
        self.table.bytes() + self.saving.as_ref().map_or(0, |table| table.bytes())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.memory() == 0 && self.runs.is_empty() && self.position == Position::default()
    }

    pub(super) fn apply(&mut self, entries: impl Iterator<Item = Entry>, now: Instant) {
        let is_only_layer = self.runs.is_empty() && self.saving.is_none();
        let (_, count) = self.unsaved.get_or_insert((now, 0));

        for entry in entries {
            *count += 1;
            match entry {
                // A delete needs an entry only to hide the key in older layers.
                (key, None) if is_only_layer => self.table.forget(&key),
                entry => self.table.put(entry),
            }
        }
    }

    /// Empties the store. It stays with its user.
    pub(super) fn wipe(&mut self) {
        let mut garbage = take(&mut self.garbage);
        garbage.extend(self.runs.iter().map(|run| run.id));

        *self = Layers {
            role: self.role,
            generation: self.generation + 1,
            garbage,
            is_manifest_stale: true,
            ..Layers::default()
        };
    }

    /// Whether there are changes, and no merge has to come first.
    pub(super) fn can_save(&self) -> bool {
        self.unsaved.is_some() && self.runs.len() < merge::RUNS_MAX
    }

    /// Whether a restart would have to replay too much.
    pub(super) fn is_save_due(&self, now: Instant, interval: Duration) -> bool {
        let Some((since, count)) = self.unsaved else {
            return false;
        };

        let is_old = now.since(since) >= interval;
        let is_mostly_replaced = count >= REPLAY_MAX.max(8 * self.table.len());
        self.can_save() && (is_old || is_mostly_replaced)
    }

    /// Starts a save. `None` if nothing has changed.
    pub(super) fn freeze(&mut self) -> Option<Frozen> {
        self.unsaved.take()?;
        expensive!(
            self.saving.is_none(),
            "the keeper ends one save before it begins the next"
        );
        let table = Arc::new(take(&mut self.table));
        self.saving = Some(table.clone());
        Some(Frozen {
            table,
            expired: self.expired,
            position: self.position.clone(),
            generation: self.generation,
        })
    }

    /// Ends a save.
    pub(super) fn saved(&mut self, frozen: &Frozen, run: Option<Run>) {
        // If the store was emptied meanwhile, the save is void, and `replace` discards its run.
        if frozen.generation == self.generation {
            self.saving = None;
            self.saved = frozen.position.clone();
        }
        self.replace(frozen.generation, &[], run);
    }

    /// The next merge, if one is due. First it drops a run that has expired as a whole.
    pub(super) fn plan_merge(&mut self) -> Option<Merge> {
        let expired_run = self
            .runs
            .iter()
            .find(|run| is_expired(&run.last, self.expired));
        if let Some(run) = expired_run.cloned() {
            self.replace(self.generation, &[run], None);
        }

        let sizes: Vec<u64> = self.runs.iter().map(|run| run.bytes).collect();
        let count = merge::due(&sizes, self.role == Some(Role::Restoring))?;
        Some(Merge {
            runs: self.runs[..count].to_vec(),
            is_complete: count == sizes.len(),
            expired: self.expired,
        })
    }

    /// Puts `new` in the place of the consecutive runs `old`, or before all runs if there are none.
    pub(super) fn replace(&mut self, generation: u64, old: &[Arc<Run>], new: Option<Run>) {
        self.is_manifest_stale = true;
        if generation != self.generation {
            reachable!("streams: a store was emptied during a save or merge");
            self.garbage.extend(new.map(|run| run.id));
            return;
        }

        let mut runs = self.runs.to_vec();
        let start = old
            .first()
            .and_then(|first| runs.iter().position(|run| run.id == first.id))
            .unwrap_or(0);
        let replaced = runs.splice(start..start + old.len(), new.map(Arc::new));
        self.garbage.extend(replaced.map(|run| run.id));
        self.runs = runs.into();
    }

    /// The manifest to write, and the runs to remove after that.
    pub(super) fn take_manifest(&mut self) -> Option<(Manifest, Vec<u64>)> {
        if !take(&mut self.is_manifest_stale) {
            return None;
        }

        let manifest = Manifest {
            position: self.saved.clone(),
            runs: self.runs.iter().map(|run| run.id).collect(),
        };
        Some((manifest, take(&mut self.garbage)))
    }
}
