//! Tests of the client against a secured listener: each protocol and mechanism, the messages for
//! mistakes, and the renewal of sessions.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use milena_rpc::{Limits, ListenerSecurity, RpcError};
use milena_runtime::io::AsyncWriteExt;
use milena_wire::Records;
use milena_wire::messages::metadata_request::MetadataRequest;
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_world::SteppedWorld;

use crate::secured::{PORT, Secured, TRUST, Users, assert_logged, log, sasl, sasl_only, tls};

type Pair = (&'static str, &'static str);

const SSL: Pair = ("security.protocol", "SSL");
const SASL_SSL: Pair = ("security.protocol", "SASL_SSL");
const SASL_PLAINTEXT: Pair = ("security.protocol", "SASL_PLAINTEXT");
const KEY: Pair = ("ssl.keystore.key", include_str!("certificates/ann.key"));
const CHAIN: Pair = (
    "ssl.keystore.certificate.chain",
    include_str!("certificates/ann.crt"),
);
const PLAIN: [Pair; 3] = [
    ("sasl.mechanism", "PLAIN"),
    ("sasl.username", "bob"),
    ("sasl.password", "bob-secret"),
];
const SCRAM: [Pair; 3] = [
    ("sasl.mechanism", "SCRAM-SHA-256"),
    ("sasl.username", "ann"),
    ("sasl.password", "first"),
];
const BEARER: [Pair; 2] = [
    ("sasl.mechanism", "OAUTHBEARER"),
    (
        "sasl.jaas.config",
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
         unsecuredLoginStringClaim_sub=\"eve\" unsecuredLoginLifetimeSeconds=\"20\";",
    ),
];

/// A listener with TLS, these settings, and SASL if `with_sasl`.
fn with_tls(settings: &[Pair], with_sasl: bool) -> Secured {
    let world = SteppedWorld::new();
    let sasl = with_sasl.then(|| sasl(Arc::default(), None));
    let security = ListenerSecurity {
        tls: Some(tls(&world, settings)),
        sasl,
        ..Default::default()
    };
    Secured::on(world, PORT, Limits::default(), security)
}

fn with_scram(max_reauth: Option<Duration>) -> (Secured, Arc<Users>) {
    let users = Arc::new(Users(Mutex::new(Some("first"))));
    let security = ListenerSecurity {
        sasl: Some(sasl(users.clone(), max_reauth)),
        ..Default::default()
    };
    (Secured::new(security), users)
}

/// The principal that the service sees of a client with these settings.
fn principal(test: &Secured, settings: &[&[Pair]]) -> String {
    test.metadata(&test.client("localhost", &settings.concat()).unwrap())
        .unwrap();
    test.calls()
        .pop()
        .unwrap()
        .strip_prefix("Metadata by ")
        .unwrap()
        .to_owned()
}

/// Why the authentication of a client with these settings fails.
fn refusal(test: &Secured, host: &'static str, settings: &[&[Pair]]) -> String {
    let error = test.client(host, &settings.concat()).unwrap_err();
    test.world.settle();
    assert!(error.is_authentication() && error.is_unsent(), "{error}");
    error.to_string()
}

#[test]
fn each_mechanism_gives_its_principal() {
    let (test, _) = with_scram(None);
    assert_eq!(principal(&test, &[&[SASL_PLAINTEXT], &PLAIN]), "User:bob");
    assert_eq!(principal(&test, &[&[SASL_PLAINTEXT], &SCRAM]), "User:ann");
    assert_eq!(principal(&test, &[&[SASL_PLAINTEXT], &BEARER]), "User:eve");
}

