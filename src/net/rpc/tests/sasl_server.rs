//! Tests of a SASL listener with a client that sends raw frames: the protocol, sessions, and what a
//! client can cost before it has authenticated.

use std::time::Duration;

use milena_rpc::{ConnectionLimits, ConnectionQuotas, Limits, ListenerSecurity, RequestMemory};
use milena_types::ErrorCode;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::metadata_request::MetadataRequest;
use milena_wire::messages::sasl_authenticate_request::SaslAuthenticateRequest;
use milena_world::SteppedWorld;
use proptest::prelude::*;

use crate::secured::{
    DELAY, PORT, Raw, Secured, assert_logged, encoded, handshake, log, plain, sasl_only,
};

const SESSION: Duration = Duration::from_secs(60);
const MS: Duration = Duration::from_millis(1);

fn bare(message: &[u8]) -> Vec<u8> {
    [&(message.len() as u32).to_be_bytes(), message].concat()
}

#[test]
fn the_service_sees_only_api_versions_before_the_login() {
    let test = Secured::new(sasl_only(None));
    let raw = test.raw();
    assert_eq!(
        raw.ask(3, &ApiVersionsRequest::default())
            .unwrap()
            .api_keys
            .len(),
        5
    );

    let answer = raw.log_in("ann", "ann-secret").unwrap();
    assert_eq!((answer.error_code, answer.session_lifetime_ms), (0, 0));
    assert!(raw.is_served());
    assert_eq!(
        test.calls(),
        ["ApiVersions by unauthenticated", "Metadata by User:ann"]
    );

    let again = raw.ask(1, &handshake("PLAIN")).unwrap();
    assert_eq!(
        again.error_code,
        ErrorCode::IllegalSaslState.code(),
        "a session without an end is not renewed"
    );
    assert_eq!(log(), [""; 0]);
}

#[test]
fn a_request_right_behind_the_login_is_not_lost() {
    let test = Secured::new(sasl_only(None));
    let raw = test.raw();
    raw.side.dribble(3);

    let metadata = encoded(12, &MetadataRequest::default());
    raw.push(
        &[
            encoded(1, &handshake("PLAIN")),
            encoded(0, &plain("bob", "bob-secret")),
            metadata,
        ]
        .concat(),
    );

    assert_eq!(test.calls(), ["Metadata by User:bob"]);
}

#[test]
fn version_0_of_the_handshake_is_followed_by_bare_frames() {
    let test = Secured::new(sasl_only(None));
    let good = test.raw();
    let bad = test.raw();
    for (raw, message) in [(&good, "\0ann\0ann-secret"), (&bad, "\0ann\0wrong")] {
        assert_eq!(raw.ask(0, &handshake("PLAIN")).unwrap().error_code, 0);
        raw.push(&bare(message.as_bytes()));
    }

    assert_eq!(good.frame().unwrap(), "");
    assert!(good.is_served());
    test.world.advance(DELAY);
    assert!(bad.frame().is_none() && bad.is_closed());
}

#[test]
fn a_failed_login_is_audited_and_answered_after_the_delay() {
    let test = Secured::new(sasl_only(None));
    let raw = test.raw();
    raw.ask(1, &handshake("PLAIN")).unwrap();

    raw.push(
        &[
            encoded(2, &plain("ann", "guessed")),
            encoded(2, &plain("ann", "ann-secret")),
        ]
        .concat(),
    );

    test.world.advance(DELAY - MS);
    assert!(raw.frame().is_none() && !raw.is_closed());
    test.world.advance(MS);
    let answer = raw.reply::<SaslAuthenticateRequest>(2).unwrap();
    assert_eq!(
        answer.error_code,
        ErrorCode::SaslAuthenticationFailed.code()
    );
    assert_eq!(
        answer.error_message.as_deref(),
        Some("Authentication failed: Invalid username or password")
    );
    assert!(
        raw.frame().is_none() && raw.is_closed(),
        "a connection has one attempt"
    );

    let lines = log();
    let start =
        "milena::audit: login-failed listener=SECURE method=PLAIN host=10.0.0.1 user=\"ann\": ";
    assert!(
        lines.len() == 1 && lines[0].contains(start) && !lines[0].contains("guessed"),
        "{lines:?}"
    );
}

