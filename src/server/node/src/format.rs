//! Formats the directories of a node for a cluster, like kafka-storage (KIP-631, KIP-853), and sets
//! the initial voters. Everything is checked before anything is written, and formatted directories
//! are not changed.

use std::fmt;
use std::str::FromStr;

use milena_config::{Endpoint, ServerConfig};
use milena_log::meta_properties::MetaProperties;
use milena_metalog::{MetaFormat, MetaLogError, ReplicaKey, Voter};
use milena_runtime::{Runtime, io};
use milena_security::sasl::AddScram;
use milena_types::{DirectoryId, NodeId};
use milena_wire::Str;
use milena_wire::messages::feature_level_record::FeatureLevelRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::KRAFT_VERSIONS;
use crate::data_directory::{self, DirectoryError, Mounted};
use crate::founding::{self, IfEmpty};
use crate::listeners;
use crate::quorum::controller_listener;

/// The most users at formatting. With the limits of [`AddScram`], their records fit into the
/// bootstrap file.
const MAX_USERS: usize = 400;

/// The initial voters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Format {
    /// Only this controller.
    Standalone,
    /// These controllers.
    InitialControllers(Vec<InitialController>),
    /// The node joins a quorum that already has voters.
    NoInitialControllers,
    /// Only this node, which no other controller connects to.
    Alone,
    /// Not specified: those in `controller.quorum.voters`; for a broker, those that it finds.
    Configured,
}

/// An initial voter: `id@host:port:directory`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InitialController {
    /// The node.
    pub id: NodeId,
    /// The address of its controller.
    pub endpoint: Endpoint,
    /// The id of the directory with its metadata log.
    pub directory: DirectoryId,
}

/// A directory that was formatted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Formatted {
    /// The path.
    pub path: String,
    /// Its id.
    pub directory: DirectoryId,
    /// Whether it contains the metadata log.
    pub metadata: bool,
}

/// The reason why some or all directories were not formatted.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// The request is not valid.
    #[error("{0}; nothing was changed")]
    Request(String),
    /// A directory is not usable.
    #[error("{0}")]
    Directory(#[from] DirectoryError),
    /// The metadata log's directory cannot be formatted.
    #[error("{0}")]
    MetaLog(#[from] MetaLogError),
    /// A directory could not be written.
    #[error(
        "the data directory {path} cannot be written: {error}; run the command again when it can"
    )]
    Write {
        /// The directory.
        path: String,
        /// The system's error.
        error: io::Error,
    },
}

impl FromStr for InitialController {
    type Err = String;

    fn from_str(text: &str) -> Result<InitialController, String> {
        let wrong = || format!("`{text}` is not id@host:port:directory-id");
        let (place, directory) = text.rsplit_once(':').ok_or_else(wrong)?;
        let (id, endpoint) = place.split_once('@').ok_or_else(wrong)?;
        let id: i32 = id.parse().ok().filter(|id| *id >= 0).ok_or_else(wrong)?;
        if directory.parse::<u16>().is_ok() {
            return Err(format!(
                "`{text}` lacks its directory id: create one for each voter with milena random-uuid, \
                 and write `{text}:DIRECTORY-ID`"
            ));
        }

        let endpoint =
            Endpoint::parse(endpoint).map_err(|reason| format!("{}: {reason}", wrong()))?;
        let directory: DirectoryId = directory
            .parse()
            .map_err(|error| format!("{}: {error}", wrong()))?;
        if directory.is_reserved() {
            return Err(format!(
                "{}: `{directory}` is not a valid directory id: create one with milena random-uuid",
                wrong()
            ));
        }

        Ok(InitialController {
            id: NodeId(id),
            endpoint,
            directory,
        })
    }
}

impl fmt::Display for InitialController {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}:{}", self.id, self.endpoint, self.directory)
    }
}

/// The result of formatting a node's directories.
#[derive(Clone, Debug)]
pub struct FormatOutcome {
    /// The directories that were formatted now.
    pub formatted: Vec<Formatted>,
    /// The paths of unusable directories.
    pub left_out: Vec<String>,
}

/// The operator's request for formatting a node's directories.
#[derive(Clone, Debug)]
pub struct Formatting {
    /// The cluster id.
    pub cluster_id: String,
    /// The initial voters.
    pub first: Format,
    /// The initial feature levels; if empty, the newest ones.
    pub levels: Vec<(String, i16)>,
    /// The SCRAM users that the cluster starts with.
    pub users: Vec<AddScram>,
    /// Whether to skip directories that are already formatted or unusable.
    pub ignore: bool,
}

