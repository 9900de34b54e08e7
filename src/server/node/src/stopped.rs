//! The directories of a node that does not run, for tools.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_broker::{LogDirectories, LogDirectory, StoppedLogs};
use milena_config::ServerConfig;
use milena_log::deletion::set_aside;
use milena_log::meta_properties::MetaProperties;
use milena_log::{LogError, RecoveryPoints};
use milena_metadata::Image;
use milena_metalog::Endpoint;
use milena_runtime::{BoxFuture, Disk, Runtime, io};
use milena_types::DirectoryId;

use crate::data_directory::{DirectoryError, NodeDirectories, NodeDirectory, lock_formatted};
use crate::error::StartError;
use crate::listeners;
use crate::node::load_one;

/// A stopped node. Its directories are locked, so it cannot start.
pub struct StoppedNode {
    /// Its configuration.
    pub config: ServerConfig,
    /// The directory with the metadata log.
    pub disk: Arc<dyn Disk>,
    /// The owner of that directory.
    pub properties: MetaProperties,
    /// The recovery points of that directory.
    pub points: RecoveryPoints,
    runtime: Runtime,
    directories: NodeDirectories,
}

impl StoppedNode {
    /// Locks the directories of `config`. Unlike a start, it fails if any of them cannot be used.
    pub fn open(
        runtime: &Runtime,
        config: ServerConfig,
    ) -> BoxFuture<'_, Result<StoppedNode, StartError>> {
        Box::pin(async move {
            let mut directories = lock_formatted(runtime, &config).await?;
            if let Some(path) = directories.offline.pop() {
                let error = io::Error::other("repair it, or remove it from log.dirs");
                return Err(DirectoryError::Unusable { path, error }.into());
            }

            let metadata = directories.metadata();
            Ok(StoppedNode {
                config,
                disk: metadata.disk.clone(),
                properties: metadata.properties.clone(),
                points: RecoveryPoints::load(runtime, &metadata.disk).await?,
                runtime: runtime.clone(),
                directories,
            })
        })
    }

    /// The address under which it would vote; `None` if it is not a controller.
    pub async fn voter_endpoint(&self) -> Result<Option<Endpoint>, StartError> {
        // A single node has no listener for controllers, but every voter needs an address.
        let config = &self.config;
        let first = config
            .advertised_controllers
            .first()
            .or(config.advertised_listeners.first());
        let Some(listener) = first.filter(|_| config.roles.controller) else {
            return Ok(None);
        };

        let mut endpoint = listeners::endpoint(listener);
        if listener.endpoint.host.is_empty() {
            endpoint.host = listeners::own_name(&self.runtime, config).await?;
        }
        Ok(Some(endpoint))
    }

    async fn load(&self, directory: &NodeDirectory) -> Result<LogDirectory, LogError> {
        let all = &self.directories.usable;
        load_one(&self.runtime, &self.config, directory, all, &self.points).await
    }

    /// Replays the journals, and looks at the logs of all partitions. `image` has their settings.
    pub fn logs<'a>(&'a self, image: &'a Image) -> BoxFuture<'a, Result<StoppedLogs, String>> {
        Box::pin(async move {
            if !self.config.roles.broker {
                return Ok(StoppedLogs::default());
            }

            let mut loaded = Vec::new();
            for directory in &self.directories.usable {
                let opened = self.load(directory).await;
                loaded.push(opened.map_err(|error| error.to_string())?);
            }

            let directories = LogDirectories::new(&self.runtime, loaded, Vec::new());
            StoppedLogs::read(&self.runtime, &self.config, image, &directories).await
        })
    }

    /// Prepares the logs for an election that has compared them: sets the `rejected` ones aside, and
    /// forgets losses of the journal, which would keep a winner from leading.
    pub fn settle_logs<'a>(
        &'a self,
        rejected: &'a [(DirectoryId, &'a str)],
    ) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            for directory in &self.directories.usable {
                let opened = self.load(directory).await;
                let opened = opened.map_err(io::Error::other)?;
                opened
                    .journal()
                    .losses_are_reported(&BTreeSet::new())
                    .await?;

                for (id, name) in rejected {
                    if *id == opened.id() {
                        let unique = self.runtime.entropy.uuid();
                        let renamed = set_aside(opened.disk(), opened.points(), name, unique).await;
                        renamed.map_err(io::Error::other)?;
                    }
                }
            }
            Ok(())
        })
    }
}
