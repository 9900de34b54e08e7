//! Appends of a leader, and when they are acknowledged. Steps of an append:
//! 1. ask the replica core whether this broker leads and may append;
//! 2. append to the log, with its writer locked;
//! 3. show readers the new end and tell the core;
//! 4. submit the new records to the log directory's group commit (`flush.rs`).

use std::ops::ControlFlow;
use std::sync::Arc;

use milena_batch::Batch;
use milena_log::{AppendError, Log};
use milena_probe::{always, audit, buggify, sometimes, verify};
use milena_replica::{AckWait, Acknowledgement, Acks, Event};
use milena_rpc::Request;
use milena_runtime::Lane;
use milena_tiering::METADATA_TOPIC;
use milena_types::{
    ErrorCode, Instant, LeaderEpoch, LogEndOffset, LogStartOffset, Offset, Timestamp, TopicName,
};

use crate::fetch::purgatory::Expired;
use crate::partition::audit::PartitionStep;
use crate::partition::copying::check_duplicate;
use crate::partition::refused::Refused;
use crate::partition::traffic::Count;
use crate::partition::verifications::{TransactionalBatch, Verification};
use crate::partition::{Partition, State};

/// How many partitions of one request or response are appended to together. Each write is handed to
/// another thread, and writes that come together share the cost of waking it.
pub(crate) const APPENDS_AT_ONCE: usize = 16;

/// The message to producers while the disk is full.
const DISK_FULL: &str =
    "The disk is full: topics can be read and not written until there is space again.";

/// The source of an append.
pub(crate) enum Origin {
    /// A client.
    Client {
        /// Permits the first batch of a transaction.
        verification: Option<Verification>,
        /// `None` if this broker is the client.
        request: Option<Request>,
    },
    /// A coordinator of this cluster, whose transactional batches have no sequences.
    Coordinator,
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

/// Whether the logs of `topic` may use the reserve of a full disk. Tiering frees the disk, but each
/// copy first needs a record in its metadata topic.
pub(crate) fn may_use_reserve(topic: &TopicName) -> bool {
    topic.as_str() == METADATA_TOPIC
}

impl Partition {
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
        let origin = Origin::Client {
            verification,
            request: request.cloned(),
        };
        let appended = self
            .append_checked(batches, acks, origin, LeaderEpoch::UNKNOWN)
            .await?;

