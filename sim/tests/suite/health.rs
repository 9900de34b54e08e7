//! The probes and the metrics of a node whose disks hang or are full.

use std::time::Duration;

use milena_client::NewTopic;
use milena_http::{HttpClient, Method};
use milena_runtime::Runtime;
use milena_world::{Node, World};

use crate::support::{boot_broker, client_machine, connect, play_twice};

/// Prometheus' default for a scrape.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than a broker's session.
const PAUSE: Duration = Duration::from_secs(10);

#[test]
fn probes_and_scrapes_are_answered_while_disks_hang() {
    play_twice(0, async |world| {
        let (node, client) = boot(&world).await;

        for (disk, topic) in [("data", "first"), ("metadata", "second")] {
            // A new topic makes the node wait for the disk.
            node.disk(disk).stall();
            create_topic(&client, topic).await;
            world.sleep(PAUSE).await;
            assert!(node.disk(disk).stats().stalled > 0, "{disk}");

            // More scrapes than may run at once, so that those that never end would show.
            for _ in 0..6 {
                get(&client, "/livez").await;
                get(&client, "/readyz").await;

                let metrics = get(&client, "/metrics").await;
                assert!(metrics.contains("kafka_server_replicamanager_partitioncount"));
            }
        }
    });
}

#[test]
fn a_disk_is_full_before_its_reserve_is_released() {
    play_twice(0, async |world| {
        let (node, client) = boot(&world).await;
        let disk = node.disk("data");
        let is_full = async || {
            let metrics = get(&client, "/metrics").await;
            metrics.contains("milena_disk_full{directory=\"data\"} 1\n")
        };
        assert!(!is_full().await);

        disk.set_capacity(Some(disk.used()));
        assert!(is_full().await);
        let files = disk.files();
        assert!(files.iter().any(|file| file.ends_with(milena_log::RESERVE)));

        disk.set_capacity(None);
        assert!(!is_full().await);
    });
}

/// A node that serves, with a disk of its own for the metadata log, and a machine for clients.
async fn boot(world: &World) -> (Node, Runtime) {
    let properties = "log.dirs=data\nmetadata.log.dir=metadata\nhttp.listeners=metrics://n1:9404";

    let node = world.node("n1");
    node.disk("data");
    node.disk("metadata");
    node.let_calls_block();
    boot_broker(&node, properties);

    world.sleep(PAUSE).await;
    (node, client_machine(world))
}

/// Asks for a topic, and waits only briefly for the answer.
async fn create_topic(runtime: &Runtime, name: &str) {
    let client = connect(runtime);
    let topics = [NewTopic::new(name, 1, 1)];
    let _ = runtime.timeout(PAUSE, client.create_topics(&topics)).await;
}

/// The body of the answer for `path`, whose status must be 200.
async fn get(runtime: &Runtime, path: &str) -> String {
    let url = "http://n1:9404".parse().unwrap();
    let http = HttpClient::new(runtime, url, SCRAPE_TIMEOUT);
    let response = http.send(Method::GET, path, None).await.unwrap();

    let body = String::from_utf8_lossy(response.body()).into_owned();
    assert!(response.status().is_success(), "{path}: {body}");
    body
}
