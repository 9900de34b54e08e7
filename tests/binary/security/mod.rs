//! One secured node from end to end: SASL_SSL with SCRAM and ACLs, through our command line and
//! kcat, and its registry over https with the same users.

mod stores;

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::support::{Run, Scratch, Starting, assert_contains, foreign, free_port, milena};

/// The output of a command that succeeds, or the errors of one that fails.
pub(crate) fn run(command: &mut Command, folder: &Path, input: &str) -> Result<String, String> {
    command.current_dir(folder).outcome(input)
}

/// `ca.crt`, and `node.pem` with a key and a certificate for 127.0.0.1.
pub(crate) fn make_certificates(folder: &Path) {
    const NEW: &str = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2";
    const NODE: &str = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";

    for line in [
        format!("{NEW} -subj /CN=ca -keyout ca.key -out ca.crt"),
        format!(
            "{NEW} -subj /CN=node {NODE} -CA ca.crt -CAkey ca.key -keyout node.key -out node.crt"
        ),
    ] {
        run(
            foreign("openssl", "openssl").args(line.split(' ')),
            folder,
            "",
        )
        .unwrap();
    }

    let parts = ["node.key", "node.crt"].map(|name| fs::read(folder.join(name)).unwrap());
    fs::write(folder.join("node.pem"), parts.concat()).unwrap();
}

/// The node's file, and one for each client, as Notepad would save it. Returns the port for
/// clients.
fn write_files(folder: &Path) -> u16 {
    let port = free_port();
    let controller = free_port();
    let registry = free_port();
    let node = format!(
        "log.dirs=data
         listeners=SASL_SSL://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}
         listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
         controller.listener.names=CONTROLLER
         security.inter.broker.protocol=SASL_SSL
         sasl.enabled.mechanisms=SCRAM-SHA-512
         listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=\\
             org.apache.kafka.common.security.scram.ScramLoginModule required username=admin \
                 password=\"admin-pw\";
         ssl.keystore.location=node.pem
         ssl.truststore.location=ca.crt
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
         super.users=User:admin;User:ANONYMOUS
         group.initial.rebalance.delay.ms=0
         offsets.topic.num.partitions=1
         offsets.topic.replication.factor=1
         http.listeners=registry://127.0.0.1:{registry}
         milena.http.ssl.keystore.location=node.pem"
    );
    fs::write(folder.join("node.properties"), node).unwrap();

    for (file, user, password) in [
        ("admin", "admin", "admin-pw"),
        ("ann", "ann", "ann-pw"),
        ("guess", "ann", "wrong-pw"),
    ] {
        let client = format!(
            "\u{feff}bootstrap.servers=127.0.0.1:{port}
             security.protocol=SASL_SSL
             ssl.truststore.location=ca.crt
             sasl.mechanism=SCRAM-SHA-512
             sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
                 username=\"{user}\" password=\"{password}\";
             schema.registry.url=https://127.0.0.1:{registry}
             basic.auth.credentials.source=SASL_INHERIT"
        );
        fs::write(folder.join(file), client.replace('\n', "\r\n")).unwrap();
    }

    port
}

#[test]
fn a_command_warns_of_a_system_property_in_its_jaas_file() {
    let scratch = Scratch::new("jaas");
    let folder = scratch.path();
    fs::write(
        folder.join("client"),
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN",
    )
    .unwrap();

    // without a user name, the command ends before it connects
    fs::write(
        folder.join("jaas"),
        "KafkaClient { PlainLoginModule required password=\"${pw}\"; };",
    )
    .unwrap();

    let mut command = milena(&["topic", "list", "--command-config", "client"]);
    command.env("KAFKA_OPTS", "-Djava.security.auth.login.config=jaas");
    let errors = run(&mut command, folder, "").unwrap_err();
    assert_contains(&errors, "system properties are not supported");
}

#[test]
fn users_can_do_what_their_acls_allow_and_nothing_else() {
    let scratch = Scratch::new("security");
    let folder = scratch.path();
    make_certificates(folder);
    let port = write_files(folder);
    let format = "format --standalone --config node.properties --cluster-id c2VjdXJlZC1jbHVzdGVyIQ \
                  --add-scram SCRAM-SHA-512=[name=admin,password=admin-pw]";
    run(milena(&[]).args(format.split(' ')), folder, "").unwrap();
    let mut server =
        Starting::of(milena(&["serve", "--config", "node.properties"]).current_dir(folder))
            .serves();
    server.wait_for("registry at https://");
    let call = |file: &str, line: &str, input: &str| {
        run(
            milena(&[])
                .args(line.split(' '))
                .env("MILENA_COMMAND_CONFIG", file),
            folder,
            input,
        )
    };
    let refused = |file, line, input, reason: &str| {
        let errors = call(file, line, input).expect_err(line);
        assert!(
            errors.contains(reason) && !errors.contains("in time"),
            "{line}: {errors}"
        );
    };

    call("admin", "user create ann", "ann-pw\n").unwrap();
    assert!(
        call("admin", "user list --json", "")
            .unwrap()
            .contains(r#""name":"ann""#)
    );
    refused("guess", "topic list", "", "Authentication failed");
    refused("ann", "user list", "", "CLUSTER_AUTHORIZATION_FAILED");
    call("admin", "topic create orders", "").unwrap();
    refused(
        "ann",
        "produce orders",
        "refused\n",
        "TOPIC_AUTHORIZATION_FAILED",
    );

    call(
        "admin",
        "acl allow ann --producer --consumer --topic orders --group readers",
        "",
    )
    .unwrap();
    call("ann", "produce orders", "ours\n").unwrap();
    let kcat = format!(
        "-P -t orders -b 127.0.0.1:{port} -X security.protocol=SASL_SSL -X ssl.ca.location=ca.crt \
         -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=ann -X sasl.password=ann-pw"
    );
    run(
        foreign("kcat", "kcat").args(kcat.split(' ')),
        folder,
        "theirs\n",
    )
    .unwrap();
    assert_eq!(
        call(
            "ann",
            "consume orders --group readers --from beginning --exit",
            ""
        )
        .unwrap(),
        "ours\ntheirs\n"
    );
    refused(
        "ann",
        "consume orders --group others --from beginning --exit",
        "",
        "GROUP_AUTHORIZATION_FAILED",
    );

    let schema = r#"{"type":"record","name":"R","fields":[]}"#;
    call("ann", "schema register orders-value -", schema).unwrap();
    call("admin", "schema register wages-value -", schema).unwrap();
    refused(
        "ann",
        "schema show wages-value",
        "",
        "User:ann needs Describe on topic wages",
    );
    refused("guess", "schema list", "", "Unauthorized");
    let listed = call("ann", "schema list", "").unwrap();
    assert!(
        listed.contains("orders-value") && !listed.contains("wages-value"),
        "{listed}"
    );

    call(
        "admin",
        "acl remove ann --topic orders --operation write",
        "",
    )
    .unwrap();
    refused("ann", "produce orders", "refused\n", "write to no topic");
    refused(
        "ann",
        "schema register orders-value -",
        schema,
        "needs Write or Alter on topic orders",
    );
    call("admin", "user delete ann", "").unwrap();
    refused("ann", "topic list", "", "Authentication failed");

    server.terminate();
    let (status, log) = server.ended();
    assert!(status.success() && !log.contains("-pw"), "{log}");
    for line in ["denied api=registry", r#"principal="Service:registry""#] {
        assert!(log.contains(line), "the audit log lacks {line}: {log}");
    }
}
