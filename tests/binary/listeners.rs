//! Tests of nodes with several listeners: each client gets the addresses of the listener that it
//! uses, and brokers replicate over the inter-broker listener.

use std::fs;
use std::io::ErrorKind;
use std::net::{TcpListener, TcpStream};

use milena_host::Host;
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::metadata_request::MetadataRequest;

use crate::support::cluster::{Cluster, free_ports, random_id};
use crate::support::{Ask, Run, Scratch, Server, host, milena, rpc, stdout, wait_until};

const TOPIC: &str = "by-any-listener";

/// The ids and addresses of the brokers for a client of the listener at `address`, from Metadata
/// and from DescribeCluster.
fn brokers(host: &Host, address: &str) -> Vec<(i32, String)> {
    let client = rpc::connect(host, address, "listeners-test");
    host.block_on(async {
        let listed = async || -> Vec<(i32, String)> {
            let told = client.answer(&MetadataRequest::default()).await;
            told.brokers
                .iter()
                .map(|broker| (broker.node_id, format!("{}:{}", broker.host, broker.port)))
                .collect()
        };

        loop {
            let found = listed().await;
            let told = client.answer(&DescribeClusterRequest::default()).await;
            let described = told
                .brokers
                .iter()
                .map(|broker| (broker.broker_id, format!("{}:{}", broker.host, broker.port)));

            // a broker may be unfenced between two requests
            if listed().await == found {
                assert_eq!(described.collect::<Vec<_>>(), found);
                return found;
            }
        }
    })
}

/// The address of the listener `name`, as printed by `server`.
fn address_of(server: &Server, name: &str) -> String {
    let begin = format!("milena: listener {name} is at ");
    let said = server
        .said
        .iter()
        .find_map(|line| line.strip_prefix(&begin));
    let said = said.unwrap_or_else(|| panic!("it says where {name} is: {:?}", server.said));
    said.split(',')
        .next()
        .expect("it begins with the address")
        .to_owned()
}

#[test]
fn a_client_gets_the_addresses_of_the_listener_that_it_uses() {
    let scratch = Scratch::new("listeners");
    let ports = free_ports(3);
    let config = scratch.path().join("server.properties");
    // as in many Compose files: one listener for the host, one for other containers
    let text = format!(
        "node.id=1\nprocess.roles=broker,controller\n\
         controller.quorum.voters=1@127.0.0.1:{controller}\n\
         controller.listener.names=CONTROLLER\n\
         listeners=CONTROLLER://127.0.0.1:{controller},PLAINTEXT_HOST://127.0.0.1:{outer},PLAINTEXT://127.0.0.1:{inner}\n\
         advertised.listeners=PLAINTEXT_HOST://localhost:{outer},PLAINTEXT://127.0.0.1:{inner}\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT\n\
         inter.broker.listener.name=PLAINTEXT\nlog.dirs={}\n",
        scratch.path().join("data").display(),
        controller = ports[0],
        outer = ports[1],
        inner = ports[2],
    );
    fs::write(&config, text).expect("a file can be written");
    let server = Server::begin(&config).serves();
    assert_eq!(
        server.address,
        format!("127.0.0.1:{}", ports[1]),
        "the first listener for clients"
    );
    assert_eq!(
        address_of(&server, "PLAINTEXT"),
        format!("127.0.0.1:{}", ports[2])
    );

    let outer = format!("127.0.0.1:{}", ports[1]);
    let inner = format!("127.0.0.1:{}", ports[2]);
    let host = host();
    assert_eq!(
        brokers(&host, &outer),
        [(1, format!("localhost:{}", ports[1]))]
    );
    assert_eq!(brokers(&host, &inner), [(1, inner.clone())]);

    milena(&["topic", "create", TOPIC, "-b", &outer]).succeed();
    let described = milena(&["topic", "list", "-b", &inner]).feed("");
    assert!(stdout(&described).contains(TOPIC));
    assert!(server.stop().success());
}

