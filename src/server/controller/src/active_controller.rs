//! The state while this node is the active controller: the image that is ahead of the committed
//! records, and the replies that wait for commits. It must never be used after its epoch.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use milena_healing_rules::{Attendance, Round, View};
use milena_history::{History, NewEvent};
use milena_machine::{Decide, Note, Now};
use milena_metadata::{
    ApiError, CommittedReply, Image, Metadata, Reply, Request, RequestInput, Settings,
};
use milena_metalog::AppendError;
use milena_probe::{always, buggify, sometimes};
use milena_runtime::Shared;
use milena_runtime::sync::{Notify, oneshot};
use milena_types::{ErrorCode, Instant, LeaderEpoch, NodeId, Offset};
use milena_wire::Str;
use milena_wire::messages::abort_transaction_record::AbortTransactionRecord;
use milena_wire::messages::begin_transaction_record::BeginTransactionRecord;
use milena_wire::messages::end_transaction_record::EndTransactionRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::broker_liveness::Ended;
use crate::port::Log;
use crate::{Answer, NotController};

/// The maximum number of waiting replies. Further requests must wait.
const REPLIES_WAITING_MAX: usize = 10_000;

/// An append failed, which usually ends the leadership.
pub(crate) struct AppendFailed(pub AppendError);

/// A reply that waits for a commit.
struct PendingReply {
    /// The reply is sent when everything below this offset is committed.
    position: Offset,
    reply: Reply,
    answer: oneshot::Sender<Answer>,
}

/// The active controller in one epoch.
pub(crate) struct ActiveController {
    pub epoch: LeaderEpoch,
    metadata: Metadata,
    pending: VecDeque<PendingReply>,
    history: Shared<History>,
    attendance: Attendance,
    round_due: Arc<Notify>,
}

impl ActiveController {
    /// Starts with the committed image. Call [`ActiveController::activate`] next.
    pub(crate) fn new(
        epoch: LeaderEpoch,
        settings: Settings,
        committed: &Image,
        history: Shared<History>,
        round_due: Arc<Notify>,
        now: Instant,
    ) -> ActiveController {
        let metadata = Metadata::new(settings, committed.clone());
        ActiveController {
            epoch,
            metadata,
            pending: VecDeque::new(),
            history,
            attendance: Attendance::new(now),
            round_due,
        }
    }

    /// Logs the first records of this epoch.
    pub(crate) async fn activate(&mut self, log: &dyn Log, now: Now) -> Result<(), AppendFailed> {
        let outcome = self.metadata.activate(now);
        always!(outcome.replies.is_empty(), "a reply without a request");
        self.append_all(log, outcome.records).await
    }

    /// Whether another request can be decided now.
    pub(crate) fn has_room(&self) -> bool {
        self.pending.len() < REPLIES_WAITING_MAX
    }

