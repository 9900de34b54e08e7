//! Appends of a leader. [`Partition::append_to`] has the steps of one, with the writer locked:
//! 1. admit it (`admission.rs`);
//! 2. check the transaction and the producer of a client's batches;
//! 3. append to the log;
//! 4. publish: show readers the new end, tell the core, and submit the records to the log directory's
//!    group commit (`flush.rs`).
//!
//! Then the producer waits for its answer (`acknowledgement.rs`). `refusal.rs` lists every reason for
//! which it is refused instead.

use std::sync::Arc;

use milena_batch::Batch;
use milena_log::{AppendError, Log};
use milena_probe::{always, audit};
use milena_replica::{AckWait, Acks};
use milena_rpc::Request;
use milena_types::{ErrorCode, LeaderEpoch, LogEndOffset, LogStartOffset, Offset, Timestamp};

use crate::partition::audit::PartitionStep;
use crate::partition::refusal::Refusal;
use crate::partition::refused::Refused;
use crate::partition::traffic::Count;
use crate::partition::verifications::{TransactionalBatch, Verification};
use crate::partition::writer::{Change, Unavailable};
use crate::partition::{Partition, State};
use milena_security::quota::ProducerOwner;

/// How many partitions of one request or response are appended to together. Each write is handed to
/// another thread, and writes that come together share the cost of waking it.
pub(crate) const APPENDS_AT_ONCE: usize = 16;

/// The source of an append.
pub(crate) enum Origin {
    /// A client.
    Client(Client),
    /// A coordinator of this cluster, whose transactional batches have no sequences.
    Coordinator,
}

/// What comes with the batches of a client.
pub(crate) struct Client {
    /// Permits the first batch of a transaction.
    verification: Option<Verification>,
    /// `None` if this broker is the client.
    request: Option<Request>,
}

/// What is noted about the producer once its batches are in the log.
struct CheckedProducer {
    /// Whom to charge, if the producer is new to the log.
    new_owner: Option<ProducerOwner>,
    transactional: Option<TransactionalBatch>,
}

/// A successful append.
#[derive(Clone, Copy, Debug)]
pub struct Appended {
    /// The offset of the first record. For a duplicate, that of the original's first record.
    pub base_offset: Offset,
    /// See [`milena_log::Appended::log_append_time`].
    pub log_append_time: Timestamp,
    /// The first offset in the log.
    pub log_start: LogStartOffset,
    /// The condition for the acknowledgement.
    pub wait: AckWait,
}

impl Partition {
    /// Appends to the locked log in the leader epoch `expected`, or in any if it is unknown.
    pub(super) async fn append_to(
        self: &Arc<Partition>,
        log: &mut Log,
        batches: Vec<Batch>,
        acks: Acks,
        origin: Origin,
        expected: LeaderEpoch,
    ) -> Result<Appended, Refusal> {
        let admitted = self.admit(&batches, acks, expected).await?;
        let leader_epoch = admitted.leader_epoch;

        // This producer waits for no commit, so it would never learn that a kill has lost a tail.
        if acks == Acks::None {
            log.write_through();
        }

        let now = self.runtime.clock.wall();
        let bytes: usize = batches.iter().map(|batch| batch.bytes.len()).sum();
        let written = match origin {
            Origin::Client(client) => {
                let producer = self
                    .check_producer(client, log, &batches, leader_epoch)
                    .await?;
                let appended = log.append(batches, leader_epoch, now).await;
                appended.inspect(|appended| self.note_producer(producer, appended))
            }
            Origin::Coordinator => log.append_as_coordinator(batches, leader_epoch, now).await,
        };
        let appended = self.or_refusal(written).await?;

        if appended.duplicate {
            self.check_original(log, &appended, admitted).await?;
        } else {
            self.publish_append(log, &appended, bytes).await;
        }
        Ok(Appended::of(&appended, log, acks, leader_epoch))
    }

    /// Appends `batches`, which are valid and come from one request. Returns once they are in the
    /// log or rejected; [`Partition::acknowledgement`] tells when the producer gets its reply. The
    /// first batch of a transaction needs a `verification` that the transaction coordinator has
    /// confirmed.
    pub(crate) async fn append(
        self: &Arc<Partition>,
        batches: Vec<Batch>,
        acks: Acks,
        verification: Option<Verification>,
        request: Option<&Request>,
    ) -> Result<Appended, Refused> {
        let origin = Origin::Client(Client {
            verification,
            request: request.cloned(),
        });
        let appended = self
            .append_checked(batches, acks, origin, LeaderEpoch::UNKNOWN)
            .await?;

        if acks != Acks::All {
            self.note_lone_append(appended.wait.required).await;
        }
        Ok(appended)
    }

