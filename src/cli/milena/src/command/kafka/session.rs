//! The flags that name a cluster, and a tool's connection to it.

use std::time::Duration;

use clap::Args;
use milena_client::{Client, ClientConfig, HostPort, RpcClient, RpcConfig};
use milena_runtime::Runtime;
use milena_terminal::input::client_file::{ClientFile, brokers};
use milena_wire::Request;
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::describe_cluster_response::{
    DescribeClusterBroker, DescribeClusterResponse,
};

use super::failure::{Outcome, check};
use super::java::addresses;
use crate::command::contact;

/// How long Kafka's tools try. Containers that create topics rely on it to wait for the broker.
pub const PATIENCE: Duration = Duration::from_secs(60);
/// How long a broker may work on a change.
pub const CHANGE_MS: i32 = 30_000;
/// See [`Session::settle`].
const SETTLING: Duration = Duration::from_millis(250);

// The endpoint types of DescribeCluster.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

#[derive(Args)]
pub struct Brokers {
    /// The brokers to connect to first, separated by commas
    #[arg(long, short = 'b', alias = "broker-list", value_name = "HOST:PORT")]
    pub bootstrap_server: Option<String>,
    /// A file with client properties, such as those for TLS and SASL
    #[arg(long, short = 'c', value_name = "FILE")]
    pub command_config: Option<String>,
}

#[derive(Args)]
pub struct Nodes {
    #[command(flatten)]
    pub brokers: Brokers,
    /// The controllers to connect to, in place of brokers
    #[arg(
        long,
        short = 'C',
        value_name = "HOST:PORT",
        conflicts_with = "bootstrap_server"
    )]
    pub bootstrap_controller: Option<String>,
}

/// A client that has reached its cluster.
pub struct Session {
    pub client: Client,
    pub is_with_controllers: bool,
}

impl Brokers {
    /// Profiles do not apply: a script that was written for Kafka does not expect them.
    pub fn file(&self) -> Outcome<ClientFile> {
        let file = self.command_config.clone().map(ClientFile::read);
        Ok(file.transpose()?.unwrap_or_default())
    }

    pub fn servers(&self) -> Outcome<&str> {
        let servers = self.bootstrap_server.as_deref();
        Ok(servers.ok_or("--bootstrap-server must be specified")?)
    }

    pub async fn connect(&self, runtime: &Runtime, patience: Duration) -> Outcome<Session> {
        Session::open(runtime, self.servers()?, &self.file()?, patience).await
    }
}

impl Nodes {
    /// Of controllers, this connects to the active one, which alone makes changes.
    pub async fn connect(&self, runtime: &Runtime) -> Outcome<Session> {
        let Some(controllers) = &self.bootstrap_controller else {
            return self.brokers.connect(runtime, PATIENCE).await;
        };

        let file = self.brokers.file()?;
        let mut session = Session::open(runtime, controllers, &file, PATIENCE).await?;
        session.is_with_controllers = true;

        let deadline = runtime.clock.now().after(PATIENCE);
        while runtime.clock.now() < deadline {
            let cluster = session.describe(false).await?;
            let mut nodes = cluster.brokers.iter();
            if let Some(active) = nodes.find(|node| node.broker_id == cluster.controller_id) {
                let address = address_of(active).to_string();
                session.client = Session::open(runtime, &address, &file, PATIENCE)
                    .await?
                    .client;
                return Ok(session);
            }
            runtime.sleep(contact::PAUSE).await;
        }
        Err("the controllers have no leader".into())
    }
}

impl Session {
    /// Waits for one of `servers`. `default.api.timeout.ms` in the file replaces `patience`.
    pub async fn open(
        runtime: &Runtime,
        servers: &str,
        file: &ClientFile,
        patience: Duration,
    ) -> Outcome<Session> {
        let config = file.client_config(ClientConfig {
            api_timeout: patience,
            ..ClientConfig::default()
        })?;
        let patience = config.api_timeout;
        let security = file.security().load(runtime).await;
        let security = security.map_err(|error| file.problem(error))?;
        let client =
            Client::with_security(runtime, brokers(&addresses(servers))?, config, security);

        let first_contact = Box::pin(contact::reach(&client, patience));
        contact::wait_for(runtime, servers, first_contact).await?;
        Ok(Session {
            client,
            is_with_controllers: false,
        })
    }

    /// Sends `request` once, to any node.
    pub async fn ask<R: Request>(&self, request: &R) -> Outcome<R::Response> {
        Ok(self.client.any_connection().await?.call(request).await?)
    }

    /// The cluster with its brokers, or with its controllers, in the order of their ids.
    pub async fn describe(&self, include_fenced_brokers: bool) -> Outcome<DescribeClusterResponse> {
        let request = DescribeClusterRequest {
            endpoint_type: if self.is_with_controllers {
                CONTROLLERS
            } else {
                BROKERS
            },
            include_fenced_brokers,
            ..Default::default()
        };
        let mut cluster = self.ask(&request).await?;
        check(cluster.error_code, cluster.error_message.as_ref())?;

        cluster.brokers.sort_by_key(|node| node.broker_id);
        Ok(cluster)
    }

    pub async fn connect_to(&self, node: &DescribeClusterBroker) -> Outcome<RpcClient> {
        let config = RpcConfig::new("milena");
        Ok(self.client.connect(&address_of(node), config).await?)
    }

    /// Gives the other brokers a moment to learn of a change. The next line of a script may ask one
    /// of them, and with Kafka's tools the start of a JVM lies in between.
    pub async fn settle(&self) {
        let cluster = self.describe(false).await;
        if self.is_with_controllers || cluster.is_ok_and(|cluster| cluster.brokers.len() > 1) {
            self.client.runtime().sleep(SETTLING).await;
        }
    }
}

fn address_of(node: &DescribeClusterBroker) -> HostPort {
    HostPort {
        host: node.host.to_string(),
        port: u16::try_from(node.port).unwrap_or_default(),
    }
}
