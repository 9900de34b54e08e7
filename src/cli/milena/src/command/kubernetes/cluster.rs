//! How a Job reaches the running cluster.

use std::fmt::Display;
use std::time::Duration;

use milena_broker_admin::quorum;
use milena_client::Client;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};

use super::node::{CLIENT_FILE, write};
use super::release::options;
use crate::command::Bootstrap;
use crate::command::contact::ContactError;

const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Longer than an election, and than the session of a broker that was killed.
const PATIENCE: Duration = Duration::from_secs(20);

/// A cluster whose quorum has answered.
pub struct Cluster {
    pub client: Client,
    pub bootstrap: Bootstrap,
}

impl Cluster {
    /// Connects with the first of these client properties that work.
    pub async fn connect(runtime: &Runtime, candidates: &[&str]) -> Result<Cluster, ContactError> {
        let mut problems = Vec::new();
        for properties in candidates {
            match Cluster::connect_with(runtime, properties).await {
                Ok(cluster) => return Ok(cluster),
                Err(problem) => problems.push(problem),
            }
        }

        let all = Vec::from_iter(problems.iter().map(ContactError::to_string)).join("; ");
        if problems
            .iter()
            .any(|problem| matches!(problem, ContactError::LoginRefused(_)))
        {
            return Err(ContactError::LoginRefused(all));
        }
        Err(ContactError::Other(all))
    }

    /// Running nodes only warn of another id, but a new volume would get it, and could not join.
    pub async fn check_id(&self, wanted: &str) -> Result<(), Problem> {
        let described = self
            .client
            .describe_cluster()
            .await
            .map_err(|error| error.to_string())?;
        match described.cluster_id {
            Some(id) if id != wanted => Err(format!("clusterId must stay {id}")),
            _ => Ok(()),
        }
    }

    pub async fn voters(&self) -> Result<Vec<i32>, Problem> {
        let (_, quorum) = quorum::describe(&self.client).await?;
        Ok(quorum
            .current_voters
            .iter()
            .map(|voter| voter.replica_id)
            .collect())
    }

    /// The registered brokers, also those that do not run.
    pub async fn brokers(&self) -> Result<Vec<i32>, Problem> {
        let brokers = self.client.registered_brokers().await;
        let brokers = brokers.map_err(|error| error.to_string())?;
        Ok(brokers.iter().map(|broker| broker.id.get()).collect())
    }

    async fn connect_with(runtime: &Runtime, properties: &str) -> Result<Cluster, ContactError> {
        write(CLIENT_FILE, properties)?;
        let bootstrap: Bootstrap = options(&["--command-config", CLIENT_FILE])?;
        let (client, _) = bootstrap.client_and_config(runtime).await?;

        quorum::describe(&client).await.map_err(String::from)?;
        Ok(Cluster { client, bootstrap })
    }
}

/// Repeats `step` for a while after its first failure, which may be due to an election.
pub async fn patiently<T, E: Display>(
    runtime: &Runtime,
    step: impl AsyncFn() -> Result<T, E>,
) -> Result<T, E> {
    let mut first_failure = None;
    loop {
        let problem = match Box::pin(step()).await {
            Ok(result) => return Ok(result),
            Err(problem) => problem,
        };

        let now = runtime.clock.now();
        if now.since(*first_failure.get_or_insert(now)) >= PATIENCE {
            return Err(problem);
        }
        output::problem(format_args!("trying again after: {problem}"));
        runtime.sleep(RETRY_DELAY).await;
    }
}
