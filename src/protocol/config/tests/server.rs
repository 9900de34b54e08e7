//! Tests of whole configuration files: the typed values, or the error message with the line.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_config::{
    ClientAuth, ConfigSources, Dynamic, GroupConfig, HealingConfig, NodeSettings, Origin,
    RunningConfig, ServerConfig, broker_keys, describe_broker, describe_cluster, describe_group,
    own_keys, parse_properties, parse_set, topic_keys,
};
use milena_types::NodeId;

fn load(text: &str) -> (ServerConfig, Vec<String>) {
    ServerConfig::new(parse_properties(text, "server.properties").unwrap())
        .unwrap_or_else(|error| panic!("{error}"))
}

fn refused(text: &str) -> String {
    let settings = parse_properties(text, "server.properties").unwrap();
    ServerConfig::new(settings).unwrap_err().to_string()
}

#[test]
fn the_defaults_are_a_single_durable_node_on_the_loopback_address() {
    let (config, warnings) = load("");
    assert_eq!(warnings, [""; 0]);
    assert_eq!(config, ServerConfig::default());
    assert_eq!(config.node_id, NodeId(1));
    assert!(config.roles.broker && config.roles.controller);

    let listeners: Vec<String> = config.listeners.iter().map(|l| l.to_string()).collect();
    assert_eq!(listeners, ["PLAINTEXT://127.0.0.1:9092"]);
    assert_eq!(config.advertised_listeners, config.listeners);
    assert_eq!(config.inter_broker_listener_name, "PLAINTEXT");
    assert_eq!(
        (config.log_dirs.as_slice(), config.metadata_log_dir.as_str()),
        (&["./data".into()][..], "./data")
    );
    assert_eq!(config.queued_max_request_bytes, 268_435_456);
    assert_eq!(config.socket_request_max_bytes, 104_857_600);
    assert_eq!(config.connections.max, i32::MAX as usize);
    assert_eq!(config.connections_max_idle, Some(Duration::from_secs(600)));
    assert_eq!(config.topic_defaults.flush_messages, 1);
    assert_eq!(config.broker_heartbeat_interval, Duration::from_millis(500));
    assert_eq!(config.broker_session_timeout, Duration::from_secs(9));
    assert!(config.auto_create_topics);
}

#[test]
fn broker_id_is_another_name_of_node_id() {
    assert_eq!(load("broker.id=7\n").0.node_id, NodeId(7));
    assert_eq!(load("broker.id=7\nnode.id=7\n").0.node_id, NodeId(7));
    assert_eq!(
        load("broker.id=-1\nnode.id=3\n").0.node_id,
        NodeId(3),
        "-1 means not set"
    );

    let two = refused("broker.id=7\nnode.id=3\n");
    assert!(
        two.contains("broker.id: it must be the same as `node.id`, which is 3"),
        "{two}"
    );
}

#[test]
fn the_standard_authorizer_has_super_users() {
    let (config, _) = load(
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:ann; User:CN=a,O=b;\n",
    );
    assert_eq!(
        config.security.authorizer.unwrap().super_users,
        ["User:ann", "User:CN=a,O=b"]
    );
    assert_eq!(load("authorizer.class.name=\n").0.security.authorizer, None);
}

#[test]
fn a_super_user_that_names_nobody_gets_a_warning() {
    for (users, advice) in [
        ("User:admin, User:ann", Some("semicolons")),
        ("User:ann;user:admin", Some("as `User`")),
        ("User:admin User:ann", Some("semicolons")),
        ("\"User:admin\"", Some("quotes")),
        ("User: admin", Some("space")),
        ("User:CN=Ann Lee,OU=b;User:ann", None),
    ] {
        let (_, warnings) = load(&format!(
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
             super.users={users}\n"
        ));
        let warning = warnings.iter().find(|line| line.contains("super.users"));
        assert_eq!(warning.is_some(), advice.is_some(), "{users}");
        assert!(
            warning
                .zip(advice)
                .is_none_or(|(line, advice)| line.contains(advice))
        );
    }
}

