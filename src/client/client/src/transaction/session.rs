//! A producer's conversation with its transaction coordinator.
//!
//! Each transaction has an epoch of its own, so that a request that arrives late never becomes a
//! part of the next one (KAFKA-17754). With version 2 of the protocol (KIP-890), EndTxn returns the
//! next epoch. With version 1, and after errors, InitProducerId does. Every request may be
//! repeated, so every call may be cancelled.

use milena_probe::{always, reachable};
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, ProducerEpoch, ProducerId, TopicPartition};
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::{Request, Str};

use super::error::needs_new_epoch;
use super::offsets;
use crate::connection::known_coordinators::Coordinator;
use crate::coordinator::has_moved;
use crate::producer::{Identity, InTransaction};
use crate::{
    Client, ClientError, CommittedOffsets, GroupMetadata, Producer, TransactionConfig,
    TransactionError,
};

/// A version of the protocol, and the newest versions of requests that belong to it.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Protocol {
    produce: i16,
    offset_commit: i16,
    end: i16,
}

const VERSION_1: Protocol = Protocol {
    produce: 11,
    offset_commit: 4,
    end: 4,
};
const VERSION_2: Protocol = Protocol {
    produce: i16::MAX,
    offset_commit: 5,
    end: i16::MAX,
};
/// Later versions of AddPartitionsToTxn are for brokers.
const NEWEST_ADD_PARTITIONS: i16 = 3;

/// What has happened under the current epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// Nothing.
    Unused,
    /// The coordinator may have an open transaction.
    Open,
    /// The next transaction needs a new epoch.
    Spent,
    /// There will be no new epoch.
    Fenced,
}

/// Sends requests to the coordinator of one transactional id.
pub(super) struct Link {
    client: Client,
    id: Str,
    /// The coordinator that gave the last answer.
    pub(super) coordinator: Option<Coordinator>,
    /// How often the last request was sent.
    attempts: u32,
}

impl Link {
    pub(super) fn new(client: &Client, id: &str) -> Link {
        Link {
            client: client.clone(),
            id: Str::copy_from(id),
            coordinator: None,
            attempts: 0,
        }
    }

    /// Sends `request` in a version up to `newest`, until it succeeds or fails permanently. `code`
    /// finds the error code in a response.
    pub(super) async fn call<R: Request>(
        &mut self,
        doing: &str,
        newest: i16,
        request: &R,
        code: fn(&R::Response) -> Option<i16>,
    ) -> Result<R::Response, ClientError> {
        let what = format!("{doing} (transactional id {:?})", &*self.id);
        let client = self.client.clone();
        let mut retry = client.retry(what.clone());
        self.attempts = 0;

        loop {
            let error = match self.attempt(newest, request).await {
                Err(error) => error,
                Ok(reply) => match code(&reply) {
                    Some(0) => return Ok(reply),
                    Some(code) => ClientError::api(&what, code),
                    None => ClientError::Incomplete(what.clone()),
                },
            };
            if has_moved(&error) {
                self.coordinator = None;
            }

            retry.after(error, None).await?;
        }
    }

    async fn attempt<R: Request>(
        &mut self,
        newest: i16,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let coordinator = match self.coordinator.take() {
            Some(known) => known,
            None => self.client.find_transaction_coordinator(&self.id).await?,
        };
        let coordinator = self.coordinator.insert(coordinator);
        let connection = self.client.coordinator_connection(coordinator).await?;

        let version = connection.versions().pick_up_to::<R>(newest)?;
        self.attempts += 1;
        Ok(connection.call_at(version, request).await?)
    }

    /// Asks for the epoch after `current`. Without one, it fences whichever producer has the id.
    pub(super) async fn next_epoch(
        &mut self,
        current: Identity,
        timeout_ms: i32,
    ) -> Result<Identity, ClientError> {
        let (producer_id, producer_epoch) = current;
        let request = InitProducerIdRequest {
            transactional_id: Some(self.id.clone()),
            transaction_timeout_ms: timeout_ms,
            producer_id: producer_id.get(),
            producer_epoch: producer_epoch.get(),
            ..Default::default()
        };

        let reply = self
            .call("asking for a producer epoch", i16::MAX, &request, |reply| {
                Some(reply.error_code)
            })
            .await?;
        Ok((
            ProducerId(reply.producer_id),
            ProducerEpoch(reply.producer_epoch),
        ))
    }
}

