//! Runs the scenarios of Streams in the simulator. `on_host.rs`, an example of `milena-streams`,
//! runs them against real brokers.

mod scenarios;

use milena_sim::companion::streams::{LIMIT, on_calm_cluster};

#[test]
fn streams_instances_answer_queries_handle_errors_and_are_reset() {
    let scenarios = |client| scenarios::all(client, "state".to_owned());
    milena_world::run(0, LIMIT, move |world| on_calm_cluster(world, scenarios)).expect();
}
