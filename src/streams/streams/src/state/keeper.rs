//! The tasks that write the state directory. One starts saves, which write a table as a run and then
//! the manifest of its store. Another merges runs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::sync::mpsc;
use milena_runtime::{Lane, select};

use super::directory::Directory;
use super::layers::Layers;
use super::merge::{Merge, Merged};
use super::run::DiskError;
use super::run_writer::RunWriter;
use super::store::LocalStore;
use super::table::is_expired;
use super::{State, StateOptions};
use crate::Role;

/// How often the ages of changes and of unused stores are looked at.
const TICK: Duration = Duration::from_secs(1);
/// How many stores are saved at a time, so that one is encoded while another waits for the disk.
const SAVES_MAX: usize = 4;

pub(super) struct Keeper {
    pub(super) state: Arc<State>,
    pub(super) directory: Directory,
    pub(super) options: StateOptions,
}

/// What a save writes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SaveScope {
    ManifestOnly,
    /// The table as a new run, and then the manifest.
    TableAndManifest,
}

/// The end of a save.
struct Saved {
    store: String,
    /// The runs that the store's manifest no longer lists.
    garbage: Result<Vec<u64>, DiskError>,
}

/// A merge that is due in a store.
struct PlannedMerge {
    store: Arc<LocalStore>,
    merge: Merge,
    run_count: usize,
    generation: u64,
}

impl Keeper {
    /// Runs until the state is closed or the disk fails.
    pub(super) async fn run(self) {
        let keeper = Arc::new(self);
        let merger = keeper.clone();
        let merge_all = async move { merger.report(merger.merge_all().await) };
        let merges = keeper
            .state
            .common
            .runtime
            .spawn(Lane::Data, "streams-merge", merge_all);

        let saved = keeper.save_all().await;
        let has_failed = saved.is_err();
        keeper.report(saved);

        merges.join().await;
        if !has_failed {
            keeper.report(keeper.save_for_exit().await);
        }
    }

    fn report(&self, result: Result<(), DiskError>) {
        if let Err(error) = result {
            self.state
                .common
                .fail(format!("the state cannot be saved: {error}"));
        }
    }

    /// Each save is a task of its own, so saves use several cores, and one that waits for the disk
    /// holds up no other. It returns only when all have ended.
    async fn save_all(self: &Arc<Self>) -> Result<(), DiskError> {
        let common = &self.state.common;
        let (sender, mut ended) = mpsc::channel::<Saved>(SAVES_MAX);
        // The stores that are being saved. Two saves of one store would race for its manifest.
        let mut saving = BTreeSet::new();
        let mut outcome = Ok(());

        while outcome.is_ok() && !common.is_closed() {
            let mut due = Vec::new();
            let work = common.changed.until(|| {
                due = self.due_saves(&saving);
                !due.is_empty() || common.is_closed()
            });

            // Time alone can make a store due, so after a timeout the loop looks again.
            let tick = TICK.min(self.options.save_interval);
            let saved = select! {
                saved = ended.recv() => saved,
                _ = common.runtime.timeout(tick, work) => None,
            };
            if let Some(saved) = saved {
                saving.remove(&saved.store);
                outcome = self.remove_garbage(saved).await;
                continue;
            }

            for (store, scope) in due {
                saving.insert(store.name.clone());
                let keeper = self.clone();
                let sender = sender.clone();
                let save = async move {
                    let garbage = keeper.save(&store, scope).await;
                    let store = store.name.clone();
                    // The directory is released when the last keeper is dropped.
                    drop(keeper);
                    _ = sender.send(Saved { store, garbage }).await;
                };
                common.runtime.spawn(Lane::Data, "streams-save-store", save);
            }
        }

        drop(sender);
        while let Some(saved) = ended.recv().await {
            if outcome.is_ok() {
                outcome = self.remove_garbage(saved).await;
            }
        }
        outcome
    }

    /// The saves to start beside those of the stores in `saving`.
    fn due_saves(&self, saving: &BTreeSet<String>) -> Vec<(Arc<LocalStore>, SaveScope)> {
        if saving.len() >= SAVES_MAX {
            return Vec::new();
        }

        let now = self.state.common.runtime.clock.now();
        let mut stores = self.state.all();
        stores.retain(|store| !saving.contains(&store.name));

        let mut due = Vec::new();
        if let Some(store) = self.save_for_room(&stores, saving.is_empty()) {
            stores.retain(|other| other.name != store.name);
            due.push((store, SaveScope::TableAndManifest));
        }

        for store in &stores {
            store.layers.with_now(|layers| {
                if layers.is_save_due(now, self.options.save_interval) {
                    due.push((store.clone(), SaveScope::TableAndManifest));
                } else if layers.is_manifest_stale || self.is_abandoned(layers) {
                    due.push((store.clone(), SaveScope::ManifestOnly));
                }
            });
        }

        due.truncate(SAVES_MAX - saving.len());
        due
    }

