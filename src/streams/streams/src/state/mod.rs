//! The local state of an instance: for each store, a copy of its changelog that is sorted by key.
//!
//! A task's changes stay in a table of its own until they are committed. Then they move to the
//! store's table, which is saved as a run when memory is short or a restart would replay too much.
//! A manifest names the runs and their end in the changelog. So the disk has only committed
//! changes, and the changelog serves as the write-ahead log: after a crash, a store continues from
//! its manifest.

mod audit;
mod block;
mod cache;
mod directory;
mod keeper;
mod layers;
mod manifest;
mod merge;
mod run;
mod run_writer;
mod slab;
mod store;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{Lane, Runtime, Shared, Signal, Task};
use milena_types::Uuid;

use crate::control::Control;
use crate::{Role, StoreMetrics, StreamsError};
pub use audit::StoreEntries;
use directory::Directory;
use keeper::Keeper;
use layers::Layers;
use run::IndexCache;
pub(crate) use slab::Slab;
pub(crate) use store::{Changes, Claim, LocalStore, View};

/// The settings of the local state.
#[derive(Clone)]
pub(crate) struct StateOptions {
    pub(crate) path: String,
    /// The memory for the tables of all stores.
    pub(crate) table_bytes: usize,
    /// The memory for the indexes of runs.
    pub(crate) index_bytes: usize,
    pub(crate) save_interval: Duration,
    pub(crate) cleanup_delay: Duration,
}

/// What all stores share.
struct Common {
    runtime: Runtime,
    control: Arc<Control>,
    path: String,
    /// The memory of all tables, and its limit.
    used: Shared<usize>,
    limit: usize,
    is_closed: Shared<bool>,
    /// Raised after each change of a store.
    changed: Signal,
}

impl Common {
    fn is_closed(&self) -> bool {
        self.is_closed.with_now(|is_closed| *is_closed)
    }

    fn close(&self) {
        self.is_closed.with_now(|is_closed| *is_closed = true);
        self.changed.raise();
    }

    fn fail(&self, reason: String) {
        self.control.fail(StreamsError::State {
            path: self.path.clone(),
            reason,
        });
        self.close();
    }
}

/// All stores of an instance. They outlive tasks, so a task that moves between threads keeps its
/// state.
pub(crate) struct State {
    pub(crate) process_id: Uuid,
    common: Arc<Common>,
    stores: Shared<BTreeMap<String, Arc<LocalStore>>>,
    cache: IndexCache,
    keeper: Shared<Option<Task>>,
}

impl State {
    /// Locks the state directory and opens its stores. [`State::close`] must follow.
    pub(crate) async fn open(
        runtime: &Runtime,
        control: &Arc<Control>,
        options: StateOptions,
    ) -> Result<Arc<State>, StreamsError> {
        let failed = |error: run::DiskError| StreamsError::State {
            path: options.path.clone(),
            reason: error.to_string(),
        };
        let directory = Directory::mount(runtime, &options.path, options.index_bytes)
            .await
            .map_err(failed)?;
        let process_id = directory.process_id().await.map_err(failed)?;
        let saved = directory.load().await.map_err(failed)?;

        let common = Arc::new(Common {
            runtime: runtime.clone(),
            control: control.clone(),
            path: options.path.clone(),
            used: runtime.shared(0),
            limit: options.table_bytes,
            is_closed: runtime.shared(false),
            changed: Signal::new(),
        });

        let state = Arc::new(State {
            process_id,
            common,
            stores: runtime.shared(BTreeMap::new()),
            cache: directory.cache.clone(),
            keeper: runtime.shared(None),
        });

        for (name, (position, runs)) in saved {
            let store = state.store(&name);
            store.change(|layers| *layers = Layers::new(position, runs, runtime.clock.now()));
        }

        let keeper = Keeper {
            state: state.clone(),
            directory,
            options,
        };
        let task = runtime.spawn(Lane::Data, "streams-save", keeper.run());
        state.keeper.with(|slot| *slot = Some(task)).await;
        Ok(state)
    }

    /// The store `name`, which is empty if it is new.
    pub(crate) fn store(&self, name: &str) -> Arc<LocalStore> {
        let new = || {
            let layers = self.common.runtime.shared(Layers::default());
            Arc::new(LocalStore {
                name: name.to_owned(),
                layers,
                common: self.common.clone(),
            })
        };
        self.stores
            .with_now(|stores| stores.entry(name.to_owned()).or_insert_with(new).clone())
    }

    fn all(&self) -> Vec<Arc<LocalStore>> {
        self.stores
            .with_now(|stores| stores.values().cloned().collect())
    }

    pub(crate) fn find(&self, name: &str) -> Option<Arc<LocalStore>> {
        self.stores.with_now(|stores| stores.get(name).cloned())
    }

    /// Waits until no other task uses store `name`. The wait can be cancelled.
    pub(crate) async fn claim(&self, name: &str, role: Role) -> Claim {
        let store = self.store(name);
        let try_claim = |layers: &mut Layers| {
            let is_free = layers.role.is_none();
            if is_free {
                layers.role = Some(role);
            }
            is_free
        };

        self.common
            .changed
            .until(|| store.layers.with_now(try_claim))
            .await;
        Claim(store)
    }

    /// Waits until the tables are within their limit. Writers call this after they have applied
    /// changes.
    pub(crate) async fn until_room(&self) {
        let common = &self.common;
        let has_room = || common.used.with_now(|used| *used <= common.limit);
        common
            .changed
            .until(|| has_room() || common.is_closed())
            .await;
    }

    /// The memory of tables and indexes.
    pub(crate) fn memory(&self) -> usize {
        self.common.used.with_now(|used| *used) + self.cache.with_now(|cache| cache.bytes())
    }

    /// The stores that are in use, by name.
    pub(crate) fn metrics(&self) -> BTreeMap<String, StoreMetrics> {
        let mut metrics = BTreeMap::new();
        for store in self.all() {
            store.layers.with_now(|layers| {
                let Some(role) = layers.role else {
                    return;
                };
                let of_store = StoreMetrics {
                    role,
                    memory_bytes: layers.memory(),
                    disk_bytes: layers.runs.iter().map(|run| run.bytes).sum(),
                    lag: layers.lag,
                };
                metrics.insert(store.name.clone(), of_store);
            });
        }
        metrics
    }

    /// Saves all stores and releases the directory.
    pub(crate) async fn close(&self) {
        self.common.close();
        if let Some(keeper) = self.keeper.with(Option::take).await {
            keeper.join().await;
        }
        self.stores.with(BTreeMap::clear).await;
    }
}
