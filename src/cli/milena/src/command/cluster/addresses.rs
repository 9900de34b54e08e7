//! `milena cluster brokers`: lists the brokers with their addresses and their health.

use milena_broker_admin::brokers::conditions;
use milena_client::{Client, ClientError, HostPort};
use milena_terminal::{Problem, output};
use milena_types::NodeId;
use serde_json::json;

struct Broker {
    id: NodeId,
    address: HostPort,
    rack: Option<String>,
    state: &'static str,
}

/// Prints each broker with its address on the listener that the command has reached.
pub async fn list(client: &Client, as_json: bool) -> Result<(), Problem> {
    let brokers = find(client).await.map_err(|error| error.to_string())?;
    let conditions = conditions(client).await.unwrap_or_else(|error| {
        output::problem(format_args!(
            "warning: the health of the brokers is unknown: {error}"
        ));
        Vec::new()
    });
    let condition = |id: NodeId| conditions.iter().find(|known| known.broker == id.get());
    let is_cordoned = |id| condition(id).map(|known| known.is_cordoned);
    let sickness = |id| Some(condition(id)?.sickness?.describe("a log directory"));

    if as_json {
        output::json_array(brokers.iter().map(|broker| {
            json!({
                "id": broker.id.get(),
                "host": broker.address.host,
                "port": broker.address.port,
                "rack": broker.rack,
                "state": broker.state,
                "cordoned": is_cordoned(broker.id),
                "sidelined": sickness(broker.id),
            })
        }));
        return Ok(());
    }

    let mut rows = Vec::new();
    for broker in brokers {
        let mut state = broker.state.to_owned();
        if is_cordoned(broker.id) == Some(true) {
            state += ", cordoned";
        }
        if let Some(reason) = sickness(broker.id) {
            state += &format!(", sidelined: {reason}");
        }

        rows.push(vec![
            broker.id.to_string(),
            broker.address.to_string(),
            broker.rack.unwrap_or_else(|| "-".to_owned()),
            state,
        ]);
    }
    output::table(&["BROKER", "ADDRESS", "RACK", "STATE"], &rows);
    Ok(())
}

async fn find(client: &Client) -> Result<Vec<Broker>, ClientError> {
    let mut brokers = Vec::new();
    match client.registered_brokers().await {
        Ok(registered) => {
            for broker in registered {
                brokers.push(Broker {
                    id: broker.id,
                    address: broker.address,
                    rack: broker.rack,
                    state: if broker.is_fenced {
                        "fenced"
                    } else {
                        "running"
                    },
                });
            }
        }
        // Before 4.0, Kafka cannot be asked for fenced brokers.
        Err(ClientError::Rpc(_)) => {
            for (id, address) in client.describe_cluster().await?.brokers {
                brokers.push(Broker {
                    id,
                    address,
                    rack: None,
                    state: "running",
                });
            }
        }
        Err(error) => return Err(error),
    }
    Ok(brokers)
}