/// The state of a transactional producer.
pub(super) struct Session {
    link: Link,
    config: TransactionConfig,
    protocol: Protocol,
    identity: Identity,
    stage: Stage,
    /// The number of the latest transaction.
    number: u64,
    /// Sends the records of the latest transaction.
    records: Option<Producer>,
}

impl Session {
    pub(super) fn new(client: &Client, mut config: TransactionConfig) -> Session {
        config.producer.delivery_timeout = config.producer.delivery_timeout.min(config.timeout);
        Session {
            link: Link::new(client, &config.id),
            config,
            protocol: VERSION_1,
            identity: (ProducerId::NONE, ProducerEpoch::NONE),
            stage: Stage::Spent,
            number: 0,
            records: None,
        }
    }

    /// Selects the version of the protocol.
    pub(super) async fn negotiate(&mut self) -> Result<(), ClientError> {
        let request = ApiVersionsRequest {
            client_software_name: Str::from_static("milena"),
            client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
            ..Default::default()
        };
        let reply = self
            .link
            .call("reaching the coordinator", i16::MAX, &request, |reply| {
                Some(reply.error_code)
            })
            .await?;

        let feature = reply
            .finalized_features
            .iter()
            .find(|feature| feature.name == "transaction.version");

        if let Some(feature) = feature
            && feature.max_version_level >= 2
            && self.config.max_version >= 2
        {
            self.protocol = VERSION_2;
        }

        Ok(())
    }

    /// Ends what is left of the last transaction, and gets an unused epoch.
    pub(super) async fn prepare(&mut self) -> Result<(), TransactionError> {
        self.abort().await?;
        if self.stage == Stage::Spent {
            let timeout_ms = i32::try_from(self.config.timeout.as_millis()).unwrap_or(i32::MAX);
            match self.link.next_epoch(self.identity, timeout_ms).await {
                Ok(identity) => {
                    self.identity = identity;
                    self.stage = Stage::Unused;
                }
                Err(error) => match error.code() {
                    Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch) => {
                        reachable!("a transactional producer learns that it is fenced");
                        self.stage = Stage::Fenced;
                    }
                    _ => return Err(error.into()),
                },
            }
        }

