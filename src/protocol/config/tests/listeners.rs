//! Tests of `listeners`, `advertised.listeners`, the inter-broker listener and connection limits.

use milena_config::{Listener, ServerConfig, parse_properties};

const MAP: &str =
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT\n";
const CLUSTER: &str = "controller.quorum.bootstrap.servers=a:9093,b:9093\n";

fn read(text: &str) -> Result<(ServerConfig, Vec<String>), String> {
    let settings =
        parse_properties(&format!("{MAP}{text}"), "f").map_err(|error| error.to_string())?;
    ServerConfig::new(settings).map_err(|error| error.to_string())
}

fn load(text: &str) -> ServerConfig {
    read(text)
        .unwrap_or_else(|error| panic!("{text}: {error}"))
        .0
}

fn refused(text: &str) -> String {
    read(text)
        .map(|(config, _)| config.listeners)
        .expect_err(text)
}

fn shown(listeners: &[Listener]) -> Vec<String> {
    listeners.iter().map(ToString::to_string).collect()
}

#[test]
fn the_inter_broker_listener_is_set_by_name_or_by_protocol() {
    let two = "listeners=CLIENT://:1,PLAINTEXT://:2\n";
    assert_eq!(load(two).inter_broker_listener_name, "PLAINTEXT");
    assert_eq!(
        load(&format!("{two}security.inter.broker.protocol=PLAINTEXT")).inter_broker_listener_name,
        "PLAINTEXT"
    );
    assert_eq!(
        load(&format!("{two}inter.broker.listener.name=client")).inter_broker_listener_name,
        "CLIENT"
    );
    assert_eq!(
        load("listeners=CLIENT://:1").inter_broker_listener_name,
        "CLIENT",
        "it is the only one"
    );

    let both = "inter.broker.listener.name=CLIENT\nsecurity.inter.broker.protocol=PLAINTEXT";
    assert!(refused(&format!("{two}{both}")).contains("must not be set together with"));
    let hidden =
        format!("{two}advertised.listeners=CLIENT://a:1\ninter.broker.listener.name=PLAINTEXT");
    assert!(refused(&hidden).contains("must be an advertised listener of this broker: CLIENT"));
    let map = "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT\n";
    assert!(
        refused(&format!("{map}listeners=A://:1,B://:2"))
            .contains("must be an advertised listener of this broker: A, B")
    );
}

#[test]
fn only_advertised_listeners_are_advertised() {
    let config = load("listeners=CLIENT://:1,PLAINTEXT://:2\nadvertised.listeners=PLAINTEXT://a:3");
    assert_eq!(shown(&config.advertised_listeners), ["PLAINTEXT://a:3"]);
    assert_eq!(config.broker_listeners().count(), 2);
    let config = load("listeners=CLIENT://b:1,PLAINTEXT://:2");
    assert_eq!(
        shown(&config.advertised_listeners),
        ["CLIENT://b:1", "PLAINTEXT://:2"]
    );
}

#[test]
fn an_empty_host_is_resolved_later() {
    let (config, warnings) = read(&format!(
        "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n{CLUSTER}"
    ))
    .unwrap();
    assert_eq!(shown(&config.advertised_listeners), ["PLAINTEXT://:9092"]);
    assert_eq!(
        shown(&config.advertised_controllers),
        ["CONTROLLER://:9093"]
    );
    assert_eq!(warnings, [""; 0]);
    let config = load("listeners=PLAINTEXT://127.0.0.1:1\nadvertised.listeners=PLAINTEXT://:1");
    assert_eq!(shown(&config.advertised_listeners), ["PLAINTEXT://:1"]);
}

#[test]
fn only_a_single_node_advertises_a_wildcard_address_as_localhost() {
    for every in ["0.0.0.0", "[::]"] {
        let (config, warnings) = read(&format!("listeners=PLAINTEXT://{every}:9092")).unwrap();
        assert_eq!(
            shown(&config.advertised_listeners),
            ["PLAINTEXT://localhost:9092"]
        );
        assert!(
            warnings[0].contains("set advertised.listeners"),
            "{warnings:?}"
        );

        let brokers = format!("listeners=PLAINTEXT://{every}:9092,CONTROLLER://a:9093\n{CLUSTER}");
        let reason = refused(&brokers);
        assert!(
            reason.contains("not an address that other nodes can connect to"),
            "{reason}"
        );
    }

    let advertised = "advertised.listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093\n";
    load(&format!(
        "listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093\n{advertised}{CLUSTER}"
    ));
}