    /// The one of `stores` with the largest table, if memory gets short. `is_idle`: no save runs.
    fn save_for_room(&self, stores: &[Arc<LocalStore>], is_idle: bool) -> Option<Arc<LocalStore>> {
        let common = &self.state.common;
        let mut savable = Vec::new();
        for store in stores {
            store.layers.with_now(|layers| {
                if layers.can_save() {
                    savable.push((layers.table.bytes(), store));
                }
            });
        }

        // Tables that are being saved do not count: their memory will be free without another save.
        let savable_bytes: usize = savable.iter().map(|(bytes, _)| bytes).sum();
        let (_, largest) = savable.into_iter().max_by_key(|(bytes, _)| *bytes)?;

        // Saves start early enough that writers seldom wait. A restore fills tables as fast as they
        // are saved, so it gets one half of the memory to fill while the other is written.
        let threshold = if largest.role() == Some(Role::Restoring) {
            common.limit / 2
        } else {
            common.limit / 3 * 2
        };

        // Tables that wait for a merge take memory too, and must not leave writers without room.
        let is_full = common.used.with_now(|used| *used) > common.limit / 3 * 2;
        (savable_bytes > threshold || (is_idle && is_full)).then(|| largest.clone())
    }

    /// Whether no task has used the store for `state.cleanup.delay.ms`.
    fn is_abandoned(&self, layers: &Layers) -> bool {
        let now = self.directory.runtime.clock.now();
        let unused = now.since(layers.unused_since);
        layers.role.is_none() && unused >= self.options.cleanup_delay && !layers.is_empty()
    }

    /// Saves every store. A damaged one is saved as empty, so that the next start restores it.
    async fn save_for_exit(&self) -> Result<(), DiskError> {
        for store in self.state.all() {
            store.change(|layers| {
                if layers.is_damaged {
                    layers.wipe();
                }
            });
            let garbage = self.save(&store, SaveScope::TableAndManifest).await?;
            self.remove(garbage).await?;
        }
        Ok(())
    }

    /// Returns the runs that the store's manifest no longer lists.
    async fn save(&self, store: &LocalStore, scope: SaveScope) -> Result<Vec<u64>, DiskError> {
        let frozen = store.change(|layers| {
            if self.is_abandoned(layers) {
                tracing::info!(
                    store = store.name,
                    "the state of a task that runs elsewhere is removed"
                );
                layers.wipe();
            }

            match scope {
                SaveScope::TableAndManifest => layers.freeze(),
                SaveScope::ManifestOnly => None,
            }
        });

        if let Some(frozen) = frozen {
            let mut writer = RunWriter::new(&self.directory);
            for (key, value) in frozen.table.iter() {
                if !is_expired(key, frozen.expired) {
                    writer.push(key, value.as_deref()).await?;
                }
            }

            let run = writer.finish().await?;
            store.change(|layers| layers.saved(&frozen, run));
        }

        let Some((manifest, garbage)) = store.change(Layers::take_manifest) else {
            return Ok(Vec::new());
        };

        self.directory
            .write_manifest(&store.name, &manifest)
            .await?;
        Ok(garbage)
    }

    async fn remove_garbage(&self, saved: Saved) -> Result<(), DiskError> {
        self.remove(saved.garbage?).await
    }

    async fn remove(&self, runs: Vec<u64>) -> Result<(), DiskError> {
        if runs.is_empty() {
            Ok(())
        } else {
            self.directory.remove_runs(runs).await
        }
    }

    /// The merge that is due in the store with the most runs.
    fn next_merge(&self) -> Option<PlannedMerge> {
        let mut planned = Vec::new();
        for store in self.state.all() {
            store.layers.with_now(|layers| {
                let run_count = layers.runs.len();
                if let Some(merge) = layers.plan_merge() {
                    planned.push(PlannedMerge {
                        store: store.clone(),
                        merge,
                        run_count,
                        generation: layers.generation,
                    });
                }
            });
        }
        planned.into_iter().max_by_key(|planned| planned.run_count)
    }

    async fn merge_all(&self) -> Result<(), DiskError> {
        let common = &self.state.common;
        loop {
            let mut next = None;
            let work = common.changed.until(|| {
                next = self.next_merge();
                next.is_some() || common.is_closed()
            });
            work.await;

            let Some(PlannedMerge {
                store,
                merge,
                generation,
                ..
            }) = next
            else {
                return Ok(());
            };
            if common.is_closed() {
                return Ok(());
            }

            match merge.run(&self.directory, || common.is_closed()).await {
                Ok(Merged::Run(run)) => {
                    store.change(|layers| layers.replace(generation, &merge.runs, run))
                }
                Ok(Merged::Cancelled) => return Ok(()),
                Err(error) => {
                    store.change(|layers| layers.is_damaged |= matches!(error, DiskError::Damaged));
                    return Err(error);
                }
            }
        }
    }
}
