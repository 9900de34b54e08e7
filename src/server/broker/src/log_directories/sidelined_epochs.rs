//! For each log, the last leader epoch in which a sidelined leader acknowledged records alone.
//! Operators restart a sick broker, which must still set those records aside afterwards. Doing that
//! after every restart would leave files and a warning behind each ordinary crash.

use std::sync::Arc;

use milena_log::names::SIDELINED_EPOCHS;
use milena_log::{LogError, OffsetCheckpoint};
use milena_runtime::sync::Mutex;
use milena_runtime::{Disk, Runtime, io};
use milena_types::{LeaderEpoch, Offset};

/// The epochs of one log directory. Clones share them.
#[derive(Clone)]
pub(crate) struct SidelinedEpochs {
    runtime: Runtime,
    disk: Arc<dyn Disk>,
    /// Read at its first use.
    file: Arc<Mutex<Option<OffsetCheckpoint>>>,
}

impl SidelinedEpochs {
    pub(super) fn new(runtime: &Runtime, disk: &Arc<dyn Disk>) -> SidelinedEpochs {
        SidelinedEpochs {
            runtime: runtime.clone(),
            disk: disk.clone(),
            file: Arc::default(),
        }
    }

    pub(crate) async fn store(&self, dir: &str, epoch: LeaderEpoch) -> io::Result<()> {
        let file = self.file().await.map_err(io::Error::other)?;
        file.set(dir, Offset(epoch.get().into()));
        file.flush().await
    }

    pub(crate) async fn contains(&self, dir: &str, epoch: LeaderEpoch) -> Result<bool, LogError> {
        Ok(self.file().await?.get(dir) == Some(Offset(epoch.get().into())))
    }

    /// Whether the log in `dir` may ever have had such an epoch.
    pub(crate) async fn may_name(&self, dir: &str) -> bool {
        match self.file().await {
            Ok(file) => file.get(dir).is_some(),
            Err(_) => true,
        }
    }

    async fn file(&self) -> Result<OffsetCheckpoint, LogError> {
        let mut file = self.file.lock().await;
        if let Some(loaded) = &*file {
            return Ok(loaded.clone());
        }

        let otherwise = "records that only this broker acknowledged may be deleted";
        let loaded =
            OffsetCheckpoint::load(&self.runtime, &self.disk, SIDELINED_EPOCHS, otherwise).await?;
        Ok(file.insert(loaded).clone())
    }
}
