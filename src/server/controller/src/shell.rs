//! The task of the controller. It follows the metadata log, starts and ends the active controller,
//! and handles one request at a time. It must never make two decisions at once.

use std::sync::Arc;
use std::time::Duration;

use milena_healing_rules::MoveEvents;
use milena_history::{History, Subject};
use milena_metadata::{ConfigResource, DecisionEvents, Image, Request, RequestInput, Settings};
use milena_metalog::{AppendError, MetaEvent};
use milena_probe::{always, audit, sometimes};
use milena_runtime::sync::{Notify, mpsc};
use milena_runtime::{BoxFuture, Runtime, Shared};
use milena_types::{Instant, NodeId, Timestamp};
use milena_wire::metadata_record::MetadataRecord;

use crate::active_controller::{ActiveController, AppendFailed};
use crate::broker_liveness::{BrokerLiveness, Ended};
use crate::metrics::ControllerMetrics;
use crate::port::{Log, Subscription};
use crate::{Call, NotController};

/// A timer that is later than this shows a pause.
const PAUSE_MIN: Duration = Duration::from_millis(50);

/// The controller's state.
pub(crate) struct Shell {
    runtime: Runtime,
    log: Arc<dyn Log>,
    settings: Settings,
    /// The committed image, as far as this node has applied the log.
    committed: Image,
    /// The part of it that others can read without this task.
    summary: Shared<Image>,
    history: Shared<History>,
    /// The events of the decision that is being committed, which may take several batches.
    events: DecisionEvents,
    move_events: MoveEvents,
    /// Set while this node is the active controller.
    active: Option<ActiveController>,
    liveness: BrokerLiveness,
    /// Whether this node is also a broker, which then offers the snapshots.
    has_broker: bool,
    /// The last reported leader.
    leader: Option<NodeId>,
    /// The only timer, and the deadline that it was set for.
    timer: Option<(Instant, BoxFuture<'static, ()>)>,
    pub(crate) metrics: ControllerMetrics,
    pub(crate) round_due: Arc<Notify>,
}

/// What the task must handle next.
enum Wake {
    Event(Option<MetaEvent>),
    Call(Option<Call>),
    Ended(Ended),
    Deadline,
}

impl Shell {
    pub(crate) fn new(
        runtime: Runtime,
        log: Arc<dyn Log>,
        settings: Settings,
        summary: Shared<Image>,
        history: Shared<History>,
        liveness: BrokerLiveness,
        has_broker: bool,
    ) -> Shell {
        Shell {
            runtime,
            log,
            settings,
            committed: Image::new(),
            summary,
            history,
            events: DecisionEvents::default(),
            move_events: MoveEvents::default(),
            active: None,
            liveness,
            has_broker,
            leader: None,
            timer: None,
            metrics: ControllerMetrics::default(),
            round_due: Arc::default(),
        }
    }

    /// Runs until the log ends, and then rejects the waiting requests.
    pub(crate) async fn run(
        mut self,
        mut calls: mpsc::Receiver<Call>,
        mut ended: mpsc::Receiver<Ended>,
    ) {
        let mut subscription = self.log.subscribe();
        loop {
            self.set_timer();
            let wake = self
                .wait(subscription.as_mut(), &mut calls, &mut ended)
                .await;
            self.notice_pause();

            let handled = match wake {
                Wake::Event(Some(event)) => self.handle_event(event).await,
                Wake::Call(Some(call)) => self.handle_call(call).await,
                Wake::Ended(ended) => self.process_ended(ended).await,
                Wake::Deadline => self.expire().await,
                // Without any handle left, the controller still fences brokers and follows the log.
                Wake::Call(None) => Ok(()),
                Wake::Event(None) => break,
            };
            if let Err(failed) = handled {
                self.append_failed(&failed);
            }
        }

        self.leader = None;
        self.resign();
        calls.close();

        while let Ok(call) = calls.try_recv() {
            if let Call::Decide { answer, .. } = call {
                let _ = answer.send(Err(self.not_controller()));
            }
        }
    }

    /// Waits for the next event. The log comes first, so that replies are sent; then requests, so
    /// that a received heartbeat counts before an ended process or a deadline.
    async fn wait(
        &mut self,
        subscription: &mut dyn Subscription,
        calls: &mut mpsc::Receiver<Call>,
        ended: &mut mpsc::Receiver<Ended>,
    ) -> Wake {
        let has_room =
            self.active.as_ref().is_none_or(ActiveController::has_room) && !calls.is_closed();
        let timer = async {
            match &mut self.timer {
                Some((_, timer)) => timer.await,
                None => std::future::pending().await,
            }
        };
        milena_runtime::select! {
            event = subscription.next() => Wake::Event(event),
            call = calls.recv(), if has_room => Wake::Call(call),
            Some(ended) = ended.recv() => Wake::Ended(ended),
            () = timer => Wake::Deadline,
        }
    }