#[test]
fn a_client_certificate_gives_the_principal_only_without_sasl() {
    let requested = with_tls(&[("ssl.client.auth", "requested")], false);
    assert_eq!(principal(&requested, &[&[SSL, TRUST]]), "User:ANONYMOUS");
    assert_eq!(
        principal(&requested, &[&[SSL, TRUST, KEY, CHAIN]]),
        "User:CN=ann,O=Tests"
    );

    let required = ("ssl.client.auth", "required");
    let mapped = with_tls(
        &[
            required,
            ("ssl.principal.mapping.rules", "RULE:^CN=(.*?),.*$/$1/U"),
        ],
        false,
    );
    assert_eq!(principal(&mapped, &[&[SSL, TRUST, KEY, CHAIN]]), "User:ANN");

    let both = with_tls(&[required], true);
    assert_eq!(
        principal(&both, &[&[SASL_SSL, TRUST, KEY, CHAIN], &PLAIN]),
        "User:bob"
    );
    assert!(
        refusal(&both, "localhost", &[&[SASL_SSL, TRUST], &PLAIN])
            .contains("requires a client certificate")
    );
    assert_logged(&["milena::audit", "method=TLS", "no certificate"]);
}

#[test]
fn a_certificate_without_a_mapping_rule_is_refused() {
    let rules = ("ssl.principal.mapping.rules", "RULE:^CN=bob$/bob/");
    let test = with_tls(&[("ssl.client.auth", "required"), rules], false);
    assert!(test.client("localhost", &[SSL, TRUST, KEY, CHAIN]).is_err());
    assert_eq!(test.calls(), [""; 0]);
    assert_logged(&["milena::audit", "CN=ann,O=Tests"]);
}

#[test]
fn the_client_checks_the_certificate_of_the_server() {
    let test = with_tls(&[], false);
    let other = (
        "ssl.truststore.certificates",
        include_str!("certificates/other-ca.crt"),
    );
    let untrusted = refusal(&test, "localhost", &[&[SSL, other]]);
    assert!(
        untrusted.contains("localhost:9092") && untrusted.contains("trust"),
        "{untrusted}"
    );
    test.world.world().alias("elsewhere", test.world.node());

    let misnamed = refusal(&test, "elsewhere", &[&[SSL, TRUST]]);
    assert!(
        misnamed.contains("ssl.endpoint.identification.algorithm"),
        "{misnamed}"
    );
    assert_eq!(test.calls(), [""; 0]);
}

#[test]
fn the_wrong_protocol_for_a_port_is_named_on_both_sides() {
    assert!(
        refusal(&with_tls(&[], false), "localhost", &[])
            .contains("the server uses TLS on this port")
    );
    assert_logged(&["WARN", "the client does not use TLS"]);
    let open = Secured::new(ListenerSecurity::default());
    let sasl = Secured::new(sasl_only(None));

    // A SASL listener reads only the length of a frame. It closes with unread bytes, so its kernel
    // sends a reset.
    for (test, hint) in [(&open, "may not use TLS"), (&sasl, "connection reset")] {
        let error = test.client("localhost", &[SSL, TRUST]).unwrap_err();
        assert!(
            error.to_string().contains(hint) && error.is_unsent(),
            "{error}"
        );
        test.world.settle();
        assert_logged(&["WARN", "the other side uses TLS"]);
    }
    assert!(
        refusal(&open, "localhost", &[&[SASL_PLAINTEXT], &PLAIN])
            .contains("does not use SASL on this port")
    );
    let error = sasl
        .metadata(&sasl.client("localhost", &[]).unwrap())
        .unwrap_err();
    assert!(
        error.to_string().contains("if this port requires SASL"),
        "{error}"
    );
}

#[test]
fn a_failed_handshake_keeps_its_socket_for_the_delay() {
    let test = with_tls(&[], false);
    let runtime = test.world.runtime();
    let written = test.world.run(async move {
        let mut connection = runtime.network.connect("localhost", PORT).await.unwrap();
        let mut written = Vec::new();
        for _ in 0..3 {
            written.push(connection.write.write_all(b"no TLS record").await.is_ok());
            runtime.sleep(Duration::from_millis(60)).await;
        }
        written
    });
    assert_eq!(written, [true, true, false]);
}

