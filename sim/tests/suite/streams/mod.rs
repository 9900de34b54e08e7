//! Runs the scenarios of Streams in the simulator. `on_host.rs`, an example of `milena-streams`,
//! runs them against real brokers.

mod scenarios;

use std::time::Duration;

use milena_client::{ClientConfig, HostPort};
use milena_sim::cluster::Cluster;
use milena_sim::plan::{NODE, PORT};

#[test]
fn streams_instances_answer_queries_handle_errors_and_are_reset() {
    // A broker with the properties that Streams needs. The scenarios start their own instances.
    let plan = crate::support::plan("world seed=0\nservice kind=streams");
    let run = milena_world::run(0, Duration::from_secs(900), move |world| async move {
        let cluster = Cluster::new(&world, &plan);
        cluster.supervise();
        while !cluster.serves() {
            world.sleep(Duration::from_millis(100)).await;
        }

        let broker = HostPort {
            host: NODE.to_owned(),
            port: PORT,
        };
        let machine = cluster.client(0);
        let done = machine.run(|runtime| {
            let client = cluster.open_client(&runtime, vec![broker], ClientConfig::default());
            scenarios::all(client, "state".to_owned())
        });
        done.await.expect("nothing kills the machine");
    });
    run.expect();
}
