//! Which variables and unused keys stop a node, and which do not.

use milena_config::{ClientAuth, ConfigSources, NodeSettings, ServerConfig, parse_properties};

const TLS: &str = "listeners=SSL://:1\nssl.keystore.location=/k\nssl.truststore.location=/t\n";
const SASL: &str = "listeners=SASL_PLAINTEXT://:1\nsasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\n";

/// What `kafka-env.sh` of Bitnami's image exports.
const BITNAMIS_DEFAULTS: &str = "KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    KAFKA_CLIENT_USERS=user KAFKA_CLIENT_PASSWORDS=bitnami KAFKA_INTER_BROKER_USER=user
    KAFKA_INTER_BROKER_PASSWORD=bitnami KAFKA_CONTROLLER_USER=controller_user KAFKA_CONTROLLER_PASSWORD=bitnami
    KAFKA_TLS_TYPE=JKS KAFKA_TLS_CLIENT_AUTH=required KAFKA_TLS_TRUSTSTORE_FILE= KAFKA_CERTIFICATE_PASSWORD=
    KAFKA_CLUSTER_ID= KAFKA_INITIAL_CONTROLLERS= KAFKA_SKIP_KRAFT_STORAGE_INIT=false KAFKA_OPTS=
    KAFKA_ZOOKEEPER_PROTOCOL=PLAINTEXT KAFKA_ZOOKEEPER_TLS_TYPE=JKS KAFKA_MOUNTED_CONF_DIR=/bitnami/kafka/config";

/// What Kubernetes sets for services called `kafka`, `kafka-ssl` and `kafka-tls`.
const SERVICE_LINKS: &str =
    "KAFKA_PORT=tcp://10.0.0.1:9092 KAFKA_SERVICE_HOST=10.0.0.1 KAFKA_SERVICE_PORT=9092
    KAFKA_PORT_9092_TCP_PROTO=tcp KAFKA_SSL_PORT=tcp://10.0.0.2:9093 KAFKA_SSL_SERVICE_HOST=10.0.0.2
    KAFKA_SSL_SERVICE_PORT_TLS=9093 KAFKA_TLS_PORT_9093_TCP_ADDR=10.0.0.3";

const OF_CLIENTS: &str = "KAFKA_SECURITY_PROTOCOL=SASL_SSL KAFKA_SASL_MECHANISM=PLAIN KAFKA_SASL_USERNAME=ann
    KAFKA_SASL_PASSWORD=word KAFKA_SSL_CA_LOCATION=/ca KAFKA_SSL_KEY_LOCATION=/key KAFKA_SUPER_USER=ann";

struct Files;

impl ConfigSources for Files {
    fn variable(&self, _: &str) -> Option<String> {
        None
    }

    fn file(&self, path: &str) -> Result<Option<Vec<u8>>, String> {
        Ok(match path {
            "/empty" => Some(b"\n".to_vec()),
            "/mounted/server.properties" | "/with-jaas/kafka_jaas.conf" => Some(b"text".to_vec()),
            "/of-clients" => Some(b"KafkaClient {};".to_vec()),
            "/of-servers" => Some(b"KafkaServer {};".to_vec()),
            _ => None,
        })
    }
}

/// `variables` are separated by blanks.
fn settings(file: &str, variables: &str) -> Result<NodeSettings, String> {
    let pairs = variables
        .split_whitespace()
        .map(|variable| variable.split_once('=').unwrap());
    let variables = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
    NodeSettings::new(
        parse_properties(file, "f").unwrap(),
        variables,
        Vec::new(),
        &Files,
    )
    .map_err(|error| error.to_string())
}

fn load(file: &str, variables: &str) -> Result<ServerConfig, String> {
    let config = ServerConfig::new(settings(file, variables)?.settings);
    config
        .map(|(config, _)| config)
        .map_err(|error| error.to_string())
}

fn plain_entry(config: &ServerConfig) -> Option<&str> {
    config.security.listeners["SASL_PLAINTEXT"].sasl[0]
        .values
        .get("sasl.jaas.config")
        .map(String::as_str)
}

