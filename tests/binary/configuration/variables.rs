//! Nodes that are secured by environment variables, as in Kafka's and Bitnami's images.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::support::{
    Run, Scratch, Server, Starting, assert_contains, foreign, free_port, milena, stderr,
};

const STORES: &str = "SSL_KEYSTORE_LOCATION=node.pem SSL_TRUSTSTORE_LOCATION=ca.crt";
const TLS: &str = "security.protocol=SSL ssl.truststore.location=ca.crt";
const CERTIFICATE: &str = "ssl.keystore.location=node.pem";
const JAAS_FILE: &str = "KAFKA_OPTS=-Djava.security.auth.login.config=jaas.conf";
const ANN: &str = r#"KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="word"; };"#;

/// `ca.crt`, and `node.key` and `node.crt` for 127.0.0.1, which `node.pem` has together.
pub fn make_certificates(folder: &Path) {
    const NEW: &str = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2";
    const NODE: &str = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
    openssl(
        folder,
        &format!("{NEW} -subj /CN=ca -keyout ca.key -out ca.crt"),
    );
    openssl(
        folder,
        &format!(
            "{NEW} -subj /CN=node {NODE} -CA ca.crt -CAkey ca.key -keyout node.key -out node.crt"
        ),
    );

    let parts = ["node.key", "node.crt"].map(|name| fs::read(folder.join(name)).unwrap());
    fs::write(folder.join("node.pem"), parts.concat()).unwrap();
}

fn openssl(folder: &Path, arguments: &str) {
    foreign("openssl", "openssl")
        .args(arguments.split(' '))
        .current_dir(folder)
        .succeed();
}

/// A node that is its own quorum, with one listener for the tests' clients.
struct Container {
    scratch: Scratch,
    /// `KAFKA_` or `KAFKA_CFG_`.
    prefix: &'static str,
    port: u16,
    /// `NAME=VALUE`, separated by blanks and without the prefix.
    keys: String,
}

impl Container {
    /// `listener` is the entry of the protocol map.
    fn new(name: &str, prefix: &'static str, listener: &str) -> Container {
        let port = free_port();
        let controller = free_port();
        let listener_name = listener.split_once(':').unwrap().0;
        let keys = format!(
            "NODE_ID=1 PROCESS_ROLES=broker,controller LOG_DIRS=data \
                CONTROLLER_LISTENER_NAMES=CONTROLLER
             CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:{controller} INTER_BROKER_LISTENER_NAME=INNER
             LISTENERS={listener_name}://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller},INNER://127.0.0.1:0
             LISTENER_SECURITY_PROTOCOL_MAP={listener},CONTROLLER:PLAINTEXT,INNER:PLAINTEXT"
        );
        let container = Container {
            scratch: Scratch::new(name),
            prefix,
            port,
            keys,
        };
        make_certificates(container.folder());
        container
    }

    fn folder(&self) -> &Path {
        self.scratch.path()
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.folder().join(name), text).unwrap();
    }

    /// `more` has further variables. Those that do not start with `KAFKA_` get the prefix.
    fn serve(&self, more: &str) -> Command {
        let mut command = milena(&["serve"]);
        command.env_clear().current_dir(self.folder());

        for variable in self.keys.split_whitespace().chain(more.split_whitespace()) {
            let (name, value) = variable.split_once('=').unwrap();
            let prefix = if name.starts_with("KAFKA_") {
                ""
            } else {
                self.prefix
            };
            command.env(format!("{prefix}{name}"), value);
        }

        command
    }

    fn start(&self, more: &str) -> Server {
        Starting::of(&mut self.serve(more)).serves()
    }

    /// The errors of a node that does not start.
    fn refusal(&self, more: &str) -> String {
        let mut command = self.serve(more);
        // A node that passes all checks ends too, with another message.
        let output = command.args(["--data", "ca.crt/data"]).feed("");
        assert!(!output.status.success());
        stderr(&output)
    }

    /// Whether a client with these settings is served. `false` means that the node has refused it.
    fn serves(&self, settings: &str) -> bool {
        self.write(
            "client.properties",
            &settings.replace('\\', "\\\\").replace(' ', "\n"),
        );
        let address = format!("127.0.0.1:{}", self.port);
        let mut list = milena(&[
            "topic",
            "list",
            "-b",
            &address,
            "--command-config",
            "client.properties",
        ]);
        let output = list.current_dir(self.folder()).feed("");

        let errors = stderr(&output);
        let is_refused = errors.to_lowercase().contains("authentication failed");
        assert!(output.status.success() || is_refused, "{errors}");
        output.status.success()
    }
}

