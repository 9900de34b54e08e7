//! What the code of a test gets from the machine that it runs on.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use milena_client::{
    Client, ClientConfig, HostPort, Isolation, Offset, OffsetSpec, Record, TopicName,
    TopicPartition,
};
use milena_runtime::{Runtime, Signal};
use milena_world::{Node, digest};

use super::Error;
use milena_sim_cluster::client::read_committed;
use milena_sim_cluster::plan::{PORT, Plan};

/// How long a wait pauses between two looks.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// How long a process may take for a clean stop, as in Kubernetes.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// One process on a simulated machine. Clones stand for the same process.
#[derive(Clone)]
pub struct Process {
    machine: Node,
    runtime: Runtime,
    nodes: u16,
    stop: Arc<Stop>,
}

/// The request for a clean stop.
#[derive(Default)]
struct Stop {
    is_handled: AtomicBool,
    is_requested: AtomicBool,
    changed: Signal,
}

impl Process {
    pub(super) fn new(machine: &Node, runtime: Runtime, nodes: u16) -> Process {
        Process {
            machine: machine.clone(),
            runtime,
            nodes,
            stop: Arc::default(),
        }
    }

    /// The name of its machine, such as `app2`. It is the same after a restart.
    pub fn name(&self) -> String {
        self.machine.name()
    }

    /// Its time, tasks, network, disks and random numbers.
    pub fn runtime(&self) -> &Runtime {
        &self.runtime
    }

    /// The addresses of the brokers.
    pub fn brokers(&self) -> Vec<HostPort> {
        let address = |index| HostPort {
            host: Plan::node_name(index),
            port: PORT,
        };
        (0..self.nodes).map(address).collect()
    }

    /// A new client with the default settings.
    pub fn client(&self) -> Client {
        Client::new(&self.runtime, self.brokers(), ClientConfig::default())
    }

    /// Adds an event to the run, such as `charged p17`. Its first word is its kind. A failure shows
    /// the events that share a name like `p17` with its message.
    pub fn note(&self, event: impl Display) {
        let text = event.to_string();
        self.machine.note("op", digest(text.as_bytes()), || text);
    }

    /// Waits until the process is asked to stop, as by SIGTERM. It then has 30 s to end. A process
    /// that has never waited for this ends at once.
    pub async fn until_asked_to_stop(&self) {
        let stop = &self.stop;
        stop.is_handled.store(true, Ordering::Relaxed);

        let is_requested = || stop.is_requested.load(Ordering::Relaxed);
        stop.changed.until(is_requested).await;
    }

    /// Asks the process to stop, and returns when its time for that is over.
    pub(super) async fn ask_to_stop(&self) {
        self.stop.is_requested.store(true, Ordering::Relaxed);
        self.stop.changed.raise();

        if self.stop.is_handled.load(Ordering::Relaxed) {
            self.runtime.sleep(STOP_TIMEOUT).await;
        }
    }

    /// The committed records of `topic`, one partition after the other. It waits for the end of
    /// transactions that are open.
    pub async fn read(&self, topic: &str) -> Result<Vec<Record>, Error> {
        let client = self.client();
        let mut records = Vec::new();
        for partition in partitions_of(&client, topic).await? {
            records.extend(records_from(&client, &partition, Offset::ZERO).await?);
        }
        Ok(records)
    }

    /// Waits until the consumer group or Streams application `group` has committed all records of
    /// `topic`.
    pub async fn until_consumed(&self, group: &str, topic: &str) -> Result<(), Error> {
        let client = self.client();
        for partition in partitions_of(&client, topic).await? {
            loop {
                // The offset alone does not tell: a log may end with markers of transactions.
                let committed = committed_offset(&client, group, &partition).await?;
                let unread = records_from(&client, &partition, committed).await?;
                if unread.is_empty() {
                    break;
                }
                self.runtime.sleep(LOOK_INTERVAL).await;
            }
        }
        Ok(())
    }
}

async fn partitions_of(client: &Client, topic: &str) -> Result<Vec<TopicPartition>, Error> {
    let topic = TopicName::new(topic)?;
    let described = client.describe_topics(std::slice::from_ref(&topic)).await?;
    let Some(found) = described.topics.get(&topic) else {
        return Err(format!("topic {topic} does not exist").into());
    };

    let partitions = found.partitions.keys().map(|index| TopicPartition {
        topic: topic.clone(),
        partition: *index,
    });
    Ok(partitions.collect())
}

/// Zero if the group has committed nothing.
async fn committed_offset(
    client: &Client,
    group: &str,
    partition: &TopicPartition,
) -> Result<Offset, Error> {
    let mut groups = client.committed_offsets(&[group]).await?;
    let offsets = groups.remove(group).transpose()?.unwrap_or_default();
    let committed = offsets.get(partition);
    Ok(committed.map_or(Offset::ZERO, |committed| committed.offset))
}

/// The committed records from `from` on that the partition still has.
async fn records_from(
    client: &Client,
    TopicPartition { topic, partition }: &TopicPartition,
    from: Offset,
) -> Result<Vec<Record>, Error> {
    let offset = |spec, isolation| client.list_offsets(topic, *partition, spec, isolation);

    // An open transaction hides all records behind its first one.
    let end = offset(OffsetSpec::Latest, Isolation::ReadUncommitted).await?;
    loop {
        let stable = offset(OffsetSpec::Latest, Isolation::ReadCommitted).await?;
        if stable.offset >= end.offset {
            break;
        }
        client.runtime().sleep(LOOK_INTERVAL).await;
    }

    let start = offset(OffsetSpec::Earliest, Isolation::ReadCommitted).await?;
    Ok(read_committed(client, topic, *partition, from.max(start.offset)).await?)
}
