//! Tests of the configuration from files and environments as they are used with Kafka, with the
//! real binary.

mod spoilt;
mod variables;

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use crate::support::{Run, Scratch, Starting, assert_contains, free_port, milena};

/// A single broker on a port that the system chooses.
const ALONE: &str =
    "process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://127.0.0.1:0\n";
const ENV: &str = "config.providers=env\n\
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n";

/// A directory in which nodes run with the same `server.properties`.
struct Place(Scratch);

impl Place {
    fn new(name: &str, file: impl AsRef<[u8]>) -> Place {
        let place = Place(Scratch::new(name));
        fs::write(place.path("server.properties"), file).expect("it can be written");
        place
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// `milena serve` in this directory, with only `variables` in the environment.
    fn serve(&self, variables: &[(&str, &str)]) -> Command {
        let mut command = milena(&["serve", "--config", "server.properties"]);
        command
            .env_clear()
            .envs(variables.iter().copied())
            .current_dir(self.0.path());
        command
    }

    /// Starts and stops a node. Returns its standard output and standard error.
    fn starts(&self, variables: &[(&str, &str)]) -> (Vec<String>, String) {
        let mut server = Starting::of(&mut self.serve(variables)).serves();
        let said = std::mem::take(&mut server.said);
        server.terminate();
        let (status, errors) = server.ended();
        assert!(status.success(), "{status}: {errors}");
        (said, errors)
    }

    /// The error of a node that does not start.
    fn refuses(&self, variables: &[(&str, &str)]) -> String {
        let said = self.serve(variables).outcome("").expect_err("it started");
        said.lines().last().expect("there is an error").to_owned()
    }

    /// `meta.properties` of the directory `name`.
    fn properties(&self, name: &str) -> String {
        fs::read_to_string(self.path(name).join("meta.properties")).expect("it is formatted")
    }
}

#[test]
fn keys_that_kafka_ignores_cause_a_warning_and_typing_errors_are_rejected() {
    let strange = "jmx.port=9101\nconfluent.license.topic.replication.factor=1\n\
        cruise.control.metrics.reporter.bootstrap.servers=127.0.0.1:9092\n\
        confluent.balancer.enable=true\n  1,1           Top\n";
    let place = Place::new("unknown-keys", format!("{ALONE}log.dirs=data\n{strange}"));
    let (_, errors) = place.starts(&[]);

    for (line, key) in [
        (5, "`jmx.port`"),
        (6, "`confluent."),
        (7, "`cruise."),
        (8, "`confluent.balancer."),
        (9, "the line is not a broker setting"),
    ] {
        let told = format!("server.properties line {line}: {key}");
        assert_eq!(errors.matches(&told).count(), 1, "{told}: {errors}");
    }

    let place = Place::new(
        "typing-error",
        format!("{ALONE}log.dirs=data\nlog.retention.hour=1\n"),
    );
    let said = place.refuses(&[]);
    assert!(
        said.ends_with(
            "line 5: unknown key `log.retention.hour`; did you mean `log.retention.hours`?"
        ),
        "{said}"
    );
    assert!(!place.path("data").exists());
}

#[test]
fn the_data_directory_can_come_from_a_config_provider() {
    let place = Place::new(
        "provider",
        format!("{ALONE}{ENV}log.dirs=${{env:DATA}}\nssl.key.password=${{env:KEY}}\n"),
    );
    let data = place.path("where-it-belongs");
    let data = data.to_str().expect("the scratch path is UTF-8");
    let (said, errors) = place.starts(&[("DATA", data), ("KEY", "hunter2")]);
    assert!(place.properties("where-it-belongs").contains("node.id=1"));
    assert!(!(said.concat() + &errors).contains("hunter2"));

    let said = place.refuses(&[]);
    assert_contains(
        &said,
        "`log.dirs` contains ${env:DATA}, but the environment variable DATA is not set",
    );
}

#[test]
fn common_file_encodings_are_supported() {
    let text = format!(
        "# Größe\r\n{}log.dirs=größe\r\n",
        ALONE.replace('\n', "\r\n")
    );
    let latin1 = text
        .chars()
        .map(|c| u8::try_from(c).expect("it is Latin-1"))
        .collect();
    let utf16 = std::iter::once(0xfeff)
        .chain(text.encode_utf16())
        .flat_map(u16::to_le_bytes)
        .collect();
    let marked = [b"\xef\xbb\xbf", text.as_bytes()].concat();
    let place = Place::new("encodings", "");

    for (name, bytes) in [
        ("Latin-1", latin1),
        ("UTF-16", utf16),
        ("marked UTF-8", marked),
        ("UTF-8", text.into_bytes()),
    ] {
        fs::write(place.path("server.properties"), bytes).expect("it can be written");
        place.starts(&[]);
        assert!(place.properties("größe").contains("node.id=1"), "{name}");
        fs::remove_dir_all(place.path("größe")).expect("it can be removed");
    }
}

#[test]
fn environment_variables_override_the_file_but_not_flags() {
    let place = Place::new(
        "environment",
        format!("{ALONE}log.dirs=data\nnum.partitions=2\n"),
    );
    let id = "5L6g3nShT-eMCtK--X86sw";
    let variables = [
        ("CLUSTER_ID", id),
        ("KAFKA_NUM_PARTITIONS", "3"),
        ("KAFKA_BROKER_RACK", "a"),
        ("KAFKA_SSL_KEY_PASSWORD", "hunter2"),
        ("KAFKA_HEAP_OPTS", "-Xmx1G"),
        ("KAFKA_HOME", "/opt/kafka"),
    ];
    let mut command = place.serve(&variables);
    let mut server = Starting::of(command.args(["--set", "broker.rack=b"])).serves();
    let settings = server
        .command(&["cluster", "settings", "--broker", "1", "--all", "--json"])
        .succeed();
    let value = |key: &str| {
        settings
            .split_once(&format!("{key:?}:{{"))?
            .1
            .split('}')
            .next()
    };
    for (key, expected) in [("num.partitions", "3"), ("broker.rack", "b")] {
        let value = value(key).expect("the broker shows it");
        assert!(
            value.contains(&format!("\"value\":{expected:?}")),
            "{key}: {value}"
        );
    }
    let said = std::mem::take(&mut server.said);
    server.terminate();
    let (_, errors) = server.ended();
    assert_eq!(
        said[..2],
        [
            "milena: KAFKA_NUM_PARTITIONS sets num.partitions=3",
            "milena: KAFKA_SSL_KEY_PASSWORD sets ssl.key.password"
        ]
    );
    assert_contains(
        &errors,
        "ignored environment variables whose names look like broker settings: KAFKA_HOME",
    );
    assert!(
        !errors.contains("HEAP") && !errors.contains("hunter2"),
        "{errors}"
    );
    assert!(
        place
            .properties("data")
            .contains(&format!("cluster.id={id}"))
    );

    let (_, errors) = place.starts(&[("CLUSTER_ID", "another")]);
    assert_contains(
        &errors,
        &format!("CLUSTER_ID=another is ignored: this node already belongs to cluster {id}"),
    );
}

#[test]
fn no_environment_variable_changes_the_directories_of_existing_data() {
    let place = Place::new("moved", format!("{ALONE}log.dirs=data\n"));
    place.starts(&[("KAFKA_LOG_DIRS", "first")]);
    assert!(
        !place.path("data").exists(),
        "a new node uses the directory in the variable"
    );
    place.starts(&[]);
    let before = crate::support::contents(&place.path("data"));

    for variable in [
        "KAFKA_LOG_DIRS",
        "KAFKA_METADATA_LOG_DIR",
        "KAFKA_CFG_LOG_DIRS",
    ] {
        let said = place.refuses(&[(variable, "second")]);
        assert_contains(
            &said,
            &format!("{variable} would make this node use another directory than data"),
        );
    }

    let said = place.refuses(&[("KAFKA_NODE_ID", "7")]);
    assert_contains(&said, "belongs to node 1, but this is node 7");
    assert_contains(&said, "KAFKA_NODE_ID");
    assert!(!place.path("second").exists());
    assert_eq!(crate::support::contents(&place.path("data")), before);
    place.starts(&[("KAFKA_LOG_DIRS", "./data")]);
}

#[test]
fn a_directory_of_an_older_kafka_gets_an_id_and_keeps_its_data() {
    let port = free_port();
    let voters = format!(
        "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:{port}\n\
         controller.quorum.voters=1@127.0.0.1:{port}\n"
    );
    let place = Place::new(
        "no-directory-id",
        format!("node.id=1\n{voters}log.dirs=data\n"),
    );

    let id = "5L6g3nShT-eMCtK--X86sw";
    let format = [
        "format",
        "--config",
        "server.properties",
        "--cluster-id",
        id,
    ];

    milena(&format).current_dir(place.0.path()).succeed();

    let run = |arguments: &[&str], input: &str| {
        let server = Starting::of(&mut place.serve(&[])).serves();
        let output = server.command(arguments).succeed_with(input);
        assert!(server.stop().success());
        output
    };
    run(&["produce", "letters"], "a\nb\n");

    let properties = place.properties("data");
    let is_kept = |line: &&str| !line.starts_with("directory.id=");
    let without: String = properties
        .lines()
        .filter(is_kept)
        .map(|line| format!("{line}\n"))
        .collect();
    assert_ne!(without, properties);
    fs::write(place.path("data/meta.properties"), without).expect("it can be written");
    assert_eq!(
        run(&["consume", "letters", "--from", "beginning", "--exit"], ""),
        "a\nb\n"
    );
    assert!(
        place.properties("data").contains("directory.id=")
            && place.properties("data") != properties
    );
}