#[test]
fn the_audit_log_has_a_rate_limit() {
    let test = Secured::new(ListenerSecurity {
        failure_delay: Duration::ZERO,
        ..sasl_only(None)
    });
    (0..130).for_each(|_| drop(test.raw().log_in("ann", "guessed")));
    let lines = log();
    let count = |text| lines.iter().filter(|line| line.contains(text)).count();
    assert_eq!((count("login-failed"), count("left out")), (100, 30));
    test.world.advance(Duration::from_secs(10));
    test.raw().log_in("ann\nforged", "guessed");
    assert_logged(&["suppressed=30", "user=\"ann?forged\""]);
}

#[test]
fn an_unknown_mechanism_gets_the_enabled_ones() {
    let test = Secured::new(sasl_only(None));
    let raw = test.raw();
    let answer = raw.ask(1, &handshake("GSSAPI")).unwrap();
    assert_eq!(
        answer.error_code,
        ErrorCode::UnsupportedSaslMechanism.code()
    );

    let names: Vec<&str> = answer.mechanisms.iter().map(|name| &**name).collect();
    assert_eq!(names, ["PLAIN", "SCRAM-SHA-256", "OAUTHBEARER"]);
    assert!(raw.is_closed());
    assert_logged(&["milena::audit", "\"GSSAPI\" is not enabled"]);
}

#[test]
fn requests_out_of_order_close_the_connection() {
    let test = Secured::new(sasl_only(None));
    let [early, unannounced, midway, twice] = [(); 4].map(|()| test.raw());
    assert!(!early.is_served() && early.is_closed());
    assert_logged(&["WARN", "Metadata without authenticating", "requires SASL"]);
    assert!(unannounced.ask(2, &plain("ann", "ann-secret")).is_none() && unannounced.is_closed());
    midway.ask(1, &handshake("PLAIN")).unwrap();
    assert!(!midway.is_served() && midway.is_closed());
    twice.ask(1, &handshake("PLAIN")).unwrap();
    assert_eq!(
        twice.ask(1, &handshake("PLAIN")).unwrap().error_code,
        ErrorCode::IllegalSaslState.code()
    );
    assert!(twice.is_closed());
    assert_eq!(test.calls(), [""; 0]);
}

#[test]
fn api_versions_in_the_middle_of_a_login_is_refused_with_an_answer() {
    let test = Secured::new(sasl_only(None));
    let raw = test.raw();
    raw.ask(1, &handshake("PLAIN")).unwrap();

    let answer = raw.ask(3, &ApiVersionsRequest::default()).unwrap();

    assert_eq!(answer.error_code, ErrorCode::IllegalSaslState.code());
    assert!(raw.is_closed());
    assert_eq!(test.calls(), [""; 0]);
}

#[test]
fn an_expired_session_is_closed_at_its_next_request_unless_it_is_renewed() {
    let test = Secured::new(sasl_only(Some(SESSION)));
    let expired = test.ann();
    let renewed = test.ann();
    let old = test.raw();
    old.ask(1, &handshake("PLAIN")).unwrap();
    assert_eq!(
        old.ask(0, &plain("ann", "ann-secret")).unwrap().error_code,
        0
    );
    test.world.advance(SESSION - MS);
    assert!(expired.is_served());
    test.world.advance(MS);
    assert!(!expired.is_closed());

    assert_eq!(
        renewed
            .log_in("ann", "ann-secret")
            .unwrap()
            .session_lifetime_ms,
        60_000
    );

    assert!(renewed.is_served() && !expired.is_served() && expired.is_closed());
    assert_logged(&["session has expired"]);
    assert!(
        !old.is_served(),
        "a client that cannot renew its session gets no longer one"
    );
    test.world.advance(SESSION);
    assert!(!renewed.is_served());
    assert_eq!(test.calls(), ["Metadata by User:ann"; 2]);
}

