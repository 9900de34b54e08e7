//! Settings of the broker take effect when they are changed, and after a restart.

use std::net::TcpStream;
use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_host::Host;
use milena_rpc::RpcClient;
use milena_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence};
use milena_wire::Str;
use milena_wire::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest};

use super::{connect, port_of};
use crate::support::session::Session;
use crate::support::{Server, assert_contains, host, rpc, wait_until};

fn run(session: &Session, line: &str, input: &str) -> String {
    let arguments: Vec<&str> = line.split(' ').collect();
    session.succeed(&arguments, input.as_bytes())
}

#[test]
fn a_cleaner_that_sleeps_follows_a_shorter_backoff() {
    let session = Session::with(
        "dynamic-cleaner",
        &["--set", "log.cleaner.backoff.ms=86400000"],
    );
    let create = "topic create latest --set cleanup.policy=compact --set segment.ms=1 \
                  --set min.cleanable.dirty.ratio=0";
    run(&session, create, "");
    for record in ["a:old", "a:new", "b:1", "c:1"] {
        run(&session, "produce latest --key-separator :", record);
    }

    let read = || run(&session, "consume latest --from beginning --exit", "");
    assert!(read().contains("old"));
    run(
        &session,
        "cluster alter --set log.cleaner.backoff.ms=100",
        "",
    );
    wait_until("compaction", || !read().contains("old"));
}

/// Writes the first record of a producer to the topic `t`, as a client that adds partitions to its
/// transactions itself. Returns whether the broker took it.
fn produce(host: &Host, client: &RpcClient, transactional_id: Option<&str>) -> bool {
    let mut batch = BatchBuilder::new(Compression::None)
        .transactional(transactional_id.is_some())
        .producer(ProducerId(7), ProducerEpoch(0), Sequence(0));
    let now = host.runtime().clock.wall();
    batch.append(now, None, Some(b"value"), &[]);

    let mut request = rpc::produce("t", batch.build(Offset(0)));
    request.transactional_id = transactional_id.map(Str::copy_from);
    let reply = host.block_on(client.call_at(11, &request)).unwrap();
    reply.responses[0].partition_responses[0].error_code == ErrorCode::None.code()
}

#[test]
fn without_verification_a_partition_does_not_ask_the_coordinator() {
    let host = host();
    let session = Session::new("dynamic-verification");
    run(&session, "topic create t", "");
    let client = connect(&host, port_of(&session.server.address)).unwrap();
    assert!(!produce(&host, &client, Some("never-begun")));

    run(
        &session,
        "cluster alter --set transaction.partition.verification.enable=false",
        "",
    );
    assert!(produce(&host, &client, Some("never-begun")));
}

#[test]
fn producers_expire_by_the_changed_time() {
    let host = host();
    let often = ["--set", "producer.id.expiration.check.interval.ms=20"];
    let session = Session::with("dynamic-expiry", &often);
    run(&session, "topic create t", "");
    let client = connect(&host, port_of(&session.server.address)).unwrap();
    assert!(produce(&host, &client, None));

    let request = DescribeProducersRequest {
        topics: vec![TopicRequest {
            name: Str::from("t"),
            partition_indexes: vec![0],
            ..Default::default()
        }],
        ..Default::default()
    };
    let producers = || {
        let reply = host.block_on(client.call(&request)).unwrap();
        reply.topics[0].partitions[0].active_producers.len()
    };
    assert_eq!(producers(), 1);

    run(
        &session,
        "cluster alter --set producer.id.expiration.ms=1",
        "",
    );
    wait_until("the producer expires", || producers() == 0);
}

#[test]
fn connection_limits_apply_at_once_and_after_a_restart() {
    for key in [
        "max.connections",
        "max.connections.per.ip",
        "listener.name.plaintext.max.connections",
    ] {
        let host = host();
        let session = Session::new("dynamic-connections");
        let is_limited = |server: &Server| {
            let open = || TcpStream::connect(&server.address).unwrap();
            let _crowd: Vec<TcpStream> = (0..4).map(|_| open()).collect();

            // The connection is closed at the limit of its address, and waits at the others.
            let runtime = host.runtime();
            let port = port_of(&server.address);
            let connected = host.block_on(async {
                let connecting = RpcClient::connect(&runtime, "127.0.0.1", port, "limits-test");
                runtime.timeout(Duration::from_secs(1), connecting).await
            });
            !matches!(connected, Ok(Ok(_)))
        };

        wait_until(key, || !is_limited(&session.server));
        run(&session, &format!("cluster alter --set {key}=3"), "");
        wait_until(key, || is_limited(&session.server));

        session.server.kill();
        let server = Server::with(session.data.path(), &[]);
        assert!(is_limited(&server), "{key}");
    }
}

#[test]
fn a_key_without_effect_is_shown_with_its_source_and_logged_once() {
    let session = Session::new("dynamic-threads");
    run(&session, "cluster alter --set background.threads=12", "");
    run(
        &session,
        "cluster alter --broker 1 --set num.replica.fetchers=2",
        "",
    );

    let all = run(&session, "cluster settings --broker 1 --all", "");
    for (key, source) in [
        ("background.threads ", "all brokers"),
        ("num.replica.fetchers ", "broker 1"),
        ("listeners ", "its start"),
        ("num.io.threads ", "default"),
    ] {
        let line = all.lines().find(|line| line.starts_with(key)).unwrap();
        assert!(line.trim_end().ends_with(source), "{line}");
    }

    session.server.terminate();
    let (_, log) = session.server.ended();
    assert_eq!(log.matches("has no effect").count(), 1, "{log}");
    assert_contains(&log, "`background.threads` has no effect");
}