#[test]
fn kafkas_combined_server_properties_are_accepted() {
    let (config, warnings) = load(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\n\
         listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ninter.broker.listener.name=PLAINTEXT\n\
         advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n\
         controller.listener.names=CONTROLLER\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n\
         num.network.threads=3\nnum.io.threads=8\nsocket.send.buffer.bytes=102400\n\
         socket.receive.buffer.bytes=102400\nsocket.request.max.bytes=104857600\n\
         log.dirs=/var/lib/kraft-combined-logs\nnum.partitions=1\nnum.recovery.threads.per.data.dir=1\n\
         offsets.topic.replication.factor=1\nshare.coordinator.state.topic.replication.factor=1\n\
         log.retention.hours=168\nlog.segment.bytes=1073741824\nlog.retention.check.interval.ms=300000\n",
    );
    assert_eq!(config.broker_listeners().count(), 1);
    assert_eq!(config.controller_listeners().count(), 1);
    assert_eq!(
        config.advertised_listeners.len(),
        1,
        "controller listeners are not advertised to clients"
    );
    assert_eq!(
        config.advertised_controllers[0].to_string(),
        "CONTROLLER://localhost:9093"
    );
    assert!(config.quorum.is_own, "no other node is configured");

    // a value equal to the default causes no warning
    assert_eq!(
        warnings,
        [
            "server.properties line 16: `num.recovery.threads.per.data.dir` is accepted and has no \
             effect in Milena yet",
        ]
    );
}

#[test]
fn separate_roles_and_a_quorum_of_three() {
    let three = "controller.quorum.bootstrap.servers=a:9093,b:9093,c:9093\n";
    let (config, _) = load(&format!(
        "{three}process.roles=controller\nlisteners=CONTROLLER://a:9093"
    ));
    assert!(config.roles.controller && !config.roles.broker && !config.quorum.is_own);

    assert_eq!(
        (
            config.broker_listeners().count(),
            config.inter_broker_listener_name.as_str()
        ),
        (0, "")
    );

    assert_eq!(config.advertised_controllers, config.listeners);
    let (config, _) = load(&format!(
        "{three}process.roles=broker\nlisteners=PLAINTEXT://b:9092"
    ));
    assert!(!config.roles.controller && !config.quorum.is_own);
    assert_eq!(config.quorum.servers().len(), 3);

    let voters = "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093\ncontroller.quorum.auto.join.enable=true\n";
    let (config, _) = load(&format!(
        "{voters}listeners=PLAINTEXT://:9092,CONTROLLER://:9093"
    ));
    assert_eq!(config.quorum.servers().len(), 3);
    assert!(config.quorum.auto_join && !config.quorum.is_own);
    assert_eq!(config.quorum.election_timeout, Duration::from_secs(1));
}

#[test]
fn a_node_that_no_other_node_can_join_has_one_replica_of_each_offset() {
    let replicas = |text: &str| load(text).0.groups.topic_replication_factor;
    assert_eq!(replicas(""), 1);
    assert_eq!(replicas("offsets.topic.replication.factor=3"), 3);
    assert_eq!(
        replicas("listeners=PLAINTEXT://:9092,CONTROLLER://:9093"),
        3,
        "as in Kafka"
    );
}

#[test]
fn a_bootstrap_server_on_another_host_is_another_node() {
    let listeners = "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n";
    let own = |server: &str| {
        let text = format!("{listeners}controller.quorum.bootstrap.servers={server}");
        load(&text).0.quorum.is_own
    };
    assert!(own("localhost:9093") && own("127.0.0.1:9093"));
    assert!(
        !own("elsewhere:9093") && !own("localhost:9094") && !own("localhost:9093,elsewhere:9093")
    );
}

#[test]
fn the_command_line_overrides_the_file() {
    let mut settings = parse_properties("num.partitions=3\nnode.id=5\n", "f").unwrap();
    settings.push(parse_set("num.partitions=7").unwrap());
    let (config, warnings) = ServerConfig::new(settings).unwrap();
    assert_eq!((config.num_partitions, config.node_id), (7, NodeId(5)));
    assert_eq!(
        config.settings.origin("num.partitions"),
        Origin::CommandLine
    );
    assert_eq!(config.settings.origin("log.dirs"), Origin::Default);
    assert!(warnings.is_empty());
}