impl Formatting {
    /// Formats only new directories, for a cluster with the newest feature levels.
    pub fn of_the_rest(cluster_id: &str, first: Format) -> Formatting {
        Formatting {
            cluster_id: cluster_id.to_owned(),
            first,
            levels: Vec::new(),
            users: Vec::new(),
            ignore: true,
        }
    }
}

/// Formats the directories of `config`. If some are already formatted or unusable, they are skipped
/// if `ignore` is set; otherwise nothing is formatted.
pub async fn format(
    runtime: &Runtime,
    config: &ServerConfig,
    formatting: Formatting,
) -> Result<FormatOutcome, FormatError> {
    let Formatting {
        cluster_id,
        first: format,
        mut levels,
        users,
        ignore,
    } = formatting;
    let cluster_id = cluster_id.as_str();

    // a single node has no listener for controllers, and is formatted by hand only to get its first
    // users
    let is_alone =
        config.quorum.is_own && config.advertised_controllers.is_empty() && !users.is_empty();
    let format = match format {
        Format::Standalone | Format::Configured if is_alone => Format::Alone,
        other => other,
    };

    if users.len() > MAX_USERS {
        return Err(FormatError::Request(format!(
            "--add-scram can be given at most {MAX_USERS} times"
        )));
    }

    if levels.is_empty() && !users.is_empty() {
        // Kafka refuses bootstrap records without a metadata version
        levels = milena_metadata::initial_levels();
    }

    if !levels.is_empty() {
        milena_metadata::check_initial_levels(&levels).map_err(FormatError::Request)?;
    }

    let has_voters = data_directory::is_formatted(runtime, &config.metadata_log_dir).await;
    check_request(config, cluster_id, &format, has_voters).map_err(FormatError::Request)?;

    let (mut mounted, offline) = data_directory::mount_all(runtime, config).await?;
    if !ignore && let Some(path) = offline.first() {
        return Err(FormatError::Request(format!(
            "the data directory {path} cannot be used"
        )));
    }
    check_formatted(&mounted, config, cluster_id, ignore)?;

    let voters = voters(runtime, config, format);
    let voter_directory = voters
        .iter()
        .find(|voter| voter.key.id == config.node_id)
        .map(|voter| voter.key.directory);

    // The metadata log comes first: if formatting is interrupted after it, the next start formats
    // the rest.
    mounted.sort_by_key(|directory| !directory.role.metadata);

    let mut formatted = Vec::new();
    for Mounted {
        path,
        role,
        disk,
        properties,
    } in mounted
    {
        if properties.is_some() {
            continue;
        }

        let directory_id = match voter_directory {
            Some(id) if role.metadata => id,
            _ => runtime.entropy.uuid(),
        };
        let node_id = config.node_id;
        let cluster_id = cluster_id.to_owned();

        if role.metadata {
            let meta_format = MetaFormat {
                node_id,
                cluster_id,
                directory_id,
                voters: voters.clone(),
                bootstrap_records: bootstrap_records(runtime, &levels, &users),
            };
            milena_metalog::format(runtime, &disk, meta_format).await?;
        } else {
            let properties = MetaProperties {
                cluster_id,
                node_id,
                directory_id,
            };
            let written = properties.write(&disk).await;
            written.map_err(|error| FormatError::Write {
                path: path.clone(),
                error,
            })?;
        }

        formatted.push(Formatted {
            path,
            directory: directory_id,
            metadata: role.metadata,
        });
    }

    Ok(FormatOutcome {
        formatted,
        left_out: offline,
    })
}

/// Formats the directories of `config` for the cluster `cluster_id` if none of them is formatted,
/// as Kafka's container images do. `voters` count for a controller without
/// `controller.quorum.voters`, and may be empty; then `if_empty` counts. Does nothing if the
/// initial voters are unknown.
pub async fn format_new(
    runtime: &Runtime,
    config: &ServerConfig,
    cluster_id: &str,
    voters: Vec<InitialController>,
    if_empty: Option<IfEmpty>,
    users: Vec<AddScram>,
) -> Result<(), FormatError> {
    for path in config.log_dirs.iter().chain([&config.metadata_log_dir]) {
        if data_directory::is_formatted(runtime, path).await {
            return Ok(());
        }
    }

    let needs_voters = config.roles.controller && config.quorum.voters.is_empty();
    let first = if needs_voters && !voters.is_empty() {
        Format::InitialControllers(voters)
    } else if needs_voters && let Some(if_empty) = if_empty {
        match founding::is_founder(runtime, config, cluster_id, if_empty).await {
            Ok(true) => Format::Standalone,
            Ok(false) => Format::NoInitialControllers,
            Err(error) => return Err(FormatError::Request(error.to_string())),
        }
    } else if config.quorum.is_own {
        Format::Alone
    } else if needs_voters {
        return Ok(());
    } else {
        Format::Configured
    };

    let formatting = Formatting {
        users,
        ..Formatting::of_the_rest(cluster_id, first)
    };
    format(runtime, config, formatting).await?;
    Ok(())
}