fn login(mechanism: &str, user: &str, password: &str) -> String {
    format!(
        "security.protocol=SASL_PLAINTEXT sasl.mechanism={mechanism} sasl.username={user} \
         sasl.password={password}"
    )
}

/// Stops the node, and returns all that it has printed.
fn stop(mut server: Server) -> String {
    let said = std::mem::take(&mut server.said).join("\n");
    server.terminate();
    said + &server.ended().1
}

#[test]
fn a_security_variable_with_a_bad_value_stops_the_start() {
    let node = Container::new("bad-client-auth", "KAFKA_", "OUTER:SSL");
    for variable in [
        "KAFKA_SSL_CLIENT_AUTH",
        "KAFKA_CFG_SSL_CLIENT_AUTH",
        "KAFKA_TLS_CLIENT_AUTH",
    ] {
        for value in ["REQUIRED", "true", "\"required\""] {
            let errors = node.refusal(&format!("{STORES} {variable}={value}"));
            assert_contains(&errors, &format!("{variable}: Invalid value {value} for"));
        }
    }
}

#[test]
fn bitnamis_image_requires_client_certificates_unless_a_variable_says_otherwise() {
    let node = Container::new("bitnami-client-auth", "KAFKA_CFG_", "OUTER:SSL");
    for (variables, serves_everybody) in [
        ("KAFKA_TLS_CLIENT_AUTH=required", false),
        ("", false),
        ("KAFKA_TLS_CLIENT_AUTH=none", true),
        (
            "KAFKA_TLS_CLIENT_AUTH=none KAFKA_TLS_OUTER_CLIENT_AUTH=required",
            false,
        ),
    ] {
        let _server = node.start(&format!("{STORES} {variables}"));
        assert!(node.serves(&format!("{TLS} {CERTIFICATE}")), "{variables}");
        assert_eq!(node.serves(TLS), serves_everybody, "{variables}");
    }
}

#[test]
fn sasl_ssl_in_a_variable_names_that_listener() {
    let node = Container::new("bitnami-sasl-ssl", "KAFKA_CFG_", "SASL_SSL:SASL_SSL");
    node.write("jaas.conf", ANN);
    let _server = node.start(&format!(
        "{STORES} {JAAS_FILE} SASL_ENABLED_MECHANISMS=PLAIN \
         LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=required"
    ));

    let with_tls = |login: String| format!("{login} {TLS} security.protocol=SASL_SSL");
    let ann = with_tls(login("PLAIN", "ann", "word"));
    assert!(node.serves(&format!("{ann} {CERTIFICATE}")));
    assert!(!node.serves(&ann));
    assert!(!node.serves(&format!(
        "{} {CERTIFICATE}",
        with_tls(login("PLAIN", "user", "bitnami"))
    )));
}