#[test]
fn a_renewal_keeps_the_principal_and_the_mechanism() {
    let test = Secured::new(sasl_only(Some(SESSION)));
    let refusal = |mechanism: &str, user: &str, password: &str| {
        let raw = test.ann();
        assert_eq!(raw.ask(1, &handshake(mechanism)).unwrap().error_code, 0);

        raw.push(
            &[
                encoded(2, &plain(user, password)),
                encoded(12, &MetadataRequest::default()),
            ]
            .concat(),
        );

        assert!(raw.frame().is_none(), "the answer is delayed");
        test.world.advance(DELAY);
        let answer = raw.reply::<SaslAuthenticateRequest>(2).unwrap();
        assert!(answer.error_code == ErrorCode::SaslAuthenticationFailed.code() && raw.is_closed());
        assert_logged(&["login-failed"]);
        answer.error_message.unwrap().to_string()
    };
    let other = refusal("PLAIN", "bob", "bob-secret");
    assert_eq!(
        other,
        "Cannot change principals during re-authentication from User.ann: User.bob"
    );
    assert!(refusal("PLAIN", "ann", "guessed").contains("Invalid username or password"));

    let changing = test.ann();
    changing.ask(1, &handshake("SCRAM-SHA-256")).unwrap();
    assert!(changing.ask(2, &plain("ann", "ann-secret")).is_none() && changing.is_closed());
    assert_logged(&["login-failed", "SCRAM-SHA-256"]);
    assert_eq!(test.calls(), [""; 0]);
}

#[test]
fn a_renewal_that_has_begun_admits_no_request_and_is_possible_once_a_second() {
    let test = Secured::new(sasl_only(Some(SESSION)));
    let midway = test.ann();
    let hasty = test.ann();
    midway.ask(1, &handshake("PLAIN")).unwrap();
    assert!(!midway.is_served() && midway.is_closed());
    hasty.log_in("ann", "ann-secret").unwrap();
    assert_eq!(
        hasty.ask(1, &handshake("PLAIN")).unwrap().error_code,
        ErrorCode::IllegalSaslState.code()
    );
    test.world.advance(Duration::from_secs(1));
    assert_eq!(hasty.log_in("ann", "ann-secret").unwrap().error_code, 0);
}

#[test]
fn a_login_has_a_deadline_and_a_limited_number_of_requests() {
    let test = Secured::new(sasl_only(None));
    let busy = test.raw();
    let slow = test.raw();
    let done = test.ann();
    let answered = (0..20)
        .map_while(|_| busy.ask(3, &ApiVersionsRequest::default()))
        .count();
    assert!(answered == 8 && busy.is_closed());
    assert_logged(&["more than 8 requests"]);
    slow.push(&100u32.to_be_bytes());

    for _ in 0..29 {
        test.world.advance(Duration::from_secs(1));
        slow.push(&[0]);
    }

    assert!(!slow.is_closed());
    test.world.advance(Duration::from_secs(1));
    assert!(slow.is_closed() && done.is_served());
    assert_eq!(
        log(),
        [""; 0],
        "a connection that only checks whether the node is alive causes no warning"
    );
}

#[test]
fn frames_before_the_login_are_limited_and_have_their_own_memory() {
    let memory = RequestMemory::new(1 << 20);
    let limits = Limits {
        memory: memory.clone(),
        ..Limits::default()
    };

    let test = Secured::on(SteppedWorld::new(), PORT, limits, sasl_only(Some(SESSION)));
    let announce = |after_handshake: bool, len: u32| {
        let raw = test.raw();
        if after_handshake {
            raw.ask(1, &handshake("PLAIN")).unwrap();
        }
        raw.push(&[&len.to_be_bytes()[..], &[0; 100]].concat());
        raw
    };
    assert!(
        announce(false, 16 * 1024 + 1).is_closed() && announce(true, 512 * 1024 + 1).is_closed()
    );

    let large: Vec<Raw> = (0..40).map(|_| announce(true, 512 * 1024)).collect();
    assert_eq!(
        large.iter().filter(|raw| raw.side.unread() == 0).count(),
        32,
        "16 MiB are read at a time"
    );
    assert_eq!(memory.free_bytes(), 1 << 20);

    let expired = test.ann();
    test.world.advance(SESSION);
    expired.push(&600_000u32.to_be_bytes());
    assert!(
        expired.is_closed(),
        "an expired session gets no memory for a large request"
    );
}

#[test]
fn the_oldest_unauthenticated_connection_makes_room_first() {
    let limits = Limits {
        max_connections: 3,
        ..Limits::default()
    };
    let test = Secured::on(SteppedWorld::new(), PORT, limits, sasl_only(None));
    let idle = test.ann();
    test.world.advance(Duration::from_secs(20));

    let oldest = test.raw();
    let younger = test.raw();
    oldest.ask(3, &ApiVersionsRequest::default()).unwrap();
    test.world.advance(Duration::from_secs(1));
    let second = test.ann();
    assert!(oldest.is_closed() && !younger.is_closed() && idle.is_served());

    let third = test.ann();
    let silent = test.raw();
    test.world.advance(Duration::from_secs(2));
    assert!(
        younger.is_closed() && idle.is_served() && third.is_served(),
        "clients that work keep their places"
    );
    drop(third);
    test.world.settle();
    test.world.advance(Duration::from_secs(1));
    assert!(test.ann().is_served() && silent.is_closed() && second.is_served());
}

