//! Finds out which brokers may get replicas.

use std::collections::BTreeSet;

use milena_client::{Client, ClientError, Configured};
use milena_placement_rules::Broker;
use milena_types::NodeId;

use crate::error::Error;

/// The log directories of a broker that get no new partitions (KIP-1066).
pub const CORDONED: &str = "cordoned.log.dirs";
/// Its value for all of them.
pub const ALL: &str = "*";

/// The registered brokers.
pub struct Brokers {
    /// All of them. Those that are fenced or cordoned are not open.
    pub all: Vec<Broker>,
    /// The running ones that take no partitions.
    pub cordoned: BTreeSet<NodeId>,
}

/// Asks the cluster and each running broker.
pub async fn survey(client: &Client) -> Result<Brokers, Error> {
    let registered = client.registered_brokers().await?;

    let mut all = Vec::new();
    let mut cordoned = BTreeSet::new();
    for broker in registered {
        if !broker.is_fenced {
            let is_cordoned = is_cordoned(client, broker.id).await;
            if is_cordoned.map_err(|error| Error::at_broker(broker.id, error))? {
                cordoned.insert(broker.id);
            }
        }

        all.push(Broker {
            id: broker.id,
            is_open: !broker.is_fenced && !cordoned.contains(&broker.id),
            rack: broker.rack,
        });
    }

    Ok(Brokers { all, cordoned })
}

async fn is_cordoned(client: &Client, broker: NodeId) -> Result<bool, ClientError> {
    let settings = client.settings(Configured::Broker(broker)).await?;
    let has_all = settings
        .iter()
        .any(|setting| setting.name == CORDONED && setting.value.as_deref() == Some(ALL));

    // The setting may also name each directory.
    let directories = client.log_dirs(broker, Some(&[])).await?;
    let mut online = directories.iter().filter(|directory| directory.is_online);
    Ok(has_all || online.all(|directory| directory.is_cordoned))
}