#[test]
fn bitnamis_stores_are_found_in_its_directory() {
    let node = Container::new("bitnami-stores", "KAFKA_CFG_", "OUTER:SSL");
    let folder = node.folder();
    let errors = node.refusal("KAFKA_MOUNTED_CONF_DIR=.");
    assert_contains(&errors, "provide ./certs/kafka.keystore.jks");

    fs::create_dir(folder.join("certs")).unwrap();
    openssl(
        folder,
        "pkcs12 -export -in node.pem -passout pass:store-pw -out certs/kafka.keystore.jks",
    );
    openssl(
        folder,
        "pkcs8 -topk8 -in node.key -passout pass:store-pw -out certs/kafka.keystore.key",
    );
    fs::copy(
        folder.join("node.crt"),
        folder.join("certs/kafka.keystore.pem"),
    )
    .unwrap();
    fs::copy(
        folder.join("ca.crt"),
        folder.join("certs/kafka.truststore.pem"),
    )
    .unwrap();
    node.write("password", "\u{feff}store-pw\r\n");

    for variables in [
        "KAFKA_TLS_TYPE=PEM KAFKA_CERTIFICATE_PASSWORD=store-pw",
        "KAFKA_TLS_TRUSTSTORE_FILE=ca.crt KAFKA_CERTIFICATE_PASSWORD_FILE=password",
    ] {
        let server = node.start(&format!("KAFKA_MOUNTED_CONF_DIR=. {variables}"));
        assert!(node.serves(&format!("{TLS} {CERTIFICATE}")), "{variables}");
        assert!(!node.serves(TLS), "{variables}");

        let said = stop(server);
        assert!(
            !said.contains("store-pw") && !said.contains("PRIVATE KEY"),
            "{said}"
        );
    }
}

#[test]
fn bitnamis_users_log_in_with_plain_and_scram() {
    let node = Container::new("bitnami-users", "KAFKA_CFG_", "CLIENT:SASL_PLAINTEXT");
    let odd = r#"t"w\o=]}"#;
    node.write("passwords", &format!("one-pw,{odd}\n"));
    let server = node.start(
        "LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INNER:SASL_PLAINTEXT
         SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512 SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
         KAFKA_CLIENT_LISTENER_NAME=CLIENT KAFKA_CLIENT_USERS=ann,bo \
             KAFKA_CLIENT_PASSWORDS_FILE=passwords
         KAFKA_INTER_BROKER_USER=broker KAFKA_INTER_BROKER_PASSWORD=broker-pw \
             KAFKA_CONTROLLER_PASSWORD=quorum-pw
         KAFKA_CLUSTER_ID=5L6g3nShT-eMCtK--X86sw",
    );

    for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] {
        assert!(node.serves(&login(mechanism, "bo", odd)), "{mechanism}");
        assert!(
            !node.serves(&login(mechanism, "bo", "one-pw")),
            "{mechanism}"
        );
        assert!(
            !node.serves(&login(mechanism, "user", "bitnami")),
            "{mechanism}"
        );
    }
    assert!(node.serves(&login("SCRAM-SHA-512", "broker", "broker-pw")));
    assert!(!node.serves(&login("PLAIN", "controller_user", "quorum-pw")));

    let said = stop(server);
    assert_contains(&said, "cluster 5L6g3nShT-eMCtK--X86sw");
    assert!(
        !said.contains("-pw") && !said.contains("default password"),
        "{said}"
    );
    assert!(!said.contains("does not apply"), "{said}");
}

#[test]
fn bitnamis_default_user_logs_in_and_causes_a_warning() {
    let node = Container::new(
        "bitnami-default-user",
        "KAFKA_CFG_",
        "CLIENT:SASL_PLAINTEXT",
    );
    let server = node.start("");
    assert!(node.serves(&login("PLAIN", "user", "bitnami")));
    assert!(node.serves(&login("SCRAM-SHA-256", "user", "bitnami")));

    let said = stop(server);
    assert_contains(&said, "anybody can log in as `user`");
    assert_contains(&said, "KAFKA_CLIENT_PASSWORDS");

    // PLAIN follows the variable at once, but the users of SCRAM are stored.
    let server = node.start("KAFKA_CLIENT_PASSWORDS=word");
    assert!(node.serves(&login("PLAIN", "user", "word")));
    assert!(!node.serves(&login("PLAIN", "user", "bitnami")));

    let said = stop(server);
    assert_contains(
        &said,
        "`user` in the environment does not apply to SCRAM-SHA-256",
    );
}

