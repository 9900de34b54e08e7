//! Tests of what quotas need from a server: muted connections, and connections above the rate of
//! their address.

use std::time::Duration;

use milena_rpc::{Limits, ListenerSecurity, RpcError};
use milena_wire::messages::metadata_request::MetadataRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_world::SteppedWorld;

use crate::secured::{PORT, Raw, Secured, encoded};

const SECOND: Duration = Duration::from_secs(1);

/// A connection that is muted for 20 seconds, with one more request in its buffer.
fn muted(test: &Secured) -> Raw {
    let raw = test.raw();
    let produce = ProduceRequest {
        acks: 0,
        timeout_ms: 20_000,
        ..Default::default()
    };

    raw.push(
        &[
            encoded(12, &produce),
            encoded(12, &MetadataRequest::default()),
        ]
        .concat(),
    );

    assert_eq!(test.calls(), ["Produce by User:ANONYMOUS"]);
    raw
}

#[test]
fn a_muted_connection_starts_no_request_and_is_not_idle() {
    let limits = Limits {
        idle: 5 * SECOND,
        ..Limits::default()
    };
    let test = Secured::on(
        SteppedWorld::new(),
        PORT,
        limits,
        ListenerSecurity::default(),
    );
    let raw = muted(&test);
    test.world.advance(19 * SECOND);
    assert!(test.calls().is_empty() && test.raw().is_served());
    test.world.advance(SECOND);
    assert!(raw.frame().is_some() && raw.is_served());
}

#[test]
fn a_muted_connection_with_a_full_buffer_is_closed_as_idle() {
    let limits = Limits {
        idle: 5 * SECOND,
        ..Limits::default()
    };
    let test = Secured::on(
        SteppedWorld::new(),
        PORT,
        limits,
        ListenerSecurity::default(),
    );
    let raw = muted(&test);
    raw.push(&encoded(12, &MetadataRequest::default()).repeat(5000));
    test.world.advance(4 * SECOND);
    assert_eq!(test.server.connections(), 1);
    test.world.advance(SECOND);
    assert_eq!(test.server.connections(), 0);
}

#[test]
fn a_client_waits_out_a_throttle_that_it_was_told_of() {
    let test = Secured::new(ListenerSecurity::default());
    let client = test.client("localhost", &[]).unwrap();
    let produce = |acks| ProduceRequest {
        acks,
        timeout_ms: 100_000,
        ..Default::default()
    };

    let (throttled, slow) = test.world.run(async move {
        client.call(&produce(2)).await.unwrap();
        (
            client.call(&MetadataRequest::default()).await,
            client.call(&produce(1)).await,
        )
    });
    assert!(throttled.is_ok(), "{throttled:?}");
    assert!(matches!(slow, Err(RpcError::TimedOut { .. })), "{slow:?}");
}

#[test]
fn muting_loses_no_request_and_delays_no_end() {
    let test = Secured::new(ListenerSecurity::default());
    drop(muted(&test));
    assert_eq!(test.calls(), ["Metadata by User:ANONYMOUS"]);
    assert_eq!(test.server.connections(), 0);

    let raw = muted(&test);
    test.world.start(test.server.stop());
    assert!(raw.is_closed());
}

#[test]
fn a_connection_above_the_rate_is_left_unread_and_closed_later() {
    let test = Secured::new(ListenerSecurity::default());
    *test.service.refuses.lock().unwrap() = Some(SECOND);
    let delayed: Vec<Raw> = (0..1000).map(|_| test.raw()).collect();
    assert!(
        test.raw().is_closed(),
        "the number of such connections is limited"
    );
    *test.service.refuses.lock().unwrap() = None;
    assert!(test.raw().is_served() && !delayed[0].is_served() && !delayed[0].is_closed());
    test.world.advance(SECOND);
    assert!(delayed.iter().all(Raw::is_closed));
}