    /// Appends the records of a coordinator, but only in `leader_epoch`. As in Kafka, the in-sync
    /// replicas may be fewer than `min.insync.replicas`: the records are committed when there are
    /// enough again.
    pub(crate) async fn append_in_epoch(
        self: &Arc<Partition>,
        batches: Vec<Batch>,
        leader_epoch: LeaderEpoch,
    ) -> Result<Appended, Refused> {
        self.append_checked(batches, Acks::Leader, Origin::Coordinator, leader_epoch)
            .await
    }

    /// Whether this broker leads with fewer in-sync replicas than `min.insync.replicas`.
    pub(crate) fn is_under_min_isr(&self) -> bool {
        let checked = self
            .state
            .with_now(|state| state.replica.check_append(Acks::All));
        checked == Err(ErrorCode::NotEnoughReplicas)
    }

    /// Whether this broker leads the partition, and no follower is in sync.
    pub(crate) fn is_only_in_sync_replica(&self) -> bool {
        self.state.with_now(|state| state.isr_size() == Some(1))
    }

    async fn append_checked(
        self: &Arc<Partition>,
        batches: Vec<Batch>,
        acks: Acks,
        origin: Origin,
        expected: LeaderEpoch,
    ) -> Result<Appended, Refused> {
        always!(!batches.is_empty(), "an append of nothing");
        let mut writer = self.as_leader().await?;
        let partition = self.clone();
        let append = Box::pin(async move {
            let log = &mut *writer;
            if let (Origin::Client(_), [batch]) = (&origin, &batches[..]) {
                audit!(
                    &partition.id,
                    PartitionStep::Produces {
                        header: batch.header,
                        known: log.producers().get(batch.header.producer_id).cloned(),
                    }
                );
            }

            let appended = partition
                .append_to(log, batches, acks, origin, expected)
                .await
                .map_err(Refused::from);
            audit!(
                &partition.id,
                PartitionStep::Answers(match &appended {
                    Ok(appended) => Ok(appended.base_offset),
                    Err(refused) => Err(refused.code),
                })
            );
            appended
        });
        self.unless_deposed(append).await
    }

    /// Rolls the segment if that is due, and checks the transaction and the producer of a client's batches.
    /// The log checks their sequences.
    async fn check_producer(
        &self,
        client: Client,
        log: &mut Log,
        batches: &[Batch],
        leader_epoch: LeaderEpoch,
    ) -> Result<CheckedProducer, Refusal> {
        // Kafka rolls first, so also for a batch that it refuses.
        let rolled = log.roll_for(&batches[0], self.runtime.clock.wall()).await;
        self.or_refusal(rolled).await?;
        if log.violation().is_some() {
            self.publish(log, Change::Rearranged).await;
            return Err(Unavailable::Stopped.into());
        }

        self.check_transactions(log, batches, client.verification.as_ref(), leader_epoch)?;
        let memory = &self.services.producer_memory;
        let new_owner = match &client.request {
            Some(request) => memory.admit(self.id, log, batches, request, &*self.runtime.clock)?,
            None => None,
        };

        Ok(CheckedProducer {
            new_owner,
            transactional: TransactionalBatch::of(&batches[0].header),
        })
    }

    fn note_producer(&self, producer: CheckedProducer, appended: &milena_log::Appended) {
        if let Some(owner) = producer.new_owner {
            self.services.producer_memory.charge(owner);
        }
        if let Some(batch) = producer.transactional
            && !appended.duplicate
        {
            self.end_verification(&batch);
        }
    }

    async fn publish_append(
        self: &Arc<Partition>,
        log: &mut Log,
        appended: &milena_log::Appended,
        bytes: usize,
    ) {
        let records = appended.last_offset.next().get() - appended.base_offset.get();
        self.traffic.add(Count::RecordsIn, records.unsigned_abs());
        self.traffic.add(Count::BytesIn, bytes as u64);

        let publish = |state: &mut State, log: &Log| self.publish_in(state, log, Change::Appended);
        self.change_and_sync(log, publish).await;
    }

    /// Turns an error of the log into the one for the producer.
    async fn or_refusal<T>(&self, result: Result<T, AppendError>) -> Result<T, Refusal> {
        self.release_reserve_for(result.as_ref().err()).await;
        result.map_err(|error| self.refusal(error))
    }

    /// The error for the producer. After an error of the disk, the log directory is out of service.
    pub(super) fn refusal(&self, error: AppendError) -> Refusal {
        if matches!(error, AppendError::Storage { .. }) {
            self.directory().fail(&format!("{}: {error}", self.name));
        }
        Refusal::Log(error)
    }
}

impl Appended {
    fn of(written: &milena_log::Appended, log: &Log, acks: Acks, epoch: LeaderEpoch) -> Appended {
        let required = LogEndOffset(written.last_offset.next());
        always!(
            required <= log.log_end_offset(),
            "{log:?}: the log ends before what was appended to it"
        );
        Appended {
            base_offset: written.base_offset,
            log_append_time: written.log_append_time,
            log_start: log.log_start_offset(),
            wait: AckWait {
                acks,
                leader_epoch: epoch,
                required,
            },
        }
    }
}
