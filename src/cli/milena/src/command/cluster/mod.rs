//! `milena cluster`: the state and the voters of the controllers' quorum, the settings and
//! contents of brokers, and the restart of all nodes.

mod addresses;
mod aside;
mod balance;
mod disks;
pub(super) mod features;
mod heal;
pub(super) mod recover;
mod roll;
pub(super) mod sizes;

use clap::{Args, Subcommand};
use milena_broker_admin::brokers::CORDONED;
use milena_broker_admin::request::{ask_any, check, metadata_version};
use milena_broker_admin::{cordon, drain, quorum};
use milena_client::{Client, Configured};
use milena_config::Endpoint;
use milena_host::Host;
use milena_metadata::UNREGISTER_CONTROLLER_SINCE;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::add_raft_voter_request::{AddRaftVoterRequest, Listener};
use milena_wire::messages::describe_quorum_response::{PartitionData as Quorum, ReplicaState};
use milena_wire::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use milena_wire::messages::unregister_broker_request::UnregisterBrokerRequest;
use milena_wire::messages::unregister_controller_request::UnregisterControllerRequest;
use serde_json::{Value, json};

use super::dry_run::DryRun;
use super::moves::Pace;
use super::operator::Terminal;
use super::{Bootstrap, settings};

/// The controllers' listener name if no voter has one.
const LISTENER: &str = "CONTROLLER";
/// Two replicas that fetched within this many milliseconds of each other count as running at the
/// same time.
const AT_ONCE_MS: i64 = 5_000;
/// The timeout for a change of the voters.
const CHANGE_MS: i32 = 10_000;

