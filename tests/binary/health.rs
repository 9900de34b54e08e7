//! The `metrics://` listener of real processes: metrics, probes and logins.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;

use milena_config::HttpUser;
use milena_http::Credentials;

use crate::support::cluster::{Cluster, random_id, wait_for};
use crate::support::session::Session;
use crate::support::{
    PATIENCE, Run, Scratch, Server, Starting, foreign, free_port, milena, wait_until,
};

const LISTENER: &str = "http.listeners=metrics://127.0.0.1:0";
const ACTIVE: &str = "kafka_controller_kafkacontroller_activecontrollercount";

/// The `metrics://` listener of a node.
struct Monitored {
    address: String,
}

impl Monitored {
    fn of(server: &Server) -> Monitored {
        let mut lines = server.said.iter();
        let address = lines.find_map(|line| line.strip_prefix("milena: metrics at http://"));
        Monitored {
            address: address.expect("the node says where").to_owned(),
        }
    }

    fn get(&self, path: &str) -> (u16, String) {
        self.send(&format!("GET {path} HTTP/1.0\r\n"))
    }

    /// Asks as the user `name`, whose password is `NAME-pw`.
    fn get_as(&self, name: &str, path: &str) -> (u16, String) {
        let user = Credentials::Password(HttpUser {
            name: name.to_owned(),
            password: format!("{name}-pw"),
        });
        let login = user.header();
        self.send(&format!(
            "GET {path} HTTP/1.0\r\nAuthorization: {login}\r\n"
        ))
    }

    /// The status and the body of the answer to `head`.
    fn send(&self, head: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        write!(stream, "{head}\r\n").unwrap();

        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap();
        (status.parse().unwrap(), body.trim_end().to_owned())
    }

    /// The value of a series, given with its labels.
    fn value(&self, series: &str) -> Option<f64> {
        value_in(&self.get("/metrics").1, series)
    }

    /// Waits until the answer for `path` contains `text`, and returns its status.
    fn until(&self, path: &str, text: &str) -> u16 {
        wait_for(text, || {
            let (status, body) = self.get(path);
            body.contains(text).then_some(status)
        })
    }
}

fn value_in(metrics: &str, series: &str) -> Option<f64> {
    let mut lines = metrics.lines();
    let value = lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' '))?;
    Some(value.parse().unwrap())
}

#[test]
fn a_single_node_counts_its_requests_and_is_never_safe_to_stop() {
    let session = Session::with("health", &["--set", LISTENER]);
    let node = Monitored::of(&session.server);
    session.succeed(&["topic", "create", "orders"], b"");
    session.fail(&["topic", "create", "orders"]);
    session.succeed(&["produce", "orders"], b"one\n");

    let (_, metrics) = node.get("/metrics");
    let produce = r#"{listener="PLAINTEXT",request="Produce"}"#;
    let exists = r#"{listener="PLAINTEXT",request="CreateTopics",error="TOPIC_ALREADY_EXISTS"}"#;
    for series in [
        &format!("kafka_network_requestmetrics_requests_total{produce}"),
        &format!("milena_request_seconds_count{produce}"),
        &format!("kafka_network_requestmetrics_errors_total{exists}"),
        "kafka_controller_kafkacontroller_globalpartitioncount",
        r#"kafka_server_raftmetrics_current_state{current_state="leader"}"#,
        "milena_node_ready",
        ACTIVE,
    ] {
        assert_eq!(value_in(&metrics, series), Some(1.0), "{series}");
    }
    for series in [
        "process_open_fds",
        "process_resident_memory_bytes",
        "kafka_server_raftmetrics_append_records_rate",
        "milena_metadata_commit_seconds_count",
    ] {
        assert!(value_in(&metrics, series) > Some(0.0), "{series}");
    }

    let connections =
        r#"kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT"}"#;
    wait_for("the commands' connections end", || {
        (node.value(connections)? == 0.0).then_some(())
    });

    assert_eq!(node.get("/livez"), (200, "alive".to_owned()));
    assert_eq!(node.get("/readyz"), (200, "ready".to_owned()));
    assert_eq!(
        node.until("/safe-to-stop", "orders-0 would go offline"),
        503
    );
    assert_eq!(node.get("/other").0, 404);
    assert_eq!(node.send("POST /metrics HTTP/1.0\r\n").0, 405);
}

