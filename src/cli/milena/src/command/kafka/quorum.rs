//! `kafka-metadata-quorum`.

use clap::{ArgGroup, Args, Subcommand};
use milena_broker_admin::quorum;
use milena_config::{Endpoint, ServerConfig, resolve_providers};
use milena_log::meta_properties::MetaProperties;
use milena_runtime::Runtime;
use milena_terminal::input::sources::{self, LocalSources};
use milena_terminal::output;
use milena_types::Uuid;
use milena_wire::Str;
use milena_wire::messages::add_raft_voter_request::{AddRaftVoterRequest, Listener};
use milena_wire::messages::describe_quorum_response::{Node, PartitionData, ReplicaState};
use milena_wire::messages::remove_raft_voter_request::RemoveRaftVoterRequest;

use super::failure::{Outcome, check};
use super::java::join;
use super::session::{CHANGE_MS, Nodes, Session};
use super::table::Table;
use super::table::Width::AtLeast;

/// Describes the controllers' quorum, and changes its voters.
#[derive(Args)]
pub struct MetadataQuorum {
    #[command(flatten)]
    nodes: Nodes,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Describe the quorum
    #[command(group(ArgGroup::new("view").required(true)))]
    Describe {
        /// Show a summary
        #[arg(long, group = "view")]
        status: bool,
        /// Show each replica
        #[arg(long, group = "view")]
        replication: bool,
        /// Show ages in place of timestamps
        #[arg(long, conflicts_with = "status")]
        human_readable: bool,
    },
    /// Make a voter of the controller whose properties --command-config names
    AddController {
        /// Change nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Remove a voter
    RemoveController {
        /// Its node id
        #[arg(long, short = 'i', value_name = "ID")]
        controller_id: i32,
        /// The id of its directory
        #[arg(long, short = 'd', value_name = "ID", allow_hyphen_values = true)]
        controller_directory_id: Uuid,
        /// Change nothing
        #[arg(long)]
        dry_run: bool,
    },
}

pub async fn run(runtime: &Runtime, options: MetadataQuorum) -> Outcome {
    let session = options.nodes.connect(runtime).await?;
    match options.action {
        Action::Describe { status: true, .. } => show_status(&session).await,
        Action::Describe { human_readable, .. } => show_replicas(&session, human_readable).await,
        Action::AddController { dry_run } => {
            let file = options.nodes.brokers.command_config;
            let file = file.ok_or("name the new controller's properties with --command-config")?;
            add(&session, &file, dry_run).await
        }
        Action::RemoveController {
            controller_id,
            controller_directory_id,
            dry_run,
        } => remove(&session, controller_id, controller_directory_id, dry_run).await,
    }
}

fn leader_of(quorum: &PartitionData) -> Outcome<&ReplicaState> {
    let mut replicas = quorum.current_voters.iter().chain(&quorum.observers);
    let leader = replicas.find(|replica| replica.replica_id == quorum.leader_id);
    Ok(leader.ok_or("the leader is not among the replicas")?)
}

async fn show_status(session: &Session) -> Outcome {
    let cluster = session.describe(false).await?;
    let (described, quorum) = quorum::describe(&session.client)
        .await
        .map_err(String::from)?;
    let leader = leader_of(&quorum)?;

    let voters = quorum.current_voters.iter();
    let slowest = voters
        .min_by_key(|voter| voter.log_end_offset)
        .unwrap_or(leader);
    let lag = leader.log_end_offset - slowest.log_end_offset;
    let lag_ms = match slowest.last_caught_up_timestamp {
        ..0 => -1,
        caught_up => leader.last_caught_up_timestamp - caught_up,
    };

    let list = |replicas: &[ReplicaState]| {
        let objects = replicas
            .iter()
            .map(|replica| to_json(replica, &described.nodes));
        format!("[{}]", join(objects, ", "))
    };
    for (label, value) in [
        ("ClusterId:", cluster.cluster_id.to_string()),
        ("LeaderId:", quorum.leader_id.to_string()),
        ("LeaderEpoch:", quorum.leader_epoch.to_string()),
        ("HighWatermark:", quorum.high_watermark.to_string()),
        ("MaxFollowerLag:", lag.to_string()),
        ("MaxFollowerLagTimeMs:", lag_ms.to_string()),
        ("CurrentVoters:", list(&quorum.current_voters)),
        ("CurrentObservers:", list(&quorum.observers)),
    ] {
        output::line(format_args!("{label:24}{value}"));
    }
    Ok(())
}

fn to_json(replica: &ReplicaState, nodes: &[Node]) -> String {
    let mut fields = vec![format!("\"id\": {}", replica.replica_id)];
    if replica.replica_directory_id != Uuid::ZERO {
        fields.push(format!(
            "\"directoryId\": \"{}\"",
            replica.replica_directory_id
        ));
    }

    let node = nodes.iter().find(|node| node.node_id == replica.replica_id);
    if let Some(node) = node.filter(|node| !node.listeners.is_empty()) {
        let listeners = node.listeners.iter();
        let urls = listeners.map(|listener| url(&listener.name, &listener.host, listener.port));
        fields.push(format!("\"endpoints\": [\"{}\"]", join(urls, "\", \"")));
    }
    format!("{{{}}}", fields.join(", "))
}

fn url(name: &str, host: &str, port: u16) -> String {
    let host = host.to_owned();
    format!("{name}://{}", Endpoint { host, port })
}

async fn show_replicas(session: &Session, shows_ages: bool) -> Outcome {
    let (_, quorum) = quorum::describe(&session.client)
        .await
        .map_err(String::from)?;
    let leader = leader_of(&quorum)?;

    let mut rows = vec![(leader, "Leader")];
    for voter in &quorum.current_voters {
        if voter.replica_id != leader.replica_id {
            rows.push((voter, "Follower"));
        }
    }
    rows.extend(
        quorum
            .observers
            .iter()
            .map(|observer| (observer, "Observer")),
    );

    let now = session.client.runtime().clock.wall().get();
    let time = |timestamp: i64| match timestamp {
        0.. if shows_ages => format!("{} ms ago", now - timestamp),
        _ => timestamp.to_string(),
    };

    let mut table = Table::new(&rows);
    let mut column = |heading: &str, cell: &dyn Fn(&ReplicaState) -> String| {
        table.column(heading, AtLeast(heading.len()), |(replica, _)| {
            cell(replica)
        });
    };
    column("NodeId", &|replica| replica.replica_id.to_string());
    column("DirectoryId", &|replica| {
        replica.replica_directory_id.to_string()
    });
    column("LogEndOffset", &|replica| {
        replica.log_end_offset.to_string()
    });
    column("Lag", &|replica| {
        (leader.log_end_offset - replica.log_end_offset).to_string()
    });
    column("LastFetchTimestamp", &|replica| {
        time(replica.last_fetch_timestamp)
    });
    column("LastCaughtUpTimestamp", &|replica| {
        time(replica.last_caught_up_timestamp)
    });
    table.column("Status", AtLeast(0), |(_, status)| status);
    table.print_with("\t", "\t");
    Ok(())
}

async fn add(session: &Session, file: &str, is_dry_run: bool) -> Outcome {
    let (config, _) = resolve_providers(sources::read_settings(Some(file))?, &LocalSources)
        .and_then(ServerConfig::new)
        .map_err(|error| error.to_string())?;
    if config.advertised_controllers.is_empty() {
        return Err(format!("{file} is not the configuration of a controller").into());
    }

    let path = format!("{}/meta.properties", config.metadata_log_dir);
    let bytes = sources::read(&path).map_err(|error| format!("{path}: {error}"))?;
    let directory = MetaProperties::decode(&String::from_utf8_lossy(&bytes))?.directory_id;

    let mut listeners = Vec::new();
    let mut urls = Vec::new();
    for listener in &config.advertised_controllers {
        let Endpoint { host, port } = &listener.endpoint;
        let host = if host.is_empty() { "localhost" } else { host };
        urls.push(url(&listener.name, host, *port));
        listeners.push(Listener {
            name: Str::copy_from(&listener.name),
            host: Str::copy_from(host),
            port: *port,
            ..Default::default()
        });
    }

    if !is_dry_run {
        let request = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: CHANGE_MS,
            voter_id: config.node_id.get(),
            voter_directory_id: directory,
            listeners,
            ..Default::default()
        };
        let response = session.ask(&request).await?;
        check(response.error_code, response.error_message.as_ref())?;
    }

    let done = if is_dry_run {
        "DRY RUN of adding"
    } else {
        "Added"
    };
    output::line(format_args!(
        "{done} controller {} with directory id {directory} and endpoints: {}",
        config.node_id,
        urls.join(", ")
    ));
    Ok(())
}

async fn remove(session: &Session, id: i32, directory: Uuid, is_dry_run: bool) -> Outcome {
    if !is_dry_run {
        let request = RemoveRaftVoterRequest {
            cluster_id: None,
            voter_id: id,
            voter_directory_id: directory,
            ..Default::default()
        };
        let response = session.ask(&request).await?;
        check(response.error_code, response.error_message.as_ref())?;
    }

    let done = if is_dry_run {
        "DRY RUN of removing"
    } else {
        "Removed"
    };
    output::line(format_args!(
        "{done} KRaft controller {id} with directory id {directory}"
    ));
    Ok(())
}
