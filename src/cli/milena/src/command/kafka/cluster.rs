//! `kafka-cluster`.

use clap::{Args, Subcommand};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_wire::messages::unregister_broker_request::UnregisterBrokerRequest;

use super::failure::{Outcome, check};
use super::java::or_null;
use super::session::{Nodes, Session};
use super::table::Table;
use super::table::Width::{AtLeast, Fixed};

/// Shows the id and the nodes of a cluster, and unregisters brokers.
#[derive(Subcommand)]
pub enum Cluster {
    /// Print the cluster's id
    #[command(name = "cluster-id")]
    Id(Target),
    /// List the brokers, or the controllers
    ListEndpoints {
        #[command(flatten)]
        target: Target,
        /// Also list the brokers that do not run
        #[arg(long, conflicts_with = "bootstrap_controller")]
        include_fenced_brokers: bool,
    },
    /// Unregister a broker, without the checks of `milena cluster forget`
    Unregister {
        #[command(flatten)]
        target: Target,
        /// The broker
        #[arg(long, short = 'i')]
        id: i32,
    },
}

#[derive(Args)]
pub struct Target {
    #[command(flatten)]
    nodes: Nodes,
    /// The older name of --command-config
    #[arg(long, value_name = "FILE", conflicts_with = "command_config")]
    config: Option<String>,
}

impl Target {
    async fn connect(mut self, runtime: &Runtime) -> Outcome<Session> {
        if self.config.is_some() {
            self.nodes.brokers.command_config = self.config;
        }
        self.nodes.connect(runtime).await
    }
}

pub async fn run(runtime: &Runtime, action: Cluster) -> Outcome {
    match action {
        Cluster::Id(target) => {
            let cluster = target.connect(runtime).await?.describe(false).await?;
            output::line(format_args!("Cluster ID: {}", cluster.cluster_id));
        }
        Cluster::ListEndpoints {
            target,
            include_fenced_brokers,
        } => {
            list(&target.connect(runtime).await?, include_fenced_brokers).await?;
        }
        Cluster::Unregister { target, id } => {
            let request = UnregisterBrokerRequest {
                broker_id: id,
                ..Default::default()
            };
            let response = target.connect(runtime).await?.ask(&request).await?;
            check(response.error_code, response.error_message.as_ref())?;
            output::line(format_args!("Broker {id} is no longer registered."));
        }
    }
    Ok(())
}

async fn list(session: &Session, include_fenced: bool) -> Outcome {
    let nodes = session.describe(include_fenced).await?.brokers;
    let racks = nodes.iter().filter_map(|node| node.rack.as_deref());
    let rack_width = racks.map(str::len).max().unwrap_or(10);

    let mut table = Table::new(&nodes);
    table.column("ID", Fixed(10), |node| node.broker_id);
    table.column("HOST", AtLeast(0), |node| &node.host);
    table.column("PORT", Fixed(10), |node| node.port);
    table.column("RACK", Fixed(rack_width), |node| {
        or_null(node.rack.as_deref())
    });
    if session.is_with_controllers {
        table.column("ENDPOINT_TYPE", Fixed(15), |_| "controller");
    } else {
        table.column("STATE", Fixed(10), |node| {
            if node.is_fenced { "fenced" } else { "unfenced" }
        });
        table.column("ENDPOINT_TYPE", Fixed(15), |_| "broker");
    }
    table.print();
    Ok(())
}
