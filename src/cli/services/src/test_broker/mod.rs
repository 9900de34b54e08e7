//! `milena test-broker`: a broker that lives as long as one test. The packages in `testkit` start
//! it, and read its addresses from the only line that it prints.

pub(crate) mod settings;
mod unsynced;

use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use milena_client::{Client, ClientConfig, HostPort, NewTopic};
use milena_host::Host;
use milena_node::Node;
use milena_runtime::sync::oneshot;
use milena_runtime::{Runtime, select};
use milena_terminal::{Problem, logging, output};
use serde_json::json;

use crate::supervisor::Companions;
use crate::temporary::TemporaryDirectory;
use crate::{child, monitor};
use unsynced::UnsyncedStorage;

/// The limit on each step of starting and stopping, so that a fixture needs no timer of its own.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);

/// The options of a test's broker.
#[derive(Args)]
#[command(after_help = "\
Example:
  milena test-broker --topic orders:6 --set auto.create.topics.enable=false

Once it serves, it prints its addresses as one line of JSON. It syncs nothing, and ignores KAFKA_
variables. It removes its data and ends when its standard input closes, or at SIGINT or SIGTERM.")]
pub struct RunTestBroker {
    /// Also start the console, the Schema Registry, Connect and SQL
    #[arg(long)]
    all: bool,
    /// A topic that exists from the start; may be given several times
    #[arg(long = "topic", value_name = "NAME[:PARTITIONS]", value_parser = parse_topic)]
    topics: Vec<NewTopic>,
    /// A setting as in server.properties; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
}

/// Runs until standard input closes, until SIGINT or SIGTERM, or until the node fails.
pub async fn run(host: &Host, options: RunTestBroker) -> Result<(), Problem> {
    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    let (sender, input_closed) = oneshot::channel();
    child::when_input_closes(move || {
        // Sending fails if the broker has stopped for another reason.
        let _ = sender.send(());
    });

    let mut runtime = host.runtime();
    runtime.storage = Arc::new(UnsyncedStorage(runtime.storage));

    // SQL keeps its state beside the log directory, so that is one level down. If the node had to
    // create it, the host would sync its parent.
    let directory = TemporaryDirectory::new(&runtime, "test")?;
    let data = directory.path().join("data");
    std::fs::create_dir(&data).map_err(|error| format!("{}: {error}", data.display()))?;

    let config = settings::config(&data, options.all, &options.settings)?;
    logging::audit_to(config.security.audit_log.as_deref())?;

    // A signal does not interrupt the start. A node that is dropped halfway could create its
    // directory again after the removal.
    let mut companions = Companions::of(&runtime, &config).await?;
    let monitor = monitor::start(&runtime, host.usage_reader(), &config, &companions).await?;
    let start = Node::start_monitored(&runtime, config, monitor, logging::loggers());
    let node = step(&runtime, "start the node", start).await?;

    let served = select! {
        reason = node.failed() => return Err(format!("the node failed: {reason}")),
        served = serve(&runtime, &node, &mut companions, &options.topics) => served,
        _ = signals.next() => Ok(()),
        _ = input_closed => {
            output::progress("milena: stopping, because standard input is closed");
            Ok(())
        }
    };

    // Everything that writes to the directory ends before the directory is removed.
    drop(companions);
    let stopped = step(&runtime, "stop the node", node.stop()).await;
    drop(directory);
    served.and(stopped)
}

/// Prepares the rest, prints the addresses and supervises the companions. It returns only errors.
async fn serve(
    runtime: &Runtime,
    node: &Node,
    companions: &mut Companions,
    topics: &[NewTopic],
) -> Result<(), Problem> {
    if !topics.is_empty() {
        step(
            runtime,
            "create the topics",
            create_topics(runtime, node, topics),
        )
        .await?;
    }

    companions.admit(runtime, node).await?;
    let start = companions.start_on_free_ports(runtime, node);
    let mut addresses = step(runtime, "start the companions", start).await?;
    addresses.insert("bootstrap", node.address().to_string());
    output::line(json!(addresses));

    companions.supervise(runtime, node).await;
    Ok(())
}

async fn create_topics(runtime: &Runtime, node: &Node, topics: &[NewTopic]) -> Result<(), Problem> {
    let broker = HostPort {
        host: node.address().ip().to_string(),
        port: node.address().port(),
    };
    let client = Client::new(runtime, vec![broker], ClientConfig::default());

    let results = client.create_topics(topics).await;
    for created in results.map_err(|error| error.to_string())? {
        if let Err(error) = created.result {
            return Err(format!("{}: {error}", created.name));
        }
    }
    Ok(())
}

/// Runs `work` within [`STEP_TIMEOUT`]. An error names its `purpose`.
async fn step<T>(
    runtime: &Runtime,
    purpose: &str,
    work: impl Future<Output = Result<T, impl std::fmt::Display>>,
) -> Result<T, Problem> {
    match runtime.timeout(STEP_TIMEOUT, Box::pin(work)).await {
        Ok(result) => result.map_err(|error| format!("cannot {purpose}: {error}")),
        Err(_) => Err(format!("cannot {purpose} within {STEP_TIMEOUT:?}")),
    }
}

fn parse_topic(text: &str) -> Result<NewTopic, &'static str> {
    let (name, partitions) = text.split_once(':').unwrap_or((text, "1"));
    let partitions: u16 = partitions
        .parse()
        .map_err(|_| "expected a name and a number of partitions, such as orders:6")?;
    Ok(NewTopic::new(name, partitions.into(), 1))
}