/// The records that a new cluster starts with.
fn bootstrap_records(
    runtime: &Runtime,
    levels: &[(String, i16)],
    users: &[AddScram],
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for (name, level) in levels {
        // As in Kafka, features at level 0 are not stored.
        if *level > 0 {
            records.push(MetadataRecord::FeatureLevel(FeatureLevelRecord {
                name: Str::copy_from(name),
                feature_level: *level,
                ..Default::default()
            }));
        }
    }

    for user in users {
        let credential = user.to_record(|| runtime.entropy.next_u64());
        records.push(MetadataRecord::UserScramCredential(credential));
    }
    records
}

/// Checks that the cluster id and the initial voters fit the configuration. If `has_voters`, the
/// directory of the metadata log is already formatted, so the initial voters are known.
fn check_request(
    config: &ServerConfig,
    cluster_id: &str,
    format: &Format,
    has_voters: bool,
) -> Result<(), String> {
    if cluster_id.is_empty() || cluster_id.contains(char::is_whitespace) {
        return Err(format!(
            "`{cluster_id}` is not a valid cluster id: create one with milena random-uuid"
        ));
    }

    let is_controller = config.roles.controller;
    let is_static = !config.quorum.voters.is_empty();
    let has_port = config
        .advertised_controllers
        .first()
        .is_some_and(|own| own.endpoint.port != 0);

    let problem = match format {
        Format::Standalone if !is_controller => {
            "--standalone is for controllers, but this node is not one"
        }
        Format::Configured if is_controller && !is_static && !has_voters => {
            "controller.quorum.voters is not set for this controller, so choose the initial voters \
             with --standalone, --initial-controllers or --no-initial-controllers"
        }
        Format::Configured | Format::Alone => return Ok(()),
        _ if is_static => {
            "controller.quorum.voters already has the voters; remove it from the configuration to \
             store the voters in the metadata log, or omit --standalone, --initial-controllers and \
             --no-initial-controllers"
        }
        Format::Standalone if !has_port => {
            "a controller needs a port for one of controller.listener.names in listeners"
        }
        Format::InitialControllers(all) => {
            check_initial(all)?;
            return check_own(all, config);
        }
        Format::Standalone | Format::NoInitialControllers => return Ok(()),
    };
    Err(problem.to_owned())
}

/// Checks that this node listens for controllers at its address in `all`.
fn check_own(all: &[InitialController], config: &ServerConfig) -> Result<(), String> {
    let Some(own) = all
        .iter()
        .find(|controller| controller.id == config.node_id)
    else {
        return Ok(());
    };

    let listens = config
        .controller_listeners()
        .chain(&config.advertised_controllers);
    let ports: Vec<u16> = listens.map(|listener| listener.endpoint.port).collect();

    // With port 0 the system chooses one, so there is nothing to compare.
    if ports.is_empty() || ports.contains(&own.endpoint.port) || ports.contains(&0) {
        return Ok(());
    }

    Err(format!(
        "--initial-controllers has the address {} for this node, but it listens for controllers on \
         port {}",
        own.endpoint, ports[0]
    ))
}

/// Checks that all initial controllers have different ids, addresses and directories.
fn check_initial(all: &[InitialController]) -> Result<(), String> {
    if all.is_empty() {
        return Err("--initial-controllers is empty".to_owned());
    }

    for (index, controller) in all.iter().enumerate() {
        let is_same = |other: &&InitialController| {
            other.id == controller.id
                || other.endpoint == controller.endpoint
                || other.directory == controller.directory
        };
        if let Some(other) = all[..index].iter().find(is_same) {
            return Err(format!(
                "--initial-controllers: {other} and {controller} must not have the same node id, \
                 address or directory id"
            ));
        }
    }

    Ok(())
}