#[test]
fn variables_that_ask_for_nothing_change_nothing() {
    let blank = "KAFKA_SSL_KEYSTORE_FILENAME= KAFKA_SSL_KEY_CREDENTIALS= KAFKA_NUM_PARTITIONS=
        KAFKA_PRINCIPAL_BUILDER_CLASS= KAFKA_AUTHORIZER_CLASS_NAME= KAFKA_SSL_CLIENT_AUHT=";
    let authorizer =
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    for file in ["", TLS, SASL, authorizer] {
        for variables in [SERVICE_LINKS, OF_CLIENTS, blank] {
            assert_eq!(
                load(file, variables).unwrap().security,
                load(file, "").unwrap().security
            );
        }
    }

    let file = format!("{SASL}listener.name.sasl_plaintext.plain.sasl.jaas.config=entry");
    let config = load(
        &file,
        "KAFKA_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=",
    )
    .unwrap();
    assert_eq!(plain_entry(&config), Some("entry"));

    for without_tls in [
        BITNAMIS_DEFAULTS,
        "KAFKA_SSL_CLIENT_AUTH= KAFKA_SSL_TRUST_STORE_LOCATION=/t \
         KAFKA_SSL_KEY_CREDENTIALS=missing",
        "KAFKA_SSL_CLIENT_AUTH=false KAFKA_CLIENT_PASSWORDS_FILE=/missing KAFKA_TLS_TYPE=other",
    ] {
        assert_eq!(
            load("", without_tls).unwrap().security,
            ServerConfig::default().security
        );
    }
}

#[test]
fn two_variables_may_ask_for_the_same_in_other_words() {
    let maps = |apache: &str, bitnami: &str| {
        let name = "LISTENER_SECURITY_PROTOCOL_MAP";
        load(
            TLS,
            &format!("KAFKA_{name}={apache} KAFKA_CFG_{name}={bitnami}"),
        )
        .map(drop)
    };
    assert_eq!(
        maps(
            "SSL:SSL,CONTROLLER:PLAINTEXT",
            "CONTROLLER:PLAINTEXT,OLD:PLAINTEXT,ssl:SSL"
        ),
        Ok(())
    );
    assert!(
        maps("SSL:SSL", "SSL:SASL_SSL")
            .unwrap_err()
            .contains("another value")
    );

    let booleans =
        "KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=true KAFKA_CFG_ALLOW_EVERYONE_IF_NO_ACL_FOUND=TRUE";
    for variables in [booleans, "KAFKA_SSL_CLIENT_AUTHENTICATION=NONE"] {
        assert_eq!(
            load(TLS, variables).unwrap().security,
            load(TLS, "").unwrap().security
        );
    }
}