#[test]
fn a_node_that_waits_for_its_quorum_is_alive_but_not_ready() {
    for (role, reason) in [
        ("broker", "waiting for an active controller"),
        ("controller", "has no leader"),
    ] {
        let roles = [role, "controller", "controller"];
        let cluster = Cluster::new("waiting", &roles, |_, ports| {
            format!("{}\n{LISTENER}", Cluster::bootstrap(ports))
        });
        let voters = cluster.initial_controllers();
        cluster.format_all(&[
            "--cluster-id",
            &random_id(),
            "--initial-controllers",
            &voters,
        ]);

        let mut server = Server::begin(&cluster.members[0].config).started();
        server.wait_for("metrics at");
        let node = Monitored::of(&server);

        assert_eq!(node.until("/readyz", reason), 503);
        assert_eq!(node.get("/livez").0, 200);
        assert_eq!(node.until("/safe-to-stop", "not known to be safe"), 503);
        assert_eq!(node.value("milena_node_ready"), Some(0.0));
    }
}

#[test]
fn no_second_node_may_stop_until_the_first_is_back_in_sync() {
    let mut cluster = Cluster::new("safe-stop", &["broker,controller"; 3], |_, ports| {
        let bootstrap = Cluster::bootstrap(ports);
        format!("{bootstrap}\n{LISTENER}\ndefault.replication.factor=3\nmin.insync.replicas=2")
    });
    cluster.start_as_voters();
    wait_until("all brokers are known", || {
        let created = cluster.command(0, &["topic", "create", "orders"]);
        created.status.success()
    });

    let nodes = [0, 1, 2].map(|index| Monitored::of(cluster.server(index)));
    for node in &nodes {
        assert_eq!(node.until("/safe-to-stop", "safe to stop"), 200);
    }
    wait_for("one active controller", || {
        let active: Option<f64> = nodes.iter().map(|node| node.value(ACTIVE)).sum();
        (active? == 1.0).then_some(())
    });

    cluster.stop(2);
    for node in &nodes[..2] {
        let risk = "orders-0 would fall below min.insync.replicas";
        assert_eq!(node.until("/safe-to-stop", risk), 503);
        assert_eq!(node.get("/readyz").0, 200);
    }
    let fenced = "kafka_controller_kafkacontroller_fencedbrokercount 1";
    nodes[0].until("/metrics", fenced);

    cluster.start(&[2]);
    assert_eq!(nodes[0].until("/safe-to-stop", "safe to stop"), 200);
}

/// The settings of a node whose listeners all need SASL/PLAIN, and that has ACLs.
fn secured(ports: &[u16]) -> String {
    let jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required username=admin \
                password=admin-pw user_admin=admin-pw user_ann=ann-pw user_bob=bob-pw;";
    format!(
        "controller.quorum.voters=1@127.0.0.1:{}
         listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
         controller.listener.names=CONTROLLER
         inter.broker.listener.name=PLAINTEXT
         sasl.enabled.mechanisms=PLAIN
         sasl.mechanism.inter.broker.protocol=PLAIN
         sasl.mechanism.controller.protocol=PLAIN
         listener.name.plaintext.plain.sasl.jaas.config={jaas}
         listener.name.controller.plain.sasl.jaas.config={jaas}
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
         super.users=User:admin
         {LISTENER}",
        ports[0]
    )
}

