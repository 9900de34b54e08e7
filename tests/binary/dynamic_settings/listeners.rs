//! Listeners are added, secured and removed on a running node.

use std::fs;
use std::path::Path;

use super::connect;
use crate::security::{make_certificates, run};
use crate::support::metrics::Scrape;
use crate::support::{Scratch, Server, Starting, assert_contains, free_port, host, milena};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

/// A node with a plaintext listener for its administrator, and `CLIENT` with `protocol`.
struct Node {
    scratch: Scratch,
    server: Server,
    listeners: String,
    client: u16,
    controller: u16,
}

impl Node {
    fn new(protocol: &str, more: &str) -> Node {
        let scratch = Scratch::new("dynamic-listeners");
        make_certificates(scratch.path());

        let [admin, client, controller] = [(); 3].map(|()| free_port());
        let listeners = format!(
            "PLAINTEXT://127.0.0.1:{admin},CLIENT://127.0.0.1:{client},\
             CONTROLLER://127.0.0.1:{controller}"
        );
        let properties = format!(
            "log.dirs=data
             listeners={listeners}
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENT:{protocol},\
                 CONTROLLER:PLAINTEXT,MORE:PLAINTEXT
             controller.listener.names=CONTROLLER
             milena.allow.open.listeners=false
             {more}"
        );
        fs::write(scratch.path().join("node.properties"), properties).unwrap();

        Node {
            server: start(scratch.path()).serves(),
            scratch,
            listeners,
            client,
            controller,
        }
    }

    fn restart(&mut self) {
        self.server.terminate();
        self.server.wait_for_end();
        self.server = start(self.scratch.path()).serves();
    }

    fn alter(&self, change: &[&str]) -> Result<String, String> {
        let mut command = self.server.command(&["cluster", "alter", "--broker", "1"]);
        run(command.args(change), self.scratch.path(), "")
    }

    /// Whether a client with `properties` can use the listener `CLIENT`.
    fn admits(&self, properties: &str) -> bool {
        fs::write(self.scratch.path().join("client"), properties).unwrap();
        let address = format!("127.0.0.1:{}", self.client);
        let mut command = milena(&[
            "topic",
            "list",
            "--command-config",
            "client",
            "-b",
            &address,
        ]);
        run(&mut command, self.scratch.path(), "").is_ok()
    }
}

fn start(folder: &Path) -> Starting {
    Starting::of(milena(&["serve", "--config", "node.properties"]).current_dir(folder))
}

#[test]
fn the_users_of_a_listener_change_at_once_and_stay_after_a_restart() {
    const JAAS: &str = "listener.name.client.plain.sasl.jaas.config";

    let first = format!("sasl.enabled.mechanisms=PLAIN\n{JAAS}={PLAIN} user_ann=\"ann-pw\";");
    let mut node = Node::new("SASL_PLAINTEXT", &first);
    let admitted = |node: &Node| {
        ["ann", "bob"].map(|user| {
            node.admits(&format!(
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\
                 sasl.jaas.config={PLAIN} username={user} password=\"{user}-pw\";"
            ))
        })
    };
    assert_eq!(admitted(&node), [true, false]);

    for (wrong, reason) in [
        (format!("{JAAS}=no entry"), "CLIENT"),
        (
            format!("{JAAS}={PLAIN} user_bob=\"${{env:PW}}\";"),
            "configuration provider",
        ),
        ("sasl.enabled.mechanisms=GSSAPI".to_owned(), "not supported"),
    ] {
        let refused = node.alter(&["--set", &wrong]).unwrap_err();
        assert_contains(&refused, reason);
    }

    node.alter(&["--set", &format!("{JAAS}={PLAIN} user_bob=\"bob-pw\";")])
        .unwrap();
    assert_eq!(admitted(&node), [false, true]);
    node.restart();
    assert_eq!(admitted(&node), [false, true]);

    node.alter(&["--unset", JAAS]).unwrap();
    assert_eq!(admitted(&node), [true, false]);
}

#[test]
fn a_node_that_cannot_demand_certificates_as_it_was_told_does_not_start() {
    const ANONYMOUS: &str = "security.protocol=SSL\nssl.truststore.location=ca.crt";

    let mut node = Node::new("SSL", "ssl.keystore.location=node.pem");
    assert!(node.admits(ANONYMOUS));

    let change = [
        "--set",
        "listener.name.client.ssl.client.auth=required",
        "--set",
        "listener.name.client.ssl.truststore.location=trusted.crt",
    ];
    let refused = node.alter(&change).unwrap_err();
    assert_contains(&refused, "trusted.crt");

    let trusted = node.scratch.path().join("trusted.crt");
    fs::copy(node.scratch.path().join("ca.crt"), &trusted).unwrap();
    node.alter(&change).unwrap();
    assert!(!node.admits(ANONYMOUS));
    assert!(node.admits(&format!("{ANONYMOUS}\nssl.keystore.location=node.pem")));

    node.server.terminate();
    node.server.wait_for_end();
    fs::remove_file(trusted).unwrap();
    let (status, log) = start(node.scratch.path()).started().ended();
    assert!(!status.success() && log.contains("trusted.crt"), "{log}");

    // The node is its own controller, so it must run for the settings to be deleted.
    let mut fallback = milena(&[
        "serve",
        "--config",
        "node.properties",
        "--set",
        "milena.allow.listener.fallback=true",
    ]);
    node.server = Starting::of(fallback.current_dir(node.scratch.path())).serves();
    node.alter(&[
        "--unset",
        "listener.name.client.ssl.client.auth",
        "--unset",
        "listener.name.client.ssl.truststore.location",
    ])
    .unwrap();
    node.restart();
    assert!(node.admits(ANONYMOUS));
}

#[test]
fn a_listener_is_opened_and_closed() {
    let host = host();
    let metrics_port = free_port();
    let metrics = format!("http.listeners=metrics://127.0.0.1:{metrics_port}");
    let mut node = Node::new("PLAINTEXT", &metrics);
    let series = || {
        let name = "kafka_server_socket_server_metrics_connection_count";
        let scrape = Scrape::of(metrics_port);
        scrape.values(name, &[("listener", "MORE")]).len()
    };
    let port = free_port();
    let with = |node: &Node, address: &str| {
        node.alter(&[
            "--set",
            &format!("listeners={},MORE://{address}", node.listeners),
        ])
    };

    let busy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let refused = with(&node, &busy.local_addr().unwrap().to_string()).unwrap_err();
    assert_contains(&refused, "in use");

    with(&node, &format!("127.0.0.1:{port}")).unwrap();
    assert!(connect(&host, port).is_some());
    assert_eq!(series(), 1);
    node.restart();
    assert!(connect(&host, port).is_some());
    assert_eq!(series(), 1);

    node.alter(&["--unset", "listeners"]).unwrap();
    assert!(connect(&host, port).is_none());
    assert_eq!(series(), 0);
    assert!(connect(&host, node.controller).is_some());
}