        match self.stage {
            Stage::Fenced => Err(TransactionError::Fenced {
                id: self.config.id.clone(),
            }),
            _ => Ok(()),
        }
    }

    /// Returns the number of a new transaction, and the producer for its records.
    pub(super) async fn begin(&mut self) -> Result<(u64, Producer), TransactionError> {
        self.prepare().await?;
        always!(
            self.stage == Stage::Unused,
            "each transaction has an epoch of its own"
        );

        let transaction = InTransaction {
            id: self.link.id.clone(),
            identity: self.identity,
            newest_produce: self.protocol.produce,
        };
        let records = Producer::start(
            &self.link.client,
            self.config.producer.clone(),
            Some(transaction),
        );

        self.number += 1;
        Ok((self.number, self.records.insert(records).clone()))
    }

    /// Whether no transaction has begun after the one with this number.
    pub(super) fn is_current(&self, number: u64) -> bool {
        self.number == number
    }

    /// Comes before the first record for a partition.
    pub(super) async fn add_partition(
        &mut self,
        partition: &TopicPartition,
    ) -> Result<(), ClientError> {
        self.stage = Stage::Open;
        if self.protocol == VERSION_2 {
            // The leader of the partition adds it.
            return Ok(());
        }

        let (producer_id, producer_epoch) = self.identity;
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.link.id.clone(),
            v3_and_below_producer_id: producer_id.get(),
            v3_and_below_producer_epoch: producer_epoch.get(),
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: Str::from(&partition.topic),
                partitions: vec![partition.partition.get()],
                ..Default::default()
            }],
            ..Default::default()
        };

        let doing = format!("adding {partition} to the transaction");
        self.link
            .call(&doing, NEWEST_ADD_PARTITIONS, &request, |reply| {
                let topic = reply.results_by_topic_v3_and_below.first()?;
                Some(topic.results_by_partition.first()?.partition_error_code)
            })
            .await?;
        Ok(())
    }

    pub(super) async fn send_offsets(
        &mut self,
        member: &GroupMetadata,
        offsets: &CommittedOffsets,
    ) -> Result<(), TransactionError> {
        if offsets.is_empty() {
            return Ok(());
        }

        self.stage = Stage::Open;
        if self.protocol == VERSION_1 {
            let (producer_id, producer_epoch) = self.identity;
            let request = AddOffsetsToTxnRequest {
                transactional_id: self.link.id.clone(),
                producer_id: producer_id.get(),
                producer_epoch: producer_epoch.get(),
                group_id: Str::copy_from(&member.group),
                ..Default::default()
            };

            self.link
                .call(
                    "adding a group to the transaction",
                    i16::MAX,
                    &request,
                    |reply| Some(reply.error_code),
                )
                .await?;
        }

        for request in offsets::requests(&self.link.id, self.identity, member, offsets) {
            offsets::send(&self.link.client, &request, self.protocol.offset_commit).await?;
        }

        Ok(())
    }

    /// Commits. All records are acknowledged.
    pub(super) async fn commit(&mut self) -> Result<(), TransactionError> {
        if self.stage != Stage::Open {
            return Ok(());
        }
        let Err(error) = self.end(true).await else {
            return Ok(());
        };

        // A refusal proves only that the last attempt did not commit. An earlier one may have
        // committed before the producer was fenced.
        let is_refusal = error.code().is_some_and(needs_new_epoch);
        let refused_attempts = u32::from(is_refusal);
        let may_have_committed = self.link.attempts > refused_attempts;
        if may_have_committed {
            reachable!("a producer does not know whether its transaction is committed");
            return Err(TransactionError::InDoubt(error));
        }

        Err(error.into())
    }

    /// Aborts the open transaction, if there is one.
    pub(super) async fn abort(&mut self) -> Result<(), ClientError> {
        if self.stage != Stage::Open {
            return Ok(());
        }

        if self.protocol == VERSION_1
            && let Some(records) = &self.records
        {
            // On brokers that do not verify batches, one that follows the marker opens a
            // transaction for ever. So all batches must have ended first.
            records.close().await;
        }

        match self.end(false).await {
            // The transaction never began, has timed out, was committed after all, or belongs to a
            // fenced producer.
            Err(error) if error.code().is_some_and(needs_new_epoch) => self.stage = Stage::Spent,
            result => result?,
        }

        Ok(())
    }

    fn end(&mut self, committed: bool) -> BoxFuture<'_, Result<(), ClientError>> {
        Box::pin(async move {
            let (producer_id, producer_epoch) = self.identity;
            let request = EndTxnRequest {
                transactional_id: self.link.id.clone(),
                producer_id: producer_id.get(),
                producer_epoch: producer_epoch.get(),
                committed,
                ..Default::default()
            };

            let doing = if committed {
                "committing the transaction"
            } else {
                "aborting the transaction"
            };
            let reply = self
                .link
                .call(doing, self.protocol.end, &request, |reply| {
                    Some(reply.error_code)
                })
                .await?;

            // Only version 2 of the protocol returns the next epoch.
            let next_id = ProducerId(reply.producer_id);
            let next = (next_id, ProducerEpoch(reply.producer_epoch));
            if next_id != ProducerId::NONE && next != self.identity {
                self.identity = next;
                self.stage = Stage::Unused;
            } else {
                self.stage = Stage::Spent;
            }

            Ok(())
        })
    }
}