#[test]
fn bitnamis_initial_controllers_become_the_voters() {
    let node = Container::new("bitnami-voters", "KAFKA_CFG_", "CLIENT:PLAINTEXT");
    let controller = node
        .keys
        .split_whitespace()
        .find_map(|key| key.split_once("VOTERS=1@"))
        .unwrap()
        .1;
    let directory = "JEXY6aqzQY-32P5TStzaFg";
    let _server = node.start(&format!(
        "CONTROLLER_QUORUM_VOTERS= CONTROLLER_QUORUM_BOOTSTRAP_SERVERS={controller}
         KAFKA_KRAFT_CLUSTER_ID=5L6g3nShT-eMCtK--X86sw \
             KAFKA_INITIAL_CONTROLLERS=1@{controller}:{directory}"
    ));

    let properties = fs::read_to_string(node.folder().join("data/meta.properties")).unwrap();
    assert_contains(&properties, &format!("directory.id={directory}"));
}

#[test]
fn a_lone_broker_needs_no_login_of_its_own() {
    let node = Container::new("lone-broker", "KAFKA_", "CLIENT:SASL_PLAINTEXT");
    node.write("jaas.conf", ANN);
    let variables =
        format!("{JAAS_FILE} INTER_BROKER_LISTENER_NAME=CLIENT SASL_ENABLED_MECHANISMS=PLAIN");

    let server = node.start(&variables);
    assert!(node.serves(&login("PLAIN", "ann", "word")));
    assert!(!node.serves(&login("PLAIN", "ann", "other")));
    assert!(stop(server).contains("cannot log in to other brokers"));

    // The second voter is never connected to, since the start ends before that.
    let voters = format!(
        "CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:{},2@127.0.0.1:{}",
        free_port(),
        free_port()
    );
    let output = node.serve(&format!("{variables} {voters}")).feed("");
    let errors = stderr(&output);
    assert_contains(&errors, r#"username="NAME""#);
}

#[test]
fn only_the_used_section_of_a_jaas_file_must_be_free_of_system_properties() {
    let node = Container::new("jaas-sections", "KAFKA_", "CLIENT:SASL_PLAINTEXT");
    let variables = format!("{JAAS_FILE} SASL_ENABLED_MECHANISMS=PLAIN");
    let module = r#"{ org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="${word}"; };"#;

    node.write(
        "jaas.conf",
        &format!("{ANN}\nClient {module}\nKafkaClient {module}\nother.KafkaServer {module}"),
    );
    let server = node.start(&variables);
    assert!(node.serves(&login("PLAIN", "ann", "word")));
    stop(server);

    node.write("jaas.conf", &format!("{ANN}\nclient.KafkaServer {module}"));
    let output = node.serve(&variables).feed("");
    let errors = stderr(&output);
    assert_contains(&errors, "has a value with ${…} for listener CLIENT");
}

#[test]
fn format_takes_the_short_options_of_kafka_storage() {
    let scratch = Scratch::new("format-short");
    let controller = format!("127.0.0.1:{}", free_port());
    let file = format!(
        "node.id=1\nlog.dirs=data\nlisteners=PLAINTEXT://127.0.0.1:0,CONTROLLER://{controller}\n"
    );
    fs::write(scratch.path().join("node.properties"), file).unwrap();

    for voters in [
        "-s".to_owned(),
        "-N".to_owned(),
        format!("-I 1@{controller}:JEXY6aqzQY-32P5TStzaFg"),
    ] {
        let line = format!("format -t q1Sh-9_ISia_zwGINzRvyQ -c node.properties -g {voters}");
        milena(&[])
            .args(line.split(' '))
            .current_dir(scratch.path())
            .succeed();

        let properties = fs::read_to_string(scratch.path().join("data/meta.properties")).unwrap();
        assert_contains(&properties, "cluster.id=q1Sh-9_ISia_zwGINzRvyQ");
        fs::remove_dir_all(scratch.path().join("data")).unwrap();
    }
}
