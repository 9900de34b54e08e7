//! A Kafka client with a producer, a consumer, partition readers and administration. It works with
//! Milena and with Apache Kafka.
//!
//! In a tokio application, `milena_host::current()` is the runtime for it:
//!
//! ```
//! use milena_client::{Client, ClientConfig, Consumer, ConsumerConfig, NewTopic, OffsetReset};
//! use milena_client::{Producer, ProducerConfig, ProducerRecord, TopicName};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let host = milena_host::Host::new(milena_host::HostOptions::default())?;
//! # host.block_on(async {
//! let server = "localhost:9092";
//! # // This runs only with a server: `MILENA_SERVER=localhost:9092 cargo test --doc`.
//! # let Ok(server) = std::env::var("MILENA_SERVER") else { return Ok(()) };
//! let runtime = milena_host::current();
//! let client = Client::new(&runtime, vec![server.parse()?], ClientConfig::default());
//! client.create_topics(&[NewTopic::new("letters", 3, 1)]).await?;
//!
//! let producer = Producer::new(&client, ProducerConfig::default());
//! let sent = producer.send(ProducerRecord::new(TopicName::new("letters")?, "Dear Milena")).await?;
//! println!("stored at {:?}", sent.await?.offset);
//!
//! let mut config = ConsumerConfig::new("readers");
//! config.offset_reset = OffsetReset::Earliest;
//! let mut consumer = Consumer::new(&client, config);
//! consumer.subscribe(["letters"])?;
//! let record = consumer.next().await?;
//! println!("{} {}: {:?}", record.partition, record.offset, record.value);
//!
//! // This commits, so that the next member of the group continues after this record.
//! consumer.close().await?;
//! # Ok(())
//! # })
//! # }
//! ```
//!
//! [`TransactionalProducer`] writes to several partitions atomically, and processes records exactly
//! once.
//!
//! [`ShareConsumer`] uses topics as queues, with an acknowledgement for each record.
//!
//! [`ProducerProperties`] and [`ConsumerProperties`] read the settings from Kafka's property names,
//! such as `linger.ms`.
//!
//! For TLS and SASL, collect Kafka's keys in [`SecuritySettings`], load them, and pass the result
//! to [`Client::with_security`]. They need the cargo feature `security`, which is on by default.
//! With `default-features = false`, the client speaks plaintext only and compiles no TLS, HTTP or
//! cryptography.
//!
//! Errors say whether the same call may succeed later: see [`ClientError::is_retriable`] and
//! [`ConsumerError::is_retriable`].
//!
//! # Inside
//!
//! The client uses only the interfaces of `milena-runtime`, so the same code runs over real sockets
//! and in the simulator. Pure cores decide: `producer::core` about sequences, order, retries and
//! results, `consumer::membership` about the group, and `consumer::inbox` about positions and what
//! the application gets next. The code around them does I/O and keeps time. The client must never
//! report a record as delivered unless a broker acknowledged it, an idempotent producer must never
//! write a record twice, and a consumer must never skip a record.

mod admin;
mod client;
mod config;
mod connection;
mod consumer;
mod coordinator;
mod error;
mod fetch;
mod groups;
#[cfg(doctest)]
mod manual;
mod metadata;
mod producer;
mod properties;
#[cfg(feature = "registry-client")]
pub mod registry;
mod share;
#[doc(hidden)]
pub mod state_topic;
mod streams;
mod transaction;

pub use admin::brokers::{LogDir, RegisteredBroker};
pub use admin::configs::{ConfigChange, ConfigSetting, Configured, SettingSource};
pub use admin::partition_offsets::PerPartition;
pub use admin::reassign::{Move, Reassignment};
pub use admin::topics::{NewTopic, TopicCreated, TopicDeleted};
#[cfg(feature = "security")]
pub use admin::users::ScramUser;
pub use client::Client;
pub use config::{Acks, ClientConfig, HostPort, InvalidHostPort, ProducerConfig};
pub use connection::security::{OwnNode, SERVICE_CLIENT_ID, Security};
#[cfg(feature = "security")]
pub use connection::security_settings::{InvalidSecurity, SecuritySettings};
pub use consumer::{
    Assignor, Committer, Consumer, ConsumerConfig, ConsumerError, ConsumerEvent, ConsumerRecord,
    GroupMetadata, GroupProtocol, OffsetReset, RecordBatch, RecordStream,
};
pub use error::{ClientError, ProduceError};
pub use fetch::partition_reader::{FetchOptions, Fetched, OffsetAt, OffsetSpec, PartitionReader};
pub use fetch::session_reader::{FetchedPart, SessionReader};
pub use groups::calls::PerGroup;
pub use groups::description::{GroupDescription, GroupMember};
pub use groups::lag::{GroupLag, Lag, PartitionLag};
pub use groups::lag_time::LagTimes;
pub use groups::offsets::{CommittedOffset, CommittedOffsets};
pub use groups::share::{ShareOffset, ShareOffsets};
pub use groups::{GroupFilter, GroupListing, GroupState, GroupType, MemberRef, UnknownName};
pub use metadata::{Cluster, PartitionInfo, TopicInfo};
pub use producer::partitioner::{murmur2, partition_of_key};
pub use producer::{Delivered, Delivery, Payload, Producer, ProducerRecord};
pub use properties::{
    ClientProperties, ConsumerProperties, ProducerProperties, PropertyError,
    ShareConsumerProperties,
};
pub use share::{
    AcknowledgeError, Acknowledgement, AcquireMode, ShareConsumer, ShareConsumerConfig, ShareRecord,
};
pub use streams::{
    FetchedBatches, InternalTopic, StreamsAssignment, StreamsGroupDescription, StreamsGroupMember,
    StreamsMember, StreamsMemberConfig, StreamsStatus, StreamsTopology, Subtopology, TaskId, Tasks,
};
pub use transaction::{
    HangingTransaction, ProducerState, Transaction, TransactionConfig, TransactionDescription,
    TransactionError, TransactionFilter, TransactionListing, TransactionState,
    TransactionalProducer,
};

// The types of other crates that the signatures of this one name.
pub use bytes::Bytes;
pub use milena_batch::{Batch, BatchError, Compression, Header, Record};
#[cfg(feature = "security")]
pub use milena_config::ClientSecuritySettings;
pub use milena_rpc::{ClientSecurity, RpcClient, RpcConfig, RpcError};
pub use milena_runtime::{Lane, Runtime};
pub use milena_security::acl::{
    AclBinding, AclFilter, Operation, PatternType, Permission, ResourceType,
};
#[cfg(feature = "security")]
pub use milena_security::sasl::ScramMechanism;
pub use milena_types::{
    ErrorCode, HighWatermark, Isolation, LastStableOffset, LeaderEpoch, LogStartOffset, NodeId,
    Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, Timestamp, TopicId, TopicName,
    TopicPartition,
};