#[test]
fn a_misspelt_key_that_guards_nothing_gets_a_warning() {
    let (config, warnings) = load("num.partition=3");
    assert_eq!(config.num_partitions, 1);
    assert_eq!(
        warnings,
        [
            "server.properties line 1: unknown key `num.partition` is ignored; did you mean \
             `num.partitions`?"
        ]
    );
}

#[test]
fn a_doubtful_value_with_which_kafka_starts_gets_a_warning() {
    for (text, part) in [
        ("broker.session.timeout.ms=400", "should be larger than"),
        ("replica.selector.class=my.Selector", "read from leaders"),
        ("default.replication.factor=-1", "between 1 and 32767"),
    ] {
        let (_, warnings) = load(text);
        assert!(warnings.concat().contains(part), "{text}: {warnings:?}");
    }
}

#[test]
fn misspelt_critical_keys_are_refused_with_line_and_suggestion() {
    for (wrong, meant) in [
        ("controller.quorum.voter", "controller.quorum.voters"),
        ("log.retention.hour", "log.retention.hours"),
        ("min.insync.replica", "min.insync.replicas"),
        (
            "log.cleaner.delete.retension.ms",
            "log.cleaner.delete.retention.ms",
        ),
        ("super.user", "super.users"),
        ("LOG_DIRS", "log.dirs"),
    ] {
        assert_eq!(
            refused(&format!("# a\n\n{wrong}=1\n")),
            format!("server.properties line 3: unknown key `{wrong}`; did you mean `{meant}`?")
        );
    }
}

#[test]
fn unknown_keys_are_ignored_with_warnings() {
    let (config, warnings) = load(
        "zookeeper.connect=localhost:2181\nlistener.name.plaintext.ssl.keystore.location=/x\ninter.broker.protocol.version=3.9\nprincipal.builder.class=a.b.C\nnum.partitions=1\nnum.partitions=2\njmx.port=9101\njmx.port=9102\nretention.ms=1\n  \
         1,1           Top\n",
    );
    assert_eq!(warnings.len(), 8, "{warnings:#?}");
    assert!(
        warnings[0].contains("line 1: `zookeeper.connect` is a key of an earlier Kafka release")
    );
    assert!(
        warnings[7].contains("ssl.keystore.location` has no effect, as PLAINTEXT is PLAINTEXT")
    );
    assert!(
        warnings[3]
            .contains("line 6: `num.partitions` was already set in server.properties line 5")
    );
    assert!(
        warnings[4].contains("line 8: `jmx.port` is not a broker key and is ignored, as in Kafka")
    );
    assert!(warnings[5].contains("line 9: `retention.ms` is a topic key"));
    assert!(warnings[6].contains("line 10: the line is not a broker setting"));
    assert_eq!(config.num_partitions, 2);
}

const SECURED: &str = "listeners=SASL_SSL://:1\nssl.keystore.location=/k\nsasl.enabled.mechanisms=PLAIN,OAUTHBEARER\n";

#[test]
fn unsupported_and_incomplete_security_settings_are_refused() {
    for (text, reason) in [
        ("authorizer.class.name=a.B", "cannot load Java classes"),
        ("principal.builder.class=a.B", "cannot load Java classes"),
        (
            "listener.name.sasl_ssl.ssl.engine.factory.class=a.B",
            "cannot load Java classes",
        ),
        ("ssl.keystore.location=", "needs a certificate"),
        (
            "ssl.keystore.key=hunter2",
            "ssl.keystore.certificate.chain must be set too",
        ),
        (
            "ssl.truststore.location=/t\nssl.truststore.certificates=hunter2",
            "both set",
        ),
        (
            "ssl.endpoint.identification.algorithm=none",
            "it must be https",
        ),
        (
            "sasl.enabled.mechanisms=PLAIN,GSSAPI",
            "GSSAPI (Kerberos) is not supported",
        ),
        ("sasl.enabled.mechanisms=", "set sasl.enabled.mechanisms"),
        (
            "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256",
            "must be in sasl.enabled.mechanisms",
        ),
        (
            "milena.http.ssl.key.password=hunter2",
            "milena.http.ssl.keystore.location must be set",
        ),
        (
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=ann",
            "User:ann",
        ),
    ] {
        let message = refused(&format!("{SECURED}{text}"));
        assert!(
            message.contains(reason) && !message.contains("hunter2"),
            "{text}: {message}"
        );
    }
}

