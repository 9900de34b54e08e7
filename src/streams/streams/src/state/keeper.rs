//! The two tasks that write the state directory. One saves tables as runs and writes manifests, the
//! other merges.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use milena_runtime::Lane;

use super::directory::Directory;
use super::layers::Layers;
use super::merge::{Merge, Merged};
use super::run::DiskError;
use super::run_writer::RunWriter;
use super::store::LocalStore;
use super::table::is_expired;
use super::{State, StateOptions};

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

    async fn save_all(&self) -> Result<(), DiskError> {
        let common = &self.state.common;
        while !common.is_closed() {
            let mut due = Vec::new();
            let work = common.changed.until(|| {
                due = self.due_saves();
                !due.is_empty() || common.is_closed()
            });

            // Time alone can make a store due, so after a timeout the loop looks again.
            let tick = TICK.min(self.options.save_interval);
            _ = common.runtime.timeout(tick, work).await;

            for stores in due.chunks(SAVES_MAX) {
                let saves = stores.iter().map(|(store, scope)| self.save(store, *scope));
                for garbage in join_all(saves).await {
                    self.remove(garbage?).await?;
                }
            }
        }

        Ok(())
    }

    /// The stores that need a new manifest.
    fn due_saves(&self) -> Vec<(Arc<LocalStore>, SaveScope)> {
        let common = &self.state.common;
        let stores = self.state.all();
        let now = common.runtime.clock.now();

        // When memory gets short, the large tables are saved: early enough that writers seldom
        // wait.
        let is_full = common.used.with_now(|used| *used) > common.limit / 3 * 2;
        let savable_bytes = |store: &Arc<LocalStore>| {
            store
                .layers
                .with_now(|layers| layers.can_save().then(|| layers.table.bytes()))
        };
        let largest = if is_full {
            stores.iter().filter_map(savable_bytes).max()
        } else {
            None
        };

        let mut due = Vec::new();
        for store in &stores {
            let is_large = match largest {
                Some(largest) => savable_bytes(store).is_some_and(|bytes| bytes > largest / 2),
                None => false,
            };
            store.layers.with_now(|layers| {
                if is_large || layers.is_save_due(now, self.options.save_interval) {
                    due.push((store.clone(), SaveScope::TableAndManifest));
                } else if layers.is_manifest_stale || self.is_abandoned(layers) {
                    due.push((store.clone(), SaveScope::ManifestOnly));
                }
            });
        }
        due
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
