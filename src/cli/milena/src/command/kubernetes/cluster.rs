//! How a Job reaches the running cluster.

use std::fmt::Display;
use std::time::Duration;

use milena_broker_admin::quorum;
use milena_client::Client;
use milena_runtime::Runtime;
use milena_terminal::output;

use super::error::{Error, Refusal, Unreachable};
use super::node::{CLIENT_FILE, write};
use super::release::options;
use crate::command::Bootstrap;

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
    pub async fn connect(runtime: &Runtime, candidates: &[&str]) -> Result<Cluster, Unreachable> {
        let mut problems = Vec::new();
        for properties in candidates {
            match Cluster::connect_with(runtime, properties).await {
                Ok(cluster) => return Ok(cluster),
                Err(problem) => problems.push(problem),
            }
        }
        Err(Unreachable::Tried(problems))
    }

    /// Running nodes only warn of another id, but a new volume would get it, and could not join.
    pub async fn check_id(&self, wanted: &str) -> Result<(), Error> {
        let described = self.client.describe_cluster().await?;
        match described.cluster_id {
            Some(id) if id != wanted => Err(Refusal::OtherClusterId(id).into()),
            _ => Ok(()),
        }
    }

    pub async fn voters(&self) -> Result<Vec<i32>, Error> {
        let (_, quorum) = quorum::describe(&self.client).await?;
        Ok(quorum
            .current_voters
            .iter()
            .map(|voter| voter.replica_id)
            .collect())
    }

    /// The registered brokers, also those that do not run.
    pub async fn brokers(&self) -> Result<Vec<i32>, Error> {
        let brokers = self.client.registered_brokers().await?;
        Ok(brokers.iter().map(|broker| broker.id.get()).collect())
    }

    async fn connect_with(runtime: &Runtime, properties: &str) -> Result<Cluster, Error> {
        write(CLIENT_FILE, properties)?;
        let bootstrap: Bootstrap = options(&["--command-config", CLIENT_FILE])?;
        let (client, _) = bootstrap
            .client_and_config(runtime)
            .await
            .map_err(Error::Contact)?;

        quorum::describe(&client).await?;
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