/// Show the controllers' quorum and change its voters; settings and contents of brokers.
#[derive(Args)]
pub struct Cluster {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// List the brokers with their addresses
    Brokers {
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Check the cluster: the same as milena doctor
    Health(super::diagnose::Doctor),
    /// Show the leader of the metadata log, and the state of each replica
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Make a running controller a voter
    #[command(after_help = "Example:\n  milena cluster add 4@controller-4:9093")]
    Add {
        /// The controller's node id and address: ID@HOST:PORT
        controller: String,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Remove a controller from the voters
    #[command(after_help = "Example:\n  milena cluster remove 4")]
    Remove {
        /// The controller's node id
        id: i32,
        #[command(flatten)]
        dry_run: DryRun,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Move the voters of controller.quorum.voters into the metadata log, so that they can change
    UpgradeQuorum {
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Make a new quorum on stopped nodes, when most controllers are lost or all have new addresses
    Recover(recover::Recover),
    /// Restart one node after the other, without taking a partition out of service
    Roll(roll::Roll),
    /// Even out replicas, leaders and bytes across brokers and racks
    Balance(balance::Balance),
    /// Move all partitions of a broker to other brokers, before the broker is removed
    #[command(after_help = "Example:\n  milena cluster drain 3 --wait")]
    Drain {
        /// The broker's node id
        id: i32,
        #[command(flatten)]
        pace: Pace,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show how the controller would repair lost brokers, full disks and racks; apply or stop that
    Heal(heal::Heal),
    /// List the log directories of the brokers, or the replicas in them
    Disks(disks::Disks),
    /// Move replicas to another log directory of the same broker
    MoveToDisk(disks::MoveToDisk),
    /// Show or change the feature levels, such as metadata.version
    Features(features::Features),
    /// List and read the records that a node on this machine has set aside
    #[command(subcommand)]
    Aside(aside::Aside),
    /// Change settings of running brokers
    #[command(after_help = "Examples:
  milena cluster alter --set log.retention.ms=86400000
  milena cluster alter --broker 3 --unset log.retention.ms")]
    Alter {
        /// Change only this broker
        #[arg(long, value_name = "ID")]
        broker: Option<i32>,
        /// KEY=VALUE; may be given several times
        #[arg(
            long = "set",
            value_name = "KEY=VALUE",
            required_unless_present = "unset"
        )]
        settings: Vec<String>,
        /// Remove the setting KEY; may be given several times
        #[arg(long, value_name = "KEY")]
        unset: Vec<String>,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show the settings that were changed on running brokers, or all settings of one broker
    #[command(after_help = "Examples:
  milena cluster settings
  milena cluster settings --broker 3 --all")]
    Settings {
        /// Show the settings of this broker
        #[arg(long, value_name = "ID")]
        broker: Option<i32>,
        /// Include settings from the properties file and defaults
        #[arg(long, requires = "broker")]
        all: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show or change the log levels of a running broker
    Loggers(super::loggers::Loggers),
    /// Unregister a broker or controller that was stopped permanently
    #[command(after_help = "Example:
  milena cluster drain 3 --wait; stop node 3; milena cluster forget 3")]
    Forget {
        /// Its node id
        id: i32,
        #[command(flatten)]
        dry_run: DryRun,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
}

/// Runs the selected action.
pub async fn run(host: &Host, cluster: Cluster) -> Result<(), Problem> {
    let runtime = &host.runtime();
    match cluster.action {
        Action::Brokers { json, bootstrap } => {
            addresses::list(&bootstrap.client(runtime).await?, json).await
        }
        Action::Health(options) => super::diagnose::doctor(runtime, options).await,
        Action::Status { json, bootstrap } => {
            let (_, quorum) = quorum::describe(&bootstrap.client(runtime).await?).await?;
            show(&quorum, json);
            Ok(())
        }
        Action::Add {
            controller,
            bootstrap,
        } => add(runtime, &bootstrap, &controller).await,
        Action::Remove {
            id,
            dry_run,
            bootstrap,
        } => remove(runtime, &bootstrap, id, dry_run).await,
        Action::UpgradeQuorum { bootstrap } => {
            features::upgrade_quorum(&bootstrap.client(runtime).await?).await
        }
        Action::Recover(options) => recover::run(runtime, options).await,
        Action::Roll(options) => Box::pin(roll::run(host, options)).await,
        Action::Balance(options) => Box::pin(balance::run(host, options)).await,
        Action::Drain {
            id,
            pace,
            bootstrap,
        } => {
            let client = bootstrap.client(runtime).await?;
            Ok(drain::run(&client, &Terminal(host), id, pace.into()).await?)
        }
        Action::Heal(options) => heal::run(runtime, options).await,
        Action::Disks(options) => disks::list(runtime, options).await,
        Action::MoveToDisk(options) => disks::move_replicas(host, options).await,
        Action::Features(options) => features::run(runtime, options).await,
        Action::Aside(options) => aside::run(options),
        Action::Alter {
            broker,
            settings,
            unset,
            bootstrap,
        } => {
            let client = bootstrap.client(runtime).await?;

            // `drain` also cordons a stopped broker.
            let only_lifts_cordon = settings.is_empty() && unset == [CORDONED];
            if !only_lifts_cordon || !is_registered(&client, broker).await? {
                check_running(&client, broker).await?;
            }
            settings::alter(&client, config_resource(broker), &settings, unset).await
        }
        Action::Settings {
            broker,
            all,
            json,
            bootstrap,
        } => {
            let client = bootstrap.client(runtime).await?;
            check_running(&client, broker).await?;
            settings::show(&client, config_resource(broker), all, json).await
        }
        Action::Loggers(options) => super::loggers::run(runtime, options).await,
        Action::Forget {
            id,
            dry_run,
            bootstrap,
        } => forget(runtime, &bootstrap, id, dry_run).await,
    }
}

/// Fails if the broker is not running, because only the broker itself knows its settings.
async fn check_running(client: &Client, broker: Option<i32>) -> Result<(), Problem> {
    let Some(id) = broker else { return Ok(()) };
    let cluster = client
        .describe_cluster()
        .await
        .map_err(|error| error.to_string())?;

    if cluster.brokers.contains_key(&NodeId(id)) {
        Ok(())
    } else {
        Err(format!("broker {id} is not running"))
    }
}

async fn is_registered(client: &Client, broker: Option<i32>) -> Result<bool, Problem> {
    let registered = client
        .registered_brokers()
        .await
        .map_err(|error| error.to_string())?;
    Ok(registered
        .iter()
        .any(|known| Some(known.id.get()) == broker))
}

fn config_resource(broker: Option<i32>) -> Configured<'static> {
    broker.map_or(Configured::Brokers, |id| Configured::Broker(NodeId(id)))
}

/// Sends `request` to any node, with a new client.
async fn ask<R: milena_wire::Request>(
    runtime: &Runtime,
    bootstrap: &Bootstrap,
    request: &R,
) -> Result<R::Response, Problem> {
    Ok(ask_any(&bootstrap.client(runtime).await?, request).await?)
}

fn show(quorum: &Quorum, as_json: bool) {
    let voters = quorum.current_voters.iter().map(|voter| ("voter", voter));
    let observers = quorum
        .observers
        .iter()
        .map(|observer| ("observer", observer));
    let all: Vec<(&str, &ReplicaState)> = voters.chain(observers).collect();

    if as_json {
        let mut replicas: Vec<Value> = Vec::new();
        for (role, replica) in all {
            replicas.push(json!({
                "node": replica.replica_id,
                "directory": replica.replica_directory_id.to_string(),
                "role": role,
                "end": replica.log_end_offset,
            }));
        }
        output::line(json!({
            "leader": quorum.leader_id,
            "epoch": quorum.leader_epoch,
            "high_watermark": quorum.high_watermark,
            "replicas": replicas,
        }));
        return;
    }

    let leader = quorum.leader_id;
    let epoch = quorum.leader_epoch;
    let committed = match quorum.high_watermark {
        // a new leader knows the high watermark only after a majority has fetched
        ..0 => "the high watermark is not known yet".to_owned(),
        below => format!("committed below offset {below}"),
    };
    output::line(format_args!(
        "node {leader} leads in epoch {epoch}; {committed}"
    ));

    // The latest fetch stands in for the leader's clock.
    let now = quorum
        .current_voters
        .iter()
        .map(|voter| voter.last_fetch_timestamp)
        .max()
        .unwrap_or_default();
    let leader_end = quorum
        .current_voters
        .iter()
        .find(|voter| voter.replica_id == leader)
        .map_or(quorum.high_watermark, |voter| voter.log_end_offset);

    let mut rows = Vec::new();
    for (role, replica) in all {
        let role = if replica.replica_id == leader {
            "leader"
        } else {
            role
        };

        // A leader knows only what a replica has fetched from it.
        let end = Some(replica.log_end_offset).filter(|end| *end >= 0);
        let behind = end.map(|end| (leader_end - end).max(0));
        let cell = |number: Option<i64>| number.map_or("-".to_owned(), |known| known.to_string());
        rows.push(vec![
            replica.replica_id.to_string(),
            role.to_owned(),
            heard(now, replica.last_fetch_timestamp),
            cell(end),
            cell(behind),
            replica.replica_directory_id.to_string(),
        ]);
    }
    output::table(
        &["NODE", "ROLE", "HEARD", "END", "BEHIND", "DIRECTORY"],
        &rows,
    );
}

/// The time since the last fetch of a replica, by the leader's clock. It shows first which replica
/// is down.
fn heard(now: i64, last_fetch: i64) -> String {
    if last_fetch < 0 {
        return "not by this leader".to_owned();
    }

    match (now - last_fetch).max(0) / 1_000 {
        0 => "now".to_owned(),
        seconds => format!("{seconds} s ago"),
    }
}

pub(super) async fn add(
    runtime: &Runtime,
    bootstrap: &Bootstrap,
    controller: &str,
) -> Result<(), Problem> {
    let wrong = || format!("{controller}: expected ID@HOST:PORT");
    let (id, address) = controller.split_once('@').ok_or_else(wrong)?;
    let voter_id: i32 = id.parse().map_err(|_| wrong())?;
    let address = Endpoint::parse(address)?;

    let (described, quorum) = quorum::describe(&bootstrap.client(runtime).await?).await?;
    if find_voter(&quorum, voter_id).is_some() {
        return Err(format!("node {voter_id} is already a voter"));
    }

    // a node with a new disk may also be listed with its old one
    let mut following: Vec<_> = quorum
        .observers
        .iter()
        .filter(|observer| observer.replica_id == voter_id)
        .collect();
    following.sort_by_key(|observer| std::cmp::Reverse(observer.last_fetch_timestamp));

    let Some(replica) = following.first() else {
        return Err(format!(
            "node {voter_id} does not follow the metadata log yet: format a new controller with \
             --no-initial-controllers and start it first; a running one is listed within seconds"
        ));
    };

    let newest = replica.last_fetch_timestamp;
    if following
        .get(1)
        .is_some_and(|other| other.last_fetch_timestamp > newest - AT_ONCE_MS)
    {
        return Err(format!(
            "two processes with the id {voter_id} and different disks are running: stop one of \
             them, and try again after {} seconds",
            AT_ONCE_MS / 1000
        ));
    }

    for node in &described.nodes {
        for listener in &node.listeners {
            if *listener.host == *address.host && listener.port == address.port {
                return Err(format!(
                    "{address} is the address of the voter {}",
                    node.node_id
                ));
            }
        }
    }

    let known = described
        .nodes
        .iter()
        .flat_map(|node| &node.listeners)
        .next();
    let name = known.map_or(Str::from(LISTENER), |listener| listener.name.clone());
    let listener = Listener {
        name,
        host: Str::copy_from(&address.host),
        port: address.port,
        ..Default::default()
    };

    let request = AddRaftVoterRequest {
        cluster_id: None,
        timeout_ms: CHANGE_MS,
        voter_id,
        voter_directory_id: replica.replica_directory_id,
        listeners: vec![listener],
        ..Default::default()
    };
    let response = ask(runtime, bootstrap, &request).await?;
    check(response.error_code, response.error_message.as_ref())?;

    output::line(format_args!("node {voter_id} is a voter now"));
    Ok(())
}

fn find_voter(quorum: &Quorum, id: i32) -> Option<&ReplicaState> {
    quorum
        .current_voters
        .iter()
        .find(|voter| voter.replica_id == id)
}

pub(super) async fn remove(
    runtime: &Runtime,
    bootstrap: &Bootstrap,
    voter_id: i32,
    dry_run: DryRun,
) -> Result<(), Problem> {
    let (_, quorum) = quorum::describe(&bootstrap.client(runtime).await?).await?;
    let Some(voter) = find_voter(&quorum, voter_id) else {
        return Err(format!("node {voter_id} is not a voter"));
    };

    if dry_run.is_on {
        output::line(format_args!("would remove node {voter_id} from the voters"));
        return Ok(());
    }

    let request = RemoveRaftVoterRequest {
        cluster_id: None,
        voter_id,
        voter_directory_id: voter.replica_directory_id,
        ..Default::default()
    };
    let response = ask(runtime, bootstrap, &request).await?;
    check(response.error_code, response.error_message.as_ref())?;

    output::line(format_args!("node {voter_id} is no longer a voter"));
    Ok(())
}

/// Unregisters the node as broker and as controller. A registered controller limits the features of
/// the cluster, even if it no longer runs (KIP-1312).
pub(super) async fn forget(
    runtime: &Runtime,
    bootstrap: &Bootstrap,
    id: i32,
    dry_run: DryRun,
) -> Result<(), Problem> {
    let cluster = bootstrap
        .client(runtime)
        .await?
        .list_topics()
        .await
        .map_err(|error| error.to_string())?;
    if cluster.brokers.contains_key(&NodeId(id)) {
        return Err(format!("broker {id} is running: stop it first"));
    }
    if let Some(last) = drain::last_copy_on(&cluster, NodeId(id)) {
        return Err(format!(
            "no other broker has all records of {last}: start broker {id} again and drain it, or \
             delete that topic"
        ));
    }

    let (_, quorum) = quorum::describe(&bootstrap.client(runtime).await?).await?;
    if find_voter(&quorum, id).is_some() {
        return Err(format!(
            "node {id} is a voter: run `milena cluster remove {id}` first"
        ));
    }

    if dry_run.is_on {
        output::line(format_args!(
            "would unregister node {id}, if it is registered"
        ));
        return Ok(());
    }

    // remove the cordon that draining has set, or the next broker with this id would get no
    // partitions
    if let Err(problem) = cordon::lift(&bootstrap.client(runtime).await?, NodeId(id)).await {
        // brokers of Apache Kafka cannot change the settings of other brokers
        output::problem(format_args!(
            "the cordon of broker {id}, if there is one, could not be removed: {problem}"
        ));
    }

    let request = UnregisterBrokerRequest {
        broker_id: id,
        ..Default::default()
    };
    let broker = ask(runtime, bootstrap, &request).await?;
    let was_broker = broker.error_code != ErrorCode::BrokerIdNotRegistered.code();
    if was_broker {
        check(broker.error_code, broker.error_message.as_ref())?;
        output::line(format_args!("broker {id} is unregistered"));
    }

    // A controller of an older cluster may not even know the next request.
    let client = bootstrap.client(runtime).await?;
    if was_broker && metadata_version(&client).await? < UNREGISTER_CONTROLLER_SINCE {
        return Ok(());
    }

    let request = UnregisterControllerRequest {
        controller_id: id,
        ..Default::default()
    };
    let controller = ask_any(&client, &request).await?;
    match ErrorCode::from_wire(controller.error_code) {
        Some(ErrorCode::None) => {
            output::line(format_args!("controller {id} is unregistered"));
        }
        Some(ErrorCode::ControllerIdNotRegistered) if was_broker => {}
        Some(ErrorCode::ControllerIdNotRegistered) => {
            return Err(format!("no broker and no controller {id} is registered"));
        }
        _ => check(controller.error_code, controller.error_message.as_ref())?,
    }

    Ok(())
}