#[test]
fn requests_for_protection_that_would_be_lost_stop_the_start() {
    let unmapped = "listeners=A://:1,CONTROLLER://:2\nlistener.security.protocol.map=A:PLAINTEXT,CONTROLER:SSL";
    for (file, variables, reason) in [
        ("ssl.client.auth=required", "", "no listener uses TLS"),
        ("", "KAFKA_SSL_CLIENT_AUTH=true", "must be one of"),
        (
            "",
            "KAFKA_TLS_PLAINTEXT_CLIENT_AUTH=required",
            "PLAINTEXT is PLAINTEXT",
        ),
        (
            "",
            "KAFKA_AUTHORISER_CLASS_NAME=a.B",
            "`authorizer.class.name`",
        ),
        (
            "KAFKA_AUTHORIZER_CLASS_NAME=a.B",
            "",
            "`authorizer.class.name`",
        ),
        ("milena.http.auth=kafka", "", "not a key of HTTP listeners"),
        (
            "create.topic.policy.class.name=a.B",
            "",
            "cannot load Java classes",
        ),
        (unmapped, "", "none for CONTROLLER"),
        (
            "",
            "KAFKA_MOUNTED_CONF_DIR=/mounted",
            "name it with --config",
        ),
        (TLS, "KAFKA_SSL_CLIENT_AUTH=", "must be one of"),
        (
            TLS,
            "KAFKA_SSL_CLIENT_AUTH=none KAFKA_CFG_SSL_CLIENT_AUTH=required",
            "another value",
        ),
        (
            TLS,
            "KAFKA_SSL_CLIENT_AUTH_FILE=/empty",
            "`ssl.client.auth`",
        ),
        (
            TLS,
            "KAFKA_CFG_TLS_CLIENT_AUTH=required",
            "`ssl.client.auth`",
        ),
        (
            TLS,
            "KAFKA_TLS_CLIENT_AUTH_FILE=/missing",
            "must name a readable file",
        ),
        (
            TLS,
            "KAFKA_TLS_CLIENT_AUTH=none KAFKA_TLS_SLS_CLIENT_AUTH=required",
            "has no SLS",
        ),
        (TLS, "KAFKA_TLS_TYPE=DER", "JKS or PEM"),
        (TLS, "KAFKA_SSL_KEY_PASSWORD=\u{fffd}", "not UTF-8"),
        (
            TLS,
            "KAFKA_OPTS=-Dssl.client.auth=required",
            "has no effect",
        ),
        (
            TLS,
            "JAVA_TOOL_OPTIONS=-Dcom.sun.net.ssl.checkRevocation=true",
            "revoked certificates",
        ),
        (
            SASL,
            "KAFKA_CLIENT_USERS=ann,bo KAFKA_CLIENT_PASSWORDS=hunter2",
            "one password for each user",
        ),
        (
            SASL,
            "KAFKA_CLIENT_USERS=ann KAFKA_CLIENT_PASSWORDS=",
            "it is empty",
        ),
        (
            SASL,
            "KAFKA_CLIENT_USERS=ann KAFKA_CLIENT_PASSWORD=hunter2",
            "did you mean KAFKA_CLIENT_PASSWORDS",
        ),
        (
            SASL,
            "KAFKA_CLIENT_PASSWORDS_FILE=hunter2",
            "must name a readable file",
        ),
        (
            SASL,
            "KAFKA_CLIENT_PASSWORDS_FILE=/empty",
            "must name a readable file",
        ),
    ] {
        let message = load(file, variables).map(drop).expect_err(reason);
        assert!(
            message.contains(reason) && !message.contains("hunter2"),
            "{file} {variables}: {message}"
        );
    }
}

#[test]
fn keys_of_other_nodes_and_left_over_keys_do_not_stop_the_start() {
    let map = "listener.security.protocol.map=SSL:SSL,OUTER:SSL,CONTROLLER:PLAINTEXT\n";
    let entry = "listener.name.sasl_plaintext.plain.sasl.jaas.config=entry\n";
    for file in [
        format!("{TLS}{map}listener.name.outer.ssl.client.auth=required"),
        format!("{TLS}ssl.client.auth=required\nlistener.name.old.ssl.client.auth=required"),
        format!("{TLS}listener.name.old.plain.sasl.jaas.config=entry"),
        format!("{SASL}{entry}listener.name.old.plain.sasl.jaas.config=other"),
        format!("{SASL}listener.name.sasl_plaintext.gssapi.sasl.jaas.config=entry"),
        "process.roles=controller\nlisteners=CONTROLLER://:1\nssl.client.auth=required".to_owned(),
    ] {
        let (_, warnings) = ServerConfig::new(parse_properties(&file, "f").unwrap()).expect(&file);
        assert!(
            warnings
                .iter()
                .any(|warning| warning.contains("has no effect, as")),
            "{file}: {warnings:?}"
        );
    }
}