    /// Sets the only timer. If the deadline has moved to a later time, it is checked when the old
    /// timer fires.
    fn set_timer(&mut self) {
        let Some(active) = &self.active else {
            return;
        };

        // A timer that is always near shows how long this task was paused.
        let now = self.runtime.clock.now();
        let tick = now.after((self.settings.session_timeout / 4).max(PAUSE_MIN));
        let deadline = active.next_deadline().unwrap_or(tick).clamp(now, tick);

        if self
            .timer
            .as_ref()
            .is_none_or(|(set_for, _)| deadline < *set_for)
        {
            self.timer = Some((deadline, self.runtime.sleep_until(deadline)));
        }
    }

    /// An overdue timer means that the process was paused, or that an append waited for the disk.
    fn notice_pause(&mut self) {
        let (Some(active), Some((due, _))) = (&mut self.active, &self.timer) else {
            return;
        };

        let now = self.runtime.clock.now();
        if now > due.after(PAUSE_MIN) {
            sometimes!("a controller noticed its own pause");
            active.was_paused(now.since(*due), now);
            self.timer = None;
        }
    }

    async fn handle_event(&mut self, event: MetaEvent) -> Result<(), AppendFailed> {
        match event {
            MetaEvent::Snapshot { id, records, .. } => {
                // A broker on this node takes the snapshots, and can overtake even the active
                // controller. One of its epoch has only its own decisions. It must go on then,
                // because the log reports each leadership only once.
                let is_own = |active: &ActiveController| active.epoch == id.epoch;
                if !self.active.as_ref().is_some_and(is_own) {
                    self.resign();
                }

                self.committed = Image::restore(&records, id.end);
                audit!(&self.committed, "controller");
                self.events = DecisionEvents::default();
                let image = &self.committed;
                self.history
                    .with(|history| history.retain_topics(|name| image.topic(name).is_some()))
                    .await;
                self.liveness.update(&self.committed);
                self.publish_summary().await;

                if let Some(active) = &mut self.active {
                    sometimes!("a snapshot overtook the active controller");
                    active.release(&self.committed);
                    self.round_due.notify_one();
                }
                Ok(())
            }
            MetaEvent::Committed {
                base_offset,
                last_offset,
                records,
                append_time,
                ..
            } => {
                always!(
                    base_offset >= self.committed.next_offset(),
                    "a batch was applied twice: {base_offset:?}"
                );

                for (i, record) in records.iter().enumerate() {
                    if let MetadataRecord::RemoveTopic(removal) = record
                        && let Some(topic) = self.committed.topic_by_id(removal.topic_id)
                    {
                        let subject = Subject::Topic(topic.name.to_string());
                        self.history.with(|history| history.forget(&subject)).await;
                    }
                    self.events.observe(&self.committed, record);
                    self.committed.apply(record, base_offset.plus(i as i64));
                }
                self.committed.skip_to(last_offset.next());
                audit!(&self.committed, "controller");
                audit!(&self.committed, self.settings);
                milena_probe::expensive!(
                    self.committed.check().is_ok(),
                    "{:?}",
                    self.committed.check()
                );

                self.publish_summary().await;
                if let Some(active) = &mut self.active {
                    self.metrics.count_elections(&records);
                    active.release(&self.committed);
                }

                // Control batches do not change the image.
                if !records.is_empty() && !self.committed.in_transaction() {
                    self.liveness.update(&self.committed);
                    if !self.has_broker {
                        self.log.offer_snapshot(&self.committed, append_time);
                    }
                    self.record_events(append_time);
                    if records.iter().any(concerns_healing) {
                        self.follow_healing(append_time);
                    }
                }

                Ok(())
            }
            MetaEvent::Leadership(leadership) => {
                self.leader = leadership.leader;
                let is_active_in_epoch = self
                    .active
                    .as_ref()
                    .is_some_and(|active| active.epoch == leadership.epoch);
                if is_active_in_epoch && leadership.is_self {
                    return Ok(());
                }

                self.resign();
                if !leadership.is_self {
                    return Ok(());
                }

                tracing::info!(
                    "this node is the active controller in epoch {}",
                    leadership.epoch
                );
                sometimes!("a controller became active");
                self.metrics.active.set(1);

                let active = ActiveController::new(
                    leadership.epoch,
                    self.settings.clone(),
                    &self.committed,
                    self.history.clone(),
                    self.round_due.clone(),
                    self.runtime.clock.now(),
                );
                self.round_due.notify_one();
                let active = self.active.insert(active);
                active.activate(self.log.as_ref(), self.runtime.now()).await
            }
        }
    }

