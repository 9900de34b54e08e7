//! A transactional producer that writes its requests itself, to do what `milena-client` avoids.
//! With version 1 it keeps its epoch from one transaction to the next, as librdkafka does. With
//! version 2 the EndTxn, the markers and a batch of one transaction arrive late, on other
//! connections, in the middle of the next one (KAFKA-17754, KIP-1228). `draw/transactions.rs` draws
//! it.

use std::collections::BTreeMap;

use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_types::{ErrorCode, NodeId};
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use milena_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use milena_wire::{Request, Str};

use crate::observation::OfTransaction;
use crate::plan::PlanPartition;
use crate::plan::transactions::{OUTPUT, REQUESTS};
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::{Identity, Partition, Sender, init_producer};
use crate::workload::transaction::wire::Batch;
use crate::workload::transaction::{AGAIN, Actor, named};
use crate::workload::{GROUP_KEY, RunContext, TRANSACTION_KEY, leader};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: REQUESTS,
    what: "runs transactions whose batches, EndTxn requests and markers arrive late",
    guarantees: &["X1", "X2", "X4", "I1"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct RequestsArgs {
        version: u64,
        timeout_ms: i32,
        pause_us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: RequestsArgs) {
    let actor = Actor::new(&context, &runtime);
    let mut producer = Producer {
        sender: Sender {
            transactional_id: Some(format!("w{}", actor.number).into()),
            raises_epoch: args.version >= 2,
            ..Sender::default()
        },
        late: Actor::new(&context, &runtime),
        actor,
        args,
        coordinator: None,
        is_unanswered: false,
    };

    while !producer.actor.is_over() {
        producer.run().await;
        runtime.sleep(AGAIN).await;
    }
}

struct Producer {
    actor: Actor,
    /// Has the connections for late requests.
    late: Actor,
    sender: Sender,
    args: RequestsArgs,
    coordinator: Option<RpcClient>,
    /// Whether a request to the coordinator may still be on its way.
    is_unanswered: bool,
}

/// The next sequence number in each partition.
type Sequences = BTreeMap<PlanPartition, i32>;

/// A transaction that has ended.
struct Ended {
    sender: Sender,
    end: EndTxnRequest,
    sequences: Sequences,
}

impl Producer {
    /// Runs transactions until it needs InitProducerId again.
    async fn run(&mut self) -> Option<()> {
        self.init().await?;
        let mut sequences = Sequences::new();
        let mut last = None;
        loop {
            let transaction = self.begin(&self.actor);
            for tp in self.actor.some_partitions() {
                if !self.sender.raises_epoch {
                    self.add(tp).await?;
                }

                let sequence = sequences.entry(tp).or_default();
                let batch = Batch::new(&self.actor, &self.sender, transaction, tp, *sequence);
                batch.deliver(&self.actor).await?;
                *sequence += 1;
            }

            if self.actor.one_in(4) {
                self.commit_offset().await?;
            }

            if let Some(last) = last.take()
                && self.actor.one_in(3)
            {
                self.arrive_late(&last).await;
            }

            self.actor.pause(self.args.pause_us).await;
            let sender = self.sender.clone();
            let end = self.end(transaction).await?;

            if self.sender.raises_epoch {
                last = Some(Ended {
                    sender,
                    end,
                    sequences: std::mem::take(&mut sequences),
                });
            } else if !end.committed && self.actor.one_in(4) {
                // it races with the marker, so the next sequence is unknown
                return self.late_batch(&sender, &sequences).await;
            } else if self.is_unanswered {
                // version 1 has no other protection from a late EndTxn
                return None;
            }

            if self.actor.one_in(2) {
                self.actor.pause(self.args.pause_us * 2).await;
            }
        }
    }

    /// Reports a new transaction of `actor`, and returns its number.
    fn begin(&self, actor: &Actor) -> u64 {
        let transaction = actor.begin(&self.sender.name());
        if !self.sender.raises_epoch && actor.context.cluster.plan().has_late_requests() {
            actor.report(OfTransaction::Unprotected(transaction));
        }
        transaction
    }

    async fn init(&mut self) -> Option<()> {
        let request = init_producer(Some(self.sender.name()), self.args.timeout_ms);
        let reply = self.call(&request, |reply| reply.error_code).await?;
        self.is_unanswered = false;
        self.sender.id = reply.producer_id;
        self.sender.epoch = reply.producer_epoch;
        Some(())
    }

    async fn add(&mut self, tp: PlanPartition) -> Option<()> {
        let request = self.sender.add_partition(&tp.into());
        let added = self.call(&request, |reply| {
            reply.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
        });
        added.await.map(drop)
    }

    /// Tries once to add an offset to the transaction, for a group that has the producer's name and
    /// no members. The final checks see if that leaves a transaction open in `__consumer_offsets`.
    async fn commit_offset(&mut self) -> Option<()> {
        let id = self.sender.name();

        // this also creates the topic, which AddOffsetsToTxn needs
        let Some(group) = coordinator(&self.actor, GROUP_KEY, &id).await else {
            return Some(());
        };

        if !self.sender.raises_epoch {
            let request = self.sender.add_offsets(id.clone());
            self.call(&request, |reply| reply.error_code).await?;
        }

        let partition = Partition::by_name(OUTPUT.topic_name(), 0);
        let request = self
            .sender
            .commit_offset(Identity::outside(id), partition, 0);
        let version = self.sender.version::<TxnOffsetCommitRequest>();
        self.is_unanswered |= group.call_at(version, &request).await.is_err();
        Some(())
    }

    /// Commits or aborts, and returns the request.
    async fn end(&mut self, transaction: u64) -> Option<EndTxnRequest> {
        let request = self.sender.end(!self.actor.one_in(3));
        if request.committed {
            self.actor.report(OfTransaction::Committing(transaction));
        }

        let reply = self.call(&request, |reply| reply.error_code).await?;
        if request.committed {
            self.actor.report(OfTransaction::Committed(transaction));
            self.actor.did(REQUESTS);
        }

        if self.sender.raises_epoch {
            self.sender.id = reply.producer_id;
            self.sender.epoch = reply.producer_epoch;
        }
        Some(request)
    }

    /// Sends what the network may have kept of the last transaction. The oracles see if it changes
    /// anything.
    async fn arrive_late(&self, ended: &Ended) -> Option<()> {
        let Ended {
            sender,
            end,
            sequences,
        } = ended;
        let late = &self.late;
        coordinator(late, TRANSACTION_KEY, &self.sender.name())
            .await?
            .call_at(5, end)
            .await
            .ok()?;

        for tp in sequences.keys() {
            let known = late
                .client
                .describe_producers(&[named(*tp)].into())
                .await
                .ok()?;
            let known = known
                .into_values()
                .flatten()
                .find(|producer| producer.id.get() == sender.id)?;

            let name = Str::from(&tp.topic());
            let partition_indexes = vec![tp.index().get()];
            let marker = WritableTxnMarker {
                producer_id: sender.id,
                producer_epoch: sender.epoch + 1,
                transaction_result: end.committed,
                topics: vec![WritableTxnMarkerTopic {
                    name,
                    partition_indexes,
                    ..Default::default()
                }],
                coordinator_epoch: known.coordinator_epoch.max(0),
                transaction_version: 2,
                ..Default::default()
            };

            let request = WriteTxnMarkersRequest {
                markers: vec![marker],
                ..Default::default()
            };
            leader(&late.context, &late.client, *tp)
                .await?
                .call(&request)
                .await
                .ok()?;
        }

        late.did("transaction-requests: late end");
        self.late_batch(sender, sequences).await
    }

    /// Sends a batch after the end of its transaction. For the oracles, it belongs to one that is
    /// never committed.
    async fn late_batch(&self, sender: &Sender, sequences: &Sequences) -> Option<()> {
        let late = &self.late;
        let tp = self.late.some_partitions()[0];
        let sequence = sequences.get(&tp).copied().unwrap_or(0);
        let transaction = self.begin(late);
        let batch = Batch::new(late, sender, transaction, tp, sequence);
        batch.send(late).await?;
        late.did("transaction-requests: late batch");
        Some(())
    }

    /// Asks the coordinator until it agrees. `None` if it refuses, or producers must stop.
    async fn call<R: Request>(
        &mut self,
        request: &R,
        code: fn(&R::Response) -> i16,
    ) -> Option<R::Response> {
        while !self.actor.is_over() {
            if self.coordinator.is_none() {
                self.coordinator =
                    coordinator(&self.actor, TRANSACTION_KEY, &self.sender.name()).await;
            }

            if let Some(connection) = self.coordinator.take() {
                match connection
                    .call_at(self.sender.version::<R>(), request)
                    .await
                {
                    Ok(reply) if code(&reply) == 0 => {
                        self.coordinator = Some(connection);
                        return Some(reply);
                    }
                    Ok(reply) if ErrorCode::from_wire(code(&reply))?.is_retriable() => {}
                    Ok(_) => return None,
                    Err(_) => self.is_unanswered = true,
                }
            }

            self.actor.runtime.sleep(AGAIN).await;
        }

        None
    }
}

/// A connection to the coordinator of a transactional id or a group.
async fn coordinator(actor: &Actor, key_type: i8, id: &Str) -> Option<RpcClient> {
    let request = FindCoordinatorRequest {
        key: id.clone(),
        key_type,
        ..Default::default()
    };

    let reply = actor
        .client
        .any_connection()
        .await
        .ok()?
        .call_at(3, &request)
        .await
        .ok()?;
    if reply.error_code != 0 {
        return None;
    }

    actor.client.describe_cluster().await.ok()?;
    actor.client.connection(NodeId(reply.node_id)).await.ok()
}
