//! A node, its registry and the command line with Java's JKS stores.

use std::fs;

use super::{make_certificates, run};
use crate::support::{Scratch, Starting, assert_contains, free_port, milena};

const KEYTOOL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/data/keytool");

/// The settings for both stores, each key after `prefix`.
fn stores(prefix: &str) -> String {
    format!(
        "{prefix}ssl.keystore.location={KEYTOOL}/company.jks
         {prefix}ssl.keystore.password=changeit
         {prefix}ssl.key.password=keys-secret
         {prefix}ssl.truststore.location={KEYTOOL}/trust.jks
         {prefix}ssl.truststore.password=changeit\n"
    )
}

#[test]
fn jks_stores_work_on_both_sides_and_refusals_are_logged_with_their_cause() {
    let scratch = Scratch::new("jks");
    let folder = scratch.path();
    let [port, inner, controller, registry] = [(); 4].map(|()| free_port());
    let node = format!(
        "log.dirs=data
         listeners=SSL://127.0.0.1:{port},PLAINTEXT://127.0.0.1:{inner},CONTROLLER://127.0.0.1:{controller}
         advertised.listeners=SSL://localhost:{port},PLAINTEXT://127.0.0.1:{inner}
         controller.listener.names=CONTROLLER
         ssl.client.auth=required
         offsets.topic.replication.factor=1
         milena.http.authentication=none
         http.listeners=registry://127.0.0.1:{registry}
         milena.http.ssl.client.auth=required\n"
    );
    fs::write(
        folder.join("node"),
        node + &stores("") + &stores("milena.http."),
    )
    .unwrap();
    let format = "format --standalone --config node --cluster-id c2VjdXJlZC1jbHVzdGVyIQ";
    run(milena(&[]).args(format.split(' ')), folder, "").unwrap();
    let mut server =
        Starting::of(milena(&["serve", "--config", "node"]).current_dir(folder)).serves();
    server.wait_for("registry at https://");

    let call = |settings: &str, line: &str| {
        let addresses = format!(
            "security.protocol=SSL\nbootstrap.servers=localhost:{port}\n\
             schema.registry.url=https://localhost:{registry}"
        );
        fs::write(folder.join("client"), format!("{settings}\n{addresses}")).unwrap();

        run(
            milena(&[])
                .args(line.split(' '))
                .env("MILENA_COMMAND_CONFIG", "client"),
            folder,
            "",
        )
    };
    let known = stores("") + &stores("schema.registry.");
    call(&known, "topic create orders").unwrap();
    assert!(call(&known, "topic list").unwrap().contains("orders"));

    make_certificates(folder);
    let stranger = known.replace(&format!("{KEYTOOL}/company.jks"), "node.pem");
    for line in ["topic list", "schema list"] {
        call(&stranger, line).expect_err(line);
    }

    server.terminate();
    let (_, log) = server.ended();
    let refusals = log
        .matches("the certificate of CN=node is not signed by the key that CN=ca has")
        .count();
    assert!(
        refusals >= 2 && log.contains("no TLS with the client at"),
        "{log}"
    );
    assert_contains(&log, "CN=expired expired on");
    assert_contains(&log, "has an unsupported kind of key");
}
