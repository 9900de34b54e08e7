//! Keeps new partitions away from a broker (KIP-1066).
//!
//! A controller of Milena follows the setting at once, at any `metadata.version`. One of Apache
//! Kafka learns of a cordon only from a heartbeat of the broker, and only from version 4.3 on.

use std::time::Duration;

use milena_client::{Client, ConfigChange, Configured};
use milena_metadata::CORDONED_SINCE;
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};

use super::brokers::{ALL, Brokers, CORDONED};
use crate::error::Error;
use crate::moves::POLL_INTERVAL;
use crate::operator::Operator;
use crate::request::{ask_any, metadata_version};

/// How long the controller may take to learn of a cordon.
const CORDON_MAX: Duration = Duration::from_secs(30);
/// The name of the topic whose creation is only validated.
const PROBE_TOPIC: &str = "milena-drain-probe";

/// Cordons `broker`. In a cluster that cannot do that, it warns instead.
pub async fn set(
    client: &Client,
    operator: &dyn Operator,
    brokers: &Brokers,
    broker: NodeId,
) -> Result<(), Error> {
    let obstacle = obstacle(client, broker).await?;

    let cordon = ConfigChange::Set(CORDONED.to_owned(), ALL.to_owned());
    let is_cordoned = match client.alter(Configured::Broker(broker), &[cordon]).await {
        Ok(()) => {
            let others = brokers.all.iter().filter(|other| other.id != broker);
            let usable = others.filter(|other| !brokers.cordoned.contains(&other.id));
            controller_knows(client, operator, usable.count(), obstacle.is_none()).await
        }
        Err(error) if obstacle.is_some() && error.code().is_some_and(is_unsupported) => false,
        Err(error) => return Err(Error::Client(error)),
    };

    if is_cordoned {
        operator.say(&format!(
            "broker {broker} takes no new partitions, until milena cluster alter --broker {broker} \
             --unset {CORDONED}"
        ));
        return Ok(());
    }

    let Some(obstacle) = obstacle else {
        return Err(Error::NotReady(format!(
            "after {CORDON_MAX:?}, the controller still places new replicas on broker {broker}, so \
             nothing was moved: check that the broker runs"
        )));
    };
    operator.warn(&format!(
        "broker {broker} cannot be cordoned, because {obstacle}. It may get partitions again until \
         it is stopped and forgotten"
    ));
    Ok(())
}

/// Removes the cordon of `broker`.
pub async fn lift(client: &Client, broker: NodeId) -> Result<(), Error> {
    let lifted = ConfigChange::Unset(CORDONED.to_owned());
    client
        .alter(Configured::Broker(broker), &[lifted])
        .await
        .map_err(Error::from)
}

/// Why no heartbeat of `broker` will report a cordon, if none will.
async fn obstacle(client: &Client, broker: NodeId) -> Result<Option<&'static str>, Error> {
    if metadata_version(client).await? < CORDONED_SINCE {
        return Ok(Some("metadata.version is older than 4.3"));
    }

    let running = client.describe_cluster().await?;
    Ok((!running.brokers.contains_key(&broker)).then_some("it is not running"))
}

fn is_unsupported(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::InvalidConfig | ErrorCode::InvalidRequest | ErrorCode::UnsupportedVersion
    )
}

/// Whether the controller places new replicas on at most `usable` brokers. No request shows what it
/// knows. But it then refuses a topic with one more replica, even one that it should only validate.
async fn controller_knows(
    client: &Client,
    operator: &dyn Operator,
    usable: usize,
    awaits_heartbeat: bool,
) -> bool {
    let probe = CreatableTopic {
        name: Str::from(PROBE_TOPIC),
        num_partitions: 1,
        replication_factor: i16::try_from(usable + 1).unwrap_or(i16::MAX),
        ..Default::default()
    };
    let request = CreateTopicsRequest {
        topics: vec![probe],
        validate_only: true,
        ..Default::default()
    };
    let ask = async || {
        let reply = ask_any(client, &request).await.ok()?;
        ErrorCode::from_wire(reply.topics.first()?.error_code)
    };

    let runtime = client.runtime();
    let deadline = runtime.clock.now().after(CORDON_MAX);
    while runtime.clock.now() < deadline {
        match ask().await {
            Some(ErrorCode::InvalidReplicationFactor) => return true,
            Some(ErrorCode::None) if !awaits_heartbeat => return false,
            Some(code) if code.is_error() && !code.is_retriable() => {
                operator.warn(&format!(
                    "cannot check that the controller knows of the cordon ({})",
                    code.name()
                ));
                return awaits_heartbeat;
            }
            _ => runtime.sleep(POLL_INTERVAL).await,
        }
    }
    false
}
