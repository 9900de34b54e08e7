//! Writes the broker's history: what happens to its groups, its transactional ids and itself.

use std::sync::Arc;

use milena_history::{Event, EventKind, History, NewEvent, Subject};
use milena_machine::Note;
use milena_metrics::Report;
use milena_runtime::{Clock, Runtime, Shared};
use milena_types::{NodeId, TopicPartition};

use crate::partition::verifications::TransactionalBatch;

/// The history of this broker. Clones share it.
#[derive(Clone)]
pub(crate) struct Recorder {
    node: NodeId,
    clock: Arc<dyn Clock>,
    history: Shared<History>,
}

impl Recorder {
    pub(crate) fn new(runtime: &Runtime, node: NodeId) -> Recorder {
        Recorder {
            node,
            clock: runtime.clock.clone(),
            history: runtime.shared(History::new(node)),
        }
    }

    /// Records an event that happens now.
    pub(crate) fn record(&self, event: NewEvent) {
        let time = self.clock.wall();
        self.history.with_now(|history| history.record(time, event));
    }

    /// Records that this broker does `what`, which may involve an `other` one.
    pub(crate) fn record_own(&self, kind: EventKind, other: Option<NodeId>, what: &str) {
        self.record(NewEvent {
            subject: Subject::Broker(self.node),
            kind,
            broker: other,
            text: format!("broker {} {what}", self.node),
        });
    }

    /// Records that this broker cannot open `log`.
    pub(crate) fn record_failed_log(&self, log: &TopicPartition, reason: &str) {
        let event = NewEvent {
            subject: Subject::Broker(self.node),
            kind: EventKind::StorageFailed,
            broker: None,
            text: format!(
                "broker {} cannot open the log of {log}: {reason}",
                self.node
            ),
        };

        let time = self.clock.wall();
        self.history
            .with_now(|history| history.record_about(time, Some(log), event));
    }

    /// Records that a log has refused a `batch` with an old epoch of the transactional id `id`.
    pub(crate) fn record_fenced_producer(&self, id: &str, batch: &TransactionalBatch) {
        // Equal texts count as one event, and each epoch was fenced for its own reason.
        let text = format!(
            "a batch of {id:?} is refused because its epoch is not the current one \
             (producer id {}, epoch {})",
            batch.producer_id, batch.epoch
        );
        self.record(NewEvent {
            subject: Subject::Transaction(id.to_owned()),
            kind: EventKind::ProducerFenced,
            broker: None,
            text,
        });
    }

    /// Records the event that the note of a core reports, if it reports one.
    pub(crate) fn record_note(&self, note: &Note) {
        if let Some(event) = NewEvent::of(note) {
            self.record(event);
        }
    }

    /// Forgets the groups and transactional ids that have long been quiet.
    pub(crate) async fn expire(&self) {
        let now = self.clock.wall();
        self.history.with(|history| history.expire(now)).await;
    }

    /// The events of `subject`, oldest first.
    pub(crate) fn events(&self, subject: &Subject) -> Vec<Event> {
        self.history.with_now(|history| history.events(subject))
    }

    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let bytes = self.history.with_now(|history| history.bytes());
        report.add_limit("broker.history.cache.bytes", bytes, History::BYTES_MAX);
    }
}