#[test]
fn the_default_password_never_stands_in_for_configured_logins() {
    let own_entry = "KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_SCRAM_SHA_256_SASL_JAAS_CONFIG=entry";
    let misspelt = "KAFKA_CFG_LISTENER_NAME_OTHER_PLAIN_SASL_JAAS_CONFIG=entry";
    let jaas_file = "KAFKA_OPTS=-Djava.security.auth.login.config=\"/jaas\"";
    for logins in [
        own_entry,
        misspelt,
        jaas_file,
        "KAFKA_MOUNTED_CONF_DIR=/with-jaas",
    ] {
        let node = settings(SASL, &format!("{BITNAMIS_DEFAULTS} {logins}")).unwrap();
        assert_eq!(node.first_start.scram_users, [], "{logins}");
        assert!(
            node.settings
                .iter()
                .all(|setting| !setting.value.contains("\"bitnami\"")),
            "{logins}"
        );
    }

    // The brokers' user has the same default name.
    let config = load(SASL, "KAFKA_CLIENT_PASSWORDS=word").unwrap();
    assert!(
        plain_entry(&config)
            .unwrap()
            .ends_with(r#"username="user" password="word" "user_user"="word";"#)
    );
    assert_eq!(
        plain_entry(&load(SASL, "").unwrap()),
        None,
        "the defaults are only for Bitnami's variables"
    );
}

#[test]
fn a_node_with_only_scram_gets_the_default_password_only_to_log_in_to_others() {
    let scram =
        "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1 KAFKA_CFG_SASL_ENABLED_MECHANISMS=SCRAM-SHA-256";
    let users = |more: &str| -> Vec<String> {
        let node = settings("", &format!("{scram} {more}")).unwrap();
        node.first_start
            .scram_users
            .into_iter()
            .map(|user| user.name)
            .collect()
    };
    assert_eq!(users(""), [""; 0]);
    assert_eq!(
        users("KAFKA_CLIENT_USERS= KAFKA_CLIENT_PASSWORDS="),
        [""; 0]
    );
    assert_eq!(
        users("KAFKA_CLIENT_USERS=ann KAFKA_CLIENT_PASSWORDS=word"),
        ["ann"]
    );

    let broker = "KAFKA_CFG_PROCESS_ROLES=broker KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=2@localhost:2";
    assert_eq!(users(broker), ["user"]);
    assert_eq!(
        users(&format!(
            "{broker} KAFKA_CFG_LISTENERS=PLAINTEXT://:3,SASL_PLAINTEXT://:1"
        )),
        [""; 0]
    );
}

#[test]
fn bitnamis_users_do_not_replace_those_of_a_jaas_file() {
    let with_file = |path: &str| {
        format!("KAFKA_CLIENT_PASSWORDS=word KAFKA_OPTS=-Djava.security.auth.login.config={path}")
    };
    assert_eq!(
        plain_entry(&load(SASL, &with_file("/of-servers")).unwrap()),
        None
    );
    assert!(
        plain_entry(&load(SASL, &with_file("/of-clients")).unwrap())
            .unwrap()
            .contains("word")
    );

    let warnings = settings(SASL, &with_file("/of-servers")).unwrap().warnings;
    assert!(
        warnings[0].contains("come from the JAAS file /of-servers"),
        "{warnings:?}"
    );
}

#[test]
fn options_of_the_jvm_and_bitnamis_defaults_yield_to_the_file() {
    let tls = |file: &str, variables: &str| {
        load(file, variables).unwrap().security.listeners["SSL"]
            .tls
            .clone()
            .unwrap()
    };
    let trust = "KAFKA_OPTS=-Djavax.net.ssl.trustStore=/jvm";
    let without_trust = "listeners=SSL://:1\nssl.keystore.location=/k";
    assert_eq!(
        tls(without_trust, trust).truststore_location.as_deref(),
        Some("/jvm")
    );
    assert_eq!(tls(TLS, trust).truststore_location.as_deref(), Some("/t"));

    let bitnami = "KAFKA_CFG_LISTENERS=SSL://:1";
    assert_eq!(tls(TLS, bitnami).client_auth, ClientAuth::Required);
    assert_eq!(
        tls(&format!("{TLS}ssl.client.auth=none"), bitnami).client_auth,
        ClientAuth::None
    );
    assert_eq!(
        tls(TLS, "KAFKA_LISTENERS=SSL://:1").client_auth,
        ClientAuth::None
    );
}
