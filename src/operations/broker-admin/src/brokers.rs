//! Finds out which brokers may get replicas.

use std::collections::BTreeSet;

use milena_client::{Client, ClientError, Configured};
use milena_healing_rules::placement::Broker;
use milena_history::{Answer, Question};
use milena_metadata::BrokerCondition;
use milena_runtime::select;
use milena_types::NodeId;

use crate::error::Error;
use crate::moves::POLL_INTERVAL;

/// The log directories of a broker that get no new partitions (KIP-1066).
pub const CORDONED: &str = "cordoned.log.dirs";
/// Its value for all of them.
pub const ALL: &str = "*";

/// The registered brokers.
pub struct Brokers {
    /// All of them. Those that are fenced, cordoned or sidelined are not open.
    pub all: Vec<Broker>,
    /// The running ones that take no partitions.
    pub cordoned: BTreeSet<NodeId>,
    /// The other running ones that the controller finds sick.
    pub sidelined: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Open,
    Cordoned,
    Sidelined,
    Fenced,
}

/// Asks the cluster and each running broker.
pub async fn survey(client: &Client) -> Result<Brokers, Error> {
    let registered = client.registered_brokers().await?;
    let conditions = conditions(client).await?;

    let mut all = Vec::new();
    let mut cordoned = BTreeSet::new();
    let mut sidelined = BTreeSet::new();
    for broker in registered {
        let sick = conditions
            .iter()
            .find(|known| known.broker == broker.id.get() && known.sickness.is_some());
        let state = match sick {
            _ if broker.is_fenced => State::Fenced,
            // A sick broker may never answer.
            Some(condition) if condition.is_cordoned => State::Cordoned,
            Some(_) => State::Sidelined,
            None => ask(client, broker.id)
                .await
                .map_err(|error| Error::at_broker(broker.id, error))?,
        };

        if state == State::Cordoned {
            cordoned.insert(broker.id);
        } else if state == State::Sidelined {
            sidelined.insert(broker.id);
        }
        all.push(Broker {
            id: broker.id,
            is_open: state == State::Open,
            rack: broker.rack,
        });
    }

    Ok(Brokers {
        all,
        cordoned,
        sidelined,
    })
}

/// What the controller has found out about the brokers. The list is empty for another Kafka, and for
/// a user who may not describe the cluster.
pub async fn conditions(client: &Client) -> Result<Vec<BrokerCondition>, ClientError> {
    let connection = client.any_connection().await?;
    let response = connection.call(&Question::Conditions.to_request()).await?;
    let Some(result) = response.results.first() else {
        return Ok(Vec::new());
    };

    let answer = Answer::<BrokerCondition>::from_result(result)
        .map_err(|_| ClientError::Incomplete("asking for the health of brokers".to_owned()))?;
    Ok(answer.map(|answer| answer.items).unwrap_or_default())
}

/// Asks a broker that was listed as running. It may have stopped just before, and then the answer
/// comes from the controller, which fences it.
async fn ask(client: &Client, broker: NodeId) -> Result<State, ClientError> {
    select! {
        is_cordoned = is_cordoned(client, broker) => {
            Ok(if is_cordoned? { State::Cordoned } else { State::Open })
        }
        fenced = until_fenced(client, broker) => fenced.map(|()| State::Fenced),
    }
}

async fn until_fenced(client: &Client, broker: NodeId) -> Result<(), ClientError> {
    loop {
        client.runtime().sleep(POLL_INTERVAL).await;

        let registered = client.registered_brokers().await?;
        let mut running = registered.iter().filter(|known| !known.is_fenced);
        if !running.any(|known| known.id == broker) {
            return Ok(());
        }
    }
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