#[test]
fn keys_of_a_mechanism_override_those_of_its_listener_and_of_the_node() {
    let (config, warnings) = load(&format!(
        "{SECURED}ssl.client.auth=required\nlistener.name.sasl_ssl.ssl.keystore.location=/own\n\
         connections.max.reauth.ms=1\nlistener.name.sasl_ssl.connections.max.reauth.ms=2\n\
         listener.name.sasl_ssl.oauthbearer.connections.max.reauth.ms=3\n\
         sasl.jaas.config=node\nlistener.name.sasl_ssl.sasl.jaas.config=listener\n\
         listener.name.sasl_ssl.plain.sasl.jaas.config=mechanism\nlistener.name.sasl.ssl.ssl.client.auth=none\n"
    ));
    let listener = &config.security.listeners["SASL_SSL"];
    let tls = listener.tls.as_ref().unwrap();
    assert_eq!(
        (tls.keystore_location.as_deref(), tls.client_auth),
        (Some("/own"), ClientAuth::None)
    );

    let facts = listener.sasl.iter().map(|sasl| {
        (
            sasl.max_reauth.unwrap().as_millis(),
            sasl.values.get("sasl.jaas.config").map(String::as_str),
        )
    });
    assert_eq!(
        facts.collect::<Vec<_>>(),
        [(2, Some("mechanism")), (3, None)]
    );
    assert_eq!(
        config.security.inter_broker.sasl.as_ref(),
        listener.sasl.first()
    );
    assert_eq!(warnings.len(), 4, "{warnings:#?}");
    assert!(
        warnings[1].contains("a SASL_SSL listener reads only"),
        "{warnings:#?}"
    );
    assert!(
        warnings[2].ends_with("`listeners` has no SASL.SSL"),
        "{warnings:#?}"
    );
}

#[test]
fn stores_of_a_listener_change_dynamically_and_secrets_are_never_shown() {
    let secrets = [
        "ssl.keystore.password",
        "delegation.token.secret.key",
        "listener.name.sasl_ssl.plain.sasl.jaas.config",
    ];
    let (config, _) = load(&format!(
        "{SECURED}{}",
        secrets.map(|key| format!("{key}=hunter2\n")).concat()
    ));
    let changes = [
        ("listener.name.sasl_ssl.ssl.keystore.location", "/new"),
        ("listener.name.sasl_ssl.ssl.keystore.password", "hunter3"),
    ];
    assert_eq!(config.settings.check_dynamic(changes), Ok(()));

    let kerberos = |value| {
        config
            .settings
            .check_dynamic([("sasl.kerberos.min.time.before.relogin", value)])
    };
    assert!(kerberos("58000").is_ok() && kerberos("soon").is_err());
    assert!(
        config
            .settings
            .check_dynamic([("ssl.keystore.location", "/new")])
            .is_err()
    );
    assert!(
        config
            .settings
            .check_dynamic([("listener.name.sasl_ssl.ssl.client.auth", "none")])
            .is_ok()
    );

    let own = changes
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect();
    let dynamic = Dynamic {
        own: &own,
        cluster: &BTreeMap::new(),
    };
    let changed = config.with_listeners_of(dynamic).unwrap();
    let tls = changed.security.listeners["SASL_SSL"].tls.clone().unwrap();
    assert_eq!(tls.keystore_password.unwrap().expose(), "hunter3");
    assert_eq!(
        changed.settings.get("ssl.keystore.location"),
        Some("/k"),
        "other listeners keep theirs"
    );

    let described = format!(
        "{:?} {:?}",
        describe_broker(&config.settings, dynamic),
        describe_cluster(&own)
    );
    assert!(described.contains("/new") && described.contains("plain.sasl.jaas.config"));
    assert!(!format!("{described} {config:?} {changed:?}").contains("hunter"));
}