#[test]
fn on_secured_nodes_metrics_need_describe_on_the_cluster_and_health_names_no_topic() {
    let roles = ["controller", "broker"];
    let mut cluster = Cluster::new("secured-metrics", &roles, |_, ports| secured(ports));
    cluster.format_all(&["--cluster-id", &random_id()]);
    cluster.start(&[0, 1]);

    let admin = cluster.members[0].config.with_file_name("admin");
    let login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\
                 sasl.jaas.config=PlainLoginModule required username=admin password=admin-pw;";
    fs::write(&admin, login).unwrap();
    for line in [
        "topic create wages",
        "acl allow ann --cluster --operation describe",
    ] {
        let mut command = milena(&[]);
        command
            .args(line.split(' '))
            .args(["-b", &cluster.address(1)]);
        command.env("MILENA_COMMAND_CONFIG", &admin).succeed();
    }

    let [controller, broker] = [0, 1].map(|index| Monitored::of(cluster.server(index)));
    for node in [&controller, &broker] {
        assert_eq!(node.until("/readyz", "ready"), 200);
        assert_eq!(node.get("/metrics").0, 401);
        assert_eq!(node.get_as("eve", "/metrics").0, 401);
        assert_eq!(node.get_as("bob", "/metrics").0, 403);
        assert_eq!(node.get_as("ann", "/metrics").0, 200);
    }

    let (status, anonymous) = broker.get("/safe-to-stop");
    assert!(
        status == 503 && anonymous.ends_with("in all: 1"),
        "{anonymous}"
    );
    assert!(!anonymous.contains("wages"), "{anonymous}");
    assert_eq!(broker.get_as("bob", "/safe-to-stop").0, 403);
    assert!(broker.get_as("ann", "/safe-to-stop").1.contains("wages-0"));

    // A wrong password at the listener for clients is counted.
    fs::write(&admin, login.replace("admin-pw", "guess")).unwrap();
    let mut guess = milena(&["topic", "list", "-b", &cluster.address(1)]);
    let guessed = guess.env("MILENA_COMMAND_CONFIG", &admin).feed("");
    assert!(!guessed.status.success());

    let failed = "kafka_server_socket_server_metrics_failed_authentication_total";
    let (_, metrics) = broker.get_as("ann", "/metrics");
    assert!(value_in(&metrics, &format!(r#"{failed}{{listener="PLAINTEXT"}}"#)) >= Some(1.0));
}

#[test]
fn a_setting_opens_the_metrics_of_a_node_with_users() {
    let users = "--set=milena.http.users=ann:ann-pw";
    let closed = Session::with("closed-metrics", &["--set", LISTENER, users]);
    let node = Monitored::of(&closed.server);
    assert_eq!(node.get("/metrics").0, 401);
    assert_eq!(node.get_as("ann", "/metrics").0, 200);
    assert_eq!(node.get("/livez").0, 200);

    let opening = "--set=milena.metrics.allow.anonymous=true";
    let open = Session::with("open-metrics", &["--set", LISTENER, users, opening]);
    assert_eq!(Monitored::of(&open.server).get("/metrics").0, 200);
}

#[test]
fn the_expiry_of_a_certificate_follows_its_file() {
    let scratch = Scratch::new("expiry");
    let folder = scratch.path();
    let renew = |days: u32| {
        let line = format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node \
             -days {days} -keyout key -out certificate"
        );
        foreign("openssl", "openssl")
            .args(line.split(' '))
            .current_dir(folder)
            .succeed();

        let parts = ["key", "certificate"].map(|name| fs::read(folder.join(name)).unwrap());
        fs::write(folder.join("node.pem"), parts.concat()).unwrap();
    };

    renew(2);
    let port = free_port();
    let settings = format!(
        "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:{port}
         ssl.keystore.location=node.pem
         {LISTENER}"
    );
    fs::write(folder.join("node.properties"), settings).unwrap();
    let mut serve = milena(&["serve", "--config", "node.properties"]);
    let server = Starting::of(serve.current_dir(folder)).serves();

    let node = Monitored::of(&server);
    let days_left = || {
        let series =
            r#"milena_certificate_expiry_timestamp_seconds{listener="SSL",store="keystore"}"#;
        let seconds = node.value(series)? - node.value("process_start_time_seconds")?;
        Some((seconds / 86_400.0).round())
    };
    assert_eq!(days_left(), Some(2.0));

    renew(30);
    wait_for("the new certificate", || {
        (days_left()? == 30.0).then_some(())
    });
}