    /// Adds the events of a committed decision to the history.
    fn record_events(&mut self, time: Timestamp) {
        for event in std::mem::take(&mut self.events).finish() {
            self.history.with_now(|history| history.record(time, event));
        }
    }

    /// Adds the moves that healing has begun to the history, and asks for its next round.
    fn follow_healing(&mut self, time: Timestamp) {
        for event in self.move_events.observe(&self.committed) {
            if self.active.is_some() {
                tracing::info!("{}: {}", event.subject, event.text);
            }
            self.history.with_now(|history| history.record(time, event));
        }

        if self.active.is_some() {
            self.round_due.notify_one();
        }
    }

    /// Copies the summary of the committed image to where other tasks read it.
    async fn publish_summary(&mut self) {
        let committed = &self.committed;
        self.summary
            .with(|summary| committed.copy_summary(summary))
            .await;
    }

    async fn handle_call(&mut self, call: Call) -> Result<(), AppendFailed> {
        let (request, requester, answer) = match call {
            Call::Decide {
                request,
                requester,
                answer,
            } => (*request, requester, answer),
            Call::Read(read) => {
                read(&self.committed);
                return Ok(());
            }
            Call::View(answer) => {
                let now = self.runtime.clock.now();
                let active = self
                    .active
                    .as_ref()
                    .filter(|_| !self.committed.in_transaction());
                let view = active.map(|active| (active.epoch, active.view(&self.committed, now)));
                let _ = answer.send(view);
                return Ok(());
            }
            Call::Heal(epoch, round) => {
                let Some(active) = self.active.as_mut().filter(|active| active.epoch == epoch)
                else {
                    return Ok(());
                };
                return active
                    .heal(self.log.as_ref(), *round, self.runtime.now())
                    .await;
            }
        };

        let Some(active) = &mut self.active else {
            let _ = answer.send(Err(self.not_controller()));
            return Ok(());
        };

        let entropy = (0..request.entropy_needed())
            .map(|_| self.runtime.entropy.next_u64())
            .collect();
        let quorum = match request {
            Request::UpdateFeatures(_) | Request::UnregisterController(_) => {
                self.log.quorum().await
            }
            _ => None,
        };
        let input = RequestInput {
            request,
            requester,
            entropy,
            quorum,
        };

        active
            .decide(self.log.as_ref(), input, self.runtime.now(), answer)
            .await?;

        // A reply that depends on nothing uncommitted can be sent at once.
        active.release(&self.committed);
        Ok(())
    }

    /// Handles the report that a broker's process has ended.
    async fn process_ended(&mut self, ended: Ended) -> Result<(), AppendFailed> {
        // If the active controller is on another node, it notices the end as well.
        let Some(active) = &mut self.active else {
            return Ok(());
        };

        active
            .process_ended(self.log.as_ref(), ended, self.runtime.now())
            .await
    }

    async fn expire(&mut self) -> Result<(), AppendFailed> {
        // The next timer runs during the appends, which may wait for the disk.
        self.timer = None;
        self.set_timer();

        match &mut self.active {
            Some(active) => active.expire(self.log.as_ref(), self.runtime.now()).await,
            None => Ok(()),
        }
    }

    fn append_failed(&mut self, failed: &AppendFailed) {
        match &failed.0 {
            AppendError::NotLeader(error) => {
                sometimes!("a controller's append was refused");
                let leadership = error.leadership;
                self.leader = if leadership.is_self {
                    None
                } else {
                    leadership.leader
                };
            }
            AppendError::TooLarge { .. } | AppendError::Record(_) => {
                tracing::error!(
                    "a metadata record cannot be written to the log: {}",
                    failed.0
                );
                self.leader = None;
            }
        }

        self.resign();
    }

    fn resign(&mut self) {
        self.timer = None;
        self.metrics.active.set(0);
        let error = self.not_controller();

        if let Some(active) = self.active.take() {
            tracing::info!(
                "this node is no longer the active controller of epoch {}",
                active.epoch
            );
            active.resign(error);
            self.round_due.notify_one();
        }
    }

    fn not_controller(&self) -> NotController {
        NotController {
            leader: self.leader,
        }
    }
}

/// Whether healing should look at the cluster after `record`, without waiting for its timer. It sees
/// nothing during a transaction, so it looks after each.
fn concerns_healing(record: &MetadataRecord) -> bool {
    match record {
        MetadataRecord::Config(config) => config.resource_type == ConfigResource::BROKER,
        MetadataRecord::PartitionChange(change) => change.replicas.is_some(),
        MetadataRecord::BrokerRegistrationChange(_)
        | MetadataRecord::UnregisterBroker(_)
        | MetadataRecord::EndTransaction(_)
        | MetadataRecord::AbortTransaction(_) => true,
        _ => false,
    }
}