#[test]
fn the_variables_of_kafkas_images_name_stores_passwords_and_the_jaas_file() {
    struct Secrets;
    impl ConfigSources for Secrets {
        fn variable(&self, _: &str) -> Option<String> {
            None
        }
        fn file(&self, path: &str) -> Result<Option<Vec<u8>>, String> {
            Ok((path == "/etc/kafka/secrets/creds").then(|| b"hunter2\n".to_vec()))
        }
    }

    let variables = [
        ("KAFKA_LISTENERS", "SASL_SSL://:1"),
        ("KAFKA_SASL_ENABLED_MECHANISMS", "SCRAM-SHA-256"),
        (
            "KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG",
            "entry",
        ),
        ("KAFKA_SSL_KEYSTORE_FILENAME", "kafka.jks"),
        ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "creds"),
        ("KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM", " "),
        (
            "KAFKA_OPTS",
            "-Xss1m -Djava.security.auth.login.config=/etc/jaas.conf -Da=b",
        ),
    ];
    let variables = variables.map(|(name, value)| (name.into(), value.into()));
    let node = NodeSettings::new(Vec::new(), variables, Vec::new(), &Secrets).unwrap();
    let (config, warnings) = ServerConfig::new(node.settings).unwrap();
    assert_eq!((warnings, node.warnings), (vec![], vec![]));

    let listener = &config.security.listeners["SASL_SSL"];
    let tls = listener.tls.clone().unwrap();
    assert_eq!(
        tls.keystore_location.as_deref(),
        Some("/etc/kafka/secrets/kafka.jks")
    );

    assert_eq!(
        (
            tls.keystore_password.unwrap().expose(),
            tls.checks_host_name
        ),
        ("hunter2", false)
    );

    assert_eq!(listener.sasl[0].values["sasl.jaas.config"], "entry");
    assert_eq!(config.security.jaas_file.as_deref(), Some("/etc/jaas.conf"));
}

#[test]
fn duplicate_list_items_are_ignored() {
    let (config, warnings) = load(
        "log.dirs=/a, \
         /b,/a\ncontroller.listener.names=CONTROLLER,CONTROLLER\nprocess.roles=broker,controller,broker\nlisteners=PLAINTEXT://127.0.0.1:9092,PLAINTEXT://127.0.0.1:9092\n",
    );
    assert_eq!(config.log_dirs, ["/a", "/b"]);
    assert_eq!(config.controller_listener_names, ["CONTROLLER"]);
    assert_eq!(config.listeners.len(), 1);
    assert_eq!(warnings.len(), 4, "{warnings:#?}");
    assert!(
        warnings
            .iter()
            .all(|warning| warning.ends_with("has duplicate entries, which are ignored"))
    );
}

#[test]
fn overridden_values_are_not_checked() {
    let mut settings = parse_properties("num.partitions=many\n", "f").unwrap();
    settings.push(parse_set("num.partitions=7").unwrap());
    assert_eq!(ServerConfig::new(settings).unwrap().0.num_partitions, 7);
}

/// Values that many keys accept, and that differ from most defaults.
const SAMPLES: &[&str] = &[
    "act",
    "true",
    "false",
    "0",
    "1",
    "2",
    "3",
    "7",
    "11",
    "100",
    "0.7",
    "1001",
    "4999",
    "5001",
    "45001",
    "100001",
    "8388609",
    "2000000000",
    "a",
    "/a,/b",
    "compact",
    "gzip",
    "LogAppendTime",
    "broker",
    "CLIENT",
    "localhost:9092",
    "2@a:1,1@b:2",
    "CLIENT:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "PLAINTEXT://127.0.0.1:9093",
    "PLAINTEXT://localhost:9092",
    "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "registry://:8081",
    "s3://bucket",
    "FULL",
    "range",
    "disabled",
    "",
    "required",
    "kafka",
    "User:a",
    "OAUTHBEARER",
    "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
];