#[test]
fn a_controller_at_a_wildcard_address_advertises_its_voters_host_or_the_machines_name() {
    for (quorum, expected) in [
        ("voters=1@a:9093", "CONTROLLER://a:9093"),
        ("voters=2@b:9093,1@a:19093", "CONTROLLER://a:19093"),
        ("voters=1@0.0.0.0:9093", "CONTROLLER://:9093"),
        ("bootstrap.servers=localhost:9093", "CONTROLLER://:9093"),
        ("bootstrap.servers=a:9093,b:9093", "CONTROLLER://:9093"),
    ] {
        for node in [
            "process.roles=controller\nlisteners=CONTROLLER://0.0.0.0:9093",
            "listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://[::]:9093",
            "process.roles=controller\nlisteners=CONTROLLER://:9093",
        ] {
            let text = format!(
                "node.id=1\n{node}\ncontroller.quorum.{quorum}\n\
                 advertised.listeners=PLAINTEXT://c:9092"
            );
            assert_eq!(
                shown(&load(&text).advertised_controllers),
                [expected],
                "{text}"
            );
        }
    }
}

#[test]
fn an_advertised_address_of_a_controller_overrides_its_voters_host() {
    let config = load(
        "node.id=1\nprocess.roles=controller\nlisteners=CONTROLLER://0.0.0.0:9093\n\
         controller.quorum.voters=1@inner:9093\nadvertised.listeners=CONTROLLER://outer:9093",
    );
    assert_eq!(
        shown(&config.advertised_controllers),
        ["CONTROLLER://outer:9093"]
    );
}

#[test]
fn two_listeners_share_a_port_only_with_an_ipv4_and_an_ipv6_address() {
    load("listeners=PLAINTEXT://127.0.0.1:9092,CLIENT://[::1]:9092");
    load("listeners=PLAINTEXT://:0,CLIENT://:0");
    load(
        "listeners=PLAINTEXT://:1,CLIENT://:2\nadvertised.listeners=PLAINTEXT://a:9092,CLIENT://b:9092",
    );

    for hosts in [
        ["127.0.0.1", "127.0.0.2"],
        ["[::1]", "[::2]"],
        ["[::1]", "a"],
        ["[::1]", ""],
        ["a", "b"],
    ] {
        let [one, other] = hosts;
        let reason = refused(&format!(
            "listeners=PLAINTEXT://{one}:9092,CLIENT://{other}:9092"
        ));
        assert!(reason.contains("two listeners have port 9092"), "{reason}");
    }

    let reason = refused("listeners=PLAINTEXT://:1,plaintext://:2");
    assert!(reason.contains("PLAINTEXT occurs twice"), "{reason}");
}

#[test]
fn listeners_can_have_their_own_connection_limits() {
    let limits = "max.connections=100\nmax.connection.creation.rate=7\nmax.connections.per.ip=9\nmax.connections.per.ip.overrides=10.0.0.1:3, \
                  ::1:4,build-host:5\nlistener.name.client.max.connections=20\nlistener.name.client.max.connection.creation.rate=2\nlistener.name.other.max.connections=5\n";

    let (config, warnings) =
        read(&format!("listeners=CLIENT://:1,PLAINTEXT://:2\n{limits}")).unwrap();
    let connections = config.connections;
    assert_eq!(
        (
            connections.max,
            connections.rate,
            connections.max_per_address
        ),
        (100, Some(7), 9)
    );

    assert_eq!(
        (connections.max_of("CLIENT"), connections.rate_of("CLIENT")),
        (20, Some(2))
    );

    assert_eq!(
        (
            connections.max_of("PLAINTEXT"),
            connections.rate_of("PLAINTEXT")
        ),
        (100, Some(7))
    );

    let hosts = [("10.0.0.1", 3), ("::1", 4), ("build-host", 5)]
        .map(|(host, most)| (host.to_owned(), most));
    assert_eq!(connections.overrides, hosts);
    let [warning] = &warnings[..] else {
        panic!("{warnings:?}")
    };

    assert!(warning.contains("`listeners` has no OTHER"), "{warning}");
    assert_eq!(load("").connections.rate, None);
    let reason = refused("listener.name.plaintext.max.connections=many");
    assert!(reason.contains("max.connections"), "{reason}");
}