        if acks != Acks::All {
            let end = appended.wait.required.offset();
            let note = |state: &mut State| state.lone_end = state.lone_end.max(end);
            self.state.with(note).await;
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
        let mut writer = self.writer_of_leader().await?;
        let partition = self.clone();
        let append = Box::pin(async move {
            let log = writer.as_mut().ok_or(ErrorCode::NotLeaderOrFollower)?;
            if let (Origin::Client { .. }, [batch]) = (&origin, &batches[..]) {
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
                .await;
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

    /// Appends to the locked log in the leader epoch `expected`, or in any if it is unknown.
    pub(crate) async fn append_to(
        self: &Arc<Partition>,
        log: &mut Log,
        batches: Vec<Batch>,
        acks: Acks,
        origin: Origin,
        expected: LeaderEpoch,
    ) -> Result<Appended, Refused> {
        always!(!batches.is_empty(), "an append of nothing");
        if self.directory().has_failed() {
            return Err(ErrorCode::KafkaStorageError.into());
        }

        let (leader_epoch, ambiguous) = self
            .state
            .with(|state| {
                self.in_service(state, |state| state.replica.check_leader(expected))?;
                // The gate tells a producer why a half-restored topic takes no write.
                if !state.copy.is_half_restored {
                    state.check_restored()?;
                }
                let leader_epoch = state.replica.check_append(acks)?;
                let ambiguous = Partition::with_ambiguous_producer(state, &batches);
                state.check_gate().map(|()| (leader_epoch, ambiguous))
            })
            .await?;
        self.check_space()?;

        // This producer waits for no commit, so it would never learn that a kill has lost a tail.
        if acks == Acks::None {
            log.write_through();
        }

        let bytes: usize = batches.iter().map(|batch| batch.bytes.len()).sum();
        let now = self.runtime.clock.wall();
        let appended = match origin {
            Origin::Client {
                verification,
                request,
            } => {
                if let Err(error) = log.roll_for(&batches[0], now).await {
                    self.release_reserve_for(Some(&error)).await;
                    return Err(self.refusal(error));
                }
                if log.violation().is_some() {
                    self.show(log).await;
                    return Err(ErrorCode::KafkaStorageError.into());
                }

                self.check_transactions(log, &batches, verification.as_ref(), leader_epoch)?;
                let memory = &self.services.producer_memory;
                let new_owner = match &request {
                    Some(request) => {
                        memory.admit(self.id, log, &batches, request, &*self.runtime.clock)?
                    }
                    None => None,
                };

                let transactional = TransactionalBatch::of(&batches[0].header);
                let appended = log.append(batches, leader_epoch, now).await;
                if appended.is_ok()
                    && let Some(owner) = new_owner
                {
                    memory.charge(owner);
                }
                if appended.as_ref().is_ok_and(|appended| !appended.duplicate)
                    && let Some(batch) = transactional
                {
                    self.end_verification(&batch);
                }
                appended
            }
            Origin::Coordinator => log.append_as_coordinator(batches, leader_epoch, now).await,
        };
        self.release_reserve_for(appended.as_ref().err()).await;
        let appended = appended.map_err(|error| self.refusal(error))?;

        let log_end = log.log_end_offset();
        let log_start = log.log_start_offset();

        if appended.duplicate {
            // The offsets of the original may come from a producer snapshot.
            let check_original = |_: &mut State| {
                verify!(
                    appended.last_offset < log_end.offset(),
                    "the log has the original of a duplicate: {appended:?}"
                );
                Ok(())
            };
            self.state
                .with(|state| self.in_service(state, check_original))
                .await?;

            if let Some(batch) = ambiguous {
                Box::pin(check_duplicate(&log.view(), &batch, appended.base_offset)).await?;
            }
            sometimes!("a batch came a second time and was answered with its first offset");
        } else {
            let records = appended.last_offset.next().get() - appended.base_offset.get();
            self.traffic.add(Count::RecordsIn, records.unsigned_abs());
            self.traffic.add(Count::BytesIn, bytes as u64);

            let publish = |state: &mut State, log: &Log| {
                state.show(log);
                self.react(state, Event::Appended { log_end });
            };
            self.change_and_sync(log, publish).await;
        }

        let required = LogEndOffset(appended.last_offset.next());
        always!(
            required <= log_end,
            "{}: the log ends before what was appended to it",
            self.name
        );

        Ok(Appended {
            base_offset: appended.base_offset,
            log_append_time: appended.log_append_time,
            log_start,
            wait: AckWait {
                acks,
                leader_epoch,
                required,
            },
        })
    }

    /// Fails while nothing can be written because the disk is full.
    pub(crate) fn check_space(&self) -> Result<(), Refused> {
        if self.is_read_only() {
            sometimes!("a partition was read-only for lack of space");
            return Err(Refused::because(ErrorCode::KafkaStorageError, DISK_FULL));
        }
        Ok(())
    }

    /// Whether the disk is full, and its reserve is not for this partition.
    pub(crate) fn is_read_only(&self) -> bool {
        self.directory().points().reserve().is_released() && !may_use_reserve(&self.name.topic)
    }

    /// Notes if `error` is a lack of space, and makes room for the retry if this partition may.
    pub(crate) async fn release_reserve_for(&self, error: Option<&AppendError>) {
        if !matches!(error, Some(AppendError::NoSpace { .. })) {
            return;
        }

        let directory = self.directory();
        directory.note_lack_of_space();
        if may_use_reserve(&self.name.topic) {
            Box::pin(directory.points().reserve().release()).await;
        }
    }

    /// Waits for the answer to the producer, but not beyond `deadline`.
    pub(crate) async fn until_acknowledged(
        self: &Arc<Partition>,
        wait: AckWait,
        deadline: Instant,
    ) -> Result<ErrorCode, Expired> {
        let mut has_waited = false;
        loop {
            // The produce is added under the lock of the state, so that it misses no change.
            let checked = self.state.with(|state| {
                if let Acknowledgement::Done(code) = self.answer_of(&state.replica, wait) {
                    return ControlFlow::Break(code);
                }
                let now = self.runtime.clock.now();
                if let Some(at) = state.produces.plan_timer(deadline, now) {
                    self.expire_produces_from(at);
                }
                ControlFlow::Continue((state.produces.add(wait, deadline), now))
            });
            let (answer, now) = match checked.await {
                ControlFlow::Break(code) => return Ok(code),
                ControlFlow::Continue(waiting) => waiting,
            };
            if self.directory().has_failed() {
                return Ok(ErrorCode::KafkaStorageError);
            }

            // The batch is appended but not acknowledged in time, and the retry finds it in the log.
            let is_cut_short = !has_waited && buggify!("produce: no time to wait");
            if is_cut_short || now >= deadline {
                return Err(Expired);
            }

            if let Ok(code) = answer.await {
                return Ok(code);
            }
            has_waited = true;
        }
    }

    /// Starts a timer for the waiting produces. It does not keep a removed partition in memory.
    fn expire_produces_from(self: &Arc<Partition>, first: Instant) {
        let partition = Arc::downgrade(self);
        let clock = self.runtime.clock.clone();
        self.runtime
            .spawn(Lane::Data, "produce-deadlines", async move {
                let mut next = Some(first);
                while let Some(at) = next {
                    clock.sleep_until(at).await;
                    let Some(partition) = partition.upgrade() else {
                        return;
                    };
                    let expire = |state: &mut State| state.produces.expire(at, clock.now());
                    next = partition.state.with(expire).await;
                }
            });
    }

    /// The number of produces that wait for their acknowledgement.
    pub(crate) fn waiting_produces(&self) -> usize {
        self.state.with_now(|state| state.produces.count())
    }

    /// Whether the producer can be answered, and the answer.
    pub async fn acknowledgement(&self, wait: AckWait) -> Acknowledgement {
        let acknowledgement = self
            .state
            .with(|state| self.answer_of(&state.replica, wait))
            .await;

        match acknowledgement {
            Acknowledgement::Wait if self.directory().has_failed() => {
                Acknowledgement::Done(ErrorCode::KafkaStorageError)
            }
            other => other,
        }
    }

    /// The error for the producer. After an error of the disk, the log directory is out of service.
    pub(crate) fn refusal(&self, error: AppendError) -> Refused {
        if matches!(error, AppendError::Storage { .. }) {
            self.directory().fail(&format!("{}: {error}", self.name));
        }
        Refused::because(error.code(), error.to_string())
    }
}
