//! The budget for producer state slows a careless client, and nobody else.

use milena_batch::{BatchBuilder, Compression};
use milena_host::Host;
use milena_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence};
use serde_json::Value;

use crate::support::cluster::wait_for;
use crate::support::session::Session;
use crate::support::{host, rpc, wait_until};

#[test]
fn only_new_producers_of_the_careless_client_must_wait() {
    let host = host();
    let budget = ["--set", "milena.producer.state.max.entries=20"];
    let session = Session::with("producer-budget", &budget);
    session.succeed(&["topic", "create", "t"], b"");
    let send = |client_id: &str, id, sequence| produce(&host, &session, client_id, id, sequence);

    for id in 0..20 {
        assert_eq!(send(&format!("careless-{id}"), id, 0), Ok(id));
    }
    let refusal = (20..100).find_map(|id| send(&format!("careless-{id}"), id, 0).err());
    assert_eq!(refusal, Some(ErrorCode::NotEnoughReplicas.code()));
    assert_eq!(send("careless-0", 0, 0), Ok(0), "a retry is recognised");
    let offset = send("careless-0", 0, 1).unwrap();
    assert_eq!(send("shop", 200, 0), Ok(offset + 1));

    let output = session.run(&["doctor", "--json"], b"");
    let checkup: Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut findings = checkup["findings"].as_array().unwrap().clone();
    findings.retain(|finding| finding["code"] == "too-many-producers");
    assert_eq!(findings.len(), 1, "{checkup}");
    assert_eq!(
        findings[0]["what"],
        "broker 1 slows new producers of client careless-* of User:ANONYMOUS at 127.0.0.1"
    );

    // The entries that a start loads count too, so the client does not get the whole budget again.
    let Session { server, data } = session;
    server.kill();
    let session = Session::on(data, &budget);
    let send = |client_id: &str, id, sequence| produce(&host, &session, client_id, id, sequence);
    wait_for("the partition has a leader", || send("shop", 200, 1).ok());
    let refusal = (100..119).find_map(|id| send(&format!("careless-{id}"), id, 0).err());
    assert_eq!(refusal, Some(ErrorCode::NotEnoughReplicas.code()));

    session.succeed(&["topic", "delete", "t"], b"");
    session.succeed(&["topic", "create", "t"], b"");
    wait_for("the topic is back", || send("careless-22", 300, 0).ok());
    let mut new_ids = 301..;
    wait_until("the entries are freed", || {
        let mut burst = new_ids.by_ref().take(5);
        burst.all(|id| send("careless-22", id, 0).is_ok())
    });
}

/// Writes a record to the topic `t`. Returns its offset, or the error code.
fn produce(
    host: &Host,
    session: &Session,
    client_id: &str,
    producer_id: i64,
    sequence: i32,
) -> Result<i64, i16> {
    let runtime = host.runtime();
    let client = rpc::connect(host, &session.server.address, client_id);

    let mut batch = BatchBuilder::new(Compression::None).producer(
        ProducerId(producer_id),
        ProducerEpoch(0),
        Sequence(sequence),
    );
    batch.append(runtime.clock.wall(), None, Some(b"value"), &[]);
    let request = rpc::produce("t", batch.build(Offset(0)));

    let reply = host.block_on(client.call_at(11, &request)).unwrap();
    let answer = &reply.responses[0].partition_responses[0];
    match answer.error_code {
        0 => Ok(answer.base_offset),
        code => Err(code),
    }
}
