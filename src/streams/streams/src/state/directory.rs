//! The files in the state directory: the process id, a manifest for each store, and a log for each
//! run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_log::checkpoint::{read_bytes, replace};
use milena_log::deletion::delete_dir;
use milena_log::names::is_deleted_dir;
use milena_log::{Deletion, Log, RecoveryPoints};
use milena_probe::reachable;
use milena_runtime::{Disk, Runtime, io};
use milena_types::Uuid;

use super::cache::Cache;
use super::manifest::{Manifest, Position};
use super::run::{DiskError, IndexCache, LOG_CONFIG, Run};

const PROCESS_ID: &str = "process-id";
const MANIFEST_SUFFIX: &str = ".state";

/// The saved stores by name, each with its runs.
pub(super) type Saved = BTreeMap<String, (Position, Vec<Arc<Run>>)>;

/// A state directory, locked for this process.
pub(super) struct Directory {
    pub(super) runtime: Runtime,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) points: RecoveryPoints,
    pub(super) cache: IndexCache,
}

impl Directory {
    pub(super) async fn mount(
        runtime: &Runtime,
        path: &str,
        cache_bytes: usize,
    ) -> Result<Directory, DiskError> {
        let disk = match runtime.storage.mount(path).await {
            Ok(disk) => disk,
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {
                let reason = "another instance uses it; give each instance its own state.dir";
                return Err(DiskError::Log(reason.to_owned()));
            }
            Err(error) => return Err(error.into()),
        };
        let points = RecoveryPoints::load(runtime, &disk).await?;

        // A manifest lists only logs that were closed.
        points.trust_clean_shutdown();
        Ok(Directory {
            runtime: runtime.clone(),
            disk,
            points,
            cache: runtime.shared(Cache::new(cache_bytes)),
        })
    }

    /// The name of a run's log, which has the form of a partition's.
    pub(super) fn run_name(id: u64) -> String {
        format!("run.{id:016x}-0")
    }

    fn run_id(name: &str) -> Option<u64> {
        let digits = name.strip_prefix("run.")?.strip_suffix("-0")?;
        let id = u64::from_str_radix(digits, 16).ok()?;
        (Directory::run_name(id) == name).then_some(id)
    }

    /// The id that this process shares with earlier ones in the directory.
    pub(super) async fn process_id(&self) -> Result<Uuid, DiskError> {
        if let Some(bytes) = read_bytes(&self.disk, PROCESS_ID).await?
            && let Ok(text) = str::from_utf8(&bytes)
            && let Ok(id) = text.trim().parse()
        {
            return Ok(id);
        }

        let id = self.random_id();
        replace(&self.disk, PROCESS_ID, format!("{id}\n").into_bytes()).await?;
        Ok(id)
    }

    /// Opens all stores. Removes those that are damaged, and the runs that no store has.
    pub(super) async fn load(&self) -> Result<Saved, DiskError> {
        let mut saved = Saved::new();
        let entries = self.disk.list("").await?;
        for entry in &entries {
            let Some(name) = entry.name.strip_suffix(MANIFEST_SUFFIX) else {
                continue;
            };

            match self.load_store(name).await {
                Ok(store) => {
                    saved.insert(name.to_owned(), store);
                }
                Err(error) => {
                    reachable!("streams: a saved store cannot be read");
                    tracing::warn!(
                        store = name,
                        "the local state is discarded, because it cannot be read: {error}"
                    );
                    self.write_manifest(name, &Manifest::default()).await?;
                }
            }
        }

        let used: BTreeSet<u64> = saved
            .values()
            .flat_map(|(_, runs)| runs)
            .map(|run| run.id)
            .collect();

        // Finish the deletions that an earlier process has begun.
        for entry in entries.iter().filter(|entry| is_deleted_dir(&entry.name)) {
            self.points
                .deletion_queue()
                .delete_later(Deletion::Directory(entry.name.clone()), 0);
        }

        let unused = entries
            .iter()
            .filter_map(|entry| Directory::run_id(&entry.name))
            .filter(|id| !used.contains(id));
        self.remove_runs(unused.collect()).await?;
        Ok(saved)
    }

    async fn load_store(&self, name: &str) -> Result<(Position, Vec<Arc<Run>>), DiskError> {
        let bytes = read_bytes(&self.disk, &format!("{name}{MANIFEST_SUFFIX}")).await?;
        let manifest = bytes
            .and_then(|bytes| Manifest::decode(&bytes))
            .ok_or(DiskError::Damaged)?;
        let mut runs = Vec::new();
        for id in manifest.runs {
            runs.push(Arc::new(self.open_run(id).await?));
        }
        Ok((manifest.position, runs))
    }

    /// Opens a run of an earlier process.
    async fn open_run(&self, id: u64) -> Result<Run, DiskError> {
        let name = Directory::run_name(id);
        let now = self.runtime.clock.wall();
        let (log, _) = Log::open_with(&self.disk, &self.points, &name, LOG_CONFIG, now).await?;
        Run::read(&self.cache, id, &log.view()).await
    }

    /// Replaces the manifest of store `name`, durably. An empty store has none.
    pub(super) async fn write_manifest(
        &self,
        name: &str,
        manifest: &Manifest,
    ) -> Result<(), DiskError> {
        let path = format!("{name}{MANIFEST_SUFFIX}");
        if *manifest != Manifest::default() {
            return Ok(replace(&self.disk, &path, manifest.encode()).await?);
        }

        match self.disk.remove(&path).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error.into()),
            Ok(()) => Ok(self.disk.sync_dir("").await?),
        }
    }

    /// Removes runs that no manifest lists. Readers that have one open can continue.
    pub(super) async fn remove_runs(&self, ids: Vec<u64>) -> Result<(), DiskError> {
        for id in ids {
            let name = Directory::run_name(id);
            delete_dir(&self.disk, &self.points, &name, self.random_id(), 0).await?;
        }

        self.points.deletion_queue().remove_due().await;
        Ok(())
    }

    fn random_id(&self) -> Uuid {
        self.runtime.entropy.uuid()
    }
}