/// Checks that formatted directories belong to this node and cluster.
fn check_formatted(
    mounted: &[Mounted],
    config: &ServerConfig,
    cluster_id: &str,
    ignore: bool,
) -> Result<(), FormatError> {
    for Mounted {
        path, properties, ..
    } in mounted
    {
        let Some(properties) = properties else {
            continue;
        };

        let path = path.clone();
        if !ignore {
            return Err(DirectoryError::AlreadyFormatted { path }.into());
        }
        if properties.node_id != config.node_id {
            let owner = properties.node_id;
            let node = config.node_id;
            return Err(DirectoryError::OtherNode { path, owner, node }.into());
        }

        if properties.cluster_id != cluster_id {
            let owner = &properties.cluster_id;
            return Err(FormatError::Request(format!(
                "the data directory {path} already belongs to cluster {owner}"
            )));
        }
    }

    Ok(())
}

fn voters(runtime: &Runtime, config: &ServerConfig, format: Format) -> Vec<Voter> {
    let voter = |id, directory, endpoint| Voter {
        key: ReplicaKey { id, directory },
        endpoints: vec![endpoint],
        kraft_versions: KRAFT_VERSIONS,
    };

    match format {
        Format::Standalone => {
            let own = config
                .advertised_controllers
                .first()
                .expect("checked before");
            vec![voter(
                config.node_id,
                runtime.entropy.uuid(),
                listeners::endpoint(own),
            )]
        }
        Format::InitialControllers(all) => {
            let name = controller_listener(config);
            let mut voters = Vec::new();
            for controller in all {
                let endpoint = milena_metalog::Endpoint {
                    name: name.clone(),
                    host: controller.endpoint.host,
                    port: controller.endpoint.port,
                };
                voters.push(voter(controller.id, controller.directory, endpoint));
            }
            voters
        }
        Format::Alone => {
            let reached = config
                .advertised_controllers
                .first()
                .or(config.advertised_listeners.first());
            let endpoints = reached.map(listeners::endpoint).into_iter().collect();
            let key = ReplicaKey {
                id: config.node_id,
                directory: runtime.entropy.uuid(),
            };
            vec![Voter {
                key,
                endpoints,
                kraft_versions: KRAFT_VERSIONS,
            }]
        }
        Format::NoInitialControllers | Format::Configured => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use milena_config::parse_properties;

    use super::*;

    #[test]
    fn initial_controllers_have_kafkas_format() {
        let text = "1@[::1]:9093:JEXY6aqzQY-32P5TStzaFg";
        let one: InitialController = text.parse().unwrap();
        assert_eq!(
            (one.id, one.endpoint.host.as_str(), one.endpoint.port),
            (NodeId(1), "::1", 9093)
        );
        assert_eq!(one.to_string(), text);

        for bad in [
            "1@a:9093",
            "a:9093:JEXY6aqzQY-32P5TStzaFg",
            "-1@a:1:JEXY6aqzQY-32P5TStzaFg",
            "1@a:x:JEXY6aqzQY-32P5TStzaFg",
            "1@a:1:AAAAAAAAAAAAAAAAAAAAAA",
        ] {
            assert!(bad.parse::<InitialController>().is_err(), "{bad}");
        }
    }

    #[test]
    fn the_own_address_must_be_a_controller_listener() {
        let lines = "process.roles=broker,controller\nnode.id=1\n\
                     listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n\
                     controller.listener.names=CONTROLLER\n\
                     controller.quorum.bootstrap.servers=a:9093";
        let (config, _) =
            ServerConfig::new(parse_properties(lines, "a.properties").unwrap()).unwrap();
        let is_accepted = |at: &str| {
            check_own(
                &[format!("{at}:JEXY6aqzQY-32P5TStzaFg").parse().unwrap()],
                &config,
            )
            .is_ok()
        };
        assert!(is_accepted("1@a:9093") && is_accepted("2@b:9092"));
        assert!(!is_accepted("1@a:9092"), "this port is for clients");
    }

    #[test]
    fn initial_controllers_must_differ_in_all_parts() {
        let first = "1@a:9093:JEXY6aqzQY-32P5TStzaFg";
        let is_accepted = |second: &str| {
            check_initial(&[first.parse().unwrap(), second.parse().unwrap()]).is_ok()
        };
        assert!(is_accepted("2@b:9093:KEXY6aqzQY-32P5TStzaFg"));
        assert!(!is_accepted("1@b:9093:KEXY6aqzQY-32P5TStzaFg"));
        assert!(!is_accepted("2@a:9093:KEXY6aqzQY-32P5TStzaFg"));
        assert!(!is_accepted("2@b:9093:JEXY6aqzQY-32P5TStzaFg"));
    }
}
