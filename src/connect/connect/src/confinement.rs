//! Which files the configuration of a connector may name.
//!
//! Three things read or write at a path from a request: the file connectors, config providers, and
//! a client with a token file. All of them open it within the same [`PathRules`]. The TLS settings
//! of a connector may name any store, since what they read never becomes a record or an answer.

use milena_access::ClusterLogin;
use milena_client::{AclFilter, Client, ClientError};
use milena_config::{AllowList, ForbiddenPath, PathRules};
use milena_connect_api::{Config, Error, Plugin, Problem, Result};
use milena_runtime::Runtime;

use crate::failure::unavailable;
use crate::inner::Inner;
use crate::own_secrets::path_in_url;
use crate::secrets::Resolved;
use crate::security::Role;
use crate::settings::{ALLOWED_PATHS, WorkerConfig, add_registry};

/// The kernel shows the environment, the memory and the open files of each process here.
const SYSTEM_PATHS: [&str; 2] = ["/proc", "/sys"];

/// The packages of the connectors that move records from and to files, and their keys with a path.
/// Datagen is among them: the content of its schema file becomes records.
const FILE_PACKAGES: [&str; 3] = [
    "org.apache.kafka.connect.file.",
    "milena.connect.file.",
    "io.confluent.kafka.connect.datagen.",
];
const PATH_KEYS: [&str; 3] = ["file", "directory", "schema.filename"];

/// The rules of a worker that reaches its cluster with `login` and `client`.
pub(crate) async fn rules(
    config: &WorkerConfig,
    login: &ClusterLogin,
    client: &Client,
) -> Result<PathRules> {
    let mut allowed = config.allowed_paths.clone();
    // Without ACLs, every user of the cluster may configure connectors.
    if allowed.is_none() && login.is_protected && !has_authorizer(client).await? {
        allowed = Some(Vec::new());
    }

    let mut denied = Vec::from(SYSTEM_PATHS.map(str::to_owned));
    denied.extend(config.own_secrets.paths.iter().cloned());
    Ok(PathRules {
        allowed: allowed.map(|paths| AllowList {
            key: ALLOWED_PATHS.to_owned(),
            paths,
        }),
        denied,
    })
}

/// Asks for the ACLs of one principal, which keeps the answer small.
async fn has_authorizer(client: &Client) -> Result<bool> {
    let narrow = AclFilter {
        principal: Some("User:milena-connect".to_owned()),
        ..AclFilter::ANY
    };

    match client.describe_acls(&narrow).await {
        Ok(_) => Ok(true),
        Err(error) if error.is_retriable() || matches!(error, ClientError::TimedOut { .. }) => {
            Err(unavailable(error))
        }
        // Only an authorizer denies. Without one, the answer is SECURITY_DISABLED.
        Err(error) => Ok(error.is_denied()),
    }
}

/// `runtime`, with a storage that keeps to `rules`.
pub(crate) fn confine(runtime: &Runtime, rules: PathRules) -> Result<Runtime> {
    let has_list = rules.allowed.is_some();
    match runtime.storage.confined(rules) {
        Some(storage) => Ok(Runtime {
            storage,
            ..runtime.clone()
        }),
        None if has_list => Err(Error::Fatal(format!(
            "this storage cannot enforce {ALLOWED_PATHS}"
        ))),
        // A simulated disk holds no configuration.
        None => Ok(runtime.clone()),
    }
}

fn is_file_connector(plugin: &Plugin) -> bool {
    FILE_PACKAGES
        .iter()
        .any(|package| plugin.class.starts_with(package))
}

impl Inner {
    /// The runtime for the plugin of `connector`.
    pub fn runtime_for(&self, connector: &Config) -> &Runtime {
        if self.plugins.of(connector).is_ok_and(is_file_connector) {
            &self.confined
        } else {
            &self.runtime
        }
    }

    /// The runtime through which the client `role` of `connector` gets OAuth tokens.
    pub fn runtime_for_tokens(&self, role: Role, connector: &Config) -> &Runtime {
        // A web endpoint reads only TLS stores.
        match role.own_token_url(&self.config.values, connector) {
            Some(url) if !url.starts_with("http") => &self.confined,
            _ => &self.runtime,
        }
    }

    /// The configuration of a connector with the values of its variables. A forbidden path is among
    /// its problems.
    pub async fn resolve(&self, written: &Config) -> Resolved {
        let mut resolved = self.config.providers.fetch(&self.runtime, written).await;
        add_registry(&mut resolved.config, self.config.registry.as_deref());

        for (key, path) in self.paths_in(&resolved.config) {
            // Other errors may be over when the task starts, or concern only this worker's machine.
            if let Err(error) = self.confined.storage.check_path(&path).await
                && let Some(reason) = ForbiddenPath::of(&error)
            {
                let value = written.get(&key).unwrap_or_default();
                resolved
                    .problems
                    .push(Problem::invalid(&key, value, reason));
            }
        }

        resolved
    }

    /// The keys of `connector` that name a file or directory for records or tokens, each with its
    /// path.
    fn paths_in(&self, connector: &Config) -> Vec<(String, String)> {
        let mut paths = Vec::new();
        if let Ok(plugin) = self.plugins.of(connector)
            && is_file_connector(plugin)
        {
            for key in &plugin.keys {
                if PATH_KEYS.contains(&key.name)
                    && let Some(path) = connector.get(key.name)
                    && !path.is_empty()
                {
                    paths.push((key.name.to_owned(), path.to_owned()));
                }
            }
        }

        for role in Role::ALL {
            if let Some(url) = role.own_token_url(&self.config.values, connector)
                && let Some(path) = path_in_url(url)
            {
                paths.push((role.token_url_key(), path));
            }
        }

        paths
    }
}