/// Other settings that the key `name` needs to have an effect.
fn beside(name: &str) -> &'static str {
    match name {
        "compression.gzip.level" => "compression.type=gzip\n",
        "compression.lz4.level" => "compression.type=lz4\n",
        "compression.zstd.level" => "compression.type=zstd\n",
        "controller.quorum.voters" => "listeners=PLAINTEXT://:1,CONTROLLER://:2\n",
        "inter.broker.listener.name" => {
            "listeners=PLAINTEXT://:1,CLIENT://:2\n\
             listener.security.protocol.map=CLIENT:PLAINTEXT,PLAINTEXT:PLAINTEXT\n"
        }
        "process.roles" => "controller.quorum.bootstrap.servers=localhost:9092\n",
        "super.users" | "allow.everyone.if.no.acl.found" => {
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
        }
        "connections.max.reauth.ms"
        | "sasl.enabled.mechanisms"
        | "sasl.mechanism.inter.broker.protocol" => SECURED,
        "sasl.mechanism.controller.protocol" => {
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n"
        }
        name if name.starts_with("remote.log.") || name == "milena.remote.storage.cache.bytes" => {
            "milena.remote.storage.url=file:///tier\n"
        }
        name if name.starts_with("ssl.") => "listeners=SSL://:1\nssl.keystore.location=/k\n",
        name if name.starts_with("milena.http.ssl.") => "milena.http.ssl.keystore.location=/k\n",
        _ => "",
    }
}

