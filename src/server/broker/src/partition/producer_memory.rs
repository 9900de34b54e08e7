//! Counts the producer state of all replicas of a broker, and applies its [`ProducerBudget`].

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use milena_batch::Batch;
use milena_log::Log;
use milena_metrics::{Metric, Report};
use milena_rpc::Request;
use milena_runtime::{Clock, Runtime, Shared};
use milena_security::quota::{FirstBatch, ProducerBudget, ProducerOwner};
use milena_types::TopicIdPartition;

use crate::partition::refusal::Refusal;

const CREATED: Metric = Metric::gauge(
    "milena_producer_state_client_entries",
    "Entries of producer state that a client has recently created, if it has used up its share.",
);
const REFUSED: Metric = Metric::counter(
    "milena_producer_state_refused_total",
    "Batches of new producers that were refused because of milena.producer.state.max.entries.",
);

/// The producer state of a broker.
pub(crate) struct ProducerMemory {
    budget: Shared<ProducerBudget>,
    held: AtomicUsize,
    refused: AtomicUsize,
}

impl ProducerMemory {
    pub(crate) fn new(runtime: &Runtime, entries_max: usize) -> Arc<ProducerMemory> {
        Arc::new(ProducerMemory {
            budget: runtime.shared(ProducerBudget::new(entries_max, runtime.clock.now())),
            held: AtomicUsize::new(0),
            refused: AtomicUsize::new(0),
        })
    }

    /// Decides about the `batches` of `request`. If their producer is new to `log`, returns whom to
    /// charge after the append.
    pub(crate) fn admit(
        &self,
        partition: TopicIdPartition,
        log: &Log,
        batches: &[Batch],
        request: &Request,
        clock: &dyn Clock,
    ) -> Result<Option<ProducerOwner>, Refusal> {
        let is_new = |batch: &&Batch| {
            let id = batch.header.producer_id;
            id.is_idempotent() && log.producers().get(id).is_none()
        };
        let Some(Batch { header, .. }) = batches.iter().find(is_new) else {
            return Ok(None);
        };
        let batch = FirstBatch {
            entry: (header.producer_id, partition),
            epoch: header.producer_epoch,
            sequence: header.base_sequence,
        };

        let connection = &request.connection;
        let client_id = request.client_id.as_deref().unwrap_or_default();
        let owner = ProducerOwner::new(
            &connection.identity.principal,
            connection.peer.ip(),
            client_id,
        );
        let expiration_ms = log.config().producer_id_expiration_ms.unsigned_abs();
        let now = clock.now();
        let is_admitted = self.budget.with_now(|budget| {
            budget.expire(now, Duration::from_millis(expiration_ms));
            budget.admit(&owner, batch, self.held.load(Ordering::Relaxed), now)
        });
        if is_admitted {
            return Ok(Some(owner));
        }

        self.refused.fetch_add(1, Ordering::Relaxed);
        Err(Refusal::TooManyProducers)
    }

    /// Changes the size of the budget.
    pub(crate) fn resize(&self, entries_max: usize) {
        self.budget.with_now(|budget| budget.resize(entries_max));
    }

    /// Counts a new entry of `owner`.
    pub(crate) fn charge(&self, owner: ProducerOwner) {
        self.budget.with_now(|budget| budget.charge(owner));
    }

    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let held = self.held.load(Ordering::Relaxed);
        report.add(&REFUSED, &[], self.refused.load(Ordering::Relaxed));

        self.budget.with_now(|budget| {
            report.add_limit(
                "milena.producer.state.max.entries",
                held,
                budget.entries_max(),
            );
            for (owner, entries) in budget.over_share() {
                let user = owner.principal.to_string();
                let host = owner.host.to_string();
                let labels = [
                    ("user", user.as_str()),
                    ("host", host.as_str()),
                    ("client_id", owner.client_id.as_str()),
                ];
                report.add(&CREATED, &labels, entries);
            }
        });
    }
}

/// The entries of one replica. They count until this value is dropped.
pub(crate) struct HeldProducers {
    memory: Arc<ProducerMemory>,
    count: usize,
}

impl HeldProducers {
    pub(crate) fn new(memory: &Arc<ProducerMemory>, count: usize) -> HeldProducers {
        memory.held.fetch_add(count, Ordering::Relaxed);
        HeldProducers {
            memory: memory.clone(),
            count,
        }
    }

    pub(crate) fn set(&mut self, count: usize) {
        let before = std::mem::replace(&mut self.count, count);
        if count > before {
            self.memory
                .held
                .fetch_add(count - before, Ordering::Relaxed);
        } else if count < before {
            self.memory
                .held
                .fetch_sub(before - count, Ordering::Relaxed);
        }
    }
}

impl Drop for HeldProducers {
    fn drop(&mut self) {
        self.set(0);
    }
}
