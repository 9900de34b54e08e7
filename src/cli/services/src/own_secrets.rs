//! Collects the files and environment variables of a node or a worker, which connectors must not
//! reach.
//!
//! Whatever this process reads through [`sources`] is recorded as it happens. So a new kind of
//! configuration file is protected without an entry here.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the command line reads its own input"
)]

use std::fs;
use std::path::PathBuf;

use milena_config::{ServerConfig, resolve_providers};
use milena_connect::OwnSecrets;
use milena_metadata::ConfigResource;
use milena_node::Node;
use milena_terminal::Problem;
use milena_terminal::input::sources::{self, LocalSources, Recorded};
use milena_types::NodeId;

use crate::backup::BackupConfig;

/// The variables of Kafka's container images and of Milena's commands.
const VARIABLE_PREFIXES: [&str; 2] = ["KAFKA_", "MILENA_"];
/// The variables that every JVM reads. The node takes settings from them, such as the password of a
/// trust store.
const JAVA_VARIABLES: [&str; 2] = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS"];

/// What the Connect worker of a node keeps from its connectors.
pub struct NodeSecrets {
    node_id: NodeId,
    secrets: OwnSecrets,
}

impl NodeSecrets {
    /// The secrets of the node with this configuration.
    pub fn of(config: &ServerConfig) -> Result<NodeSecrets, Problem> {
        Ok(NodeSecrets {
            node_id: config.node_id,
            secrets: of_node(config)?,
        })
    }

    /// Adds a file or directory.
    pub fn add_path(&mut self, path: &str) {
        self.secrets.paths.insert(path.to_owned());
    }

    /// All secrets so far, with the stores that the dynamic configuration of `node` names now.
    pub fn current(&mut self, node: &Node) -> &OwnSecrets {
        if let Some(broker) = node.broker() {
            let snapshot = broker.snapshot_now();
            for resource in [
                ConfigResource::broker(self.node_id),
                ConfigResource::cluster(),
            ] {
                for (key, value) in snapshot.image.overrides(&resource) {
                    self.secrets.add_named_by(key, value);
                }
            }
        }

        &self.secrets
    }
}

/// What this process has read so far.
pub fn recorded() -> OwnSecrets {
    let Recorded { paths, variables } = sources::recorded();
    OwnSecrets { paths, variables }
}

/// The secrets of the node that this process has configured, with those of its SQL server. The
/// Connect worker adds what its own file names.
fn of_node(config: &ServerConfig) -> Result<OwnSecrets, Problem> {
    let mut own = OwnSecrets::default();
    for (key, value, _) in config.settings.iter() {
        own.add_named_by(key, value);
    }
    for (key, value, _) in config.settings.of_listeners() {
        own.add_named_by(key, value);
    }

    for directory in &config.log_dirs {
        add_log_directory(&mut own, directory);
    }
    if let Some(directory) = config.settings.get("metadata.log.dir")
        && !directory.is_empty()
    {
        add_log_directory(&mut own, directory);
    }

    if let Some(backup) = BackupConfig::of_node(&config.settings)? {
        own.paths.extend(backup.paths());
    }
    add_sql_server(&mut own, config)?;
    add_environment(&mut own);

    own.extend(recorded());
    Ok(own)
}

fn add_environment(own: &mut OwnSecrets) {
    own.variables.extend(JAVA_VARIABLES.map(str::to_owned));
    // The Helm chart's super user has this password.
    own.variables.insert("NODES_PASSWORD".to_owned());

    for (name, value) in sources::variables() {
        let is_ours = VARIABLE_PREFIXES
            .iter()
            .any(|prefix| name.starts_with(prefix));
        if !is_ours {
            continue;
        }

        // Such a file holds the value of a variable. A start script may have read it, or only other
        // nodes need it. The settings of the command line hold an administrator's login.
        if name.ends_with("_FILE") || name == "MILENA_COMMAND_CONFIG" {
            own.paths.insert(value.trim().to_owned());
        }
        own.variables.insert(name);
    }
}

fn add_log_directory(own: &mut OwnSecrets, directory: &str) {
    own.paths.insert(directory.to_owned());

    // the log of a partition may have been moved to another disk, and linked
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_symlink()) {
            own.paths
                .insert(entry.path().to_string_lossy().into_owned());
        }
    }
}

fn add_sql_server(own: &mut OwnSecrets, config: &ServerConfig) -> Result<(), Problem> {
    // The default state directories hold records, also if an earlier run has left them.
    let first = &config.log_dirs[0];
    for directory in [PathBuf::from(first), sources::real_path(first)] {
        let without_final_slash: PathBuf = directory.components().collect();
        own.paths
            .insert(format!("{}-sql-state", without_final_slash.display()));
    }
    for address in &config.http.sql {
        own.paths
            .insert(format!("/tmp/milena-sql-{}", address.port));
    }

    if config.http.sql.is_empty() {
        return Ok(());
    }

    let settings = sources::read_settings(config.http.sql_config.as_deref())?;
    let settings = resolve_providers(settings, &LocalSources).map_err(|error| error.to_string())?;
    for setting in settings {
        own.add_named_by(&setting.key, &setting.value);
    }
    Ok(())
}
