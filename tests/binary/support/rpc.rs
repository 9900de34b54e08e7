//! Clients inside a test, and the requests that many tests send.

use milena_client::{Client, ClientConfig};
use milena_host::Host;
use milena_rpc::RpcClient;
use milena_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::{Records, Request, Str};

use super::PATIENCE;

/// Like `call` and `call_at`, but a lost connection fails the test.
pub trait Ask {
    async fn answer<R: Request>(&self, request: &R) -> R::Response;
    async fn answer_at<R: Request>(&self, version: i16, request: &R) -> R::Response;
}

impl Ask for RpcClient {
    async fn answer<R: Request>(&self, request: &R) -> R::Response {
        let answer = self.call(request).await;
        answer.unwrap_or_else(|error| panic!("{}: {error}", R::NAME))
    }

    async fn answer_at<R: Request>(&self, version: i16, request: &R) -> R::Response {
        let answer = self.call_at(version, request).await;
        answer.unwrap_or_else(|error| panic!("{} version {version}: {error}", R::NAME))
    }
}

pub fn connect(host: &Host, address: &str, client_id: &str) -> RpcClient {
    let (name, port) = address.rsplit_once(':').expect("it has a port");
    let runtime = host.runtime();
    let connecting = RpcClient::connect(&runtime, name, port.parse().unwrap(), client_id);
    host.block_on(connecting).expect("it listens")
}

/// A client with the defaults. Commas separate the addresses in `bootstrap`.
pub fn client(host: &Host, bootstrap: &str) -> Client {
    let addresses = bootstrap.split(',').map(|address| address.parse().unwrap());
    Client::new(
        &host.runtime(),
        addresses.collect(),
        ClientConfig::default(),
    )
}

/// Writes to partition 0, with `acks=all`.
pub fn produce(topic: &str, records: impl Into<Records>) -> ProduceRequest {
    ProduceRequest {
        acks: -1,
        timeout_ms: PATIENCE.as_millis() as i32,
        topic_data: vec![TopicProduceData {
            name: Str::copy_from(topic),
            partition_data: vec![PartitionProduceData {
                records: Some(records.into()),
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// Asks for an offset of partition 0, as a consumer does.
pub fn list_offsets(topic: &str, timestamp: i64) -> ListOffsetsRequest {
    ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: Str::copy_from(topic),
            partitions: vec![ListOffsetsPartition {
                timestamp,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// Asks for these topics, and allows their creation.
pub fn metadata(topics: &[&str]) -> MetadataRequest {
    let named = |name: &&str| MetadataRequestTopic {
        name: Some(Str::copy_from(name)),
        ..Default::default()
    };
    MetadataRequest {
        topics: Some(topics.iter().map(named).collect()),
        ..Default::default()
    }
}