    /// When [`ActiveController::expire`] must be called next.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.metadata.next_deadline()
    }

    /// Keeps the `pause` before `now` from counting against the brokers.
    pub(crate) fn was_paused(&mut self, pause: Duration, now: Instant) {
        self.metadata.was_paused(pause, now);
    }

    /// Decides a request, logs its records, and keeps the reply until the commit.
    pub(crate) async fn decide(
        &mut self,
        log: &dyn Log,
        input: RequestInput,
        now: Now,
        answer: oneshot::Sender<Answer>,
    ) -> Result<(), AppendFailed> {
        let request = input.request.clone();
        let mut outcome = self.metadata.decide(0, input, now);
        always!(outcome.replies.len() == 1, "each decision has one reply");
        let (_, mut reply) = outcome.replies.pop().expect("there is one reply");
        self.report(&outcome.jobs, now);

        if let (Request::Heartbeat(heartbeat), Reply::Heartbeat(answer)) = (&request, &mut reply) {
            let image = self.metadata.image();
            let comeback = self.metadata.comeback(NodeId(heartbeat.broker_id));
            if self
                .attendance
                .hear(image, comeback, heartbeat, answer, now.monotonic)
            {
                self.round_due.notify_one();
            }
        }

        let appended = if is_atomic(&request) {
            self.append(log, outcome.records).await
        } else {
            self.append_all(log, outcome.records).await
        };

        match appended {
            Ok(()) => {}
            // The request is at fault. Nothing of an atomic decision was logged, and the logged
            // parts of other decisions are valid on their own.
            Err(AppendFailed(AppendError::TooLarge { bytes, max })) => {
                sometimes!("a request was rejected because its records exceed a batch");
                let message = format!(
                    "The request needs {bytes} bytes of metadata; the maximum for one request is \
                     {max}."
                );
                reply = request.error_reply(&ApiError::new(ErrorCode::PolicyViolation, message));
            }
            Err(AppendFailed(AppendError::Record(cause))) => {
                sometimes!("a request was rejected because a record cannot be encoded");
                let error = ApiError::new(ErrorCode::InvalidRequest, cause.to_string());
                reply = request.error_reply(&error);
            }
            Err(failed) => {
                // No commit reaches this position, so the request is answered with the other
                // waiting requests, when the new leader is known.
                self.pending.push_back(PendingReply {
                    position: Offset(i64::MAX),
                    reply,
                    answer,
                });
                return Err(failed);
            }
        }

        let position = self.metadata.image().next_offset();
        always!(
            self.pending
                .back()
                .is_none_or(|last| last.position <= position),
            "replies are out of order"
        );
        self.pending.push_back(PendingReply {
            position,
            reply,
            answer,
        });
        Ok(())
    }

    /// Handles everything that is due at `now`.
    pub(crate) async fn expire(&mut self, log: &dyn Log, now: Now) -> Result<(), AppendFailed> {
        while let Some(deadline) = self.next_deadline()
            && deadline <= now.monotonic
        {
            let outcome = self.metadata.expire(now);
            let made_progress =
                !outcome.records.is_empty() || self.next_deadline() != Some(deadline);
            always!(made_progress, "nothing was due at a deadline");
            always!(outcome.replies.is_empty(), "a reply without a request");

            self.report(&outcome.jobs, now);
            self.append_all(log, outcome.records).await?;
        }

        Ok(())
    }

    /// Fences a broker whose process has ended, unless it has sent a heartbeat since.
    pub(crate) async fn process_ended(
        &mut self,
        log: &dyn Log,
        ended: Ended,
        now: Now,
    ) -> Result<(), AppendFailed> {
        let broker = ended.broker;
        if !self
            .metadata
            .process_ended(broker, ended.epoch, ended.since)
        {
            return Ok(());
        }

        tracing::info!(
            "the process of broker {broker} seems to have ended: its connection was closed and new \
             ones are refused"
        );
        self.expire(log, now).await
    }

    /// What a round of healing looks at. Clients see its result, so it gets the `committed` image.
    pub(crate) fn view(&self, committed: &Image, now: Instant) -> View {
        let sidelined = self.metadata.sidelined().iter();
        View {
            image: committed.clone(),
            attendance: self.attendance.clone(),
            sick: sidelined
                .map(|sidelined| NodeId(sidelined.broker))
                .collect(),
            strained: self.metadata.strained(),
            now,
        }
    }

    /// Carries out a round of healing.
    pub(crate) async fn heal(
        &mut self,
        log: &dyn Log,
        round: Round,
        now: Now,
    ) -> Result<(), AppendFailed> {
        self.attendance.ask_every(round.interval);

        let (records, cancellations) = round.step.decide(&mut self.metadata, now);
        for event in round.events.into_iter().chain(cancellations) {
            tracing::info!("{}: {}", event.subject, event.text);
            self.history
                .with(|history| history.record(now.wall, event))
                .await;
        }

        match self.append_all(log, records).await {
            // The cluster needs its controller more than it needs healing.
            Err(AppendFailed(error @ (AppendError::TooLarge { .. } | AppendError::Record(_)))) => {
                tracing::error!("healing cannot write its records: {error}");
                Ok(())
            }
            appended => appended,
        }
    }

    /// Sends the replies that depend only on records in `committed`.
    pub(crate) fn release(&mut self, committed: &Image) {
        let next = committed.next_offset();
        self.metadata.skip_to(next);

        while let Some(first) = self.pending.pop_front_if(|first| first.position <= next) {
            let reply = CommittedReply {
                reply: first.reply,
                visible_at: first.position,
            };
            // The caller may have stopped waiting.
            let _ = first.answer.send(Ok(reply));
        }

        if next == self.metadata.image().next_offset() {
            always!(
                self.pending.is_empty(),
                "a reply waits although everything is committed"
            );
            milena_probe::expensive!(
                committed.has_same_state(self.metadata.image()),
                "C11: the controller's image differs from the committed one"
            );
        }
    }

    /// Ends this epoch. It is unknown whether the waiting requests took effect.
    pub(crate) fn resign(self, error: NotController) {
        sometimes!(
            "a controller resigned with replies waiting",
            !self.pending.is_empty()
        );
        for pending in self.pending {
            let _ = pending.answer.send(Err(error));
        }
    }

    /// Logs the notes of a decision, and adds those to the history that report an event.
    fn report(&self, notes: &[Note], now: Now) {
        for note in notes {
            if note.is_warning {
                tracing::warn!("{}", note.line);
            } else {
                tracing::info!("{}", note.line);
            }

            if let Some(event) = NewEvent::of(note) {
                self.history
                    .with_now(|history| history.record(now.wall, event));
            }
        }
    }

    /// Appends the records of a decision as one atomic batch and applies them.
    async fn append(
        &mut self,
        log: &dyn Log,
        records: Vec<MetadataRecord>,
    ) -> Result<(), AppendFailed> {
        if records.is_empty() {
            return Ok(());
        }

        let last = log
            .append(self.epoch, records.clone())
            .await
            .map_err(AppendFailed)?;

        let base = last.plus(1 - records.len() as i64);
        always!(
            base >= self.metadata.image().next_offset(),
            "the log end fell to {base:?}"
        );
        self.metadata.apply_batch(&records, base);
        Ok(())
    }

    /// Like `append`, but uses several batches if one is too small.
    async fn append_all(
        &mut self,
        log: &dyn Log,
        records: Vec<MetadataRecord>,
    ) -> Result<(), AppendFailed> {
        let may_be_split = records.len() > 1 && !self.metadata.image().in_transaction();
        if may_be_split && buggify!("limit: a decision does not fit into a batch") {
            return self.append_in_parts(log, records).await;
        }

        match self.append(log, records.clone()).await {
            Err(AppendFailed(AppendError::TooLarge { .. })) if records.len() > 1 => {
                self.append_in_parts(log, records).await
            }
            appended => appended,
        }
    }

    /// Appends several batches in a metadata transaction (KIP-868), if the cluster supports them:
    /// no node uses half of the decision, and the next active controller aborts an unfinished one.
    /// For example, if brokers are fenced together, half of the records would leave partitions
    /// without a leader.
    async fn append_in_parts(
        &mut self,
        log: &dyn Log,
        records: Vec<MetadataRecord>,
    ) -> Result<(), AppendFailed> {
        sometimes!("a decision was logged in several batches");
        let supports_transactions = self.metadata.image().supports_transactions();
        let mut rest = VecDeque::from([records]);
        if supports_transactions {
            let begin = BeginTransactionRecord {
                name: Some(Str::from("Decision in parts")),
                ..Default::default()
            };
            let end = EndTransactionRecord::default();
            rest.push_front(vec![MetadataRecord::BeginTransaction(begin)]);
            rest.push_back(vec![MetadataRecord::EndTransaction(end)]);
        }

        // A part that is too large is halved until it fits.
        while let Some(mut part) = rest.pop_front() {
            match self.append(log, part.clone()).await {
                Err(AppendFailed(AppendError::TooLarge { .. })) if part.len() > 1 => {
                    rest.push_front(part.split_off(part.len() / 2));
                    rest.push_front(part);
                }
                Err(AppendFailed(
                    error @ (AppendError::TooLarge { .. } | AppendError::Record(_)),
                )) if supports_transactions => {
                    sometimes!("a decision in several batches was aborted");
                    let abort = AbortTransactionRecord {
                        reason: Some(Str::from("a record cannot be written")),
                        ..Default::default()
                    };
                    self.append(log, vec![MetadataRecord::AbortTransaction(abort)])
                        .await?;
                    return Err(AppendFailed(error));
                }
                appended => appended?,
            }
        }

        Ok(())
    }
}

/// Whether a request takes effect completely or not at all.
fn is_atomic(request: &Request) -> bool {
    match request {
        Request::CreateTopics(_)
        | Request::DeleteTopics(_)
        | Request::AlterConfigs(_)
        | Request::ReplaceConfigs(_)
        | Request::CreatePartitions(_)
        | Request::UpdateFeatures(_)
        | Request::RegisterController(_)
        | Request::AllocateProducerIds(_)
        | Request::CreateAcls(_)
        | Request::DeleteAcls(_)
        | Request::AlterClientQuotas(_)
        | Request::AlterScramCredentials(_)
        | Request::CreateToken(_)
        | Request::RenewToken(_)
        | Request::ExpireToken(_) => true,
        Request::RegisterBroker(_)
        | Request::Heartbeat(_)
        | Request::AlterPartition(_)
        | Request::AssignDirectories(_)
        | Request::ElectLeaders(_)
        | Request::AlterReassignments(_)
        | Request::ListReassignments(_)
        | Request::UnregisterBroker(_)
        | Request::UnregisterController(_) => false,
    }
}
