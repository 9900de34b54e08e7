//! The two tasks that write the state directory. One saves tables as runs and writes manifests, the
//! other merges.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::directory::Directory;
use super::layers::Layers;
use super::merge::Merged;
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

impl Keeper {
    /// Runs until the state is closed or the disk fails.
    pub(super) async fn run(self) {
        let keeper = Arc::new(self);
        let merger = keeper.clone();
        let common = &keeper.state.common;
        let merges =
            common
                .runtime
                .spawn(milena_runtime::Lane::Data, "streams-merge", async move {
                    merger.report(merger.merge_all().await);
                });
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
                due = self.due();
                !due.is_empty() || common.is_closed()
            });

            // the end of the wait only makes it look again
            _ = common
                .runtime
                .timeout(TICK.min(self.options.save_interval), work)
                .await;

            for stores in due.chunks(SAVES_MAX) {
                let saves = stores
                    .iter()
                    .map(|(store, with_table)| self.save(store, *with_table));
                for garbage in join_all(saves).await {
                    self.remove(garbage?).await?;
                }
            }
        }

        Ok(())
    }

    /// The stores that need a new manifest, and whether their table is saved first.
    fn due(&self) -> Vec<(Arc<LocalStore>, bool)> {
        let common = &self.state.common;
        let stores = self.state.all();
        let now = common.runtime.clock.now();

        // early enough that writers seldom wait
        let is_full = common.used.with_now(|used| *used) > common.limit / 3 * 2;
        let size = |store: &&Arc<LocalStore>| {
            store
                .layers
                .with_now(|all| all.can_save().then(|| all.table.bytes()))
        };
        let largest = stores
            .iter()
            .filter(|_| is_full)
            .filter_map(|store| size(&store))
            .max();

        let due = |store: &Arc<LocalStore>| {
            let is_large = largest.is_some_and(|largest| size(&store) > Some(largest / 2));
            store.layers.with_now(|layers| {
                let with_table = is_large || layers.is_save_due(now, self.options.save_interval);
                let is_due = with_table || layers.is_manifest_stale || self.is_abandoned(layers);
                is_due.then(|| (store.clone(), with_table))
            })
        };
        stores.iter().filter_map(due).collect()
    }

    fn is_abandoned(&self, layers: &Layers) -> bool {
        let unused = self
            .directory
            .runtime
            .clock
            .now()
            .since(layers.unused_since);
        layers.role.is_none() && unused >= self.options.cleanup_delay && !layers.is_empty()
    }

    async fn save_for_exit(&self) -> Result<(), DiskError> {
        for store in self.state.all() {
            store.change(|layers| layers.is_damaged.then(|| layers.wipe()));
            self.remove(self.save(&store, true).await?).await?;
        }
        Ok(())
    }

    /// Returns the runs that the store's manifest no longer lists.
    async fn save(&self, store: &LocalStore, with_table: bool) -> Result<Vec<u64>, DiskError> {
        let frozen = store.change(|layers| {
            if self.is_abandoned(layers) {
                tracing::info!(
                    store = store.name,
                    "the state of a task that runs elsewhere is removed"
                );
                layers.wipe();
            }

            with_table.then(|| layers.freeze()).flatten()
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

    async fn merge_all(&self) -> Result<(), DiskError> {
        let common = &self.state.common;
        loop {
            let mut next = None;
            let plan = |store: Arc<LocalStore>| {
                let planned = store.layers.with_now(|layers| {
                    Some((layers.runs.len(), layers.plan_merge()?, layers.generation))
                });
                Some((planned?, store))
            };

            let work = common.changed.until(|| {
                next = self
                    .state
                    .all()
                    .into_iter()
                    .filter_map(plan)
                    .max_by_key(|((runs, ..), _)| *runs);
                next.is_some() || common.is_closed()
            });
            work.await;

            let Some(((_, merge, generation), store)) = next.filter(|_| !common.is_closed()) else {
                return Ok(());
            };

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