#[test]
fn wrong_credentials_and_mechanisms_are_fatal() {
    let (test, users) = with_scram(None);
    let other = refusal(
        &test,
        "localhost",
        &[
            &[SASL_PLAINTEXT],
            &SCRAM,
            &[("sasl.mechanism", "SCRAM-SHA-512")],
        ],
    );

    assert!(
        other.ends_with("set sasl.mechanism to one of PLAIN, SCRAM-SHA-256, OAUTHBEARER"),
        "{other}"
    );

    for password in [Some("second"), None] {
        *users.0.lock().unwrap() = password;
        assert_eq!(
            refusal(&test, "localhost", &[&[SASL_PLAINTEXT], &SCRAM]),
            "authentication failed: Authentication failed during authentication due to invalid credentials with \
             SASL mechanism SCRAM-SHA-256"
        );
    }
}

#[test]
fn large_requests_pass_tls_through_a_narrow_window() {
    let test = with_tls(&[], false);
    let client = test.client("localhost", &[SSL, TRUST]).unwrap();
    let side = test.world.sides(PORT).pop().unwrap();
    side.window(7);
    side.window_up(1000);

    let records = Some(Records::from(Bytes::from(vec![7; 200_000])));
    let partition_data = vec![PartitionProduceData {
        records,
        ..Default::default()
    }];
    let topic_data = vec![TopicProduceData {
        partition_data,
        ..Default::default()
    }];
    let request = ProduceRequest {
        acks: 1,
        timeout_ms: 0,
        topic_data,
        ..Default::default()
    };

    test.world.run(async move {
        client.call(&request).await.unwrap();
        client
            .send(12, &ProduceRequest { acks: 0, ..request })
            .await
            .unwrap();
    });

    assert_eq!(
        test.calls()[1..],
        ["Produce by User:ANONYMOUS"; 2],
        "a request without a reply is flushed too"
    );
}

#[test]
fn sessions_are_renewed_while_requests_are_in_flight() {
    // the first session ends by the listener's limit, the second with its token
    for (max_reauth, login) in [(Some(Duration::from_secs(5)), &PLAIN[..]), (None, &BEARER)] {
        let test = Secured::new(sasl_only(max_reauth));
        let client = test
            .client("localhost", &[&[SASL_PLAINTEXT], login].concat())
            .unwrap();
        let runtime = test.world.runtime();
        let sender = client.clone();
        test.world.run(async move {
            let mut pending = Vec::new();
            for _ in 0..200 {
                let slow = ProduceRequest {
                    acks: 1,
                    timeout_ms: 700,
                    ..Default::default()
                };
                pending.push(sender.start(12, &slow).await.unwrap());
                runtime.sleep(Duration::from_millis(250)).await;
            }

            for reply in pending {
                reply.await.unwrap();
            }
        });

        test.world.advance(Duration::from_secs(100));
        test.metadata(&client)
            .expect("a session is renewed after a long pause too");

        assert_eq!(
            (
                test.calls().len(),
                test.world.sides(PORT).len(),
                log().len()
            ),
            (202, 1, 0)
        );
    }
}

#[test]
fn a_refused_renewal_lets_earlier_requests_complete() {
    let (test, users) = with_scram(Some(Duration::from_secs(10)));
    let client = test
        .client("localhost", &[&[SASL_PLAINTEXT], &SCRAM[..]].concat())
        .unwrap();
    *users.0.lock().unwrap() = None;

    let runtime = test.world.runtime();
    let (earlier, later) = test.world.run(async move {
        let slow = ProduceRequest {
            acks: 1,
            timeout_ms: 12_000,
            ..Default::default()
        };
        let earlier = client.start(12, &slow).await.unwrap();
        runtime.sleep(Duration::from_millis(9600)).await;
        let later = client.call(&MetadataRequest::default()).await;
        (earlier.await, later)
    });
    assert!(earlier.is_ok());

    let Err(RpcError::Authentication { reason }) = later else {
        panic!("{later:?}")
    };

    assert!(reason.contains("during re-authentication"), "{reason}");
    assert_eq!(test.calls()[1..], ["Produce by User:ann"]);
}