#[test]
fn brokers_replicate_over_the_listener_between_them() {
    // the advertised address for clients, which no node may use
    let trap = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    trap.set_nonblocking(true)
        .expect("it can be asked without waiting");
    let clients = trap.local_addr().expect("it is bound");
    let mut cluster = Cluster::new(
        "listeners-cluster",
        &["broker,controller"; 3],
        |id, ports| {
            let controller = ports[usize::try_from(id - 1).expect("ids count from 1")];
            let only = if id == 1 { ",ONLY://127.0.0.1:0" } else { "" };
            format!(
                "{}\n\
                 listeners=BETWEEN://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:{controller}{only}\n\
                 advertised.listeners=CLIENTS://{clients},BETWEEN://127.0.0.1:0{only}\n\
                 inter.broker.listener.name=BETWEEN\n\
                 listener.security.protocol.map=BETWEEN:PLAINTEXT,CLIENTS:PLAINTEXT,ONLY:PLAINTEXT,CONTROLLER:PLAINTEXT\n",
                Cluster::bootstrap(ports)
            )
        },
    );
    cluster.start_as_voters();
    let host = host();
    wait_until("all brokers", || {
        brokers(&host, &cluster.address(0)).len() == 3
    });
    cluster.succeed(
        0,
        &[
            "topic",
            "create",
            TOPIC,
            "-p",
            "3",
            "-r",
            "3",
            "--set",
            "min.insync.replicas=3",
        ],
    );
    // This succeeds only if all three replicas have the record.
    milena(&["produce", TOPIC, "-b", &cluster.address(0)]).succeed_with("a line\n");

    let server = cluster.server(0);
    assert_eq!(brokers(&host, &address_of(server, "CLIENTS")).len(), 3);
    let only = address_of(server, "ONLY");
    assert_eq!(
        brokers(&host, &only),
        [(1, only.clone())],
        "no other broker has this listener"
    );
    let called = trap
        .accept()
        .map(|(_, from)| from)
        .map_err(|error| error.kind());
    assert_eq!(
        called.err(),
        Some(ErrorKind::WouldBlock),
        "no node uses the listener for clients"
    );
    cluster.stop_all();
}

#[test]
fn controllers_that_listen_at_every_address_form_a_cluster() {
    let roles = ["broker,controller", "controller", "broker"];
    let mut cluster = Cluster::new("listeners-everywhere", &roles, |id, ports| {
        let listeners = match id {
            1 => format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://0.0.0.0:{}", ports[0]),
            2 => format!("CONTROLLER://0.0.0.0:{}", ports[1]),
            _ => "PLAINTEXT://127.0.0.1:0".to_owned(),
        };
        format!(
            "listeners={listeners}\nadvertised.listeners=PLAINTEXT://127.0.0.1:0\n\
             controller.quorum.voters=1@127.0.0.1:{},2@127.0.0.1:{}",
            ports[0], ports[1]
        )
    });
    cluster.format_all(&["--cluster-id", &random_id()]);
    cluster.start(&[0, 1, 2]);

    cluster.succeed(2, &["topic", "create", TOPIC, "-r", "2"]);
}

#[test]
#[allow(clippy::disallowed_macros, reason = "a skipped test says so")]
fn the_ipv4_wildcard_includes_ipv6_unless_another_listener_has_the_port_there() {
    if TcpListener::bind("[::1]:0").is_err() {
        eprintln!("skipped: this machine has no IPv6");
        return;
    }

    let ports = free_ports(2);
    let mut cluster = Cluster::new("listeners-ipv6", &["broker,controller"], |_, _| {
        format!(
            "listeners=PLAINTEXT://0.0.0.0:{0},FOUR://0.0.0.0:{1},SIX://[::1]:{1}\n\
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FOUR:PLAINTEXT,SIX:PLAINTEXT",
            ports[0], ports[1]
        )
    });
    cluster.start(&[0]);
    assert_eq!(cluster.address(0), format!("0.0.0.0:{}", ports[0]));

    for port in ports {
        for host in ["127.0.0.1", "::1"] {
            assert!(TcpStream::connect((host, port)).is_ok(), "{host} {port}");
        }
    }
}
