//! An operator who removes one controller after the other from the voters, and adds it again.

use std::time::Duration;

use milena_client::{Client, ClientConfig, HostPort};
use milena_runtime::Task;
use milena_world::Salt;

use super::known_state::KnownState;
use super::nodes::{Nodes, PORT};
use crate::workload::VoterOperator;

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// The longest pause between two changes.
const PAUSE: Duration = Duration::from_secs(3);

/// Starts the operator on a machine without faults. Adding a voter again may take `patience`.
pub(super) fn begin(
    nodes: &Nodes,
    known: &KnownState,
    controllers: u16,
    patience: Duration,
) -> Task {
    let world = nodes.world.clone();
    let known = known.clone();
    let machine = world.node("operator");
    let random = world.random(Salt::Workload);
    machine.boot_idle();

    let runtime = machine.runtime().expect("it was booted");
    let brokers = nodes
        .brokers()
        .into_iter()
        .map(|host| HostPort { host, port: PORT })
        .collect();
    let config = ClientConfig {
        request_timeout: REQUEST,
        connect_timeout: REQUEST,
        ..ClientConfig::default()
    };
    let operator = VoterOperator {
        client: Client::new(&runtime, brokers, config),
        runtime: runtime.clone(),
    };

    machine.spawn("operator", async move {
        while !known.is_over() {
            let id = random.between(1, u64::from(controllers)) as i32;

            // a single try, so that a removal that is truncated is not repeated
            let is_removed = operator.raise().await && operator.remove(id, 1).await;
            world.sleep(random.span(Duration::ZERO, PAUSE)).await;

            if is_removed {
                let Ok(is_added) = runtime.timeout(patience, operator.add(id)).await else {
                    return world
                        .fail("liveness", format!("node {id} cannot become a voter again"));
                };
                known.count(|counts| counts.voter_changes += u64::from(is_added));
            }
        }
    })
}