#[test]
fn keys_have_an_effect_if_and_only_if_another_value_changes_the_configuration() {
    let typed = |text: &str| {
        let (mut config, _) = ServerConfig::new(parse_properties(text, "f").unwrap()).ok()?;

        // the limits for groups show only in groups with settings of their own
        let groups = ["", "0", "1", "2", "100", "1000", "2000000000"].map(|value| {
            let none = BTreeMap::new();
            let dynamic = Dynamic {
                own: &none,
                cluster: &none,
            };
            let all = describe_group(&config.settings, &none, dynamic);
            let names = all
                .iter()
                .map(|key| &*key.name)
                .chain(["streams.task.offset.interval.ms"]);
            let own = names
                .map(|name| (name.to_owned(), value.to_owned()))
                .collect();
            GroupConfig::new(&config.settings, &own)
        });

        let healing = HealingConfig::new(&config.settings, &BTreeMap::new());
        let mut running = RunningConfig::new(std::mem::take(&mut config.settings));
        running.settings = Default::default();
        Some((config, running, groups, healing))
    };

    // `milena-security` reads the keys of mechanisms, and a store needs two keys or has no type
    let is_apart = |name: &str| {
        (name.starts_with("sasl.")
            && beside(name).is_empty()
            && name != "sasl.server.max.receive.size")
            || ["store.type", "keystore.key", "certificate.chain"]
                .iter()
                .any(|end| name.ends_with(end))
    };

    // used before or after `ServerConfig` is built, or only checked against other settings
    const ELSEWHERE: [&str; 10] = [
        "security.inter.broker.protocol",
        "config.providers",
        "cordoned.log.dirs",
        "group.coordinator.rebalance.protocols",
        "listener.security.protocol.map",
        "milena.backup.config",
        "milena.backup.logins.enable",
        "milena.connect.allowed.paths",
        "milena.mirror.logins.dir",
        "remote.log.storage.manager.class.name",
    ];

    let mut wrong = Vec::new();
    for key in broker_keys()
        .chain(own_keys())
        .filter(|key| !ELSEWHERE.contains(&key.name()) && !is_apart(key.name()))
    {
        let beside = beside(key.name());
        let default = typed(beside).expect("the defaults are valid");
        let other = |value: &&str| {
            typed(&format!("{beside}{}={value}", key.name())).is_some_and(|other| other != default)
        };
        let changes = SAMPLES.iter().find(|value| other(value));
        if changes.is_some() != key.has_effect() {
            wrong.push(format!(
                "{}: has an effect: {}, changes something: {changes:?}",
                key.name(),
                key.has_effect()
            ));
        }
    }

    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn invalid_values_are_refused_with_key_value_and_reason() {
    for (text, sentence) in [
        (
            "num.partitions=zero",
            "server.properties line 1: Invalid value zero for configuration num.partitions: Not a \
             number of type INT",
        ),
        (
            "log.segment.bytes=100",
            "server.properties line 1: Invalid value 100 for configuration log.segment.bytes: \
             Value must be at least 1048576",
        ),
        (
            "controller.quorum.voters=2@a:1,3@b:1",
            "server.properties line 1: Invalid value 2@a:1,3@b:1 for configuration \
             controller.quorum.voters: this controller, node 1, is not among the voters",
        ),
    ] {
        assert_eq!(refused(text), sentence);
    }
}

#[test]
fn contradictory_settings_are_refused() {
    for (text, part) in [
        (
            "process.roles=broker",
            "needs this key or controller.quorum.voters",
        ),
        ("process.roles=", "process.roles"),
        (
            "process.roles=controller\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093",
            "only a controller must have only listeners",
        ),
        (
            "process.roles=broker\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n\
             controller.quorum.bootstrap.servers=a:1",
            "only a broker must have no listener",
        ),
        (
            "process.roles=broker\ncontroller.quorum.voters=1@a:1",
            "so it cannot be a voter",
        ),
        (
            "process.roles=king",
            "String must be one of: broker, controller",
        ),
        ("listeners=A:9092", "is not NAME://host:port"),
        (
            "listeners=A://:9092",
            "no entry in listener.security.protocol.map",
        ),
        ("listeners=PLAINTEXT://:1,PLAINTEXT://:2", "occurs twice"),
        (
            "listeners=PLAINTEXT://:1,CONTROLLER://:1",
            "two listeners have port 1",
        ),
        ("listeners=CONTROLLER://:9093", "not a controller's"),
        (
            "advertised.listeners=PLAINTEXT://0.0.0.0:9092",
            "not an address that clients can connect to",
        ),
        (
            "advertised.listeners=OTHER://a:1\nlistener.security.protocol.map=OTHER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "not among the listeners",
        ),
        (
            "inter.broker.listener.name=OTHER",
            "an advertised listener of this broker",
        ),
        ("controller.quorum.voters=2@a:1", "not among the voters"),
        (
            "controller.quorum.voters=1@a:1,1@b:1",
            "a voter occurs twice",
        ),
        (
            "controller.quorum.voters=1@a:1,2@b:1",
            "a controller in a cluster needs a listener",
        ),
        (
            "controller.quorum.bootstrap.servers=elsewhere:1234",
            "a controller in a cluster needs a listener",
        ),
        ("log.dirs=", "Configuration 'log.dirs' must not be empty"),
        (
            "queued.max.request.bytes=1000",
            "larger or equal to socket.request.max.bytes",
        ),
        (
            "log.retention.hours=0",
            "server.properties line 1: log.retention.ms must be unlimited (-1)",
        ),
        (
            "log.cleaner.max.compaction.lag.ms=1\nlog.cleaner.min.compaction.lag.ms=2",
            "min.compaction.lag.ms (2)",
        ),
    ] {
        let sentence = refused(text);
        assert!(sentence.contains(part), "{text}: {sentence}");
    }
}

#[test]
fn the_request_budget_is_at_least_the_largest_request() {
    let budget = |text| load(text).0.queued_max_request_bytes;
    assert_eq!(budget("socket.request.max.bytes=300000000"), 300_000_000);
    assert_eq!(
        budget("socket.request.max.bytes=1000\nqueued.max.request.bytes=2000"),
        2000
    );
    for no_limit in ["queued.max.request.bytes=-1", "queued.max.request.bytes=0"] {
        assert_eq!(budget(no_limit), 268_435_456);
    }
}

#[test]
fn passwords_are_not_shown_and_every_key_is_documented() {
    for key in broker_keys().chain(own_keys()).chain(topic_keys()) {
        assert!(key.documentation().ends_with('.'), "{}", key.name());
    }
    let (_, warnings) = load("ssl.key.password=hunter2");
    assert!(!warnings.concat().contains("hunter2"));
}
