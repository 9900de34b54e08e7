//! `cub kafka-ready`, with which containers of Confluent's images wait for their brokers.

use std::time::Duration;

use clap::{Args, Subcommand};
use milena_runtime::Runtime;
use milena_terminal::input::client_file::ClientFile;

use super::failure::Outcome;
use super::session::Session;
use crate::command::contact;

/// Waits for a cluster.
#[derive(Subcommand)]
pub enum Cub {
    /// Wait until enough brokers run
    KafkaReady(Ready),
}

#[derive(Args)]
pub struct Ready {
    /// The least number of brokers
    expected_brokers: usize,
    /// How many seconds to wait
    timeout: u32,
    /// The brokers to connect to first [default: bootstrap.servers of the file]
    #[arg(long = "bootstrap_broker_list", short = 'b', value_name = "HOST:PORT")]
    bootstrap: Option<String>,
    /// A file with client properties
    #[arg(long, short = 'c', value_name = "FILE")]
    config: Option<String>,
    /// security.protocol
    #[arg(long, short = 's', value_name = "PROTOCOL")]
    security_protocol: Option<String>,
}

pub async fn run(runtime: &Runtime, Cub::KafkaReady(ready): Cub) -> Outcome {
    let mut file = ready
        .config
        .map(ClientFile::read)
        .transpose()?
        .unwrap_or_default();
    file.add(
        ready
            .security_protocol
            .map(|name| ("security.protocol".to_owned(), name)),
    )?;
    let servers = ready.bootstrap.as_deref().or(file.get("bootstrap.servers"));
    let servers = servers.ok_or("name a broker with -b")?;

    let patience = Duration::from_secs(ready.timeout.into());
    let deadline = runtime.clock.now().after(patience);
    let session = Session::open(runtime, servers, &file, patience).await?;

    let expected = ready.expected_brokers;
    loop {
        let failure = match session
            .describe(false)
            .await
            .map(|cluster| cluster.brokers.len())
        {
            Ok(found) if found >= expected => return Ok(()),
            Ok(found) => format!("Expected {expected} brokers but found only {found}.").into(),
            Err(failure) => failure,
        };
        if runtime.clock.now() >= deadline {
            return Err(failure);
        }
        runtime.sleep(contact::PAUSE).await;
    }
}
