//! The budget for producer state slows a careless client, and nobody else.

use milena_batch::{BatchBuilder, Compression};
use milena_host::Host;
use milena_rpc::RpcClient;
use milena_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::{Records, Str};
use serde_json::Value;

use crate::support::cluster::wait_for;
use crate::support::session::Session;
use crate::support::{ANY_PORT, Server, host};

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
    let server = Server::start(data.path(), ANY_PORT, &budget);
    let session = Session { server, data };
    let send = |client_id: &str, id, sequence| produce(&host, &session, client_id, id, sequence);
    wait_for("the partition has a leader", || send("shop", 200, 1).ok());
    let refusal = (100..119).find_map(|id| send(&format!("careless-{id}"), id, 0).err());
    assert_eq!(refusal, Some(ErrorCode::NotEnoughReplicas.code()));

    session.succeed(&["topic", "delete", "t"], b"");
    session.succeed(&["topic", "create", "t"], b"");
    wait_for("the topic is back", || send("careless-22", 300, 0).ok());
    let mut new_ids = 301..;
    wait_for("the entries are freed", || {
        let mut burst = new_ids.by_ref().take(5);
        burst
            .all(|id| send("careless-22", id, 0).is_ok())
            .then_some(())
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
    let (address, port) = session.server.address.rsplit_once(':').unwrap();
    let connecting = RpcClient::connect(&runtime, address, port.parse().unwrap(), client_id);
    let client = host.block_on(connecting).unwrap();

    let mut batch = BatchBuilder::new(Compression::None).producer(
        ProducerId(producer_id),
        ProducerEpoch(0),
        Sequence(sequence),
    );
    batch.append(runtime.clock.wall(), None, Some(b"value"), &[]);
    let request = ProduceRequest {
        acks: -1,
        timeout_ms: 30_000,
        topic_data: vec![TopicProduceData {
            name: Str::from("t"),
            partition_data: vec![PartitionProduceData {
                records: Some(Records::from(batch.build(Offset(0)))),
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    };

    let reply = host.block_on(client.call_at(11, &request)).unwrap();
    let answer = &reply.responses[0].partition_responses[0];
    match answer.error_code {
        0 => Ok(answer.base_offset),
        code => Err(code),
    }
}