#[test]
fn unauthenticated_connections_keep_neither_clients_nor_brokers_out_of_a_node() {
    let world = SteppedWorld::new();
    let quotas = ConnectionQuotas::new(
        &world.runtime(),
        ConnectionLimits {
            max: 2,
            ..Default::default()
        },
    );

    let limits = Limits {
        quotas: Some(quotas),
        ..Limits::default()
    };
    let clients = Secured::on(world.clone(), PORT, limits.clone(), sasl_only(None));

    let brokers = Secured::on(
        world.clone(),
        PORT + 1,
        Limits {
            is_protected: true,
            ..limits
        },
        sasl_only(None),
    );

    let client = clients.ann();
    let silent = clients.raw();
    let other = clients.raw();
    assert!(!silent.is_closed(), "a client has a second to log in");
    world.advance(Duration::from_secs(2));
    assert!(silent.is_closed());
    assert_eq!(other.log_in("ann", "ann-secret").unwrap().error_code, 0);

    let anonymous = brokers.raw();
    assert!(
        client.is_served() && other.is_served(),
        "only a broker that has logged in replaces a client"
    );
    drop(other);
    let other = clients.raw();
    assert!(!anonymous.is_closed(), "a broker has a second to log in");
    world.advance(Duration::from_secs(2));

    assert_eq!(other.log_in("ann", "ann-secret").unwrap().error_code, 0);
    assert!(anonymous.is_closed());
    let broker = brokers.ann();
    assert!(broker.is_served() && client.is_closed() != other.is_closed());
}

#[test]
fn a_stop_does_not_wait_for_logins() {
    let test = Secured::new(sasl_only(None));
    let silent = test.raw();
    test.world.start(test.server.stop());
    assert!(silent.is_closed());
}

/// Noise, frames of noise, and valid requests with one changed byte.
fn hostile_piece() -> impl Strategy<Value = Vec<u8>> {
    let noise = || prop::collection::vec(any::<u8>(), 0..60);
    let message = |bytes: Vec<u8>| SaslAuthenticateRequest {
        auth_bytes: bytes.into(),
        ..Default::default()
    };

    let mechanism = prop::sample::select(vec!["PLAIN", "SCRAM-SHA-256", "OAUTHBEARER"]);
    let valid = prop_oneof![
        4 => (0..2i16, mechanism).prop_map(|(version, name)| encoded(version, &handshake(name))),
        2 => (0..3i16, noise()).prop_map(move |(version, bytes)| encoded(version, &message(bytes))),
        1 => Just(encoded(2, &message(b"n,,n=ann,r=nonce".to_vec()))),
        1 => Just(encoded(2, &plain("ann", "guessed"))),
        1 => Just(encoded(3, &ApiVersionsRequest::default())),
        1 => Just(encoded(12, &MetadataRequest::default())),
    ];

    let changed = (valid.clone(), any::<prop::sample::Index>(), any::<u8>()).prop_map(
        |(mut bytes, at, byte)| {
            *at.get_mut(&mut bytes) = byte;
            bytes
        },
    );
    prop_oneof![1 => noise(), 1 => noise().prop_map(|bytes| bare(&bytes)), 5 => valid, 2 => changed]
}

proptest! {
    #[test]
    fn no_bytes_get_past_the_login(pieces in prop::collection::vec(hostile_piece(), 0..12), read in 1..200usize) {
        let test = Secured::new(sasl_only(Some(SESSION)));
        let raw = test.raw();
        raw.side.dribble(read);
        raw.push(&pieces.concat());
        test.world.advance(Duration::from_secs(30));
        prop_assert!(raw.is_closed());
        prop_assert!(test.calls().iter().all(|call| call == "ApiVersions by unauthenticated"));
        prop_assert!(raw.side.take(usize::MAX).len() < 4096 && log().len() <= 2);
        prop_assert_eq!((test.server.connections(), test.world.timers()), (0, 0));
    }
}
